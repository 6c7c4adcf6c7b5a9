//! The releases of an application in one cluster, and what a chart's templates see of them.

use crate::id::{PlanId, TargetKey};
use crate::object::{Object, ObjectKey};
use crate::order::Occasion;
use crate::source::TreeId;
use crate::time::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Annotation of a hook in a cluster: the release for which regraft created it.
pub const HOOK_RELEASE_ANNOTATION: &str = "regraft.dev/release";
/// The annotations that make an object a hook: Argo CD's and Helm's.
pub const HOOK_ANNOTATIONS: [&str; 2] = ["argocd.argoproj.io/hook", "helm.sh/hook"];

/// The newest release of a target. Its inventory holds it, before regraft writes any object of the release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Release {
    /// The namespace and the name that Helm would know it by, as `shop/web`.
    pub name: String,
    /// Counts the releases, rollbacks included.
    pub number: u32,
    /// Hooks run once for each id.
    pub id: String,
    /// The newest inputs that belong to it. Scaling and restarts change them without a new release.
    pub tree: TreeId,
    /// When the head with these inputs was recorded.
    pub seen_at: Timestamp,
    /// A person's commit with another digest is a new release.
    pub digest: String,
    /// The digest of its objects without the values that regraft adjusts.
    pub shape: String,
    /// The occasion of its hooks. None for a rollback, and for a release that somebody else made.
    pub hooks: Option<Occasion>,
    /// Whether all of its objects were applied, and all of its hooks succeeded.
    pub is_finished: bool,
    /// The context of its templates.
    pub context: ChartContext,
    /// The finished releases before it, oldest first, at most [`Release::MAX_EARLIER`].
    pub earlier: Vec<EarlierRelease>,
    /// The newest repair that it has taken in. A later commit with the same content is a person's.
    pub repair: Option<PlanId>,
}

impl Release {
    /// A rollback to an older release than these gets a new revision.
    pub const MAX_EARLIER: usize = 10;

    /// The occasion for which hooks still have to run.
    #[must_use]
    pub fn due(&self) -> Option<Occasion> {
        self.hooks.filter(|_| !self.is_finished)
    }
}

/// A release that a rollback can restore exactly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierRelease {
    /// Its [`Release::shape`].
    pub shape: String,
    /// The release values of its templates.
    pub values: ReleaseValues,
}

/// The template context besides files and values. A build without a cluster uses the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ChartContext {
    /// `.Release` and `now`.
    pub release: ReleaseValues,
    /// `.Capabilities`; without it, those that Helm knows.
    pub cluster: Option<Capabilities>,
}

impl ChartContext {
    /// The part that a chart reads. Clusters that agree in it share one build.
    #[must_use]
    pub fn limited_to(&self, reads: ChartReads) -> Self {
        Self {
            release: Some(self.release)
                .filter(|_| reads.release)
                .unwrap_or_default(),
            cluster: self.cluster.clone().filter(|_| reads.cluster),
        }
    }
}

/// The release values that templates can read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseValues {
    /// `.Release.IsInstall` and `.Release.IsUpgrade`.
    pub occasion: Occasion,
    /// `.Release.Revision`.
    pub revision: u32,
    /// `now`.
    pub time: Timestamp,
}

impl Default for ReleaseValues {
    /// A first install on 1 January 2020.
    fn default() -> Self {
        Self {
            occasion: Occasion::Install,
            revision: 1,
            time: Timestamp(1_577_836_800_000),
        }
    }
}

/// The kinds of a cluster by API version, such as `apps/v1`.
pub type Apis = BTreeMap<String, BTreeSet<String>>;

/// The version and APIs of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capabilities {
    /// Its version, such as `v1.33.4-gke.1245000`.
    pub version: String,
    /// Its APIs. Each copy of an inventory shares them.
    #[serde(serialize_with = "write_shared", deserialize_with = "read_shared")]
    pub apis: Arc<Apis>,
}

fn write_shared<S: Serializer>(apis: &Arc<Apis>, to: S) -> Result<S::Ok, S::Error> {
    Apis::serialize(apis, to)
}

fn read_shared<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Apis>, D::Error> {
    Apis::deserialize(from).map(Arc::new)
}

/// The parts of a [`ChartContext`] that a chart may read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ChartReads {
    /// Install or upgrade, the revision, or the time.
    pub release: bool,
    /// The version or the APIs of the cluster.
    pub cluster: bool,
}

impl ChartReads {
    /// Whether one build serves all clusters and all releases.
    #[must_use]
    pub fn is_nothing(self) -> bool {
        self == Self::default()
    }
}

/// A read-only request for the cluster state that a new release needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InspectRequest {
    /// The target.
    pub target: TargetKey,
    /// Unique among the engine's requests.
    pub number: u64,
    /// Present if the inventory knows of no release.
    pub predecessor: Option<PredecessorQuery>,
}

/// Where to look for a release that somebody else installed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PredecessorQuery {
    /// The name of the Helm release, unless the live objects name another one.
    pub name: String,
    /// Its namespace.
    pub namespace: String,
    /// Objects that exist only after an install, each with its `apiVersion`.
    pub witnesses: Vec<(ObjectKey, String)>,
    /// Objects to read as well if there was an install.
    pub others: Vec<(ObjectKey, String)>,
}

/// The answer to an [`InspectRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inspection {
    /// The cluster's current version and APIs.
    pub capabilities: Capabilities,
    /// Present if the application is installed already.
    pub predecessor: Option<Predecessor>,
}

/// A release that Helm, Flux, Argo CD or an Application of another name installed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Predecessor {
    /// The newest revision that Helm stores of it.
    pub helm_revision: Option<u32>,
    /// Each object that the query names; none if it does not exist.
    pub objects: BTreeMap<ObjectKey, Option<Object>>,
}
