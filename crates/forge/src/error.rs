//! Why a call to a forge failed, and what a person does about it.

use crate::Kind;
use regraft_model::time::Timestamp;
use regraft_outbound::Error as Http;
use std::time::Duration;

/// Pause after a rate limit that names none, as GitHub asks.
const UNNAMED_PAUSE_MS: i64 = 60_000;
/// No limit lasts longer than an hour. A longer pause comes from a wrong clock.
const PAUSE_MS: (i64, i64) = (1000, 3_600_000);

/// A failed call. No text holds the token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The file or the variable with the token cannot be read.
    #[error("{0}")]
    Token(String),
    /// No usable answer came.
    #[error("cannot {action}")]
    Call {
        /// What regraft tried: `open a pull request`.
        action: &'static str,
        /// Why.
        #[source]
        source: Http,
    },
    /// The forge said no.
    #[error(
        "cannot {action}: the Git host responded with {status}{}",
        regraft_api::after_colon(said)
    )]
    Refused {
        /// What regraft tried.
        action: &'static str,
        /// The HTTP status.
        status: u16,
        /// The forge's words; may be empty.
        said: String,
    },
    /// The token has used up a rate limit.
    #[error("the token has reached the Git host's rate limit")]
    Limited {
        /// `Retry-After`.
        after: Option<Duration>,
        /// When the limit begins anew.
        reset: Option<Timestamp>,
    },
    /// A list does not end within its bound.
    #[error("cannot {action}: the list has more than {pages} pages")]
    TooLong {
        /// What regraft tried.
        action: &'static str,
        /// The bound.
        pages: u32,
    },
}

/// The setting that gives a forge its token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential {
    /// `forge.tokenFile` or `forge.tokenEnv`.
    ForgeToken,
    /// The password or token in the repository's `credentials`.
    RepositorySecret,
    /// `credentials.githubApp`.
    GitHubApp,
}

impl Error {
    /// The HTTP status of a refusal.
    #[must_use]
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { status, .. } => Some(*status),
            _ => None,
        }
    }

    /// Whether the forge objects to this one request, and would do so again.
    #[must_use]
    pub fn is_objection(&self) -> bool {
        matches!(self.status(), Some(400 | 403 | 404 | 422))
    }

    /// Until when the forge wants no call with this token.
    #[must_use]
    pub fn silence_until(&self, now: Timestamp) -> Option<Timestamp> {
        let Self::Limited { after, reset } = self else {
            return None;
        };
        let after = after.map(|it| i64::try_from(it.as_millis()).unwrap_or(i64::MAX));
        let pause_ms = after.or(reset.map(|it| it.millis_since(now)));
        let pause_ms = pause_ms.unwrap_or(UNNAMED_PAUSE_MS);
        Some(Timestamp(now.0 + pause_ms.clamp(PAUSE_MS.0, PAUSE_MS.1)))
    }

    /// The one next action, for the credential in use.
    #[must_use]
    pub fn next_action_with(&self, kind: Kind, credential: Credential) -> &'static str {
        use Credential::{GitHubApp, RepositorySecret};
        match (credential, self) {
            (RepositorySecret, Self::Token(_)) => {
                "correct the password or token in the repository's `credentials`"
            }
            (RepositorySecret, Self::Refused { status: 401, .. }) => {
                "the token is wrong or has expired: renew it in the repository's `credentials`, or set a separate API token with `forge.tokenFile`"
            }
            (GitHubApp, Self::Token(_)) => {
                "check `credentials.githubApp`, `credentials.caFile`, the App's installation and this machine's clock"
            }
            (GitHubApp, Self::Limited { .. }) => {
                "regraft waits for the limit to end; if this happens often, give regraft a GitHub App of its own"
            }
            (GitHubApp, Self::Refused { status: 401, .. }) => {
                "check that the App is still installed, and that `forge.url` and `githubApp.apiUrl` point to the same API; regraft renews the App's token"
            }
            (GitHubApp, Self::Refused { status: 403, .. }) => {
                "let the App write contents, pull requests and commit statuses, and accept these permissions in its installation"
            }
            (GitHubApp, Self::Refused { status: 404, .. }) => {
                "check `forge.project`, that `forge.url` is the address of the API, and that the App is installed for this repository"
            }
            _ => self.next_action(kind),
        }
    }

    /// The one next action, for a [`Credential::ForgeToken`].
    #[must_use]
    pub fn next_action(&self, kind: Kind) -> &'static str {
        match self {
            Self::Token(_) => "correct `forge.tokenFile` or `forge.tokenEnv`",
            Self::Limited { .. } => {
                "regraft waits for the limit to end; if this happens often, give regraft a token of its own"
            }
            Self::TooLong { .. } => "close that pull request, or delete some of its comments",
            Self::Call { source, .. } => match source {
                Http::Unreadable { .. } => {
                    "check `forge.url`: it must be the root of the API, and not behind a sign-in page"
                }
                Http::Authority { .. } => "correct `forge.caFile`",
                Http::Unsendable { .. } => "remove line breaks and other text from the token",
                _ => {
                    "check that the Git host is up, and `forge.url` and `forge.caFile`; regraft retries"
                }
            },
            Self::Refused { status, .. } => match (status, kind) {
                (300..=399, _) => {
                    "regraft does not follow redirects: if the project has moved, correct `forge.url` or `forge.project`"
                }
                (401, _) => {
                    "the token is wrong or has expired: put a new one into `forge.tokenFile` or `forge.tokenEnv`"
                }
                (403, Kind::GitHub) => {
                    "let the token read contents, and write pull requests and commit statuses"
                }
                (403, Kind::GitLab) => {
                    "give the token the scope `api`, and give its user a role that may merge into the tracked branch"
                }
                (403, _) => {
                    "give the token the scopes `write:repository`, `write:issue` and `read:user`, and give its user write access to the repository"
                }
                (404, _) => {
                    "check `forge.kind` and `forge.project`, that `forge.url` is the address of the API, and that the token's user can see the project"
                }
                (500.., _) => "check that the Git host is up; regraft retries",
                _ => "read the Git host's error; regraft retries",
            },
        }
    }
}
