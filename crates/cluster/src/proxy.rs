//! The proxy on the way to an API server: the kubeconfig's `proxy-url`, else the environment's.
//!
//! As kubectl does: `proxy-url` holds for its cluster whatever `NO_PROXY` says, `HTTPS_PROXY` and `HTTP_PROXY` only where
//! `NO_PROXY` does not name the server, and never for this machine itself.

use crate::error::Error;
use http::Uri;
pub(crate) use regraft_outbound::ProxyEnvironment as Environment;

/// What a client takes as a proxy.
const SCHEMES: &[&str] = &["http", "https", "socks5"];

/// The proxy for a server; none where it is reached without. Errors: what is named is no proxy.
pub(crate) fn of(
    server: &Uri,
    named: Option<&str>,
    environment: &Environment,
) -> Result<Option<Uri>, Error> {
    if let Some(named) = named.map(str::trim).filter(|named| !named.is_empty()) {
        return parsed(named, "the kubeconfig's proxy-url").map(Some);
    }
    let name = match server.scheme_str() {
        Some("http") => "HTTP_PROXY",
        _ => "HTTPS_PROXY",
    };
    let server = url::Url::parse(&server.to_string()).ok();
    let proxy = server.and_then(|server| environment.proxy_for(&server));
    proxy.map(|proxy| parsed(&proxy, name)).transpose()
}

/// The server's URL for a tunnel. The library would take port 443 for plain HTTP too.
pub(crate) fn destination(server: &Uri) -> Uri {
    let has_no_port = server.scheme_str() == Some("http") && server.port().is_none();
    let host = server.host().filter(|_| has_no_port);
    let named = host.and_then(|host| format!("http://{host}:80{}", server.path()).parse().ok());
    named.unwrap_or_else(|| server.clone())
}

/// A proxy without a scheme is asked by HTTP.
fn parsed(proxy: &str, name: &str) -> Result<Uri, Error> {
    let whole = match proxy.contains("://") {
        true => proxy.to_owned(),
        false => format!("http://{proxy}"),
    };
    let uri: Option<Uri> = whole.parse().ok();
    let uri = uri.filter(|uri| {
        SCHEMES
            .iter()
            .any(|scheme| uri.scheme_str() == Some(scheme))
    });
    // Its words stay out of the message: they may hold a password.
    uri.ok_or_else(|| Error::Client {
        reason: format!(
            "{name} is not a URL of a proxy: write it as http://HOST:PORT, https:// or socks5://"
        ),
    })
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
            found.map(|it| it.to_string()).as_deref(),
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
    fn a_tunnel_to_plain_http_goes_to_port_80() {
        let to = |server: &str| destination(&server.parse().unwrap()).to_string();
        assert_eq!(to("http://a.example/k8s"), "http://a.example:80/k8s");
        assert_eq!(to("http://a.example:8080/"), "http://a.example:8080/");
        assert_eq!(to("https://a.example/"), "https://a.example/");
    }

    #[test]
    fn what_is_no_proxy_is_refused_without_its_password() {
        let server = "https://a.example".parse().unwrap();
        for wrong in ["ftp://me:hunter2@proxy", "http://me:hunter2@pro xy"] {
            let error = of(&server, Some(wrong), &Environment::default()).unwrap_err();
            let text = error.to_string();
            assert!(
                text.contains("proxy-url") && !text.contains("hunter2"),
                "{text}"
            );
        }
    }
}
