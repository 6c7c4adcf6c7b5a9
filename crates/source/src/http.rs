//! GET with bounds. Each step of a redirect gets only the credentials of its own URL.

use crate::access::{Access, access_to, covers};
use crate::error::Error;
use crate::redirects::Destinations;
use data_encoding::BASE64;
use regraft_outbound::{Patience, agent};
use regraft_repo::Credentials;
use secrecy::{ExposeSecret as _, SecretString};
use std::io::Read as _;
use std::path::Path;
use std::time::Duration;
use ureq::http::{HeaderMap, Response};
use url::Url;

/// Registries redirect once or twice, to their storage.
const MAX_REDIRECTS: usize = 5;
/// The whole time suffices for the largest index on a slow line.
const PATIENCE: Patience = Patience {
    answer: Duration::from_secs(15),
    whole: Duration::from_secs(120),
};

/// One request.
pub(crate) struct Get<'a> {
    pub(crate) access: &'a [Access],
    pub(crate) accept: &'a str,
    pub(crate) limit_bytes: u64,
    pub(crate) session: Option<&'a Session<'a>>,
}

/// Replaces the configured access for the URLs below `scope`.
pub(crate) struct Session<'a> {
    pub(crate) scope: String,
    pub(crate) authorization: Option<SecretString>,
    pub(crate) ca: Option<&'a Path>,
}

/// The last answer, after redirects.
pub(crate) struct Answer {
    pub(crate) url: Url,
    pub(crate) status: u16,
    headers: HeaderMap,
    body: Vec<u8>,
}

impl Get<'_> {
    pub(crate) fn send(&self, first: &Url) -> Result<Answer, Error> {
        self.send_within(first, Destinations::for_source(self.access, first.as_str()))
    }

    /// The same for a registry, whose requests go to other URLs than that of its entry.
    pub(crate) fn send_within(
        &self,
        first: &Url,
        destinations: Destinations<'_>,
    ) -> Result<Answer, Error> {
        let mut url = first.clone();
        for _ in 0..=MAX_REDIRECTS {
            let (head, body) = self.once(&url, first)?.into_parts();
            let mut answer = Answer {
                url,
                status: head.status.as_u16(),
                headers: head.headers,
                body: Vec::new(),
            };
            if answer.status == 200 {
                answer.body = self.read(&answer.url, body)?;
            }
            if !head.status.is_redirection() {
                return Ok(answer);
            }
            url = joined(&answer.url, answer.header("location"))?;
            destinations.check(first, &url)?;
        }
        let message = format!("{} redirects more than {MAX_REDIRECTS} times", shown(first));
        Err(Error::Unreachable(message))
    }

    fn once(&self, url: &Url, first: &Url) -> Result<Response<ureq::Body>, Error> {
        let access = access_to(self.access, url.as_str());
        let authorization = match self.session.filter(|it| covers(&it.scope, url.as_str())) {
            Some(session) => session.authorization.clone(),
            None => authorization(access)?,
        };
        let call = |ca: Option<&Path>| {
            let mut request = agent(url, ca, PATIENCE)
                .map_err(|error| Error::Refused(error.to_string()))?
                .get(url.as_str())
                .header("accept", self.accept);
            if let Some(authorization) = &authorization {
                request = request.header("authorization", authorization.expose_secret());
            }
            Ok::<_, Error>(request.call())
        };
        let ca = self.ca(url);
        let mut outcome = call(ca)?;
        // A registry's storage has a public certificate, or one of the registry's authority. That authority vouches for no
        // server that gets credentials.
        let inherited = self
            .ca(first)
            .filter(|_| ca.is_none() && authorization.is_none());
        if inherited.is_some() && outcome.as_ref().is_err_and(is_tls_failure) {
            outcome = call(inherited)?;
        }
        outcome.map_err(|error| unreachable(url, error))
    }

    /// The authorities that are configured for a URL.
    fn ca(&self, url: &Url) -> Option<&Path> {
        let origin = url.origin().ascii_serialization();
        let same_server = self.session.filter(|it| covers(&origin, &it.scope));
        same_server
            .and_then(|it| it.ca)
            .or_else(|| access_to(self.access, url.as_str())?.ca.as_deref())
    }

    fn read(&self, url: &Url, body: ureq::Body) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let mut bounded = body.into_reader().take(self.limit_bytes + 1);
        bounded
            .read_to_end(&mut bytes)
            .map_err(|error| unreachable(url, error))?;
        match bounded.limit() {
            0 => Err(Error::TooLarge {
                what: shown(url),
                limit_bytes: self.limit_bytes,
            }),
            _ => Ok(bytes),
        }
    }
}

