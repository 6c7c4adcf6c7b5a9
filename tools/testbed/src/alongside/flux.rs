//! Flux: its objects, and how its controllers start.

use serde_json::{Value, json};

use super::client::object;
use super::controllers::{Controllers, Settings, wait_for_kinds};
use super::member::{GIT_PASSWORD, GIT_USER};
use super::{Deployer, Folder, isolation};
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::Program;

/// Flux has no default. This one is longer than any play, so a commit arrives only if somebody asks for it.
const INTERVAL: &str = "30m";
const GIT_SECRET: &str = "git";
/// From "Increase the number of workers and limits" in <https://fluxcd.io/flux/installation/configuration/vertical-scaling/>.
const TUNED_SOURCE: [&str; 2] = ["--concurrent=10", "--requeue-dependency=5s"];
/// From "Enable in-memory kustomize builds" on the same page, which also asks for a tmpfs.
const TUNED_KUSTOMIZE: [&str; 2] = ["--concurrent=20", "--requeue-dependency=5s"];
/// Flux Operator runs outside the cluster, without its web page.
const OPERATOR: [&str; 2] = ["--enable-leader-election=false", "--web-server-port=0"];

/// A GitRepository that follows `main`.
#[must_use]
pub fn git_repository(name: &str, url: &str) -> Value {
    let spec = json!({"url": url, "ref": {"branch": "main"}, "secretRef": {"name": GIT_SECRET}});
    reconciled("GitRepository", name, spec)
}

/// An OCIRepository that follows the tag `latest`.
#[must_use]
pub fn oci_repository(name: &str, url: &str) -> Value {
    reconciled("OCIRepository", name, json!({"url": url, "insecure": true}))
}

/// A HelmRepository.
#[must_use]
pub fn helm_repository(name: &str, url: &str) -> Value {
    reconciled("HelmRepository", name, json!({"url": url}))
}

/// A Kustomization of a folder in the GitRepository `source`.
#[must_use]
pub fn kustomization(folder: Folder<'_>, source: &str) -> Value {
    let spec = json!({
        "sourceRef": {"kind": "GitRepository", "name": source},
        "path": format!("./{}", folder.path),
        "targetNamespace": folder.namespace,
        "prune": true,
    });
    reconciled("Kustomization", folder.name, spec)
}

/// A HelmRelease of a chart in the GitRepository `source`. It follows each commit.
#[must_use]
pub fn helm_release(folder: Folder<'_>, source: &str) -> Value {
    let chart = json!({
        "sourceRef": {"kind": "GitRepository", "name": source},
        "chart": format!("./{}", folder.path),
        "reconcileStrategy": "Revision",
    });
    let spec = json!({"chart": {"spec": chart}, "releaseName": folder.name, "targetNamespace": folder.namespace});
    reconciled("HelmRelease", folder.name, spec)
}

fn reconciled(kind: &str, name: &str, mut spec: Value) -> Value {
    spec["interval"] = json!(INTERVAL);
    object(Deployer::Flux, kind, name, spec)
}

pub(super) fn install(
    controllers: &mut Controllers,
    plane: &ControlPlane,
    settings: Settings,
) -> Result<(), Error> {
    let definitions = controllers.programs.join("crds").display().to_string();
    plane.kubectl(["create", "--validate=false", "--filename", &definitions])?;
    wait_for_kinds(plane)?;
    controllers.client().create(&json!({
        "kind": "Secret",
        "metadata": {"name": GIT_SECRET},
        "stringData": {"username": GIT_USER, "password": GIT_PASSWORD},
    }))?;
    let (artifacts, port) = (controllers.dir.join("artifacts"), controllers.port()?);
    std::fs::create_dir_all(&artifacts).map_err(Error::file("create", &artifacts))?;
    let program = |name: &str| Program::new(controllers.programs.join(name));
    let source = program("source-controller").args([
        format!("--storage-path={}", artifacts.display()),
        format!("--storage-addr=127.0.0.1:{port}"),
        format!("--storage-adv-addr=127.0.0.1:{port}"),
    ]);
    let kustomize = program("kustomize-controller");
    let programs = match settings {
        Settings::Default => vec![
            ("source-controller", source),
            ("kustomize-controller", kustomize),
            ("helm-controller", program("helm-controller")),
            (
                "flux-operator",
                program("operator")
                    .env("GODEBUG", "fips140=on")
                    .args(OPERATOR),
            ),
        ],
        Settings::Tuned => vec![
            ("source-controller", source.args(TUNED_SOURCE)),
            (
                "kustomize-controller",
                isolation::with_tmpfs(kustomize.args(TUNED_KUSTOMIZE)),
            ),
        ],
    };
    for (name, program) in programs {
        let (health, metrics) = (controllers.port()?, controllers.port()?);
        let program = program
            .env("RUNTIME_NAMESPACE", Deployer::Flux.namespace())
            .args([format!("--health-addr=127.0.0.1:{health}")])
            .args([format!("--metrics-addr=127.0.0.1:{metrics}")]);
        controllers.run(name, program, health)?;
    }
    Ok(())
}
