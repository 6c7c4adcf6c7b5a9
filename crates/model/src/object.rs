//! A Kubernetes object as JSON, and the key that names it in a cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// Names an object in one cluster. Without the version: the same object can be read through several.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub struct ObjectKey {
    /// API group, empty for the core group.
    pub group: String,
    /// Kind.
    pub kind: String,
    /// Namespace, empty for cluster-scoped objects.
    pub namespace: String,
    /// Name.
    pub name: String,
}

impl fmt::Display for ObjectKey {
    /// `Deployment.apps shop/storefront`, `Namespace shop`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind)?;
        if !self.group.is_empty() {
            write!(f, ".{}", self.group)?;
        }
        match self.namespace.as_str() {
            "" => write!(f, " {}", self.name),
            namespace => write!(f, " {namespace}/{}", self.name),
        }
    }
}

impl ObjectKey {
    /// Reads a key as it is displayed; statuses store keys in that form.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        let (kind, place) = text.split_once(' ')?;
        let (kind, group) = kind.split_once('.').unwrap_or((kind, ""));
        let (namespace, name) = place.split_once('/').unwrap_or(("", place));
        Some(Self {
            group: group.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }
}

/// A Kubernetes object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Object(pub Value);

impl Object {
    /// The string at a JSON pointer; empty if it is absent or not a string.
    pub fn text(&self, pointer: &str) -> &str {
        self.at(pointer).and_then(Value::as_str).unwrap_or_default()
    }

    /// Whole number at a JSON pointer; none when it is absent or something else.
    pub fn number(&self, pointer: &str) -> Option<i64> {
        self.at(pointer).and_then(Value::as_i64)
    }

    /// Elements of the list at a JSON pointer, none when it is absent.
    pub fn list(&self, pointer: &str) -> &[Value] {
        self.at(pointer)
            .and_then(Value::as_array)
            .map_or(&[], Vec::as_slice)
    }

    /// Like [`Value::pointer`], but without an allocation for each segment: this runs a thousand times a second.
    pub(crate) fn at(&self, pointer: &str) -> Option<&Value> {
        if pointer.contains('~') {
            return self.0.pointer(pointer);
        }
        pointer
            .split('/')
            .skip(1)
            .try_fold(&self.0, |value, part| match value {
                Value::Object(fields) => fields.get(part),
                Value::Array(items) => items.get(part.parse::<usize>().ok()?),
                _ => None,
            })
    }

    fn metadata(&self, field: &str) -> &str {
        self.0["metadata"][field].as_str().unwrap_or_default()
    }

    /// `apps/v1`.
    pub fn api_version(&self) -> &str {
        self.0["apiVersion"].as_str().unwrap_or_default()
    }

    /// The group of `apiVersion`, empty for the core group.
    pub fn group(&self) -> &str {
        self.api_version()
            .split_once('/')
            .map_or("", |(group, _)| group)
    }

    /// The kind.
    pub fn kind(&self) -> &str {
        self.0["kind"].as_str().unwrap_or_default()
    }

    /// `metadata.name`.
    pub fn name(&self) -> &str {
        self.metadata("name")
    }

    /// `metadata.namespace`, empty when absent.
    pub fn namespace(&self) -> &str {
        self.metadata("namespace")
    }

    /// `metadata.uid`.
    pub fn uid(&self) -> &str {
        self.metadata("uid")
    }

    /// `metadata.resourceVersion`.
    pub fn resource_version(&self) -> &str {
        self.metadata("resourceVersion")
    }

    /// `metadata.labels[key]`.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.0.get("metadata")?.get("labels")?.get(key)?.as_str()
    }

    /// `metadata.annotations[key]`.
    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.0
            .get("metadata")?
            .get("annotations")?
            .get(key)?
            .as_str()
    }

    /// Whether a regraft, Helm, Flux or Argo CD annotation or label disables pruning.
    pub fn is_kept(&self) -> bool {
        let flux = "kustomize.toolkit.fluxcd.io/prune";
        let marks = [
            self.annotation(PRUNE_ANNOTATION),
            self.annotation(flux),
            self.label(flux),
        ];
        let argo = self.annotation("argocd.argoproj.io/sync-options");
        let mut options = argo.unwrap_or_default().split(',').map(str::trim);
        marks.contains(&Some(PRUNE_DISABLED))
            || self.annotation("helm.sh/resource-policy") == Some("keep")
            || options.any(|option| {
                matches!(
                    option,
                    "Prune=false" | "Prune=confirm" | "Delete=false" | "Delete=confirm"
                )
            })
    }

    /// The owner whose `controller` is true, as (kind, name, uid).
    pub fn controller(&self) -> Option<(&str, &str, &str)> {
        self.list("/metadata/ownerReferences")
            .iter()
            .find(|owner| owner["controller"] == Value::Bool(true))
            .and_then(|owner| {
                Some((
                    owner["kind"].as_str()?,
                    owner["name"].as_str()?,
                    owner["uid"].as_str()?,
                ))
            })
    }

    /// Its key.
    pub fn key(&self) -> ObjectKey {
        ObjectKey {
            group: self.group().to_owned(),
            kind: self.kind().to_owned(),
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
        }
    }
}

/// The prefix of regraft's labels and annotations.
pub const MARKS_DOMAIN: &str = "regraft.dev/";
/// Annotation of a pod template that `kubectl rollout restart` writes.
pub const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// Annotation of a pod template by which regraft restarts pods. Using kubectl's would undo later manual restarts.
pub const RESTART_ANNOTATION: &str = "regraft.dev/restartedAt";
/// Key in the cached `metadata.managedFields` entries of a watched object: the paths that only this manager owns,
/// if it is an interactive client.
pub const ADDED: &str = "added";
/// Label on every object regraft applied: the application's name.
pub const APPLICATION_LABEL: &str = "regraft.dev/application";
/// Annotation on every object regraft applied: the installation that owns it.
pub const INSTALLATION_ANNOTATION: &str = "regraft.dev/installation";
/// Annotation on every object regraft applied: digest of what was applied.
pub const DIGEST_ANNOTATION: &str = "regraft.dev/applied-digest";
/// Annotation with which a person keeps an object from being pruned, by [`PRUNE_DISABLED`].
pub const PRUNE_ANNOTATION: &str = "regraft.dev/prune";
/// The value that disables pruning.
pub const PRUNE_DISABLED: &str = "disabled";
/// Annotation with which a person announces a load test of a workload, with the time when it is over.
pub const LOAD_TEST_ANNOTATION: &str = "regraft.dev/load-test-until";
/// Our server-side apply field manager.
pub const FIELD_MANAGER: &str = "regraft";
/// Fields of a pod's spec that decide on which nodes it may run. Those of its containers are [`CONTAINER_PLACEMENT`].
pub const PLACEMENT: &[&str] = &[
    "nodeSelector",
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "nodeName",
    "priorityClassName",
    "schedulerName",
    "hostNetwork",
    "volumes",
    "resources",
    "resourceClaims",
];
/// Fields of a container that also affect scheduling.
pub const CONTAINER_PLACEMENT: &[&str] = &["resources", "ports"];
