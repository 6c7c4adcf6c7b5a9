//! Everything at a glance.

use crate::application::ApplicationDocument;
use crate::cluster::ClusterDocument;
use crate::incident::ListedIncident;
use crate::member::MemberDocument;
use crate::repository::RepositoryDocument;
use regraft_model::id::MemberId;
use regraft_model::time::Timestamp;
use regraft_state::record::{Head, Suspension};
use serde::{Deserialize, Serialize};

/// What one member knows that the replicated state does not say.
pub use regraft_model::report::Report as ReportDocument;

/// The member and everything at a glance.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StatusDocument {
    /// The random id of the replicated state.
    pub installation: Option<String>,
    /// The answering member.
    pub member: MemberId,
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// When it started.
    pub started_at: Timestamp,
    /// Who leads, as far as it knows.
    pub leader: Option<MemberId>,
    /// Of the leader.
    pub term: u64,
    /// The log index that it has applied.
    pub applied: u64,
    /// When this member last had proof that its state is the majority's.
    pub confirmed_at: Option<Timestamp>,
    /// Whether all of this may be old: it was asked for without proof, and there was none lately.
    #[serde(default)]
    pub stale: bool,
    /// Of the tracked branches.
    pub heads: Vec<Head>,
    /// Of the trio.
    pub members: Vec<MemberDocument>,
    /// All that are known.
    pub clusters: Vec<ClusterDocument>,
    /// All, one for each cluster that they are in.
    pub applications: Vec<ApplicationDocument>,
    /// Newest first.
    pub incidents: Vec<ListedIncident>,
    /// Everything that people paused.
    pub suspensions: Vec<Suspension>,
    /// Of the member's configuration.
    #[serde(default)]
    pub repositories: Vec<RepositoryDocument>,
    /// What this member's engine waits for, and its problems; absent when it does not answer.
    pub report: Option<ReportDocument>,
}
