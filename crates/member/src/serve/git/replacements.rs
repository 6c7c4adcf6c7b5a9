//! Finds the commit that stands for a recorded revision after a force push.

use super::searches::SearchCache;
use super::{Git, Reader};
use regraft_model::git::Relation;
use regraft_model::same_files::SameFiles;
use regraft_model::{Application, ApplicationName, Revision, TreeId};
use regraft_process::failure;

/// The recorded revision with its inputs, the head, and the start of the search.
type Key = (
    ApplicationName,
    (Revision, Option<TreeId>),
    Revision,
    Revision,
);
pub(super) type Replacements = SearchCache<Key, Option<Revision>>;

impl Git {
    /// The revision itself if the head descends from it, or else the newest commit up to `start` that brought the same files.
    pub(in crate::serve) async fn on_branch(
        &self,
        application: &Application,
        recorded: (Revision, Option<TreeId>),
        head: &Revision,
        start: &Revision,
    ) -> Result<Option<Revision>, String> {
        let key = (
            application.name.clone(),
            recorded,
            head.clone(),
            start.clone(),
        );
        let application = application.clone();
        let search = move |reader: &Reader<'_>, key: &Key| find(reader, &application, key);
        self.replacements.get_or_search(self, key, search).await
    }
}

fn find(
    reader: &Reader<'_>,
    application: &Application,
    (_, (revision, inputs), head, start): &Key,
) -> Result<Option<Revision>, String> {
    let relation = reader.repository.relation(revision, head);
    if relation.map_err(|error| failure::chain(&error))? != Relation::Rewritten {
        return Ok(Some(revision.clone()));
    }
    let files = SameFiles {
        inputs: inputs.clone(),
        followed_by: None,
    };
    let Some(newest) = reader.replacement((revision, &files), start, application)? else {
        return Ok(None);
    };
    // The newest commit with these files moves with the head, and the one that brought them does not.
    let own = reader.own_commit(&newest, application)?;
    Ok(Some(own.map_or(newest, |commit| commit.revision)))
}
