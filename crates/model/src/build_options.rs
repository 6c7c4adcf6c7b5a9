//! Options for building a folder with Helm or kustomize. They are stored with the configuration.

use crate::release::ChartContext;
use crate::sources::Sources;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// How to build a folder. The tool that builds it reads its own part.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// For charts.
    pub helm: Helm,
    /// For kustomizations.
    pub kustomize: Kustomize,
    /// For both, after the build.
    #[serde(rename = "substitute")]
    pub variables: Variables,
    /// Charts and repositories that the build sees among its files.
    #[serde(skip_serializing_if = "Sources::is_nothing")]
    pub sources: Sources,
    /// The chart's live objects in one cluster, for the build right before a write. Never part of a configuration.
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub existing: Option<Existing>,
    /// Options that only Flux and Argo CD have, as the helper's `deployerOptions`. Never part of a configuration.
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub deployer: Option<Box<Value>>,
}

/// Reason of the warning that names a `${NAME}` without a value.
pub const UNSET_VARIABLE: &str = "UnsetVariable";

/// Live objects whose generated passwords, keys and certificates a build keeps.
#[derive(Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Existing {
    /// The objects, with their secret values.
    pub objects: Vec<Value>,
    /// Seconds since 1970: the build renews certificates that end soon.
    pub now_s: i64,
}

impl std::fmt::Debug for Existing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Existing").finish_non_exhaustive()
    }
}

impl Options {
    /// Whether no option is set.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        *self == Self::default()
    }
}

/// Options of `helm template`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Helm {
    /// Name of the release; `release-name` if empty.
    pub release: String,
    /// Namespace of the release; `default` if empty.
    pub namespace: String,
    /// Paths from the chart's folder, or from the repository's root when they begin with `/`. Later ones win.
    pub values_files: Vec<String>,
    /// These override the files. Later entries override earlier ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub values_from: Vec<Reference>,
    /// Inline values, which override all files.
    pub values: Map<String, Value>,
    /// Replaces the version of the cluster, unless it is empty.
    pub kube_version: String,
    /// API versions besides those of the cluster, `group/version` or `group/version/Kind`.
    pub api_versions: Vec<String>,
    /// Leaves out the chart's `crds/`.
    pub skip_crds: bool,
    /// A file that SOPS encrypted, from the repository's root. Random values of templates follow from its content. Without
    /// it, anybody who knows the chart can compute them.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub seed_file: String,
    /// The release and cluster of one build. Never part of a configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context: Option<Box<ChartContext>>,
}

/// A ConfigMap or a Secret in Git that holds values or variables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Reference {
    /// `ConfigMap` or `Secret`.
    pub kind: String,
    /// Its name, without the hash that a generator appends.
    pub name: String,
    /// Selects among objects with the same name; any namespace if empty.
    pub namespace: String,
    /// The manifest, or the folder that gives the object, from the repository's root.
    pub path: String,
    /// For charts: the key to read; `values.yaml` if empty.
    pub values_key: String,
    /// For charts: the one value to set, as for `helm --set`. If empty, the key holds a values file.
    pub target_path: String,
    /// Whether the build goes on without it.
    #[serde(rename = "optional")]
    pub is_optional: bool,
}

/// Overrides for the folder's kustomization, as in Flux.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Kustomize {
    /// Its `namespace`.
    pub target_namespace: String,
    /// These replace images of the same name.
    pub images: Vec<Image>,
    /// Paths relative to the kustomization, appended to its components.
    pub components: Vec<String>,
    /// Appended to its patches.
    pub patches: Vec<Patch>,
    /// `originAnnotations`, `transformerAnnotations` and `managedByLabel` stay in the objects only when named.
    pub build_metadata: Vec<String>,
}

/// Another name, tag or digest for an image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Image {
    /// The name in the manifests, without a tag.
    pub name: String,
    /// Replaces the name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub new_name: String,
    /// Replaces the tag.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub new_tag: String,
    /// Replaces the tag with a digest.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
}

/// A strategic merge patch, or a list of JSON patches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Patch {
    /// YAML or JSON.
    pub patch: String,
    /// Which objects it changes; needed for JSON patches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<Target>,
}

/// Selects the objects that match every non-empty field. Names are regular expressions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the fields of kustomize's selector")]
pub struct Target {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub version: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub label_selector: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub annotation_selector: String,
}

/// Values for `${NAME}` and `${NAME:=default}` in the objects. Without any, the objects stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Variables {
    /// By name.
    #[serde(rename = "variables")]
    pub values: BTreeMap<String, String>,
    /// Further sources. Later ones override earlier ones, and `values` overrides all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<Reference>,
    /// Whether a variable without a value or default is an error. Otherwise it expands to an empty string.
    #[serde(rename = "strict")]
    pub is_strict: bool,
}
