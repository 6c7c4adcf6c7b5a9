//! What is kept of an object. Pods and ReplicaSets are many, and most of what they say is never read.

use crate::{managed, writers};
use regraft_model::deployer::{SETTINGS_MARK, settings_mark};
use regraft_model::object::{
    APPLICATION_LABEL, CONTAINER_PLACEMENT, INSTALLATION_ANNOTATION, PLACEMENT, RESTARTED_AT,
};
use regraft_model::operation::OPERATION_MARKS;
use regraft_model::references::{self, REFERENCES};
use regraft_model::workload::{CurrentRevision, KINDS, REPLICA_SET};
use serde_json::{Map, Value};

/// Most characters of an Event's message; longer ones carry stack traces.
const MAX_EVENT_MESSAGE_CHARS: usize = 1024;

/// What kubectl writes into every object it applies: a copy of the object.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

const METADATA: &[&str] = &[
    "name",
    "namespace",
    "uid",
    "labels",
    "annotations",
    "ownerReferences",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "finalizers",
    "resourceVersion",
    "generation",
];
/// Annotations of Pods and ReplicaSets that show which rollout they belong to, beside those that [`KINDS`] names.
const ANNOTATIONS: &[&str] = &[RESTARTED_AT, INSTALLATION_ANNOTATION];
const CONTAINER: &[&str] = &["name", "image"];
const MESSAGE_POLICY: &str = "terminationMessagePolicy";
const POD_CONTAINER: &[&str] = &[
    "name",
    "image",
    "resources",
    "restartPolicy",
    MESSAGE_POLICY,
];
const POD_SPEC: &[&str] = &[
    "nodeName",
    "containers",
    "initContainers",
    "restartPolicy",
    "priority",
    "nodeSelector",
    "affinity",
    "tolerations",
    "volumes",
    "resourceClaims",
    "resources",
    "overhead",
];
/// Volumes that hold data which an eviction would leave behind, or that tie a pod to a zone.
const VOLUMES: &[&str] = &["persistentVolumeClaim", "ephemeral", "hostPath", "emptyDir"];
/// The only part of an affinity that can keep a pod off a node.
const REQUIRED: &[&str] = &["requiredDuringSchedulingIgnoredDuringExecution"];
/// Addresses and runtime ids: noise for health.
const POD_STATUS_NOISE: &[&str] = &[
    "podIP",
    "podIPs",
    "hostIP",
    "hostIPs",
    "resourceClaimStatuses",
];
const CONTAINER_STATUS_NOISE: &[&str] = &[
    "containerID",
    "imageID",
    "volumeMounts",
    "allocatedResources",
    "allocatedResourcesStatus",
    "resources",
    "user",
];
const REPLICA_SET_SPEC: &[&str] = &["replicas", "template"];
const NODE: &[&str] = &["apiVersion", "kind", "metadata", "spec", "status"];
const NODE_METADATA: &[&str] = &[
    "name",
    "uid",
    "labels",
    "annotations",
    "creationTimestamp",
    "deletionTimestamp",
    "resourceVersion",
];
/// Annotations that show who is at work on a node, and what made it.
const NODE_ANNOTATIONS: &[&str] = &[
    "weave.works/kured-reboot-in-progress",
    "cluster.x-k8s.io/machine",
    "cluster.x-k8s.io/owner-kind",
    "cluster.x-k8s.io/owner-name",
    "cluster.x-k8s.io/cluster-namespace",
];
const NODE_SPEC: &[&str] = &["taints", "unschedulable"];
const NODE_STATUS: &[&str] = &["conditions", "allocatable", "addresses"];
const EVENT: &[&str] = &[
    "apiVersion",
    "kind",
    "metadata",
    "involvedObject",
    "reason",
    "message",
    "type",
    "count",
    "series",
    "firstTimestamp",
    "lastTimestamp",
    "eventTime",
    "source",
    "reportingComponent",
];

/// Trims an object of a kind. What an application owns keeps all it has but copies of itself.
pub(crate) fn trim(kind: &str, object: &mut Value) {
    if is_ours(object) {
        return owned(object);
    }
    match kind {
        "Pod" => pod(object),
        "Event" => event(object),
        "Node" => node(object),
        _ if kind == REPLICA_SET.kind => replica_set(object),
        _ => owned(object),
    }
}

