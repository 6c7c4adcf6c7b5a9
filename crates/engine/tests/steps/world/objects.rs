//! Parts of Kubernetes objects, and watch events.

use regraft_model::apply::{ClusterEvent, KindScope, KindVersion};
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};

/// The first list of a kind is complete.
pub(crate) fn listed(version: &str, kind: &str) -> ClusterEvent {
    ClusterEvent::Listed {
        kind: KindVersion::new(version, kind),
        scope: if kind == "Namespace" {
            KindScope::Cluster
        } else {
            KindScope::Namespaced
        },
    }
}

pub(crate) fn gone(version: &str, kind: &str, key: ObjectKey) -> ClusterEvent {
    let kind = KindVersion::new(version, kind);
    ClusterEvent::Gone { kind, key }
}

/// The watch of another controller's kind sends an object.
pub(crate) fn foreign(object: Value) -> ClusterEvent {
    ClusterEvent::Foreign(Box::new(ClusterEvent::Seen(Object(object))))
}

/// The first object of [`super::MANIFEST`].
pub(crate) fn config_map() -> ObjectKey {
    ObjectKey {
        group: String::new(),
        kind: "ConfigMap".to_owned(),
        namespace: "shop".to_owned(),
        name: "web".to_owned(),
    }
}

/// `ownerReferences` to a controller whose UID is its name.
pub(crate) fn owner(kind: &str, name: &str) -> Value {
    json!([{"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": true}])
}

/// The status of a Deployment with so many pods in all, so many of them new and ready, and this reason for `Progressing`.
pub(crate) fn deployment_status(replicas: u64, ready: u64, reason: &str) -> Value {
    let progressing = if reason == "ProgressDeadlineExceeded" {
        "False"
    } else {
        "True"
    };
    json!({"replicas": replicas, "updatedReplicas": ready, "readyReplicas": ready, "availableReplicas": ready,
        "conditions": [{"type": "Available", "status": "True"}, {"type": "Progressing", "status": progressing, "reason": reason}]})
}

/// The state of a container that started long ago.
pub(crate) fn running() -> Value {
    json!({"running": {"startedAt": "2020-01-01T00:00:00Z"}})
}

/// The object with more fields.
pub(crate) fn with(mut object: Value, more: Value) -> Value {
    merge(&mut object, &more);
    object
}

/// Applies a JSON merge patch.
pub(crate) fn merge(object: &mut Value, patch: &Value) {
    let Value::Object(fields) = patch else {
        return *object = patch.clone();
    };
    for (name, value) in fields {
        match (value, object.as_object_mut()) {
            (Value::Null, Some(known)) => drop(known.remove(name)),
            (Value::Null, None) => {}
            _ => merge(&mut object[name], value),
        }
    }
}
