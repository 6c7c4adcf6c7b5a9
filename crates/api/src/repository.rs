//! Repositories, as the answering member sees them.

use regraft_model::id::{BranchName, RepositoryName};
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One repository, as the answering member sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepositoryDocument {
    /// Its name in the members' configuration.
    pub name: RepositoryName,
    /// Where it is; it never holds a secret.
    #[serde(default)]
    pub url: String,
    /// The tracked branch.
    pub branch: BranchName,
    /// The revision that all members apply.
    pub head: Option<Revision>,
    /// When that was recorded.
    pub recorded_at: Option<Timestamp>,
    /// How many it configures.
    pub applications: usize,
    /// Whether a configuration was ever read from it.
    pub configured: bool,
    /// Why healing is frozen.
    pub frozen: Option<String>,
    /// Why it cannot be read just now. Only the leader polls, so a stale answer of another member may lack it.
    #[serde(default)]
    pub problem: Option<ProblemDocument>,
    /// What is in the way of reading it, or its newest configuration; empty when nothing is.
    pub message: String,
}

/// What is wrong, and the one next action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemDocument {
    /// Stable word.
    pub reason: String,
    /// In words.
    pub message: String,
    /// What to do.
    pub action: String,
}
