//! What can go wrong with a repository: a stable word, one next action, never a secret.

use regraft_model::git::HistoryError;
use regraft_model::{RepositoryName, Revision};
use std::fmt::Write as _;
use std::path::PathBuf;

/// Forges take a personal token only as a password.
pub(crate) const BEARER_REFUSED: &str = "the server refuses the token";

/// The likely cause if a server behind a proxy is out of reach.
const PROXY_UNUSED: &str = "a proxy is set, but regraft cannot use one for Git over `http://`";

/// libgit2 names the host that it cannot reach, but not that this is the proxy.
const PROXY_USED: &str = "regraft connects through the proxy in `HTTPS_PROXY`";

/// The proxy has answered 407, so the repository's credentials are not the cause.
pub(crate) const PROXY_REFUSES: &str = "the proxy requires a valid user name and password";

/// An operation that failed, with its subject.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum Error {
    #[error("`{field}` of repository {repository} cannot be used: {problem}")]
    Configuration {
        repository: RepositoryName,
        field: &'static str,
        problem: String,
    },
    #[error("cannot read the secret in {place}")]
    Credentials {
        place: String,
        source: std::io::Error,
    },
    #[error("cannot get a token: {why}")]
    NoToken { why: String },
    #[error("cannot {operation} repository {repository}")]
    Remote {
        repository: RepositoryName,
        operation: Operation,
        source: Failure,
    },
    #[error("repository {repository} has no branch `{branch}`")]
    BranchMissing {
        repository: RepositoryName,
        branch: String,
    },
    #[error("revision {revision} is not in repository {repository}")]
    RevisionMissing {
        repository: RepositoryName,
        revision: Revision,
    },
    #[error("there is no folder `{path}` at {}", revision.short())]
    PathMissing { revision: Revision, path: String },
    #[error("`{path}` is {what} at {}, not a folder", revision.short())]
    NotAFolder {
        revision: Revision,
        path: String,
        what: &'static str,
    },
    #[error("{what} exceeds the limit of {limit}")]
    TooLarge { what: String, limit: String },
    #[error("the local clone {} cannot be used", folder.display())]
    Folder {
        folder: PathBuf,
        source: std::io::Error,
    },
    #[error("the local clone {} is damaged: {detail}", folder.display())]
    Corrupt { folder: PathBuf, detail: String },
    #[error("cannot read {}", path.display())]
    WorkingCopy {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("the edit of `{path}` conflicts with the parent commit: {problem}")]
    Edit { path: String, problem: String },
    #[error("invalid commit request: {problem}")]
    Request { problem: String },
    #[error("branch `{branch}` already exists, and contains none of this repair's commits")]
    BranchTaken { branch: String },
    #[error("{subject} is not verified: {problem}")]
    Unverified { subject: String, problem: String },
    #[error("cannot sign the commit: {problem}")]
    Signing { problem: String },
    #[error(
        "the push of {revision} was sent, but the server did not respond, so its outcome is unknown"
    )]
    OutcomeUnknown { revision: Revision, source: Failure },
}

/// What is said of a folder that its own user alone may open.
pub(crate) const OTHER_OWNER: &str = "belongs to the user with the id";

/// What was being done with the remote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Asking for its branches.
    List,
    /// Fetching.
    Fetch,
    /// Pushing.
    Push,
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::List => "list",
            Self::Fetch => "fetch",
            Self::Push => "push to",
        })
    }
}

