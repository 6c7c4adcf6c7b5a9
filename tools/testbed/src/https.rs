//! The Kubernetes API for tests and measurements: blocking, one connection that is kept. Starting kubectl
//! for each look would cost a third of a second of processor time, and a connection for each look a good part of what
//! the server needs to answer it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

use crate::error::Error;
use crate::pki::Identity;

/// As many as look or write at the same time.
const IDLE_CONNECTIONS: usize = 32;
/// It includes the TLS handshake, which takes seconds on a busy machine.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A request that takes longer is a hanging server.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// A list of all pods of a large test is a few MiB.
const LARGEST_ANSWER_BYTES: u64 = 64 * 1024 * 1024;

/// Speaks to one API server as one user.
#[derive(Clone, Debug)]
pub struct ApiClient {
    server: String,
    agent: ureq::Agent,
}

/// The answer to a request.
#[derive(Clone, Debug)]
pub struct Response {
    /// HTTP status.
    pub status: u16,
    /// The body.
    pub body: String,
}

impl ApiClient {
    pub(crate) fn new(port: u16, authority_pem: &str, client: &Identity) -> Result<Self, Error> {
        let server = format!("https://127.0.0.1:{port}");
        let failed = |source| Error::Tls {
            server: server.clone(),
            source: Box::new(source),
        };
        let root = Certificate::from_pem(authority_pem.as_bytes()).map_err(failed)?;
        let own = Certificate::from_pem(client.certificate_pem.as_bytes()).map_err(failed)?;
        let key = PrivateKey::from_pem(client.key_pem.as_bytes()).map_err(failed)?;
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::from([root]))
            .client_cert(Some(ClientCert::new_with_certs(&[own], key)))
            .unversioned_rustls_crypto_provider(Arc::new(
                rustls::crypto::aws_lc_rs::default_provider(),
            ))
            .build();
        let agent = ureq::Agent::config_builder()
            .tls_config(tls)
            .proxy(None)
            .user_agent("testbed")
            .accept("application/json")
            .http_status_as_error(false)
            .max_idle_connections_per_host(IDLE_CONNECTIONS)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_global(Some(ANSWER_TIMEOUT))
            .build()
            .new_agent();
        Ok(Self { server, agent })
    }

    /// Reads an object or list.
    ///
    /// # Errors
    /// `Refused` for any status but 200, `Request` where the server cannot be reached.
    pub fn get(&self, path: &str) -> Result<Value, Error> {
        self.json("GET", path, None)
    }

    /// Creates an object.
    ///
    /// # Errors
    /// As `get`.
    pub fn create(&self, path: &str, object: &Value) -> Result<Value, Error> {
        self.json("POST", path, Some(("application/json", object)))
    }

    /// Changes an object by a JSON merge patch.
    ///
    /// # Errors
    /// As `get`.
    pub fn merge(&self, path: &str, patch: &Value) -> Result<Value, Error> {
        self.json("PATCH", path, Some(("application/merge-patch+json", patch)))
    }

    /// Deletes an object.
    ///
    /// # Errors
    /// As `get`.
    pub fn delete(&self, path: &str) -> Result<Value, Error> {
        self.json("DELETE", path, None)
    }

    /// Defines a namespaced kind in version `v1alpha1`, without a schema.
    ///
    /// # Errors
    /// As `get`.
    pub fn define_kind(&self, group: &str, kind: &str, subresources: &Value) -> Result<(), Error> {
        let anything = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        let plural = format!("{}s", kind.to_lowercase());
        let definition = json!({
            "metadata": {"name": format!("{plural}.{group}")},
            "spec": {
                "group": group,
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": plural},
                "versions": [{
                    "name": "v1alpha1", "served": true, "storage": true,
                    "subresources": subresources, "schema": {"openAPIV3Schema": anything},
                }],
            },
        });
        let definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
        self.create(definitions, &definition).map(drop)
    }

    /// The events of a list for a day, beginning with its present objects.
    ///
    /// # Errors
    /// `TimedOut` if the server keeps refusing, as it does until it has filled its cache of a new kind.
    pub fn watch(&self, path: &str) -> Result<impl Iterator<Item = Value> + use<>, Error> {
        let url = format!("{}{path}?watch=1&timeoutSeconds=86400", self.server);
        let answer = crate::wait::until(&format!("a watch of {path}"), ANSWER_TIMEOUT, || {
            let request = self.agent.get(&url).config().timeout_global(None);
            let answer = request.http_status_as_error(true).build().call();
            answer.map_err(|error| error.to_string())
        })?;
        let lines = io::BufRead::lines(io::BufReader::new(answer.into_body().into_reader()));
        Ok(lines.map_while(|line| serde_json::from_str(&line.ok()?).ok()))
    }

    /// Sends any request and gives whatever answer comes.
    ///
    /// # Errors
    /// `Request` where the server cannot be reached, or its answer is not HTTP.
    pub fn request(
        &self,
        method: &str,
        path: &str,
        body: Option<(&str, &str)>,
    ) -> Result<Response, Error> {
        self.exchange(method, path, body)
            .map_err(|source| Error::Request {
                method: method.to_owned(),
                path: path.to_owned(),
                source: io::Error::other(source),
            })
    }

    fn json(&self, method: &str, path: &str, body: Option<(&str, &Value)>) -> Result<Value, Error> {
        let text = body.map(|(kind, value)| (kind, value.to_string()));
        let body = text.as_ref().map(|(kind, text)| (*kind, text.as_str()));
        let response = self.request(method, path, body)?;
        if !(200..300).contains(&response.status) {
            return Err(Error::Refused {
                method: method.to_owned(),
                path: path.to_owned(),
                status: response.status,
                body: response.body,
            });
        }
        serde_json::from_str(&response.body).map_err(|error| Error::Unreadable {
            what: format!("{method} {path}"),
            detail: error.to_string(),
        })
    }

    fn exchange(
        &self,
        method: &str,
        path: &str,
        body: Option<(&str, &str)>,
    ) -> Result<Response, ureq::Error> {
        let request = ureq::http::Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.server));
        let mut answer = match body {
            Some((kind, value)) => {
                let request = request.header("Content-Type", kind);
                self.agent.run(request.body(value)?)?
            }
            None => self.agent.run(request.body(())?)?,
        };
        let status = answer.status().as_u16();
        let body = answer.body_mut().with_config();
        let body = body.limit(LARGEST_ANSWER_BYTES).read_to_string()?;
        Ok(Response { status, body })
    }
}
