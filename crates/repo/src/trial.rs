//! Trial revisions: edits laid over a revision, to be read and built like any other.
//!
//! Guarantees: no reference names a trial revision, so no push sends it. It goes when the clone is made anew.

use crate::error::Error;
use crate::repository::{Repository, revision};
use crate::source;
use git2::{ErrorCode, ObjectType, Signature, Time};
use regraft_model::{BlobId, Edit, Revision, SourceFile};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

impl Repository {
    /// A local revision with the tree that a commit of these edits would have. The same edits give the same revision.
    ///
    /// # Errors
    /// [`Error::Edit`] when an edit does not fit the parent, [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn trial(&self, parent: &Revision, edits: &[Edit]) -> Result<Revision, Error> {
        self.with_view(|view| {
            let parent = view.commit(parent)?;
            let tree = view.tree(view.edited(&parent, edits)?)?;
            let id = Signature::new("regraft", "trial@regraft.invalid", &Time::new(0, 0))
                .and_then(|by| view.git.commit(None, &by, &by, "Trial", &tree, &[&parent]))
                .map_err(|error| view.damaged(&error))?;
            Ok(revision(&id))
        })
    }

    /// Blob and mode of each path that is a file at a revision, without its bytes. It follows no links.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn listed(
        &self,
        at: &Revision,
        paths: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, Error> {
        self.with_view(|view| {
            let tree = view.tree(view.commit(at)?.tree_id())?;
            let mut files = BTreeMap::new();
            for path in paths {
                let entry = match tree.get_path(Path::new(path)) {
                    Ok(entry) if entry.kind() == Some(ObjectType::Blob) => entry,
                    Err(error) if error.code() != ErrorCode::NotFound => {
                        return Err(view.damaged(&error));
                    }
                    _ => continue,
                };
                let mode = source::mode(entry.filemode());
                let (blob, bytes) = (BlobId(entry.id().to_string()), Vec::new());
                files.insert(path.clone(), SourceFile { blob, mode, bytes });
            }
            Ok(files)
        })
    }
}
