//! The content that a lock file can pin, and how kustomize reads its address.

use crate::wanted::join;
use regraft_model::sources::{GitRef, Source, is_commit_id};
use std::fmt;

/// Content on a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Upstream {
    Source(Source),
    /// One file, by its URL. Only a kustomization can name it.
    File(String),
}

impl Upstream {
    /// The URL that an entry of `sources` has to cover.
    pub(crate) fn url(&self) -> String {
        match self {
            Self::Source(Source::Chart { url, name, .. })
                if url.starts_with(crate::chart::oci::SCHEME) =>
            {
                format!("{url}/{name}")
            }
            Self::Source(Source::Chart { url, .. } | Source::Git { url, .. }) | Self::File(url) => {
                url.clone()
            }
        }
    }
}

/// Lock files hold this text.
impl fmt::Display for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Source(source) => write!(f, "{source}"),
            Self::File(url) => write!(f, "file {url}"),
        }
    }
}

/// Whether a name in a kustomization is no path. `isRemote` in the builder has the same rule.
pub(crate) fn is_address(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let first = name.split('/').next().unwrap_or_default();
    name.starts_with("github.com/")
        || name.starts_with("git::")
        || first.split_once(':').is_some_and(|(head, _)| {
            head.contains('@')
                || matches!(head, "gh" | "github.com")
                || name[head.len()..].starts_with("://")
        })
}

/// The content that an address names, and the path in it. kustomize asks the server whether a URL is a file. Members ask
/// nobody, so the name decides.
pub(crate) fn parse(address: &str) -> Option<(Upstream, String)> {
    let address = match address.split_once("://") {
        Some((scheme, rest)) if !scheme.contains(':') => {
            format!("{}://{rest}", scheme.to_ascii_lowercase())
        }
        _ => address.to_owned(),
    };
    let (base, query) = address.split_once('?').unwrap_or((&address, ""));
    let (host, rest) = split_host(base)?;
    let parts = split_path(host, rest);
    let is_manifest = matches!(rest.rsplit_once('.'), Some((_, "yaml" | "yml" | "json")));
    let is_http = base.starts_with("https://") || base.starts_with("http://");
    if is_http && (parts.is_none() || (is_manifest && !rest.contains("//"))) {
        let file = (Upstream::File(base.to_owned()), String::new());
        return query.is_empty().then_some(file);
    }
    let (repository, path) = parts?;
    let path = join("", path);
    if repository.is_empty() || path.split('/').next() == Some("..") {
        return None;
    }
    let parameter = |name: &str| {
        url::form_urlencoded::parse(query.as_bytes())
            .find(|(key, value)| key == name && !value.is_empty())
            .map(|(_, value)| value.into_owned())
    };
    let at = match parameter("ref").or_else(|| parameter("version")) {
        None => GitRef::Head,
        Some(id) if is_commit_id(&id) => GitRef::Commit(id.to_ascii_lowercase()),
        Some(name) => GitRef::Name(name),
    };
    let url = format!("{host}{}", repository.trim_end_matches('/'));
    Some((Upstream::Source(Source::Git { url, at }), path))
}

/// Splits a URL after the separator that follows its host.
fn split_host(url: &str) -> Option<(&str, &str)> {
    let github = url.strip_prefix("github.com/");
    if let Some(rest) = github.or_else(|| url.strip_prefix("github.com:")) {
        return Some(("https://github.com/", rest));
    }
    let end = match url.split_once("://") {
        Some(("file", _)) => "file://".len(),
        Some(("https" | "http" | "ssh", rest)) => url.len() - rest.len() + rest.find('/')? + 1,
        Some(_) => return None,
        None => url.find(':').filter(|end| url[..*end].contains('@'))? + 1,
    };
    Some(url.split_at(end))
}

/// Splits a path into the repository and the folder in it, by the rules of kustomize's `RepoSpec`.
fn split_path<'a>(host: &str, path: &'a str) -> Option<(&'a str, &'a str)> {
    let after = |marker: &str| path.find(marker).map(|start| start + marker.len());
    let segment_after = |marker: &str| {
        let start = after(marker)?;
        let length = path[start..].find('/');
        Some(length.map_or(path.len(), |length| start + length))
    };
    let end = segment_after("_git/")
        .or_else(|| path.find("//"))
        .or_else(|| after(".git"))
        .or_else(|| (host == "file://").then_some(path.len()))
        .or_else(|| segment_after("/"))?;
    Some(path.split_at(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_as_kustomize_reads_it() {
        let table = "\
            https://a.example/g/o/r//d/e?ref=v1 -> ref v1 of https://a.example/g/o/r, d/e
            https://a.example/o/r/d?version=a%2Fb -> ref a/b of https://a.example/o/r, d
            https://a.example/o/p/_git/r/d -> HEAD of https://a.example/o/p/_git/r, d
            github.com/o/r/d?ref=v1&timeout=9 -> ref v1 of https://github.com/o/r, d
            git@a.example:o/r.git//d?ref=v1 -> ref v1 of git@a.example:o/r.git, d
            ssh://git@a.example:22/r.git/d/ -> HEAD of ssh://git@a.example:22/r.git, d
            file:///srv/r//d -> HEAD of file:///srv/r, d
            HTTPS://a.example/o/R -> HEAD of https://a.example/o/R,
            https://a.example/o/r -> HEAD of https://a.example/o/r,
            https://a.example/o/r/v1/a.yaml -> file https://a.example/o/r/v1/a.yaml,
            https://a.example/install -> file https://a.example/install,
            https://a.example/a.yaml?token=1 -> none
            https://a.example/o/r//../d -> none
            s3://a/b/c -> none";
        for line in table.lines() {
            let (address, expected) = line.trim().split_once(" -> ").unwrap();
            let found = parse(address).map(|(upstream, path)| format!("{upstream}, {path}"));
            assert!(is_address(address), "{address}");
            assert_eq!(found.as_deref().unwrap_or("none").trim_end(), expected);
        }
        for path in ["../base", "a@b/c.yaml", "roles/system:view.yaml", "a:b"] {
            assert!(!is_address(path), "{path}");
        }
    }
}
