//! Pulls charts by the OCI distribution protocol: tags, a manifest, one blob, and the token for them.

use super::{MAX_ARCHIVE_BYTES, Release, is_digest, verify};
use crate::access::{Access, Registry, access_to, covers};
use crate::error::Error;
use crate::http::{Answer, Get, Session, authorization, joined, parsed, shown};
use crate::range::{Range, best, is_exact, none_fits};
use crate::redirects::Destinations;
use regraft_model::sources::is_plain_name;
use regraft_outbound::is_loopback;
use regraft_repo::CredentialsSource;
use secrecy::SecretString;
use serde_json::Value;
use url::Url;

pub(crate) const SCHEME: &str = "oci://";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CHART_LAYERS: [&str; 2] = [
    "application/vnd.cncf.helm.chart.content.v1.tar+gzip",
    // Of early versions of Helm 3.
    "application/tar+gzip",
];
/// Bytes of a manifest, a token or a page of tags.
const MAX_JSON_BYTES: u64 = 4 * 1024 * 1024;
/// Pages of tags; a page has 50 to 1,000.
const MAX_PAGES: usize = 200;
/// Tags of one chart: all pages at their largest usual size.
const MAX_TAGS: usize = 200_000;
/// Bytes of a tag. The distribution protocol allows no more, so no manifest has a longer one.
const MAX_TAG_BYTES: usize = 128;

/// All versions of one chart.
pub(crate) struct Repository<'a> {
    access: &'a [Access],
    url: &'a str,
    path: &'a str,
    /// `https://HOST/v2/PATH/`.
    base: Url,
    session: Session<'a>,
}

impl<'a> Repository<'a> {
    /// From `oci://HOST/PATH/CHART`.
    pub(crate) fn new(access: &'a [Access], url: &'a str) -> Result<Self, Error> {
        let parts = url.strip_prefix(SCHEME).and_then(|it| it.split_once('/'));
        let parts = parts.filter(|(_, path)| path.split('/').all(is_plain_name));
        let invalid =
            || Error::Invalid("the URL does not point to a chart in a registry".to_owned());
        let (host, path) = parts.ok_or_else(invalid)?;
        let host = match host {
            "docker.io" => "registry-1.docker.io",
            host => host,
        };
        let own = access_to(access, url);
        let ca = own.and_then(|it| it.ca.as_deref());
        let plain = parsed(&format!("http://{host}/v2/{path}/"))?;
        let is_plain = own.is_some_and(|it| it.registry == Registry::PlainHttp);
        let base = match is_plain || (is_loopback(&plain) && ca.is_none()) {
            true => plain,
            false => parsed(&format!("https://{host}/v2/{path}/"))?,
        };
        let session = Session {
            scope: base.to_string(),
            authorization: None,
            ca,
        };
        Ok(Self {
            access,
            url,
            path,
            base,
            session,
        })
    }

    /// The URL below which the registry answers for this chart.
    pub(crate) fn base(&self) -> &Url {
        &self.base
    }

    /// The chart at a version, a range, a tag, or the digest of a manifest.
    pub(crate) fn release(&mut self, wanted: &str) -> Result<Release, Error> {
        if is_digest(wanted) {
            return self.at(wanted);
        }
        // Not every user may list tags.
        if is_exact(wanted) || (is_plain_name(wanted) && Range::parse(wanted).is_none()) {
            match self.at(wanted) {
                Err(Error::Missing(_)) => {}
                outcome => return outcome,
            }
        }
        let versions = self.versions()?;
        let versions: Vec<&str> = versions.iter().map(String::as_str).collect();
        let version = best(wanted, &versions);
        self.at(version.ok_or_else(|| Error::Missing(none_fits(wanted, &versions)))?)
    }

    pub(crate) fn blob(&mut self, digest: &str) -> Result<Vec<u8>, Error> {
        self.get(&format!("blobs/{digest}"), "*/*", MAX_ARCHIVE_BYTES)?
            .body()
    }

    fn at(&mut self, version: &str) -> Result<Release, Error> {
        // A tag cannot hold a plus.
        let path = format!("manifests/{}", version.replace('+', "_"));
        let bytes = self.get(&path, MANIFEST, MAX_JSON_BYTES)?.body()?;
        if is_digest(version) {
            verify(&bytes, version)?;
        }
        let manifest = json(&bytes)?;
        let mut layers = manifest["layers"].as_array().into_iter().flatten();
        let layer = layers.find(|it| CHART_LAYERS.iter().any(|kind| it["mediaType"] == *kind));
        let digest = layer
            .and_then(|it| it["digest"].as_str())
            .filter(|it| is_digest(it));
        let digest = digest.ok_or_else(|| Error::NotAChart(version.to_owned()))?;
        Ok(Release {
            version: version.to_owned(),
            url: self.url.to_owned(),
            digest: Some(digest.to_owned()),
        })
    }

