//! Chooses the proxy for a server from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, as kubectl does. Clusters, Git and all
//! other services share it, so `NO_PROXY` has one meaning.

use crate::is_loopback;
use hyper_util::client::proxy::matcher::Matcher;
use url::Url;

/// The proxies that an environment names. It has no `Debug`, because they may hold passwords.
#[derive(Default)]
pub struct ProxyEnvironment {
    /// For `http://` servers.
    pub http: String,
    /// For `https://` servers.
    pub https: String,
    /// Domains, addresses and CIDR ranges that need no proxy, with commas between them.
    pub no: String,
}

impl ProxyEnvironment {
    /// Reads the variables of this process, in upper or lower case.
    #[must_use]
    pub fn own() -> Self {
        Self {
            http: variable(&["HTTP_PROXY"]),
            https: variable(&["HTTPS_PROXY"]),
            no: variable(&["NO_PROXY"]),
        }
    }

    /// The same for HTTP calls: `ALL_PROXY` comes first, and `HTTP_PROXY` also serves HTTPS.
    pub(crate) fn with_fallbacks() -> Self {
        Self {
            http: variable(&["ALL_PROXY", "HTTP_PROXY"]),
            https: variable(&["ALL_PROXY", "HTTPS_PROXY", "HTTP_PROXY"]),
            ..Self::own()
        }
    }

    /// The URL of the proxy; none for a direct connection. A proxy without a scheme speaks HTTP.
    #[must_use]
    pub fn proxy_for(&self, server: &Url) -> Option<String> {
        let proxy = if server.scheme() == "http" {
            self.http.trim()
        } else {
            self.https.trim()
        };
        let is_direct = proxy.is_empty() || is_loopback(server) || self.excepts(server);
        (!is_direct).then(|| with_scheme(proxy))
    }

    fn excepts(&self, server: &Url) -> bool {
        // The matcher knows neither `*.domain` nor ports.
        let port = format!(":{}", server.port_or_known_default().unwrap_or_default());
        let entries = self.no.split(',').map(str::trim).map(|entry| {
            let entry = entry.strip_suffix(&port).unwrap_or(entry);
            entry.strip_prefix("*.").unwrap_or(entry)
        });
        let matcher = Matcher::builder()
            .all("http://proxy")
            .no(Vec::from_iter(entries).join(","))
            .build();
        let origin = server.origin().ascii_serialization().parse();
        origin.is_ok_and(|origin| matcher.intercept(&origin).is_none())
    }
}

/// The URL of a proxy for libraries that would end its password at the first `@`.
#[must_use]
pub fn escaped_proxy(proxy: &str) -> String {
    let in_password = proxy.matches('@').count().saturating_sub(1);
    with_scheme(proxy).replacen('@', "%40", in_password)
}

/// A proxy without a scheme speaks HTTP.
fn with_scheme(proxy: &str) -> String {
    let scheme = if proxy.contains("://") { "" } else { "http://" };
    format!("{scheme}{proxy}")
}

/// The first of these variables that has a value.
fn variable(names: &[&str]) -> String {
    let names = names
        .iter()
        .flat_map(|name| [(*name).to_owned(), name.to_lowercase()]);
    let mut values = names.filter_map(|name| std::env::var(name).ok());
    values
        .find(|value| !value.trim().is_empty())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_proxied(server: &str, no: &str) -> bool {
        let environment = ProxyEnvironment {
            https: "proxy.corp:3128".to_owned(),
            no: no.to_owned(),
            ..ProxyEnvironment::default()
        };
        environment.proxy_for(&server.parse().unwrap()).is_some()
    }

    #[test]
    fn no_proxy_takes_domains_ranges_wildcards_and_ports() {
        let git = "https://git.corp.example/fleet.git";
        for no in [
            "corp.example",
            ".corp.example",
            "*.corp.example",
            "x, corp.example ,",
            "git.corp.example:443",
            "*",
        ] {
            assert!(!is_proxied(git, no), "{no}");
        }
        for no in ["", "orp.example", "git.corp.example:8443", "10.0.0.0/8"] {
            assert!(is_proxied(git, no), "{no}");
        }
        assert!(!is_proxied(
            "https://10.1.2.3:6443",
            "corp.example,10.0.0.0/8"
        ));
    }

    #[test]
    fn plain_http_and_this_machine_do_not_use_the_https_proxy() {
        for server in [
            "http://alertmanager.monitoring:9093",
            "https://127.0.0.1:6443",
            "https://localhost",
            "https://[::1]",
        ] {
            assert!(!is_proxied(server, ""), "{server}");
        }
    }
}