/// Whether an object carries our marks.
pub(crate) fn is_ours(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["labels"][APPLICATION_LABEL].is_string()
        && metadata["annotations"][INSTALLATION_ANNOTATION].is_string()
}

/// Drops kubectl's copy, and of `managedFields` all that nobody reads.
pub(crate) fn owned(object: &mut Value) {
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    if let Some(managed) = metadata.remove("managedFields")
        && let Some(kept) = managed::kept(&writers::entries(&managed))
    {
        metadata.insert("managedFields".to_owned(), kept);
    }
    if let Some(annotations) = metadata
        .get_mut("annotations")
        .and_then(Value::as_object_mut)
    {
        annotations.remove(LAST_APPLIED);
    }
}

fn pod(object: &mut Value) {
    metadata(object);
    let references = references::summary(&object["spec"]);
    if let Some(spec) = fields(object, "/spec") {
        keep(spec, POD_SPEC);
        spec.insert(REFERENCES.to_owned(), references);
        placement(spec);
    }
    containers(object, "/spec", POD_CONTAINER);
    for list in ["/spec/containers", "/spec/initContainers"] {
        for container in items(object, list).filter_map(Value::as_object_mut) {
            // The API server writes the default into every container.
            container.retain(|name, value| name != MESSAGE_POLICY || value != "File");
        }
    }
    if let Some(status) = fields(object, "/status") {
        drop_all(status, POD_STATUS_NOISE);
    }
    for list in [
        "/status/containerStatuses",
        "/status/initContainerStatuses",
        "/status/ephemeralContainerStatuses",
    ] {
        for status in items(object, list) {
            if let Some(status) = status.as_object_mut() {
                drop_all(status, CONTAINER_STATUS_NOISE);
            }
        }
    }
}

/// Keeps only the parts that decide whether a pod can move to another node. Most pods have none.
fn placement(spec: &mut Map<String, Value>) {
    if let Some(Value::Array(tolerations)) = spec.get_mut("tolerations") {
        // Admission gives every pod some for the taints of unhealthy nodes.
        let is_common = |key: &str| key.starts_with("node.kubernetes.io/");
        tolerations.retain(|it| !it["key"].as_str().is_some_and(is_common));
    }
    if let Some(Value::Array(volumes)) = spec.get_mut("volumes") {
        volumes.retain_mut(|it| keeps_any(it, VOLUMES));
    }
    if let Some(Value::Object(affinities)) = spec.get_mut("affinity") {
        affinities.retain(|_, it| keeps_any(it, REQUIRED));
    }
    spec.retain(|_, value| match value {
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => true,
    });
}

fn keeps_any(value: &mut Value, names: &[&str]) -> bool {
    value.as_object_mut().is_some_and(|fields| {
        keep(fields, names);
        !fields.is_empty()
    })
}

fn replica_set(object: &mut Value) {
    metadata(object);
    keep_at(object, "/spec", REPLICA_SET_SPEC);
    if let mark @ 1.. = settings_mark(&object["spec"]["template"]) {
        object["spec"][SETTINGS_MARK] = mark.into();
    }
    keep_at(object, "/spec/template", &["spec"]);
    if let Some(spec) = fields(object, "/spec/template/spec") {
        // Pods that find no node speak against a commit only where it asks for more than before.
        // The same holds for lookups that fail.
        let others = ["containers", "initContainers", "dnsPolicy", "dnsConfig"];
        keep(spec, &[PLACEMENT, &others].concat());
    }
    let kept = [CONTAINER, CONTAINER_PLACEMENT].concat();
    containers(object, "/spec/template/spec", &kept);
}

/// Nodes say how they are every few minutes even if nothing changes: the heartbeats are left out, too.
fn node(object: &mut Value) {
    keep_at(object, "", NODE);
    let annotations = [NODE_ANNOTATIONS, OPERATION_MARKS].concat();
    keep_at(object, "/metadata", NODE_METADATA);
    keep_at(object, "/metadata/annotations", &annotations);
    keep_at(object, "/spec", NODE_SPEC);
    keep_at(object, "/status", NODE_STATUS);
    for condition in items(object, "/status/conditions") {
        if let Some(condition) = condition.as_object_mut() {
            condition.remove("lastHeartbeatTime");
        }
    }
}

