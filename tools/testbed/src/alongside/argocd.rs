//! Argo CD: its objects, and how its controllers start.
//!
//! Its package has only the program. So its kinds have no schema here, and it verifies no signatures, which takes scripts of
//! its image.

use std::os::unix::net::UnixStream;

use serde_json::{Value, json};

use super::client::object;
use super::controllers::{Controllers, Settings, wait_for_kinds};
use super::member::{GIT_PASSWORD, GIT_USER};
use super::{Client, Deployer, Folder};
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::Program;

/// The name of a plugin. It replaces `TAG` in the file `template` by the text of the file `tag`.
pub const PLUGIN: &str = "tagger";
/// Argo CD's default. Nothing else listens in its network namespace.
const COMMIT_SERVER_PORT: u16 = 8086;
/// <https://argo-cd.readthedocs.io/en/stable/operator-manual/high_availability/> gives these processors for 1,000 applications,
/// and advises a longer timeout. The FAQ advises a poll every 15 minutes beside a webhook.
const TUNED_CONTROLLER: &str = "--status-processors=50 --operation-processors=25 --repo-server-timeout-seconds=300 --app-resync=900";
/// The page on high availability advises retries of `git ls-remote`. Otherwise an application would wait for the next poll.
const TUNED_GIT_ATTEMPTS: &str = "3";

/// An Application that syncs a folder of `main` automatically.
#[must_use]
pub fn application(folder: Folder<'_>, url: &str) -> Value {
    let spec = json!({
        "project": "default",
        "source": {"repoURL": url, "path": folder.path, "targetRevision": "main"},
        "destination": {"server": "https://kubernetes.default.svc", "namespace": folder.namespace},
        "syncPolicy": {"automated": {"prune": true}},
    });
    object(Deployer::ArgoCd, "Application", folder.name, spec)
}

/// An ApplicationSet with one generator, and an Application as its Go template.
#[must_use]
pub fn application_set(name: &str, generator: &Value, application: &Value) -> Value {
    let metadata = json!({"name": application["metadata"]["name"]});
    let template = json!({"metadata": metadata, "spec": application["spec"]});
    let spec = json!({"goTemplate": true, "generators": [generator], "template": template});
    object(Deployer::ArgoCd, "ApplicationSet", name, spec)
}

/// An AppProject that allows everything.
#[must_use]
pub fn project(name: &str) -> Value {
    let spec = json!({
        "sourceRepos": ["*"],
        "destinations": [{"server": "*", "namespace": "*"}],
        "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
    });
    object(Deployer::ArgoCd, "AppProject", name, spec)
}

pub(super) fn install(
    controllers: &mut Controllers,
    plane: &ControlPlane,
    settings: Settings,
) -> Result<(), Error> {
    define_kinds(plane)?;
    create_settings(controllers.client())?;
    if settings == Settings::Tuned {
        ignore_churn(controllers.client())?;
    }
    let (redis, repo_server) = (controllers.port()?, controllers.port()?);
    let program = Program::new(controllers.programs.join("redis-server"));
    let flags = [
        "--bind",
        "127.0.0.1",
        "--save",
        "",
        "--port",
        &redis.to_string(),
    ];
    controllers.run("redis", program.args(flags), redis)?;
    let cache = format!("--redis=127.0.0.1:{redis}");

    let metrics = controllers.port()?;
    let flags = format!(
        "{cache} --address=127.0.0.1 --port={repo_server} --metrics-address=127.0.0.1 --metrics-port={metrics}"
    );
    let mut program = component(controllers, "repo-server", &flags)?;
    if settings == Settings::Tuned {
        program = program.env("ARGOCD_GIT_ATTEMPTS_COUNT", TUNED_GIT_ATTEMPTS);
    }
    controllers.run("repo-server", program, repo_server)?;

    let metrics = controllers.port()?;
    let flags = format!("{cache} --repo-server=127.0.0.1:{repo_server} --metrics-port={metrics}");
    if settings == Settings::Tuned {
        let flags = format!("{flags} {TUNED_CONTROLLER}");
        return run(controllers, "application-controller", &flags, metrics);
    }
    let flags =
        format!("{flags} --hydrator-enabled --commit-server=127.0.0.1:{COMMIT_SERVER_PORT}");
    run(controllers, "application-controller", &flags, metrics)?;

    let (metrics, probe, webhook) = (
        controllers.port()?,
        controllers.port()?,
        controllers.port()?,
    );
    let flags = format!(
        "--argocd-repo-server=127.0.0.1:{repo_server} --metrics-addr=127.0.0.1:{metrics} \
         --probe-addr=127.0.0.1:{probe} --webhook-addr=127.0.0.1:{webhook}"
    );
    run(controllers, "applicationset-controller", &flags, probe)
}

