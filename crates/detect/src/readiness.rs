//! Pods that are not ready, although no container fails: they lost their readiness, or a rollout has left none ready.

use crate::clues::refused_creation;
use crate::container::time;
use crate::view::{Age, WorkloadView, condition, is_ready};
use regraft_model::Object;
use regraft_model::workload::{CurrentRevision, Status};

/// The pods that lost their readiness, when that is at least half of what the workload wants; else none. A rollout under
/// way says for itself how far it is, and a pod that never was ready may only start slowly.
pub(crate) fn lost_readiness<'a>(view: &WorkloadView<'a>) -> Vec<&'a Object> {
    if !view.is_observed() || !is_rolled_out(view.workload) {
        return Vec::new();
    }
    let lost: Vec<_> = view
        .live_pods()
        .filter(|pod| view.age(pod) == Age::Newest && has_lost_readiness(pod))
        .collect();
    let enough = i64::try_from(lost.len()).is_ok_and(|lost| lost * 2 >= view.desired_pods().max(1));
    if enough { lost } else { Vec::new() }
}

/// Whether a rollout has taken all ready pods away, and its own are not ready or cannot be created. The first rollout of a
/// workload takes nothing from users.
pub(crate) fn is_down_in_rollout(view: &WorkloadView<'_>) -> bool {
    if view.live_pods().any(is_ready) || view.desired_pods() == 0 || !view.is_observed() {
        return false;
    }
    let was_changed = view.workload.number("/metadata/generation") > Some(1);
    let is_update = match view.kind().revision {
        CurrentRevision::NewestReplicaSet { .. } => {
            // Without a progress deadline, a Deployment has no such condition.
            (was_changed || condition(view.workload, "Progressing").is_some())
                && !is_rolled_out(view.workload)
                && !view.older_replica_sets().is_empty()
        }
        CurrentRevision::InStatus { .. } => !is_rolled_out(view.workload),
        // Their status does not show whether the pods of a template have ever been ready.
        CurrentRevision::TemplateGeneration | CurrentRevision::Unknown => {
            was_changed && lost_readiness(view).is_empty()
        }
        CurrentRevision::AllPods => false,
    };
    let has_new_pod = view.live_pods().any(|pod| view.age(pod) == Age::Newest);
    is_update && (has_new_pod || refused_creation(view).is_some())
}

/// Whether every pod was made from the newest template once.
pub(crate) fn is_rolled_out(workload: &Object) -> bool {
    let number = |pointer| workload.number(pointer).unwrap_or(0);
    match workload.workload_kind().status {
        Status::Deployment => condition(workload, "Progressing")
            .is_some_and(|progressing| progressing["reason"] == "NewReplicaSetAvailable"),
        // With `OnDelete`, older versions of Kubernetes never move `currentRevision`.
        Status::StatefulSet if workload.text("/spec/updateStrategy/type") == "OnDelete" => {
            number("/status/updatedReplicas") >= workload.desired_pods()
        }
        Status::StatefulSet => {
            workload.text("/status/currentRevision") == workload.text("/status/updateRevision")
        }
        Status::DaemonSet => {
            number("/status/updatedNumberScheduled") >= number("/status/desiredNumberScheduled")
        }
        Status::Rollout => {
            workload.text("/status/stableRS") == workload.text("/status/currentPodHash")
        }
        Status::Conventional => workload
            .number("/status/updatedReplicas")
            .is_none_or(|updated| updated >= workload.desired_pods()),
        Status::ReplicaSet | Status::Job | Status::CronJob => false,
    }
}

/// Whether a pod stopped being ready after its containers had started, by the kubelet's own times.
pub(crate) fn has_lost_readiness(pod: &Object) -> bool {
    if is_ready(pod) {
        return false;
    }
    let lost_at = condition(pod, "Ready").and_then(|ready| time(&ready["lastTransitionTime"]));
    let mut containers = pod.list("/status/containerStatuses").iter().peekable();
    containers.peek().is_some()
        && containers.all(|container| {
            let started = time(&container["state"]["running"]["startedAt"]);
            matches!((started, lost_at), (Some(started), Some(lost)) if lost > started)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_on_delete_the_updated_replicas_end_a_rollout() {
        let set = |updated: u32| {
            Object(serde_json::json!({
                "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"replicas": 3, "updateStrategy": {"type": "OnDelete"}},
                "status": {"currentRevision": "a", "updateRevision": "b", "updatedReplicas": updated},
            }))
        };
        assert!(is_rolled_out(&set(3)) && !is_rolled_out(&set(2)));
    }
}
