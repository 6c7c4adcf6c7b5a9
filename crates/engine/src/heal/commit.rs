//! From a plan to a commit: what phases Planned and Locked do.
//!
//! Guarantees: a commit is asked for only under a live lock (I2) and on the plan's parent (I3). A server that takes no push
//! to the tracked branch is asked a few times at most, by all members together: its refusal is a step of the incident, and
//! from then on a person is to merge the repair.

use super::propose::proposal_branch;
use super::{COMMIT_FORGOTTEN_MS, Step, TRY_AGAIN_MS, end, intent, wait};
use crate::effect::{Effect, Level, prevented, say};
use crate::intent::Intent;
use crate::observed::KIND_UNSEEN;
use crate::planted::Bug;
use crate::{CONFIRMED_MS, Engine, SILENT_MS};
use regraft_model::InvariantId;
use regraft_model::finding::SyncState;
use regraft_model::git::{CommitOutcome, CommitRequest};
use regraft_model::id::{BranchName, ClusterName, Fence, IncidentId, LockScope, TargetKey};
use regraft_model::incident::{self, Incident, OutcomeKind, Phase};
use regraft_model::plan::{Action, Delivery, Plan};
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use regraft_remedy::{PLAN_TRAILER, owed};
use regraft_state::command::{Command, LockRequest, Transition};
use regraft_state::record::Lock;

/// Times that a push is asked for which the server declines without saying that it always will.
const MAX_DECLINED: u32 = 3;
/// Pause after the first time that it declines; twice as long after the second.
const DECLINED_AGAIN_MS: i64 = 5000;
/// How often the pause after a push that failed doubles: a remote that is down for long is asked every 16 s.
const MAX_DOUBLINGS: u32 = 4;
/// Pushes that fail in a row before people are told in the incident what stands in the way.
const TOLD_AFTER: u32 = 3;
/// A new leader gives the targets of a dead member to others within this time.
const REPORTS_FOLLOW_MS: u64 = SILENT_MS + 2000;
/// Reason of the step that says that the server takes no push of an incident to the tracked branch.
const PUSH_REFUSED: &str = "PushRefused";

/// What became of an incident's pushes to one branch. Who takes the incident over begins anew with it.
#[derive(Debug, Default)]
pub(super) struct Pushes {
    /// Absent before the first one.
    to: Option<BranchName>,
    declined: u32,
    failed: u32,
}

impl Engine {
    pub(super) fn step_planned(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let (incident, application) = (step.incident, step.application);
        let plan = incident.plan.as_ref()?;
        if self.head_of(incident).as_ref() != Some(&plan.parent) {
            return Some(replan("the head moved before the lock was granted"));
        }
        if let Some(refusal) = self.take_refusal(incident) {
            let message = format!("the lock is not free: {}", refusal.message);
            return Some(replan(message));
        }
        if let Some(reason) = self.hands_off(step) {
            return Some(replan(reason));
        }
        if self.awaits_reports(step) {
            return None;
        }
        let policy = &application.policy;
        let command = Command::Acquire(LockRequest {
            incident: incident.id.clone(),
            fence: incident.executor_fence,
            plan: plan.id.clone(),
            scope: LockScope::Application(incident.application.clone()),
            lease: policy.lock_lease,
            budget: policy.max_concurrent_repairs,
        });
        self.propose(step.now, intent(incident), command, step.effects);
        None
    }

    pub(super) fn step_locked(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let incident = step.incident;
        let (Some(plan), Some(lock)) = (&incident.plan, self.view.locks.get(&incident.id).cloned())
        else {
            return Some(replan("the lock is gone"));
        };
        if refusal_of(incident).is_some() && !self.is_planted(Bug::RefusalForgotten) {
            let message = format!(
                "regraft cannot push to {}: the repair is proposed instead",
                plan.branch
            );
            return Some(replan(message));
        }
        let keeping = self.keep_lock(step, &lock);
        if let Some(refusal) = self.take_refusal(incident) {
            let message = format!("the lock was lost: {}", refusal.message);
            return Some(replan(message));
        }
        match keeping {
            Keeping::Held => {}
            Keeping::Renewing => return None,
            Keeping::ClocksDiffer => {
                let message = format!(
                    "by the clock of member {} the lock is over though it was renewed just now: its clock and the leader's \
                     are too far apart; set both by NTP",
                    incident.executor
                );
                return wait(step, message, vec![]);
            }
        }
        // What is on its way to the remote cannot be called back; what is not yet must not leave.
        if !self.is_committing(step.now, &incident.id)
            && let Some(reason) = self.hands_off(step)
        {
            return Some(replan(reason));
        }
        if self.awaits_reports(step) {
            return None;
        }
        let push_to = plan.branch.clone();
        self.commit(step, plan, push_to, Some(lock.fence));
        None
    }

