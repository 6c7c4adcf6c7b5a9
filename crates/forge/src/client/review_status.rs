//! Puts the statuses of a review where the forge looks before it merges.
//!
//! Guarantees: on GitLab, regraft creates a pipeline for a merge request only in a project without CI. Elsewhere a second pipeline
//! would be ignored, or its success would stand in for the tests. A failure that no pipeline takes becomes a comment.

use super::gitlab::GitLab;
use super::{Forge, Pull};
use crate::status::{State, Status};
use crate::text::markdown::Page;
use crate::{Error, Kind};
use regraft_model::source::Revision;
use serde::Deserialize;

/// The folder of the branches on which GitHub's merge queue waits for the required statuses.
const QUEUE_FOLDER: &str = "gh-readonly-queue";
/// The start of the last part of such a branch's name: `pr-NUMBER-COMMIT`.
const QUEUE_ENTRY: &str = "pr-";

/// A branch that waits to be merged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The number of its pull request; none for a branch of a merge queue.
    pub pull: Option<u64>,
    /// Its name.
    pub branch: String,
    /// Its tip.
    pub head: Revision,
}

/// The place in which a status can stop a merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatusTarget {
    /// The commit itself.
    Commit {
        /// The commit.
        commit: Revision,
        /// A branch that has it.
        branch: String,
    },
    /// A merge request on GitLab.
    MergeRequest {
        /// Its number.
        number: u64,
        /// Its source branch.
        branch: String,
        /// The commit that the status is about.
        commit: Revision,
        /// Its head pipeline, if that can take a status.
        pipeline: Option<Pipeline>,
    },
}

/// A pipeline on GitLab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pipeline {
    /// Its id.
    pub id: u64,
    /// The commit that it runs on.
    pub commit: Revision,
    /// A branch, or a ref below `refs/merge-requests/`.
    pub reference: String,
}

#[derive(Deserialize)]
struct Reference {
    #[serde(rename = "ref")]
    name: String,
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    sha: Revision,
}

impl From<Pull> for Candidate {
    fn from(pull: Pull) -> Self {
        Self {
            pull: Some(pull.number),
            branch: pull.branch,
            head: pull.head,
        }
    }
}

impl Forge {
    /// The branches of the merge queue for `base`. Only GitHub has them.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn merge_queue(&self, base: &str) -> Result<Vec<Candidate>, Error> {
        if self.project().kind != Kind::GitHub {
            return Ok(Vec::new());
        }
        let start = format!("{QUEUE_FOLDER}/{base}/{QUEUE_ENTRY}");
        let names: Vec<&str> = start.split('/').collect();
        let call = self
            .0
            .project("list the merge queue", &["git", "matching-refs", "heads"]);
        let references: Vec<Reference> = call.below(&names).get()?;
        let candidates = references.into_iter().filter_map(|reference| {
            let branch = reference.name.strip_prefix("refs/heads/")?;
            let is_entry = !branch.strip_prefix(start.as_str())?.contains('/');
            is_entry.then(|| Candidate {
                pull: None,
                branch: branch.to_owned(),
                head: reference.object.sha.clone(),
            })
        });
        Ok(candidates.collect())
    }

    /// Where the statuses of a candidate belong now; none if its merge request is at another commit. On GitLab, the answer changes
    /// with each new pipeline, even without a push.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn status_target(&self, candidate: &Candidate) -> Result<Option<StatusTarget>, Error> {
        match (self.project().kind, candidate.pull) {
            (Kind::GitLab, Some(number)) => {
                GitLab(&self.0).status_target(number, &candidate.branch, &candidate.head)
            }
            _ => Ok(Some(StatusTarget::Commit {
                commit: candidate.head.clone(),
                branch: candidate.branch.clone(),
            })),
        }
    }

    /// The state that a context has in this place.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn state_at(&self, target: &StatusTarget, context: &str) -> Result<Option<State>, Error> {
        match target {
            StatusTarget::Commit { commit, .. } => {
                let statuses = self.statuses(commit)?;
                let status = statuses.iter().find(|(name, _)| name == context);
                Ok(status.map(|(_, state)| *state))
            }
            StatusTarget::MergeRequest {
                pipeline: Some(pipeline),
                ..
            } => GitLab(&self.0).state_in(pipeline, context),
            StatusTarget::MergeRequest { pipeline: None, .. } => Ok(None),
        }
    }

    /// Sets a status in this place.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn set_status_at(&self, target: &StatusTarget, status: &Status) -> Result<(), Error> {
        let (number, branch, commit, pipeline) = match target {
            StatusTarget::Commit { commit, branch } => {
                return self.set_status(commit, branch, status);
            }
            StatusTarget::MergeRequest {
                number,
                branch,
                commit,
                pipeline,
            } => (*number, branch, commit, pipeline.as_ref()),
        };
        let gitlab = GitLab(&self.0);
        let posted = match pipeline {
            Some(pipeline) => Some(gitlab.set_status_in(pipeline, status)),
            // GitLab makes a pipeline for the status. Without one, "Pipelines must succeed" would let nothing merge.
            None if gitlab.lacks_ci(commit)? => Some(self.set_status(commit, branch, status)),
            None => None,
        };
        let is_in_pipeline = match posted {
            Some(Ok(())) => true,
            // A pipeline of a protected branch takes statuses only from users who may merge into it.
            Some(Err(error)) if error.is_objection() => false,
            Some(Err(error)) => return Err(error),
            None => false,
        };
        let needs_comment = status.state == State::Failure && !is_in_pipeline;
        let marker = format!("<!-- regraft status {} -->", status.context);
        let mut page = summary(&marker, commit, status);
        if needs_comment {
            page.paragraph(
                "regraft cannot add this status to a pipeline of this merge request, so the failure does not block the merge.",
            );
        }
        let body = page.finish();
        match self.own_comment(number, &marker)? {
            None if needs_comment => self.api().comment(number, &body),
            // An earlier comment must not outlast its failure. GitLab drops the last line break.
            Some(known) if known.body.trim_end() != body.trim_end() => {
                self.api().edit_comment(number, known.id, &body)
            }
            _ => Ok(()),
        }
    }
}

fn summary(marker: &str, commit: &Revision, status: &Status) -> Page {
    let result = match status.state {
        State::Success => "passes",
        State::Failure => "fails",
        State::Pending | State::Replaced => "has no result yet",
    };
    let mut page = Page::new(marker);
    page.headline(&format!(
        "`{}` {result} at {}",
        status.context,
        commit.short()
    ));
    page.paragraph(&status.description);
    if let Some(link) = &status.link {
        page.link("Open it in the dashboard", link);
    }
    page
}
