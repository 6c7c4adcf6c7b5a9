//! The calls to the identity provider.

use super::failure::{Failed, Failure};
use super::token::{Claims, Expected, Keys};
use crate::attempts::Attempts;
use crate::settings::{Oidc, Settings};
use data_encoding::BASE64;
use regraft_model::time::Timestamp;
use regraft_outbound::{Client, Method, Request, is_loopback};
use secrecy::{ExposeSecret as _, SecretString};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use url::{Url, form_urlencoded};

/// Time for one call. A sign-in makes at most four.
const CALL_BOUND: Duration = Duration::from_secs(8);
/// Largest answer: a set of keys with their certificates.
const ANSWER_BYTES_MAX: u64 = 1024 * 1024;
/// Sign-ins that call the provider at the same time. Each has a thread for that.
const CALLERS_MAX: usize = 2;
/// The discovery document is read again after this time.
const DISCOVERY_AGE_MAX_MS: u64 = 300_000;
/// The errors of a token endpoint in RFC 6749, section 5.2.
const TOKEN_ERRORS: [&str; 6] = [
    "invalid_request",
    "invalid_client",
    "invalid_grant",
    "unauthorized_client",
    "unsupported_grant_type",
    "invalid_scope",
];

/// The configured provider.
pub(crate) struct Provider {
    pub(super) oidc: Oidc,
    pub(super) callback: Url,
    pub(super) failures: Attempts,
    client: Client,
    callers: Arc<Semaphore>,
    discovered: Mutex<Option<(Timestamp, Arc<Discovery>)>>,
}

/// What the browser brought back, and the secrets of its sign-in.
pub(super) struct Grant {
    pub(super) code: String,
    pub(super) verifier: String,
    pub(super) nonce: String,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: Option<String>,
}

impl Provider {
    pub(crate) fn new(settings: &Settings) -> Option<Self> {
        let oidc = settings.oidc.clone()?;
        Some(Self {
            callback: settings.url.as_ref()?.join("/auth/callback").ok()?,
            failures: Attempts::default(),
            client: Client {
                ca: oidc.ca.clone(),
                timeout: CALL_BOUND,
                limit_bytes: ANSWER_BYTES_MAX,
            },
            callers: Arc::new(Semaphore::new(CALLERS_MAX)),
            discovered: Mutex::default(),
            oidc,
        })
    }

    pub(super) async fn authorization_endpoint(
        self: &Arc<Self>,
        now: Timestamp,
    ) -> Result<Url, Failed> {
        let discovery = self.blocking(move |this| this.discover(now)).await?;
        self.endpoint(&discovery.authorization_endpoint)
    }

