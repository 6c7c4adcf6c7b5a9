//! The operation that all actions on nodes share, and the objections to it.
//!
//! Guarantees: an operation names only the cluster that reported its node.

mod objection;
mod storm;

pub use objection::{Objection, Standing};
pub use storm::{storm_against, storm_for};

use crate::actions::{Draft, Trigger};
use crate::case::{Case, Stop};
use regraft_model::Signal;
use regraft_model::operation::{Incarnation, Task};

/// The node of a signal. Only a signal about pending pods can lack one.
pub(crate) fn node_of(signal: &Signal) -> Result<Incarnation, Stop> {
    let node = signal.node.clone();
    node.ok_or_else(|| {
        cannot(
            signal,
            "evicting pods would not make room for the pending pods",
        )
    })
}

/// The operation for a task on a node, unless an earlier operation has done the same.
pub(crate) fn draft(case: &Case<'_>, trigger: Trigger<'_>, task: Task) -> Result<Draft, Stop> {
    let Trigger { cluster, signal } = trigger;
    let context = Standing::of(case);
    let mut earlier = context
        .operations_in(cluster)
        .map(|operation| &operation.task);
    let is_done = earlier.any(|earlier| match (earlier, &task) {
        (Task::Drain { node }, Task::Drain { node: wanted })
        | (Task::ReplaceNode { node }, Task::ReplaceNode { node: wanted })
        | (Task::Cordon { node } | Task::Drain { node }, Task::Cordon { node: wanted }) => {
            node == wanted
        }
        _ => false,
    });
    if is_done {
        let next = "regraft has cordoned it, and can do no more: repair or replace the node";
        return Err(cannot(signal, next));
    }
    Ok(trigger.operation(case, task))
}

pub(crate) fn cannot(signal: &Signal, why: &str) -> Stop {
    Stop::escalate("NeedsAPerson", format!("{}; {why}", signal.evidence))
}
