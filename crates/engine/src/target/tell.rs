//! Turns a look at a target into its status, and reports it when it is news.

use super::waves::HOOK_FAILED;
use super::{LOOK_AGAIN_CALM_MS, LOOK_AGAIN_MS, Look, TargetMemory, verified};
use crate::Engine;
use crate::effect::{Effect, Level, prevented, say};
use crate::intent::Intent;
use regraft_model::diagnosis::Clue;
use regraft_model::finding::{AppliedInputs, SyncState, SyncStatus, TargetStatus, Unsettled};
use regraft_model::{
    ApplicationName, Fence, Health, InvariantId, Mode, Policy, Seconds, SignalClass, TargetKey,
    Timestamp,
};
use regraft_state::command::Command;

/// By how much the pods that a load needs have to grow before they are reported again.
const NEEDS_MORE: f64 = 1.25;

/// Words alone are reported again after this: counts of pods change all the time, and reports are replicated.
const RETELL_MS: i64 = 5_000;

impl Engine {
    pub(super) fn tell(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        memory: &mut TargetMemory,
        look: Look,
        effects: &mut Vec<Effect>,
    ) {
        let Some(assignment) = self.view.assignments.get(target).cloned() else {
            return;
        };
        let before = self.view.statuses.get(target).cloned().unwrap_or_default();
        let mut status = TargetStatus {
            key: target.clone(),
            member: assignment.member,
            fence: assignment.fence,
            sync: look.sync,
            pending_deletion: look.pending_deletion,
            applied: before.applied.clone(),
            unfinished: before.unfinished,
            releases: before.releases.clone(),
            verified: before.verified.clone(),
            verified_inputs: before.verified_inputs.clone(),
            earlier: before.earlier.clone(),
            troubles: before.troubles.clone(),
            unsettled: Unsettled {
                others_well_since: None,
                ..before.unsettled.clone()
            },
            workloads: before.workloads,
            ..TargetStatus::default()
        };
        if look.in_sync_with.is_some() && look.unfinished.is_none() {
            self.note_release(&mut status);
        }
        if let Some((revision, tree)) = look.in_sync_with
            && (
                before.applied.as_ref().map(|it| &it.tree),
                before.unfinished,
            ) != (Some(&tree), look.unfinished)
        {
            status.unfinished = look.unfinished;
            status.applied = Some(AppliedInputs {
                revision,
                tree,
                at: now,
            });
            memory.health = None;
            memory.well_since = None;
            memory.unhealthy.interrupt();
        }
        status.answered_sync = self.answered_sync(target, &status.sync, before.answered_sync);
        let asks =
            |status: &TargetStatus| status.pending_deletion.as_ref().map(|it| it.token.clone());
        if status.pending_deletion.is_some() && asks(&before) != asks(&status) {
            effects.push(prevented(InvariantId::I5));
        }
        match self.unjudged(target, status.sync.state) {
            Some(why) => memory.cannot_judge(now, why, &mut status),
            None => self.judge_health(now, memory, &mut status),
        }
        status.signals = self.told_signals(now, target, status.sync.state);
        self.verify_and_schedule(now, memory, &mut status);
        self.operate(now, memory, &before, &mut status, effects);
        self.notice(now, memory, &before, &mut status);
        status.experiments = self.experiments(now, target);
        self.claim(now, &mut status);
        let is_news = !says_the_same(&before, &status);
        memory.warn_of_leaks(&status, effects);
        self.page(now, memory, &status, effects);
        if is_news || memory.is_worth_telling(now, &before, &status) {
            memory.told_at = now;
            let command = Command::Report {
                status: Box::new(status.clone()),
            };
            self.propose(now, Intent::Report(target.clone()), command, effects);
        }
        self.open_incident(now, &status, effects);
        self.open_for_signals(now, &status, effects);
    }

    /// Verifies the applied revision when that is due, and sets the time of the next look.
    fn verify_and_schedule(
        &self,
        now: Timestamp,
        memory: &mut TargetMemory,
        status: &mut TargetStatus,
    ) {
        let is_calm = status.sync.state == SyncState::Synced && status.health == Health::Healthy;
        if is_calm && memory.wake == Timestamp(now.0 + LOOK_AGAIN_MS) {
            memory.wake = Timestamp(now.0 + LOOK_AGAIN_CALM_MS);
        }
        let quiet = self.confirm_for(&status.key.application);
        if let Some(at) = memory.workloads.next_deadline(now, quiet) {
            memory.wake = memory.wake.min(at);
        }
        if let Some(at) = verified::verify_revision(self, now, status) {
            memory.wake = memory.wake.min(at);
        }
        // What was due already and was not looked at now cannot be: it does not hasten anything.
        let deadline = memory.dwell.next_deadline();
        if let Some(deadline) = deadline.filter(|deadline| *deadline > now) {
            memory.wake = memory.wake.min(deadline);
        }
    }

