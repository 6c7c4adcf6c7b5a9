//! Real KEDA: its operator, and the metrics adapter that the cluster's own autoscaler asks.
//!
//! ```text
//! HorizontalPodAutoscaler ─> API server ─> adapter ─> operator ─> the trigger's server
//! ```
//!
//! Its admission webhooks do not run.

use std::path::Path;

use data_encoding::BASE64;
use serde_json::json;

use crate::addon::Addon;
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::fleet::list;
use crate::pki::Authority;
use crate::process::Program;

const NAMESPACE: &str = "keda";
/// The adapter's Service.
const SERVICE: &str = "keda-metrics-apiserver";
const API_SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
const API_SERVICE: &str = "v1beta1.external.metrics.k8s.io";
/// The operator's default for the adapter's questions.
const OPERATOR_PORT: u16 = 9666;
const ADAPTER_PORT: u16 = 6443;

/// Starts it in a folder below `dir`, and waits until the API server serves its metrics.
///
/// # Errors
/// As [`Addon::install`]; `Ended` or `TimedOut` when it does not get ready.
pub fn start(dir: &Path, plane: &ControlPlane) -> Result<Addon, Error> {
    let dir = dir.join(NAMESPACE);
    let mut keda = Addon::install(&dir, plane, Binary::Keda)?;
    let namespace = json!({"metadata": {"name": NAMESPACE}});
    plane.api().create("/api/v1/namespaces", &namespace)?;
    let authority = write_certificates(&dir)?;

    let operator = program(&keda, "operator").args(["--cert-dir=server"]);
    keda.run("operator", &operator, OPERATOR_PORT)?;
    let kubeconfig = keda.kubeconfig().display();
    let adapter = program(&keda, "adapter")
        .args([
            format!("--secure-port={ADAPTER_PORT}"),
            format!("--metrics-service-address=127.0.0.1:{OPERATOR_PORT}"),
            format!("--lister-kubeconfig={kubeconfig}"),
            format!("--authentication-kubeconfig={kubeconfig}"),
            format!("--authorization-kubeconfig={kubeconfig}"),
        ])
        .args([
            "--bind-address=127.0.0.1",
            "--tls-cert-file=server/tls.crt",
            "--tls-private-key-file=server/tls.key",
            "--cert-dir=client",
            // The operator has the default port for its own metrics.
            "--port=8082",
        ]);
    keda.run("adapter", &adapter, ADAPTER_PORT)?;

    register(plane, &authority)?;
    keda.wait_until("KEDA's metrics are available", || {
        let service = plane.api().get(&format!("{API_SERVICES}/{API_SERVICE}"));
        let service = service.map_err(|error| error.to_string())?;
        let is_available = list(&service["status"]["conditions"])
            .any(|condition| condition["type"] == "Available" && condition["status"] == "True");
        is_available
            .then_some(())
            .ok_or_else(|| service["status"].to_string())
    })?;
    Ok(keda)
}

/// Outside a pod, both programs need these variables.
fn program(keda: &Addon, name: &str) -> Program {
    keda.program(name)
        .env("WATCH_NAMESPACE", "")
        .env("KEDA_CLUSTER_OBJECT_NAMESPACE", NAMESPACE)
}

/// Both programs serve with the certificate in `server`. The adapter calls the operator with the one in `client`.
fn write_certificates(dir: &Path) -> Result<Authority, Error> {
    let authority = Authority::new("keda")?;
    let service = format!("{SERVICE}.{NAMESPACE}.svc");
    let server = authority.server("keda", &["127.0.0.1", service.as_str()])?;
    let client = authority.client("adapter", None)?;
    for (folder, identity) in [("server", server), ("client", client)] {
        let folder = dir.join(folder);
        std::fs::create_dir_all(&folder).map_err(Error::file("create", &folder))?;
        for (name, text) in [
            ("ca.crt", &authority.certificate_pem),
            ("tls.crt", &identity.certificate_pem),
            ("tls.key", &identity.key_pem),
        ] {
            let file = folder.join(name);
            std::fs::write(&file, text).map_err(Error::file("write", &file))?;
        }
    }
    Ok(authority)
}

/// Has the API server pass requests for external metrics on to the adapter.
fn register(plane: &ControlPlane, authority: &Authority) -> Result<(), Error> {
    plane.relay_to(ADAPTER_PORT)?;
    let service = json!({
        "metadata": {"name": SERVICE},
        "spec": {"type": "ExternalName", "externalName": "localhost"},
    });
    let services = format!("/api/v1/namespaces/{NAMESPACE}/services");
    plane.api().create(&services, &service)?;
    let registration = json!({
        "apiVersion": "apiregistration.k8s.io/v1",
        "kind": "APIService",
        "metadata": {"name": API_SERVICE},
        "spec": {
            "group": "external.metrics.k8s.io",
            "version": "v1beta1",
            "groupPriorityMinimum": 100,
            "versionPriority": 100,
            "service": {"namespace": NAMESPACE, "name": SERVICE, "port": ADAPTER_PORT},
            "caBundle": BASE64.encode(authority.certificate_pem.as_bytes()),
        },
    });
    plane.api().create(API_SERVICES, &registration).map(drop)
}
