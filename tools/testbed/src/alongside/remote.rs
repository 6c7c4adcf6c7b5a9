//! A cluster without a deployer of its own: a hub deploys to it.

use std::path::Path;

use serde_json::{Value, json};

use super::{Client, Deployer, Folder, argocd, flux, rights};
use crate::controlplane::{ControlPlane, StartOptions};
use crate::error::Error;

/// The name of the cluster, and of its Secret in the hub.
const NAME: &str = "edge";

/// Dropping it ends the cluster.
#[derive(Debug)]
pub struct Remote {
    /// The cluster.
    pub plane: ControlPlane,
    /// The hub's name for it.
    pub(super) destination: String,
    hub: Client,
}

impl Remote {
    /// Starts a cluster below `dir`, and gives the hub its credentials.
    ///
    /// # Errors
    /// See [`ControlPlane::start`].
    pub fn start(dir: &Path, hub: &Client) -> Result<Self, Error> {
        let plane = ControlPlane::start(dir, &StartOptions::named(NAME))?;
        rights::grant(plane.api())?;
        let path = plane.kubeconfig_of("deployer");
        let read = || Ok(serde_json::from_slice::<Value>(&std::fs::read(&path)?)?);
        let kubeconfig = read().map_err(Error::file("read", &path))?;
        let mut secret = json!({"kind": "Secret", "metadata": {"name": NAME}});
        let destination = match hub.deployer() {
            Deployer::Flux => {
                secret["stringData"]["value"] = json!(kubeconfig.to_string());
                format!("{}/{NAME}", Deployer::Flux.namespace())
            }
            Deployer::ArgoCd => {
                secret["metadata"]["labels"]["argocd.argoproj.io/secret-type"] = json!("cluster");
                secret["stringData"] = for_argo_cd(&kubeconfig);
                NAME.to_owned()
            }
        };
        hub.create(&secret)?;
        Ok(Self {
            plane,
            destination,
            hub: hub.clone(),
        })
    }

    /// Deploys a folder of the repository at `url` here, in a new namespace.
    ///
    /// # Errors
    /// When an API server refuses.
    pub fn deploy(&self, folder: Folder<'_>, url: &str) -> Result<(), Error> {
        let namespace = json!({"metadata": {"name": folder.namespace}});
        self.plane.api().create("/api/v1/namespaces", &namespace)?;
        if self.hub.deployer() == Deployer::ArgoCd {
            let mut application = argocd::application(folder, url);
            application["spec"]["destination"] =
                json!({"name": NAME, "namespace": folder.namespace});
            return self.hub.create(&application);
        }
        self.hub.create(&flux::git_repository(folder.name, url))?;
        let mut kustomization = flux::kustomization(folder, folder.name);
        kustomization["spec"]["kubeConfig"]["secretRef"]["name"] = json!(NAME);
        self.hub.create(&kustomization)
    }
}

fn for_argo_cd(kubeconfig: &Value) -> Value {
    let (cluster, user) = (
        &kubeconfig["clusters"][0]["cluster"],
        &kubeconfig["users"][0]["user"],
    );
    let tls = json!({
        "caData": cluster["certificate-authority-data"],
        "certData": user["client-certificate-data"],
        "keyData": user["client-key-data"],
    });
    let config = json!({"tlsClientConfig": tls});
    json!({"name": NAME, "server": cluster["server"], "config": config.to_string()})
}