    /// Tells people once of a failure that opens no incident: of a hook, or of a workload while a commit is held.
    fn page(
        &self,
        now: Timestamp,
        memory: &mut TargetMemory,
        status: &TargetStatus,
        effects: &mut Vec<Effect>,
    ) {
        let SyncStatus {
            state,
            reason,
            message,
        } = &status.sync;
        let confirm_for = self.confirm_for(&status.key.application);
        let mut troubles = status.troubles.iter();
        let lasting = troubles.find(|(_, it)| now >= it.since.plus(confirm_for));
        let page = match lasting.filter(|_| status.is_held()) {
            _ if *state == SyncState::Unknown => return,
            // A trouble outlasts its failure for a while.
            Some(_) if status.well_since.is_some() => return,
            Some((workload, _)) => Some(format!(
                "{workload} fails, and regraft does not repair it while a commit is held: {message}"
            )),
            None => (reason == HOOK_FAILED).then(|| message.clone()),
        };
        let was_paged = std::mem::replace(&mut memory.is_paged, page.is_some());
        let level = match self.application(&status.key.application).map(|it| it.mode) {
            Some(Mode::Observe) => Level::Warning,
            _ => Level::Page,
        };
        if let Some(page) = page.filter(|_| !was_paged) {
            say(effects, level, &status.key.to_string(), page);
        }
    }

    fn confirm_for(&self, application: &ApplicationName) -> Seconds {
        let application = self.application(application);
        application.map_or(Policy::default().confirm_for, |it| it.policy.confirm_for)
    }

    /// Why nobody can say how a target's workloads are, though the cluster and what Git says are seen. What Git says is
    /// applied all the same.
    fn unjudged(&self, target: &TargetKey, state: SyncState) -> Option<String> {
        let rendered = self.rendered.of(target)?;
        let is_unseen = matches!(state, SyncState::Unknown | SyncState::Unreachable);
        if rendered.inputs.is_empty() || is_unseen {
            return None;
        }
        let hidden = self.observed.get(&target.cluster)?.hidden_pods()?;
        Some(format!("nothing is healed: {}", hidden.message))
    }

    /// The newest requested sync that a target in this state has answered.
    fn answered_sync(&self, target: &TargetKey, sync: &SyncStatus, before: Fence) -> Fence {
        // Written and still failing, or not seen: whoever asked has to wait.
        let settled = matches!(sync.state, SyncState::Synced | SyncState::Blocked);
        let request = self.view.syncs.get(&target.application);
        let answered = request.filter(|request| settled && request.asked);
        answered.map_or(before, |request| before.max(request.fence))
    }
}

impl TargetMemory {
    /// Pods cannot be seen: what was known of them is no evidence (I7).
    fn cannot_judge(&mut self, now: Timestamp, why: String, status: &mut TargetStatus) {
        self.dwell.interrupt();
        self.workloads.interrupt();
        self.unhealthy.interrupt();
        (self.health, self.well_since) = (None, None);
        status.health = Health::Unknown;
        status.health_since = now;
        status.health_message = why;
    }

    /// Whether people would read something old, although nothing that is decided by has changed.
    fn is_worth_telling(
        &mut self,
        now: Timestamp,
        before: &TargetStatus,
        status: &TargetStatus,
    ) -> bool {
        if before.health_message == status.health_message {
            return false;
        }
        let due = Timestamp(self.told_at.0 + RETELL_MS);
        if now < due {
            self.wake = self.wake.min(due);
        }
        now >= due
    }

    /// Tells people once of memory that is full some time soon.
    fn warn_of_leaks(&mut self, status: &TargetStatus, effects: &mut Vec<Effect>) {
        let Some(signals) = &status.signals else {
            return;
        };
        let leaks = signals.iter().filter(|it| it.class == SignalClass::Leak);
        for leak in leaks
            .clone()
            .filter(|it| !self.leaks.contains(&it.workload))
        {
            let told = format!("{}: {}", leak.workload, leak.evidence);
            say(effects, Level::Warning, &status.key.to_string(), told);
        }
        self.leaks = leaks.map(|it| it.workload.clone()).collect();
    }
}

/// Whether a report would tell nothing new. Evidence changes with every restart of a pod: it is told once.
fn says_the_same(before: &TargetStatus, now: &TargetStatus) -> bool {
    let bare = |status: &TargetStatus| {
        let mut bare = status.clone();
        let weights = |clues: &mut Vec<Clue>| clues.iter_mut().for_each(|it| it.text.clear());
        for finding in &mut bare.findings {
            weights(&mut finding.clues);
            finding.symptom.evidence.clear();
            finding.since = Timestamp(0);
            finding.trouble = None;
            // The clues tell the same.
            finding.outside.clear();
        }
        // How long it has been healthy matters to the trio; how long unknown or on its way does not.
        if bare.health != Health::Healthy {
            bare.health_since = Timestamp(0);
        }
        bare.health_message.clear();
        // A leak says something new once an hour, and people wait for it.
        let signals = bare.signals.iter_mut().flatten().chain(&mut bare.notices);
        for signal in signals.filter(|it| it.class != SignalClass::Leak) {
            signal.evidence.clear();
            weights(&mut signal.clues);
            if signal.class != SignalClass::SurgeOver {
                signal.replicas = 0;
            }
        }
        bare
    };
    let signals = |status: &TargetStatus| status.signals.clone().unwrap_or_default();
    let mut needs = signals(before).into_iter().zip(signals(now));
    bare(before) == bare(now)
        && needs.all(|(told, now)| f64::from(now.replicas) <= f64::from(told.replicas) * NEEDS_MORE)
}