    pub(super) fn commit(
        &mut self,
        step: &mut Step<'_>,
        plan: &Plan,
        push_to: BranchName,
        lock: Option<Fence>,
    ) {
        let (now, incident) = (step.now, step.incident);
        let (confirmed, under_way) = (
            self.is_confirmed(now),
            self.is_committing(now, &incident.id),
        );
        let Some(memory) = self.cases.get_mut(&incident.id) else {
            return;
        };
        // What became of pushes to another branch says nothing of this one.
        let is_first = memory.pushes.to.as_ref() != Some(&push_to);
        if under_way || !confirmed || (!is_first && now < memory.commit_again) {
            return;
        }
        memory.committing = Some(now);
        if is_first {
            memory.pushes = Pushes {
                to: Some(push_to.clone()),
                ..Pushes::default()
            };
        }
        let (key, message) = self.key_and_message(plan);
        step.effects.push(Effect::Commit {
            incident: incident.id.clone(),
            lock,
            request: Box::new(CommitRequest {
                repository: plan.repository.clone(),
                branch: plan.branch.clone(),
                push_to,
                parent: plan.parent.clone(),
                edits: plan.edits.clone(),
                message,
                key,
                installation: plan.installation.clone(),
                search_from: searched_from(incident, plan),
            }),
        });
    }

    pub(crate) fn commit_answered(
        &mut self,
        now: Timestamp,
        id: &IncidentId,
        key: &str,
        outcome: CommitOutcome,
        effects: &mut Vec<Effect>,
    ) {
        let Some(memory) = self.cases.get_mut(id) else {
            return;
        };
        memory.committing = None;
        memory.commit_again = Timestamp(now.0 + TRY_AGAIN_MS);
        if !matches!(outcome, CommitOutcome::Failed { .. }) {
            memory.pushes.failed = 0;
        }
        let Some(incident) = self.view.incidents.get(id).cloned() else {
            return;
        };
        let Some(plan) = incident
            .plan
            .clone()
            .filter(|plan| self.key_and_message(plan).0 == key)
        else {
            return;
        };
        if matches!(outcome, CommitOutcome::AlreadyThere(_)) {
            effects.push(prevented(InvariantId::I11));
        }
        if let Some(transition) = self.after_commit(now, &incident, plan, outcome, effects) {
            self.advance(now, &incident, transition, effects);
        }
        self.dirty.everything = true;
    }

    fn after_commit(
        &mut self,
        now: Timestamp,
        incident: &Incident,
        plan: Plan,
        outcome: CommitOutcome,
        effects: &mut Vec<Effect>,
    ) -> Option<Transition> {
        match (incident.phase, outcome) {
            (
                Phase::Locked,
                CommitOutcome::Committed(revision) | CommitOutcome::AlreadyThere(revision),
            ) => {
                // Everybody learns of the new head at the next poll; do not wait for it.
                if let Some(tracked) = self.tracked.get_mut(&incident.repository) {
                    tracked.asked_at = None;
                }
                Some(Transition::Commit {
                    revision,
                    lock: incident.lock.unwrap_or_default(),
                    deadline: self.verify_deadline(now, &incident.application),
                })
            }
            (
                Phase::Open,
                CommitOutcome::Committed(revision) | CommitOutcome::AlreadyThere(revision),
            ) if plan.delivery == Delivery::Propose => Some(Transition::Propose {
                pushed_to: proposal_branch(&plan),
                plan: Box::new(plan),
                revision,
                deadline: self.review_deadline(now, incident),
            }),
            (Phase::Locked, CommitOutcome::Lost { tip }) => {
                effects.push(prevented(InvariantId::I3));
                let message = format!("the tip moved to {}: planning again", tip.short());
                Some(replan(message))
            }
            (Phase::Open, CommitOutcome::Lost { .. }) => {
                if let Some(memory) = self.cases.get_mut(&incident.id) {
                    memory.decide_at = now;
                    memory.decided_for = None;
                }
                None
            }
            (
                _,
                CommitOutcome::Committed(_)
                | CommitOutcome::AlreadyThere(_)
                | CommitOutcome::Lost { .. },
            ) => None,
            (_, other) => self.not_pushed(now, incident, other, effects),
        }
    }

