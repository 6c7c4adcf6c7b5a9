//! The waits of an incident for Flux or Argo CD.

use super::{Step, end};
use crate::deployed::Deployed;
use regraft_model::deployer::{DeployerStatus, ObstacleKind};
use regraft_model::finding::TargetStatus;
use regraft_model::git::History;
use regraft_model::incident::OutcomeKind;
use regraft_model::{ObjectKey, Phase, Revision};
use regraft_state::command::Transition;
use std::ops::ControlFlow;

impl Step<'_> {
    /// An empty history, if regraft has only the application's live objects. The decision then names the cause and pages.
    pub(super) fn history_without_git(&self) -> Option<History> {
        let (_, deployer) = self.deployer()?;
        deployer.repository.is_none().then(|| self.empty_history())
    }

    /// What the deployer waits for, after a semicolon.
    fn deployer_obstacle(&self) -> String {
        let obstacle = self
            .deployer()
            .and_then(|(_, deployer)| deployer.obstacle.as_ref());
        obstacle
            .map(|obstacle| format!("; {obstacle}"))
            .unwrap_or_default()
    }

    /// A newer commit supersedes an incident only once it runs. Until then the failure goes on.
    pub(super) fn await_newer_commit(
        &mut self,
        commit: &Revision,
    ) -> ControlFlow<Option<Transition>> {
        let (Some((status, deployer)), Some(found)) = (self.deployer(), &self.application.deployer)
        else {
            return ControlFlow::Continue(());
        };
        let (incident, runs) = (
            self.incident,
            status.applied.as_ref().map(|applied| &applied.tree),
        );
        if runs != Some(&incident.suspect_tree) || incident.phase != Phase::Open {
            return ControlFlow::Continue(());
        }
        let needs_person = deployer
            .obstacle
            .as_ref()
            .is_some_and(|obstacle| obstacle.kind != ObstacleKind::Delay);
        let (tool, commit, obstacle) = (found.tool, commit.short(), self.deployer_obstacle());
        let until = incident
            .opened_at
            .plus(self.application.policy.rollout_wait)
            .max(regraft_model::waiting::intended_until(incident).unwrap_or_default());
        if needs_person || self.now >= until {
            let message =
                format!("{commit} may be the fix, but {tool} has not applied it{obstacle}");
            return ControlFlow::Break(Some(end(
                OutcomeKind::Escalated,
                message,
                incident.blamed(),
            )));
        }
        let wait = self.wait_for(
            format!("{tool} to apply {commit}"),
            format!("it may be the fix{obstacle}"),
        );
        ControlFlow::Break(self.report(
            wait.until(until).way_out(format!("make {tool} sync now")),
            vec![],
        ))
    }

    fn deployer(&self) -> Option<(&TargetStatus, &DeployerStatus)> {
        let status = self.status_in(self.application.clusters.first()?)?;
        Some((status, status.deployer.as_deref()?))
    }
}

/// Whether a deployer has begun with a commit, and has not changed this workload yet. Its failure then says nothing of that commit.
pub(super) fn awaits_write(status: &TargetStatus, workload: &ObjectKey) -> bool {
    let deployer = status.deployer.as_ref();
    !Deployed::of(status).is_complete()
        && deployer.is_some_and(|deployer| !deployer.changes.contains_key(&workload.to_string()))
}
