//! `clusters` and `kubeconfigDir`: how the member reaches each cluster.

use super::check::{Check, NAME_RULE, is_name};
use super::parse::location;
use super::schema;
use crate::spanned::Spanned;
use regraft_cluster::KubeconfigSource;
use regraft_model::id::ClusterName;
use regraft_model::problem::{Problem, Severity};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A file in `kubeconfigDir` may have this after its cluster's name.
const SUFFIX: &str = ".kubeconfig";

/// One cluster, by the name that `Cluster` objects give.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterAccess {
    /// The name of these credentials.
    pub name: ClusterName,
    /// How the member connects.
    pub way: Way,
    /// Whether regraft shows its applications and incidents there.
    pub mirror: bool,
}

/// The way to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Way {
    /// Directly, with these credentials.
    Kubeconfig(KubeconfigSource),
    /// Through the agent of the same name, which may see only this namespace if one is given.
    Agent(Option<String>),
}

impl ClusterAccess {
    /// None if its agent dials in.
    pub fn kubeconfig(&self) -> Option<&KubeconfigSource> {
        match &self.way {
            Way::Kubeconfig(source) => Some(source),
            Way::Agent(_) => None,
        }
    }
}

impl Check<'_> {
    pub(super) fn clusters(
        &mut self,
        clusters: Vec<schema::Cluster>,
        listen: &schema::Listen,
        dir: Option<&Path>,
    ) -> Vec<ClusterAccess> {
        let mut names = BTreeMap::new();
        let access = |cluster: schema::Cluster| {
            self.name("cluster", &cluster.name);
            self.unique(&mut names, &cluster.name, "clusters");
            if let Some(namespace) = &cluster.namespace {
                self.name("namespace", namespace);
            }
            let name = cluster.name.value.as_str().into();
            let mirror = cluster.mirror;
            let way = self.way(cluster, listen, dir)?;
            Some(ClusterAccess { name, way, mirror })
        };
        clusters.into_iter().filter_map(access).collect()
    }

    /// Adds a cluster for each file in the folder that `clusters` does not cover yet, and gives the folder.
    ///
    /// The files are not read here: a broken one is a lost cluster, and must not keep the member from the other clusters.
    pub(super) fn kubeconfig_dir(
        &mut self,
        written: &Spanned<String>,
        clusters: &mut Vec<ClusterAccess>,
    ) -> PathBuf {
        let dir = self.path(&written.value);
        if !self.whole_path(written, &written.value) {
            return dir;
        }
        let files = visible_files(&dir).unwrap_or_else(|error| {
            if self.looks_at_machine() {
                let message = format!("the folder {} cannot be read: {error}", dir.display());
                self.wrong(
                    written,
                    "Unreadable",
                    message,
                    "create it, or check its permissions",
                );
            }
            Vec::new()
        });
        for path in files {
            let file = path.file_name().unwrap_or_default().to_string_lossy();
            let name = file.strip_suffix(SUFFIX).unwrap_or(&file);
            let covers = |access: &ClusterAccess| {
                access.name.as_str() == name
                    || access
                        .kubeconfig()
                        .is_some_and(|source| source.path == path)
            };
            if clusters.iter().any(covers) {
                continue;
            }
            if !is_name(name) {
                self.warnings.push(Problem {
                    location: location(self.file, &written.referenced),
                    severity: Severity::Warning,
                    reason: "BadName".to_owned(),
                    message: format!(
                        "regraft ignores {}, because `{name}` is not a valid name for a cluster",
                        path.display()
                    ),
                    action: NAME_RULE.to_owned(),
                });
                continue;
            }
            clusters.push(ClusterAccess {
                name: name.into(),
                way: Way::Kubeconfig(KubeconfigSource {
                    path,
                    context: None,
                    namespace: None,
                }),
                mirror: false,
            });
        }
        dir
    }

    /// A kubeconfig that exists and names a server.
    pub(super) fn kubeconfig(
        &mut self,
        file: &Spanned<String>,
        context: Option<String>,
        namespace: Option<String>,
    ) -> KubeconfigSource {
        let before = self.problems();
        let source = KubeconfigSource {
            path: self.file("kubeconfig", file),
            context,
            namespace,
        };
        // A file that cannot be read is reported already.
        if self.looks_at_machine()
            && self.problems() == before
            && let Err(error) = source.server()
        {
            let action = "correct the kubeconfig, or set another `context`";
            self.wrong(file, "BadKubeconfig", error.to_string(), action);
        }
        source
    }

    fn way(
        &mut self,
        cluster: schema::Cluster,
        listen: &schema::Listen,
        dir: Option<&Path>,
    ) -> Option<Way> {
        let namespace = cluster.namespace.map(|it| it.value);
        if let (None, false, Some(dir)) = (&cluster.kubeconfig, cluster.agent, dir) {
            return Some(Way::Kubeconfig(KubeconfigSource {
                path: file_in(dir, &cluster.name.value),
                context: cluster.context,
                namespace,
            }));
        }
        let (reason, message, action) = match (&cluster.kubeconfig, cluster.agent) {
            (Some(file), false) => {
                let source = self.kubeconfig(file, cluster.context, namespace);
                return Some(Way::Kubeconfig(source));
            }
            (None, false) => (
                "MissingField",
                "the cluster has no `kubeconfig`",
                "set `kubeconfig`, or `agent: true` if the cluster connects through an agent",
            ),
            (None, true) if listen.agents.is_none() => (
                "MissingField",
                "the cluster's agent cannot connect, because `listen.agents` is missing",
                "add `agents: \"0.0.0.0:7601\"` under `listen`",
            ),
            (None, true) if cluster.context.is_none() => return Some(Way::Agent(namespace)),
            (_, true) => (
                "Conflict",
                "a cluster with an agent cannot have a kubeconfig, because the agent uses its own credentials",
                "remove either `agent`, or both `kubeconfig` and `context`",
            ),
        };
        self.wrong(&cluster.name, reason, message, action);
        None
    }
}

/// The kubeconfig of a cluster in `kubeconfigDir`. While it is missing, that cluster is lost.
fn file_in(dir: &Path, cluster: &str) -> PathBuf {
    let with_suffix = dir.join(format!("{cluster}{SUFFIX}"));
    match with_suffix.is_file() {
        true => with_suffix,
        false => dir.join(cluster),
    }
}

/// The cluster that a member reaches with the service account of its own pod.
pub(super) fn own_cluster(clusters: &[ClusterAccess]) -> Option<ClusterName> {
    let is_own = |access: &&ClusterAccess| {
        access
            .kubeconfig()
            .is_some_and(KubeconfigSource::uses_own_service_account)
    };
    clusters
        .iter()
        .find(is_own)
        .map(|access| access.name.clone())
}

/// In the order of their names. Kubernetes keeps the versions of a mounted Secret in hidden entries.
fn visible_files(dir: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().starts_with('.') && entry.path().is_file() {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}
