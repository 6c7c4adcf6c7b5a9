//! The read-only inputs of the deciding parts. They hold no state of those parts.

use crate::alerts::Alertmanager;
use crate::cache::kinds_of;
use crate::fleet::TrackedBranch;
use crate::metrics::{Measured, Metrics};
use crate::{Cache, MemberState, ObservedCluster, Rendered, Sources};
use regraft_model::apply::{Inventory, KindVersion};
use regraft_model::finding::TargetStatus;
use regraft_model::id::RepositoryName;
use regraft_model::version::{Artifact, Version};
use regraft_model::{Application, Incident, Seconds, TargetKey, Timestamp};
use std::collections::BTreeSet;

/// The replicated state, Git and the clusters at one moment.
#[derive(Clone, Copy)]
pub(crate) struct Facts<'a> {
    pub(crate) now: Timestamp,
    pub(crate) state: &'a MemberState,
    pub(crate) sources: &'a Sources,
    pub(crate) cache: &'a Cache,
    pub(crate) metrics: &'a Metrics,
    pub(crate) alertmanagers: &'a [Alertmanager],
}

/// One application in one cluster at one moment. It shows no other cluster.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) now: Timestamp,
    pub(crate) key: &'a TargetKey,
    pub(crate) state: &'a MemberState,
    pub(crate) sources: &'a Sources,
    pub(crate) observed: Option<&'a ObservedCluster>,
    pub(crate) measured: Option<&'a Measured>,
    pub(crate) alertmanagers: &'a [Alertmanager],
    pub(crate) reads_logs: bool,
}

impl<'a> Facts<'a> {
    pub(crate) fn target(self, key: &'a TargetKey) -> Target<'a> {
        Target {
            now: self.now,
            key,
            state: self.state,
            sources: self.sources,
            observed: self.cache.observed.get(&key.cluster),
            measured: self.metrics.measured.get(&key.cluster),
            alertmanagers: self.alertmanagers,
            reads_logs: self.cache.reads_logs,
        }
    }
}

impl<'a> Target<'a> {
    pub(crate) fn application(&self) -> Option<&'a Application> {
        self.sources.application(&self.key.application)
    }

    /// Its objects: those of the build for its cluster, if it has one.
    pub(crate) fn rendered(&self) -> Option<&'a Rendered> {
        self.sources.rendered.of(self.key)
    }

    /// The application's objects, built without a cluster. If another tool deploys it, those that run.
    pub(crate) fn base(&self) -> Option<&'a Rendered> {
        self.sources.rendered.running(&self.key.application)
    }

    /// The images of its objects, and its charts.
    pub(crate) fn versions(&self) -> BTreeSet<Version> {
        let named = self
            .base()
            .into_iter()
            .flat_map(|base| &base.files.versions);
        let charts = named
            .filter(|version| version.artifact == Artifact::Chart)
            .cloned();
        let images = self.rendered().into_iter().flat_map(|rendered| {
            let objects = rendered.objects.iter();
            objects.flat_map(move |object| Version::public_in(object, &rendered.files))
        });
        images.chain(charts).collect()
    }

    /// Its status in the replicated state.
    pub(crate) fn reported(&self) -> Option<&'a TargetStatus> {
        self.state.statuses.get(self.key)
    }

    pub(crate) fn open_incidents(&self) -> impl Iterator<Item = &'a Incident> + use<'a> {
        self.state.open_incidents(&self.key.application)
    }

    /// The incidents of its application, open or ended.
    pub(crate) fn incidents(&self) -> impl Iterator<Item = &'a Incident> + use<'a> {
        let (all, name) = (self.state.incidents.values(), &self.key.application);
        all.filter(move |incident| incident.application == *name)
    }

    /// A repository, once its recorded head is read.
    pub(crate) fn read_head(&self, repository: &RepositoryName) -> Option<&'a TrackedBranch> {
        self.sources.read_head(self.state, repository)
    }

    /// The same while builds of its applications still run.
    pub(crate) fn at_head(&self, repository: &RepositoryName) -> Option<&'a TrackedBranch> {
        self.sources.at_head(self.state, repository)
    }

    /// How often its metrics are read.
    pub(crate) fn interval(&self) -> Seconds {
        self.sources.metrics_of(&self.key.cluster).interval
    }

    /// How old its newest metrics may be.
    pub(crate) fn patience(&self) -> Seconds {
        self.sources.patience(&self.key.cluster)
    }

    pub(crate) fn inventory(&self) -> Option<&'a Inventory> {
        let observed = self.observed?;
        observed.inventory(&self.key.application)
    }

    /// The inventory of a target, or else an empty one of this installation.
    pub(crate) fn inventory_or_empty(&self) -> Inventory {
        let empty = || Inventory {
            installation: self.state.installation.clone().unwrap_or_default(),
            ..Inventory::default()
        };
        self.inventory().cloned().unwrap_or_else(empty)
    }

    pub(crate) fn inventory_kinds(&self) -> impl Iterator<Item = KindVersion> {
        self.inventory().into_iter().flat_map(kinds_of)
    }

    pub(crate) fn is_retiring(&self) -> bool {
        let configured = self
            .application()
            .is_some_and(|application| application.clusters.contains(&self.key.cluster));
        let retiring = self.state.retiring.get(&self.key.application);
        !configured
            && retiring.is_some_and(|retiring| retiring.clusters.contains(&self.key.cluster))
    }
}
