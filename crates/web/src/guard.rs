//! Who asks, and whether they may.
//!
//! - Expected flow: [`Web::check_site`], then [`Web::admit`]: identity, CSRF token, role.
//! - Guarantees: a wrong bearer token never falls back to a cookie or to the anonymous viewer. A page of another site can
//!   neither read nor act.
//! - Assumptions: a proxy in front ends TLS, and passes `Origin`, `Sec-Fetch-Site` and cookies on.
//! - Errors: 401 without an identity, 403 for a site, a CSRF token or a role.

use crate::attempts;
use crate::cookies::Kind;
use crate::documents::{SessionDocument, Via};
use crate::refusal::Refusal;
use crate::secret::{Secret, is_same};
use crate::server::{Call, Web};
use crate::sessions::{self, Proof, Record};
use crate::settings::{Person, Role, TOKEN_CHARS_MIN, Token};
use axum::http::{Method, StatusCode};
use secrecy::{ExposeSecret as _, SecretString};
use url::Url;

/// The header that carries the CSRF token.
const CSRF: &str = "x-regraft-csrf";
/// Headers by which proxies show themselves.
const OF_PROXIES: [&str; 6] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-real-ip",
];

/// Somebody who is let in.
#[derive(Clone)]
pub(crate) struct Visitor {
    pub(crate) person: Person,
    pub(crate) pass: Pass,
}

/// What a visitor has shown.
#[derive(Clone)]
pub(crate) enum Pass {
    Session(Secret, Record),
    Bearer(SecretString),
    Loopback,
}

impl Web {
    /// Refuses what a page of another site has sent. Programs send neither header.
    pub(crate) fn check_site(&self, call: &Call) -> Result<(), Refusal> {
        let is_own = match (call.header("sec-fetch-site"), call.header("origin")) {
            (Some(site), _) => matches!(site, "same-origin" | "none"),
            (None, Some(origin)) => {
                let host = origin.split_once("://").map(|(_, host)| host);
                let mut configured = self.settings.url.iter();
                (host.is_some() && host == call.header("host"))
                    || configured.any(|url| url.origin().ascii_serialization() == origin)
            }
            (None, None) => true,
        };
        is_own.then_some(()).ok_or_else(|| {
            forbidden(
                "CrossSite",
                "this request came from a page on another site".to_owned(),
                "open the dashboard directly; if it is behind a proxy, set `dashboard.url` to the proxy's address",
            )
        })
    }

    /// Lets in somebody who has at least this role.
    pub(crate) async fn admit(&self, call: &Call, needed: Role) -> Result<Visitor, Refusal> {
        let visitor = self.identify(call).await?;
        if let Pass::Session(secret, _) = &visitor.pass
            && call.method != Method::GET
            && !is_same(call.header(CSRF).unwrap_or_default(), &csrf(secret))
        {
            let message = "the request lacks the CSRF token of its session".to_owned();
            return Err(forbidden("Csrf", message, "reload the page"));
        }
        let Person { name, role, .. } = &visitor.person;
        // The backend knows in which applications a team has its role.
        let mut teams = self
            .settings
            .teams
            .iter()
            .filter(|team| team.has(&visitor.person));
        if (*role).max(Role::Viewer) < needed && !teams.any(|team| team.role >= needed) {
            return Err(forbidden(
                "Forbidden",
                format!("{name} has the {role} role, but this needs the {needed} role"),
                "sign in with that role; `regraft dashboard` prints a link with the role of your certificate",
            ));
        }
        Ok(visitor)
    }

    /// Whether a visitor who was let in would still be.
    pub(crate) fn still_holds(&self, visitor: &Visitor) -> bool {
        match &visitor.pass {
            Pass::Session(secret, _) => matches!(self.session(secret), Ok(Some(_))),
            Pass::Bearer(token) => self.token(token.expose_secret()).is_some(),
            Pass::Loopback => true,
        }
    }

    /// Whether a browser asks whose reads would be let in. It waits for nothing, and counts no failure.
    pub(crate) fn is_welcome(&self, call: &Call) -> bool {
        let cookie = self.cookie(Kind::Session, &call.headers);
        let secret = cookie.as_deref().and_then(Secret::parse);
        secret.is_some_and(|it| matches!(self.session(&it), Ok(Some(_))))
            || (self.settings.is_open_on_loopback() && is_local(call))
    }

    /// Finds the token that somebody gave, and counts a miss.
    pub(crate) fn try_token(&self, call: &Call, given: &str) -> Result<&Token, Refusal> {
        self.token(given).ok_or_else(|| {
            if self.wrong_tokens.is_one_too_many(call.peer, call.now) {
                return attempts::too_many();
            }
            tracing::info!(peer = %call.peer, "the dashboard refused a wrong token");
            self.log_unusable_tokens();
            Refusal::unidentified(
                "WrongToken",
                "this token is not listed in `dashboard.tokens`",
                "check the token, or get a link with `regraft dashboard`",
            )
        })
    }