    fn versions(&mut self) -> Result<Vec<String>, Error> {
        let (mut versions, mut page) = (Vec::new(), "tags/list".to_owned());
        for _ in 0..MAX_PAGES {
            let answer = self.get(&page, "application/json", MAX_JSON_BYTES)?;
            let next = answer
                .header("link")
                .split(',')
                .find(|it| it.contains("next"));
            let next = next.and_then(|it| it.split(['<', '>']).nth(1));
            let next = next.map(|it| joined(&answer.url, it)).transpose()?;
            let listed = json(&answer.body()?)?;
            let tags = listed["tags"].as_array().into_iter().flatten();
            let tags = tags.filter_map(Value::as_str);
            for tag in tags.filter(|it| it.len() <= MAX_TAG_BYTES) {
                if versions.len() >= MAX_TAGS {
                    let message = format!("the registry lists more than {MAX_TAGS} tags");
                    return Err(Error::Invalid(message));
                }
                versions.push(tag.replace('_', "+"));
            }
            match next {
                Some(next) => page = next.into(),
                None => return Ok(versions),
            }
        }
        Err(Error::Invalid(format!(
            "the registry lists more than {MAX_PAGES} pages of tags"
        )))
    }

    /// Logs in when the registry asks for it.
    fn get(&mut self, path: &str, accept: &str, limit_bytes: u64) -> Result<Answer, Error> {
        let (url, access) = (joined(&self.base, path)?, self.access);
        let destinations = Destinations::for_source(access, self.url);
        destinations.check(&self.base, &url)?;
        let send = |session: &Session<'_>| {
            let session = Some(session);
            Get {
                access,
                accept,
                limit_bytes,
                session,
            }
            .send_within(&url, destinations)
        };
        let answer = send(&self.session)?;
        if answer.status != 401 {
            return Ok(answer);
        }
        let challenge = answer.header("www-authenticate");
        if covers(&self.session.scope, answer.url.as_str()) {
            self.session.authorization = self.log_in(challenge)?;
            return send(&self.session);
        }
        // The registry redirects to another one, which gets an anonymous token of its own.
        send(&Session {
            scope: answer.url.to_string(),
            authorization: self.token(challenge, None)?,
            ca: None,
        })
    }

    fn log_in(&self, challenge: &str) -> Result<Option<SecretString>, Error> {
        let entry = access_to(self.access, self.url);
        let own = authorization(entry)?;
        if entry.is_some_and(|it| matches!(it.credentials, CredentialsSource::Bearer { .. })) {
            return Ok(own);
        }
        let service = entry.and_then(|it| it.token_service.clone());
        let session = Session {
            scope: service.unwrap_or_else(|| self.base.origin().ascii_serialization()),
            authorization: own.clone(),
            ca: self.session.ca,
        };
        if let Some(realm) = realm(challenge).filter(|_| own.is_some())
            && !covers(&session.scope, realm)
        {
            let realm = shown(&joined(&self.base, realm)?);
            return Err(Error::Refused(format!(
                "the registry redirects logins to {realm}; to allow that, set `tokenService` to this URL"
            )));
        }
        Ok(self.token(challenge, Some(&session))?.or(own))
    }

    /// Asks the service that a challenge names. Without a session, the request is anonymous.
    fn token(
        &self,
        challenge: &str,
        session: Option<&Session<'_>>,
    ) -> Result<Option<SecretString>, Error> {
        let Some(realm) = realm(challenge) else {
            return Ok(None);
        };
        let mut url = joined(&self.base, realm)?;
        let destinations = Destinations::for_source(self.access, self.url);
        destinations.check(&self.base, &url)?;
        let pull = format!("repository:{}:pull", self.path);
        url.query_pairs_mut()
            .extend_pairs(parameter(challenge, "service").map(|it| ("service", it)))
            .append_pair("scope", parameter(challenge, "scope").unwrap_or(&pull));
        let get = Get {
            access: &[],
            accept: "application/json",
            limit_bytes: MAX_JSON_BYTES,
            session,
        };
        let answer = json(&get.send_within(&url, destinations)?.body()?)?;
        let token = answer["token"].as_str().or(answer["access_token"].as_str());
        Ok(token.map(|it| format!("Bearer {it}").into()))
    }
}

/// The token service that a challenge names.
fn realm(challenge: &str) -> Option<&str> {
    let is_bearer = challenge.to_ascii_lowercase().starts_with("bearer ");
    parameter(challenge, "realm").filter(|_| is_bearer)
}

/// The value of `name="value"` in a challenge.
fn parameter<'a>(challenge: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = challenge.split_once(&format!("{name}=\""))?;
    rest.split('"').next()
}

fn json(bytes: &[u8]) -> Result<Value, Error> {
    let value = serde_json::from_slice(bytes);
    value.map_err(|_| Error::Invalid("the server does not respond like an OCI registry".to_owned()))
}
