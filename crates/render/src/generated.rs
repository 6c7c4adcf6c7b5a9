//! Objects that the cluster generates from others. They appear in exports, but are no manifests.

use crate::yaml::{Content, Node};

/// The APIs whose controllers generate objects in every cluster.
const BUILT_IN: &[&str] = &["v1", "apps/v1", "batch/v1"];

/// The built-in controller that generates an object; none if its author does. Applying it would fight that controller: a
/// Deployment scales its ReplicaSet, and a Pod is replaced.
pub(crate) fn maker(object: &Node) -> Option<String> {
    let text = |node: &Node, field: &str| node.get(field).and_then(Node::text).map(str::to_owned);
    let metadata = object.get("metadata")?;
    if let Some(Content::List(owners)) = metadata.get("ownerReferences").map(|node| &node.content) {
        let mut owners = owners.iter();
        let owner = owners.find(|owner| {
            let is_controller = owner.get("controller").map(|node| &node.content);
            let version = owner.get("apiVersion").and_then(Node::text);
            is_controller == Some(&Content::Bool(true))
                && version.is_some_and(|api| BUILT_IN.contains(&api))
        });
        if let Some(owner) = owner {
            return Some(format!("{} {}", text(owner, "kind")?, text(owner, "name")?));
        }
    }
    let kind = text(object, "kind")?;
    let has = |folder: &str, mark: &str| {
        let marks = metadata.get(folder);
        marks.is_some_and(|marks| marks.get(mark).is_some())
    };
    let is_made = match kind.as_str() {
        "ConfigMap" => text(metadata, "name")? == "kube-root-ca.crt",
        // An author who lists the addresses by hand does not mark them.
        "Endpoints" => {
            has("labels", "endpoints.kubernetes.io/managed-by")
                || has(
                    "annotations",
                    "endpoints.kubernetes.io/last-change-trigger-time",
                )
        }
        _ => false,
    };
    is_made.then(|| "Kubernetes".to_owned())
}
