//! One Kustomization, HelmRelease or Application, in the same words for both tools.

use crate::Promotion;
use regraft_model::deployer::{Folder, Obstacle, ObstacleKind, Tool};
use regraft_model::sources::is_commit_id;
use regraft_model::{ObjectKey, Revision, Timestamp};
use std::collections::BTreeMap;

/// Most earlier releases that are kept of a unit.
pub(crate) const MAX_HISTORY: usize = 5;
/// The field managers that apply Git. Argo CD's server and Image Updater act for somebody else.
const MANAGERS: [&str; 7] = [
    "flux-operator",
    "kustomize-controller",
    "helm-controller",
    "argocd",
    "argocd-controller",
    "argocd-application-controller",
    "argocd-applicationset-controller",
];

/// One Kustomization, HelmRelease, ResourceSet or Application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    /// Its object.
    pub key: ObjectKey,
    /// Its controller.
    pub tool: Tool,
    /// The field manager that changed its spec last.
    pub writer: String,
    pub(crate) labels: BTreeMap<String, String>,
    /// Its annotations `regraft.dev/mode` and `regraft.dev/policy`.
    pub(crate) wishes: [Option<String>; 2],
    pub(crate) spec: Spec,
    pub(crate) status: Status,
    pub(crate) report: crate::StatusReport,
}

/// The part of a unit that makes its application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Spec {
    /// The fields that decide a build, as JSON.
    pub(crate) text: std::sync::Arc<str>,
    /// See [`regraft_model::deployer::Link::versions`].
    pub(crate) versions: Vec<(String, String)>,
    /// The `inputsFrom` of a ResourceSet.
    pub(crate) providers: serde_json::Value,
    /// Empty for the hub itself.
    pub(crate) destination: String,
    pub(crate) source: Source,
    pub(crate) folder: Folder,
    /// Its ApplicationSet, or the Flux object that applies it.
    pub(crate) owner: Option<ObjectKey>,
    pub(crate) project: String,
    pub(crate) stage: Option<ObjectKey>,
    pub(crate) is_suspended: bool,
    pub(crate) is_manual: bool,
    pub(crate) is_hydrated: bool,
    /// Whether Argo CD reads manifests from an OCI artifact that is no chart.
    pub(crate) has_oci_manifests: bool,
    pub(crate) prunes: bool,
    /// Whether the object itself sets values or a version.
    pub(crate) has_values: bool,
    /// Its objects of the kinds that regraft watches.
    pub(crate) inventory: Vec<ObjectKey>,
    /// Its custom resources.
    pub(crate) custom: Vec<ObjectKey>,
    /// The objects of Flux and Argo CD that it applies.
    pub(crate) children: Vec<ObjectKey>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Source {
    /// No commit arrives: a packaged chart, or a pinned revision.
    #[default]
    Pinned,
    Flux(ObjectKey),
    Git(Origin),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Status {
    pub(crate) phase: Phase,
    /// In the tool's own form. It may be no commit.
    pub(crate) revision: String,
    /// Whether a newer revision may have been applied in part or without success.
    pub(crate) is_outdated: bool,
    pub(crate) version: String,
    /// Changes when the controller begins to apply other inputs. Empty before the first time.
    pub(crate) attempt: String,
    /// The controller has applied nothing new since then.
    pub(crate) applied_at: Option<Timestamp>,
    pub(crate) delay: Option<Obstacle>,
    /// When the running sync began.
    pub(crate) terminable: Option<String>,
    pub(crate) unpruned: Option<Vec<ObjectKey>>,
    pub(crate) hook: Option<Box<Hook>>,
    /// The commits that it has applied, the newest first.
    pub(crate) history: Vec<Revision>,
    pub(crate) promotion: Option<Box<Promotion>>,
    /// Whether the controller could not compare Git with the cluster. Its list of objects is then unreliable.
    pub(crate) is_uncompared: bool,
}

/// A hook that has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hook {
    /// Its object. Flux names it only in the failure, so this is the HelmRelease.
    pub key: ObjectKey,
    /// The deployer's words; none while it runs.
    pub failure: Option<String>,
    /// Whether it belongs to the revision that the unit reports.
    pub is_current: bool,
    /// Whether no other hook runs beside it.
    pub is_alone: bool,
}

/// A Git repository as a deployer names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    /// Its URL.
    pub url: String,
    /// `HEAD`, or the name of a branch. For Argo CD it may turn out to be a tag.
    pub reference: String,
}

/// How far the controller is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    /// It has not begun.
    #[default]
    Pending,
    /// It may be writing.
    Applying,
    /// It has written all objects. That says nothing about their health.
    Applied,
    /// It could not build or write them.
    Failed(String),
    /// Helm has gone back to the previous release, and Git still asks for the failed one.
    RolledBack(String),
}

