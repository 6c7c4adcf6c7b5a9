//! The status of a target between its first wave and its last.

use super::{Look, TargetMemory, sync};
use crate::Engine;
use crate::effect::{Effect, Level, say};
use crate::source::Rendered;
use regraft_diff::waves::Unfinished;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::Occasion;
use regraft_model::{Mode, Phase, TargetKey};
use regraft_state::command::TROUBLE_FORMAT;

/// Reason of a target whose hook needs a person.
const HOOK_FAILED: &str = "HookFailed";

impl Engine {
    /// The occasion for which hooks run. There is none for drift, and none on the way back to the verified revision: as in
    /// `helm rollback`, an old migration must not run against a newer database.
    pub(super) fn occasion(&self, target: &TargetKey, rendered: &Rendered) -> Option<Occasion> {
        let status = self.view.statuses.get(target);
        let Some(status) = status.filter(|it| it.applied.is_some()) else {
            return Some(Occasion::Install);
        };
        let is_new = !self.has_applied(target, &rendered.tree) && !self.goes_back(status, rendered);
        is_new.then_some(status.unfinished.unwrap_or(Occasion::Upgrade))
    }

    /// Whether these are the verified inputs, or a rollback gives all workloads their verified inputs beside other files.
    fn goes_back(&self, status: &TargetStatus, rendered: &Rendered) -> bool {
        let mut incidents = self.view.open_incidents(&status.key.application);
        // The head may arrive before the record of its commit.
        let is_repaired = incidents.any(|it| {
            it.class.signal().is_none() && matches!(it.phase, Phase::Locked | Phase::Committed)
        });
        let mut inputs = rendered.inputs.iter();
        status
            .verified
            .as_ref()
            .is_some_and(|it| it.tree == rendered.tree)
            || (is_repaired
                && inputs
                    .all(|(key, now)| status.verified_inputs.get(&key.to_string()) == Some(now)))
    }

    /// Tells people once that a hook failed: the release stands still until they act.
    pub(super) fn page_for_hook(
        &self,
        memory: &mut TargetMemory,
        status: &TargetStatus,
        effects: &mut Vec<Effect>,
    ) {
        let has_failed = status.sync.reason == HOOK_FAILED;
        if status.sync.state == SyncState::Unknown
            || std::mem::replace(&mut memory.is_paged, has_failed)
            || !has_failed
        {
            return;
        }
        let level = match self.application(&status.key.application).map(|it| it.mode) {
            Some(Mode::Observe) => Level::Warning,
            _ => Level::Page,
        };
        say(
            effects,
            level,
            &status.key.to_string(),
            status.sync.message.clone(),
        );
    }

    /// Reports that later waves wait. The earlier ones count as applied: regraft blames and heals their failures.
    pub(super) fn between_waves(
        &self,
        target: &TargetKey,
        rendered: &Rendered,
        unfinished: &Unfinished,
        look: &mut Look,
    ) {
        look.unfinished = self.occasion(target, rendered);
        if self.view.format < TROUBLE_FORMAT {
            look.in_sync_with = None;
        }
        if look.sync.state == SyncState::Synced {
            look.sync = match unfinished.is_stuck {
                true => sync(SyncState::Blocked, HOOK_FAILED, &unfinished.message),
                false => sync(SyncState::OutOfSync, "WaitingForWave", &unfinished.message),
            };
        }
    }
}
