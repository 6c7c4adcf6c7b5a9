//! Where a server may lead a download: by a redirect, an entry of its index, its next page of tags, or its token service.

use crate::access::{ALL_SERVERS, Access, Redirects, covers, normal, server_of};
use crate::error::Error;
use crate::http::shown;
use url::Url;

/// The servers that the downloads of one source may be led to.
#[derive(Clone, Copy)]
pub(crate) enum Destinations<'a> {
    Any,
    /// The source's own server, and these entries.
    Listed(&'a [Access]),
}

impl<'a> Destinations<'a> {
    /// One entry restricts its whole server. Otherwise an index could name an archive outside of the entry's folder, and
    /// redirect from there.
    pub(crate) fn for_source(access: &'a [Access], source: &str) -> Self {
        let restricts = |entry: &Access| {
            let applies = entry.url == ALL_SERVERS || is_same_server(&entry.url, source);
            applies && entry.redirects == Redirects::Listed
        };
        if access.iter().any(restricts) {
            Self::Listed(access)
        } else {
            Self::Any
        }
    }

    /// Refuses a URL before any request goes to it.
    pub(crate) fn check(self, source: &Url, destination: &Url) -> Result<(), Error> {
        let Self::Listed(access) = self else {
            return Ok(());
        };
        let url = destination.as_str();
        let lists = |entry: &Access| {
            let service = entry.token_service.as_deref();
            covers(&entry.url, url)
                || service.is_some_and(|service| covers(service, url))
                || (entry.url.starts_with("oci://") && is_same_server(&entry.url, url))
        };
        if is_same_server(source.as_str(), url) || access.iter().any(lists) {
            return Ok(());
        }
        Err(Error::Refused(format!(
            "{} leads to {}, which `redirects: listed` forbids; to allow it, add that URL to `sources`",
            shown(source),
            shown(destination)
        )))
    }
}

fn is_same_server(one: &str, other: &str) -> bool {
    server_of(&normal(one)).eq_ignore_ascii_case(server_of(&normal(other)))
}
