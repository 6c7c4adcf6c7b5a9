//! The files of one commit.

use regraft_build::{Entry, Failure, Files, Found};
use regraft_model::source::links::{Lead, Lost};
use regraft_repo::Tree;

/// One revision as a build sees it.
pub struct Revision<'a>(pub Tree<'a>);

impl Files for Revision<'_> {
    fn find(&self, path: &str) -> Result<Found, Failure> {
        // Git reports such a path as it reports a damaged clone.
        if path.split('/').any(|part| part == "..") {
            return Ok(Found::Lost(Lost::Outside.to_string()));
        }
        let path = if path == "." { "" } else { path };
        Ok(match self.0.lead(path)? {
            Lead::File(at) => Found::File {
                digest: self.0.id(&at)?,
                at,
            },
            Lead::Folder(at) if at.is_empty() => Found::Folder { at: ".".to_owned() },
            Lead::Folder(at) => Found::Folder { at },
            Lead::Nowhere(Lost::Nothing(_)) => Found::Nothing,
            Lead::Nowhere(lost) => Found::Lost(lost.to_string()),
        })
    }

    fn read(&self, at: &str) -> Result<Vec<u8>, Failure> {
        Ok(self.0.bytes(at)?)
    }

    fn list(&self, at: &str) -> Result<Vec<Entry>, Failure> {
        let names = self.0.names(if at == "." { "" } else { at })?.into_iter();
        let entries = names.map(|(name, is_folder)| Entry { name, is_folder });
        Ok(entries.collect())
    }
}
