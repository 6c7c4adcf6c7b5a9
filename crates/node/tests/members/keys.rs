//! What the holder of each key can do, and cannot: the claims of docs/develop/threats.md that no test of a feature makes.

mod calls;
mod cluster;
mod member;
mod push;

use crate::support::{READY_BOUND, Trio};
use regraft_testbed::Port;
use std::path::PathBuf;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

impl Trio {
    /// A file among the certificates.
    fn certificate_file(&self, name: &str) -> PathBuf {
        self.folder.path().join("certs").join(name)
    }

    /// A channel to a listener, with the certificate of this name or with none. It connects at the first call.
    fn channel(&self, holder: Option<&str>, port: &Port) -> Channel {
        let read = |name: String| std::fs::read(self.certificate_file(&name)).unwrap();
        let ca = Certificate::from_pem(read("ca.pem".to_owned()));
        let mut tls = ClientTlsConfig::new().ca_certificate(ca);
        if let Some(name) = holder {
            let (cert, key) = (format!("{name}.pem"), format!("{name}-key.pem"));
            tls = tls.identity(Identity::from_pem(read(cert), read(key)));
        }
        let endpoint = Endpoint::from_shared(format!("https://127.0.0.1:{}", port.number()));
        let endpoint = endpoint.unwrap().tls_config(tls).unwrap();
        endpoint.timeout(READY_BOUND).connect_lazy()
    }
}