    /// What follows a push that did not go through.
    fn not_pushed(
        &mut self,
        now: Timestamp,
        incident: &Incident,
        outcome: CommitOutcome,
        effects: &mut Vec<Effect>,
    ) -> Option<Transition> {
        let memory = self.cases.get_mut(&incident.id)?;
        let pushes = &mut memory.pushes;
        // Whose push it was is forgotten when the clock is set: it is asked for again.
        let branch = pushes.to.clone()?;
        let (reason, is_final) = match outcome {
            CommitOutcome::Refused { reason } => (reason, true),
            CommitOutcome::Declined { reason } => {
                let pause = DECLINED_AGAIN_MS << pushes.declined.min(MAX_DECLINED);
                memory.commit_again = Timestamp(now.0 + pause);
                pushes.declined += 1;
                (reason, pushes.declined >= MAX_DECLINED)
            }
            CommitOutcome::Failed { reason } => {
                let pause = TRY_AGAIN_MS << pushes.failed.min(MAX_DOUBLINGS);
                memory.commit_again = Timestamp(now.0 + pause);
                pushes.failed += 1;
                let is_told = pushes.failed == TOLD_AFTER;
                let told = format!("commit: {reason}");
                say(effects, Level::Warning, incident.id.as_str(), told);
                let message = format!("the push to {branch} to go through: {reason}");
                return is_told.then(|| noted("Waiting", message));
            }
            _ => return None,
        };
        // The reason may be regraft's own, such as a missing signing key.
        let told = format!("regraft cannot push to {branch}: {reason}");
        say(effects, Level::Warning, incident.id.as_str(), told.clone());
        let is_tracked = branch == incident.branch;
        match incident.phase {
            _ if !is_final => None,
            // Recorded before the lock is given back: whoever goes on with the incident does not begin anew.
            Phase::Locked if is_tracked => Some(noted(PUSH_REFUSED, told)),
            Phase::Open if !is_tracked => {
                let message = format!(
                    "{told}; allow regraft's user to push, or commit the repair that `regraft describe incident {}` shows",
                    incident.id
                );
                Some(end(OutcomeKind::Escalated, message, incident.blamed()))
            }
            // The incident moved on since the push was asked for.
            _ => None,
        }
    }

    /// Whether a commit was asked for and is not answered yet.
    fn is_committing(&self, now: Timestamp, id: &IncidentId) -> bool {
        let since = self.cases.get(id).and_then(|memory| memory.committing);
        since.is_some_and(|since| now.millis_since(since) < COMMIT_FORGOTTEN_MS)
    }

    /// Whether reports of other members may be from before a time without a majority (I7). Soon they report again, or lose
    /// their targets.
    fn awaits_reports(&self, step: &Step<'_>) -> bool {
        let mut assignments = self.assignments_of(&step.incident.application);
        step.now.0.abs_diff(self.back_since.0) < REPORTS_FOLLOW_MS
            && assignments.any(|it| it.member != self.settings.member)
    }

    /// Why a plan that passed every guard must not be carried out any more: guards are about a moment, and a storm or a
    /// person may come between the plan and its commit (I10).
    fn hands_off(&self, step: &mut Step<'_>) -> Option<String> {
        let application = step.application;
        if application.suspend {
            return Some("suspended in its configuration".to_owned());
        }
        let held = self.suspension_of(&application.name);
        if let Some(reason) = held.or_else(|| self.frozen(application)) {
            return Some(reason);
        }
        if let Some(hold) = self.alert_hold(step, step.incident.plan.as_ref()) {
            return Some(hold.message);
        }
        let plan = step
            .incident
            .plan
            .iter()
            .filter(|_| !step.incident.is_approved());
        let mut others = plan.flat_map(|it| it.undoes().also_restores.keys());
        if let Some(reason) = others.find_map(|name| self.suspension_of(name)) {
            return Some(reason);
        }
        if let Some(cluster) = self.lost_cluster(step.incident) {
            step.effects.push(prevented(InvariantId::I7));
            return Some(format!("what runs in {cluster} cannot be seen any more"));
        }
        let signal = step
            .incident
            .class
            .signal()
            .filter(|_| owed(step.incident).is_none());
        if signal.is_some_and(|class| self.still_says(step.now, step.incident, class) != Some(true))
        {
            step.effects.push(prevented(InvariantId::I7));
            return Some("its metrics do not show it any more".to_owned());
        }
        if let Some(objection) = self.objection(step) {
            return Some(objection);
        }
        let storm = self.storm(step)?;
        step.effects.push(prevented(InvariantId::I10));
        Some(format!("a storm has begun: {}", storm.reason))
    }

