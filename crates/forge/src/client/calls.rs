//! What the forges' HTTP has in common: addresses, the token, pages, refusals and rate limits.

use super::Token;
use crate::{Error, Kind, Project};
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::time::Timestamp;
use regraft_outbound::{Answer, Client, Method, Request};
use secrecy::{ExposeSecret as _, SecretString};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use url::Url;

/// Items on a page: the most that Gitea gives by default.
const PAGE_ITEMS: &str = "50";
/// Pages of a list: 2,000 comments.
const PAGES_MAX: u32 = 40;
/// Longest quote of a refusal.
const SAID_BYTES_MAX: usize = 300;
/// Longest address of a pull request: it is replicated, and shown.
const URL_BYTES_MAX: usize = 1000;
/// One part in so many of a rate limit is kept for proposals.
const RESERVE_PART: i64 = 10;
/// No limit begins anew later than this. A later moment comes from a wrong clock.
const WINDOW_MS_MAX: i64 = 2 * 3_600_000;

pub(super) struct Calls {
    pub(super) project: Project,
    client: Client,
    token: Token,
    /// Until when the rate limit is nearly used up, in milliseconds since the epoch.
    scarce_until: AtomicI64,
}

/// One call that is not sent yet.
#[derive(Clone)]
pub(super) struct Call<'a> {
    calls: &'a Calls,
    action: &'static str,
    url: Url,
}

impl Calls {
    pub(super) fn new(project: Project, client: Client, token: Token) -> Self {
        Self {
            project,
            client,
            token,
            scarce_until: AtomicI64::new(0),
        }
    }

    pub(super) fn is_scarce(&self, now: Timestamp) -> bool {
        let until = Timestamp(self.scarce_until.load(Ordering::Relaxed));
        (1..WINDOW_MS_MAX).contains(&until.millis_since(now))
    }

