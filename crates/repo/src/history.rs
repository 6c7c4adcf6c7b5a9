//! Which commits changed a folder between two revisions.

use crate::error::Error;
use crate::links::Links;
use crate::message;
use crate::view::{MAX_DEPTH, View, normal};
use git2::{Oid, Sort};
use regraft_model::git::{History, HistoryError};
use regraft_model::{Commit, Revision, SourceTree, Timestamp};

/// Commits looked at for one history: a repository with 100 commits a day gets there in three months.
pub(crate) const MAX_WALKED_COMMITS: usize = 10_000;

/// Commits searched for the last change of an application. Each application that a poll changed asks.
const MAX_SEARCHED_COMMITS: usize = 100;

/// Commits of a merged branch that are searched for its first. A longer branch is no single author's update.
const MAX_BRANCH_COMMITS: usize = 50;

/// Bytes of all files of all commits of one history.
pub(crate) const MAX_HISTORY_BYTES: usize = 32 * 1024 * 1024;

impl View<'_> {
    pub(crate) fn history(
        &self,
        from: &Revision,
        to: &Revision,
        path: &str,
        limit: usize,
    ) -> Result<History, HistoryError> {
        let path = normal(path);
        let (oldest, newest) = self.ends(from, to)?;
        let changed = self.changed_between(&oldest, newest.clone(), path, limit)?;
        let mut budget_bytes = MAX_HISTORY_BYTES;
        let mut files = |commit: &git2::Commit<'_>| -> Result<SourceTree, HistoryError> {
            let tree = self.files_at(commit, path).map_err(Error::into_history)?;
            let bytes: usize = tree.files.values().map(|file| file.bytes.len()).sum();
            budget_bytes = budget_bytes.checked_sub(bytes).ok_or_else(|| {
                HistoryError::Unreadable(format!(
                    "TooLarge: the commits that changed `{path}` contain more than {MAX_HISTORY_BYTES} bytes"
                ))
            })?;
            Ok(tree)
        };
        let base = files(&oldest)?;
        let tip = files(&newest)?;
        let mut commits = Vec::with_capacity(changed.len());
        for (commit, parent) in changed.into_iter().rev() {
            commits.push(self.in_history(&commit, parent, files(&commit)?)?);
        }
        Ok(History {
            from: from.clone(),
            to: to.clone(),
            base,
            commits,
            tip,
        })
    }

    /// A commit with the author of the branch that it merges, and with that branch's mark as intended. `parent` is the commit before
    /// it on the line.
    fn in_history(
        &self,
        commit: &git2::Commit<'_>,
        parent: Oid,
        tree: SourceTree,
    ) -> Result<Commit, HistoryError> {
        let damaged = |error| self.damaged(&error).into_history();
        let branch = self.merged_branch(commit, parent).map_err(damaged)?;
        let mark = self
            .lasting_mark(commit, parent, &branch)
            .map_err(damaged)?;
        let mut commit = told(commit, Some(parent), tree);
        commit.branch_author = branch.last().map(|first| identity(&first.author()));
        commit.trailers.extend(mark);
        Ok(commit)
    }

    /// The commits that a merge brings, newest first; none if there are too many.
    fn merged_branch(
        &self,
        merge: &git2::Commit<'_>,
        parent: Oid,
    ) -> Result<Vec<git2::Commit<'_>>, git2::Error> {
        if merge.parent_count() < 2 {
            return Ok(Vec::new());
        }
        let mut walk = self.git.revwalk()?;
        walk.set_sorting(Sort::TOPOLOGICAL)?;
        walk.push(merge.id())?;
        walk.hide(parent)?;
        let merged: Vec<Oid> = walk
            .take(MAX_BRANCH_COMMITS + 1)
            .collect::<Result<_, _>>()?;
        if merged.len() > MAX_BRANCH_COMMITS {
            return Ok(Vec::new());
        }
        merged.iter().map(|id| self.git.find_commit(*id)).collect()
    }

    fn ends(
        &self,
        from: &Revision,
        to: &Revision,
    ) -> Result<(git2::Commit<'_>, git2::Commit<'_>), HistoryError> {
        let newest = self.commit(to).map_err(Error::into_history)?;
        match self.commit(from) {
            Ok(oldest) => Ok((oldest, newest)),
            Err(Error::RevisionMissing { .. }) => Err(HistoryError::Rewritten),
            Err(error) => Err(error.into_history()),
        }
    }

    /// One commit, without files.
    pub(crate) fn about(&self, revision: &Revision) -> Result<Commit, Error> {
        let commit = self.commit(revision)?;
        let parent = commit.parent_ids().next();
        Ok(told(&commit, parent, SourceTree::default()))
    }

    /// All commits between two, oldest first and without files.
    pub(crate) fn line(&self, from: &Revision, to: &Revision) -> Result<Vec<Commit>, HistoryError> {
        let (oldest, mut current) = self.ends(from, to)?;
        let mut commits = Vec::new();
        while current.id() != oldest.id() {
            if commits.len() == MAX_WALKED_COMMITS {
                return Err(HistoryError::TooLong {
                    limit: MAX_WALKED_COMMITS,
                });
            }
            let parent = self.parent_towards(&current, oldest.id());
            let parent = parent.map_err(Error::into_history)?;
            let parent = parent.ok_or(HistoryError::Rewritten)?;
            commits.push(self.in_history(&current, parent.id(), SourceTree::default())?);
            current = parent;
        }
        commits.reverse();
        Ok(commits)
    }

    pub(crate) fn last_change(
        &self,
        from: &Revision,
        to: &Revision,
        paths: &[&str],
    ) -> Result<Option<Revision>, Error> {
        let (oldest, mut current) = (self.commit(from)?.id(), self.commit(to)?);
        let newest = self.ids(&current, paths)?;
        for _ in 0..MAX_SEARCHED_COMMITS {
            let Some(parent) = self.parent_towards(&current, oldest)? else {
                break;
            };
            if self.ids(&parent, paths)? != newest {
                return Ok(Some(Revision(current.id().to_string())));
            }
            current = parent;
        }
        Ok(None)
    }

    pub(crate) fn newest_change(
        &self,
        at: &Revision,
        paths: &[&str],
    ) -> Result<Option<Commit>, Error> {
        let Some(change) = self.first_with_same_files(self.commit(at)?, paths)? else {
            return Ok(None);
        };
        let mut commit = told(&change, change.parent_ids().next(), SourceTree::default());
        // The author of a merge commit only pressed the button.
        if let Some(branch) = change.parents().nth(1)
            && let Some(written) = self.first_with_same_files(branch, paths)?
        {
            commit.author = told(&written, None, SourceTree::default()).author;
        }
        Ok(Some(commit))
    }

    fn first_with_same_files<'v>(
        &'v self,
        mut current: git2::Commit<'v>,
        paths: &[&str],
    ) -> Result<Option<git2::Commit<'v>>, Error> {
        let newest = self.ids(&current, paths)?;
        for _ in 0..MAX_WALKED_COMMITS {
            match current.parents().next() {
                Some(parent) if self.ids(&parent, paths)? == newest => current = parent,
                _ => return Ok(Some(current)),
            }
        }
        Ok(None)
    }

    fn ids(&self, commit: &git2::Commit<'_>, paths: &[&str]) -> Result<Vec<Option<Oid>>, Error> {
        let links = Links::new(self, commit.tree_id());
        paths
            .iter()
            .map(|path| Ok(links.look(normal(path))?.1))
            .collect()
    }

    /// Commits that changed the folder, newest first, each with its parent on the line.
    fn changed_between<'v>(
        &'v self,
        oldest: &git2::Commit<'v>,
        newest: git2::Commit<'v>,
        path: &str,
        limit: usize,
    ) -> Result<Vec<(git2::Commit<'v>, Oid)>, HistoryError> {
        let unreadable = Error::into_history;
        let mut changed = Vec::new();
        let mut current = newest;
        let mut current_inputs = self.inputs(&current, path, None).map_err(unreadable)?;
        for _ in 0..MAX_WALKED_COMMITS {
            if current.id() == oldest.id() {
                return Ok(changed);
            }
            let parent = self
                .parent_towards(&current, oldest.id())
                .map_err(unreadable)?
                .ok_or(HistoryError::Rewritten)?;
            let parent_inputs = self
                .inputs(&parent, path, current_inputs.as_ref())
                .map_err(unreadable)?;
            if parent_inputs != current_inputs {
                if changed.len() == limit {
                    return Err(HistoryError::TooLong { limit });
                }
                changed.push((current, parent.id()));
            }
            (current, current_inputs) = (parent, parent_inputs);
        }
        Err(HistoryError::TooLong {
            limit: MAX_WALKED_COMMITS,
        })
    }

    /// The first parent that is `ancestor` or descends from it. That is the first parent, except where somebody merged
    /// the branch into his work and pushed the result: then the branch's own line goes on at another parent.
    fn parent_towards<'v>(
        &'v self,
        commit: &git2::Commit<'v>,
        ancestor: Oid,
    ) -> Result<Option<git2::Commit<'v>>, Error> {
        for id in commit.parent_ids().take(MAX_DEPTH) {
            let leads = id == ancestor
                || self
                    .git
                    .graph_descendant_of(id, ancestor)
                    .map_err(|error| self.damaged(&error))?;
            if leads {
                return self
                    .git
                    .find_commit(id)
                    .map(Some)
                    .map_err(|error| self.damaged(&error));
            }
        }
        Ok(None)
    }

    /// The folder's files at a commit; a folder that is not there has none.
    fn files_at(&self, commit: &git2::Commit<'_>, path: &str) -> Result<SourceTree, Error> {
        let source = self.source(commit, path)?;
        Ok(source.unwrap_or_else(|| SourceTree {
            revision: Revision(commit.id().to_string()),
            ..SourceTree::default()
        }))
    }
}

fn told(commit: &git2::Commit<'_>, parent: Option<Oid>, tree: SourceTree) -> Commit {
    let message = String::from_utf8_lossy(commit.message_bytes()).into_owned();
    Commit {
        revision: Revision(commit.id().to_string()),
        parent: parent.map(|id| Revision(id.to_string())),
        author: identity(&commit.author()),
        committer: identity(&commit.committer()),
        branch_author: None,
        committed_at: Timestamp(commit.time().seconds().saturating_mul(1000)),
        trailers: message::trailers(&message),
        message,
        tree,
    }
}

fn identity(signature: &git2::Signature<'_>) -> String {
    let name = String::from_utf8_lossy(signature.name_bytes());
    let mail = String::from_utf8_lossy(signature.email_bytes());
    format!("{name} <{mail}>")
}
