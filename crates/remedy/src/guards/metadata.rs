//! Separates descriptive labels and annotations from those that may grant or select something.

use regraft_model::Object;
use regraft_model::confidential::{CONFIDENTIAL_ANNOTATION, GENERATED_ANNOTATION};
use serde_json::Value;

/// The names, after any prefix, under which charts and pipelines note a release.
const RELEASE_NAMES: [&str; 8] = [
    "chart",
    "version",
    "app-version",
    "appVersion",
    "chart-version",
    "revision",
    "commit",
    "description",
];
/// Prefixes that no controller obeys.
const DESCRIPTIVE_PREFIXES: [&str; 2] = ["app.kubernetes.io", "checksum"];
/// Prefixes that tell regraft when to apply or delete an object.
const DEPLOYER_PREFIXES: [&str; 4] = [
    "regraft.dev",
    "helm.sh",
    "argocd.argoproj.io",
    "kustomize.toolkit.fluxcd.io",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    Labels,
    Annotations,
}

/// Whether two versions of an object differ in nothing but descriptive labels and annotations.
pub(super) fn differ_only_in_description(before: &Object, after: &Object) -> bool {
    without_description(before) == without_description(after)
}

fn without_description(object: &Object) -> Value {
    let mut value = object.0.clone();
    let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) else {
        return value;
    };
    for (name, section) in [
        ("labels", Section::Labels),
        ("annotations", Section::Annotations),
    ] {
        if let Some(Value::Object(mut entries)) = metadata.remove(name) {
            entries.retain(|key, _| !is_descriptive(object.kind(), section, key));
            if !entries.is_empty() {
                metadata.insert(name.to_owned(), entries.into());
            }
        }
    }
    value
}

fn is_descriptive(kind: &str, section: Section, key: &str) -> bool {
    let (prefix, name) = key.rsplit_once('/').unwrap_or(("", key));
    // These two are derived from values, which are compared themselves.
    if RELEASE_NAMES.contains(&name)
        || [CONFIDENTIAL_ANNOTATION, GENERATED_ANNOTATION].contains(&key)
    {
        return true;
    }
    match (kind, section) {
        _ if DEPLOYER_PREFIXES.contains(&prefix) => false,
        // Aggregated roles, network policies and webhooks may select these kinds by any label.
        ("ClusterRole" | "Namespace", Section::Labels) => false,
        // Only rules and subjects grant.
        ("ClusterRole" | "Role" | "ClusterRoleBinding" | "RoleBinding", _) => true,
        // Kubernetes reserves keys with a prefix for controllers: one may copy a Secret, or choose a storage class.
        _ => prefix.is_empty() || DESCRIPTIVE_PREFIXES.contains(&prefix),
    }
}
