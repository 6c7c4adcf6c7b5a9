//! When a commit may reach a cluster: after other applications, after other clusters, and at certain times.

use crate::id::{ApplicationName, ClusterName};
use crate::time::Seconds;
use crate::words;
use serde::{Deserialize, Serialize};

/// The conditions that an Application sets for its commits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Order {
    /// Applications that go first.
    pub depends_on: Vec<Dependency>,
    /// The steps of a staged rollout. Together they hold each cluster of the application once, or none at all.
    pub partitions: Vec<Partition>,
    /// Times that allow or deny commits.
    pub windows: Vec<Window>,
}

impl Order {
    /// Whether no ordering is configured.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        *self == Self::default()
    }
}

/// An application that has to be current and healthy first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Dependency {
    /// Its name, in the same repository.
    pub name: ApplicationName,
    /// The cluster in which it counts; without one, the cluster that waits.
    pub cluster: Option<ClusterName>,
}

/// One step of a staged rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Partition {
    /// Its clusters, in the order in which they start.
    pub clusters: Vec<ClusterName>,
    /// Most clusters that roll a commit out at a time; at least 1.
    pub max_unavailable: usize,
    /// Shortest time that each of them runs a commit before later partitions get it.
    pub pause: Seconds,
}

/// A recurring time, with the fields of Argo CD's sync windows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Window {
    /// Whether it allows or denies commits.
    pub kind: WindowKind,
    /// Its start: a cron expression of five fields.
    pub schedule: String,
    /// Its length.
    pub duration: Seconds,
    /// An IANA time zone.
    pub time_zone: String,
    /// The clusters that it applies to; all when empty.
    pub clusters: Vec<ClusterName>,
    /// Whether `regraft sync` overrides it.
    pub manual_sync: bool,
}

words! {
    /// The effect of a window.
    pub enum WindowKind {
        /// Commits arrive only within such windows.
        Allow => "allow",
        /// No commit arrives within it.
        Deny => "deny",
    }
}

words! {
    /// Why a cluster does not get the newest commit yet. The words are reasons of a sync status.
    pub enum Hold {
        /// An application in `dependsOn` is behind or not healthy.
        Dependency => "DependencyNotReady",
        /// Other clusters go first.
        Turn => "RolloutWaiting",
        /// The commit fails in another cluster.
        Stopped => "RolloutStopped",
        /// The windows allow no commit now.
        Window => "OutsideWindow",
        /// The commit brings a version that has failed before; since format 5.
        BadVersion => "BadVersion",
    }
}

words! {
    /// Helm runs other hooks for the first sync of an application than for later ones.
    pub enum Occasion {
        /// The application was never fully applied to the cluster.
        Install => "install",
        /// It was fully applied before.
        Upgrade => "upgrade",
    }
}
