//! Evidence has three values: well, failing, and not seen.
//!
//! A source that regraft never had is no blind spot: regraft then judges by the sources that it has. A source that it had, and
//! that now fails, is empty or is stale, leaves a [`BlindSpot`] in the status of each target that depends on it.

use crate::object::ObjectKey;
use crate::time::Timestamp;
use crate::words;
use serde::{Deserialize, Serialize};

words! {
    /// Where regraft gets evidence about a target.
    pub enum EvidenceSource {
        /// The cluster's API server.
        Cluster => "cluster",
        /// The application's repository.
        Git => "git",
        /// The status that Flux or Argo CD reports.
        Deployer => "deployer",
        /// The cluster's request metrics.
        Metrics => "metrics",
    }
}

words! {
    /// How a source has stopped giving evidence.
    pub enum SourceFault {
        /// It answers with an error, or not in time.
        Failing => "failing",
        /// It answers, but without the data that it had before.
        Empty => "empty",
        /// It answers with data that no longer changes.
        Stale => "stale",
    }
}

/// A source that regraft had for a target, and that gives no evidence now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BlindSpot {
    /// The source.
    pub source: EvidenceSource,
    /// How it has stopped.
    pub fault: SourceFault,
    /// The time of its last evidence.
    pub since: Timestamp,
    /// The cause, as a clause for people. It is redacted, and stays the same while the cause does.
    pub message: String,
    /// The workloads that regraft cannot see. Empty if the whole target is affected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workloads: Vec<ObjectKey>,
}
