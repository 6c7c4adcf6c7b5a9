//! The dashboard: its address for people, and who may sign in.

use super::check::Check;
use super::parse::location;
use regraft_model::id::IncidentId;
use regraft_model::problem::{Problem, Severity};
use regraft_model::time::Seconds;
use regraft_outbound::is_loopback;
use regraft_repo::SecretSource;
use regraft_web::{Role, RoleRule, TOKEN_CHARS_MIN};
use secrecy::ExposeSecret as _;
use serde::Deserialize;
use serde_saphyr::Spanned;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use url::Url;

/// A working day, or a night on call.
const SESSION_DEFAULT: Seconds = Seconds(12 * 3600);
/// A person who has left keeps a session this long at most.
const SESSION_MAX: Seconds = Seconds(30 * 24 * 3600);
/// Each request with a token reads all of them.
const TOKENS_MAX: usize = 100;
const SCOPES_DEFAULT: [&str; 2] = ["email", "profile"];

/// `dashboard`, as it is written.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Written {
    url: Option<Spanned<String>>,
    session_duration: Option<Spanned<Seconds>>,
    #[serde(default)]
    tokens: Vec<WrittenToken>,
    oidc: Option<WrittenOidc>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct WrittenToken {
    name: Spanned<String>,
    role: Role,
    token_file: Option<Spanned<String>>,
    token_env: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct WrittenOidc {
    issuer: Spanned<String>,
    client_id: Spanned<String>,
    client_secret_file: Option<Spanned<String>>,
    client_secret_env: Option<Spanned<String>>,
    ca_file: Option<Spanned<String>>,
    scopes: Option<Vec<String>>,
    username_claim: Option<String>,
    groups_claim: Option<String>,
    roles: WrittenRoles,
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WrittenRoles {
    viewer: WrittenRule,
    operator: WrittenRule,
    admin: WrittenRule,
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WrittenRule {
    groups: Vec<String>,
    users: Vec<String>,
}

/// The valid settings of the dashboard.
#[derive(Clone, Debug, Default)]
pub struct Dashboard {
    /// Where people's browsers reach it.
    pub url: Option<Url>,
    /// How long a sign-in lasts.
    pub session_duration: Seconds,
    /// Static tokens that sign in.
    pub tokens: Vec<Token>,
    /// The provider for single sign-on.
    pub oidc: Option<Oidc>,
}

/// As [`regraft_web::Token`], with the place of its secret.
#[derive(Clone, Debug)]
pub struct Token {
    /// The name in the audit log.
    pub name: String,
    /// What its holder may do.
    pub role: Role,
    /// The place of the token.
    pub secret: SecretSource,
}

/// As [`regraft_web::Oidc`], with the place of its secret.
#[derive(Clone, Debug)]
pub struct Oidc {
    /// The provider's URL.
    pub issuer: Url,
    /// regraft's id at the provider.
    pub client_id: String,
    /// Absent for a public client.
    pub client_secret: Option<SecretSource>,
    /// Authorities that alone may sign the provider's certificate.
    pub ca: Option<PathBuf>,
    /// The scopes to request.
    pub scopes: Vec<String>,
    /// The claim that holds the person's name.
    pub username_claim: String,
    /// The claim that holds the person's groups.
    pub groups_claim: String,
    /// The rules that give people their roles.
    pub roles: Vec<RoleRule>,
}

impl Dashboard {
    /// The page of an incident, for messages and pull requests.
    pub fn link(&self, incident: &IncidentId) -> Option<String> {
        let page = self.url.as_ref()?.join(&format!("incidents/{incident}"));
        page.ok().map(String::from)
    }

    /// Where to open it. A member that listens on all addresses names loopback, which is also right behind a port-forward.
    pub fn address(&self, listen: SocketAddr) -> String {
        match &self.url {
            Some(url) => url.to_string(),
            None if listen.ip().is_unspecified() => format!("http://localhost:{}/", listen.port()),
            None => format!("http://{listen}/"),
        }
    }
}

impl Check<'_> {
    pub(super) fn dashboard(&mut self, written: &Written) -> Dashboard {
        let duration = written.session_duration.as_ref();
        if let Some(duration) = duration.filter(|it| !(1..=SESSION_MAX.0).contains(&it.value.0)) {
            let message = format!("a session cannot last {}", duration.value);
            let action = format!("write a time from 1s to {SESSION_MAX}");
            self.wrong(duration, "OutOfRange", message, action);
        }
        if let (Some(oidc), None) = (&written.oidc, &written.url) {
            self.wrong(
                &oidc.issuer,
                "MissingField",
                "the provider sends people back to the dashboard, and `dashboard.url` is missing",
                "add it, and register URL/auth/callback at the provider",
            );
        }
        Dashboard {
            url: written.url.as_ref().and_then(|it| self.dashboard_url(it)),
            session_duration: duration.map_or(SESSION_DEFAULT, |it| it.value),
            tokens: self.dashboard_tokens(&written.tokens),
            oidc: written.oidc.as_ref().and_then(|it| self.oidc(it)),
        }
    }

    fn dashboard_url(&mut self, text: &Spanned<String>) -> Option<Url> {
        let url = self.url(text, "https://regraft.example.com")?;
        if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
            let message = "the dashboard cannot lie below a path";
            let action = "give it a host name or a port of its own";
            self.wrong(text, "BadUrl", message, action);
        }
        if url.scheme() == "http" && !is_loopback(&url) {
            self.warnings.push(Problem {
                location: location(self.file, &text.referenced),
                severity: Severity::Warning,
                reason: "PlainHttp".to_owned(),
                message: "tokens and sessions of the dashboard cross the network unencrypted"
                    .to_owned(),
                action: "end TLS at a proxy or an ingress, and write its https URL".to_owned(),
            });
        }
        Some(url)
    }

    fn dashboard_tokens(&mut self, written: &[WrittenToken]) -> Vec<Token> {
        if let Some(surplus) = written.get(TOKENS_MAX) {
            let message = format!("the dashboard takes at most {TOKENS_MAX} tokens");
            let action = "let people sign in by `dashboard.oidc`";
            self.wrong(&surplus.name, "TooMany", message, action);
        }
        let (mut names, mut secrets) = (BTreeSet::new(), BTreeSet::new());
        let mut tokens = Vec::new();
        for token in written {
            let (name, before) = (&token.name, self.problems());
            self.name("token", name);
            if !names.insert(&name.value) {
                let message = format!("two tokens have the name `{}`", name.value);
                self.wrong(name, "Duplicate", message, "rename one of them");
            }
            let secret = self.secret("token", token.token_file.as_ref(), token.token_env.as_ref());
            if self.problems() == before {
                self.dashboard_token(name, secret.as_ref(), &mut secrets);
            }
            tokens.extend(secret.map(|secret| Token {
                name: name.value.clone(),
                role: token.role,
                secret,
            }));
        }
        tokens
    }

    fn dashboard_token(
        &mut self,
        name: &Spanned<String>,
        secret: Option<&SecretSource>,
        others: &mut BTreeSet<String>,
    ) {
        let action =
            "write `openssl rand -hex 32` to a file of mode 0600, and name it with `tokenFile`";
        let (reason, fault) = match secret
            .filter(|_| self.looks_at_machine())
            .map(SecretSource::load)
        {
            None if secret.is_some() => return,
            None => ("MissingField", "names no file and no variable".to_owned()),
            Some(Err(error)) => {
                let message = regraft_process::failure::chain(&error);
                return self.wrong(name, error.reason(), message, error.next_action());
            }
            Some(Ok(token)) if token.expose_secret().trim().len() < TOKEN_CHARS_MIN => {
                let fault = format!("has fewer than {TOKEN_CHARS_MIN} characters");
                ("TooShort", fault)
            }
            Some(Ok(token)) if others.insert(token.expose_secret().trim().to_owned()) => return,
            Some(Ok(_)) => ("Duplicate", "equals another one".to_owned()),
        };
        let message = format!("the token `{}` {fault}", name.value);
        self.wrong(name, reason, message, action);
    }

    fn oidc(&mut self, written: &WrittenOidc) -> Option<Oidc> {
        let issuer = self.url(&written.issuer, "https://login.example.com");
        if (issuer.iter()).any(|it| it.scheme() == "http" && !is_loopback(it)) {
            let message = "without TLS, anybody on the way could sign in as anybody";
            let action = "write its https URL; `caFile` names a private authority";
            self.wrong(&written.issuer, "TlsMissing", message, action);
        }
        if written.client_id.value.trim().is_empty() {
            let action = "write the id that the provider gave this client";
            self.wrong(&written.client_id, "Empty", "`clientId` is empty", action);
        }
        let roles = [
            (Role::Viewer, &written.roles.viewer),
            (Role::Operator, &written.roles.operator),
            (Role::Admin, &written.roles.admin),
        ];
        let roles = roles.map(|(role, rule)| RoleRule {
            role,
            groups: rule.groups.clone(),
            users: rule.users.clone(),
        });
        if (roles.iter()).all(|it| it.groups.is_empty() && it.users.is_empty()) {
            let action = "write `roles: {viewer: {groups: [GROUP]}}`";
            let message = "`roles` lets nobody in";
            self.wrong(&written.issuer, "MissingField", message, action);
        }
        let (file, env) = (&written.client_secret_file, &written.client_secret_env);
        let or = |claim: &Option<String>, default: &str| claim.as_deref().unwrap_or(default).into();
        let scopes = written.scopes.clone();
        Some(Oidc {
            client_id: written.client_id.value.trim().to_owned(),
            client_secret: self.secret("client secret", file.as_ref(), env.as_ref()),
            ca: (written.ca_file.as_ref()).map(|it| self.file("authority", it)),
            scopes: scopes.unwrap_or_else(|| SCOPES_DEFAULT.map(str::to_owned).into()),
            username_claim: or(&written.username_claim, "email"),
            groups_claim: or(&written.groups_claim, "groups"),
            roles: roles.into(),
            issuer: issuer?,
        })
    }
}
