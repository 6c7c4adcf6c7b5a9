//! One reconcile of one target: sync, assess, operate, report, open incidents.

use crate::alongside::Follower;
use crate::assess::Assessor;
use crate::deployed::SyncResult;
use crate::logs::LogReader;
use crate::operate::OperationRunner;
use crate::secrets::TargetSecrets;
use crate::sync::Syncer;
use crate::{Effect, Engine, Outbox, Target};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::{InvariantId, ObjectKey, SyncReason, TargetKey, Timestamp};

/// The parts that keep state for one target. They meet only here.
#[derive(Debug, Default)]
pub(crate) struct TargetParts {
    pub(crate) sync: Syncer,
    /// Takes the place of `sync` if another tool deploys the target.
    pub(crate) follower: Option<Box<Follower>>,
    pub(crate) assess: Assessor,
    pub(crate) logs: LogReader,
    pub(crate) operate: OperationRunner,
    pub(crate) secrets: TargetSecrets,
    /// It was in sync at the last reconcile, and waited for nothing: commits to other applications do not affect it.
    pub(crate) is_at_rest: bool,
}

impl TargetParts {
    fn deploy(&mut self, target: Target<'_>, out: &mut Outbox) -> Option<SyncResult> {
        if target.is_retiring() {
            self.is_at_rest = false;
            return self.sync.retire(target, out);
        }
        let mut result = self.sync.sync(target, out);
        if result.in_sync_with.is_some() {
            let pods = self.assess.left_behind(target);
            result = self.sync.replace_left_behind(target, pods, result, out);
        }
        if result.sync.state == SyncState::Synced {
            result.holdups = crate::unpruned::holdups(target, None);
        }
        self.is_at_rest = result.sync.is(SyncReason::Synced);
        Some(result)
    }

    fn update_status(
        &mut self,
        target: Target<'_>,
        result: SyncResult,
        out: &mut Outbox,
    ) -> Option<TargetStatus> {
        self.secrets.update(target);
        let before = target.reported().cloned().unwrap_or_default();
        let rollout = match &self.follower {
            Some(follower) => follower.rollout(self.sync.rollout()),
            None => self.sync.rollout(),
        };
        let mut status = self.assess.assess(target, &before, result, rollout, out)?;
        // Logs may change what is to blame for a failure.
        if target.reads_logs && self.logs.follow(target, &status, rollout, out) {
            return None;
        }
        if target.state.supports(crate::Feature::Coverage) {
            status.lacks_logs = self.logs.is_forbidden;
            if let Some((application, files)) = target.application().zip(target.rendered())
                && let Some(effective) = target.sources.effective.get(&application.repository)
            {
                status.boundaries = regraft_remedy::boundaries_around(
                    &effective.fleet,
                    application,
                    files.inputs.keys(),
                );
            }
        }
        self.operate.operate(target, &before, &mut status, out);
        self.secrets.redact(&mut status);
        self.assess.update_status(target, &before, &mut status, out);
        Some(status)
    }

    pub(crate) fn built(
        &mut self,
        sources: &mut crate::fleet::Sources,
        now: Timestamp,
        request: &crate::BuildRequest,
        outcome: Result<regraft_model::SourceTree, String>,
        out: &mut Outbox,
    ) {
        match &mut self.follower {
            Some(follower) => {
                follower.built(now, request, outcome);
                out.queue.targets.insert(request.target.clone());
            }
            None => self.sync.release.built(sources, now, request, outcome, out),
        }
    }

    /// The cluster disconnected or reconnected: earlier observations no longer count (I7).
    pub(crate) fn interrupt(&mut self, now: Timestamp) {
        self.sync.interrupt();
        self.assess.interrupt(now);
        self.logs.interrupt();
        self.operate.interrupt();
    }

    /// Whether an apply, or a step of an operation, is under way.
    fn is_writing(&self) -> bool {
        self.sync.rollout().is_applying
            || self.sync.held_counts.is_writing()
            || self.operate.is_acting()
    }
}

