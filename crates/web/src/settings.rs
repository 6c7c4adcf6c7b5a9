//! Who may sign in, and as what.

use regraft_model::time::Seconds;
use regraft_model::{Application, ClusterName, words};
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
    /// People with rights in a part of the fleet.
    pub teams: Vec<Team>,
}

/// People with a role in the targets that all three lists match. An absent list matches all, an empty one nothing, and a
/// name may end in `*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Team {
    /// Its name.
    pub name: String,
    /// Its members, by [`Person::id`].
    pub users: Vec<String>,
    /// Groups of the identity provider whose members belong to it.
    pub groups: Vec<String>,
    /// Their role there.
    pub role: Role,
    /// Whether they may read the logs of pods there.
    pub reads_logs: bool,
    /// Names of applications.
    pub applications: Option<Vec<String>>,
    /// Namespaces of applications.
    pub namespaces: Option<Vec<String>>,
    /// Names of clusters.
    pub clusters: Option<Vec<String>>,
}

impl Team {
    /// Whether a person belongs to it.
    #[must_use]
    pub fn has(&self, person: &Person) -> bool {
        self.users.iter().any(|user| user == person.id())
            || self
                .groups
                .iter()
                .any(|group| person.groups.contains(group))
    }

    /// Whether its role holds for an application in a cluster.
    #[must_use]
    pub fn covers(&self, application: &Application, cluster: &ClusterName) -> bool {
        let matches = |patterns: &Option<Vec<String>>, name: &str| {
            let fits = |pattern: &String| {
                pattern
                    .strip_suffix('*')
                    .map_or(pattern == name, |start| name.starts_with(start))
            };
            patterns
                .as_ref()
                .is_none_or(|patterns| patterns.iter().any(fits))
        };
        matches(&self.applications, application.name.as_str())
            && matches(&self.namespaces, &application.namespace)
            && matches(&self.clusters, cluster.as_str())
    }

    /// Whether its role holds in the whole fleet.
    #[must_use]
    pub fn covers_all(&self) -> bool {
        self.applications.is_none() && self.namespaces.is_none() && self.clusters.is_none()
    }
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
    /// The claim with a readable name for the audit. It gives no rights.
    pub display_claim: Option<String>,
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
        /// Only what their teams may.
        Team => "team",
        /// Reads.
        Viewer => "viewer",
        /// Approves, vetoes, rolls back, suspends, resumes and syncs.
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
    /// `oidc/USER`, if `name` also holds a display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// What they may do in the whole fleet.
    pub role: Role,
    /// Their groups at the identity provider, as far as a role or a team names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

impl Person {
    /// The name without a display name, which may change. Teams and sessions know the person by it.
    #[must_use]
    pub fn id(&self) -> &str {
        self.account.as_deref().unwrap_or(&self.name)
    }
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
            account: None,
            role: self.role,
            groups: Vec::new(),
        }
    }
}

impl Oidc {
    /// `None` if no rule names the user or one of the groups.
    pub(crate) fn person(
        &self,
        user: &str,
        display: Option<&str>,
        groups: &[String],
    ) -> Option<Person> {
        let rules = self.roles.iter().filter(|rule| {
            rule.users.iter().any(|it| it == user)
                || rule.groups.iter().any(|it| groups.contains(it))
        });
        let named = groups
            .iter()
            .filter(|group| self.roles.iter().any(|rule| rule.groups.contains(group)));
        let id = format!("oidc/{user}");
        let (name, account) = match display {
            Some(display) => (format!("{id} ({display})"), Some(id)),
            None => (id, None),
        };
        Some(Person {
            name,
            account,
            groups: named.cloned().collect(),
            role: rules.map(|rule| rule.role).max()?,
        })
    }
}
