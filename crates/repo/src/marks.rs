//! The mark as intended that a merge inherits from the commits that it brings.

use crate::message;
use crate::view::View;
use git2::{Commit, DiffFormat, DiffOptions};
use regraft_model::git::INTENDED_TRAILER;
use regraft_model::hash::hash_of;
use std::collections::BTreeSet;

/// The lines of a larger file are not compared.
const MAX_FILE_BYTES: i64 = 1024 * 1024;

/// The digests of changed lines, each with its file.
#[derive(Default)]
struct ChangedLines {
    added: BTreeSet<u64>,
    removed: BTreeSet<u64>,
}

impl View<'_> {
    /// The newest mark on a merged `branch` whose change is still in the merge. A stale one would hide the failure of a release.
    pub(crate) fn lasting_mark(
        &self,
        merge: &Commit<'_>,
        parent: git2::Oid,
        branch: &[Commit<'_>],
    ) -> Result<Option<(String, String)>, git2::Error> {
        let marks = branch.iter().filter_map(|commit| {
            let mut trailers = message::trailers(commit.message().ok()?).into_iter();
            let mark = trailers.find(|(key, _)| key.eq_ignore_ascii_case(INTENDED_TRAILER))?;
            Some((commit, mark))
        });
        let marks = Vec::from_iter(marks);
        if marks.is_empty() {
            return Ok(None);
        }
        let merged = self.changed_lines(Some(self.git.find_commit(parent)?), merge)?;
        for (commit, mark) in marks {
            let marked = self.changed_lines(commit.parents().next(), commit)?;
            if marked.lasts_in(&merged) {
                return Ok(Some(mark));
            }
        }
        Ok(None)
    }

    fn changed_lines(
        &self,
        before: Option<Commit<'_>>,
        after: &Commit<'_>,
    ) -> Result<ChangedLines, git2::Error> {
        let before = before.map(|commit| commit.tree()).transpose()?;
        let after = after.tree()?;
        let mut options = DiffOptions::new();
        options.context_lines(0).max_size(MAX_FILE_BYTES);
        let diff = self
            .git
            .diff_tree_to_tree(before.as_ref(), Some(&after), Some(&mut options))?;
        let mut changed = ChangedLines::default();
        diff.print(DiffFormat::Patch, |file, _, line| {
            let hash = hash_of((file.new_file().path_bytes(), line.content()));
            match line.origin() {
                '+' => changed.added.extend([hash]),
                '-' => changed.removed.extend([hash]),
                _ => {}
            }
            true
        })?;
        Ok(changed)
    }
}

impl ChangedLines {
    /// Whether a merge has some of this change. A replaced line counts by its new text, because any third text removes the old one too.
    fn lasts_in(&self, merged: &Self) -> bool {
        if self.added.is_empty() {
            self.removed.is_empty() || !self.removed.is_disjoint(&merged.removed)
        } else {
            !self.added.is_disjoint(&merged.added)
        }
    }
}