/// How a remote failed us. The text is the remote's or libgit2's, without secrets.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum Failure {
    #[error("authentication failed: {0}")]
    Authentication(String),
    #[error("host key of {host} is not in known_hosts: the server presented {offered}{known}")]
    HostKeyUnknown {
        host: String,
        offered: String,
        known: String,
    },
    #[error("host key of {host} does not match known_hosts: the server presented {offered}")]
    HostKeyMismatch { host: String, offered: String },
    #[error("the server's certificate is not trusted: {0}")]
    Certificate(String),
    #[error("not found: {0}")]
    NotFound(String),
    #[error("no usable response: {0}")]
    Unreachable(String),
    #[error("no progress for {0}s")]
    Timeout(u64),
    #[error("rejected by the server: {0}")]
    Rejected(String),
    #[error("too many Git operations on this repository are already hanging ({0})")]
    Busy(usize),
    #[error("the local clone failed: {0}")]
    Local(String),
    /// Its hashes or its references have a format that libgit2 cannot read.
    #[error("regraft does not support its format: {0}")]
    UnsupportedFormat(String),
}

impl Error {
    /// A stable word for programs.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Configuration { .. } => "ConfigurationInvalid",
            Self::Credentials { .. } => "CredentialsUnreadable",
            Self::NoToken { .. } => "NoToken",
            Self::Remote { source, .. } => source.reason(),
            Self::BranchMissing { .. } => "BranchMissing",
            Self::RevisionMissing { .. } => "RevisionMissing",
            Self::PathMissing { .. } => "PathMissing",
            Self::NotAFolder { .. } => "NotAFolder",
            Self::TooLarge { .. } => "TooLarge",
            Self::Folder { .. } => "FolderUnusable",
            Self::Corrupt { .. } => "Corrupt",
            Self::WorkingCopy { .. } => "Unreadable",
            Self::Edit { .. } => "EditConflict",
            Self::Request { .. } => "RequestInvalid",
            Self::BranchTaken { .. } => "BranchTaken",
            Self::Unverified { .. } => "Unverified",
            Self::Signing { .. } => "SigningFailed",
            Self::OutcomeUnknown { .. } => "OutcomeUnknown",
        }
    }

    /// Whether the server refused the credentials.
    pub fn is_refused_login(&self) -> bool {
        matches!(
            self,
            Self::Remote {
                source: Failure::Authentication(_),
                ..
            }
        )
    }

    /// The one thing a person should do next.
    pub fn next_action(&self) -> &'static str {
        match self {
            Self::Configuration { .. } => "Correct the field in the member's configuration.",
            Self::Credentials { .. } => {
                "Put the secret into that file or variable, on one line, and make sure that the member can read it."
            }
            Self::Remote { source, .. } | Self::OutcomeUnknown { source, .. } => {
                source.next_action()
            }
            Self::NoToken { .. } => {
                "Check `credentials.githubApp`, the App's installation and this machine's clock."
            }
            Self::BranchMissing { .. } => {
                "Create the branch, or correct `branch` in the member's configuration."
            }
            Self::RevisionMissing { .. } => {
                "Check whether the branch's history was rewritten, or this URL leads to a stale mirror."
            }
            Self::PathMissing { .. } | Self::NotAFolder { .. } => {
                "Correct the Application's path, or add the folder."
            }
            Self::TooLarge { .. } => {
                "If there are too many files or they are too large, move some files out of the application's folder."
            }
            Self::Folder { .. } => "Check the free space and the permissions of the data folder.",
            Self::Corrupt { .. } => {
                "No action is needed; regraft clones the repository again at the next fetch."
            }
            Self::WorkingCopy { .. } => "Correct the path, or the permissions of the file.",
            Self::Edit { .. } | Self::Request { .. } => {
                "No action is needed; regraft plans the repair again."
            }
            Self::BranchTaken { .. } => "Delete or rename the branch on the remote.",
            Self::Unverified { .. } => {
                "Review the commit, then sign it or a later commit with a key in `verify.keyFiles`."
            }
            Self::Signing { .. } => "Correct `sign` in the member's configuration.",
        }
    }

    /// Reason word and the whole chain of causes, as logs and people see it.
    pub fn chain(&self) -> String {
        let mut text = format!("{}: {self}", self.reason());
        let mut source = std::error::Error::source(self);
        while let Some(cause) = source {
            // Writing to a String cannot fail.
            let _ = write!(text, ": {cause}");
            source = cause.source();
        }
        text
    }

    /// As the reader of a history hears it.
    pub(crate) fn into_history(self) -> HistoryError {
        HistoryError::Unreadable(self.chain())
    }
}