fn event(object: &mut Value) {
    metadata(object);
    let Some(event) = object.as_object_mut() else {
        return;
    };
    keep(event, EVENT);
    if let Some(Value::String(message)) = event.get_mut("message")
        && let Some((end, _)) = message.char_indices().nth(MAX_EVENT_MESSAGE_CHARS)
    {
        message.truncate(end);
    }
}

fn metadata(object: &mut Value) {
    keep_at(object, "/metadata", METADATA);
    if let Some(annotations) = fields(object, "/metadata/annotations") {
        let mut kept = [ANNOTATIONS, OPERATION_MARKS].concat();
        kept.extend(KINDS.iter().filter_map(|kind| match kind.revision {
            CurrentRevision::NewestReplicaSet { annotation } => Some(annotation),
            _ => None,
        }));
        keep(annotations, &kept);
    }
}

fn containers(object: &mut Value, spec: &str, kept: &[&str]) {
    for list in ["containers", "initContainers"] {
        for container in items(object, &format!("{spec}/{list}")) {
            keep_at(container, "", kept);
        }
    }
}

fn fields<'a>(object: &'a mut Value, pointer: &str) -> Option<&'a mut Map<String, Value>> {
    object.pointer_mut(pointer).and_then(Value::as_object_mut)
}

fn items<'a>(object: &'a mut Value, pointer: &str) -> impl Iterator<Item = &'a mut Value> {
    object
        .pointer_mut(pointer)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

fn keep(fields: &mut Map<String, Value>, names: &[&str]) {
    fields.retain(|name, _| names.contains(&name.as_str()));
}

fn keep_at(object: &mut Value, pointer: &str, names: &[&str]) {
    if let Some(fields) = fields(object, pointer) {
        keep(fields, names);
    }
}