    /// Exchanges the code for the claims of a person.
    pub(super) async fn redeem(
        self: &Arc<Self>,
        grant: Grant,
        now: Timestamp,
    ) -> Result<Claims, Failed> {
        self.blocking(move |this| this.claims(&grant, now)).await
    }

    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, Failed> + Send + 'static,
    ) -> Result<T, Failed> {
        // The thread keeps the turn, also if the browser leaves.
        let turn = Arc::clone(&self.callers).acquire_owned().await;
        let this = Arc::clone(self);
        let (reply, answer) = oneshot::channel();
        // Not `spawn_blocking`: a member that stops would wait for a silent provider.
        let thread = std::thread::Builder::new().name("oidc".to_owned());
        let started = thread.spawn(move || drop((reply.send(work(&this)), turn)));
        started.map_err(|error| Failure::Unavailable.because(error))?;
        let done = answer.await;
        done.map_err(|error| Failure::Unavailable.because(error))?
    }

    fn claims(&self, grant: &Grant, now: Timestamp) -> Result<Claims, Failed> {
        let discovery = self.discover(now)?;
        let tokens = self.exchange(&discovery, grant)?;
        // Sign-ins are rare. Each reads the keys anew, so a new key counts at once, and a withdrawn one no longer.
        let keys: Keys = self.get("keys", &discovery.jwks_uri, None)?;
        let expected = Expected {
            issuer: &discovery.issuer,
            client_id: &self.oidc.client_id,
            nonce: &grant.nonce,
            now,
        };
        let mut claims = Claims::verify(&tokens.id_token, &keys, &expected)?;
        // Some providers keep names and groups out of the ID token.
        if let (Some(url), Some(access)) = (&discovery.userinfo_endpoint, tokens.access_token)
            && claims.is_incomplete(&self.oidc)
        {
            match self.get("userinfo", url, Some(&access.into())) {
                Ok(more) => claims.complete(more)?,
                Err(failed) => self.do_without_userinfo(&claims, failed)?,
            }
        }
        Ok(claims)
    }

    /// Whether the ID token is enough after the userinfo call has failed.
    fn do_without_userinfo(&self, claims: &Claims, failed: Failed) -> Result<(), Failed> {
        match claims.identify(&self.oidc) {
            Ok(_) => {
                // Rules only add rights, so missing groups cannot raise a role.
                let why = failed.why;
                tracing::warn!(
                    why,
                    "the userinfo request failed, so the user's role comes from the ID token alone"
                );
                Ok(())
            }
            // Entra ID's userinfo has no groups, so a working endpoint would not help.
            Err(Failed {
                failure: Failure::GroupOverage,
                why,
            }) => Err(Failure::GroupOverage.because(format!("{why}; {}", failed.why))),
            Err(_) => Err(failed),
        }
    }

    fn discover(&self, now: Timestamp) -> Result<Arc<Discovery>, Failed> {
        let known = || (self.discovered.lock()).unwrap_or_else(PoisonError::into_inner);
        let is_fresh = |at: Timestamp| now.0.abs_diff(at.0) < DISCOVERY_AGE_MAX_MS;
        if let Some((_, discovery)) = known().clone().filter(|(at, _)| is_fresh(*at)) {
            return Ok(discovery);
        }
        let issuer = self.oidc.issuer.as_str().trim_end_matches('/');
        let url = format!("{issuer}/.well-known/openid-configuration");
        let discovery: Arc<Discovery> = Arc::new(self.get("discovery", &url, None)?);
        if discovery.issuer.trim_end_matches('/') != issuer {
            let named = &discovery.issuer;
            let why = format!(
                "the provider reports the issuer `{named}`, but `dashboard.oidc.issuer` is `{issuer}`"
            );
            return Err(Failure::ProviderFailed.because(why));
        }
        *known() = Some((now, Arc::clone(&discovery)));
        Ok(discovery)
    }

    fn exchange(&self, discovery: &Discovery, grant: &Grant) -> Result<Tokens, Failed> {
        let mut request = Request::new(Method::POST, self.endpoint(&discovery.token_endpoint)?);
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code")
            .append_pair("code", &grant.code)
            .append_pair("redirect_uri", self.callback.as_str())
            .append_pair("code_verifier", &grant.verifier);
        let secret = self.oidc.client_secret.as_ref().map(|load| load());
        let secret = secret.transpose();
        let secret = secret.map_err(|why| Failure::ProviderFailed.because(why))?;
        let id = self.oidc.client_id.as_str();
        match &secret {
            Some(secret) if discovery.takes_basic(id, secret) => {
                let header = format!("Basic {}", basic(id, secret.expose_secret()));
                request = request.header("authorization", &header);
            }
            _ => {
                form.append_pair("client_id", id);
                form.extend_pairs(
                    secret
                        .iter()
                        .map(|it| ("client_secret", it.expose_secret())),
                );
            }
        }
        let request = request
            .header("accept", "application/json")
            .body("application/x-www-form-urlencoded", form.finish().into());
        let failed = |error| Failed::at_endpoint("token", &error);
        let answer = self.client.send(&request).map_err(failed)?;
        let told = answer.json::<Value>().unwrap_or_default();
        if let Some(error) = TOKEN_ERRORS.iter().find(|it| told["error"] == **it) {
            // A provider may quote the request, and the log must hold none of its secrets.
            let secrets = secret.iter().map(SecretString::expose_secret);
            let secrets: Vec<String> = secrets
                .chain([grant.code.as_str(), grant.verifier.as_str()])
                .flat_map(|text| [text.to_owned(), encoded(text), basic(id, text)])
                .collect();
            let description = told["error_description"].as_str();
            let description = description
                .filter(|text| !secrets.iter().any(|secret| text.contains(secret.as_str())));
            return Err(Failure::ProviderFailed.answered("token", error, description));
        }
        let answer = answer.success().map_err(failed)?;
        if told.is_object() && !told["id_token"].is_string() {
            let why =
                "the token endpoint sent no `id_token`; allow the scope `openid` for this client";
            return Err(Failure::ProviderFailed.because(why));
        }
        answer.json().map_err(failed)
    }

    fn get<T: DeserializeOwned>(
        &self,
        endpoint: &str,
        url: &str,
        token: Option<&SecretString>,
    ) -> Result<T, Failed> {
        let request = Request::new(Method::GET, self.endpoint(url)?);
        let request = token.into_iter().fold(request, Request::bearer);
        let request = request.header("accept", "application/json");
        let answer = self.client.send(&request);
        let document = answer.and_then(|answer| answer.success()?.json());
        document.map_err(|error| Failed::at_endpoint(endpoint, &error))
    }

    /// Secrets and keys travel only by TLS, unless the provider itself runs on this machine without it.
    fn endpoint(&self, text: &str) -> Result<Url, Failed> {
        let is_safe = |url: &Url| match url.scheme() {
            "http" => self.oidc.issuer.scheme() == "http" && is_loopback(url),
            scheme => scheme == "https",
        };
        Url::parse(text).ok().filter(is_safe).ok_or_else(|| {
            let why = format!("the identity provider's discovery document lists the endpoint `{text}`, which is not an HTTPS URL");
            Failure::ProviderFailed.because(why)
        })
    }
}

impl Discovery {
    /// Whether the secret goes into the header, or else into the form. A client is registered for the header by default
    /// (RFC 7591, section 2). But providers disagree on how to decode special characters there.
    fn takes_basic(&self, id: &str, secret: &SecretString) -> bool {
        let methods = &self.token_endpoint_auth_methods_supported;
        let lists = |method: &str| methods.iter().flatten().any(|it| it == method);
        let is_plain = |text: &str| encoded(text) == text;
        !lists("client_secret_post")
            || (lists("client_secret_basic") && is_plain(id) && is_plain(secret.expose_secret()))
    }
}

/// The credentials of the `Basic` scheme (RFC 6749, section 2.3.1).
fn basic(id: &str, secret: &str) -> String {
    BASE64.encode([id, secret].map(encoded).join(":").as_bytes())
}

fn encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}
