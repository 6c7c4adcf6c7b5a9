//! Signing in at an OpenID Connect provider: the authorization code flow with PKCE.
//!
//! - Expected flow: `/auth/oidc` gives the browser a cookie with a random secret, and sends it to the provider. `state`,
//!   `nonce` and the PKCE verifier are derived from that secret. `/auth/callback` derives them again.
//! - Guarantees: a sign-in that is under way costs a member no memory, and any member can finish it. Only the browser that
//!   began it can finish it. It ends at a path of the dashboard.
//! - Errors: the browser goes to `/sign-in?error=WORD`, and the log has the details.

mod failure;
mod provider;
mod token;

pub(crate) use failure::Failure;
pub(crate) use provider::Provider;

use crate::cookies::{Kind, SetCookie};
use crate::secret::{Secret, hash, is_same};
use crate::server::{Call, Web};
use axum::response::{AppendHeaders, IntoResponse as _, Redirect, Response};
use data_encoding::BASE64URL_NOPAD;
use failure::Failed;
use provider::Grant;
use regraft_model::time::Seconds;
use std::sync::Arc;

/// Time for a person to sign in at the provider.
const PENDING_DURATION: Seconds = Seconds(600);
/// Longest path to return to: it travels in a cookie.
const NEXT_BYTES_MAX: usize = 1024;

impl Web {
    pub(crate) async fn begin_oidc(&self, call: &Call) -> Response {
        let begun = self.leave(call).await;
        begun.unwrap_or_else(|failed| self.oidc_failed(call, &failed))
    }

    pub(crate) async fn finish_oidc(&self, call: &Call) -> Response {
        match self.come_back(call).await {
            Ok((session, next)) => {
                let pending = self.remove_cookie(Kind::Pending, &call.headers);
                (AppendHeaders([session, pending]), Redirect::to(&next)).into_response()
            }
            Err(failed) => self.oidc_failed(call, &failed),
        }
    }

    async fn leave(&self, call: &Call) -> Result<Response, Failed> {
        let provider = self.provider()?;
        let mut url = provider.authorization_endpoint(call.now).await?;
        let secret = Secret::random()?;
        let scopes = provider.oidc.scopes.iter().map(String::as_str);
        let scopes = scopes.filter(|it| *it != "openid");
        let scopes: Vec<&str> = std::iter::once("openid").chain(scopes).collect();
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &provider.oidc.client_id)
            .append_pair("redirect_uri", provider.callback.as_str())
            .append_pair("scope", &scopes.join(" "))
            .append_pair("state", &secret.derive("state"))
            .append_pair("nonce", &secret.derive("nonce"))
            .append_pair("code_challenge", &hash(secret.derive("pkce").as_bytes()))
            .append_pair("code_challenge_method", "S256");
        let next = own_path(call.parameter("next").unwrap_or_default());
        let next = BASE64URL_NOPAD.encode(next.as_bytes());
        let value = format!("{}.{next}", secret.expose());
        let cookie = self.set_cookie(Kind::Pending, value, PENDING_DURATION, &call.headers);
        Ok(([cookie], Redirect::to(url.as_str())).into_response())
    }

    async fn come_back(&self, call: &Call) -> Result<(SetCookie, String), Failed> {
        let provider = self.provider()?;
        let state = call.parameter("state").unwrap_or_default();
        let pending = self.cookie(Kind::Pending, &call.headers);
        let pending = pending.as_deref().and_then(parse_pending);
        let (secret, next) = pending
            .filter(|(secret, _)| is_same(state, &secret.derive("state")))
            .ok_or_else(|| {
                Failure::SignInExpired.because(
                    "the browser sent no sign-in cookie that matches the `state` parameter",
                )
            })?;
        let code = call.parameter("code").ok_or_else(|| {
            let error = call.parameter("error").unwrap_or("no code");
            Failure::Denied.answered("authorization", error, call.parameter("error_description"))
        })?;
        let grant = Grant {
            code: code.to_owned(),
            verifier: secret.derive("pkce"),
            nonce: secret.derive("nonce"),
        };
        let claims = provider.redeem(grant, call.now).await?;
        let (person, proof) = claims.identify(&provider.oidc)?;
        let begun = self.begin_session(call, Secret::random()?, person, proof);
        Ok((begun.await?.1, next))
    }

    fn provider(&self) -> Result<&Arc<Provider>, Failed> {
        let provider = self.provider.as_ref();
        provider.ok_or_else(|| Failure::NotConfigured.because(""))
    }

    fn oidc_failed(&self, call: &Call, Failed { failure, why }: &Failed) -> Response {
        let told = match &self.provider {
            None => *failure,
            Some(it) if it.failures.is_one_too_many(call.peer, call.now) => {
                Failure::TooManyAttempts
            }
            Some(_) => {
                let next = failure.problem().action;
                tracing::warn!(reason = %failure, why, next, peer = %call.peer, "a sign-in by OIDC failed");
                *failure
            }
        };
        Redirect::to(&format!("/sign-in?error={told}")).into_response()
    }
}

fn parse_pending(cookie: &str) -> Option<(Secret, String)> {
    let (secret, next) = cookie.split_once('.')?;
    let next = String::from_utf8(BASE64URL_NOPAD.decode(next.as_bytes()).ok()?).ok()?;
    Some((Secret::parse(secret)?, own_path(&next).to_owned()))
}

/// Browsers read `//host`, `/\host` and `/<tab>/host` as other sites.
fn own_path(next: &str) -> &str {
    let is_own = next.starts_with('/')
        && !next.contains("//")
        && next.len() <= NEXT_BYTES_MAX
        && next.bytes().all(|it| it.is_ascii_graphic() && it != b'\\');
    if is_own { next } else { "/" }
}
