//! Reads applications at revisions that are here. Folders of kustomize and Helm are built.

use super::Worker;
use crate::serve::metrics::{GitOperation, GitResult};
use regraft_engine::BuildRequest;
use regraft_manifests::{Reader, is_unfinished};
use regraft_model::config::Application;
use regraft_model::git::{History, HistoryError, ReadError, Relation};
use regraft_model::problem::Severity;
use regraft_model::same_files::SameFiles;
use regraft_model::source::{Revision, SourceTree, TreeId};
use regraft_model::sources::FETCHING;
use regraft_model::text::{SubjectError, without_repeats};
use regraft_process::failure;
use regraft_repo::Error;
use std::sync::PoisonError;

/// Reads may lag so many loads behind, and still find the revision before theirs.
const KEPT_HEADS: usize = 16;

/// The revisions that were loaded last, the newest first.
#[derive(Default)]
pub(super) struct Heads(Vec<Revision>);

impl Heads {
    /// The head before this one; for a revision that was no head, the one before the newest.
    fn before(&self, revision: &Revision) -> Option<Revision> {
        let position = self.0.iter().position(|head| head == revision);
        self.0.get(position.unwrap_or(0) + 1).cloned()
    }
}

/// What a member can apply: of a build that went wrong it knows nothing. An interrupted decryption fails the read too, so
/// that the engine asks again. A missing key or helper stays a problem of that one file.
pub(super) fn whole((id, tree): (TreeId, SourceTree)) -> Result<(TreeId, SourceTree), ReadError> {
    let problems = tree.built.iter().flat_map(|built| &built.problems);
    let decrypted = tree.decrypted.values().flat_map(|built| &built.problems);
    let interrupted = decrypted.filter(|it| is_unfinished(it) || it.reason == "BuilderBroken");
    let errors = problems
        .chain(interrupted)
        .filter(|problem| problem.severity == Severity::Error);
    let errors = Vec::from_iter(errors);
    if errors.is_empty() {
        return Ok((id, tree));
    }
    let located = errors
        .iter()
        .map(|problem| SubjectError::new(&problem.location, problem));
    let message = without_repeats(located).join("; ");
    Err(if errors.iter().any(|problem| problem.reason == FETCHING) {
        ReadError::Fetching(message)
    } else {
        ReadError::Unreadable(message)
    })
}

impl Worker {
    pub(super) fn note_head(&self, revision: &Revision) {
        let mut heads = self.heads.lock().unwrap_or_else(PoisonError::into_inner);
        if heads.0.first() != Some(revision) {
            heads.0.insert(0, revision.clone());
            heads.0.truncate(KEPT_HEADS);
        }
    }

    /// The answer to the engine's read.
    pub(super) fn read_whole(
        &mut self,
        revision: &Revision,
        application: &Application,
    ) -> Result<(TreeId, SourceTree), ReadError> {
        let mut no_folder = None;
        let read = self.counted(GitOperation::Read, |worker| {
            worker.read(revision, application).inspect_err(|error| {
                let is_path = matches!(error, Error::PathMissing { .. } | Error::NotAFolder { .. });
                no_folder = is_path.then(|| ReadError::NoFolder(error.to_string()));
            })
        });
        whole(read.map_err(|message| no_folder.unwrap_or(message.into()))?)
    }

    pub(super) fn read(
        &mut self,
        revision: &Revision,
        application: &Application,
    ) -> Result<(TreeId, SourceTree), Error> {
        self.ensure(revision)?;
        let (id, mut tree) = self.reader().source(revision, application)?;
        tree.changed_by = self.last_change(&tree, application);
        Ok((id, tree))
    }

    /// Another tool may run a commit that the loaded head lacks. No history would show it, so it cannot be judged yet, unless
    /// a force push has only replaced it with one that has the same files.
    pub(super) fn read_requested(
        &mut self,
        request: &BuildRequest,
    ) -> Result<(TreeId, SourceTree), Error> {
        let BuildRequest {
            revision,
            application,
            same_files,
            ..
        } = request;
        let heads = self.heads.lock().unwrap_or_else(PoisonError::into_inner);
        let head = heads.0.first().cloned();
        drop(heads);
        let Some(head) = head.filter(|_| application.deployer.is_some()) else {
            return self.read(revision, application);
        };
        if self.repository.relation(revision, &head)? != Relation::Rewritten {
            return self.read(revision, application);
        }
        // A commit whose inputs no status has may just be newer than the head.
        let replacement = if same_files.inputs.is_some() {
            let found = self
                .reader()
                .replacement((revision, same_files), &head, application);
            found.map_err(|problem| Error::Request { problem })?
        } else {
            None
        };
        let replacement = replacement.ok_or_else(|| Error::RevisionMissing {
            repository: self.name.clone(),
            revision: revision.clone(),
        })?;
        let (id, mut tree) = self.read(&replacement, application)?;
        tree.revision.clone_from(revision);
        Ok((id, tree))
    }

    /// The commit that changed an application's files, if a poll brought several. None means that the head stands for it.
    fn last_change(&self, tree: &SourceTree, application: &Application) -> Option<Revision> {
        let heads = self.heads.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = heads.before(&tree.revision)?;
        drop(heads);
        // One commit needs no search, however many applications it changed.
        if self.repository.about(&tree.revision).ok()?.parent.as_ref() == Some(&previous) {
            return None;
        }
        let beyond = tree.beyond.files.keys().chain(&tree.beyond.folders);
        let folder = application.deployer.is_none().then_some(&application.path);
        let paths = Vec::from_iter(beyond.chain(folder).map(String::as_str));
        let found = self
            .repository
            .last_change(&previous, &tree.revision, &paths);
        found.ok().flatten()
    }

    pub(super) fn history(
        &mut self,
        from: &Revision,
        same_files: Option<&SameFiles>,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        let fetched = self.ensure(to);
        let fetched = fetched.map_err(|error| HistoryError::Unreadable(failure::chain(&error)));
        let history = fetched.and_then(|()| match same_files {
            Some(files) => self
                .reader()
                .history_of_same_files((from, files), to, application),
            None => self.reader().history(from, to, application),
        });
        self.metrics
            .git(&self.name, GitOperation::History, GitResult::from(&history));
        history
    }

    pub(super) fn reader(&self) -> Reader<'_> {
        Reader {
            repository: &self.repository,
            builds: &self.builds,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::source::{BlobId, Built};
    use regraft_model::{Location, Problem};

    #[test]
    fn only_an_interrupted_decryption_fails_the_read() {
        for (reason, fails) in [
            ("TooSlow", true),
            ("BuildFailed", true),
            ("BuilderBroken", true),
            ("BuilderMissing", false),
            ("Undecryptable", false),
        ] {
            let (mut tree, mut built) = (SourceTree::default(), Built::default());
            built.problems.push(Problem {
                location: Location::default(),
                severity: Severity::Error,
                reason: reason.to_owned(),
                message: String::new(),
                action: String::new(),
            });
            tree.decrypted.insert(BlobId::default(), built.into());
            assert_eq!(whole((TreeId::default(), tree)).is_err(), fails, "{reason}");
        }
    }
}
