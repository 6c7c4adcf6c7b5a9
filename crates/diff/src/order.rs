//! The order in which kinds are applied. Pruning reverses it.

use regraft_model::ObjectKey;

/// Kinds that others depend on, in apply order: the first stage.
const EARLY: &[&str] = &[
    "CustomResourceDefinition",
    "Namespace",
    "PriorityClass",
    "StorageClass",
    "RuntimeClass",
    "IngressClass",
    "ClusterRole",
    "ClusterRoleBinding",
];

/// The other known kinds in apply order. Unlisted kinds take the place of `""`.
const LATE: &[&str] = &[
    "ResourceQuota",
    "LimitRange",
    "NetworkPolicy",
    "ServiceAccount",
    "Role",
    "RoleBinding",
    "Secret",
    "ConfigMap",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Service",
    "PodDisruptionBudget",
    "DaemonSet",
    "Deployment",
    "ReplicaSet",
    "StatefulSet",
    "Pod",
    "Job",
    "CronJob",
    "Ingress",
    "HorizontalPodAutoscaler",
    "",
    "APIService",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];

/// The groups that the lists refer to. A `Service` of `serving.knative.dev` is no core Service.
const BUILT_IN_GROUPS: &[&str] = &[
    "",
    "apps",
    "batch",
    "autoscaling",
    "policy",
    "networking.k8s.io",
    "rbac.authorization.k8s.io",
    "storage.k8s.io",
    "scheduling.k8s.io",
    "node.k8s.io",
    "apiextensions.k8s.io",
    "apiregistration.k8s.io",
    "admissionregistration.k8s.io",
];

/// The position of a kind in the apply order; smaller comes first. Pruning reverses it.
pub fn rank(key: &ObjectKey) -> usize {
    let kind = if BUILT_IN_GROUPS.contains(&key.group.as_str()) {
        key.kind.as_str()
    } else {
        ""
    };
    let position = |kind: &str| EARLY.iter().chain(LATE).position(|known| *known == kind);
    position(kind)
        .or_else(|| position(""))
        .unwrap_or(usize::MAX)
}

/// Whether the kind belongs to the first stage, which has to be established before the rest is applied.
pub fn is_early(key: &ObjectKey) -> bool {
    rank(key) < EARLY.len()
}

/// Whether deleting an object destroys more than itself: a namespace's content, all objects of a CRD, or a volume's data.
/// Such a deletion needs a person's confirmation.
pub fn is_dangerous(key: &ObjectKey) -> bool {
    matches!(
        (key.group.as_str(), key.kind.as_str()),
        (
            "",
            "Namespace" | "PersistentVolumeClaim" | "PersistentVolume"
        ) | ("apiextensions.k8s.io", "CustomResourceDefinition")
    )
}

/// Whether Kubernetes refuses to delete an object, or cannot do without it.
pub fn is_never_deleted(key: &ObjectKey) -> bool {
    match (key.group.as_str(), key.kind.as_str()) {
        ("", "Namespace") => matches!(
            key.name.as_str(),
            "default" | "kube-system" | "kube-public" | "kube-node-lease"
        ),
        ("scheduling.k8s.io", "PriorityClass") => key.name.starts_with("system-"),
        _ => false,
    }
}
