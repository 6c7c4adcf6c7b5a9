//! HorizontalPodAutoscalers: the workload of each, and whether its maximum limits it.

use super::ObservedCluster;
use regraft_diff::scale_target;
use regraft_model::plan::replicas_of;
use regraft_model::{Object, ObjectKey};
use std::collections::BTreeMap;

/// The autoscaler of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Autoscaler {
    /// The object in which people write its maximum.
    pub(crate) key: ObjectKey,
    /// Its maximum of replicas.
    pub(crate) maximum: u32,
    /// Whether it runs the maximum, and wants more.
    pub(crate) is_at_maximum: bool,
}

impl ObservedCluster {
    /// Autoscalers by their workloads; empty while they cannot be watched (I7).
    pub(crate) fn autoscalers(&self) -> BTreeMap<ObjectKey, Autoscaler> {
        if self.are_scalers_unseen() {
            return BTreeMap::new();
        }
        let all = self.live.scanned("autoscaling", "HorizontalPodAutoscaler");
        let all = all
            .filter_map(|autoscaler| Some((scale_target(autoscaler)?, Autoscaler::of(autoscaler))));
        all.collect()
    }

    /// The autoscaler of one workload.
    pub(crate) fn autoscaler_of(&self, workload: &ObjectKey) -> Option<Autoscaler> {
        if !self.scaled.contains(workload) || self.are_scalers_unseen() {
            return None;
        }
        let all = self.live.scanned("autoscaling", "HorizontalPodAutoscaler");
        let mut near = all.filter(|autoscaler| autoscaler.namespace() == workload.namespace);
        near.find(|autoscaler| scale_target(autoscaler).as_ref() == Some(workload))
            .map(Autoscaler::of)
    }

    /// Tracks an autoscaler's desired replicas. `now` is none if it was deleted.
    pub(super) fn follow_swings(&mut self, known: &Object, now: Option<&Object>) {
        let workload = (known.kind() == "HorizontalPodAutoscaler").then(|| scale_target(known));
        match (workload.flatten(), now) {
            (Some(workload), Some(now)) => self.swings.entry(workload).or_default().see(now),
            (Some(workload), None) => drop(self.swings.remove(&workload)),
            (None, _) => {}
        }
    }
}

impl Autoscaler {
    fn of(object: &Object) -> Self {
        let key = match object.controller() {
            // KEDA generates the autoscaler from the ScaledObject, and would revert an edit.
            Some(("ScaledObject", name, _)) => ObjectKey {
                group: "keda.sh".to_owned(),
                kind: "ScaledObject".to_owned(),
                namespace: object.namespace().to_owned(),
                name: name.to_owned(),
            },
            _ => object.key(),
        };
        let maximum = replicas_of(object);
        let mut conditions = object.list("/status/conditions").iter();
        let wants_more = conditions.any(|condition| {
            condition["type"] == "ScalingLimited"
                && condition["status"] == "True"
                && condition["reason"] == "TooManyReplicas"
        });
        let current = object.number("/status/currentReplicas");
        Self {
            key,
            maximum,
            is_at_maximum: wants_more && current == Some(i64::from(maximum)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::apply::ClusterEvent;
    use serde_json::json;

    #[test]
    fn only_an_autoscaler_that_wants_more_than_its_maximum_is_at_it() {
        let autoscaler = |current: u32, limited: &str, reason: &str, owner: &str| {
            let mut observed = ObservedCluster::default();
            observed.observe(ClusterEvent::Seen(Object(json!({
                "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
                "metadata": {"name": "h", "namespace": "shop",
                    "ownerReferences": [{"kind": owner, "name": "s", "uid": "u", "controller": true}]},
                "spec": {"maxReplicas": 10,
                    "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}},
                "status": {"currentReplicas": current,
                    "conditions": [{"type": "ScalingLimited", "status": limited, "reason": reason}]},
            }))));
            let (workload, found) = observed.autoscalers().pop_first().unwrap();
            assert_eq!(
                (workload.to_string().as_str(), found.maximum),
                ("Deployment.apps shop/web", 10)
            );
            (found.key.to_string(), found.is_at_maximum)
        };
        let (own, keda) = (
            "HorizontalPodAutoscaler.autoscaling shop/h",
            "ScaledObject.keda.sh shop/s",
        );
        let check = |found: (String, bool), expected: (&str, bool)| {
            assert_eq!((found.0.as_str(), found.1), expected);
        };
        check(
            autoscaler(10, "True", "TooManyReplicas", "App"),
            (own, true),
        );
        check(
            autoscaler(10, "True", "TooManyReplicas", "ScaledObject"),
            (keda, true),
        );
        check(
            autoscaler(9, "True", "TooManyReplicas", "App"),
            (own, false),
        );
        check(
            autoscaler(10, "False", "DesiredWithinRange", "App"),
            (own, false),
        );
        check(
            autoscaler(10, "True", "TooFewReplicas", "App"),
            (own, false),
        );
    }
}
