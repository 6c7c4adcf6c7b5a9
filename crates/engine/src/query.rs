//! The shell's queries between events.

use crate::Engine;
use crate::assess::{ObjectHealth, objects};
use crate::cache::Connection;
use crate::experiments::drill_ground;
use crate::metrics::{Scope, ServiceMetrics, services};
use crate::sync::{SyncPreview, preview};
use regraft_model::drill::DrillGround;
use regraft_model::report::Report;
use regraft_model::text::SecretValues;
use regraft_model::{Application, ClusterName, Object, TargetKey, Timestamp};
use regraft_state::view::View;

impl Engine {
    /// The replicated state as this member knows it.
    pub fn view(&self) -> &View {
        &self.state
    }

    /// The health of a target's objects, in the order of their files.
    ///
    /// # Errors
    /// A message that says why this member does not know it.
    pub fn objects(&self, now: Timestamp, target: &TargetKey) -> Result<Vec<ObjectHealth>, String> {
        let mut objects = objects(self.facts(now).target(target))?;
        let secrets = self.secret_values(target);
        for object in &mut objects {
            object.message = secrets.redact(&object.message);
        }
        Ok(objects)
    }

    /// The secrets that the programs of a target may print. Views redact them from its logs, events and messages.
    pub fn secret_values(&self, target: &TargetKey) -> SecretValues {
        let current = crate::secrets::rendered_for(&self.sources, target);
        let remembered = self.targets.get(target).map(|parts| parts.secrets.values());
        SecretValues::union(current.iter().chain(remembered))
    }

    /// The same objects, each followed by those that it owns, down to the pods.
    ///
    /// # Errors
    /// A message that says why this member does not know them.
    pub fn tree(&self, now: Timestamp, target: &TargetKey) -> Result<Vec<crate::TreeNode>, String> {
        crate::assess::tree::tree(self.facts(now).target(target))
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

    /// The request for a rollback of an application, and the case whose decision previews it. Without `to`, it goes back to the
    /// last other revision that ran well.
    ///
    /// # Errors
    /// Why this member cannot plan it.
    pub fn rollback(
        &self,
        now: Timestamp,
        application: &regraft_model::ApplicationName,
        to: Option<regraft_model::Revision>,
    ) -> Result<
        (
            regraft_state::command::RollbackRequest,
            regraft_remedy::Record,
        ),
        String,
    > {
        crate::heal::Healer::rollback(self.facts(now), application, to)
    }

    /// An application as this member builds it. The replicated state lacks the recipe of another tool's application.
    pub fn application(&self, name: &regraft_model::ApplicationName) -> Option<&Application> {
        self.sources.application(name)
    }

    /// Whether this member is still reading the newest commit of an application.
    pub fn is_reading(&self, name: &regraft_model::ApplicationName) -> bool {
        self.sources.application(name).is_some_and(|application| {
            self.state.heads.contains_key(&application.repository)
                && self.sources.head_tree(&self.state, application).is_none()
        })
    }

    /// The parts of a target's cluster that a drill may use; none while this member cannot see the target.
    pub fn drill_ground(&self, now: Timestamp, target: &TargetKey) -> Option<DrillGround> {
        drill_ground(self.facts(now).target(target))
    }

    /// Previews a sync of an application with these objects. It lists no deletions for a cluster whose inventories are not
    /// loaded, or for objects of another installation.
    pub fn wanted(
        &self,
        application: &Application,
        cluster: &ClusterName,
        objects: &[Object],
    ) -> SyncPreview {
        let parts = self
            .targets
            .get(&TargetKey::new(&application.name, cluster));
        let (state, sources, sync) = (&self.state, &self.sources, parts.map(|parts| &parts.sync));
        preview(
            state,
            sources,
            &self.cache,
            application,
            cluster,
            objects,
            sync,
        )
    }

    /// The baselines of each cluster, which take days to learn. Pass them back as [`crate::Event::Kept`] after a restart.
    #[must_use]
    pub fn kept(&self) -> Vec<(ClusterName, Vec<u8>)> {
        self.metrics.kept()
    }

    /// This member's local status.
    pub fn report(&self) -> Report {
        let mut report = Report {
            applied: self.state.applied,
            ..Report::default()
        };
        for (repository, tracked) in &self.sources.tracked {
            if let Some(reason) = &tracked.unreadable {
                report.unreadable.insert(repository.clone(), reason.clone());
            }
            if !tracked.problems.is_empty() {
                report
                    .problems
                    .insert(repository.clone(), tracked.problems.clone());
            }
        }
        for rendered in self.sources.rendered.values() {
            let application = &rendered.application;
            // The problems of a deleted folder no longer matter.
            if !rendered.problems.is_empty()
                && application.deployer.is_none()
                && let Some(tracked) = self.sources.tracked.get(&application.repository)
                && (tracked.tree(application).is_some() || tracked.is_building(&application.name))
            {
                let problems = report.problems.entry(application.repository.clone());
                problems.or_default().extend_from_slice(&rendered.problems);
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
