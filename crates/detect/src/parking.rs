//! Tells whether anything runs the current inputs of a workload.
//!
//! Guarantees: a workload whose pods are only starting, or fail, is not parked.

use crate::release::Release;
use crate::view::{Age, WorkloadView, is_ready};
use regraft_model::parked::Parking;
use regraft_model::workload::Pods;

impl Release<'_> {
    /// Why no pod runs its inputs; none if one does. A CronJob counts as running once a run has succeeded with them.
    #[must_use]
    pub fn parking(&self) -> Option<Parking> {
        let view = &self.view;
        let in_spec = Parking::in_spec(view.workload);
        if view.kind().is_scheduled() {
            return self
                .has_never_succeeded()
                .then(|| in_spec.unwrap_or(Parking::NotRunYet));
        }
        let has_pods = view.live_pods().next().is_some();
        // Flagger and Argo Rollouts scale a Deployment to zero while another workload runs its pods.
        if view.delegates().next().is_some() {
            let are_stopped = view
                .delegates()
                .all(|delegate| Parking::in_spec(delegate) == Some(Parking::ScaledToZero));
            return (are_stopped && !has_pods).then_some(Parking::ScaledToZero);
        }
        if view.canary().is_some() || (view.kind().pods == Pods::Unknown && has_pods) {
            return None;
        }
        let count = |pointer| view.workload.number(pointer);
        let is_updated = count("/status/updatedReplicas") > Some(0);
        match in_spec {
            Some(Parking::Paused) if view.is_observed() && !is_updated => {
                Some(Parking::PausedWithOldPods)
            }
            Some(parking) => Some(parking),
            None if count("/status/desiredNumberScheduled") == Some(0) => Some(Parking::NoNodes),
            None => (has_pods && keeps_old_pods(view)).then_some(Parking::KeepsOldPods),
        }
    }
}

/// Whether a workload has pods of its newest template, and no pod is ready.
pub(crate) fn has_only_unready_pods(view: &WorkloadView<'_>) -> bool {
    view.kind().is_long_running()
        && view.live_pods().any(|pod| view.age(pod) == Age::Newest)
        && !view.live_pods().any(is_ready)
}

/// `OnDelete` replaces no pod, and neither does a partition that covers all replicas.
fn keeps_old_pods(view: &WorkloadView<'_>) -> bool {
    let partition = view
        .workload
        .number("/spec/updateStrategy/rollingUpdate/partition");
    view.is_observed()
        && (!view.replaces_older_pods() || partition >= Some(view.desired_pods()))
        && view.live_pods().all(|pod| view.age(pod) == Age::Older)
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::{Object, Timestamp};
    use serde_json::{Value, json};

    fn workload(kind: &str, spec: &Value, status: &Value) -> Object {
        let version = if kind.ends_with("Job") {
            "batch/v1"
        } else {
            "apps/v1"
        };
        Object(
            json!({"apiVersion": version, "kind": kind, "metadata": {"name": "web"}, "spec": spec, "status": status}),
        )
    }

    fn parking(workload: &Object, links: &[&Object], pods: &[&Object]) -> Option<Parking> {
        let view = WorkloadView {
            workload,
            replica_sets: links.to_vec(),
            pods: pods.to_vec(),
            events: Vec::new(),
        };
        Release::new(view, Timestamp::parse_rfc3339("2026-01-02T00:00:00Z")).parking()
    }

    #[test]
    fn each_way_to_run_no_pod_has_its_reason() {
        use Parking::*;
        let (early, late) = ("2026-01-01T00:00:00Z", "2026-01-03T00:00:00Z");
        #[rustfmt::skip]
        let cases = [
            ("Deployment", json!({}), json!({}), None),
            ("Deployment", json!({"replicas": 0}), json!({}), Some(ScaledToZero)),
            ("Deployment", json!({"paused": true}), json!({"replicas": 2}), Some(PausedWithOldPods)),
            ("Deployment", json!({"paused": true}), json!({"updatedReplicas": 1}), Some(Paused)),
            ("DaemonSet", json!({}), json!({"desiredNumberScheduled": 0}), Some(NoNodes)),
            ("DaemonSet", json!({}), json!({"desiredNumberScheduled": 3}), None),
            ("Job", json!({"suspend": true}), json!({}), Some(Suspended)),
            ("CronJob", json!({"suspend": true}), json!({}), Some(Suspended)),
            ("CronJob", json!({}), json!({"lastSuccessfulTime": early}), Some(NotRunYet)),
            ("CronJob", json!({"suspend": true}), json!({"lastSuccessfulTime": late}), None),
        ];
        for (kind, spec, status, expected) in cases {
            let workload = workload(kind, &spec, &status);
            assert_eq!(parking(&workload, &[], &[]), expected, "{workload:?}");
        }
    }

    #[test]
    fn a_workload_without_replicas_runs_while_another_one_has_its_pods() {
        let [stopped, primary] =
            [0, 2].map(|count| workload("Deployment", &json!({"replicas": count}), &json!({})));
        assert_eq!(parking(&stopped, &[&primary], &[]), None);
        assert_eq!(
            parking(&stopped, &[&stopped], &[]),
            Some(Parking::ScaledToZero)
        );
    }

    #[test]
    fn a_set_that_replaces_no_pod_is_parked_until_one_pod_is_new() {
        let [old, new] = ["a", "b"].map(|hash| {
            Object(
                json!({"kind": "Pod", "metadata": {"labels": {"controller-revision-hash": hash}}}),
            )
        });
        for strategy in [
            json!({"type": "OnDelete"}),
            json!({"rollingUpdate": {"partition": 2}}),
        ] {
            let spec = json!({"replicas": 2, "updateStrategy": strategy});
            let set = workload("StatefulSet", &spec, &json!({"updateRevision": "b"}));
            assert_eq!(parking(&set, &[], &[&old]), Some(Parking::KeepsOldPods));
            assert_eq!(parking(&set, &[], &[&old, &new]), None);
        }
    }
}
