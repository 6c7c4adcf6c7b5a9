//! How far a deployer has got with one set of files, and the sync status that follows.

use super::hooks;
use super::scene::Scene;
use crate::deployed::{StuckHook, sync_status};
use crate::{Outbox, Rendered};
use regraft_alongside::Phase;
use regraft_model::deployer::DeployerStatus;
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::{Mode, Revision, Seconds, SyncReason, Timestamp, TreeId};

/// An idle deployer reports the revision of a write within this time.
pub(super) const REPORT_LAG: Seconds = Seconds(8);
/// The pods of a hook belong to no application, so no event tells of them.
const RECHECK_HOOK: Seconds = Seconds(2);

/// The fate of the files that run. A deployer forgets it with each routine run.
#[derive(Debug, Default)]
pub(super) struct Release {
    pub(super) at: Timestamp,
    /// The files before them, and the newest revision that had those.
    pub(super) replaced: Option<(Revision, TreeId)>,
    pub(super) progress: Progress,
    pub(super) hook: Option<Box<StuckHook>>,
    pub(super) is_behind: bool,
    pub(super) failing_since: Option<Timestamp>,
    pub(super) failure: Option<String>,
    pub(super) rolled_back: Option<(Timestamp, String)>,
}

/// How much of a release the cluster has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    #[default]
    Unwritten,
    /// It has changed a live template.
    Written,
    Complete,
}

impl Release {
    pub(super) fn is_complete(&self) -> bool {
        self.progress == Progress::Complete
    }

    pub(super) fn follow_hook(&mut self, scene: &Scene<'_>, running: &Rendered, out: &mut Outbox) {
        // Flux repeats the failure of the previous release for a moment.
        if self.failing_since.is_none() || self.failure.is_some() {
            let known = self.hook.take().map(|hook| *hook);
            let known = known
                .or_else(|| hooks::inherited(scene, running).filter(|_| self.replaced.is_none()));
            self.hook = hooks::follow(scene, running, known).map(Box::new);
        }
        let may_start = *scene.unit.phase() == Phase::Applying && running.hooks().next().is_some();
        if self.hook.is_some() || may_start || scene.unit.hook().is_some_and(|hook| hook.is_current)
        {
            out.queue
                .add_at(scene.target.key, scene.target.now.plus(RECHECK_HOOK));
        }
    }

    /// How the build differs from the cluster. During a release, the answer for the one before it holds.
    pub(super) fn mismatch(&self, scene: &Scene<'_>, running: &Rendered) -> Option<String> {
        if running.is_stand_in() {
            return None;
        }
        if self.is_complete() && !self.is_behind && *scene.unit.phase() == Phase::Applied {
            return super::values::mismatch(scene, running);
        }
        let known = scene
            .target
            .reported()?
            .deployer
            .as_ref()?
            .mismatch
            .clone()?;
        super::values::mismatch(scene, running).and(Some(known))
    }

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
                (self.progress, self.failure, self.rolled_back) = (Progress::Complete, None, None)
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
                let reason = if self.is_complete() {
                    SyncReason::Behind
                } else {
                    SyncReason::Applying
                };
                sync_status(SyncState::OutOfSync, reason, waiting())
            }
            None if !self.is_complete() => sync_status(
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
