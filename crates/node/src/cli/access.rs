//! The credentials with which commands download charts and other repositories.

use super::complain;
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
