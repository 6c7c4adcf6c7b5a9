//! Routes the results of Git requests and of probes.

use crate::Engine;
use regraft_model::ability::{Ability, AbilityKind};
use regraft_model::git::CommitOutcome;
use regraft_model::{ApplicationName, BranchName, IncidentId, TargetKey, Timestamp};

impl Engine {
    pub(super) fn committed(
        &mut self,
        now: Timestamp,
        id: &IncidentId,
        push: (&str, &BranchName),
        outcome: CommitOutcome,
    ) {
        let outcome = self
            .prober
            .leave_push_to_peers(&self.state, now, id, outcome);
        let (facts, healer, out) = self.lend(now);
        let remediation = healer.remediation(id);
        if let Some(moved) = remediation
            .and_then(|remediation| remediation.commit_finished(facts, id, push, outcome, out))
        {
            // Polls now, so that all members get the new head without delay.
            self.sources.poll_now(|repository| *repository == moved);
        }
    }

    pub(super) fn probed(&mut self, now: Timestamp, ability: Ability, outcome: Result<(), String>) {
        if ability.kind == AbilityKind::Fetch && outcome.is_ok() {
            let repository = ability.subject.as_str().into();
            self.sources.forget_failed_poll(&self.state, &repository);
        }
        self.prober
            .probed(&self.state, now, ability, outcome, &mut self.out);
    }

    /// New files may have kinds that no cluster is watched for yet.
    pub(super) fn resync_unless_watched(&mut self, name: &ApplicationName) {
        let Self { state, sources, .. } = self;
        if let Some(application) = sources.application(name).filter(|_| state.is_mine(name)) {
            self.out.queue.resync |= !self.cache.is_read_and_watched(state, sources, application);
        }
    }

    /// Queues the targets that a new head may affect: their files changed, or they wait for something.
    pub(super) fn enqueue_changed(&mut self) {
        let is_untouched = |target: &TargetKey| {
            let rendered = self.sources.rendered.get(&target.application)?;
            let tracked = self
                .sources
                .at_head(&self.state, &rendered.application.repository)?;
            let is_same = *tracked.tree(&rendered.application)? == rendered.tree;
            let parts = self.targets.get(target)?;
            // The result of an apply queues its target.
            Some(is_same && (parts.is_at_rest || parts.sync.rollout().is_applying))
        };
        let affected = self
            .state
            .my_targets()
            .filter(|target| is_untouched(target) != Some(true))
            .filter(|target| !self.sources.awaits_quick_build(&target.application));
        let affected: Vec<TargetKey> = affected.cloned().collect();
        self.out.queue.targets.extend(affected);
        self.out.queue.resync = true;
    }
}