/// The commit that a cluster runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Running {
    /// This one.
    At(Revision),
    /// The same as before. Holds the best guess for whoever has not seen that.
    AsBefore(Option<Revision>),
    /// The deployer does not say. It follows the branch.
    Head,
}

impl Unit {
    /// How far its controller is.
    #[must_use]
    pub fn phase(&self) -> &Phase {
        &self.status.phase
    }

    /// The version of the chart, or the tag, that it tried last; may be empty.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.status.version
    }

    /// The version of a chart that it has chosen from a range.
    #[must_use]
    pub fn chosen_version(&self) -> Option<&str> {
        let mut versions = self
            .spec
            .versions
            .iter()
            .map(|(_, version)| version.as_str());
        versions.find(|version| !is_commit_id(version))
    }

    /// The commit that its own status names.
    #[must_use]
    pub fn commit(&self) -> Option<Revision> {
        commit_in(&self.status.revision)
    }

    /// Whether a newer revision than the one that it names may have been applied in part.
    #[must_use]
    pub fn is_outdated(&self) -> bool {
        self.status.is_outdated
    }

    /// The commit that it has synced, if only a file in that commit names the dry one.
    #[must_use]
    pub fn promotion(&self) -> Option<&Promotion> {
        self.status.promotion.as_deref()
    }

    /// The limit of regraft that keeps it from reading the unit's files, if it has met one.
    #[must_use]
    pub fn limit(&self) -> Option<&'static str> {
        self.spec
            .has_oci_manifests
            .then_some(crate::argocd::OCI_MANIFESTS)
    }

    /// Takes over the objects of its earlier state, while its controller cannot tell which ones Git has.
    pub(crate) fn keep_objects_of(&mut self, earlier: &Self) {
        let (own, earlier) = (&mut self.spec, &earlier.spec);
        let lists = [&earlier.inventory, &earlier.custom, &earlier.children];
        if self.status.is_uncompared && lists.iter().any(|list| !list.is_empty()) {
            [own.inventory, own.custom, own.children] = lists.map(Vec::clone);
        }
    }

    /// Whether its controller deletes the objects that leave Git.
    #[must_use]
    pub fn prunes(&self) -> bool {
        self.spec.prunes
    }

    /// Whether an object that has left Git still exists. Only Argo CD says so.
    #[must_use]
    pub fn has_left_over(&self, key: &ObjectKey) -> Option<bool> {
        Some(self.status.unpruned.as_ref()?.contains(key))
    }

    /// The namespace of its objects that name none.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.spec.folder.namespace
    }

    /// Its objects of the kinds that regraft watches, as its status lists them.
    #[must_use]
    pub fn inventory(&self) -> &[ObjectKey] {
        &self.spec.inventory
    }

    /// Its custom resources.
    #[must_use]
    pub fn custom_resources(&self) -> &[ObjectKey] {
        &self.spec.custom
    }

    /// The hook of its last sync that runs or has failed.
    #[must_use]
    pub fn hook(&self) -> Option<&Hook> {
        self.status.hook.as_deref()
    }

    /// Whether it is a ResourceSet.
    #[must_use]
    pub fn is_resource_set(&self) -> bool {
        crate::kinds::RESOURCE_SET.has(&self.key)
    }
}

impl std::fmt::Display for Origin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} of {}",
            self.reference,
            crate::url::identity(&self.url)
        )
    }
}

impl Origin {
    pub(crate) fn new(url: &str, reference: &str) -> Self {
        Self {
            url: url.to_owned(),
            reference: crate::first_of([reference.trim_start_matches("refs/heads/"), "HEAD"])
                .to_owned(),
        }
    }

    pub(crate) fn is_same(&self, other: &Self) -> bool {
        let is_default = |one: &Self, other: &Self| {
            one.reference == "HEAD" && matches!(&*other.reference, "main" | "master")
        };
        (self.reference == other.reference || is_default(self, other) || is_default(other, self))
            && crate::url::identity(&self.url) == crate::url::identity(&other.url)
    }
}

/// Whether a field manager applies Git. An unknown one counts as such.
#[must_use]
pub fn is_deployer(manager: &str) -> bool {
    manager.is_empty() || MANAGERS.contains(&manager)
}

/// The commit in `HEX`, `main@sha1:HEX` or `main/HEX`.
pub(crate) fn commit_in(revision: &str) -> Option<Revision> {
    let last = revision.rsplit([':', '/']).next()?;
    is_commit_id(last).then(|| last.into())
}

/// `HelmRelease shop/web`.
pub(crate) fn named(key: &ObjectKey) -> String {
    format!("{} {}/{}", key.kind, key.namespace, key.name)
}

pub(crate) fn obstacle(kind: ObstacleKind, message: String) -> Obstacle {
    Obstacle {
        kind,
        message,
        until: None,
    }
}
