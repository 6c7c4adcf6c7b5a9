//! The history of an application between two revisions.

use super::Worker;
use crate::failure;
use crate::serve::metrics::{GitOperation, GitResult};
use regraft_model::config::Application;
use regraft_model::git::{History, HistoryError};
use regraft_model::source::{Commit, Revision, SourceTree};
use regraft_repo::Error;
use std::collections::BTreeSet;

/// Longest history looked at for an incident: more commits since the last verified revision are no small step back.
const HISTORY_COMMITS_MAX: usize = 200;

/// Most objects of all commits of such a history together.
const HISTORY_OBJECTS_MAX: usize = 50_000;

impl Worker {
    pub(super) fn history(
        &mut self,
        from: &Revision,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        let history = self.told(from, to, application);
        self.metrics
            .git(&self.name, GitOperation::History, GitResult::from(&history));
        history
    }

    fn told(
        &mut self,
        from: &Revision,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        let unreadable = |error: Error| HistoryError::Unreadable(failure::chain(&error));
        self.ensure(to).map_err(unreadable)?;
        let is_built = |revision| Ok(self.build(revision, application)?.is_some());
        // One that was rewritten away is told of as such.
        let was_built = self.repository.has(from).and_then(|has| match has {
            true => is_built(from),
            false => Ok(false),
        });
        if !was_built.map_err(unreadable)? && !is_built(to).map_err(unreadable)? {
            let path = &application.path;
            let history = self
                .repository
                .history(from, to, path, HISTORY_COMMITS_MAX)?;
            return Ok(self.builds.decrypted_history(history, application));
        }
        self.built_history(from, to, application)
    }

    /// A tool may read files anywhere, so each commit is asked for what it is made from.
    fn built_history(
        &self,
        from: &Revision,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        let files = |revision: &Revision| match self.source(revision, application) {
            Ok((_, tree)) => Ok(tree),
            // A folder that is not there has no files.
            Err(Error::PathMissing { .. }) => Ok(SourceTree {
                revision: revision.clone(),
                ..SourceTree::default()
            }),
            Err(error) => Err(HistoryError::Unreadable(failure::chain(&error))),
        };
        let mut base = files(from)?;
        let (mut commits, mut last): (Vec<Commit>, _) = (Vec::new(), base.id.clone());
        let mut room = HISTORY_OBJECTS_MAX;
        for commit in self.repository.line(from, to)? {
            let made = self.build(&commit.revision, application);
            if matches!(made, Ok(Some(made)) if made.id == last) {
                continue;
            }
            let tree = files(&commit.revision)?;
            if tree.id == last {
                continue;
            }
            let objects = tree.built.as_ref().map_or(0, |it| it.objects.len());
            let left = room.checked_sub(objects);
            let left = left.filter(|_| commits.len() < HISTORY_COMMITS_MAX);
            let limit = commits.len();
            room = left.ok_or(HistoryError::TooLong { limit })?;
            last.clone_from(&tree.id);
            commits.push(Commit { tree, ..commit });
        }
        // Commits that change no input may have changed files that others read.
        let mut tip = files(to)?;
        // What no build of them reads is none of its business. What only some read is there for all.
        let mut read: BTreeSet<String> = BTreeSet::new();
        let trees = commits.iter().map(|commit| &commit.tree).chain([&base]);
        for tree in trees {
            match self.build(&tree.revision, application) {
                Ok(Some(made)) => read.extend(made.reads().map(|(path, _)| path.clone())),
                _ => read.extend(tree.files.keys().cloned()),
            }
        }
        let trees = commits.iter_mut().map(|commit| &mut commit.tree);
        for tree in trees.chain([&mut base, &mut tip]) {
            tree.files.retain(|path, _| read.contains(path));
        }
        Ok(History {
            from: from.clone(),
            to: to.clone(),
            base,
            commits,
            tip,
        })
    }
}
