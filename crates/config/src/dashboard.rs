//! The dashboard: its address for people, and who may sign in.

use super::check::Check;
use super::parse::location;
use crate::spanned::Spanned;
use regraft_model::id::IncidentId;
use regraft_model::problem::{Problem, Severity};
use regraft_model::time::Seconds;
use regraft_outbound::is_loopback;
use regraft_repo::SecretSource;
use regraft_web::{Role, RoleRule, TOKEN_CHARS_MIN, Team};
use schemars::JsonSchema;
use secrecy::ExposeSecret as _;
use serde::Deserialize;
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

/// The [dashboard](../integrate/dashboard.md) on `listen.http`. `regraft dashboard` signs you in without any of these settings.
#[derive(Deserialize, Default, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Dashboard")]
pub(super) struct Written {
    /// The URL at which browsers reach the dashboard; messages and pull requests link to it. Example: `https://regraft.example.com`.
    url: Option<Spanned<String>>,
    /// How long a sign-in lasts, at most 30 days. Default: `12h`. Example: `8h`.
    session_duration: Option<Spanned<Seconds>>,
    /// Static tokens for the sign-in form and for API clients. Example: `[]`.
    #[serde(default)]
    tokens: Vec<WrittenToken>,
    /// An OpenID Connect provider; it needs `url`.
    /// Example: `{issuer: 'https://login.example.com', clientId: regraft, roles: {viewer: {groups: [dev]}}}`.
    oidc: Option<WrittenOidc>,
}

/// One token of at least 32 characters. Changing or removing it ends its sessions.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Token")]
pub(super) struct WrittenToken {
    /// The token's name, which the audit log shows as `token/NAME`. Example: `ada`.
    name: Spanned<String>,
    /// A viewer can only read; operators and admins can also act. With `team`, the token has only the permissions that `teams` grants.
    /// Example: `operator`.
    role: Role,
    /// File with the token; the member reads it at each use. Example: `ada.token`.
    token_file: Option<Spanned<String>>,
    /// Environment variable with the token. Example: `ADA_TOKEN`.
    token_env: Option<Spanned<String>>,
}

/// The [identity provider](../integrate/sign-in.md). Register `URL/auth/callback` there.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Oidc")]
pub(super) struct WrittenOidc {
    /// The issuer URL, without `/.well-known/openid-configuration`. Example: `https://login.example.com`.
    issuer: Spanned<String>,
    /// The dashboard's client ID at the provider. Example: `regraft`.
    client_id: Spanned<String>,
    /// File with the client's secret; a public client has none. Example: `oidc.secret`.
    client_secret_file: Option<Spanned<String>>,
    /// Environment variable with the client's secret. Example: `OIDC_SECRET`.
    client_secret_env: Option<Spanned<String>>,
    /// File with the CA that signed the provider's certificate. Default: `the system's`. Example: `ca.pem`.
    ca_file: Option<Spanned<String>>,
    /// The scopes to ask for besides `openid`. Default: `[email, profile]`. Example: `[email]`.
    scopes: Option<Vec<String>>,
    /// The claim that identifies the user; `email` is accepted only with `email_verified`. Default: `email`. Example: `sub`.
    username_claim: Option<String>,
    /// The claim with a display name, which the audit log adds in brackets; it grants no permissions. Example: `preferred_username`.
    display_claim: Option<String>,
    /// The claim that lists the user's groups; use dots for nested claims. Default: `groups`. Example: `realm_access.roles`.
    groups_claim: Option<String>,
    /// The users who have each role in the whole fleet. regraft refuses anyone who is in neither a role nor a team. Default: `nobody`.
    /// Example: `{operator: {groups: [sre]}}`.
    #[serde(default)]
    roles: WrittenRoles,
}

