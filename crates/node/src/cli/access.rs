//! The credentials with which commands download charts and other repositories.

use super::complain;
use regraft_config::Purpose;
use regraft_source::Access;
use std::path::Path;

/// The `sources` of a configuration. Most builds need none, so a broken file only gives warnings.
pub(super) fn source_access(config: Option<&Path>) -> Vec<Access> {
    let access = config.map_or(Ok(Vec::new()), regraft_config::read_access);
    access.unwrap_or_else(|problems| {
        for problem in problems {
            complain(&format!("warning: {problem}\n"));
        }
        Vec::new()
    })
}

/// The same, with the credentials for Git where `sources` has no entry. An application may run a tag of its own repository.
pub(super) fn import_access(config: Option<&Path>) -> Vec<Access> {
    let sources = source_access(config);
    let member = config.and_then(|path| regraft_config::read(path, Purpose::Ask).ok());
    let mut git = member.map(|member| member.git_access()).unwrap_or_default();
    git.retain(|entry| {
        !sources
            .iter()
            .any(|source| entry.url.starts_with(&source.url))
    });
    [git, sources].concat()
}
