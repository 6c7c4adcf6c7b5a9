//! What an incident is played in: a namespace of the node, a repository, one member of regraft, and a person.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use anyhow::{Context as _, Result};
use regraft_testbed::git::BareRepository;
use regraft_testbed::{
    ApiClient, AuditMark, Author, Installation, InstallationOptions, RealCluster, WorkClone,
};
use serde_json::{Value, json};

use crate::incident::Presence;
use crate::manifests::{DATABASE, File, NAMESPACE};

/// Name of the cluster in `.regraft/` and in the member's configuration.
const CLUSTER: &str = "real";
/// The shortest that a member accepts.
const POLL_INTERVAL_S: u64 = 1;
/// A member leads itself within a second; the rest is for a busy machine.
const LEADER_BOUND: Duration = Duration::from_secs(60);
/// Where what the servers need is kept, on the node.
const OUTSIDE: &str = "/var/lib/outside";
/// Short times, and no limit that a catalogue would meet.
const POLICY: &str = "confirmFor: 3s
  verifyFor: 8s
  rolloutWait: 40s
  verifyDeadline: 120s
  cooldown: 5s
  lockLease: 15s
  maxActionsPerHour: 100
  maxSameActionPerDay: 100";

/// Dropping it ends the member and removes the namespace.
pub(crate) struct World<'a> {
    pub(crate) node: &'a RwLock<RealCluster>,
    pub(crate) api: ApiClient,
    pub(crate) person: WorkClone,
    pub(crate) regraft: Installation,
    dir: PathBuf,
    namespace: String,
    repository: BareRepository,
    begin: AuditMark,
    first_pods: Vec<(String, String)>,
}

impl<'a> World<'a> {
    /// Makes the namespace, pushes the first commit and starts the member.
    pub(crate) fn start(
        node: &'a RwLock<RealCluster>,
        dir: &Path,
        namespace: &str,
        files: &[File],
    ) -> Result<Self> {
        let (api, kubeconfig, begin) = {
            let node = node.read().unwrap_or_else(PoisonError::into_inner);
            let plane = node.plane();
            let api = plane.api().clone();
            (api, plane.regraft_kubeconfig(), plane.audit_mark())
        };
        let object = json!({"metadata": {"name": namespace}});
        api.create("/api/v1/namespaces", &object)?;
        let repository = BareRepository::create(&dir.join("fleet.git"))?;
        let person = repository.clone_to(&dir.join("clone"), &Author::named("Shop Team"))?;
        person.write(".regraft/fleet.yaml", &configuration(namespace, files))?;
        let regraft = Installation::start(
            &dir.join("regraft"),
            &InstallationOptions {
                members: 1,
                repository: repository.file_url(),
                credentials: None,
                poll_interval_s: POLL_INTERVAL_S,
                clusters: BTreeMap::from([(CLUSTER.to_owned(), kubeconfig)]),
                log_level: "info".to_owned(),
            },
        );
        let mut world = Self {
            node,
            api,
            person,
            regraft: regraft.context("start a member")?,
            dir: dir.to_path_buf(),
            namespace: namespace.to_owned(),
            repository,
            begin,
            first_pods: Vec::new(),
        };
        world.set_database(Presence::There)?;
        world.commit("Add the shop", files)?;
        world.person.push()?;
        world.regraft.wait_leader(LEADER_BOUND)?;
        Ok(world)
    }

    /// The folder with its repository, and the member's data and log.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// A person commits files.
    pub(crate) fn commit(&self, message: &str, files: &[File]) -> Result<()> {
        for File { path, text } in files {
            let text = text.replace(NAMESPACE, &self.namespace);
            self.person.write(path, &text)?;
        }
        self.person.commit(message)?;
        Ok(())
    }

    /// Takes away what servers need, or brings it back.
    pub(crate) fn set_database(&self, presence: Presence) -> Result<()> {
        let cluster = self.node.read().unwrap_or_else(PoisonError::into_inner);
        let node = cluster.nodes().first().context("there is no node")?;
        let folder = node.folder(OUTSIDE).join(&self.namespace);
        let file = folder.join(DATABASE);
        match presence {
            Presence::There => std::fs::create_dir_all(&folder)
                .and_then(|()| std::fs::write(&file, ""))
                .with_context(|| format!("create {}", file.display())),
            Presence::Away => {
                std::fs::remove_file(&file).with_context(|| format!("remove {}", file.display()))
            }
        }
    }