/// Starts the hydrator's commit server, and the server of the [`PLUGIN`]. The first has a fixed socket in `/tmp`, so only one
/// Argo CD on a machine can have it.
pub(super) fn install_extensions(controllers: &mut Controllers) -> Result<(), Error> {
    controllers
        .client()
        .create(&git_secret("git-write", "repo-write-creds"))?;
    let flags = "--address=127.0.0.1 --metrics-address=127.0.0.1";
    run(controllers, "commit-server", flags, COMMIT_SERVER_PORT)?;

    let generate = json!({"command": ["sh", "-c", "sed s/TAG/$(cat tag)/ template"]});
    let plugin = json!({"kind": "ConfigManagementPlugin", "metadata": {"name": PLUGIN}, "spec": {"generate": generate}});
    let file = controllers.dir.join("plugin.yaml");
    std::fs::write(&file, plugin.to_string()).map_err(Error::file("write", &file))?;
    let program = component(controllers, "cmp-server", "--config-dir-path=.")?;
    let socket = controllers.dir.join(format!("plugins/{PLUGIN}.sock"));
    let connect = || UnixStream::connect(&socket).map(drop);
    controllers.run_until("cmp-server", program, connect)
}

fn run(controllers: &mut Controllers, name: &str, flags: &str, port: u16) -> Result<(), Error> {
    let program = component(controllers, name, flags)?;
    controllers.run(name, program, port)
}

fn component(controllers: &Controllers, name: &str, flags: &str) -> Result<Program, Error> {
    let (programs, dir) = (&controllers.programs, &controllers.dir);
    let path = std::env::var("PATH").unwrap_or_default();
    let mut program = Program::new(programs.join("argocd"))
        .args(flags.split(' '))
        .env("PATH", format!("{}:{path}", programs.display()))
        .env("ARGOCD_BINARY_NAME", format!("argocd-{name}"))
        .env("ARGOCD_FAKE_IN_CLUSTER", "true")
        .env("ARGOCD_GPG_ENABLED", "false")
        .env("ARGOCD_ASK_PASS_SOCK", dir.join("password.sock"));
    for (variable, folder) in [
        ("ARGOCD_TLS_DATA_PATH", "tls"),
        ("ARGOCD_SSH_DATA_PATH", "ssh"),
        ("ARGOCD_PLUGINSOCKFILEPATH", "plugins"),
    ] {
        let folder = dir.join(folder);
        std::fs::create_dir_all(&folder).map_err(Error::file("create", &folder))?;
        program = program.env(variable, folder);
    }
    Ok(program)
}

fn define_kinds(plane: &ControlPlane) -> Result<(), Error> {
    for (kind, subresources) in [
        ("Application", json!({})),
        ("AppProject", json!({})),
        ("ApplicationSet", json!({"status": {}})),
    ] {
        plane
            .api()
            .define_kind("argoproj.io", kind, &subresources)?;
    }
    wait_for_kinds(plane)
}

fn create_settings(client: &Client) -> Result<(), Error> {
    let own = |name| json!({"name": name, "labels": {"app.kubernetes.io/part-of": "argocd"}});
    let objects = [
        json!({"kind": "ConfigMap", "metadata": own("argocd-cm")}),
        json!({
            "kind": "Secret",
            "metadata": own("argocd-secret"),
            "stringData": {"server.secretkey": "unused-without-the-api-server"},
        }),
        git_secret("git", "repo-creds"),
        project("default"),
    ];
    objects.iter().try_for_each(|object| client.create(object))
}

/// Argo CD's install manifests keep these kinds and updates from the controller, in `argocd-cm`.
fn ignore_churn(client: &Client) -> Result<(), Error> {
    let exclusions = json!([{
        "apiGroups": ["", "discovery.k8s.io", "coordination.k8s.io"],
        "kinds": ["Endpoints", "EndpointSlice", "Lease"],
    }]);
    let data = json!({
        "resource.exclusions": exclusions.to_string(),
        "resource.customizations.ignoreResourceUpdates.all": "jsonPointers: [/status]",
    });
    client.merge("ConfigMap", "argocd-cm", &json!({"data": data}))
}

fn git_secret(name: &str, secret_type: &str) -> Value {
    json!({
        "kind": "Secret",
        "metadata": {"name": name, "labels": {"argocd.argoproj.io/secret-type": secret_type}},
        "stringData": {"url": "http://127.0.0.1", "username": GIT_USER, "password": GIT_PASSWORD},
    })
}
