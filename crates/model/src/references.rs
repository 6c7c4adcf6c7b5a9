//! The objects that a pod's spec names.

use crate::object::{Object, ObjectKey};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// In the spec of a watched pod: its references as `KIND/NAME`, in place of the fields that hold them.
pub const REFERENCES: &str = "references";

/// The kinds that a pod can name, with their groups.
const NAMESPACED: &[(&str, &str)] = &[
    ("", "ConfigMap"),
    ("", "Secret"),
    ("", "ServiceAccount"),
    ("", "PersistentVolumeClaim"),
    ("resource.k8s.io", "ResourceClaim"),
    ("resource.k8s.io", "ResourceClaimTemplate"),
    ("secrets-store.csi.x-k8s.io", "SecretProviderClass"),
];
const CLUSTER_SCOPED: &[(&str, &str)] = &[
    ("scheduling.k8s.io", "PriorityClass"),
    ("node.k8s.io", "RuntimeClass"),
    ("certificates.k8s.io", "ClusterTrustBundle"),
];

/// Where a pod's spec names objects: the kind, the path to the reference (`*` is each item or field), and the field with the name.
const REFERENCE_PATHS: &[(&str, &str, &str)] = &[
    ("ServiceAccount", "", "serviceAccountName"),
    ("ServiceAccount", "", "serviceAccount"),
    ("PriorityClass", "", "priorityClassName"),
    ("RuntimeClass", "", "runtimeClassName"),
    ("Secret", "imagePullSecrets/*", "name"),
    ("ResourceClaim", "resourceClaims/*", "resourceClaimName"),
    (
        "ResourceClaimTemplate",
        "resourceClaims/*",
        "resourceClaimTemplateName",
    ),
    ("ConfigMap", "volumes/*/configMap", "name"),
    (
        "ConfigMap",
        "volumes/*/projected/sources/*/configMap",
        "name",
    ),
    ("Secret", "volumes/*/projected/sources/*/secret", "name"),
    (
        "ClusterTrustBundle",
        "volumes/*/projected/sources/*/clusterTrustBundle",
        "name",
    ),
    ("Secret", "volumes/*/*", "secretName"),
    ("Secret", "volumes/*/*/secretRef", "name"),
    ("Secret", "volumes/*/csi/nodePublishSecretRef", "name"),
    (
        "SecretProviderClass",
        "volumes/*/csi/volumeAttributes",
        "secretProviderClass",
    ),
    (
        "PersistentVolumeClaim",
        "volumes/*/persistentVolumeClaim",
        "claimName",
    ),
    // Containers, init containers and ephemeral containers.
    ("ConfigMap", "*/*/envFrom/*/configMapRef", "name"),
    ("Secret", "*/*/envFrom/*/secretRef", "name"),
    ("ConfigMap", "*/*/env/*/valueFrom/configMapKeyRef", "name"),
    ("Secret", "*/*/env/*/valueFrom/secretKeyRef", "name"),
];

/// One mention of an object in a pod's spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reference<'a> {
    /// The object's kind.
    pub kind: &'a str,
    /// Its name.
    pub name: &'a str,
    /// Whether the pod starts without it. Always false in the summary of a watched pod.
    pub is_optional: bool,
}

/// Whether a pod can name an object of this kind.
#[must_use]
pub fn can_be_referenced(key: &ObjectKey) -> bool {
    let kind = (key.group.as_str(), key.kind.as_str());
    NAMESPACED.contains(&kind) || CLUSTER_SCOPED.contains(&kind)
}

/// The references of a pod, or of the pod template of a workload.
#[must_use]
pub fn references(object: &Object) -> Vec<Reference<'_>> {
    in_spec(object.pod_spec())
}

/// The value of [`REFERENCES`] for a pod's spec.
#[must_use]
pub fn summary(spec: &Value) -> Value {
    let found = in_spec(spec).into_iter();
    let names = found.map(|reference| format!("{}/{}", reference.kind, reference.name));
    json!(names.collect::<BTreeSet<_>>())
}

fn in_spec(spec: &Value) -> Vec<Reference<'_>> {
    let summarised = spec[REFERENCES].as_array().into_iter().flatten();
    let summarised = summarised.filter_map(|text| text.as_str()?.split_once('/'));
    let mut found: Vec<_> = summarised
        .map(|(kind, name)| Reference {
            kind,
            name,
            is_optional: false,
        })
        .collect();
    for &(kind, path, field) in REFERENCE_PATHS {
        visit(spec, path, &mut |holder| {
            found.extend(holder[field].as_str().map(|name| Reference {
                kind,
                name,
                is_optional: holder["optional"] == true,
            }));
        });
    }
    found
}

fn visit<'a>(value: &'a Value, path: &str, found: &mut dyn FnMut(&'a Value)) {
    let (step, rest) = path.split_once('/').unwrap_or((path, ""));
    match (step, value) {
        ("", _) => found(value),
        ("*", Value::Array(items)) => items.iter().for_each(|item| visit(item, rest, found)),
        ("*", Value::Object(all)) => all.values().for_each(|item| visit(item, rest, found)),
        _ => {
            if let Some(within) = value.get(step) {
                visit(within, rest, found);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_names_every_kind_of_reference_and_survives_a_second_summary() {
        let named = |name: &str| json!({"name": name});
        let spec = json!({
            "serviceAccountName": "a", "priorityClassName": "b", "runtimeClassName": "c",
            "imagePullSecrets": [named("d")],
            "resourceClaims": [{"name": "x", "resourceClaimName": "e"}],
            "volumes": [
                {"name": "x", "configMap": named("f")}, {"secret": {"secretName": "g"}},
                {"projected": {"sources": [{"configMap": named("h")}, {"secret": named("i")}]}},
                {"csi": {"nodePublishSecretRef": named("j")}}, {"rbd": {"secretRef": named("k")}},
                {"persistentVolumeClaim": {"claimName": "l"}}],
            "containers": [{"name": "x", "envFrom": [{"configMapRef": named("m")}]}],
            "initContainers": [{"env": [{"name": "x", "valueFrom": {"secretKeyRef": named("n")}}]}],
            "ephemeralContainers": [{"envFrom": [{"secretRef": named("o")}]}],
        });
        let expected = "ConfigMap/f ConfigMap/h ConfigMap/m PersistentVolumeClaim/l PriorityClass/b ResourceClaim/e \
            RuntimeClass/c Secret/d Secret/g Secret/i Secret/j Secret/k Secret/n Secret/o ServiceAccount/a";
        let expected = json!(expected.split(' ').collect::<Vec<_>>());
        assert_eq!(summary(&spec), expected);
        assert_eq!(summary(&json!({(REFERENCES): expected})), expected);
    }
}