impl Failure {
    /// Adds that the connection went past the proxy, unless the server answered.
    pub(crate) fn with_unused_proxy(self) -> Self {
        let is_unconnected = |text: &str| {
            text.contains("failed to connect") || text.contains("failed to resolve address")
        };
        match &self {
            Self::Timeout(_) => Self::Unreachable(format!("{self}; {PROXY_UNUSED}")),
            Self::Unreachable(text) if is_unconnected(text) => {
                Self::Unreachable(format!("{text}; {PROXY_UNUSED}"))
            }
            _ => self,
        }
    }

    /// Adds that a proxy is on the way, if no usable answer came.
    pub(crate) fn with_used_proxy(self) -> Self {
        match self {
            Self::Unreachable(text) => Self::Unreachable(format!("{text}; {PROXY_USED}")),
            other => other,
        }
    }

    fn reason(&self) -> &'static str {
        match self {
            Self::Authentication(_) => "AuthenticationFailed",
            Self::HostKeyUnknown { .. } => "HostKeyUnknown",
            Self::HostKeyMismatch { .. } => "HostKeyMismatch",
            Self::Certificate(_) => "CertificateRefused",
            Self::NotFound(_) => "RepositoryNotFound",
            Self::Unreachable(_) => "Unreachable",
            Self::Timeout(_) => "Timeout",
            Self::Rejected(_) => "Rejected",
            Self::Busy(_) => "Busy",
            Self::Local(_) => "LocalCloneFailed",
            Self::UnsupportedFormat(_) => "UnsupportedFormat",
        }
    }

    fn next_action(&self) -> &'static str {
        match self {
            Self::UnsupportedFormat(_) => {
                "Use a repository created with `git init --object-format=sha1` (with Git 2.45 or later, also `--ref-format=files`)."
            }
            Self::Authentication(text) if text == BEARER_REFUSED => {
                "For a GitHub, GitLab or Bitbucket token, use `passwordFile` instead of `tokenFile` (in the chart, `type: password`)."
            }
            Self::Authentication(_) => {
                "Check that the repository's credentials are valid, and have permission to read and push."
            }
            Self::HostKeyUnknown { .. } => {
                "Verify that the presented key is the server's real key, then add it to known_hosts (ssh-keyscan -t TYPE -p PORT HOST)."
            }
            Self::HostKeyMismatch { .. } => {
                "Find out why the host key changed before you replace it in known_hosts."
            }
            Self::Certificate(_) => {
                "Check the server's certificate, or set `credentials.caFile` to its CA."
            }
            Self::NotFound(_) => {
                "Check the URL, and that the credentials have access to the repository."
            }
            Self::Unreachable(text) if text.contains(OTHER_OWNER) => {
                "Run the member as the user that owns the repository, or make the member's user the owner of the repository (`chown -R`)."
            }
            Self::Unreachable(text) if text.contains(PROXY_UNUSED) => {
                "Use the repository's `https://` URL. If the server needs no proxy, check that it is up, and add it to `NO_PROXY`."
            }
            Self::Unreachable(text) if text.contains(PROXY_REFUSES) => {
                "Set `HTTPS_PROXY` to `http://USER:PASSWORD@HOST:PORT`."
            }
            Self::Unreachable(text) if text.contains(PROXY_USED) => {
                "Check that the proxy and the server are up. If the server needs no proxy, add it to `NO_PROXY`."
            }
            Self::Unreachable(_) | Self::Timeout(_) => {
                "Check that the server is up and can be reached from the member."
            }
            Self::Rejected(_) => {
                "Allow regraft's Git user to push to the branch, or use `propose` mode."
            }
            Self::Busy(_) => {
                "Check that the server responds; restart the member if the problem persists."
            }
            Self::Local(_) => "Check the free space and the permissions of the data folder.",
        }
    }
}
