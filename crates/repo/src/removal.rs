//! Takes a proposal's branch away that nobody waits for any more.
//!
//! Expected flow: fetch the branch; look who wrote its newest commit; push its removal by compare-and-swap.
//! Guarantees: only a branch goes whose tip is a commit of this installation as it was written, and only from where it was
//! seen. A commit that somebody put on top, or wrote over ours, keeps it, also when it comes at the last moment.
//! Assumptions: nobody commits in the name that this member is configured with.
//! Errors: what the server does not take is [`RemovalOutcome::Refused`]; all others end as [`RemovalOutcome::Failed`], which
//! may be asked again.

use crate::config::Identity;
use crate::error::{Error, Operation};
use crate::message;
use crate::push::{Kind, Order, Permit, Pushed};
use crate::refusal::{Refusal, of_failure, words};
use crate::repository::{Repository, revision};
use crate::store;
use crate::view::View;
use git2::{ErrorCode, Oid, Signature};
use regraft_model::git::{Removal, RemovalOutcome};
use std::sync::Arc;

impl Repository {
    /// Removes a proposal's branch from the remote, unless somebody else has committed to it.
    pub fn remove(&mut self, removal: &Removal) -> RemovalOutcome {
        self.try_remove(removal)
            .unwrap_or_else(|error| RemovalOutcome::Failed {
                reason: error.chain(),
            })
    }

    fn try_remove(&mut self, removal: &Removal) -> Result<RemovalOutcome, Error> {
        let branch = removal.branch.as_str();
        let template = &self.config().branch_template;
        // The key of a trial push is no plan's id.
        let is_proposal =
            template.plan_of(branch).is_some() || template.name(&removal.key) == removal.branch;
        if !is_proposal || branch == self.config().branch.as_str() {
            return Err(Error::Request {
                problem: format!("`{branch}` is not a proposal branch"),
            });
        }
        let heads = self.sync(&[branch])?;
        let Some(tip) = heads.get(branch).copied() else {
            return Ok(RemovalOutcome::Removed);
        };
        if revision(&tip) != removal.tip {
            let reason = format!("it moved to {}", revision(&tip).short());
            return Ok(RemovalOutcome::Failed { reason });
        }
        let author = self.config().author.clone();
        let ours = (removal.key.as_str(), removal.installation.as_str());
        if let Some(reason) = self.with_view(|view| view.foreign_commit(tip, ours, &author))? {
            return Ok(RemovalOutcome::Kept { reason });
        }
        let order = Order {
            commit: tip,
            branch: branch.to_owned(),
            expected: Some(tip),
            kind: Kind::Remove,
        };
        // An incident that has ended stays ended: nothing can come in between that would want the branch.
        let permit: Permit = Arc::new(|| Ok(()));
        let connection = Arc::clone(&self.connection);
        let pushed = connection
            .push(self.store.folder(), &order, &permit)
            .or_else(|failure| match of_failure(&failure) {
                Some(_) => Ok(Pushed::Refused(Refusal::of(&failure))),
                None => Err(self.remote(Operation::Push, failure)),
            })?;
        let reason = match pushed {
            Pushed::Accepted => {
                self.forget(branch);
                return Ok(RemovalOutcome::Removed);
            }
            Pushed::Refused(refusal) => {
                let reason = words(&refusal.to_string());
                return Ok(RemovalOutcome::Refused { reason });
            }
            Pushed::Moved(_) => "it moved just now".to_owned(),
            Pushed::Denied(reason) => reason,
            Pushed::Unknown(failure) => failure.to_string(),
        };
        Ok(RemovalOutcome::Failed { reason })
    }

    /// Forgets where a branch was. A failure costs a name in the clone.
    fn forget(&self, branch: &str) {
        let forgotten = self.with_view(|view| {
            let name = store::tracking(branch);
            match view
                .git
                .find_reference(&name)
                .and_then(|mut it| it.delete())
            {
                Err(error) if error.code() != ErrorCode::NotFound => Err(view.damaged(&error)),
                _ => Ok(()),
            }
        });
        if let Err(error) = forgotten {
            tracing::debug!(error = %error.chain(), "cannot remove the deleted branch from the local clone");
        }
    }
}

impl View<'_> {
    /// Why a branch has to stay; none when its tip is our commit as we wrote it.
    pub(crate) fn foreign_commit(
        &self,
        tip: Oid,
        (key, installation): (&str, &str),
        author: &Identity,
    ) -> Result<Option<String>, Error> {
        let commit = self
            .git
            .find_commit(tip)
            .map_err(|error| self.damaged(&error))?;
        let message = String::from_utf8_lossy(commit.message_bytes());
        let put = commit.committer();
        let is_ours =
            message::carries_key(&message, key, installation) && is_as_written_by(&commit, author);
        Ok((!is_ours).then(|| {
            let name = String::from_utf8_lossy(put.name_bytes()).into_owned();
            format!("{name} committed {} to it", revision(&tip).short())
        }))
    }
}

/// Whether a commit is as this author wrote it. Whoever amends or rebases a commit is its committer from then on.
pub(crate) fn is_as_written_by(commit: &git2::Commit<'_>, author: &Identity) -> bool {
    let (wrote, put) = (commit.author(), commit.committer());
    is_by(&wrote, author) && is_by(&put, author) && wrote.when() == put.when()
}

fn is_by(signature: &Signature<'_>, author: &Identity) -> bool {
    signature.name_bytes() == author.name.as_bytes()
        && signature.email_bytes() == author.mail.as_bytes()
}
