//! Messages between the engine and Git: snapshots in, commits out.

use crate::finding::AppliedInputs;
use crate::id::{ApplicationName, BranchName, RepositoryName};
use crate::plan::Edit;
use crate::source::{Commit, Revision, SourceTree, TreeId};
use std::collections::{BTreeMap, BTreeSet};

/// Trailer with the plan's id, which is the commit's idempotency key.
pub const PLAN_TRAILER: &str = "Regraft-Plan";
/// Trailer with the incident's id.
pub const INCIDENT_TRAILER: &str = "Regraft-Incident";
/// Trailer with the installation's id.
pub const INSTALLATION_TRAILER: &str = "Regraft-Installation";
/// Trailer with which an author says that the effect of a commit is intended. Its value may begin with a duration.
pub const INTENDED_TRAILER: &str = "Regraft-Intended";
/// Default prefix of proposal branches. The plan's id follows. [`crate::proposal::BranchTemplate`] sets another.
pub const PROPOSAL_BRANCHES: &str = "regraft/";

/// A revision of a repository: its configuration with bytes, and the id of every directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The revision.
    pub revision: Revision,
    /// Files of `.regraft/`.
    pub config: SourceTree,
    /// Whether those are a member's default configuration. No commit can change them.
    pub has_default_config: bool,
    /// Directory path (no slashes at either end, root is empty) to its tree.
    pub trees: BTreeMap<String, TreeId>,
    /// The id of each built application's inputs. They can change while its own folder does not.
    pub built: BTreeMap<ApplicationName, TreeId>,
    /// The applications whose builds have not ended. A later snapshot of the same revision has them.
    pub unbuilt: BTreeSet<ApplicationName>,
}

/// How a head relates to one seen before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// The same commit.
    Same,
    /// It descends from it.
    Descends,
    /// It does not: history was rewritten, or the branch was reset.
    Rewritten,
}

/// Commits after `from` up to `to`, oldest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// Exclusive start.
    pub from: Revision,
    /// Inclusive end.
    pub to: Revision,
    /// The files at `from`.
    pub base: SourceTree,
    /// First-parent line from `from` (exclusive) to `to` (inclusive), oldest first, only commits that changed
    /// the path. `to` is among them only if it changed the path.
    pub commits: Vec<Commit>,
    /// The files at `to`.
    pub tip: SourceTree,
}

impl History {
    /// Whether it starts at these inputs, under their own commit or the one that a force push has put in its place.
    #[must_use]
    pub fn starts_at(&self, inputs: &AppliedInputs) -> bool {
        inputs.revision == self.from || (!inputs.tree.0.is_empty() && inputs.tree == self.base.id)
    }
}

/// Why an application's files are unavailable. Each text is an error chain without secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// Its path is no folder. The text has no advice.
    NoFolder(String),
    /// The download of a source has not ended yet. That needs no person.
    Fetching(String),
    /// Any other reason, with its advice.
    Unreadable(String),
}

impl ReadError {
    /// Its text.
    #[must_use]
    pub fn message(&self) -> &str {
        let (Self::NoFolder(message) | Self::Fetching(message) | Self::Unreadable(message)) = self;
        message
    }
}

impl From<String> for ReadError {
    fn from(message: String) -> Self {
        Self::Unreadable(message)
    }
}

/// Why a history is unavailable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoryError {
    /// `to` does not descend from `from`.
    Rewritten,
    /// More commits than the bound.
    TooLong {
        /// The bound, in commits.
        limit: usize,
    },
    /// It could not be read: the error chain, without secrets.
    Unreadable(String),
}

/// A commit to push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitRequest {
    /// The repository.
    pub repository: RepositoryName,
    /// The tracked branch.
    pub branch: BranchName,
    /// Branch to push to: the tracked one, or that of a proposal.
    pub push_to: BranchName,
    /// The branch of an unanswered proposal of this repair. The push is refused if a person has committed to that branch.
    pub replaces: Option<BranchName>,
    /// The parent; the tracked branch's tip must be exactly this.
    pub parent: Revision,
    /// Changes.
    pub edits: Vec<Edit>,
    /// The message with its trailers.
    pub message: String,
    /// Value of [`PLAN_TRAILER`]. regraft searches the branch for it before committing.
    pub key: String,
    /// Value of [`INSTALLATION_TRAILER`]: another installation's commit with the same key is not ours.
    pub installation: String,
    /// Search for `key` back to this revision (exclusive).
    pub search_from: Revision,
}

/// The result of a [`CommitRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitOutcome {
    /// Pushed, as this revision.
    Committed(Revision),
    /// A commit with this key already is on the branch. If people have changed a proposal's branch so that it lacks this
    /// planning, the revision is the commit that regraft did not push.
    AlreadyThere(Revision),
    /// The tip is not the parent: plan again.
    Lost {
        /// The tip that was found.
        tip: Revision,
    },
    /// The branch is protected, or regraft would not accept its own commit there. Do not retry.
    Refused {
        /// The message of the server or of regraft, without secrets.
        reason: String,
    },
    /// The server declined the push, possibly temporarily, as when a hook fails. A few retries may help.
    Declined {
        /// The server's message, without secrets.
        reason: String,
    },
    /// The push failed or its outcome is unknown. The key makes a retry safe.
    Failed {
        /// The error chain, without secrets.
        reason: String,
    },
}

/// A proposal's branch to remove.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    /// Its name.
    pub branch: BranchName,
    /// The expected tip. A branch that has moved is not removed.
    pub tip: Revision,
    /// Value of [`PLAN_TRAILER`] of the commit there.
    pub key: String,
    /// Value of [`INSTALLATION_TRAILER`] of the commit there.
    pub installation: String,
}

/// The result of a [`Removal`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemovalOutcome {
    /// The branch no longer exists.
    Removed,
    /// The branch stays, because it holds somebody else's commit.
    Kept {
        /// The explanation.
        reason: String,
    },
    /// The server refuses the deletion.
    Refused {
        /// The server's message, without secrets.
        reason: String,
    },
    /// Failed, or outcome unknown.
    Failed {
        /// The error chain, without secrets.
        reason: String,
    },
}