fn drop_all(fields: &mut Map<String, Value>, names: &[&str]) {
    fields.retain(|name, _| !names.contains(&name.as_str()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn check(kind: &str, mut object: Value, expected: &Value) {
        trim(kind, &mut object);
        assert_eq!(&object, expected);
    }

    #[test]
    fn a_pod_keeps_who_it_belongs_to_its_images_and_its_state() {
        check(
            "Pod",
            json!({
                "metadata": {"name": "a", "labels": {"app": "x"}, "generateName": "a-",
                    "annotations": {"big": "1", "kubectl.kubernetes.io/restartedAt": "t"},
                    "ownerReferences": [{"kind": "ReplicaSet"}]},
                "spec": {"nodeName": "n", "volumes": [1], "restartPolicy": "Always",
                    "containers": [{"name": "c", "image": "i", "env": [1]}],
                    "initContainers": [{"name": "d", "image": "j", "args": [1]}]},
                "status": {"phase": "Running", "podIP": "1.2.3.4",
                    "containerStatuses": [{"name": "c", "restartCount": 3, "imageID": "x",
                        "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]},
            }),
            &json!({
                "metadata": {"name": "a", "labels": {"app": "x"},
                    "annotations": {"kubectl.kubernetes.io/restartedAt": "t"},
                    "ownerReferences": [{"kind": "ReplicaSet"}]},
                "spec": {"nodeName": "n", "restartPolicy": "Always",
                    "containers": [{"name": "c", "image": "i"}],
                    "initContainers": [{"name": "d", "image": "j"}]},
                "status": {"phase": "Running",
                    "containerStatuses": [{"name": "c", "restartCount": 3,
                        "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]},
            }),
        );
    }

    #[test]
    fn a_pod_keeps_its_devices_and_what_it_requests_as_a_whole() {
        let pod = json!({"spec": {
            "resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "one-gpu"}],
            "resources": {"requests": {"memory": "6Gi"}},
            "overhead": {"memory": "120Mi"},
        }});
        let mut expected = pod.clone();
        expected["spec"][REFERENCES] = json!(["ResourceClaimTemplate/one-gpu"]);
        check("Pod", pod, &expected);
    }

    #[test]
    fn a_pod_keeps_the_names_of_what_it_reads() {
        check(
            "Pod",
            json!({"spec": {"volumes": [{"name": "a", "secret": {"secretName": "login"}}]}}),
            &json!({"spec": {"references": ["Secret/login"]}}),
        );
    }

    #[test]
    fn a_replica_set_keeps_its_revision_its_images_and_what_it_asks_of_the_scheduler() {
        check(
            "ReplicaSet",
            json!({
                "metadata": {"name": "a", "annotations": {"deployment.kubernetes.io/revision": "2", "x": "y"}},
                "spec": {"replicas": 2, "selector": {}, "template": {"metadata": {"labels": {}},
                    "spec": {"subdomain": "a", "nodeSelector": {"a": "b"},
                        "containers": [{"name": "c", "image": "i", "env": [], "resources": {"requests": {"cpu": "1"}}}]}}},
                "status": {"replicas": 2},
            }),
            &json!({
                "metadata": {"name": "a", "annotations": {"deployment.kubernetes.io/revision": "2"}},
                "spec": {"replicas": 2, "template": {"spec": {"nodeSelector": {"a": "b"},
                    "containers": [{"name": "c", "image": "i", "resources": {"requests": {"cpu": "1"}}}]}}},
                "status": {"replicas": 2},
            }),
        );
    }

    #[test]
    fn a_node_keeps_whether_it_is_ready_and_takes_pods() {
        check(
            "Node",
            json!({
                "apiVersion": "v1", "kind": "Node",
                "metadata": {"name": "n", "uid": "u", "resourceVersion": "7", "annotations": {"x": "y"},
                    "labels": {"topology.kubernetes.io/zone": "a", "team": "b"}},
                "spec": {"podCIDR": "10.0.0.0/24", "unschedulable": true,
                    "taints": [{"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"}]},
                "status": {"images": [{"names": ["i"]}], "capacity": {"cpu": "4"}, "conditions": [
                    {"type": "Ready", "status": "False", "reason": "KubeletNotReady", "lastHeartbeatTime": "t",
                        "lastTransitionTime": "s"}]},
            }),
            &json!({
                "apiVersion": "v1", "kind": "Node",
                "metadata": {"name": "n", "uid": "u", "resourceVersion": "7", "annotations": {},
                    "labels": {"topology.kubernetes.io/zone": "a", "team": "b"}},
                "spec": {"unschedulable": true,
                    "taints": [{"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"}]},
                "status": {"conditions": [{"type": "Ready", "status": "False", "reason": "KubeletNotReady",
                    "lastTransitionTime": "s"}]},
            }),
        );
    }

    #[test]
    fn what_an_application_owns_keeps_all_but_copies_of_itself() {
        let mut object = json!({
            "metadata": {"name": "a", "labels": {(APPLICATION_LABEL): "shop"},
                "annotations": {(INSTALLATION_ANNOTATION): "i", (LAST_APPLIED): "{}", "own": "1"},
                "managedFields": [
                    {"manager": "regraft", "time": "t", "fieldsV1": {"f:spec": {"f:volumes": {}}}},
                    {"manager": "kube-controller-manager", "subresource": "scale",
                        "fieldsV1": {"f:spec": {"f:replicas": {}, "f:paused": {}}}}]},
            "spec": {"volumes": [1]},
        });
        trim("Pod", &mut object);
        assert_eq!(object["spec"], json!({"volumes": [1]}));
        assert_eq!(object["metadata"]["annotations"]["own"], "1");
        assert!(
            object["metadata"]["annotations"]
                .get(LAST_APPLIED)
                .is_none()
        );
        assert_eq!(
            object["metadata"]["managedFields"],
            json!([{"manager": "kube-controller-manager", "fieldsV1": {"f:spec": {"f:replicas": {}}}}]),
            "who scales"
        );
    }

    #[test]
    fn an_event_keeps_its_words_up_to_a_bound() {
        let mut object = json!({"metadata": {"name": "e"}, "reason": "Failed", "action": "x",
            "message": "é".repeat(MAX_EVENT_MESSAGE_CHARS + 1)});
        trim("Event", &mut object);
        assert_eq!(object["reason"], "Failed");
        assert!(object.get("action").is_none());
        let message = object["message"].as_str().unwrap();
        assert_eq!(message.chars().count(), MAX_EVENT_MESSAGE_CHARS);
    }

    #[test]
    fn objects_that_lack_everything_are_left_as_they_are() {
        for kind in ["Pod", "ReplicaSet", "Event", "Node", "Deployment"] {
            check(kind, json!({}), &json!({}));
        }
    }
}
