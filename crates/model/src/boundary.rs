//! User-defined limits on healing: the allowed repairs, and the review timeout.

use crate::id::{ApplicationName, ClusterName};
use crate::playbook::Remedy;
use crate::time::Seconds;
use crate::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A limit for repairs. It applies where all of its lists match; an empty list matches everything. A repair has to respect
/// every boundary that applies to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Boundary {
    /// The applications.
    pub applications: BTreeSet<ApplicationName>,
    /// The namespaces.
    pub namespaces: BTreeSet<String>,
    /// The clusters.
    pub clusters: BTreeSet<ClusterName>,
    /// The names of workloads.
    pub workloads: BTreeSet<String>,
    /// The only actions allowed there; absent for all.
    pub allow: Option<BTreeSet<Remedy>>,
    /// Whether every repair there needs approval.
    pub critical: bool,
    /// Most replicas that a repair may ask for.
    pub max_replicas: Option<u32>,
    /// Highest memory limit that a repair may set, as a quantity.
    pub max_memory: Option<String>,
    /// Highest CPU limit that a repair may set, as a quantity.
    pub max_cpu: Option<String>,
    /// Most repairs there in 24 hours.
    pub max_actions_per_day: Option<u32>,
}

/// How long a proposal waits for a person, and what follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Review {
    /// How long it waits. Default 24 h.
    pub timeout: Seconds,
    /// The next step.
    pub on_timeout: OnTimeout,
}

words! {
    /// The step that follows a review timeout.
    #[derive(Default)]
    pub enum OnTimeout {
        /// The incident escalates.
        #[default]
        Escalate => "Escalate",
        /// regraft commits the repair, unless it always needs a person.
        Proceed => "Proceed",
    }
}

impl Review {
    /// Whether all settings have their defaults.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for Review {
    fn default() -> Self {
        Self {
            timeout: Seconds(24 * 3600),
            on_timeout: OnTimeout::default(),
        }
    }
}

words! {
    /// Work that regraft does for an application only if its configuration asks for it.
    pub enum Duty {
        /// Repair the nodes of its clusters.
        Nodes => "nodes",
        /// Propose missing requests and limits.
        Resources => "resources",
        /// Isolate a workload after a security event without asking a person.
        Quarantine => "quarantine",
    }
}

/// Another controller is working on an object, so regraft does not interfere.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Claim {
    /// The workload or node.
    pub object: crate::object::ObjectKey,
    /// The controller: `Kured`, `Argo Rollouts`.
    pub by: String,
    /// The actions that would interfere with it; empty for all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub bars: BTreeSet<Remedy>,
    /// Whether it lasts until the controller's configuration changes. regraft waits for any other claim to end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lasting: bool,
    /// The human-readable evidence.
    pub evidence: String,
}
