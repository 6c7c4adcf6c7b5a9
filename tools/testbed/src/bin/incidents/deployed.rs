//! The part of a play that differs with `--deployer`: Flux or Argo CD applies the repository, which has no `.regraft/`.

use std::path::Path;

use anyhow::Result;
use regraft_testbed::alongside::{self, Client, Folder, User};
use regraft_testbed::{AuditMark, BareRepository, GitServer, Installation, WorkClone};
use serde_json::json;

use crate::configuration::CLUSTER;
use crate::stage::Stage;

/// Dropping it deletes the deployer's objects.
pub(crate) struct Deployed<'a> {
    stage: &'a Stage,
    client: &'a Client,
    git: GitServer,
    /// Each application is called `NAMESPACE-NAME`.
    namespaces: Vec<String>,
}

/// The repository of a play in these namespaces. It is behind a server if the cluster has a deployer.
pub(crate) fn repository<'a>(
    stage: &'a Stage,
    dir: &Path,
    namespaces: Vec<String>,
) -> Result<(BareRepository, Option<Deployed<'a>>)> {
    let Some(controllers) = &stage.controllers else {
        return Ok((BareRepository::create(&dir.join("fleet.git"))?, None));
    };
    let deployed = Deployed {
        stage,
        client: controllers.client(),
        git: alongside::git_server(dir)?,
        namespaces,
    };
    Ok((deployed.git.repository().clone(), Some(deployed)))
}

impl Deployed<'_> {
    /// Starts a member that ignores the applications of other plays.
    pub(crate) fn start_member(&self, dir: &Path, policies: &str) -> Result<Installation> {
        let dir = dir.join("regraft");
        alongside::write_policies(&dir, policies)?;
        let names = self
            .namespaces
            .iter()
            .map(|namespace| format!("{namespace}-*"));
        let rules = json!([{"names": names.collect::<Vec<_>>()}, {"ignore": true}]);
        let section = alongside::healing(&self.git, &rules);
        let kubeconfig = self
            .stage
            .cluster()
            .plane()
            .kubeconfig_of(User::Healer.name());
        Ok(alongside::start_member(
            &dir,
            [(CLUSTER.to_owned(), kubeconfig)].into(),
            &section,
            &[],
        )?)
    }

    /// Hands a pushed folder to the deployer, unless it has it already.
    pub(crate) fn deploy(
        &self,
        clone: &WorkClone,
        namespace: &str,
        name: &str,
        path: &str,
    ) -> Result<()> {
        let name = &format!("{namespace}-{name}");
        let folder = Folder {
            name,
            path,
            namespace,
        };
        Ok(self.client.deploy(folder, &self.git.url(), clone.path())?)
    }

    /// Only a person's pushes are announced: regraft has to ask for its own refresh.
    pub(crate) fn announce_push(&self) -> Result<()> {
        Ok(self.client.announce_push(&self.git.url())?)
    }

    /// The forbidden writes that name a namespace. The members of a cluster share a user, so a write outside the namespaces of
    /// plays counts for each play.
    pub(crate) fn forbidden_writes(&self, namespace: &str, from: AuditMark) -> Result<Vec<String>> {
        let mut writes = alongside::forbidden_writes(self.stage.cluster().plane(), from)?;
        let places = [
            namespace,
            " /",
            " regraft-system/",
            " kube-system/",
            " default/",
        ];
        writes.retain(|write| places.iter().any(|place| write.contains(place)));
        Ok(writes)
    }
}

impl Drop for Deployed<'_> {
    fn drop(&mut self) {
        for namespace in &self.namespaces {
            // Objects that stay only cost the deployer time.
            let _ = self.client.undeploy(namespace);
        }
    }
}
