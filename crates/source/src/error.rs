//! Why a source is not at hand, and the next action.

use regraft_model::sources::{FETCHING, NOT_ALLOWED, UNAVAILABLE};
use regraft_model::text::{one_line, truncate};
use regraft_model::{Location, Problem, Severity};
use regraft_repo::Failure;
use std::fmt::Display;

/// Bytes of a message: a server may have written parts of it.
const MAX_MESSAGE_BYTES: usize = 600;

/// The causes are text, because all builds that need a source share its failure.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("the download has not finished yet")]
    Fetching,
    #[error("regraft is not allowed to download it")]
    NotAllowed,
    #[error("{0}")]
    Unreachable(String),
    #[error("{0}")]
    RateLimited(String),
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Missing(String),
    #[error("{0}")]
    Invalid(String),
    #[error("`{0}` is not a Helm chart, and regraft reads no other OCI artifacts")]
    NotAChart(String),
    #[error("the index lists an unusable URL for version {version}: {why}")]
    UnusableEntry { version: String, why: String },
    #[error("{0}")]
    Unverified(String),
    #[error("{what} exceeds {} MiB", limit_bytes >> 20)]
    TooLarge { what: String, limit_bytes: u64 },
    #[error("the server sends {found} instead of {expected}")]
    Changed { expected: String, found: String },
    #[error("the local copy cannot be used: {0}")]
    Disk(String),
}

impl Error {
    /// The problem of the place that asks for a source.
    pub(crate) fn of(&self, source: impl Display, location: Location) -> Problem {
        let action = match self {
            Self::Fetching => "regraft continues by itself when the download ends",
            Self::NotAllowed => "add that URL to `sources` in regraft.yaml",
            Self::Unreachable(_) => {
                "check that this machine can reach the server (through the proxy, if one is set), and trusts the server's certificate"
            }
            Self::RateLimited(_) => {
                "wait for the rate limit to end, or add credentials under `sources` in regraft.yaml"
            }
            Self::Refused(_) => "check the URL, and its entry under `sources` in regraft.yaml",
            Self::Missing(_) | Self::Invalid(_) => {
                "correct the URL, name or version, and run `regraft lock --update`"
            }
            Self::NotAChart(_) => "publish the manifests as a chart, or keep them in Git",
            Self::UnusableEntry { .. } => {
                "ask the owner of the repository to correct its index, or choose another version"
            }
            Self::Unverified(_) => {
                "pin a signed tag or commit, or correct `verify` under `sources` in regraft.yaml"
            }
            Self::TooLarge { .. } => {
                "copy the files that you need into your own repository instead"
            }
            Self::Changed { .. } => {
                "find out who changed the pinned content; `regraft lock --update` accepts the new content"
            }
            Self::Disk(_) => "check the free space and the permissions of the folder",
        };
        let reason = match self {
            Self::Fetching => FETCHING,
            Self::NotAllowed => NOT_ALLOWED,
            _ => UNAVAILABLE,
        };
        problem(location, reason, &format!("{source}: {self}"), action)
    }
}

impl From<regraft_repo::Error> for Error {
    fn from(error: regraft_repo::Error) -> Self {
        use regraft_repo::Error as Git;
        match &error {
            Git::Remote { source, .. } => match source {
                Failure::Authentication(_)
                | Failure::HostKeyUnknown { .. }
                | Failure::HostKeyMismatch { .. } => Self::Refused(source.to_string()),
                Failure::NotFound(_) => Self::Missing(source.to_string()),
                Failure::Local(why) => Self::Disk(why.clone()),
                _ => Self::Unreachable(source.to_string()),
            },
            Git::RevisionMissing { revision, .. } => {
                Self::Missing(format!("the repository has no commit {revision}"))
            }
            Git::Configuration { field, problem, .. } => {
                Self::Refused(format!("`{field}`: {problem}"))
            }
            Git::Unverified { .. } => Self::Unverified(error.to_string()),
            Git::Credentials { source, .. } => Self::Refused(format!("{error}: {source}")),
            _ => Self::Disk(error.chain()),
        }
    }
}

pub(crate) fn problem(location: Location, reason: &str, message: &str, action: &str) -> Problem {
    Problem {
        location,
        severity: Severity::Error,
        reason: reason.to_owned(),
        message: truncate(&one_line(message), MAX_MESSAGE_BYTES),
        action: action.to_owned(),
    }
}

/// A file cannot be read.
pub(crate) fn unreadable(file: &str, why: impl Display) -> Problem {
    let location = Location {
        file: file.to_owned(),
        ..Location::default()
    };
    Error::Disk(why.to_string()).of("cannot be read", location)
}
