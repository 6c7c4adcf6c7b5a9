//! The `index.yaml` of a Helm repository.

use super::entries::{Charts, MAX_KEPT_BYTES, Unread, charts_in};
use super::{Release, digest_of, download, oci};
use crate::access::Access;
use crate::error::Error;
use crate::http::{Get, joined, parsed, shown};
use crate::range::{best, none_fits};
use crate::redirects::Destinations;
use regraft_render::did_you_mean;
use std::collections::BTreeMap;
use url::Url;

/// Bytes of an index, which lists every version of every chart.
const MAX_INDEX_BYTES: usize = 128 * 1024 * 1024;

pub(crate) struct Index {
    url: Url,
    charts: Charts,
}

impl Index {
    pub(crate) fn download(access: &[Access], repository: &str) -> Result<Self, Error> {
        let url = parsed(&format!("{repository}/index.yaml"))?;
        let get = Get {
            access,
            accept: "*/*",
            limit_bytes: MAX_INDEX_BYTES as u64,
            session: None,
        };
        let bytes = get.send(&url)?.body()?;
        match charts_in(&String::from_utf8_lossy(&bytes)) {
            Ok(charts) => Ok(Self { url, charts }),
            Err(Unread::TooLarge) => Err(Error::TooLarge {
                what: format!("the list of versions in {}", shown(&url)),
                limit_bytes: MAX_KEPT_BYTES as u64,
            }),
            Err(Unread::Invalid { line }) => {
                let line = line.map(|line| format!(" (line {line})"));
                Err(Error::Invalid(format!(
                    "{} is not a Helm repository index{}",
                    shown(&url),
                    line.unwrap_or_default()
                )))
            }
        }
    }

    pub(crate) fn release(
        &self,
        access: &[Access],
        name: &str,
        wanted: &str,
    ) -> Result<Release, Error> {
        let entries = self.charts.get(name).ok_or_else(|| {
            let hint = did_you_mean(name, self.charts.keys().map(String::as_str));
            Error::Missing(format!("the repository has no such chart{hint}"))
        })?;
        let entries = entries.iter().rev();
        let urls: BTreeMap<&str, &str> = entries
            .map(|(version, url)| (version.as_str(), url.as_str()))
            .collect();
        let versions: Vec<&str> = urls.keys().copied().collect();
        let version = best(wanted, &versions);
        let version = version.ok_or_else(|| Error::Missing(none_fits(wanted, &versions)))?;
        let url = urls[version];
        let unusable = |error: Error| Error::UnusableEntry {
            version: version.to_owned(),
            why: error.to_string(),
        };
        let destinations = Destinations::for_source(access, self.url.as_str());
        // Some repositories have moved their charts into a registry.
        if url.starts_with(oci::SCHEME) {
            let tagged = url.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
            let (url, tag) = tagged.unwrap_or((url, version));
            let mut repository = oci::Repository::new(access, url).map_err(unusable)?;
            destinations.check(&self.url, repository.base())?;
            return repository.release(tag);
        }
        let url = joined(&self.url, url).map_err(unusable)?;
        destinations.check(&self.url, &url)?;
        Ok(Release {
            version: version.to_owned(),
            url: shown(&url),
            digest: url
                .query()
                .map(|_| digest_without_query(access, &url))
                .transpose()?,
        })
    }
}

/// Checks that the server sends the same archive without the query. A query may be a credential, so it stays out of Git.
fn digest_without_query(access: &[Access], url: &Url) -> Result<String, Error> {
    let digest = digest_of(&download(access, url.as_str(), None)?);
    match download(access, &shown(url), Some(&digest)) {
        Ok(_) => Ok(digest),
        Err(error) => Err(Error::Refused(format!(
            "the download fails without the URL's query string; regraft leaves that string out of the lock file, because it may be a credential: {error}"
        ))),
    }
}
