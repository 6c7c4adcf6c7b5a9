//! What the shell may ask an engine between events.

use crate::Engine;
use crate::assess::{ObjectHealth, objects};
use crate::cache::Connection;
use crate::experiments::drill_ground;
use crate::metrics::{Scope, ServiceMetrics, services};
use crate::sync::{Wanted, wanted};
use regraft_model::drill::DrillGround;
use regraft_model::report::Report;
use regraft_model::{Application, ClusterName, Object, TargetKey, Timestamp};
use regraft_state::view::View;

impl Engine {
    /// The replicated state as this member knows it.
    pub fn view(&self) -> &View {
        &self.state
    }

    /// How the objects of a target are, in the order of their files.
    ///
    /// # Errors
    /// Why this member does not know, for people.
    pub fn objects(&self, now: Timestamp, target: &TargetKey) -> Result<Vec<ObjectHealth>, String> {
        objects(self.facts(now).target(target))
    }

    /// The metrics of a target's workloads.
    ///
    /// # Errors
    /// Why this member does not know them.
    pub fn services(
        &self,
        now: Timestamp,
        target: &TargetKey,
        scope: Scope,
    ) -> Result<Vec<ServiceMetrics>, String> {
        services(self.facts(now).target(target), scope)
    }

    /// The parts of a target's cluster that a drill may use; none while this member cannot see the target.
    pub fn drill_ground(&self, now: Timestamp, target: &TargetKey) -> Option<DrillGround> {
        drill_ground(self.facts(now).target(target))
    }

    /// What a sync would ask a cluster for, were an application's objects these. Of a cluster whose inventories this
    /// member was not told, no deletions are known; what another installation reconciles there is not ours to delete.
    pub fn wanted(
        &self,
        application: &Application,
        cluster: &ClusterName,
        objects: &[Object],
    ) -> Wanted {
        let parts = self
            .targets
            .get(&TargetKey::new(&application.name, cluster));
        let (state, sources, sync) = (&self.state, &self.sources, parts.map(|it| &it.sync));
        wanted(
            state,
            sources,
            &self.cache,
            application,
            cluster,
            objects,
            sync,
        )
    }

    /// What takes days to learn of each cluster's metrics, to be handed back after a restart.
    #[must_use]
    pub fn kept(&self) -> Vec<(ClusterName, Vec<u8>)> {
        self.metrics.kept()
    }

    /// What this member waits for and why.
    pub fn report(&self) -> Report {
        let mut report = Report {
            applied: self.state.applied,
            ..Report::default()
        };
        for (repository, tracked) in &self.sources.tracked {
            if let Some(reason) = &tracked.unreadable {
                report.unreadable.insert(repository.clone(), reason.clone());
            }
            let mut problems = tracked.problems.clone();
            let rendered = self.sources.rendered.values();
            let here = rendered.filter(|it| {
                // Of a folder that is gone nothing can be mended.
                it.application.repository == *repository && tracked.tree(&it.application).is_some()
            });
            problems.extend(here.flat_map(|it| it.problems.iter().cloned()));
            if !problems.is_empty() {
                report.problems.insert(repository.clone(), problems);
            }
        }
        for (cluster, observed) in &self.cache.observed {
            let state = match &observed.connection {
                Connection::Up { .. } => None,
                Connection::Unknown => Some("connecting".to_owned()),
                Connection::Lost { reason } => Some(reason.clone()),
            };
            report.clusters.insert(cluster.clone(), state);
        }
        report.targets = self.state.my_targets().count();
        report
    }
}
