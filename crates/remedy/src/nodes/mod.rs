//! Plans for nodes: cordon, drain, eviction, and more capacity.
//!
//! Guarantees: an operation names only the cluster that reported its node. A request for capacity always needs a person.

mod capacity;
mod objection;
mod storm;

pub use objection::{Objection, Standing};
pub use storm::{storm_against, storm_for};

use crate::adjust::Need;
use crate::case::{Case, Stop};
use crate::ladder::Told;
use crate::operation;
use regraft_model::operation::{Incarnation, Task};
use regraft_model::{Remedy, Signal, facts};

/// The action that carries out a rule for a notice about nodes.
pub(crate) fn need(case: &Case<'_>, (cluster, signal): Told<'_>, remedy: Remedy) -> Need {
    if remedy == Remedy::AddNodeCapacity {
        return capacity::need(case, signal);
    }
    let node = signal.node.clone();
    let node = node.ok_or_else(|| cannot(signal, "no eviction makes room"))?;
    let task = match remedy {
        Remedy::EvictLowPriority => eviction(signal, node)?,
        Remedy::DrainAndCordon if !facts::CORDON_ONLY.is_in(signal) => {
            match facts::NO_DRAIN.of(signal) {
                Some(why) => {
                    return Err(cannot(signal, &format!("regraft does not drain it: {why}")));
                }
                None => Task::Drain { node },
            }
        }
        _ => Task::Cordon { node },
    };
    let standing = Standing::of(case);
    let mut earlier = standing.operations_in(cluster).map(|it| &it.task);
    let is_done = earlier.any(|earlier| match (earlier, &task) {
        (Task::Drain { node }, Task::Drain { node: again })
        | (Task::Cordon { node } | Task::Drain { node }, Task::Cordon { node: again }) => {
            node == again
        }
        _ => false,
    });
    if is_done {
        let next = "regraft has cordoned it, and can do no more: repair or replace the node";
        return Err(cannot(signal, next));
    }
    Ok((operation::new(case, vec![cluster.clone()], task), None))
}

fn eviction(signal: &Signal, node: Incarnation) -> Result<Task, Stop> {
    let none = "no stateless pod on it has a lower priority than the others";
    let why = facts::NO_EVICTION.of(signal);
    match why.as_deref().or(signal.pods.is_empty().then_some(none)) {
        Some(why) => Err(cannot(signal, &format!("regraft evicts nothing: {why}"))),
        None => Ok(Task::Evict {
            node,
            pods: signal.pods.clone(),
        }),
    }
}

fn cannot(signal: &Signal, why: &str) -> Stop {
    Stop::escalate("NeedsAPerson", format!("{}; {why}", signal.evidence))
}
