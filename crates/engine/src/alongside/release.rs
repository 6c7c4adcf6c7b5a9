//! How far a deployer has got with one set of files, and the sync status that follows.

use super::scene::Scene;
use crate::Target;
use crate::deployed::{rollback_of, sync_status};
use regraft_alongside::Phase;
use regraft_detect::{is_live, is_ready};
use regraft_model::deployer::DeployerStatus;
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::workload::Pods;
use regraft_model::{Mode, Object, Revision, Seconds, SyncReason, Timestamp, TreeId};

/// An idle deployer reports the revision of a write within this time.
pub(super) const REPORT_LAG: Seconds = Seconds(8);

/// The fate of the files that run. A deployer forgets it with each routine run.
#[derive(Debug, Default)]
pub(super) struct Release {
    pub(super) at: Timestamp,
    /// The files before them, and the newest revision that had those.
    pub(super) replaced: Option<(Revision, TreeId)>,
    /// Whether they have changed a live template.
    pub(super) has_written: bool,
    pub(super) is_complete: bool,
    pub(super) is_behind: bool,
    pub(super) failing_since: Option<Timestamp>,
    pub(super) failure: Option<String>,
    pub(super) rolled_back: Option<(Timestamp, String)>,
}

impl Release {
    pub(super) fn follow(&mut self, phase: &Phase, now: Timestamp) {
        let fails = matches!(phase, Phase::Failed(_) | Phase::RolledBack(_));
        self.failing_since = fails.then(|| self.failing_since.unwrap_or(now));
        // Flux repeats the failure of the previous release for a moment, under the new generation.
        if self
            .failing_since
            .is_some_and(|since| now < since.plus(REPORT_LAG))
        {
            return;
        }
        match phase {
            Phase::Applied => {
                (self.is_complete, self.failure, self.rolled_back) = (true, None, None)
            }
            Phase::Failed(message) => self.failure = Some(message.clone()),
            Phase::RolledBack(message) => {
                self.failure = Some(format!("Helm has rolled the release back: {message}"));
                self.rolled_back
                    .get_or_insert_with(|| (now, message.clone()));
            }
            Phase::Pending | Phase::Applying => {}
        }
    }

    pub(super) fn sync_status(&self, scene: &Scene<'_>, status: &DeployerStatus) -> SyncStatus {
        let (tool, obstacle) = (
            scene.unit.tool,
            status.obstacle.as_ref().map(ToString::to_string),
        );
        let waiting = || {
            obstacle
                .clone()
                .unwrap_or_else(|| scene.hub.polling(scene.unit))
        };
        match &self.failure {
            Some(failure) => sync_status(
                SyncState::Blocked,
                "DeployerFailed",
                format!("{tool}: {failure}"),
            ),
            None if self.is_behind => {
                let reason = if self.is_complete {
                    SyncReason::Behind
                } else {
                    SyncReason::Applying
                };
                sync_status(SyncState::OutOfSync, reason, waiting())
            }
            None if !self.is_complete => sync_status(
                SyncState::OutOfSync,
                SyncReason::Applying,
                // A running sync is no obstacle until a newer commit waits for it.
                obstacle
                    .filter(|_| *scene.unit.phase() != Phase::Applying)
                    .unwrap_or_else(|| format!("{tool} has not finished its sync")),
            ),
            // People hear of these before the first incident.
            None if scene.application.mode == Mode::Observe => sync_status(
                SyncState::Synced,
                SyncReason::Synced,
                scene.mistake().unwrap_or_default(),
            ),
            None => sync_status(
                SyncState::Synced,
                SyncReason::Synced,
                obstacle.unwrap_or_else(|| status.unread.clone()),
            ),
        }
    }
}

/// A StatefulSet does not replace its broken pod after a revert, and regraft deletes nothing of another tool. Without this status,
/// the revert would seem not to have helped.
pub(crate) fn blocked_by_pod(target: Target<'_>) -> Option<SyncStatus> {
    let (observed, rendered) = (target.observed?, target.rendered()?);
    let applied = target.reported()?.applied.as_ref()?;
    if applied.tree != rendered.tree || target.now < applied.at.plus(REPORT_LAG) {
        return None;
    }
    let mut sets = rendered
        .inputs
        .keys()
        .filter(|key| key.workload_kind().pods == Pods::Ordinal);
    let pod = sets.find_map(|key| {
        rollback_of(target.state, rendered)?
            .1
            .get(&key.to_string())?;
        let set = observed.live.get(key)?;
        observed
            .view_of(set)
            .pods
            .into_iter()
            .find(|pod| is_stuck(pod, set))
    })?;
    let message = format!(
        "a broken pod holds up the rollout; run `kubectl delete pod --namespace {} {}`",
        pod.namespace(),
        pod.name()
    );
    Some(sync_status(SyncState::Blocked, "PodNotReplaced", message))
}

fn is_stuck(pod: &Object, set: &Object) -> bool {
    pod.label("controller-revision-hash") != Some(set.text("/status/updateRevision"))
        && is_live(pod)
        && !is_ready(pod)
}
