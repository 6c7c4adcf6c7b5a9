//! Why a sign-in at the provider failed, in words for the person and for the log.

use crate::attempts;
use crate::refusal::Refusal;
use regraft_api::ProblemDocument;
use regraft_model::text::{one_line, printable, quoted, truncate};
use regraft_model::words;

/// Longest detail in the log: a stranger may have written it.
const WHY_BYTES_MAX: usize = 500;

words! {
    /// The word travels in a URL, so a page shows only the fixed text that belongs to it.
    pub(crate) enum Failure {
        NotConfigured => "NotConfigured",
        TooManyAttempts => "TooManyAttempts",
        SignInExpired => "SignInExpired",
        Denied => "Denied",
        ProviderFailed => "ProviderFailed",
        BadIdToken => "BadIdToken",
        EmailUnverified => "EmailUnverified",
        NoRole => "NoRole",
        GroupOverage => "GroupOverage",
        Unavailable => "Unavailable",
    }
}

/// A failure, with its details for the log.
#[derive(Clone, Debug)]
pub(crate) struct Failed {
    pub(super) failure: Failure,
    pub(super) why: String,
}

impl Failure {
    pub(crate) fn named(word: &str) -> Self {
        let found = Self::ALL.iter().find(|it| it.as_str() == word);
        found.copied().unwrap_or(Self::Unavailable)
    }

    pub(crate) fn problem(self) -> ProblemDocument {
        let (message, action) = match self {
            Self::TooManyAttempts => return attempts::too_many().problem,
            Self::NotConfigured => (
                "this member has no identity provider",
                "sign in another way, or configure `dashboard.oidc`",
            ),
            Self::SignInExpired => (
                "the sign-in took too long, or began in another browser or at another address",
                "sign in again, at the address in `dashboard.url`",
            ),
            Self::Denied => (
                "the identity provider refused the sign-in",
                "ask an administrator to look up the reason in the member's log, and to correct `dashboard.oidc.scopes` or your access at the provider",
            ),
            Self::ProviderFailed => (
                "the identity provider cannot be reached, or rejects regraft's requests",
                "try again; if it keeps failing, look up the reason in the member's log, and check `dashboard.oidc`",
            ),
            Self::BadIdToken => (
                "regraft cannot accept the identity provider's answer",
                "look up the reason in the member's log, and check `dashboard.oidc`",
            ),
            Self::EmailUnverified => (
                "the identity provider has not verified your e-mail address",
                "verify it there; if the provider never sends `email_verified`, set `dashboard.oidc.usernameClaim` and `displayClaim`: see docs/integrate/sign-in.md",
            ),
            Self::NoRole => (
                "you signed in at the identity provider, but you have no role in regraft",
                "ask an administrator to add you or your group to `dashboard.oidc.roles`",
            ),
            Self::GroupOverage => (
                "you are in too many groups, so the identity provider sent none of them",
                "ask an administrator to send only the application's groups, or to use app roles with `groupsClaim: roles`",
            ),
            Self::Unavailable => (
                "the member could not finish the sign-in",
                "try again; the member's log says more",
            ),
        };
        ProblemDocument {
            reason: self.to_string(),
            message: message.to_owned(),
            action: action.to_owned(),
        }
    }

    pub(super) fn because(self, why: impl std::fmt::Display) -> Failed {
        Failed {
            failure: self,
            why: truncate(&printable(&one_line(&why.to_string())), WHY_BYTES_MAX),
        }
    }

    /// An endpoint's `error` and `error_description` (RFC 6749, sections 4.1.2.1 and 5.2).
    pub(super) fn answered(self, endpoint: &str, error: &str, description: Option<&str>) -> Failed {
        let error = quoted(error);
        let description =
            description.map_or_else(String::new, |text| format!(": {}", quoted(text)));
        self.because(format!(
            "the {endpoint} endpoint answers `{error}`{description}"
        ))
    }
}

impl Failed {
    /// A failed call. The error itself names only the server.
    pub(super) fn at_endpoint(endpoint: &str, error: &regraft_outbound::Error) -> Self {
        Failure::ProviderFailed.because(format!("the {endpoint} endpoint failed: {error}"))
    }
}

impl From<Refusal> for Failed {
    fn from(refusal: Refusal) -> Self {
        Failure::Unavailable.because(refusal.problem.message)
    }
}