    /// A call below the root of the API. A slash in a segment is escaped.
    pub(super) fn site(&self, action: &'static str, segments: &[&str]) -> Call<'_> {
        let (calls, url) = (self, self.project.api.clone());
        Call { calls, action, url }.below(segments)
    }

    /// A call below the project.
    pub(super) fn project(&self, action: &'static str, segments: &[&str]) -> Call<'_> {
        let path = self.project.path.as_str();
        let project = match (self.project.kind, path.split_once('/')) {
            (Kind::GitLab, _) | (_, None) => self.site(action, &["projects", path]),
            (_, Some((owner, name))) => self.site(action, &["repos", owner, name]),
        };
        project.below(segments)
    }
}

impl Call<'_> {
    pub(super) fn below(mut self, segments: &[&str]) -> Self {
        if let Ok(mut path) = self.url.path_segments_mut() {
            path.pop_if_empty().extend(segments);
        }
        self
    }

    pub(super) fn with(mut self, name: &str, value: &str) -> Self {
        self.url.query_pairs_mut().append_pair(name, value);
        self
    }

    /// Asks for one page of the usual size.
    pub(super) fn paged(self) -> Self {
        match self.calls.project.kind {
            Kind::GitHub | Kind::GitLab => self.with("per_page", PAGE_ITEMS),
            Kind::Gitea | Kind::Forgejo => self.with("limit", PAGE_ITEMS),
        }
    }

    pub(super) fn get<T: DeserializeOwned>(&self) -> Result<T, Error> {
        self.read(&self.send(Method::GET, None)?)
    }

    /// None for a 404.
    pub(super) fn find<T: DeserializeOwned>(&self) -> Result<Option<T>, Error> {
        match self.get() {
            Err(error) if error.status() == Some(404) => Ok(None),
            found => found.map(Some),
        }
    }

    /// Also reads an answer that the caller drops: a sign-in page with the status 200 is no success.
    pub(super) fn write<T: DeserializeOwned>(
        &self,
        method: Method,
        body: &Value,
    ) -> Result<T, Error> {
        self.read(&self.send(method, Some(body))?)
    }

    pub(super) fn tell(&self, method: Method, body: &Value) -> Result<(), Error> {
        self.write(method, body).map(|_: serde::de::IgnoredAny| ())
    }

    pub(super) fn list<T: DeserializeOwned>(self) -> Result<Vec<T>, Error> {
        // Gitea writes an empty list as `null`.
        self.list_in(Option::unwrap_or_default)
    }

    /// All pages, by their numbers. The address in `Link` is not used: behind a proxy it is often wrong.
    pub(super) fn list_in<P: DeserializeOwned, T>(
        self,
        items: fn(P) -> Vec<T>,
    ) -> Result<Vec<T>, Error> {
        let links_always = matches!(self.calls.project.kind, Kind::GitHub | Kind::GitLab);
        let (action, first) = (self.action, self.paged());
        let mut all = Vec::new();
        for page in 1..=PAGES_MAX {
            let call = first.clone().with("page", &page.to_string());
            let answer = call.send(Method::GET, None)?;
            let found = items(call.read(&answer)?);
            let link = answer.header("link");
            let has_next = link.map_or(!links_always, |it| it.contains("rel=\"next\""));
            let is_last = found.is_empty() || !has_next;
            all.extend(found);
            if is_last {
                return Ok(all);
            }
        }
        let pages = PAGES_MAX;
        Err(Error::TooLong { action, pages })
    }

    fn read<T: DeserializeOwned>(&self, answer: &Answer) -> Result<T, Error> {
        let action = self.action;
        answer
            .json()
            .map_err(|source| Error::Call { action, source })
    }

    pub(super) fn send(&self, method: Method, body: Option<&Value>) -> Result<Answer, Error> {
        let (action, calls) = (self.action, self.calls);
        let token = (calls.token)().map_err(Error::Token)?;
        let mut request = Request::new(method, self.url.clone()).bearer(&token);
        request = match calls.project.kind {
            Kind::GitHub => request.header("accept", "application/vnd.github+json"),
            _ => request.header("accept", "application/json"),
        };
        if let Some(body) = body {
            request = request.json(body);
        }
        let answer = calls.client.send(&request);
        let answer = answer.map_err(|source| Error::Call { action, source })?;
        let (remaining, reset) = (rate(&answer, "remaining"), reset(&answer));
        if let (Some(remaining), Some(limit), Some(reset)) =
            (remaining, rate(&answer, "limit"), reset)
        {
            let is_scarce = remaining < limit / RESERVE_PART;
            let until = if is_scarce { reset.0 } else { 0 };
            calls.scarce_until.store(until, Ordering::Relaxed);
        }
        match answer.status {
            200..300 => Ok(answer),
            _ => Err(refusal(action, &answer, &token)),
        }
    }
}

fn refusal(action: &'static str, answer: &Answer, token: &SecretString) -> Error {
    let (status, said) = (answer.status, said(answer, token));
    let after = answer
        .header("retry-after")
        .and_then(|it| it.trim().parse().ok());
    let is_used_up = rate(answer, "remaining") == Some(0);
    // GitHub also answers 403 at a limit, and names a secondary one only in words.
    let is_limit = is_used_up || after.is_some() || said.to_lowercase().contains("rate limit");
    match status == 429 || (status == 403 && is_limit) {
        true => Error::Limited {
            after: after.map(Duration::from_secs),
            reset: reset(answer).filter(|_| is_used_up),
        },
        false => Error::Refused {
            action,
            status,
            said,
        },
    }
}

/// GitHub writes `x-ratelimit-limit`, GitLab `ratelimit-limit`.
fn rate(answer: &Answer, name: &str) -> Option<i64> {
    let of = |prefix: &str| answer.header(&format!("{prefix}ratelimit-{name}"));
    of("x-").or_else(|| of(""))?.trim().parse().ok()
}

fn reset(answer: &Answer) -> Option<Timestamp> {
    rate(answer, "reset").map(|seconds| Timestamp(seconds.saturating_mul(1000)))
}

/// The words in a refusal's JSON. A page of HTML is not quoted.
pub(crate) fn said(answer: &Answer, token: &SecretString) -> String {
    let body: Value = answer.json().unwrap_or_default();
    let parts = [
        &body["message"],
        &body["error"],
        &body["errors"][0]["message"],
    ];
    let parts = parts.into_iter().filter_map(|part| match part {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    });
    let text = parts.collect::<Vec<_>>().join(": ");
    let text = text.replace(token.expose_secret(), "[token]");
    truncate(&redact(&one_line(&text)), SAID_BYTES_MAX)
}

/// Reads the address of a page. Dashboards and messages link to it, so it must be HTTP.
pub(super) fn page<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let url = Url::parse(&String::deserialize(from)?).map_err(D::Error::custom)?;
    match matches!(url.scheme(), "http" | "https") && url.as_str().len() <= URL_BYTES_MAX {
        true => Ok(url.into()),
        false => Err(D::Error::custom(
            "the link to a web page is too long, or is not an HTTP URL",
        )),
    }
}
