//! The inputs of a workload: its own manifest, and the objects that its pods reference.

use data_encoding::HEXLOWER;
use regraft_model::workload::WorkloadKind;
use regraft_model::{Object, ObjectKey};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// SHA-256 in hex of a workload and of the ConfigMaps, Secrets and ServiceAccount among `objects` (of the same
/// application) that its pod template names. Equal digests: no commit between the two changed what the pods run on.
/// `replicas` does not count, nor does the order of keys or objects. Of a Service: its own manifest and the labels of the
/// pods beside it.
pub fn inputs_of(workload: &Object, objects: &[&Object]) -> String {
    let mut own = workload.clone();
    if let Some((parent, field)) = workload.workload_kind().replicas.rsplit_once('/')
        && let Some(Value::Object(fields)) = own.0.pointer_mut(parent)
    {
        fields.remove(field);
    }
    let mut hasher = Sha256::new();
    feed(&mut hasher, &own.0);
    if workload.kind() == "Service" {
        feed_labels(&mut hasher, workload, objects);
    }
    // Strimzi's pools own the brokers, and their `Kafka` has the version and the settings.
    if let Some(name) = workload
        .label("strimzi.io/cluster")
        .filter(|_| workload.kind() == "KafkaNodePool")
    {
        let clusters = objects.iter().filter(|object| {
            (object.kind(), object.namespace(), object.name())
                == ("Kafka", workload.namespace(), name)
        });
        clusters.for_each(|cluster| feed(&mut hasher, &cluster.0["spec"]["kafka"]));
    }
    let wanted = references(workload);
    // Most objects name nothing, and an application may have thousands.
    let candidates = if wanted.is_empty() { &[] } else { objects };
    let mut read: Vec<_> = candidates
        .iter()
        .filter(|object| {
            object.group().is_empty()
                && object.namespace() == workload.namespace()
                && wanted.contains(&(object.kind(), object.name()))
        })
        .collect();
    read.sort_by_key(|object| object.key());
    for object in read {
        feed(&mut hasher, &object.0);
    }
    HEXLOWER.encode(&hasher.finalize())
}

/// The digest of everything that a commit can change: [`inputs_of`] each object, and the replicas of each workload under
/// [their own key](ObjectKey::scale).
#[must_use]
pub fn digests_of(objects: &[&Object]) -> BTreeMap<ObjectKey, String> {
    let inputs = objects
        .iter()
        .map(|object| (object.key(), inputs_of(object, objects)));
    inputs
        .chain(objects.iter().filter_map(|object| scale_of(object)))
        .collect()
}

/// The replicas of a workload, as a digest with its key; none if it runs no steady number of pods.
#[must_use]
pub fn scale_of(workload: &Object) -> Option<(ObjectKey, String)> {
    let kind = workload.workload_kind();
    let digest = || match workload.number(kind.replicas) {
        Some(replicas) => replicas.to_string(),
        None => "unset".to_owned(),
    };
    kind.is_long_running()
        .then(|| (workload.key().scale(), digest()))
}

/// The names of the ConfigMaps that the pods of a workload read.
pub fn config_maps_of(workload: &Object) -> impl Iterator<Item = &str> {
    let all = references(workload).into_iter();
    all.filter_map(|(kind, name)| (kind == "ConfigMap").then_some(name))
}

/// Hashes the pod labels in a Service's namespace, which it selects from.
fn feed_labels(hasher: &mut Sha256, service: &Object, objects: &[&Object]) {
    let mut beside: Vec<_> = objects
        .iter()
        .filter(|object| object.namespace() == service.namespace())
        .filter(|object| !WorkloadKind::named(object.kind()).is_scheduled())
        .filter_map(|object| {
            let labels = object.pod_template()["metadata"].get("labels")?;
            Some((object.key(), labels))
        })
        .collect();
    beside.sort_by(|(one, _), (other, _)| one.cmp(other));
    for (_, labels) in beside {
        feed(hasher, labels);
    }
}

/// The kind and name of each object that the pods of a workload read.
#[must_use]
pub fn references(workload: &Object) -> BTreeSet<(&'static str, &str)> {
    let mut found = BTreeSet::new();
    collect(workload.pod_spec(), &mut found);
    found
}

