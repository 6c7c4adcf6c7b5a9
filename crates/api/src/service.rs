//! The metrics of the workloads of an application, as they are in its clusters.

use regraft_model::Signal;
use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::measure::Metric;
use regraft_model::object::ObjectKey;
use regraft_model::time::Timestamp;
use regraft_model::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The workloads of one application in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServicesDocument {
    /// The application.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// Why they are not known; absent when they are.
    pub message: Option<String>,
    /// In the order of their names.
    pub services: Vec<ServiceDocument>,
}

/// The metrics of one workload.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceDocument {
    /// Its application and the workload's name: `shop/web`.
    pub name: String,
    /// The cluster.
    pub cluster: ClusterName,
    /// The workload.
    pub workload: ObjectKey,
    /// Replicas that Git asks for.
    pub replicas: u32,
    /// How often containers of its pods were started again.
    #[serde(default)]
    pub restarts: u64,
    /// Whether its metrics are as usual.
    pub state: ServiceState,
    /// The same for people, with the figures.
    pub message: String,
    /// The scores and odds behind the verdict on its metrics.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub statistics: String,
    /// Whose experience says what is usual.
    #[serde(default)]
    pub experience: Experience,
    /// When they were measured last.
    pub at: Option<Timestamp>,
    /// What was measured then.
    pub metrics: Vec<MetricDocument>,
    /// What the queries gave that people added.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub own: Vec<OwnDocument>,
    /// What they ask for.
    pub signals: Vec<Signal>,
}

/// One metric of a workload.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MetricDocument {
    /// Which.
    pub name: Metric,
    /// Its value: a number a second, seconds, processors, bytes, or a share.
    pub value: f64,
    /// Where it usually is, from the lowest to the highest; absent while too little is known.
    pub usual: Option<(f64, f64)>,
    /// The last hours, the oldest first, and the next ones; only where one service is described.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub course: Vec<PointDocument>,
    /// The single samples around faults in those hours, and the newest ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub samples: Vec<PointDocument>,
}

/// A metric of a person's own.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OwnDocument {
    /// The name of its query.
    pub name: String,
    /// The value of the pod that is worst off.
    pub value: f64,
    /// Where it usually is, from the lowest to the highest; absent while too little is known.
    pub usual: Option<(f64, f64)>,
    /// Whether it is strange in the direction that hurts.
    pub unusual: bool,
}

/// A metric at one moment.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PointDocument {
    /// When.
    pub at: Timestamp,
    /// Its highest value around then; absent where nobody measured it, and ahead.
    pub value: Option<f64>,
    /// Its lowest value around then, where that is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lowest: Option<f64>,
    /// Where it usually is at that time.
    pub usual: Option<(f64, f64)>,
    /// Whether the metrics of the workload were so rare that somebody should have looked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unusual: bool,
}

words! {
    /// Whose experience says what is usual for a workload.
    #[derive(Default)]
    pub enum Experience {
        /// That of its own cluster.
        #[default]
        Own => "Own",
        /// Mostly that of other clusters: it is new here.
        Peers => "Peers",
    }
}

words! {
    /// Whether the metrics of a workload are as usual.
    pub enum ServiceState {
        /// They are.
        Usual => "Usual",
        /// They are strange, but that may be chance.
        Suspicious => "Suspicious",
        /// They are so rare that somebody should look.
        Unusual => "Unusual",
        /// Too little is known to tell.
        Learning => "Learning",
        /// Nobody can tell: there are no metrics, or only old ones.
        Unknown => "Unknown",
    }
}
