//! The requests of people and forges to a deployer. They are not in the audit log.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::{Deployer, argocd, flux};
use crate::clock;
use crate::error::Error;
use crate::fleet::list;
use crate::https::ApiClient;
use crate::wait;

/// The API server refuses to list a new kind until it has filled its cache.
const FIRST_LIST_BOUND: Duration = Duration::from_secs(30);

/// Reads and writes the objects in the deployer's namespace. Each method fails as [`ApiClient::get`] does.
#[derive(Clone, Debug)]
pub struct Client {
    api: ApiClient,
    deployer: Deployer,
}

/// A folder of a repository as an application.
#[derive(Clone, Copy, Debug)]
pub struct Folder<'a> {
    /// The name of the deployer's object.
    pub name: &'a str,
    /// From the root of the repository.
    pub path: &'a str,
    /// The namespace of the objects in it.
    pub namespace: &'a str,
}

impl Client {
    pub(super) fn new(api: ApiClient, deployer: Deployer) -> Self {
        Self { api, deployer }
    }

    /// The deployer behind it.
    #[must_use]
    pub fn deployer(&self) -> Deployer {
        self.deployer
    }

    /// Deploys a folder in the usual way, unless it is deployed already. `clone` has the files of the repository at `url`.
    pub fn deploy(&self, folder: Folder<'_>, url: &str, clone: &Path) -> Result<(), Error> {
        if self.deployer == Deployer::ArgoCd {
            return self.create(&argocd::application(folder, url));
        }
        let source = folder.namespace;
        self.create(&flux::git_repository(source, url))?;
        if clone.join(folder.path).join("Chart.yaml").exists() {
            self.create(&flux::helm_release(folder, source))
        } else {
            self.create(&flux::kustomization(folder, source))
        }
    }

    /// Deletes the objects that [`Self::deploy`] made for a namespace.
    pub fn undeploy(&self, namespace: &str) -> Result<(), Error> {
        let fields: &[_] = match self.deployer {
            Deployer::ArgoCd => &[("Application", "/spec/destination/namespace")],
            Deployer::Flux => &[
                ("Kustomization", "/spec/targetNamespace"),
                ("HelmRelease", "/spec/targetNamespace"),
                ("GitRepository", "/metadata/name"),
            ],
        };
        for (kind, field) in fields {
            let is_there = |object: &Value| object.pointer(field) == Some(&json!(namespace));
            for name in self.names(kind, is_there)? {
                self.api.delete(&format!("{}/{name}", self.path(kind)))?;
            }
        }
        Ok(())
    }

    /// Refreshes every object that reads a repository, as the deployer's webhook does after a push.
    pub fn announce_push(&self, url: &str) -> Result<(), Error> {
        let kinds: &[_] = match self.deployer {
            Deployer::ArgoCd => &["ApplicationSet", "Application"],
            Deployer::Flux => &["GitRepository"],
        };
        for kind in kinds {
            for name in self.names(kind, |object| object["spec"].to_string().contains(url))? {
                self.refresh(kind, &name)?;
            }
        }
        Ok(())
    }

    /// Asks the deployer to reconcile one object now.
    pub fn refresh(&self, kind: &str, name: &str) -> Result<(), Error> {
        let now = clock::unix_time().as_nanos().to_string();
        let annotations = match kind {
            "Application" if self.get(kind, name)?["spec"]["sourceHydrator"].is_object() => {
                json!({"argocd.argoproj.io/refresh": "normal", "argocd.argoproj.io/hydrate": "normal"})
            }
            "Application" => json!({"argocd.argoproj.io/refresh": "normal"}),
            "ApplicationSet" => json!({"argocd.argoproj.io/application-set-refresh": "true"}),
            _ => json!({"reconcile.fluxcd.io/requestedAt": now}),
        };
        self.merge(
            kind,
            name,
            &json!({"metadata": {"annotations": annotations}}),
        )
    }

    /// Creates an object, unless it exists.
    pub fn create(&self, object: &Value) -> Result<(), Error> {
        let path = self.path(object["kind"].as_str().unwrap_or_default());
        match self.api.create(&path, object) {
            Ok(_) | Err(Error::Refused { status: 409, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Creates a namespace.
    pub fn create_namespace(&self, name: &str) -> Result<(), Error> {
        let namespace = json!({"metadata": {"name": name}});
        self.api.create("/api/v1/namespaces", &namespace).map(drop)
    }

    /// Reads an object.
    pub fn get(&self, kind: &str, name: &str) -> Result<Value, Error> {
        self.api.get(&format!("{}/{name}", self.path(kind)))
    }

    /// Changes an object by a merge patch.
    pub fn merge(&self, kind: &str, name: &str, patch: &Value) -> Result<(), Error> {
        let path = format!("{}/{name}", self.path(kind));
        self.api.merge(&path, patch).map(drop)
    }

    /// The names of the objects of a kind that the filter accepts.
    pub fn names(
        &self,
        kind: &str,
        accepts: impl Fn(&Value) -> bool,
    ) -> Result<Vec<String>, Error> {
        let all = wait::until(
            &format!("a list of {kind}"),
            FIRST_LIST_BOUND,
            || match self.api.get(&self.path(kind)) {
                Err(Error::Refused {
                    status: 429, body, ..
                }) => Err(body),
                answer => Ok(answer),
            },
        )??;
        let accepted = list(&all["items"]).filter(|object| accepts(object));
        let names = accepted.filter_map(|object| object["metadata"]["name"].as_str());
        Ok(names.map(str::to_owned).collect())
    }

    fn path(&self, kind: &str) -> String {
        let (version, namespace) = (api_version(kind), self.deployer.namespace());
        let root = if version == "v1" { "api" } else { "apis" };
        let plural = format!("{}s", kind.to_lowercase()).replace("rys", "ries");
        format!("/{root}/{version}/namespaces/{namespace}/{plural}")
    }
}

pub(super) fn object(deployer: Deployer, kind: &str, name: &str, spec: Value) -> Value {
    let metadata = json!({"name": name, "namespace": deployer.namespace()});
    json!({"apiVersion": api_version(kind), "kind": kind, "metadata": metadata, "spec": spec})
}

fn api_version(kind: &str) -> &'static str {
    match kind {
        "Application" | "ApplicationSet" | "AppProject" => "argoproj.io/v1alpha1",
        "GitRepository" | "HelmRepository" | "OCIRepository" => "source.toolkit.fluxcd.io/v1",
        "Kustomization" => "kustomize.toolkit.fluxcd.io/v1",
        "HelmRelease" => "helm.toolkit.fluxcd.io/v2",
        "ResourceSet" => "fluxcd.controlplane.io/v1",
        _ => "v1",
    }
}
