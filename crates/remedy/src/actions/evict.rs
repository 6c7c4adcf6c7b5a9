//! Evicts the stateless pods with the lowest priority from a node.

use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use crate::nodes;
use regraft_model::operation::Task;
use regraft_model::{Incident, facts};

pub(super) struct EvictLowPriority;

impl Repair for EvictLowPriority {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("evict", "evicted", " pods of low priority from"),
            take_back: Some(Verb::REMOVE_OPERATION),
            timeout_may_approve: true,
            // The successor of an evicted pod may take the room again.
            if_signal_lasts: IfSignalLasts::NextRule,
            provable_from: None,
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        let node = nodes::node_of(signal)?;
        let none = "no stateless pod on the node has a lower priority than the others";
        let why = facts::NO_EVICTION.of(signal);
        if let Some(why) = why.as_deref().or(signal.pods.is_empty().then_some(none)) {
            return Err(nodes::cannot(
                signal,
                &format!("regraft evicts nothing: {why}"),
            ));
        }
        let pods = signal.pods.clone();
        nodes::draft(case, trigger, Task::Evict { node, pods })
    }

    fn advice(&self, _: &Incident) -> String {
        "someone must check that the evicted pods are running on other nodes.".to_owned()
    }
}
