//! Charts and Git repositories that an application reads besides the tracked repository.

use crate::id::ApplicationName;
use crate::problem::Problem;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Folder of the lock files, which pin the sources of each application.
pub const LOCKS_FOLDER: &str = ".regraft/locks";
/// Name of the source that holds an application's `path`.
pub const MAIN: &str = "source";
/// Reason of a problem: the download of a source has not ended yet.
pub const FETCHING: &str = "Fetching";
/// Reason of a problem: the download of a source failed.
pub const UNAVAILABLE: &str = "SourceUnavailable";
/// Reason of a problem: no entry of `sources` covers the source of another tool's application.
pub const NOT_ALLOWED: &str = "SourceNotAllowed";

/// The sources of one application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Sources {
    /// By name. A build finds each in the folder that [`mount_point`] names.
    pub named: BTreeMap<String, Source>,
    /// Whether a build reads submodules.
    pub submodules: bool,
}

/// A chart or a Git repository, as a person asks for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Source {
    /// A chart of an OCI or HTTP repository.
    Chart {
        /// The repository.
        url: String,
        /// The chart.
        name: String,
        /// A version or a range; in a registry also a tag or a digest.
        version: String,
    },
    /// A Git repository.
    Git {
        /// The repository.
        url: String,
        /// The commit to read.
        at: GitRef,
    },
}

/// Selects a commit of a repository.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum GitRef {
    /// The tip of the default branch.
    Head,
    /// The tip of a branch.
    Branch(String),
    /// A tag.
    Tag(String),
    /// A tag, or else a branch, of this name.
    Name(String),
    /// The highest tag in a range of versions.
    Semver(String),
    /// A full commit id.
    Commit(String),
}

impl Sources {
    /// The charts that it names with an exact version.
    pub fn charts(&self) -> impl Iterator<Item = crate::version::Version> {
        self.named.values().filter_map(|source| match source {
            Source::Chart { name, version, .. } => crate::version::Version::of_chart(name, version),
            Source::Git { .. } => None,
        })
    }

    /// Whether the application reads only the files of the tracked repository.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Chart { url, name, version } => write!(f, "chart {name} {version} of {url}"),
            Self::Git { url, at } => write!(f, "{at} of {url}"),
        }
    }
}

/// Lock files hold this text.
impl fmt::Display for GitRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Head => f.write_str("HEAD"),
            Self::Branch(name) => write!(f, "branch {name}"),
            Self::Tag(name) => write!(f, "tag {name}"),
            Self::Name(name) => write!(f, "ref {name}"),
            Self::Semver(range) => write!(f, "semver {range}"),
            Self::Commit(id) => write!(f, "commit {id}"),
        }
    }
}

/// The folder in which a build finds a source, from the root of the repository.
#[must_use]
pub fn mount_point(name: &str) -> String {
    format!("${name}")
}

/// The lock file of an application, from the root of the repository.
#[must_use]
pub fn lock_file(application: &ApplicationName) -> String {
    format!("{LOCKS_FOLDER}/{application}.lock")
}

/// Whether a build failed because this machine lacks a source. Such a failure says nothing about the commit.
#[must_use]
pub fn is_unavailable(problem: &Problem) -> bool {
    [FETCHING, UNAVAILABLE].contains(&problem.reason.as_str())
}

#[doc(hidden)]
pub use crate::released::is_fetching;

/// Whether a text is a full commit id.
#[must_use]
pub fn is_commit_id(text: &str) -> bool {
    text.len() == 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether a text can name a chart or a source. The name becomes part of paths and URLs.
#[must_use]
pub fn is_plain_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    text.starts_with(|c: char| c.is_ascii_alphanumeric()) && text.chars().all(is_plain)
}

/// Whether a URL holds a password or a token before its host. No message may repeat such a URL.
#[must_use]
pub fn has_secret(url: &str) -> bool {
    let (scheme, rest) = url.split_once("://").unwrap_or(("ssh", url));
    let authority = rest.split('/').next().unwrap_or(rest);
    let user = authority.rsplit_once('@');
    user.is_some_and(|(user, _)| scheme != "ssh" || user.contains(':'))
}
