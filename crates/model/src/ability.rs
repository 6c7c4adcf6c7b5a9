//! What a member has to be able to do for its work.
//!
//! A member that lacks an ability while a peer has it is **sick**. If no member has it, the fault is with the source, and no
//! member is sick ([`crate::sight`]).

use crate::words;
use serde::{Deserialize, Serialize};
use std::fmt;

words! {
    /// The kinds of abilities. Work suffers most from a lack of the first, and least from a lack of the last.
    pub enum AbilityKind {
        /// Write to the member's data folder.
        Disk => "disk",
        /// Connect to a cluster, and list its pods.
        Cluster => "cluster",
        /// Fetch a repository into the member's clone.
        Fetch => "fetch",
        /// Begin a push to a repository.
        Push => "push",
        /// Call the API of a repository's Git host.
        GitHost => "git-host",
        /// Get the metrics of a cluster.
        Metrics => "metrics",
        /// Get current samples from that source. A replica that has stopped scraping still answers.
        Samples => "samples",
    }
}

/// One thing that a member can or cannot do. It displays as the words after "cannot".
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ability {
    /// Its kind.
    pub kind: AbilityKind,
    /// The name of the cluster or the repository; empty for the disk.
    pub subject: String,
}

/// How a member stands with one ability.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Condition {
    /// It has the ability. A member reports this only while a peer lacks it.
    Able {
        /// The log index that the member had applied before its probe began.
        after: u64,
    },
    /// Its probes fail, and no peer has done better since.
    Failing,
    /// Its probes have gone on failing after that of a peer passed, and it has not recovered yet.
    Sick {
        /// The error of its probe, without secrets.
        cause: String,
    },
}

impl Ability {
    /// Writing to the data folder.
    pub const DISK: Self = Self {
        kind: AbilityKind::Disk,
        subject: String::new(),
    };

    /// An ability that concerns the cluster or the repository of this name.
    #[must_use]
    pub fn new(kind: AbilityKind, subject: &impl fmt::Display) -> Self {
        Self {
            kind,
            subject: subject.to_string(),
        }
    }

    /// What a person does about a member that lacks it, as an imperative.
    #[must_use]
    pub fn next_action(&self) -> &'static str {
        match self.kind {
            AbilityKind::Disk => {
                "free space in the member's `dataDir`, or repair the volume that holds it"
            }
            AbilityKind::Cluster => {
                "check the member's network path to the cluster, and its kubeconfig or agent"
            }
            AbilityKind::Fetch => {
                "check the member's network path to the Git server, its Git credentials, and its clone in `dataDir`"
            }
            AbilityKind::Push => "give the member Git credentials that may push",
            AbilityKind::GitHost => {
                "check the member's network path to the Git host's API, and its token"
            }
            AbilityKind::Metrics => {
                "check the network path between the member and the metrics source, and the member's credentials for it"
            }
            AbilityKind::Samples => {
                "check the replica or the cache of the metrics source that this member reads"
            }
        }
    }
}

impl fmt::Display for Ability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        match self.kind {
            AbilityKind::Disk => f.write_str("write to its disk"),
            AbilityKind::Cluster => write!(f, "reach the cluster {subject}"),
            AbilityKind::Fetch => write!(f, "read the repository {subject}"),
            AbilityKind::Push => write!(f, "push to the repository {subject}"),
            AbilityKind::GitHost => write!(f, "call the Git host's API for {subject}"),
            AbilityKind::Metrics => write!(f, "read the metrics of {subject}"),
            AbilityKind::Samples => write!(f, "get current metrics of {subject}"),
        }
    }
}

impl Condition {
    /// Whether the member has the ability.
    #[must_use]
    pub fn is_able(&self) -> bool {
        matches!(self, Self::Able { .. })
    }

    /// Whether the member lacks the ability although a peer has had it.
    #[must_use]
    pub fn is_sick(&self) -> bool {
        matches!(self, Self::Sick { .. })
    }
}
