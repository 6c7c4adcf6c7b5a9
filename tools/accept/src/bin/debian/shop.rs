//! Work for the member: a cluster, and a repository with a kustomization that only the builder can render.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::{ControlPlane, GitServer, HttpOptions, StartOptions};

use crate::machine::Machine;
use crate::service::CONFIGURATION;

const FLEET: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: { name: staging }
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: { name: shop }
spec: { path: shop, clusters: [staging], namespace: default }
";
const KUSTOMIZATION: &str = "\
configMapGenerator:
  - { name: prices, literals: [tea=3] }
";
/// The name of the ConfigMap, before kustomize's hash.
pub(crate) const GENERATED: &str = "prices-";

pub(crate) struct Shop {
    plane: ControlPlane,
    git: GitServer,
}

impl Shop {
    pub(crate) fn start(dir: &Path) -> Result<Self> {
        let options = StartOptions {
            name: "staging".to_owned(),
            nodes: 0,
        };
        let plane = ControlPlane::start(dir, &options)?;
        let git = GitServer::http(dir, HttpOptions::default())?;
        write_files(&dir.join("fleet"))?;
        git.seed(&dir.join("fleet"))?;
        Ok(Self { plane, git })
    }

    /// Configures the member as the shipped file advises, and waits for the ConfigMap.
    pub(crate) fn sync(&self, machine: &Machine) -> Result<()> {
        let kubeconfig = self
            .plane
            .kubectl(["config", "view", "--raw", "--flatten"])?;
        machine.write("/root/staging.kubeconfig", &kubeconfig)?;
        let url = self.git.url();
        machine.sh(&format!(
            "install -m 640 -g regraft /root/staging.kubeconfig /etc/regraft/
             echo 'repositories: [{{ name: fleet, url: \"{url}\", branch: main }}]' >> {CONFIGURATION}
             sed -i 's/^#clusters:/clusters:/; s/^#\\(.*kubeconfig:\\)/\\1/' {CONFIGURATION}
             systemctl restart regraft"
        ))?;
        machine.until("regraft describe application shop")?;
        machine.sh("regraft sync shop --wait --timeout 90s")?;
        let found = self
            .plane
            .kubectl(["get", "configmaps", "--namespace=default"])?;
        ensure!(found.contains(GENERATED), "the cluster has only {found}");
        Ok(())
    }
}

/// Writes the files of the repository.
pub(crate) fn write_files(folder: &Path) -> Result<()> {
    for (place, name, content) in [
        (".regraft", "fleet.yaml", FLEET),
        ("shop", "kustomization.yaml", KUSTOMIZATION),
    ] {
        let place = folder.join(place);
        let written = std::fs::create_dir_all(&place)
            .and_then(|()| std::fs::write(place.join(name), content));
        written.with_context(|| format!("write {name} into {}", place.display()))?;
    }
    Ok(())
}
