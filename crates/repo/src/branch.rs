//! Other people's branches: for reviews of their pull requests, and for what a pipeline has noted in them.

use crate::config::is_branch;
use crate::error::Error;
use crate::repository::{Repository, revision};
use crate::store;
use git2::ErrorCode;
use regraft_model::source::links::Lead;
use regraft_model::{Edit, Revision};

/// A branch beside the tracked one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Branch {
    /// Its newest commit.
    pub tip: Revision,
    /// The newest commit that it shares with the tracked branch.
    pub base: Revision,
}

impl Repository {
    /// Downloads another branch, and verifies no signature. Use a clone from which nothing is applied. None if there is no
    /// such branch, or if it shares no commit with the tracked one.
    ///
    /// # Errors
    /// [`Error::Remote`], [`Error::BranchMissing`] for the tracked branch, [`Error::Folder`], [`Error::Corrupt`].
    pub fn fetch_branch(&mut self, name: &str) -> Result<Option<Branch>, Error> {
        if !is_branch(name) || name == self.config().branch.as_str() {
            return Ok(None);
        }
        let heads = self.sync(&[name])?;
        let (tracked, Some(tip)) = (self.tip(&heads)?, heads.get(name)) else {
            return Ok(None);
        };
        self.with_view(|view| {
            // A reference `a` that stayed would block a later branch `a/b`. The objects stay until the next fresh clone.
            if let Ok(mut reference) = view.git.find_reference(&store::tracking(name)) {
                reference.delete().map_err(|error| view.damaged(&error))?;
            }
            match view.git.merge_base(tracked, *tip) {
                Ok(base) => Ok(Some(Branch {
                    tip: revision(tip),
                    base: revision(&base),
                })),
                Err(error) if error.code() == ErrorCode::NotFound => Ok(None),
                Err(error) => Err(view.damaged(&error)),
            }
        })
    }

    /// One file of a commit on another branch, which need not share a commit with the tracked one. It verifies no signature.
    /// None if the commit has no such file.
    ///
    /// # Errors
    /// [`Error::Remote`], [`Error::RevisionMissing`], [`Error::TooLarge`], [`Error::Corrupt`].
    pub fn file_on_branch(
        &mut self,
        branch: &str,
        at: &Revision,
        path: &str,
    ) -> Result<Option<Vec<u8>>, Error> {
        if is_branch(branch) && !self.has(at)? {
            self.sync(&[branch])?;
        }
        let tree = self.tree(at)?;
        match tree.lead(path)? {
            Lead::File(file) => tree.bytes(&file).map(Some),
            _ => Ok(None),
        }
    }

    /// Whether a branch is at `tip`, and a merge into the tracked branch would bring these edits and nothing else. It downloads
    /// like [`Self::fetch_branch`].
    ///
    /// # Errors
    /// As [`Self::fetch_branch`].
    pub fn brings_exactly(
        &mut self,
        name: &str,
        tip: &Revision,
        edits: &[Edit],
    ) -> Result<bool, Error> {
        let Some(branch) = self.fetch_branch(name)?.filter(|branch| branch.tip == *tip) else {
            return Ok(false);
        };
        let heads = self.sync(&[])?;
        let tracked = self.tip(&heads)?;
        self.with_view(|view| {
            let (tip, base) = (view.commit(&branch.tip)?, view.commit(&branch.base)?);
            let bases = view.git.merge_bases(tracked, tip.id());
            // With several bases, Git merges against a mix of them, and one diff does not show the result.
            if bases.map_err(|error| view.damaged(&error))?.len() != 1 {
                return Ok(false);
            }
            match view.edited(&base, edits) {
                Ok(tree) => Ok(tree == tip.tree_id()),
                Err(Error::Edit { .. }) => Ok(false),
                Err(error) => Err(error),
            }
        })
    }
}
