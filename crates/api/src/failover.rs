//! Whether the fleet can lose a cluster: `regraft get failover`.

use regraft_model::{ApplicationName, ClusterName, ObjectKey, Timestamp, words};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the loss of one cluster would mean for one service in one other cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailoverDocument {
    /// The lost cluster.
    pub lost: ClusterName,
    /// The workload.
    pub workload: ObjectKey,
    /// The cluster that would get a share of its users; absent if no other cluster runs it.
    pub cluster: Option<ClusterName>,
    /// Its application in that cluster, or else in the lost one.
    pub application: ApplicationName,
    /// Whether a Policy's `failover` covers both clusters, so that regraft would add the pods.
    pub has_failover: bool,
    /// The highest load of the next week; absent if regraft lacks the baselines for it.
    pub peak: Option<FailoverPeak>,
    /// The pods that it has now; absent if regraft cannot read the cluster.
    pub pods: Option<u32>,
    /// The maximum of its autoscaler, if it has one.
    pub maximum: Option<u32>,
    /// Whether the cluster can take that load.
    pub answer: FailoverAnswer,
    /// What stands in the way.
    pub obstacles: Vec<String>,
    /// What regraft does not know.
    pub unknown: Vec<String>,
    /// What else people should know.
    pub notes: Vec<String>,
}

/// The highest load that a cluster would get, in requests a second.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailoverPeak {
    /// When that is.
    pub at: Timestamp,
    /// The cluster's own load.
    pub own_requests: f64,
    /// Its share of the lost cluster's load.
    pub moved_requests: f64,
    /// The most that one pod has carried.
    pub requests_per_pod: f64,
    /// The pods that this load needs.
    pub pods: u32,
}

words! {
    /// Whether a cluster can take the load of a lost one. The best answer comes first.
    pub enum FailoverAnswer {
        /// It can.
        Yes => "Yes",
        /// regraft lacks data, and has found no obstacle.
        Unknown => "Unknown",
        /// Something stands in the way.
        No => "No",
    }
}

impl FailoverDocument {
    /// Derives the answer from the obstacles and the gaps.
    #[must_use]
    pub fn answered(self) -> Self {
        let answer = match (self.obstacles.is_empty(), self.unknown.is_empty()) {
            (false, _) => FailoverAnswer::No,
            (true, false) => FailoverAnswer::Unknown,
            (true, true) => FailoverAnswer::Yes,
        };
        Self { answer, ..self }
    }
}