impl Answer {
    pub(crate) fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name);
        value.and_then(|it| it.to_str().ok()).unwrap_or_default()
    }

    /// The body of a success. Other bodies are never read: they may repeat the credentials.
    pub(crate) fn body(self) -> Result<Vec<u8>, Error> {
        let message = format!("{} answers {}", shown(&self.url), self.status);
        match self.status {
            200 => Ok(self.body),
            401 | 403 => Err(Error::Refused(message)),
            404 | 410 => Err(Error::Missing(message)),
            429 => Err(Error::RateLimited(message)),
            _ => Err(Error::Unreachable(message)),
        }
    }
}

/// The header for the credentials of an entry.
pub(crate) fn authorization(access: Option<&Access>) -> Result<Option<SecretString>, Error> {
    let credentials = access.map(|it| Credentials::load(&it.credentials));
    Ok(match credentials.transpose()? {
        Some(Credentials::Basic { user, password }) => {
            let both = format!("{user}:{}", password.expose_secret());
            Some(format!("Basic {}", BASE64.encode(both.as_bytes())).into())
        }
        Some(Credentials::Bearer { token }) => {
            Some(format!("Bearer {}", token.expose_secret()).into())
        }
        _ => None,
    })
}

pub(crate) fn parsed(url: &str) -> Result<Url, Error> {
    checked(Url::parse(url))
}

/// A URL that a server names. It may not lead from HTTPS to HTTP.
pub(crate) fn joined(base: &Url, reference: &str) -> Result<Url, Error> {
    let url = checked(base.join(reference))?;
    if (base.scheme(), url.scheme()) == ("https", "http") {
        let message = format!(
            "{} redirects to {}, which does not use TLS",
            shown(base),
            shown(&url)
        );
        return Err(Error::Invalid(message));
    }
    Ok(url)
}

fn checked(url: Result<Url, url::ParseError>) -> Result<Url, Error> {
    let url = url.map_err(|error| Error::Invalid(format!("a URL is not valid: {error}")))?;
    let has_user = !url.username().is_empty() || url.password().is_some();
    match matches!(url.scheme(), "http" | "https") && !has_user {
        true => Ok(url),
        false => Err(Error::Invalid(
            "a URL contains a user name, or is neither http nor https".to_owned(),
        )),
    }
}

/// A URL without its query, which may be a signature.
pub(crate) fn shown(url: &Url) -> String {
    url[..url::Position::AfterPath].to_owned()
}

/// rustls reports a refused certificate as invalid data.
fn is_tls_failure(error: &ureq::Error) -> bool {
    matches!(error, ureq::Error::Io(cause) if cause.kind() == std::io::ErrorKind::InvalidData)
}

fn unreachable(url: &Url, why: impl std::fmt::Display) -> Error {
    Error::Unreachable(format!("cannot get {}: {why}", shown(url)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_testbed::charts::{self, ChartServer};

    #[test]
    fn a_redirect_without_credentials_may_use_the_first_servers_authority() {
        // Any server with an authority of its own will do. This one hangs up after the handshake.
        let storage = regraft_testbed::Webhook::start(|_| None).unwrap();
        let configuration = storage.configuration("storage", &serde_json::Value::Null);
        let client = &configuration["webhooks"][0]["clientConfig"];
        let [stored, bundle] = ["url", "caBundle"].map(|field| client[field].as_str().unwrap());
        let ca = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&ca, BASE64.decode(bundle.as_bytes()).unwrap()).unwrap();
        let (registry, location) = (ChartServer::start().unwrap(), format!("Location: {stored}"));
        registry.answer(move |_| Some(charts::Answer::Full(307, location.clone(), Vec::new())));
        let is_trusted = |access: &[Access], session: Option<&Session<'_>>| {
            let get = Get {
                access,
                accept: "*/*",
                limit_bytes: 1,
                session,
            };
            let sent = get.send(&parsed(&registry.http_url()).unwrap());
            let error = sent.err().unwrap().to_string();
            assert!(error.contains(stored), "{error}");
            !error.contains("certificate")
        };
        let access = [Access {
            url: registry.origin(),
            ca: Some(ca.path().to_owned()),
            ..Access::default()
        }];
        let logged_in = Session {
            scope: stored.to_owned(),
            authorization: Some("Bearer t0ken".into()),
            ca: None,
        };
        assert!(is_trusted(&access, None));
        assert!(!is_trusted(&[], None));
        assert!(!is_trusted(&access, Some(&logged_in)));
    }

    #[test]
    fn a_server_cannot_lead_away_from_tls_or_to_a_file() {
        let base = parsed("https://a.example/charts/index.yaml").unwrap();
        assert_eq!(
            shown(&joined(&base, "a.tgz?sig=1").unwrap()),
            "https://a.example/charts/a.tgz"
        );
        for reference in [
            "http://a.example/a.tgz",
            "file:///a.tgz",
            "https://me:pw@a.example/",
        ] {
            assert!(joined(&base, reference).is_err(), "{reference}");
        }
    }
}