impl Engine {
    pub(crate) fn reconcile(&mut self, now: Timestamp, key: &TargetKey) {
        let Some(assignment) = self.state.assignments.get(key) else {
            return;
        };
        if assignment.member != self.state.member {
            return self.forget_target(key);
        }
        let is_unread = self.sources.read_if_outdated(&self.state, &key.application);
        let is_building = self.sources.awaits_quick_build(&key.application);
        // Its status would only flap. The end of its build or its read queues it again.
        if let Some(parts) = self.targets.get_mut(key)
            && (is_building || (is_unread && parts.follower.is_none()))
            && std::mem::take(&mut parts.is_at_rest)
        {
            return self.out.queue.skip(key, now);
        }
        if let Some(observed) = self.cache.observed.get(&key.cluster) {
            let has_pods = |object: &ObjectKey| observed.has_operator_pods(object);
            self.sources.rendered.find_operated(key, has_pods);
        }
        let mut parts = self.targets.remove(key).unwrap_or_default();
        self.out.queue.begin(key, now);
        let sent = self.out.effects.len();
        let is_followed = self
            .sources
            .application(&key.application)
            .map(|application| application.deployer.is_some());
        let result = if is_followed.unwrap_or(parts.follower.is_some()) {
            self.follow(now, key, &mut parts)
        } else {
            if parts.follower.is_some() {
                *parts = TargetParts::default();
                self.sources.rendered.forget_build(key);
            }
            let (facts, _, out) = self.lend(now);
            parts.deploy(facts.target(key), out)
        };
        for effect in &self.out.effects[sent..] {
            if let Effect::Apply(request) = effect
                && !request.only_replaces()
            {
                self.cache.expect_inventory(request);
            }
        }
        let (facts, healer, out) = self.lend(now);
        let status = result.and_then(|result| parts.update_status(facts.target(key), result, out));
        if let Some(status) = status {
            healer.open_incident(facts, &status, out);
            healer.open_for_signals(facts, &status, out);
        }
        if is_unread || parts.sync.rollout().is_applying {
            let targets = self.state.assignments.len();
            self.out.queue.await_answer(key, now, targets);
        }
        self.targets.insert(key.clone(), parts);
    }

    /// Stops the applies that are no longer allowed: this member lost the target or the proof that its state is current, or
    /// a person suspended the target (I2).
    pub(crate) fn stop_applies(&mut self, now: Timestamp) {
        let confirmed = self.state.is_confirmed(now);
        let mut stopped: Vec<TargetKey> = std::mem::take(&mut self.out.queue.lost)
            .into_iter()
            .collect();
        let in_flight = self.targets.iter().filter(|(_, parts)| parts.is_writing());
        let forbidden = in_flight.filter(|(target, _)| {
            !confirmed || self.state.why_suspended(&target.application).is_some()
        });
        stopped.extend(forbidden.map(|(target, _)| target.clone()));
        for target in stopped {
            if let Some(parts) = self.targets.get_mut(&target) {
                parts.sync.stop();
                parts.operate.stop();
            }
            self.out.prevented(InvariantId::I2);
            self.out.push(Effect::Stop { target });
        }
    }

    /// Marks applies in flight for stopping before their state is dropped: nothing could stop them later (I2).
    pub(crate) fn abandon_applies(&mut self, is_forgotten: impl Fn(&TargetKey) -> bool) {
        let in_flight = self
            .targets
            .iter()
            .filter(|(target, parts)| parts.is_writing() && is_forgotten(target));
        let lost = in_flight.map(|(target, _)| target.clone());
        self.out.queue.lost.extend(lost);
    }

    /// Drops the state of a target that moved to another member. It would be stale if the target came back.
    pub(crate) fn forget_target(&mut self, target: &TargetKey) {
        self.sources.rendered.forget_build(target);
        self.out.queue.forget(target);
        let parts = self.targets.remove(target);
        if parts.is_some_and(|parts| parts.is_writing()) {
            self.out.queue.lost.insert(target.clone());
        }
    }
}