    async fn identify(&self, call: &Call) -> Result<Visitor, Refusal> {
        // Other schemes are meant for a proxy in front.
        let authorization = call.header("authorization");
        let authorization = authorization.and_then(|it| it.split_once(' '));
        if let Some((_, given)) = authorization.filter(|it| it.0.eq_ignore_ascii_case("bearer")) {
            return Ok(Visitor {
                person: self.try_token(call, given)?.person(),
                pass: Pass::Bearer(given.into()),
            });
        }
        let cookie = self.cookie(Kind::Session, &call.headers);
        if let Some(secret) = cookie.as_deref().and_then(Secret::parse) {
            // Another member may just have begun the session, or ended it.
            let store = self.backend.store();
            if call.method != Method::GET || sessions::find(store, &secret)?.is_none() {
                store.catch_up().await;
            }
            if let Some(visitor) = self.session(&secret)? {
                return Ok(visitor);
            }
        }
        if call.method == Method::GET && self.settings.is_open_on_loopback() && is_local(call) {
            let (name, role) = ("anonymous".to_owned(), Role::Viewer);
            return Ok(Visitor {
                person: Person {
                    name,
                    account: None,
                    role,
                    groups: Vec::new(),
                },
                pass: Pass::Loopback,
            });
        }
        let (reason, message) = match cookie {
            Some(_) => ("SessionEnded", "the session has expired, or was signed out"),
            None => ("NotSignedIn", "you are not signed in"),
        };
        let action = "sign in at /sign-in, or get a link with `regraft dashboard`";
        Err(Refusal::unidentified(reason, message, action))
    }

    fn session(&self, secret: &Secret) -> Result<Option<Visitor>, Refusal> {
        let record = sessions::find(self.backend.store(), secret)?;
        Ok(record.and_then(|record| {
            Some(Visitor {
                person: record.person(secret, &self.settings, self.backend.beat().now)?,
                pass: Pass::Session(secret.clone(), record),
            })
        }))
    }

    /// Compares with every token. If a rotation made two equal, the lower role counts.
    fn token(&self, given: &str) -> Option<&Token> {
        let tokens = self.settings.tokens.iter();
        let matching = tokens.filter(|token| {
            usable(token).is_ok_and(|it| is_same(it.expose_secret().trim(), given.trim()))
        });
        matching.min_by_key(|token| token.role)
    }

    fn log_unusable_tokens(&self) {
        for token in &self.settings.tokens {
            if let Err(error) = usable(token) {
                let next = "correct the token's file; the member reads it at each use";
                tracing::warn!(token = token.name, error, next, "a token cannot be used");
            }
        }
    }
}

impl Visitor {
    pub(crate) fn document(&self) -> SessionDocument {
        let (via, csrf, expires_at) = match &self.pass {
            Pass::Session(secret, record) => {
                let via = match record.proof {
                    Proof::Token(_) => Via::Token,
                    Proof::Oidc { .. } => Via::Oidc,
                    Proof::Link(_) => Via::Link,
                };
                (via, csrf(secret), Some(record.expires_at))
            }
            Pass::Bearer(_) => (Via::Bearer, String::new(), None),
            Pass::Loopback => (Via::Loopback, String::new(), None),
        };
        SessionDocument {
            person: self.person.clone(),
            via,
            csrf,
            expires_at,
        }
    }
}

fn csrf(secret: &Secret) -> String {
    secret.derive("csrf")
}

fn usable(token: &Token) -> Result<SecretString, String> {
    let secret = (token.secret)()?;
    match secret.expose_secret().trim().len() >= TOKEN_CHARS_MIN {
        true => Ok(secret),
        false => Err(format!("it has fewer than {TOKEN_CHARS_MIN} characters")),
    }
}

/// Whether a browser on this machine asks directly. With DNS rebinding, `Host` names the foreign site.
fn is_local(call: &Call) -> bool {
    let host = call.header("host").filter(|it| !it.contains(['@', '/']));
    let host = host.and_then(|host| Url::parse(&format!("http://{host}")).ok());
    call.peer.is_loopback()
        && host.is_some_and(|url| regraft_outbound::is_loopback(&url))
        && !OF_PROXIES.iter().any(|it| call.headers.contains_key(*it))
}

fn forbidden(reason: &str, message: String, action: &str) -> Refusal {
    Refusal::new(StatusCode::FORBIDDEN, reason, message, action)
}