/// A user who is listed in several roles gets the highest one.
#[derive(Deserialize, Default, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "Roles")]
pub(super) struct WrittenRoles {
    /// Viewers can only read. Default: `nobody`. Example: `{groups: [dev]}`.
    viewer: WrittenRule,
    /// Operators can also approve, veto, suspend, resume and sync. Default: `nobody`. Example: `{groups: [sre]}`.
    operator: WrittenRule,
    /// In the dashboard, the same as `operator`. Default: `nobody`. Example: `{users: [ada@example.com]}`.
    admin: WrittenRule,
}

/// The users who have one role.
#[derive(Deserialize, Default, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "RoleRule")]
pub(super) struct WrittenRule {
    /// Values of `groupsClaim`. Example: `[sre]`.
    groups: Vec<String>,
    /// Values of `usernameClaim`. Example: `[ada@example.com]`.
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
    /// The claim that holds a readable name for the audit.
    pub display_claim: Option<String>,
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

pub(super) fn read(check: &mut Check<'_>, written: &Written, teams: &[Team]) -> Dashboard {
    let duration = written.session_duration.as_ref();
    if let Some(duration) = duration.filter(|it| !(1..=SESSION_MAX.0).contains(&it.value.0)) {
        let message = format!("{} is not a valid session length", duration.value);
        let action = format!("write a duration from 1s to {SESSION_MAX}");
        check.wrong(duration, "OutOfRange", message, action);
    }
    if let (Some(oidc), None) = (&written.oidc, &written.url) {
        check.wrong(
            &oidc.issuer,
            "MissingField",
            "single sign-on needs a redirect URL, and `dashboard.url` is missing",
            "set `dashboard.url`, and register that URL followed by `/auth/callback` at the identity provider",
        );
    }
    Dashboard {
        url: written.url.as_ref().and_then(|it| dashboard_url(check, it)),
        session_duration: duration.map_or(SESSION_DEFAULT, |it| it.value),
        tokens: dashboard_tokens(check, &written.tokens),
        oidc: written.oidc.as_ref().and_then(|it| oidc(check, it, teams)),
    }
}

fn dashboard_url(check: &mut Check<'_>, text: &Spanned<String>) -> Option<Url> {
    let url = check.url(text, "https://regraft.example.com")?;
    if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
        let message = "the dashboard cannot be served under a URL path";
        let action = "give it a host name or a port of its own";
        check.wrong(text, "BadUrl", message, action);
    }
    if url.scheme() == "http" && !is_loopback(&url) {
        check.warnings.push(Problem {
            location: location(check.file, &text.referenced),
            severity: Severity::Warning,
            reason: "PlainHttp".to_owned(),
            message: "tokens and sessions of the dashboard cross the network unencrypted"
                .to_owned(),
            action: "terminate TLS at a proxy or an ingress, and set its https URL here".to_owned(),
        });
    }
    Some(url)
}

