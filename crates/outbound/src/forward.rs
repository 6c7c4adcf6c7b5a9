//! Sends plain HTTP through a proxy as curl and Go do: the request line holds the whole URL (RFC 9112, section 3.2.2).
//! ureq would ask for a tunnel, which proxies commonly allow only to port 443.
//!
//! Assumptions: a connection carries one request, and ureq's first write holds the whole request line.

use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use ureq::Error;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, DefaultConnector, NextTimeout, Transport,
};

/// Resolves and connects to an HTTP or HTTPS proxy in place of the server.
#[derive(Clone, Debug)]
pub(crate) struct ForwardProxy(Intercept);

/// A connection to the proxy. Its `Debug` shows no password.
#[derive(Debug)]
pub(crate) struct Forwarded {
    connection: Box<dyn Transport>,
    proxy: Intercept,
    /// The server's scheme, host and port, until the request line has left.
    origin: Option<String>,
}

impl ForwardProxy {
    /// None if `proxy` is no URL.
    pub(crate) fn new(proxy: &Uri) -> Option<Self> {
        // The matcher takes the user and the password out of the URL, and encodes them.
        let matcher = Matcher::builder().all(proxy.to_string()).build();
        let any_server = Uri::from_static("http://server");
        matcher.intercept(&any_server).map(Self)
    }
}

impl Resolver for ForwardProxy {
    fn resolve(
        &self,
        _server: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        DefaultResolver::default().resolve(self.0.uri(), config, timeout)
    }
}

impl Connector for ForwardProxy {
    type Out = Forwarded;

    fn connect(
        &self,
        server: &ConnectionDetails<'_>,
        chained: Option<()>,
    ) -> Result<Option<Forwarded>, Error> {
        let proxy = ConnectionDetails {
            uri: self.0.uri(),
            addrs: server.addrs.clone(),
            current_time: server.current_time.clone(),
            run_connector: server.run_connector.clone(),
            register_shutdown: server.register_shutdown.clone(),
            ..*server
        };
        let connection = DefaultConnector::new().connect(&proxy, chained)?;
        let host = server.uri.host().unwrap_or_default();
        let origin = match server.uri.port_u16() {
            Some(port) => format!("http://{host}:{port}"),
            None => format!("http://{host}"),
        };
        Ok(connection.map(|connection| Forwarded {
            connection,
            proxy: self.0.clone(),
            origin: Some(origin),
        }))
    }
}

impl Transport for Forwarded {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.connection.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        let Some(origin) = self.origin.take() else {
            return self.connection.transmit_output(amount, timeout);
        };
        let output = self.connection.buffers().output();
        let capacity = output.len();
        let head = for_proxy(&output[..amount], &origin, &self.proxy);
        for part in head.chunks(capacity) {
            self.connection.buffers().output()[..part.len()].copy_from_slice(part);
            self.connection.transmit_output(part.len(), timeout)?;
        }
        Ok(())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.connection.await_input(timeout)
    }

    fn is_open(&mut self) -> bool {
        self.connection.is_open()
    }
}

/// Puts the origin before the path, and the proxy's credentials after the request line.
fn for_proxy(head: &[u8], origin: &str, proxy: &Intercept) -> Vec<u8> {
    let after = |mark: u8| {
        let found = head.iter().position(|byte| *byte == mark);
        found.map_or(head.len(), |index| index + 1)
    };
    let (path, headers) = (after(b' '), after(b'\n'));
    let mut rewritten = [&head[..path], origin.as_bytes(), &head[path..headers]].concat();
    if let Some(credentials) = proxy.basic_auth() {
        rewritten.extend_from_slice(b"Proxy-Authorization: ");
        rewritten.extend_from_slice(credentials.as_bytes());
        rewritten.extend_from_slice(b"\r\n");
    }
    rewritten.extend_from_slice(&head[headers..]);
    rewritten
}
