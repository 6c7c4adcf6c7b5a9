//! The alerts and silences that people see beside an application.

use crate::id::ClusterName;
use crate::time::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

/// What the Alertmanagers say about one application now. All texts are foreign.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationAlerts {
    /// Those that speak for one of its clusters.
    pub alertmanagers: Vec<ShownAlertmanager>,
    /// The closest and worst first, within each cluster.
    pub alerts: Vec<ShownAlert>,
    /// Those that would hold a repair of one of its workloads.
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
    /// Where it fires.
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
    /// Where it was made.
    pub alertmanager: String,
    /// Its id there.
    pub id: String,
    /// Who made it, by their own word.
    pub author: String,
    /// Why.
    pub comment: String,
    /// Its end.
    pub until: Timestamp,
    /// `namespace="shop", cluster="eu"`.
    pub matchers: String,
}