    /// A person runs kubectl; gives what it prints.
    pub(crate) fn kubectl(&self, arguments: &str) -> Result<String> {
        let node = self.node.read().unwrap_or_else(PoisonError::into_inner);
        let namespace = format!("--namespace={}", self.namespace);
        let words = std::iter::once(namespace.as_str()).chain(arguments.split(' '));
        Ok(node.plane().kubectl(words)?)
    }

    /// A person agrees to the newest proposal.
    pub(crate) fn approve(&self) -> Result<()> {
        let incidents = self.incidents()?;
        let newest = incidents.last().context("there is no incident")?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let (id, hash) = (text(&newest["id"]), text(&newest["plan"]["diffHash"]));
        self.regraft.regraft(&["approve", &id, "--diff", &hash])?;
        Ok(())
    }

    /// All applications in the cluster, as regraft tells them.
    pub(crate) fn applications(&self) -> Result<Vec<Value>> {
        Ok(items(self.regraft.json(&["get", "applications"])?))
    }

    /// All incidents, oldest first.
    pub(crate) fn incidents(&self) -> Result<Vec<Value>> {
        let mut found = items(self.regraft.json(&["get", "incidents"])?);
        found.sort_by_key(|incident| incident["openedAt"].as_str().map(str::to_owned));
        Ok(found)
    }

    /// Subjects of regraft's commits on the tracked branch.
    pub(crate) fn repairs(&self) -> Result<Vec<String>> {
        let lines = self
            .repository
            .log("%(trailers:key=Regraft-Incident,valueonly,separator=%x2C)%x09%s")?;
        let ours = lines.iter().filter_map(|line| line.split_once('\t'));
        Ok(ours
            .filter(|(incident, _)| !incident.is_empty())
            .map(|(_, subject)| subject.to_owned())
            .collect())
    }

    /// How many branches there are: a proposal has one of its own.
    pub(crate) fn branches(&self) -> Result<usize> {
        Ok(self.repository.branches()?.len())
    }

    /// All commits with their files, also those of proposals.
    pub(crate) fn history(&self) -> Result<String> {
        let log = ["log", "--all", "--stat", "--format=%n%h %an: %s"];
        Ok(self.repository.git(log)?)
    }

    /// Whether a revision holds the application's files as the person has them.
    pub(crate) fn has_own_files(&self, revision: &str, folder: &str) -> Result<bool> {
        let tree = |revision: &str| {
            let tree = format!("{revision}:{folder}");
            self.person.git(["rev-parse", &tree])
        };
        Ok(tree(revision)? == tree("HEAD")?)
    }

    /// The newest commit with this subject.
    pub(crate) fn commit_named(&self, subject: &str) -> Result<String> {
        let lines = self.repository.log("%H %s")?;
        let found = lines.iter().find_map(|line| {
            let (commit, found) = line.split_once(' ')?;
            (found == subject).then(|| commit.to_owned())
        });
        found.with_context(|| format!("no commit is called {subject:?}"))
    }

    /// Lines of the member's log that call a person.
    pub(crate) fn pages(&self) -> Result<Vec<String>> {
        let member = self.regraft.members().next().context("a member")?;
        let log = std::fs::read_to_string(member.log()).context("read the member's log")?;
        let pages = log.lines().filter(|line| line.contains("regraft::page"));
        Ok(pages.map(str::to_owned).collect())
    }

    /// What regraft deleted in the namespace.
    pub(crate) fn deletions(&self) -> Result<Vec<String>> {
        let node = self.node.read().unwrap_or_else(PoisonError::into_inner);
        let requests = node.plane().regraft_requests(self.begin)?;
        let place = format!(" {}/", self.namespace);
        let mut written = requests.written;
        written.retain(|line| line.starts_with("delete") && line.contains(&place));
        Ok(written)
    }

