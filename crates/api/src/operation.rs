//! Operations in their clusters.

use regraft_model::finding::TargetStatus;
use regraft_model::operation::Stage;
use regraft_model::{ApplicationName, ClusterName, ObjectKey, Remedy, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One operation in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OperationDocument {
    /// Its name.
    pub name: String,
    /// The application that carries it out.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// The playbook's word for its task.
    pub action: Remedy,
    /// Its node or workload.
    pub subject: ObjectKey,
    /// Its stage there.
    pub stage: Stage,
    /// Since when.
    pub since: Timestamp,
    /// It does not begin or go on after this moment.
    pub expires_at: Timestamp,
    /// What it waits for, what it has left, or why it failed.
    pub message: String,
}

impl OperationDocument {
    pub(crate) fn all_of(status: &TargetStatus) -> Vec<Self> {
        let all = status.operations.values().map(|it| Self {
            name: it.operation.name.clone(),
            application: status.key.application.clone(),
            cluster: status.key.cluster.clone(),
            action: it.operation.task.remedy(),
            subject: it.operation.task.subject(),
            stage: it.stage,
            since: it.since,
            expires_at: it.operation.expires_at,
            message: it.message.clone(),
        });
        all.collect()
    }
}
