//! Which credentials belong to a URL.

use regraft_repo::{CredentialsSource, Verifier};
use std::path::PathBuf;
use std::sync::Arc;

/// How to reach all sources at or below one URL.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// The URL.
    pub url: String,
    /// Read again for each download, so that tokens can rotate.
    pub credentials: CredentialsSource,
    /// PEM file of the only authorities that may sign the server's certificate.
    pub ca: Option<PathBuf>,
    /// For `oci://`.
    pub registry: Registry,
    /// For `oci://`: a URL on another host that may exchange the password for a token.
    pub token_service: Option<String>,
    /// Where its server may lead a download.
    pub redirects: Redirects,
    /// For Git: has to accept each pinned commit, or a tag of it.
    pub verifier: Option<Arc<dyn Verifier>>,
}

/// The URL of the entry that restricts all servers. No source has this scheme, so the entry covers and allows none.
pub(crate) const ALL_SERVERS: &str = "*://*";

impl Access {
    /// An entry that gives [`Redirects::Listed`] to every server, also to those without an entry.
    #[must_use]
    pub fn restricting_all_redirects() -> Self {
        Self {
            url: ALL_SERVERS.to_owned(),
            redirects: Redirects::Listed,
            ..Self::default()
        }
    }
}

/// Where a server may lead a download.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Redirects {
    /// To any server.
    #[default]
    Any,
    /// To itself, and to the URLs of entries. A Git server may lead only to its own host.
    Listed,
}

/// The protocol of a registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Registry {
    /// HTTPS; on loopback and without an authority, HTTP.
    #[default]
    Usual,
    /// HTTP.
    PlainHttp,
}

/// The entry with the longest URL that covers this one.
pub(crate) fn access_to<'a>(all: &'a [Access], url: &str) -> Option<&'a Access> {
    let covering = all.iter().filter(|it| covers(&it.url, url));
    covering.max_by_key(|it| it.url.len())
}

/// The entry whose keys count for a URL. A doubtful match withholds credentials, but it must not skip a verification.
pub(crate) fn verifying<'a>(all: &'a [Access], url: &str) -> Option<&'a Access> {
    let wanted = place(url);
    let alike = all.iter().filter(|it| wanted.starts_with(&place(&it.url)));
    let entries = [access_to(all, url), alike.max_by_key(|it| it.url.len())];
    entries
        .into_iter()
        .flatten()
        .find(|it| it.verifier.is_some())
}

/// Whether a URL is at or below another one, by whole path segments.
pub(crate) fn covers(prefix: &str, url: &str) -> bool {
    let (prefix, url) = (normal(prefix), normal(url));
    let Some(rest) = url.strip_prefix(&prefix) else {
        return false;
    };
    let path = rest.split('?').next().unwrap_or(rest).to_ascii_lowercase();
    // A server could resolve these to a path outside of the prefix.
    let may_leave = ["..", "%2e", "%25", "%5c", "\\"]
        .iter()
        .any(|it| path.contains(it));
    let is_scp_host = prefix.ends_with(':') && prefix.contains('@') && !path.contains('@');
    !may_leave && (path.is_empty() || path.starts_with('/') || is_scp_host)
}

/// Without a last slash, and for HTTP without capitals in the host or a default port.
pub(crate) fn normal(url: &str) -> String {
    let parsed = url::Url::parse(url).ok();
    let http = parsed.filter(|it| it.scheme().starts_with("http"));
    let url = http.as_ref().map_or(url, url::Url::as_str);
    url.trim_end_matches('/').to_owned()
}

/// The scheme, the server and the folders of a URL as forges read them: without capitals, escapes, `..` and `.git`.
fn place(url: &str) -> Vec<String> {
    let url = normal(url);
    let pairs = url::form_urlencoded::parse(url.as_bytes());
    let decoded: String = pairs.flat_map(|(name, value)| [name, value]).collect();
    let text = match decoded.contains("://") {
        true => decoded,
        false => format!("scp://{}", decoded.replacen(':', "/", 1)),
    };
    let mut parts = Vec::new();
    for part in text.to_ascii_lowercase().split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().saturating_sub(1).max(2)),
            name => parts.push(name.trim_end_matches(".git").to_owned()),
        }
    }
    parts
}

/// The host and port of any URL.
pub(crate) fn server_of(url: &str) -> &str {
    let server = match url.split_once("://") {
        Some((_, rest)) => rest.split('/').next(),
        None => url.split(':').next(),
    };
    server.unwrap_or(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spellings_of_a_repository_have_one_place() {
        for (one, other, expected) in [
            ("https://a.example/b/c", "https://a.example/B/c.git/", true),
            (
                "https://a.example/b/c",
                "https://a.example//%62/c%2Egit",
                true,
            ),
            ("ssh://a.example/b/c", "ssh://a.example/../b/d/../c", true),
            ("git@a.example:b/c", "git@a.example:/b/./c.git", true),
            ("https://a.example/b/c", "https://a.example/b/c-d", false),
            ("https://a.example/b", "https://a.example:8443/b", false),
        ] {
            assert_eq!(place(one) == place(other), expected, "{one} {other}");
        }
    }

    #[test]
    fn a_url_covers_only_its_own_scheme_host_port_and_folders() {
        for (prefix, url, expected) in [
            ("https://a.example/team", "https://a.example/team", true),
            (
                "https://A.example:443/team/",
                "https://a.example/team/x.tgz?v=..",
                true,
            ),
            (
                "https://a.example/team",
                "https://a.example/team-b/x",
                false,
            ),
            (
                "https://a.example/team",
                "https://a.example/team/../b",
                false,
            ),
            (
                "https://a.example/team",
                "https://a.example/team/..%2Fb",
                false,
            ),
            ("https://a.example", "https://a.example.org/x", false),
            ("https://a.example", "https://a.example:8443/x", false),
            ("https://a.example", "https://a.example@b.example/x", false),
            ("https://a.example", "http://a.example/x", false),
            ("oci://a.example/team", "oci://a.example/team/shop", true),
            (
                "oci://a.example/team",
                "oci://a.example/team/%2E%2E/b",
                false,
            ),
            ("git@a.example:", "git@a.example:team/x.git", true),
            ("git@a.example:team", "git@a.example:teams/x.git", false),
            ("file:///srv/git", "file:///srv/git/../data", false),
        ] {
            assert_eq!(covers(prefix, url), expected, "{prefix} {url}");
        }
    }
}