    /// A cluster of an incident that was lost since its evidence was taken.
    fn lost_cluster<'i>(&self, incident: &'i Incident) -> Option<&'i ClusterName> {
        let is_lost = |cluster: &&ClusterName| {
            let key = TargetKey::new(&incident.application, cluster);
            let status = self.view.statuses.get(&key);
            status.is_some_and(|it| match it.sync.state {
                SyncState::Unreachable => true,
                // It is read or listed again, unless somebody took a permission away.
                SyncState::Unknown => it.sync.reason == KIND_UNSEEN,
                // Nobody decided by a cluster that a person paused.
                SyncState::Suspended => false,
                SyncState::Synced | SyncState::OutOfSync | SyncState::Blocked => !it.is_judged(),
            })
        };
        let is_planted = self.is_planted(Bug::ActOnUnknown);
        incident
            .targets
            .keys()
            .find(is_lost)
            .filter(|_| !is_planted)
    }

    /// What the branch is searched for before committing, and the message that carries it as a trailer.
    fn key_and_message(&self, plan: &Plan) -> (String, String) {
        let (key, message) = (plan.id.0.clone(), plan.message.clone());
        if !self.is_planted(Bug::DoubleRevertAfterCrash) {
            return (key, message);
        }
        let another = format!("{key}.{}", self.settings.member);
        let trailer = |key: &str| format!("{PLAN_TRAILER}: {key}\n");
        let message = message.replace(&trailer(&key), &trailer(&another));
        (another, message)
    }

    /// Renews the lock in good time.
    pub(super) fn keep_lock(&mut self, step: &mut Step<'_>, lock: &Lock) -> Keeping {
        let (now, incident) = (step.now, step.incident);
        let lease = step.application.policy.lock_lease;
        let left = lock.expires_at.0.saturating_sub(now.0);
        if left > lease.as_millis() / 2 {
            return Keeping::Held;
        }
        let Some(memory) = self.cases.get_mut(&incident.id) else {
            return Keeping::Renewing;
        };
        let holds = left > CONFIRMED_MS;
        // The lease goes by the leader's clock: where this one is ahead, what was just renewed looks half over.
        let just_asked = |at: Timestamp| now.millis_since(at) < lease.as_millis() / 3;
        match memory.renewed {
            Some((at, _)) if just_asked(at) && holds => return Keeping::Held,
            Some((at, until)) if just_asked(at) && until < lock.expires_at => {
                return Keeping::ClocksDiffer;
            }
            Some((at, _)) if just_asked(at) => return Keeping::Renewing,
            _ => memory.renewed = Some((now, lock.expires_at)),
        }
        let command = Command::Renew {
            incident: incident.id.clone(),
            fence: incident.executor_fence,
            lease,
        };
        let intent = Intent::Renew(incident.id.clone());
        self.propose(now, intent, command, step.effects);
        match holds {
            true => Keeping::Held,
            false => Keeping::Renewing,
        }
    }
}

/// What cannot have our commit yet.
fn searched_from(incident: &Incident, plan: &Plan) -> Revision {
    match &plan.action {
        Action::Rollback(rollback) => rollback.restores.clone(),
        _ => incident.seen_at.clone(),
    }
}

/// Whether a lock can be relied on right now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Keeping {
    Held,
    Renewing,
    /// It was renewed just now, and by this member's clock it is over all the same.
    ClocksDiffer,
}

pub(super) fn replan(message: impl Into<String>) -> Transition {
    let message = message.into();
    Transition::Replan { message }
}

/// A step that tells what was learnt, without a decision.
pub(super) fn noted(reason: &str, message: String) -> Transition {
    Transition::Wait {
        reason: reason.to_owned(),
        message,
        plan: None,
        guards: vec![],
        rejected: vec![],
    }
}

/// The step that says that the server takes no push to the tracked branch. A person's approval since then asks for
/// another try: somebody may have allowed it.
pub(super) fn refusal_of(incident: &Incident) -> Option<&incident::Step> {
    let mut steps = incident.steps.iter().rev();
    let refusal = steps.find(|step| step.reason == PUSH_REFUSED)?;
    let approved_at = incident.approval.as_ref().map(|approval| approval.at);
    approved_at
        .is_none_or(|at| at <= refusal.at)
        .then_some(refusal)
}
