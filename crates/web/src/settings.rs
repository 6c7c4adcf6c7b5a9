//! Who may sign in, and as what.

use regraft_model::time::Seconds;
use regraft_model::words;
use schemars::JsonSchema;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use url::Url;

/// Shortest token: 16 random bytes as hex.
pub const TOKEN_CHARS_MIN: usize = 32;

/// Reads a secret anew at each use, or says why it cannot.
pub type SecretLoader = Arc<dyn Fn() -> Result<SecretString, String> + Send + Sync>;

/// The settings of one member's dashboard.
#[derive(Clone)]
pub struct Settings {
    /// Where the member listens.
    pub listen: SocketAddr,
    /// Where browsers reach it.
    pub url: Option<Url>,
    /// How long a session lasts.
    pub session_duration: Seconds,
    /// For the sign-in form, and for programs.
    pub tokens: Vec<Token>,
    /// The identity provider; it needs `url`.
    pub oidc: Option<Oidc>,
}

/// A secret that stands for a person or a program.
#[derive(Clone)]
pub struct Token {
    /// The audit says `token/NAME`.
    pub name: String,
    /// What its holder may do.
    pub role: Role,
    /// The secret.
    pub secret: SecretLoader,
}

/// An OpenID Connect provider.
#[derive(Clone)]
pub struct Oidc {
    /// Its discovery document lies below this URL.
    pub issuer: Url,
    /// The dashboard's name there.
    pub client_id: String,
    /// Absent for a public client.
    pub client_secret: Option<SecretLoader>,
    /// Authorities that alone may sign its certificate.
    pub ca: Option<PathBuf>,
    /// Besides `openid`.
    pub scopes: Vec<String>,
    /// The claim that names a person.
    pub username_claim: String,
    /// The claim that lists a person's groups.
    pub groups_claim: String,
    /// A person has the highest role whose rule names them.
    pub roles: Vec<RoleRule>,
}

/// Who has one role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleRule {
    /// The role.
    pub role: Role,
    /// Members of these groups.
    pub groups: Vec<String>,
    /// People with these names.
    pub users: Vec<String>,
}

words! {
    /// The roles of client certificates. Each may do what those before it may.
    pub enum Role {
        /// Reads.
        Viewer => "viewer",
        /// Approves, vetoes, suspends, resumes and syncs.
        Operator => "operator",
        /// In the dashboard, no more than an operator.
        Admin => "admin",
    }
}

/// Somebody who is identified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Person {
    /// As the audit says it: `oidc/ada@example.com`.
    pub name: String,
    /// What they may do.
    pub role: Role,
}

impl Settings {
    /// Whether visitors on this machine may look without an identity: nothing says that others can reach the dashboard.
    #[must_use]
    pub fn is_open_on_loopback(&self) -> bool {
        self.tokens.is_empty()
            && self.oidc.is_none()
            && self.listen.ip().is_loopback()
            && self.url.iter().all(regraft_outbound::is_loopback)
    }
}

impl Token {
    pub(crate) fn person(&self) -> Person {
        Person {
            name: format!("token/{}", self.name),
            role: self.role,
        }
    }
}

impl Oidc {
    /// `None` if no rule names the user or one of the groups.
    pub(crate) fn person(&self, user: &str, groups: &[String]) -> Option<Person> {
        let rules = self.roles.iter().filter(|rule| {
            rule.users.iter().any(|it| it == user)
                || rule.groups.iter().any(|it| groups.contains(it))
        });
        Some(Person {
            name: format!("oidc/{user}"),
            role: rules.map(|rule| rule.role).max()?,
        })
    }
}
