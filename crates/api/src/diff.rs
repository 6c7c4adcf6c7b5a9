//! What differs between Git and clusters.

use regraft_model::id::{ApplicationName, ClusterName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What differs between Git and one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DiffDocument {
    /// The application.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// For people.
    pub summary: String,
    /// For programs.
    pub outcome: DiffOutcome,
    /// Those that are not what Git says.
    pub objects: Vec<ObjectDiffDocument>,
}

/// What a comparison came to.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum DiffOutcome {
    /// The cluster is what Git says.
    Same,
    /// Something differs.
    Differs,
    /// The server refuses an object, or the result of an apply is unknown.
    Refused,
    /// What Git says cannot be made out.
    Invalid,
    /// The cluster, or the member that works with it, cannot be asked.
    Unreachable,
}

/// One object that is not what Git says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectDiffDocument {
    /// Its kind, namespace and name.
    pub object: String,
    /// What a sync would do to it.
    pub change: ObjectChange,
    /// A unified diff; for a deletion or an unknown result, the reason.
    pub diff: String,
}

/// What a sync would do to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ObjectChange {
    /// It is not there.
    Creates,
    /// It is there, and different.
    Changes,
    /// It left Git.
    Deletes,
    /// The server refuses it, or does not answer.
    Unknown,
}
