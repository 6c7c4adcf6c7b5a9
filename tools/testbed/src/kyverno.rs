//! Real Kyverno: its admission controller and its reports controller.
//!
//! The cluster gets Kyverno's whole installation, with its settings and rights. KWOK only plays its pods, so the API server
//! calls the admission controller on loopback.

use std::path::Path;

use crate::addon::Addon;
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::Program;

const NAMESPACE: &str = "kyverno";
/// The admission controller's default.
const WEBHOOK_PORT: u16 = 9443;
/// The admission controller has the default port for metrics.
const REPORTS_PORT: u16 = 8001;
/// Each controller creates one of these once it leads.
const SIGNS_OF_WORK: [&str; 2] = [
    "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/kyverno-policy-validating-webhook-cfg",
    "/apis/coordination.k8s.io/v1/namespaces/kyverno/leases/kyverno-reports-controller",
];

/// Starts it in a folder below `dir`, and waits until both controllers lead. A new policy takes effect some seconds later.
///
/// # Errors
/// As [`Addon::install`]; `Ended` or `TimedOut` when it does not get ready.
pub fn start(dir: &Path, plane: &ControlPlane) -> Result<Addon, Error> {
    let mut kyverno = Addon::install(&dir.join(NAMESPACE), plane, Binary::Kyverno)?;
    let account = |controller: &str| {
        format!("system:serviceaccount:{NAMESPACE}:kyverno-{controller}-controller")
    };
    let admission = program(&kyverno, "kyverno", "admission-controller").args([
        format!("--serverIP=127.0.0.1:{WEBHOOK_PORT}"),
        "--caSecretName=webhook-authority".to_owned(),
        "--tlsSecretName=webhook-certificate".to_owned(),
        format!("--backgroundServiceAccountName={}", account("background")),
        format!("--reportsServiceAccountName={}", account("reports")),
    ]);
    kyverno.run("admission", &admission, WEBHOOK_PORT)?;
    let reports = program(&kyverno, "reports-controller", "reports-controller")
        .args([format!("--metricsPort={REPORTS_PORT}")]);
    kyverno.run("reports", &reports, REPORTS_PORT)?;
    for path in SIGNS_OF_WORK {
        kyverno.wait_until("Kyverno's controllers lead", || {
            plane.api().get(path).map_err(|error| error.to_string())
        })?;
    }
    Ok(kyverno)
}

/// A program with the variables that tell a pod which part of the installation it is.
fn program(kyverno: &Addon, name: &str, controller: &str) -> Program {
    let deployment = format!("kyverno-{controller}");
    kyverno
        .program(name)
        .args([format!("--kubeconfig={}", kyverno.kubeconfig().display())])
        .env("KYVERNO_NAMESPACE", NAMESPACE)
        .env("KYVERNO_DEPLOYMENT", &deployment)
        .env("KYVERNO_POD_NAME", &deployment)
        .env("KYVERNO_SERVICEACCOUNT_NAME", &deployment)
        .env("KYVERNO_ROLE_NAME", format!("kyverno:{controller}"))
        .env("INIT_CONFIG", "kyverno")
        .env("METRICS_CONFIG", "kyverno-metrics")
}
