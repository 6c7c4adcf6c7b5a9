//! The health of an object, an application or a target.

use crate::words;
use serde::{Deserialize, Serialize};

words! {
    /// Health, from best to worst for aggregation: the worst member decides.
    #[derive(Default)]
    pub enum Health {
        /// It has reached its desired state.
        Healthy => "Healthy",
        /// A person paused it.
        Suspended => "Suspended",
        /// It is moving towards its desired state.
        Progressing => "Progressing",
        /// It is in Git, but not in the cluster.
        Missing => "Missing",
        /// It failed, or does not do its work.
        Degraded => "Degraded",
        /// It cannot be assessed, and counts as neither healthy nor failing (I7).
        #[default]
        Unknown => "Unknown",
    }
}

impl Health {
    /// Whether there is nothing to wait for or to repair.
    #[must_use]
    pub const fn is_healthy_or_suspended(self) -> bool {
        matches!(self, Self::Healthy | Self::Suspended)
    }
}

/// The health assessment of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The health.
    pub health: Health,
    /// Stable word, `RolloutInProgress`.
    pub reason: String,
    /// A human-readable explanation.
    pub message: String,
    /// The field that is waited for, as a path (`.status.availableReplicas`), empty when nothing waits.
    pub waits_for: String,
}
