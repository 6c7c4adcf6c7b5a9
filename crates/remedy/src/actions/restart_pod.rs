//! Starts a successor of the one affected pod, if its workload can surge. Otherwise it restarts the workload.

use super::fields::in_git;
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb, restart};
use crate::case::{Case, Stop};
use crate::guards::signals_of;
use regraft_model::Incident;
use regraft_model::operation::Task;

pub(super) struct RestartPod;

impl Repair for RestartPod {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("replace", "replaced", " a pod of"),
            take_back: Some(Verb::REMOVE_OPERATION),
            timeout_may_approve: true,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        let found = in_git(case, signal, &signal.workload)?;
        let can_surge = found.can_surge() && !found.claims_volumes();
        let signals = signals_of(case, signal.class);
        let clusters = signals
            .filter(|(_, other)| other.workload == signal.workload)
            .count();
        match signal.pods.as_slice() {
            [pod] if can_surge && clusters == 1 && signal.class.has_to_end() => {
                let task = Task::ReplacePod {
                    workload: signal.workload.clone(),
                    pod: pod.clone(),
                };
                Ok(trigger.operation(case, task))
            }
            _ => restart::RestartDeployment.draft(case, trigger),
        }
    }

    fn advice(&self, incident: &Incident) -> String {
        restart::RestartDeployment.advice(incident)
    }
}
