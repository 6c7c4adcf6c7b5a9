//! The scheduler, and the writes of operations to nodes and pods.

use super::{Cluster, key};
use crate::rng::Rng;
use regraft_model::operation::{TEMPLATE_LABEL, is_unschedulable};
use regraft_model::{Object, ObjectKey};
use serde_json::Value;

impl Cluster {
    /// The node for a new pod. A cluster without Node objects has one that nobody sees.
    pub(super) fn schedule(&self, rng: &mut Rng) -> String {
        let is_well = |it: &&Object| {
            it.list("/status/conditions")
                .iter()
                .all(|it| it["type"] == "Ready" && it["status"] == "True")
        };
        let nodes = self.of_kind("Node", "");
        let open: Vec<&Object> = nodes
            .filter(|it| is_well(it) && !is_unschedulable(it))
            .collect();
        match open.is_empty() {
            true => "node-1",
            false => open[rng.below(open.len())].name(),
        }
        .to_owned()
    }

    /// The objects of a core kind in a namespace.
    pub(crate) fn of_kind<'a>(
        &'a self,
        kind: &'a str,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a Object> {
        let from = self.objects.range(key("", kind, namespace, "")..);
        let own = from.take_while(move |(it, _)| it.kind == kind && it.namespace == namespace);
        own.map(|(_, object)| object)
    }

    /// The pods that a workload's Service would select.
    pub(crate) fn pods_of<'a>(
        &'a self,
        namespace: &'a str,
        workload: &'a str,
    ) -> impl Iterator<Item = &'a Object> {
        let pods = self.of_kind("Pod", namespace);
        pods.filter(move |it| it.label("app") == Some(workload))
    }

    pub(crate) fn is_ready(&self, pod: &Object) -> bool {
        self.lives
            .get(&pod.key())
            .is_some_and(super::PodLife::is_ready)
    }

    /// Applies a JSON merge patch. A ReplicaSet lets go of a pod without its label, and adopts one with it.
    pub(crate) fn patch(&mut self, patched: &ObjectKey, patch: &Value, now: i64) {
        let Some(mut object) = self.objects.get(patched).cloned() else {
            return;
        };
        merge(&mut object.0, patch);
        if object.kind() == "Pod" {
            for siblings in self.children.values_mut() {
                siblings.remove(patched);
            }
            let labels = object.label("app").zip(object.label(TEMPLATE_LABEL));
            let set = labels.map(|(app, hash)| {
                key(
                    "apps",
                    "ReplicaSet",
                    &patched.namespace,
                    &format!("{app}-{hash}"),
                )
            });
            let owner = set
                .and_then(|it| self.objects.get(&it))
                .map(super::workload::owner);
            object.0["metadata"]["ownerReferences"] = Value::from_iter(owner);
        }
        self.put(object, now);
    }
}

fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(fields) = patch else {
        return target.clone_from(patch);
    };
    for (name, value) in fields {
        match (value, target.as_object_mut()) {
            (Value::Null, known) => drop(known.map(|it| it.remove(name))),
            _ => merge(&mut target[name], value),
        }
    }
}
