//! The marks that operations leave in a cluster, and the marks with which others protect a pod.

use crate::object::Object;
use crate::workload::Pods;

/// Annotation of a node, a pod or an object: the names of the operations that changed it, separated by commas.
pub const OPERATION_ANNOTATION: &str = "regraft.dev/operation";
/// Annotation of a node while its cordon is regraft's: the time of the cordon.
pub const CORDONED_AT: &str = "regraft.dev/cordoned-at";
/// Annotation of a pod that an operation took out of its ReplicaSet: the former value of [`TEMPLATE_LABEL`].
pub const RELEASED_FROM: &str = "regraft.dev/released-from";
/// The label by which a ReplicaSet of a Deployment selects its pods.
pub const TEMPLATE_LABEL: &str = "pod-template-hash";

const MIRROR: &str = "kubernetes.io/config.mirror";
const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";
const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";

/// The annotations that watches must keep of pods and nodes.
pub const OPERATION_MARKS: &[&str] = &[
    OPERATION_ANNOTATION,
    CORDONED_AT,
    RELEASED_FROM,
    MIRROR,
    SAFE_TO_EVICT,
    DO_NOT_DISRUPT,
];

/// The operations that have marked an object.
pub fn marked_for(object: &Object) -> impl Iterator<Item = &str> {
    let names = object.annotation(OPERATION_ANNOTATION).unwrap_or_default();
    names.split(',').filter(|name| !name.is_empty())
}

/// The operations that keep a node cordoned now; none if its cordon is somebody else's.
pub fn cordoned_for(node: &Object) -> impl Iterator<Item = &str> {
    let is_ours = is_unschedulable(node) && node.annotation(CORDONED_AT).is_some();
    marked_for(node).filter(move |_| is_ours)
}

/// Whether a node is cordoned, by anybody.
#[must_use]
pub fn is_unschedulable(node: &Object) -> bool {
    node.0["spec"]["unschedulable"] == true
}

/// Whether a drain skips a pod: it has finished, or it belongs to its node.
#[must_use]
pub fn stays_with_node(pod: &Object) -> bool {
    matches!(pod.text("/status/phase"), "Succeeded" | "Failed")
        || pod.annotation(MIRROR).is_some()
        || pod.controller_kind().pods == Pods::OnePerNode
        || matches!(pod.controller(), Some(("Node", ..)))
}

/// Why regraft never evicts a pod, for people.
#[must_use]
pub fn protection_of(pod: &Object) -> Option<&'static str> {
    if pod.annotation(SAFE_TO_EVICT) == Some("false") {
        return Some("it has `safe-to-evict: \"false\"`");
    }
    // Karpenter also takes a duration there.
    if pod
        .annotation(DO_NOT_DISRUPT)
        .is_some_and(|value| value != "false")
    {
        return Some("it has `karpenter.sh/do-not-disrupt`");
    }
    let is_bare = pod.controller().is_none();
    is_bare.then_some("no controller would replace it")
}
