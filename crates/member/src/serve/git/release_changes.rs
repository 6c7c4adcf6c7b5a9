//! Finds what changed in an application between two commits, for its history.

use super::searches::SearchCache;
use super::{Git, Reader};
use regraft_model::{Application, ApplicationName, Revision};
use std::collections::BTreeSet;

type Key = (ApplicationName, [Revision; 2]);
pub(super) type ReleaseChanges = SearchCache<Key, Vec<String>>;

impl Git {
    /// The objects that differ between two revisions, or the files if no object does.
    pub(in crate::serve) async fn release_changes(
        &self,
        application: &Application,
        revisions: [Revision; 2],
    ) -> Result<Vec<String>, String> {
        let key = (application.name.clone(), revisions);
        let application = application.clone();
        let search = move |reader: &Reader<'_>, (_, revisions): &Key| {
            compare(reader, &application, revisions)
        };
        self.release_changes.get_or_search(self, key, search).await
    }
}

fn compare(
    reader: &Reader<'_>,
    application: &Application,
    [before, after]: &[Revision; 2],
) -> Result<Vec<String>, String> {
    let (old_files, old) = reader.contents(before, application)?;
    let (new_files, new) = reader.contents(after, application)?;
    if let Some((old, new)) = old.zip(new).filter(|(old, new)| old != new) {
        return Ok(regraft_api::changed_objects(&old, &new));
    }
    let (old, new) = (&old_files.files, &new_files.files);
    let paths: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let changed = paths.into_iter().filter(|path| {
        old.get(*path).map(|file| &file.blob) != new.get(*path).map(|file| &file.blob)
    });
    Ok(changed.cloned().collect())
}
