//! Finds the commit that changed an application, among those of all teams.

use super::searches::SearchCache;
use super::{Git, Reader};
use regraft_api::CommitDocument;
use regraft_model::{Application, ApplicationName, Revision};

type Key = (ApplicationName, Revision);
pub(super) type OwnCommits = SearchCache<Key, Option<CommitDocument>>;

impl Git {
    /// The commit that gave an application its inputs at a revision.
    pub(in crate::serve) async fn own_commit(
        &self,
        application: &Application,
        at: &Revision,
    ) -> Result<Option<CommitDocument>, String> {
        let key = (application.name.clone(), at.clone());
        let application = application.clone();
        let search = move |reader: &Reader<'_>, (_, at): &Key| {
            Ok(reader
                .own_commit(at, &application)?
                .map(CommitDocument::from))
        };
        self.own_commits.get_or_search(self, key, search).await
    }
}
