//! Applications that Flux or Argo CD deploys. All of this is recorded since format 4.

mod recorded;

pub use recorded::RECORDED_FOLDER;

use crate::apply::KindVersion;
use crate::source::links::is_within;
use crate::workload::{KINDS, REPLICA_SET};
use crate::{BranchName, ClusterName, ObjectKey, RepositoryName, Revision, SourceTree, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// Reason of the warning that marks a stand-in: objects that hold only a digest of the files that regraft cannot build.
pub const NOT_BUILT: &str = "NotBuilt";
/// Reason of a stand-in's second warning: a download has failed, and a later one may succeed.
pub const NOT_DOWNLOADED: &str = "NotDownloaded";
/// The annotation of built pod templates that has the digest of the Secrets with their chart's values.
pub const SECRET_VALUES: &str = "regraft.dev/secret-values";
/// Key in the cached `spec` of a ReplicaSet: the [`settings_mark`] of its template.
pub const SETTINGS_MARK: &str = "settingsMark";
/// Key in the cached `metadata` of a deployer's object: the field manager that changed its spec last.
pub const LAST_WRITER: &str = "lastWriter";

crate::words! {
    /// Another GitOps controller.
    pub enum Tool {
        /// Flux.
        Flux => "Flux",
        /// Argo CD.
        ArgoCd => "Argo CD",
    }
}

/// The Kustomization, HelmRelease or Application behind one of regraft's applications.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deployer {
    /// The controller.
    pub tool: Tool,
    /// The cluster that has the object. It may deploy to another one.
    pub cluster: ClusterName,
    /// The object.
    pub object: ObjectKey,
    /// The side that the application's repository holds.
    pub side: Side,
    /// The branch of each side that regraft can read. Boxed: a map has room for eleven.
    pub remotes: BTreeMap<Side, Box<Remote>>,
    /// It shows a pull request, and no rule asks for its repair; since format 5.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_preview: bool,
    /// Each member reads it from the cluster. The state never has it, because inline values may be secret.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "recorded")]
    pub recipe: Option<Arc<Recipe>>,
}

crate::words! {
    /// The two repositories whose commits may change an application. regraft follows the one that changed it last.
    pub enum Side {
        /// Holds its manifests or its chart, and perhaps its definition too.
        Source => "source",
        /// Holds only the deployer's object, with its values and versions.
        Definition => "definition",
    }
}

/// A branch that regraft fetches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Remote {
    /// Its name in commands and in the state.
    pub name: RepositoryName,
    /// The URL, in the form of regraft's own credentials.
    pub url: String,
    /// The branch.
    pub branch: BranchName,
}

/// How the files of one repository become an application's objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Recipe {
    /// Its manifests, or its chart and values files.
    pub source: Folder,
    /// The files that the parent applies; empty if this repository does not hold the definition.
    pub parent: Folder,
    /// First its own object, then each one that generates or applies the one before. Git defines all but the last.
    pub lineage: Vec<Link>,
    /// The URL and the branch, as the deployer names them.
    pub origin: (String, String),
    /// The version and the APIs of its cluster; empty until this member knows them.
    #[serde(default)]
    pub cluster: crate::release::Capabilities,
    /// Its workloads and Services in the cluster.
    pub workloads: Vec<ObjectKey>,
}

/// One live object of a deployer. Its texts are JSON, and all recipes share them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "recorded::Link", into = "recorded::Link")]
pub struct Link {
    /// Its name and the fields that decide a build.
    pub object: Arc<str>,
    /// The sources and input providers that it names.
    pub sources: Vec<Arc<str>>,
    /// Its files and folders in this repository.
    pub paths: Vec<String>,
    /// The version that runs for a chart's name, and the commit for another repository's branch.
    pub versions: Vec<(String, String)>,
    /// Whether it sets values or a version itself.
    pub has_values: bool,
}

/// The values of a chart that another tool deploys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChartValues {
    /// All of them, with the defaults of the chart and its subcharts.
    pub merged: Value,
    /// The values files in the repository. Later ones win.
    pub files: Vec<String>,
}

/// Files that a deployer builds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Folder {
    /// From the repository's root: first the folder itself, then further files and folders.
    pub paths: Vec<String>,
    /// Namespace of the objects that name none.
    pub namespace: String,
    /// Whether Flux ignores edits of these files until the chart's version changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_new_version: bool,
}

/// A target's report on its deployer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeployerStatus {
    /// The repository of the reported revisions; absent while regraft has only the live objects.
    pub repository: Option<RepositoryName>,
    /// Why regraft has only the live objects, with the next action.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub unread: String,
    /// The version of the chart, or the tag, that the deployer tried last.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// Keeps a commit from the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
    /// The last change of each workload and Service, by its key as text.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub changes: BTreeMap<String, LiveChange>,
    /// Asks the leader to follow this side, which has changed the application since this revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changed_side: Option<(Side, Revision)>,
    /// Why regraft cannot build the files that run. This field and those below exist since format 5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_built: Option<String>,
    /// How the build differs from the live objects. It then proves nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mismatch: Option<String>,
    /// Why regraft cannot see an operator's objects, with the next action.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unseen: Option<String>,
    /// The hook that stops the release, and a sentence about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hook: Option<Box<(ObjectKey, String)>>,
    /// The release before the failing one, while regraft has verified none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous: Option<PreviousRelease>,
}

/// A release in a deployer's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousRelease {
    /// Its commit.
    pub revision: Revision,
    /// The digests of the failing workloads in it, by their keys as text.
    pub inputs: BTreeMap<String, String>,
}

