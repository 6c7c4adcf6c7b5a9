//! Connections: authorities, proxy and time-outs.

use crate::authorities::{certificates, machine_authorities};
use crate::forward::ForwardProxy;
use crate::{Error, ProxyEnvironment};
use rustls::pki_types::CertificateDer;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use ureq::ProxyProtocol;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use url::{Host, Url};

/// How long a call may take.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// For a connection, and then for the head of the answer.
    pub answer: Duration,
    /// For the whole call.
    pub whole: Duration,
}

/// An agent for the server of `url`. It trusts only the authorities in `ca`, or else those of this machine.
///
/// # Errors
/// [`Error::Authority`].
pub fn agent(url: &Url, ca: Option<&Path>, patience: Patience) -> Result<ureq::Agent, Error> {
    let environment = ProxyEnvironment::with_fallbacks();
    agent_through(environment.proxy_for(url).as_deref(), url, ca, patience)
}

/// Whether the agent for `url` goes through a proxy.
pub(crate) fn uses_proxy(url: &Url) -> bool {
    usable(ProxyEnvironment::with_fallbacks().proxy_for(url).as_deref()).is_some()
}

/// Only clusters can use a SOCKS proxy. ureq would panic.
fn usable(proxy: Option<&str>) -> Option<ureq::Proxy> {
    proxy
        .and_then(|proxy| ureq::Proxy::new(proxy).ok())
        .filter(|proxy| matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https))
}

fn agent_through(
    proxy: Option<&str>,
    url: &Url,
    ca: Option<&Path>,
    patience: Patience,
) -> Result<ureq::Agent, Error> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let tls = TlsConfig::builder()
        .root_certs(authorities(ca)?)
        .unversioned_rustls_crypto_provider(provider);
    let proxy = usable(proxy);
    let config = ureq::Agent::config_builder()
        .tls_config(tls.build())
        .user_agent(concat!("regraft/", env!("CARGO_PKG_VERSION")))
        .http_status_as_error(false)
        .max_redirects(0)
        .timeout_connect(Some(patience.answer))
        .timeout_recv_response(Some(patience.answer))
        .timeout_recv_body(Some(patience.whole))
        .timeout_global(Some(patience.whole));
    let forward = proxy.as_ref().filter(|_| url.scheme() == "http");
    let Some(forward) = forward.and_then(|proxy| ForwardProxy::new(proxy.uri())) else {
        return Ok(config.proxy(proxy).build().new_agent());
    };
    // `ForwardProxy` rewrites only the first request of a connection.
    let config = config.proxy(None).max_idle_connections(0).build();
    Ok(ureq::Agent::with_parts(config, forward.clone(), forward))
}

/// Whether a URL stays on this machine.
#[must_use]
pub fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        host => host == Some(Host::Domain("localhost")),
    }
}

fn authorities(ca: Option<&Path>) -> Result<RootCerts, Error> {
    static OF_MACHINE: LazyLock<RootCerts> = LazyLock::new(|| roots(&machine_authorities()));
    let Some(file) = ca else {
        return Ok(OF_MACHINE.clone());
    };
    let pem = std::fs::read(file).map_err(|error| Error::Authority {
        file: file.to_owned(),
        why: error.to_string(),
    })?;
    Ok(roots(&certificates(&pem)))
}

fn roots(certificates: &[CertificateDer<'_>]) -> RootCerts {
    RootCerts::from(
        certificates
            .iter()
            .map(|it| Certificate::from_der(it).to_owned()),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead as _, BufReader, Read as _, Write as _};
    use std::net::TcpListener;
    use std::thread::JoinHandle;

    const PATIENCE: Patience = Patience {
        answer: Duration::from_secs(30),
        whole: Duration::from_secs(30),
    };
    const BODY: &str = "ping";

    /// A server that answers one request on each connection with 403, and returns the requests.
    fn refusing(connections: usize) -> (String, JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = move || {
            let (mut requests, mut kept_open) = (Vec::new(), Vec::new());
            for stream in listener.incoming().take(connections) {
                let mut reader = BufReader::new(stream.unwrap());
                let mut request = String::new();
                while !request.ends_with("\r\n\r\n") {
                    assert_ne!(reader.read_line(&mut request).unwrap(), 0, "{request}");
                }
                if request.starts_with("POST") {
                    let mut body = reader.by_ref().take(BODY.len() as u64);
                    body.read_to_string(&mut request).unwrap();
                }
                let answer = b"HTTP/1.1 403 No\r\ncontent-length: 0\r\n\r\n";
                reader.get_mut().write_all(answer).unwrap();
                requests.push(request);
                kept_open.push(reader);
            }
            requests
        };
        (address, std::thread::spawn(serve))
    }

    fn post(proxy: &str, url: &str, times: usize) -> Vec<Option<u16>> {
        let agent = agent_through(Some(proxy), &url.parse().unwrap(), None, PATIENCE).unwrap();
        let status = |_| Some(agent.post(url).send(BODY).ok()?.status().as_u16());
        (0..times).map(status).collect()
    }

    #[test]
    fn a_proxy_gets_plain_http_with_the_whole_url_and_its_credentials() {
        let (proxy, heard) = refusing(2);
        let url = "http://alerts.invalid:9093/api?a=b";
        let statuses = post(&format!("bot:p%40ss@{proxy}"), url, 2);
        assert_eq!(statuses, [Some(403); 2]);
        let start = format!("POST {url} HTTP/1.1\r\nProxy-Authorization: Basic Ym90OnBAc3M=\r\n");
        for request in heard.join().unwrap() {
            assert!(request.starts_with(&start), "{request}");
            assert!(
                request.contains("host: alerts.invalid:9093\r\n"),
                "{request}"
            );
            assert!(request.ends_with("\r\n\r\nping"), "{request}");
        }
    }

    #[test]
    fn https_asks_the_proxy_for_a_tunnel() {
        let (proxy, heard) = refusing(1);
        assert_eq!(post(&proxy, "https://forge.invalid/api", 1), [None]);
        let request = heard.join().unwrap().concat();
        assert!(
            request.starts_with("CONNECT forge.invalid:443 "),
            "{request}"
        );
    }

    #[test]
    fn a_socks_proxy_is_left_out() {
        let (server, heard) = refusing(1);
        let (proxy, url) = (format!("socks5://{server}"), format!("http://{server}/api"));
        assert_eq!(post(&proxy, &url, 1), [Some(403)]);
        let request = heard.join().unwrap().concat();
        assert!(request.starts_with("POST /api "), "{request}");
    }
}
