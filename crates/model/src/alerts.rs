//! The alerts and silences that people see beside an application.

use crate::id::ClusterName;
use crate::time::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

/// The current alerts and silences of one application. All text is untrusted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationAlerts {
    /// The Alertmanagers that cover its clusters.
    pub alertmanagers: Vec<ShownAlertmanager>,
    /// The alerts of each cluster, most relevant and severe first.
    pub alerts: Vec<ShownAlert>,
    /// The silences that would pause a repair of its workloads.
    pub silences: Vec<ShownSilence>,
    /// Why regraft would not repair it now.
    pub hold: Option<String>,
}

/// An Alertmanager.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShownAlertmanager {
    /// Its name in the configuration.
    pub name: String,
    /// Why its alerts and silences are not known.
    pub problem: Option<String>,
}

/// A firing alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShownAlert {
    /// The Alertmanager that reports it.
    pub alertmanager: String,
    /// Its `alertname`.
    pub name: String,
    /// May be empty.
    pub severity: String,
    /// May be empty.
    pub summary: String,
    /// When it began.
    pub since: Timestamp,
    /// The cluster that it names.
    pub cluster: Option<ClusterName>,
    /// The workload that it names.
    pub workload: Option<String>,
    /// Whether Alertmanager applies a silence to it.
    pub silenced: bool,
}

/// An active silence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShownSilence {
    /// The Alertmanager that stores it.
    pub alertmanager: String,
    /// Its id there.
    pub id: String,
    /// Its author, unverified.
    pub author: String,
    /// The author's comment.
    pub comment: String,
    /// Its end.
    pub until: Timestamp,
    /// `namespace="shop", cluster="eu"`.
    pub matchers: String,
}
