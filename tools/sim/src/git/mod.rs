//! A fake remote: commits as trees of files, one tracked branch, compare-and-swap on its tip.

mod built;
mod given;
mod remote;
mod source;
mod store;

pub(crate) use built::BASE;
pub(crate) use given::is_sound;
pub(crate) use remote::{Landing, Push, Remote};
pub(crate) use source::entries;
pub(crate) use store::{Author, StoredCommit, Tree};

/// Name of the one repository.
pub(crate) const REPOSITORY: &str = "fleet";
/// Its tracked branch.
pub(crate) const BRANCH: &str = "main";
