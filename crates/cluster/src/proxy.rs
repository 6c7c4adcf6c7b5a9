//! The proxy on the way to an API server: the kubeconfig's `proxy-url`, else the environment's.
//!
//! As kubectl does: `proxy-url` holds for its cluster whatever `NO_PROXY` says, `HTTPS_PROXY` and `HTTP_PROXY` only where
//! `NO_PROXY` does not name the server, and never for this machine itself.

use crate::error::Error;
use http::Uri;
pub(crate) use regraft_outbound::ProxyEnvironment as Environment;
use regraft_outbound::Tunnel;

/// The tunnel to a server; none for a direct connection.
pub(crate) fn of(
    server: &Uri,
    named: Option<&str>,
    environment: &Environment,
) -> Result<Option<Tunnel>, Error> {
    let tunnel = |proxy: &str, origin: &str| {
        Tunnel::new(proxy, server).map_err(|malformed| Error::Client {
            reason: format!("{origin} {malformed}"),
        })
    };
    if let Some(named) = named.map(str::trim).filter(|named| !named.is_empty()) {
        return tunnel(named, "the kubeconfig's proxy-url").map(Some);
    }
    let variable = match server.scheme_str() {
        Some("http") => "HTTP_PROXY",
        _ => "HTTPS_PROXY",
    };
    let url = url::Url::parse(&server.to_string()).ok();
    let proxy = url.and_then(|url| environment.proxy_for(&url));
    proxy.map(|proxy| tunnel(&proxy, variable)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(server: &str, named: Option<&str>, no: &str, expected: Option<&str>) {
        let environment = Environment {
            http: String::new(),
            https: "proxy.corp:3128".to_owned(),
            no: no.to_owned(),
        };
        let found = of(&server.parse().unwrap(), named, &environment).unwrap();
        assert_eq!(
            found.map(|tunnel| tunnel.proxy.to_string()).as_deref(),
            expected,
            "{server} {no}"
        );
    }

    #[test]
    fn the_kubeconfig_names_the_proxy_before_the_environment() {
        let corp = Some("http://proxy.corp:3128/");
        let (far, near) = ("https://a.example:6443", "https://10.1.2.3:6443");
        check(far, None, "", corp);
        check(
            far,
            Some("socks5://me:pw@near:1080"),
            "a.example",
            Some("socks5://me:pw@near:1080/"),
        );
        check(far, None, "localhost, .example,", None);
        check(far, None, "b.example", corp);
        check(far, None, "*", None);
        check(near, None, "10.0.0.0/8", None);
        check("http://a.example", None, "", None);
        for own in [
            "https://127.0.0.1:6443",
            "https://localhost",
            "https://[::1]:6443",
        ] {
            check(own, None, "", None);
        }
    }

    #[test]
    fn what_is_no_proxy_is_refused_without_its_password() {
        let server = "https://a.example".parse().unwrap();
        for wrong in ["ftp://me:hunter2@proxy", "http://me:hunter2@pro xy"] {
            let error = of(&server, Some(wrong), &Environment::default())
                .err()
                .unwrap();
            let text = error.to_string();
            assert!(
                text.contains("proxy-url") && !text.contains("hunter2"),
                "{text}"
            );
        }
    }
}
