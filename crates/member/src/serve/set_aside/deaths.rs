//! Decides from the deaths of members whether an input is set aside, and until when.

use regraft_model::{ApplicationName, RepositoryName, Revision, Seconds, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;

/// One death proves nothing: members also die of power cuts and of `kill -9`.
pub(super) const DEATHS_TO_SET_ASIDE: u32 = 2;
/// The first pause of a commit is short, because an innocent one goes without syncs and repairs meanwhile.
const COMMIT_PAUSE: Seconds = Seconds(15 * 60);
/// An innocent pull request only lacks its review, and a push brings that back.
const PULL_REQUEST_PAUSE: Seconds = Seconds(6 * 3600);
/// Each further death makes the pause this many times longer.
const PAUSE_FACTOR: u64 = 4;
const PAUSE_MAX: Seconds = Seconds(7 * 24 * 3600);
/// How long deaths are remembered after their pause.
const MEMORY: Seconds = Seconds(24 * 3600);

/// Something in Git that a member reads in one go.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::serve) struct GitInput {
    pub(in crate::serve) repository: RepositoryName,
    pub(in crate::serve) revision: Revision,
    pub(in crate::serve) part: Part,
}

/// What is read of a commit. One application's files must not take the others with them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::serve) enum Part {
    /// Its folders and its `.regraft/`.
    Configuration,
    Application(ApplicationName),
    /// All that the pull request with this number changes.
    PullRequest(u64),
    /// A commit of a merge queue.
    MergeQueue,
}

/// How often one member died while it read an input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Deaths {
    pub(super) input: GitInput,
    pub(super) count: u32,
    pub(super) last_at: Timestamp,
}

impl GitInput {
    pub(super) fn is_pull_request(&self) -> bool {
        matches!(self.part, Part::PullRequest(_) | Part::MergeQueue)
    }
}

impl Deaths {
    /// What counts against an input, from the records of all members.
    ///
    /// Only the leader reads a pull request, so the deaths of successive leaders add up. All members read a commit at once, and
    /// one power cut must not count three times.
    pub(super) fn against<'a>(
        input: &GitInput,
        all: impl Iterator<Item = &'a Self>,
    ) -> Option<Self> {
        let own = all.filter(|deaths| deaths.input == *input).cloned();
        own.reduce(|sum, more| Self {
            count: if input.is_pull_request() {
                sum.count.saturating_add(more.count)
            } else {
                sum.count.max(more.count)
            },
            last_at: sum.last_at.max(more.last_at),
            input: sum.input,
        })
    }

    /// When the input gets another try; none if it is not set aside. Nothing shows why a process was killed, so every pause ends.
    pub(super) fn retry_at(&self) -> Option<Timestamp> {
        let further = self.count.checked_sub(DEATHS_TO_SET_ASIDE)?;
        let first = if self.input.is_pull_request() {
            PULL_REQUEST_PAUSE
        } else {
            COMMIT_PAUSE
        };
        let pause_s = first.0.saturating_mul(PAUSE_FACTOR.saturating_pow(further));
        Some(self.last_at.plus(Seconds(pause_s.min(PAUSE_MAX.0))))
    }

    pub(super) fn is_forgotten(&self, now: Timestamp) -> bool {
        now > self.retry_at().unwrap_or(self.last_at).plus(MEMORY)
    }
}

impl fmt::Display for GitInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (repository, commit) = (&self.repository, self.revision.short());
        match &self.part {
            Part::Configuration => write!(f, "commit {commit} of {repository}"),
            Part::Application(name) => {
                write!(f, "application {name} at commit {commit} of {repository}")
            }
            Part::MergeQueue => write!(f, "commit {commit} in the merge queue of {repository}"),
            Part::PullRequest(number) => write!(
                f,
                "pull request {number} of {repository} at commit {commit}"
            ),
        }
    }
}