    /// The pods of the namespace, without those that are on their way out.
    pub(crate) fn pods(&self) -> Result<Vec<Value>> {
        let path = format!("/api/v1/namespaces/{}/pods", self.namespace);
        let mut pods = items(self.api.get(&path)?["items"].take());
        pods.retain(|pod| pod["metadata"]["deletionTimestamp"].is_null());
        Ok(pods)
    }

    pub(crate) fn pods_of(&self, server: &str) -> Result<Vec<Value>> {
        let mut pods = self.pods()?;
        pods.retain(|pod| pod["metadata"]["labels"]["app"] == server);
        Ok(pods)
    }

    /// The Deployment or StatefulSet of this name.
    pub(crate) fn workload(&self, name: &str) -> Result<Value> {
        let place = format!("/apis/apps/v1/namespaces/{}", self.namespace);
        let deployment = self.api.get(&format!("{place}/deployments/{name}"));
        match deployment {
            Ok(found) => Ok(found),
            Err(_) => Ok(self.api.get(&format!("{place}/statefulsets/{name}"))?),
        }
    }

    /// Ready addresses behind a Service.
    pub(crate) fn ready_addresses(&self, service: &str) -> Result<usize> {
        let path = format!(
            "/apis/discovery.k8s.io/v1/namespaces/{}/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3D{service}",
            self.namespace
        );
        let slices = items(self.api.get(&path)?["items"].take());
        let endpoints = slices
            .iter()
            .filter_map(|slice| slice["endpoints"].as_array());
        let endpoints = endpoints.flatten();
        Ok(endpoints
            .filter(|endpoint| endpoint["conditions"]["ready"] == true)
            .count())
    }

    /// Remembers which pods there are.
    pub(crate) fn remember_pods(&mut self) -> Result<()> {
        self.first_pods = self.pods()?.iter().map(name_and_uid).collect();
        Ok(())
    }

    /// UIDs of the remembered pods whose names begin so.
    pub(crate) fn first_uids(&self, name: &str) -> Vec<String> {
        let own = self
            .first_pods
            .iter()
            .filter(|(it, _)| it.starts_with(name));
        own.map(|(_, uid)| uid.clone()).collect()
    }

    /// UIDs of the pods there are now whose names begin so.
    pub(crate) fn uids(&self, name: &str) -> Result<BTreeSet<String>> {
        let pods = self.pods()?;
        let own = pods.iter().map(name_and_uid);
        let own = own.filter(|(it, _)| it.starts_with(name));
        Ok(own.map(|(_, uid)| uid).collect())
    }
}

impl Drop for World<'_> {
    fn drop(&mut self) {
        // The member first, so that it sees nothing go. The controllers remove the rest while others are played.
        for id in self.regraft.ids() {
            if let Ok(member) = self.regraft.member(id) {
                member.kill();
            }
        }
        let _ = self
            .api
            .delete(&format!("/api/v1/namespaces/{}", self.namespace));
    }
}

/// One application for each first folder of the files.
fn configuration(namespace: &str, files: &[File]) -> String {
    let folders: BTreeSet<&str> = files
        .iter()
        .filter_map(|file| Some(file.path.split_once('/')?.0))
        .collect();
    let mut text = format!(
        "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata:\n  name: {CLUSTER}\n---\n\
         apiVersion: regraft.dev/v1alpha1\nkind: Policy\nmetadata:\n  name: short\nspec:\n  {POLICY}\n"
    );
    for folder in folders {
        // Inventories are kept by the application's name, for all namespaces.
        text.push_str(&format!(
            "---\napiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata:\n  name: {namespace}-{folder}\nspec:\n  \
             path: {folder}\n  namespace: {namespace}\n  clusters: [{CLUSTER}]\n  policy: short\n  mode: auto\n  prune: true\n"
        ));
    }
    text
}

fn name_and_uid(pod: &Value) -> (String, String) {
    let text = |key: &str| pod["metadata"][key].as_str().unwrap_or_default().to_owned();
    (text("name"), text("uid"))
}

fn items(list: Value) -> Vec<Value> {
    match list {
        Value::Array(items) => items,
        _ => Vec::new(),
    }
}
