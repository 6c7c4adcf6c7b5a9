//! The replica counts that an Application sets for one of its clusters, in place of those in its manifests.

use crate::object::{Object, ObjectKey};
use crate::plan::Bound;
use crate::workload::Pods;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The counts of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Override {
    /// These replace the counts in the manifests. Only people write them.
    pub exact: Counts,
    /// These floors count where they are higher. regraft scales by them, so it never hides a higher count that a person sets.
    pub at_least: Counts,
}

/// Replica counts, by the name of their object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Counts {
    /// The replicas of workloads.
    pub replicas: BTreeMap<String, u32>,
    /// The minima of autoscalers.
    pub min_replicas: BTreeMap<String, u32>,
    /// The maxima of autoscalers.
    pub max_replicas: BTreeMap<String, u32>,
}

impl Counts {
    /// The field of an Application's `overrides` that holds a bound of this object.
    #[must_use]
    pub fn field(object: &ObjectKey, bound: Bound) -> &'static str {
        match bound {
            _ if !is_autoscaler(object) => "replicas",
            Bound::Least => "minReplicas",
            Bound::Most => "maxReplicas",
        }
    }

    /// The count for a bound of an object.
    #[must_use]
    pub fn get(&self, object: &ObjectKey, bound: Bound) -> Option<u32> {
        let counts = match bound {
            _ if !bounds_of(object).contains(&bound) => return None,
            _ if !is_autoscaler(object) => &self.replicas,
            Bound::Least => &self.min_replicas,
            Bound::Most => &self.max_replicas,
        };
        counts.get(&object.name).copied()
    }
}

impl Override {
    /// The count that a person has chosen for the cluster.
    #[must_use]
    pub fn without_floor(&self, object: &Object, bound: Bound) -> u32 {
        let exact = self.exact.get(&object.key(), bound);
        exact.unwrap_or_else(|| bound.of(object))
    }

    /// The count that the cluster gets. An autoscaler's maximum is never below its minimum.
    #[must_use]
    pub fn count(&self, object: &Object, bound: Bound) -> u32 {
        let floor = self.at_least.get(&object.key(), bound);
        let count = self.without_floor(object, bound).max(floor.unwrap_or(0));
        match bound {
            Bound::Most if is_autoscaler(&object.key()) => {
                count.max(self.count(object, Bound::Least))
            }
            _ => count,
        }
    }

    /// The object with the cluster's counts; none if it has them already.
    #[must_use]
    pub fn applied_to(&self, object: &Object) -> Option<Object> {
        let key = object.key();
        let is_named = |bound: &Bound| {
            (self.exact.get(&key, *bound))
                .or(self.at_least.get(&key, *bound))
                .is_some()
        };
        if !bounds_of(&key).iter().any(is_named) {
            return None;
        }
        let mut changed = object.clone();
        for &bound in bounds_of(&key) {
            let count = self.count(object, bound);
            if count != bound.of(object) {
                let spec = changed.0.get_mut("spec")?.as_object_mut()?;
                spec.insert(bound.field(&key).to_owned(), count.into());
            }
        }
        (changed != *object).then_some(changed)
    }
}

/// The bounds that an object has: two for an autoscaler, one for a workload with replicas, and none for all others.
#[must_use]
pub fn bounds_of(object: &ObjectKey) -> &'static [Bound] {
    let kind = object.workload_kind();
    if is_autoscaler(object) {
        &[Bound::Most, Bound::Least]
    } else if kind.is_long_running() && kind.pods != Pods::OnePerNode {
        &[Bound::Most]
    } else {
        &[]
    }
}

fn is_autoscaler(object: &ObjectKey) -> bool {
    Bound::Least.field(object) != Bound::Most.field(object)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn object(api_version: &str, kind: &str, spec: &Value) -> Object {
        Object(
            json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "web"}, "spec": spec}),
        )
    }

    fn spec_with(counts: Value, object: &Object) -> Option<Value> {
        let counts: Override = serde_json::from_value(counts).unwrap();
        Some(counts.applied_to(object)?.0["spec"].clone())
    }

    #[test]
    fn an_exact_count_replaces_the_manifests_and_a_floor_only_raises() {
        let web = object("apps/v1", "Deployment", &json!({"replicas": 3}));
        let exact = json!({"exact": {"replicas": {"web": 2}}});
        assert_eq!(spec_with(exact, &web), Some(json!({"replicas": 2})));
        let low = json!({"atLeast": {"replicas": {"web": 2}}});
        assert_eq!(spec_with(low, &web), None);
        let both = json!({"exact": {"replicas": {"web": 2}}, "atLeast": {"replicas": {"web": 5}}});
        assert_eq!(spec_with(both, &web), Some(json!({"replicas": 5})));
    }

    #[test]
    fn objects_of_the_same_name_without_replicas_stay_as_they_are() {
        let counts = json!({"exact": {"replicas": {"web": 2}}});
        for (version, kind) in [
            ("v1", "Service"),
            ("apps/v1", "DaemonSet"),
            ("autoscaling/v2", "HorizontalPodAutoscaler"),
        ] {
            assert_eq!(
                spec_with(counts.clone(), &object(version, kind, &json!({}))),
                None,
                "{kind}"
            );
        }
    }

    #[test]
    fn an_autoscalers_maximum_follows_a_higher_minimum() {
        let spec = json!({"minReplicaCount": 1, "maxReplicaCount": 4});
        let scaler = object("keda.sh/v1alpha1", "ScaledObject", &spec);
        let counts = json!({"atLeast": {"minReplicas": {"web": 6}}});
        let expected = json!({"minReplicaCount": 6, "maxReplicaCount": 6});
        assert_eq!(spec_with(counts, &scaler), Some(expected));
    }
}