fn dashboard_tokens(check: &mut Check<'_>, written: &[WrittenToken]) -> Vec<Token> {
    if let Some(surplus) = written.get(TOKENS_MAX) {
        let message = format!("the dashboard accepts at most {TOKENS_MAX} tokens");
        let action = "let users sign in through `dashboard.oidc` instead";
        check.wrong(&surplus.name, "TooMany", message, action);
    }
    let (mut names, mut secrets) = (BTreeSet::new(), BTreeSet::new());
    let mut tokens = Vec::new();
    for token in written {
        let (name, before) = (&token.name, check.problems());
        check.name("token", name);
        if !names.insert(&name.value) {
            let message = format!("two tokens have the name `{}`", name.value);
            check.wrong(name, "Duplicate", message, "rename one of them");
        }
        let secret = check.secret("token", token.token_file.as_ref(), token.token_env.as_ref());
        if check.problems() == before {
            dashboard_token(check, name, secret.as_ref(), &mut secrets);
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
    check: &mut Check<'_>,
    name: &Spanned<String>,
    secret: Option<&SecretSource>,
    others: &mut BTreeSet<String>,
) {
    let action = "write the output of `openssl rand -hex 32` to a file of mode 0600, and set `tokenFile` to it";
    let (reason, fault) = match secret
        .filter(|_| check.looks_at_machine())
        .map(SecretSource::load)
    {
        None if secret.is_some() => return,
        None => (
            "MissingField",
            "has neither `tokenFile` nor `tokenEnv`".to_owned(),
        ),
        Some(Err(error)) => {
            let message = regraft_process::failure::chain(&error);
            return check.wrong(name, error.reason(), message, error.next_action());
        }
        Some(Ok(token)) if token.expose_secret().trim().len() < TOKEN_CHARS_MIN => {
            let fault = format!("has fewer than {TOKEN_CHARS_MIN} characters");
            ("TooShort", fault)
        }
        Some(Ok(token)) if others.insert(token.expose_secret().trim().to_owned()) => return,
        Some(Ok(_)) => ("Duplicate", "is the same as another token".to_owned()),
    };
    let message = format!("the token `{}` {fault}", name.value);
    check.wrong(name, reason, message, action);
}

fn oidc(check: &mut Check<'_>, written: &WrittenOidc, teams: &[Team]) -> Option<Oidc> {
    let issuer = check.url(&written.issuer, "https://login.example.com");
    if (issuer.iter()).any(|it| it.scheme() == "http" && !is_loopback(it)) {
        let message =
            "without TLS, anybody who can intercept the traffic could sign in as any user";
        let action = "write its https URL; for a private CA, also set `caFile`";
        check.wrong(&written.issuer, "TlsMissing", message, action);
    }
    if written.client_id.value.trim().is_empty() {
        let action = "write the client ID that the identity provider issued for regraft";
        check.wrong(&written.client_id, "Empty", "`clientId` is empty", action);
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
    let mut roles = Vec::from(roles);
    roles.extend((!teams.is_empty()).then(|| crate::teams::sign_in_rule(teams)));
    if (roles.iter()).all(|it| it.groups.is_empty() && it.users.is_empty()) {
        let action = "write `roles: {viewer: {groups: [GROUP]}}`";
        let message = "`roles` is empty, so nobody could sign in";
        check.wrong(&written.issuer, "MissingField", message, action);
    }
    let (file, env) = (&written.client_secret_file, &written.client_secret_env);
    let or = |claim: &Option<String>, default: &str| claim.as_deref().unwrap_or(default).into();
    let scopes = written.scopes.clone();
    Some(Oidc {
        client_id: written.client_id.value.trim().to_owned(),
        client_secret: check.secret("client secret", file.as_ref(), env.as_ref()),
        ca: (written.ca_file.as_ref()).map(|it| check.file("authority", it)),
        scopes: scopes.unwrap_or_else(|| SCOPES_DEFAULT.map(str::to_owned).into()),
        username_claim: or(&written.username_claim, "email"),
        display_claim: written.display_claim.clone(),
        groups_claim: or(&written.groups_claim, "groups"),
        roles,
        issuer: issuer?,
    })
}

#[cfg(test)]
mod tests {
    use crate::Purpose;

    #[test]
    fn the_recipes_for_single_sign_on_are_valid() {
        let page = include_str!("../../../docs/integrate/sign-in.md");
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("member.yaml");
        let mut claims = Vec::new();
        for block in page.split("```yaml\n").skip(1) {
            let (recipe, _) = block.split_once("```").unwrap();
            let text = format!("member: {{id: 1}}\ncluster: demo\ndataDir: data\n{recipe}");
            std::fs::write(&path, text).unwrap();
            let config = crate::read(&path, Purpose::Ask).unwrap();
            let oidc = config.dashboard.oidc.unwrap();
            let display = oidc.display_claim.unwrap_or_default();
            claims.push(format!(
                "{}/{display}/{}",
                oidc.username_claim, oidc.groups_claim
            ));
        }
        let expected = [
            "oid/preferred_username/roles",
            "email//hd",
            "email//groups",
            "email//realm_access.roles",
        ];
        assert_eq!(claims, expected);
    }
}
