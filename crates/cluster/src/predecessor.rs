//! Rules for the fields of Flux and Argo CD, which `conflicts: Force` takes over when regraft first applies an object.
//!
//! Guarantees: the marks of these tools stay wherever their removal could restart a pod. Their controllers keep the fields
//! that they need on their own objects, because regraft may apply a HelmRelease or an Argo CD Application.

use crate::adopt::Fate;
use regraft_model::access::is_kubernetes_group;
use regraft_model::field::{FieldPath, Step};

/// Field managers that apply from Git. `flux` and `argocd-server` are missing on purpose: people suspend and restart
/// through them.
const MANAGERS: &[&str] = &[
    "kustomize-controller",
    "helm-controller",
    "argocd-controller",
    "argocd-application-controller",
];

/// Controllers of this group copy the labels of a Gateway to its pods.
const GATEWAYS: &str = "gateway.networking.k8s.io";

pub(crate) fn is_manager(manager: &str) -> bool {
    MANAGERS.contains(&manager)
}

/// The fate of one of their fields. The next apply owns a free field if Git sets it; otherwise it keeps its value.
pub(crate) fn fate(api_version: &str, path: &FieldPath) -> Fate {
    let names = path.steps().iter().map(|step| match step {
        Step::Field(name) => name.as_str(),
        _ => "",
    });
    let names: Vec<&str> = names.collect();
    let group = api_version.split_once('/').map_or("", |(group, _)| group);
    // Many operators copy the labels and annotations of a custom object to its pods.
    let has_operator = !is_kubernetes_group(group) || group == GATEWAYS;
    match names.as_slice() {
        ["metadata", "finalizers" | "ownerReferences", ..] | ["operation", ..] => Fate::Stays,
        ["metadata", "labels" | "annotations", ..] if has_operator => Fate::Free,
        ["spec", "replicas"] => Fate::Free,
        _ if names.windows(2).any(|it| it == ["template", "metadata"]) => Fate::Free,
        _ => Fate::Taken,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_stay_where_an_operator_may_copy_them_and_controllers_keep_their_own_fields() {
        for (version, path, expected) in [
            ("apps/v1", ".metadata.labels.a", Fate::Taken),
            ("v1", ".data.metadata", Fate::Taken),
            ("kafka.strimzi.io/v1", ".metadata.labels.a", Fate::Free),
            ("kafka.strimzi.io/v1", ".spec.kafka", Fate::Taken),
            (
                "gateway.networking.k8s.io/v1",
                ".metadata.labels",
                Fate::Free,
            ),
            (
                "helm.toolkit.fluxcd.io/v2",
                ".metadata.finalizers",
                Fate::Stays,
            ),
            ("argoproj.io/v1alpha1", ".operation.sync", Fate::Stays),
        ] {
            let found = fate(version, &FieldPath::parse(path).unwrap());
            assert_eq!(found, expected, "{version} {path}");
        }
    }
}