fn collect<'a>(pod: &'a Value, found: &mut BTreeSet<(&'static str, &'a str)>) {
    let mut note = |kind: &'static str, holder: &'a Value, pointer: &str| {
        if let Some(name) = holder.pointer(pointer).and_then(Value::as_str) {
            found.insert((kind, name));
        }
    };
    note("ServiceAccount", pod, "/serviceAccountName");
    for secret in list(pod, "imagePullSecrets") {
        note("Secret", secret, "/name");
    }
    for volume in list(pod, "volumes") {
        note("ConfigMap", volume, "/configMap/name");
        note("Secret", volume, "/secret/secretName");
        for source in volume
            .get("projected")
            .into_iter()
            .flat_map(|projected| list(projected, "sources"))
        {
            note("ConfigMap", source, "/configMap/name");
            note("Secret", source, "/secret/name");
        }
    }
    for containers in ["containers", "initContainers"] {
        for container in list(pod, containers) {
            for from in list(container, "envFrom") {
                note("ConfigMap", from, "/configMapRef/name");
                note("Secret", from, "/secretRef/name");
            }
            for variable in list(container, "env") {
                note("ConfigMap", variable, "/valueFrom/configMapKeyRef/name");
                note("Secret", variable, "/valueFrom/secretKeyRef/name");
            }
        }
    }
}

fn list<'a>(holder: &'a Value, field: &str) -> &'a [Value] {
    holder
        .get(field)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Hashes a value with sorted keys and length prefixes, so that different values never give the same bytes.
fn feed(hasher: &mut Sha256, value: &Value) {
    match value {
        Value::Object(entries) => {
            hasher.update(format!("{{{}:", entries.len()));
            let sorted: BTreeSet<_> = entries.keys().collect();
            for key in sorted {
                hasher.update(format!("{}:{key}", key.len()));
                feed(hasher, &entries[key]);
            }
        }
        Value::Array(items) => {
            hasher.update(format!("[{}:", items.len()));
            for item in items {
                feed(hasher, item);
            }
        }
        Value::String(text) => hasher.update(format!("\"{}:{text}", text.len())),
        scalar => hasher.update(format!("#{scalar};")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn deployment() -> Value {
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"replicas": 2, "template": {"spec": {"serviceAccountName": "web", "containers": [
                {"name": "web", "image": "a", "envFrom": [{"configMapRef": {"name": "settings"}}],
                 "env": [{"name": "P", "valueFrom": {"secretKeyRef": {"name": "pass", "key": "p"}}}]}],
                "volumes": [{"name": "v", "projected": {"sources": [{"configMap": {"name": "files"}}]}}]}}}})
    }

    fn data(kind: &str, name: &str, text: &str) -> Object {
        Object(
            json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "shop"},
            "data": {"k": text}}),
        )
    }

    #[track_caller]
    fn check(change: impl FnOnce(&mut Value, &mut Vec<Object>), same: bool) {
        let objects = vec![
            data("ConfigMap", "settings", "1"),
            data("ConfigMap", "files", "1"),
            data("Secret", "pass", "1"),
            data("ServiceAccount", "web", "1"),
            data("ConfigMap", "others", "1"),
        ];
        let digest = |workload: &Value, objects: &[Object]| {
            inputs_of(
                &Object(workload.clone()),
                &objects.iter().collect::<Vec<_>>(),
            )
        };
        let before = digest(&deployment(), &objects);
        let (mut workload, mut changed) = (deployment(), objects);
        change(&mut workload, &mut changed);
        assert_eq!(before == digest(&workload, &changed), same);
    }

    #[test]
    fn replicas_order_and_unrelated_objects_do_not_count() {
        check(|workload, _| workload["spec"]["replicas"] = json!(9), true);
        check(|_, objects| objects.reverse(), true);
        check(
            |_, objects| objects[4] = data("ConfigMap", "others", "2"),
            true,
        );
    }

    #[test]
    fn the_template_and_everything_it_names_count() {
        check(
            |workload, _| {
                workload["spec"]["template"]["spec"]["containers"][0]["image"] = json!("b")
            },
            false,
        );
        for (index, kind, name) in [
            (0, "ConfigMap", "settings"),
            (1, "ConfigMap", "files"),
            (2, "Secret", "pass"),
            (3, "ServiceAccount", "web"),
        ] {
            check(|_, objects| objects[index] = data(kind, name, "2"), false);
        }
        check(|_, objects| drop(objects.remove(0)), false);
    }

    #[test]
    fn a_pool_of_brokers_runs_on_its_own_kafka() {
        let object = |kind: &str, name: &str, version: &str| {
            let metadata =
                serde_json::json!({"name": name, "labels": {"strimzi.io/cluster": "events"}});
            Object(
                serde_json::json!({"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": metadata, "spec": {"kafka": {"version": version}}}),
            )
        };
        let inputs = |own, other| {
            inputs_of(
                &object("KafkaNodePool", "brokers", ""),
                &[
                    &object("Kafka", "events", own),
                    &object("Kafka", "logs", other),
                ],
            )
        };
        assert_ne!(inputs("4.0", "4.0"), inputs("4.1", "4.0"));
        assert_eq!(inputs("4.0", "4.0"), inputs("4.0", "4.1"));
    }
}
