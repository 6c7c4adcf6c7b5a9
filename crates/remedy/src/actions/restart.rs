//! Restarts all pods of a workload. A take-back would only restart them again, so there is none.

use super::leak;
use super::memory_limit::CHECK_MEMORY;
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Decision, Stop};
use crate::guards::signals_of;
use crate::pipeline::Change;
use regraft_model::Seconds;
use regraft_model::object::RESTART_ANNOTATION;
use regraft_model::plan::{Action, Rejected};
use regraft_model::plan::{Restart, replicas_of};
use regraft_model::workload::Pods;
use regraft_model::{GuardResult, Incident, Object, Signal, SignalClass, Timestamp};
use regraft_render::manifests;
use serde_json::Value;

/// How long before its memory is full a workload gets new pods: long enough for a person to say no, and near enough that many
/// leaks never come to it, because somebody deploys.
const RESTART_BEFORE: Seconds = Seconds(6 * 3600);

pub(super) struct RestartDeployment;

impl Repair for RestartDeployment {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("restart", "restarted", ""),
            take_back: None,
            timeout_may_approve: true,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        let (workload, rendered) = (
            &signal.workload,
            manifests(case.application, &case.history.tip),
        );
        let mut objects = rendered.objects.iter().map(|one| &one.object);
        let found = objects.find(|one| one.key() == *workload);
        let found = found.ok_or_else(|| {
            Stop::escalate("NotInFiles", format!("{workload} is not in Git any more"))
        })?;
        let asked = found.pod_template()["metadata"]["annotations"][RESTART_ANNOTATION].as_str();
        let restart = Restart {
            workload: workload.clone(),
            images: images(found),
            before: asked.map(str::to_owned),
            // The same for as long as the incident lasts: whoever approves it approves one change.
            at: case.incident.opened_at.to_rfc3339(),
        };
        Ok(Draft::new(Action::Restart(restart)).with_risk(interrupts(found)))
    }

    fn advice(&self, incident: &Incident) -> String {
        if incident.class.signal() == Some(SignalClass::Slow) {
            "a person: look at what slows the pods down over time.".to_owned()
        } else {
            CHECK_MEMORY.to_owned()
        }
    }

    fn better_repair(
        &self,
        case: &Case<'_>,
        change: &Change<'_>,
        results: &[GuardResult],
    ) -> Result<Decision, Option<Rejected>> {
        leak::revert_instead(case, change, results)
    }
}

/// Whether a limit that is reached some day is near enough to do something; true of what has none.
#[must_use]
pub fn is_due(now: Timestamp, signal: &Signal) -> bool {
    signal
        .limit_at
        .is_none_or(|at| at <= now.plus(RESTART_BEFORE))
}

/// The leak of the workload whose memory is full first, if that is soon.
pub(crate) fn first_full<'a>(case: &'a Case<'_>) -> Option<&'a Signal> {
    let told = signals_of(case, SignalClass::Leak).map(|(_, signal)| signal);
    let due = told.filter(|signal| is_due(case.now, signal));
    due.min_by_key(|signal| signal.limit_at)
}

/// Why nobody else does the work of a pod that is replaced, or its data may need a person.
pub(super) fn interrupts(workload: &Object) -> Option<String> {
    let why = if workload.claims_volumes() {
        "its pods keep data in volumes"
    } else if workload.recreates_pods() {
        "it replaces all pods at once"
    } else if replicas_of(workload) <= 1 && ends_first(workload) {
        "it has one pod only, which ends before the next one starts"
    } else {
        return None;
    };
    Some(format!("{}: {why}", workload.key()))
}

/// Whether a pod may end before the one that replaces it runs. By default a Deployment with one pod starts the next one first.
fn ends_first(workload: &Object) -> bool {
    let unavailable = &workload.0["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"];
    let may_lose_pod = unavailable.as_i64() > Some(0) || unavailable == "100%";
    workload.workload_kind().pods != Pods::OnePerNode && (may_lose_pod || !workload.can_surge())
}

/// What its containers run.
fn images(workload: &Object) -> String {
    let containers = workload.pod_list("containers").iter();
    let images = containers.filter_map(|it| it.get("image").and_then(Value::as_str));
    images.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Whether a person is asked about a workload of this kind, with so many pods that are replaced like this.
    fn asks(kind: &str, replicas: u32, rolling: &Value) -> bool {
        let workload = json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"replicas": replicas, "strategy": {"rollingUpdate": rolling}}});
        interrupts(&Object(workload)).is_some()
    }

    #[test]
    fn a_single_pod_that_ends_before_the_next_one_starts_is_for_a_person() {
        for (rolling, expected) in [
            (json!(null), false),
            (json!({"maxSurge": 1, "maxUnavailable": 0}), false),
            (json!({"maxSurge": "25%", "maxUnavailable": "25%"}), false),
            (json!({"maxSurge": 0}), true),
            (json!({"maxSurge": "0%", "maxUnavailable": "25%"}), true),
            (json!({"maxUnavailable": 1}), true),
            (json!({"maxUnavailable": "100%"}), true),
        ] {
            assert_eq!(asks("Deployment", 1, &rolling), expected, "{rolling}");
            assert!(!asks("Deployment", 2, &rolling), "{rolling}");
        }
        assert!(asks("StatefulSet", 1, &json!(null)));
        assert!(!asks("DaemonSet", 1, &json!(null)));
    }
}
