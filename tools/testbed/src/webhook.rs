//! A validating admission webhook that answers as the test says.

use std::io::{self, BufReader};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use data_encoding::BASE64;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use crate::error::Error;
use crate::git::request::{Request, answer};
use crate::pki::Authority;

/// A client that stays silent for longer has gone.
const SILENCE_BOUND: Duration = Duration::from_secs(60);

/// From the `request` of an AdmissionReview to its `response`; none closes the connection.
type Review = dyn Fn(&Value) -> Option<Value> + Send + Sync;

/// A running HTTPS server. Dropping it ends it.
#[derive(Debug)]
pub struct Webhook {
    address: SocketAddr,
    authority_pem: String,
    is_closed: Arc<AtomicBool>,
}

impl Webhook {
    /// Starts one on a free port. It adds the UID to each response of `review`.
    ///
    /// # Errors
    /// `Start` when it cannot listen.
    pub fn start(
        review: impl Fn(&Value) -> Option<Value> + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let failed = |source| Error::Start {
            program: "webhook".to_owned(),
            source,
        };
        let authority = Authority::new("webhooks")?;
        let own = authority.server("webhook", &["127.0.0.1"])?;
        let tls = tls(&own.certificate_pem, &own.key_pem).map_err(failed)?;
        let listener = TcpListener::bind("127.0.0.1:0").map_err(failed)?;
        let webhook = Self {
            address: listener.local_addr().map_err(failed)?,
            authority_pem: authority.certificate_pem,
            is_closed: Arc::default(),
        };
        let (is_closed, review) = (Arc::clone(&webhook.is_closed), Arc::new(review));
        std::thread::spawn(move || {
            let open = listener.incoming();
            for stream in open
                .take_while(|_| !is_closed.load(Ordering::Relaxed))
                .flatten()
            {
                let (tls, review) = (Arc::clone(&tls), Arc::clone(&review));
                std::thread::spawn(move || serve(stream, tls, &*review));
            }
        });
        Ok(webhook)
    }

    /// A ValidatingWebhookConfiguration that sends it the requests of these rules, and fails closed.
    #[must_use]
    pub fn configuration(&self, name: &str, rules: &Value) -> Value {
        json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": name},
            "webhooks": [{
                "name": name,
                "admissionReviewVersions": ["v1"],
                "sideEffects": "None",
                "failurePolicy": "Fail",
                "rules": rules,
                "clientConfig": {
                    "url": format!("https://{}/validate", self.address),
                    "caBundle": BASE64.encode(self.authority_pem.as_bytes()),
                },
            }],
        })
    }
}

impl Drop for Webhook {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::Relaxed);
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}

fn tls(certificate_pem: &str, key_pem: &str) -> io::Result<Arc<ServerConfig>> {
    let certificate = CertificateDer::from_pem_slice(certificate_pem.as_bytes());
    let certificate = certificate.map_err(io::Error::other)?;
    let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes()).map_err(io::Error::other)?;
    let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    ServerConfig::builder_with_provider(crypto)
        .with_safe_default_protocol_versions()
        .and_then(|it| {
            it.with_no_client_auth()
                .with_single_cert(vec![certificate], key)
        })
        .map(Arc::new)
        .map_err(io::Error::other)
}

fn serve(stream: TcpStream, tls: Arc<ServerConfig>, review: &Review) -> io::Result<()> {
    stream.set_read_timeout(Some(SILENCE_BOUND))?;
    stream.set_nodelay(true)?;
    let connection = ServerConnection::new(tls).map_err(io::Error::other)?;
    let mut stream = StreamOwned::new(connection, stream);
    let Some(request) = Request::read(&mut BufReader::new(&mut stream), &mut io::sink())? else {
        return Ok(());
    };
    let asked: Value = serde_json::from_slice(&request.body)?;
    let Some(mut response) = review(&asked["request"]) else {
        return Ok(());
    };
    response["uid"] = asked["request"]["uid"].clone();
    let body =
        json!({"apiVersion": asked["apiVersion"], "kind": "AdmissionReview", "response": response});
    let headers = "Content-Type: application/json\r\n";
    answer(&mut stream, "200 OK", headers, body.to_string().as_bytes())
}
