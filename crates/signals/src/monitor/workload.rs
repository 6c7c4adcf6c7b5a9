//! The facts about a workload that its metrics do not tell.

use super::{Floor, Thresholds};
use crate::metrics::Learning;
use regraft_model::ObjectKey;
use regraft_model::config::Detector;
use regraft_model::time::Timestamp;

/// What is to be known of a workload beside its metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    /// The replicas it is to have; where an autoscaler decides, at most.
    pub replicas: u32,
    /// The replicas that a person asked for, where regraft has raised them since.
    pub raised_from: Option<u32>,
    /// Who decides how many pods it has.
    pub scaler: Scaler,
    /// The fewest pods it has, where they are to follow the load that is expected.
    pub floor: Option<Floor>,
    /// Digest of what it is to run, where its pods do not tell their version by the name of their controller; else empty.
    pub version: String,
    /// Since when it is to run that; none where nobody knows.
    pub version_since: Option<Timestamp>,
    /// Whether what is seen now is usual.
    pub learning: Learning,
    /// Whether somebody tests it under load: then nothing is learned, and nothing is said.
    pub is_tested: bool,
    /// Who says which metrics are strange.
    pub detector: Detector,
    /// From where on its latency and its memory are strain.
    pub thresholds: Thresholds,
}

/// Who decides how many pods a workload has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scaler {
    /// Git.
    Git,
    /// An autoscaler, up to its maximum.
    Autoscaler {
        /// The object that has the maximum.
        key: ObjectKey,
        /// Whether only the maximum keeps it from running more pods.
        is_at_maximum: bool,
    },
    /// Something else, or an autoscaler that nobody can see.
    Other,
}

impl Scaler {
    /// The autoscaler, where one decides.
    pub(super) fn autoscaler(&self) -> Option<&ObjectKey> {
        match self {
            Self::Autoscaler { key, .. } => Some(key),
            Self::Git | Self::Other => None,
        }
    }
}

impl Workload {
    /// The same before anything of today was known: its pods are those that were measured.
    pub(super) fn before(&self) -> Self {
        Self {
            replicas: 0,
            raised_from: None,
            scaler: match self.scaler {
                Scaler::Git | Scaler::Autoscaler { .. } => Scaler::Git,
                Scaler::Other => Scaler::Other,
            },
            floor: self.floor.as_ref().map(Floor::before),
            version: self.version.clone(),
            version_since: self.version_since,
            learning: Learning::On,
            is_tested: false,
            detector: self.detector,
            thresholds: self.thresholds,
        }
    }
}
