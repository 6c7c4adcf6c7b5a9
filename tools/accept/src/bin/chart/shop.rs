//! The Git server, and what a team commits: a shop of plain YAML, and notes that kustomize builds.

use std::path::Path;

use anyhow::{Result, ensure};
use regraft_testbed::realnode::Network;
use regraft_testbed::{Author, Credentials, GitServer, HttpOptions, WorkClone};
use serde_json::json;

use crate::site::{Site, until};

/// The name of the application, of its folder and of its namespace.
pub(crate) const SHOP: &str = "shop";
pub(crate) const NOTES: &str = "notes";
pub(crate) const REPLICAS: usize = 2;
/// See `tests/realnode/shop` for what the versions do.
pub(crate) const GOOD_IMAGE: &str = "registry.example.com/shop:1.0";
const CRASHING_IMAGE: &str = "registry.example.com/shop:2.0-crash";
/// The chart's name for the cluster that the members run in.
const HOME: &str = "in-cluster";
const MANIFEST: &str = "shop/shop.yaml";
const PASSWORD: &str = "only-for-tests-on-this-machine";
/// Short times, so that a repair takes seconds.
const POLICY: &str = "apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: { name: quick }
spec: { confirmFor: 3s, verifyFor: 8s }
";

pub(crate) struct Shop {
    /// Where pods reach the repository.
    pub(crate) url: String,
    server: GitServer,
    team: WorkClone,
    first_commit: String,
}

impl Shop {
    pub(crate) fn start(network: &Network, dir: &Path) -> Result<Self> {
        let credentials = Some(Credentials {
            user: "git".to_owned(),
            password: PASSWORD.to_owned(),
        });
        let server = GitServer::http(dir, HttpOptions { credentials })?;
        let loopback = format!("127.0.0.1:{}", server.port());
        let url = server
            .url()
            .replace(&loopback, &network.expose(server.port())?);
        let team = server.work_clone(&Author::named("Shop Team"))?;
        team.write(".regraft/policy.yaml", POLICY)?;
        team.write(".regraft/home.yaml", &cluster(HOME))?;
        team.write(".regraft/shop.yaml", &application(SHOP, SHOP, HOME))?;
        team.write(MANIFEST, &manifest())?;
        let first_commit = team.commit("Add the shop")?;
        team.push()?;
        Ok(Self {
            url,
            server,
            team,
            first_commit,
        })
    }

    /// Creates the Secret with the repository's password, and gives its name.
    pub(crate) fn share_password(site: &Site) -> Result<&'static str> {
        const NAME: &str = "fleet-git";
        site.put_secret(NAME, &json!({"password": PASSWORD}))?;
        Ok(NAME)
    }

    /// Takes the repository back to its first commit, for a new installation.
    pub(crate) fn reset(&self) -> Result<()> {
        self.team.reset_hard(&self.first_commit)?;
        Ok(self.team.force_push()?)
    }

    /// Commits a note, and waits until the cluster has it: regraft fetched, built and applied the commit.
    pub(crate) fn deliver(&self, site: &Site, note: &str) -> Result<()> {
        let kustomization = json!({
            "resources": ["namespace.yaml"],
            "configMapGenerator": [{"name": "note", "literals": [format!("text={note}")]}],
            "generatorOptions": {"disableNameSuffixHash": true},
        });
        self.team.pull()?;
        self.team
            .write(".regraft/notes.yaml", &application(NOTES, NOTES, HOME))?;
        self.team.write("notes/namespace.yaml", &namespace(NOTES))?;
        self.team
            .write("notes/kustomization.yaml", &kustomization.to_string())?;
        self.team.publish(&format!("Note: {note}"))?;
        until("the cluster has the committed note", || {
            let found = site
                .api()
                .get(&format!("/api/v1/namespaces/{NOTES}/configmaps/note"))?;
            ensure!(found["data"]["text"] == note, "it has {}", found["data"]);
            Ok(())
        })
    }

    /// Commits a release that crashes at its start.
    pub(crate) fn release_bad_image(&self) -> Result<()> {
        self.team.pull()?;
        self.team.replace(MANIFEST, GOOD_IMAGE, CRASHING_IMAGE)?;
        self.team.publish("Release 2.0")?;
        Ok(())
    }

    /// `Ok` if regraft made the newest commit, and the shop's file is as it was at first.
    pub(crate) fn is_reverted(&self) -> Result<()> {
        let repository = self.server.repository();
        let head = repository.git(["log", "--max-count=1", "--format=%B"])?;
        ensure!(
            head.contains("Regraft-Incident:"),
            "the newest commit is {head:?}"
        );
        let file = repository.file_at("HEAD", MANIFEST)?;
        ensure!(file.trim() == manifest().trim(), "regraft committed {file}");
        Ok(())
    }

    /// Commits another cluster, and the application `name`, which runs the shop there.
    pub(crate) fn open_in(&self, other: &str, name: &str) -> Result<()> {
        let text = [cluster(other), application(name, SHOP, other)].join("---\n");
        self.team.pull()?;
        self.team.write(&format!(".regraft/{other}.yaml"), &text)?;
        self.team.publish(&format!("Open the shop in {other}"))?;
        Ok(())
    }
}

fn cluster(name: &str) -> String {
    format!("apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{ name: {name} }}\n")
}

fn application(name: &str, folder: &str, cluster: &str) -> String {
    format!(
        "apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {{ name: {name} }}
spec: {{ path: {folder}, namespace: {folder}, clusters: [{cluster}], policy: quick, mode: auto, prune: true }}
"
    )
}

fn namespace(name: &str) -> String {
    format!("apiVersion: v1\nkind: Namespace\nmetadata: {{ name: {name} }}\n")
}

fn manifest() -> String {
    let namespace = namespace(SHOP);
    format!(
        "{namespace}---
apiVersion: apps/v1
kind: Deployment
metadata: {{ name: web }}
spec:
  replicas: {REPLICAS}
  selector:
    matchLabels: {{ app: web }}
  template:
    metadata:
      labels: {{ app: web }}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: {GOOD_IMAGE}
          readinessProbe: {{ httpGet: {{ path: /ready, port: 8080 }}, periodSeconds: 1, timeoutSeconds: 5 }}
"
    )
}