/// Keeps a commit from a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Obstacle {
    /// Its effect on a repair.
    pub kind: ObstacleKind,
    /// For people, with the next action.
    pub message: String,
    /// When it ends at the latest, if that is known.
    pub until: Option<Timestamp>,
}

crate::words! {
    /// The effect of an obstacle on a repair.
    pub enum ObstacleKind {
        /// A commit is the wrong repair, so regraft pages.
        HandsOff => "handsOff",
        /// Only a person can remove it, so regraft proposes the repair.
        NeedsPerson => "needsPerson",
        /// The repair arrives later.
        Delay => "delay",
    }
}

/// A change of a live workload or Service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiveChange {
    /// For people. It names images, and no other values.
    pub summary: String,
    /// The [`word_marks`] of the new values.
    pub marks: BTreeSet<u32>,
    /// Who made it, if no commit did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Whether a commit that regraft does not read may have made it; since format 5.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_untraced: bool,
    /// The new images; since format 5.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
}

/// Asks a deployer to hurry. These are regraft's only writes to its objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nudge {
    /// The deployer's object.
    pub object: ObjectKey,
    /// The texts that it must still have, by JSON pointer.
    pub expected: Vec<(&'static str, String)>,
    /// A merge patch.
    pub patch: Value,
}

impl Deployer {
    /// The branch that regraft follows.
    #[must_use]
    pub fn remote(&self) -> Option<&Remote> {
        self.remotes.get(&self.side).map(Box::as_ref)
    }
}

impl crate::Application {
    /// Whether it is the preview of a pull request. Its state holds back no other repair.
    #[must_use]
    pub fn is_preview(&self) -> bool {
        self.deployer
            .as_ref()
            .is_some_and(|deployer| deployer.is_preview)
    }
}

impl Recipe {
    /// Whether a parent or a generator in this repository defines the application.
    #[must_use]
    pub fn is_defined_in_git(&self) -> bool {
        self.lineage.len() > 1
    }

    /// Whether an edit of this file reaches the cluster only with a new version of the chart.
    #[must_use]
    pub fn needs_new_version(&self, file: &str) -> bool {
        // One folder may contain the other. The inner one owns the file.
        let [chart, parent] = [&self.source, &self.parent].map(|folder| {
            let around = folder.paths.iter().filter(|path| is_within(file, path));
            around.map(String::len).max()
        });
        self.source.needs_new_version && chart > parent
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match self.until {
            Some(until) => write!(f, " (until {} at the latest)", until.to_rfc3339()),
            None => Ok(()),
        }
    }
}

impl SourceTree {
    /// Why its objects are only stand-ins.
    #[must_use]
    pub fn why_not_built(&self) -> Option<&str> {
        let mut problems = self.built.as_ref()?.problems.iter();
        Some(
            &problems
                .find(|problem| problem.reason == NOT_BUILT)?
                .message,
        )
    }
}

impl KindVersion {
    /// Among the kinds to watch, it asks for the objects of Flux and Argo CD, and for all objects of the [`deployed_kinds`].
    #[must_use]
    pub fn deployers() -> Self {
        Self::new(crate::config::CONFIG_API_VERSION, "Deployer")
    }

    /// Whether regraft watches all objects of this kind beside a deployer, and not only its own.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        let is_custom = self.group().contains('.') && !self.group().ends_with(".k8s.io");
        is_custom || deployed_kinds().any(|deployed| deployed == *self)
    }
}

/// The kinds that regraft watches in other tools' applications. Secrets and ConfigMaps are not among them.
pub fn deployed_kinds() -> impl Iterator<Item = KindVersion> {
    let workloads = KINDS.iter().filter(|kind| **kind != REPLICA_SET);
    let others = ["Service", "PersistentVolumeClaim"].map(|kind| KindVersion::new("v1", kind));
    workloads.map(|kind| kind.kind_version()).chain(others)
}

/// A mark for the settings of a pod template that the API server gives no defaults; zero without any.
#[must_use]
pub fn settings_mark(template: &Value) -> u32 {
    fn items(list: &Value) -> impl Iterator<Item = &Value> {
        list.as_array().into_iter().flatten()
    }
    let spec = &template["spec"];
    let of_containers = items(&spec["containers"])
        .chain(items(&spec["initContainers"]))
        .flat_map(|container| {
            let probes = ["readinessProbe", "livenessProbe"]
                .map(|probe| &container[probe]["httpGet"]["path"]);
            let variables = items(&container["env"])
                .flat_map(|variable| [&variable["name"], &variable["value"]]);
            let maps = items(&container["envFrom"]).map(|source| &source["configMapRef"]["name"]);
            items(&container["command"])
                .chain(items(&container["args"]))
                .chain(variables)
                .chain(maps)
                .chain(probes)
        });
    let annotations = template["metadata"]["annotations"]
        .as_object()
        .into_iter()
        .flatten();
    let checksums = annotations
        .filter(|(name, _)| name.contains("checksum"))
        .map(|(_, sum)| sum);
    let mounted = items(&spec["volumes"]).map(|volume| &volume["configMap"]["name"]);
    let texts = of_containers
        .chain(checksums)
        .chain(mounted)
        .filter_map(Value::as_str);
    texts.flat_map(word_marks).fold(0, u32::wrapping_add)
}

/// A mark for each word of a text. Marks find live values in a diff. With 20 bits, they are too short to give a secret away.
pub fn word_marks(text: &str) -> impl Iterator<Item = u32> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
    // Charts often put a `v` before a version.
    let words = words.map(|word| word.trim_start_matches(['-', 'v']));
    words.filter(|word| !word.is_empty()).map(|word| {
        let fnv = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        word.bytes().fold(0x811c_9dc5, fnv) & 0xf_ffff
    })
}
