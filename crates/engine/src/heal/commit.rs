//! Phases Planned and Locked: turn a plan into a commit.
//!
//! Guarantees: a commit is requested only under a live lock (I2) and on the plan's parent (I3). If the server rejects pushes to
//! the tracked branch, all members together try only a few times. The incident records the refusal, and the repair becomes a
//! proposal.

use super::admission::RECENT_MS;
use super::advance::advance;
use super::decide::frozen;
use super::propose::branch_for;
use super::review::review_deadline;
use super::signals::is_still_firing;
use super::{
    COMMIT_TIMEOUT_MS, RETRY_MS, Remediation, Step, end, intent, verify_deadline, waiting_step,
};
use crate::deployed::Deployed;
use crate::fleet::SILENT_MS;
use crate::{Bug, CONFIRMED_MS, Effect, Facts, Intent, Level, Outbox, planted};
use regraft_model::git::{CommitOutcome, CommitRequest};
use regraft_model::incident::{self, OutcomeKind};
use regraft_model::plan::{Action, Delivery, Rescale};
use regraft_model::{
    BranchName, ClusterName, Fence, Incident, IncidentId, InvariantId, LockScope, Phase, Plan,
    RepositoryName, Revision, StepReason, Timestamp,
};
use regraft_remedy::Wait;
use regraft_remedy::owed;
use regraft_state::command::{Command, LockRequest, Rejection, Transition};
use regraft_state::record::Lock;

/// Most attempts at a push that the server declines without a permanent reason.
const MAX_DECLINED: u32 = 3;
/// Pause after the first declined push. It doubles after the second.
const DECLINED_RETRY_MS: i64 = 5000;
/// How often the backoff after a failed push doubles: a long outage is retried every 16 s.
const MAX_DOUBLINGS: u32 = 4;
/// Consecutive failed pushes before the incident reports the error.
const REPORT_AFTER: u32 = 3;
/// A new leader gives the targets of a dead member to others within this time.
const REASSIGN_MS: u64 = SILENT_MS + 2000;

/// Counts an incident's unsuccessful pushes to one branch. A new executor starts from zero.
#[derive(Debug, Default)]
pub(super) struct Pushes {
    /// Absent before the first one.
    to: Option<BranchName>,
    declined: u32,
    failed: u32,
    /// When the one in flight began.
    began_at: Option<Timestamp>,
    retry_at: Timestamp,
}

/// The answers to an incident's requests for its lock.
#[derive(Debug, Default)]
pub(super) struct Lease {
    /// The time of the last renewal request, by this member's clock, and the lock's expiry at that time.
    renewed: Option<(Timestamp, Timestamp)>,
    pub(super) refused: Option<Rejection>,
}

impl Remediation {
    pub(super) fn step_planned(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let (incident, application) = (step.incident, step.application);
        let plan = incident.plan.as_ref()?;
        if step.head().as_ref() != Some(&plan.parent) {
            return Some(replan(
                "the branch got a new commit while the repair waited for its lock",
            ));
        }
        if let Some(refusal) = self.take_refusal() {
            // Any other planned repair would use up a turn of `maxConcurrentRepairs` while it waits.
            let keeps_plan = incident.class.is_failover()
                && step.now.millis_since(incident.phase_since) < RECENT_MS;
            if !keeps_plan {
                return Some(replan(format!("the lock is not free: {}", refusal.message)));
            }
            if let Some(wait) = step.report(step.wait_for("its lock", refusal.message), vec![]) {
                return Some(wait);
            }
        }
        if let Some(reason) = step.abort_reason() {
            return Some(replan(reason));
        }
        if step.awaits_reports() {
            return None;
        }
        let scope = match incident.class.is_failover() {
            true => Rescale::failover_scope(&incident.repository),
            false => LockScope::Application(incident.application.clone()),
        };
        let mut locks = step.state.locks.values();
        if let Some(held) = locks.find(|lock| lock.scope == scope && lock.expires_at > step.now) {
            let reason = format!(
                "incident {} is repairing the same application",
                held.incident
            );
            return step.report(step.wait_for("its lock", reason), vec![]);
        }
        let policy = &application.policy;
        let command = Command::Acquire(LockRequest {
            incident: incident.id.clone(),
            fence: incident.executor_fence,
            plan: plan.id.clone(),
            scope,
            lease: policy.lock_lease,
            budget: step.lock_budget(),
        });
        step.out.propose(step.now, intent(incident), command);
        None
    }

    pub(super) fn step_locked(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let incident = step.incident;
        let (Some(plan), Some(lock)) =
            (&incident.plan, step.state.locks.get(&incident.id).cloned())
        else {
            return Some(replan("the lock is gone"));
        };
        if refusal_of(incident).is_some() && !step.state.is_planted(Bug::RefusalForgotten) {
            let message = format!(
                "regraft cannot push to {}: the repair is proposed instead",
                plan.branch
            );
            return Some(replan(message));
        }
        let lease_state = self.renew_lease(step, &lock);
        if let Some(refusal) = self.take_refusal() {
            let message = format!("the lock was lost: {}", refusal.message);
            return Some(replan(message));
        }
        match lease_state {
            LeaseState::Held => {}
            LeaseState::Renewing => return None,
            LeaseState::ClocksDiffer => {
                let reason = format!(
                    "the clocks of member {} and of the leader are too far apart",
                    incident.executor
                );
                return step.report(
                    step.wait_for("a reliable lock", reason)
                        .way_out("synchronise both clocks with NTP"),
                    vec![],
                );
            }
        }
        // A push in flight cannot be cancelled, so abort only before it starts.
        if !self.is_committing(step.now)
            && let Some(reason) = step.abort_reason()
        {
            return Some(replan(reason));
        }
        if step.awaits_reports() {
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
        let (confirmed, in_flight) = (step.state.is_confirmed(now), self.is_committing(now));
        // The backoff applies to one branch only.
        let is_first = self.pushes.to.as_ref() != Some(&push_to);
        if in_flight || !confirmed || (!is_first && now < self.pushes.retry_at) {
            return;
        }
        if is_first {
            self.pushes = Pushes {
                to: Some(push_to.clone()),
                ..Pushes::default()
            };
        }
        self.pushes.began_at = Some(now);
        let (key, message) = planted::commit_key(step.state, plan);
        step.out.push(Effect::Commit {
            incident: incident.id.clone(),
            lock,
            request: Box::new(CommitRequest {
                repository: plan.repository.clone(),
                branch: plan.branch.clone(),
                replaces: lock.and_then(|_| super::reconsider::unanswered_branch(incident, plan)),
                push_to,
                parent: plan.parent.clone(),
                edits: plan.commit_edits(),
                message,
                key,
                installation: plan.installation.clone(),
                search_from: searched_from(incident, plan),
            }),
        });
    }

    /// Handles the result of a commit. Returns the repository if its tracked branch has moved, by this commit or by another.
    pub(crate) fn commit_finished(
        &mut self,
        facts: Facts<'_>,
        id: &IncidentId,
        (key, push_to): (&str, &BranchName),
        outcome: CommitOutcome,
        out: &mut Outbox,
    ) -> Option<RepositoryName> {
        if self
            .pushes
            .to
            .as_ref()
            .is_some_and(|newest| newest != push_to)
        {
            return None;
        }
        self.pushes.began_at = None;
        self.pushes.retry_at = Timestamp(facts.now.0 + RETRY_MS);
        if !matches!(outcome, CommitOutcome::Failed { .. }) {
            self.pushes.failed = 0;
        }
        let incident = facts.state.incidents.get(id)?;
        let plan = incident.plan.clone();
        let plan = plan.filter(|plan| planted::commit_key(facts.state, plan).0 == key)?;
        if matches!(outcome, CommitOutcome::AlreadyThere(_)) {
            out.prevented(InvariantId::I11);
        }
        out.queue.resync = true;
        let is_lost = matches!(outcome, CommitOutcome::Lost { .. });
        // A proposal may become a push while it is on its way, and a push a proposal.
        if (*push_to == plan.branch) != (incident.phase == Phase::Locked) {
            return None;
        }
        let transition = self.after_commit(facts, incident, plan, outcome, out);
        let is_committed = matches!(transition, Some(Transition::Commit { .. }));
        if let Some(transition) = transition {
            advance(facts, incident, transition, None, out);
        }
        (is_committed || is_lost).then(|| incident.repository.clone())
    }

    fn after_commit(
        &mut self,
        facts: Facts<'_>,
        incident: &Incident,
        plan: Plan,
        outcome: CommitOutcome,
        out: &mut Outbox,
    ) -> Option<Transition> {
        match (incident.phase, outcome) {
            (
                Phase::Locked,
                CommitOutcome::Committed(revision) | CommitOutcome::AlreadyThere(revision),
            ) => Some(Transition::Commit {
                revision,
                lock: incident.lock.unwrap_or_default(),
                deadline: verify_deadline(facts.sources, facts.now, &incident.application),
            }),
            (
                Phase::Open,
                CommitOutcome::Committed(revision) | CommitOutcome::AlreadyThere(revision),
            ) if plan.delivery == Delivery::Propose => Some(Transition::Propose {
                pushed_to: branch_for(facts.sources, incident, &plan),
                plan: Box::new(plan),
                revision,
                deadline: review_deadline(facts.sources, facts.now, incident),
            }),
            (Phase::Locked, CommitOutcome::Lost { tip }) => {
                out.prevented(InvariantId::I3);
                let message = format!(
                    "the branch moved to {}, so regraft is planning again",
                    tip.short()
                );
                Some(replan(message))
            }
            (Phase::Open, CommitOutcome::Lost { .. }) => {
                self.decisions.next_at = facts.now;
                self.decisions.last_seen = None;
                None
            }
            (
                _,
                CommitOutcome::Committed(_)
                | CommitOutcome::AlreadyThere(_)
                | CommitOutcome::Lost { .. },
            ) => None,
            (_, other) => self.not_pushed(facts.now, incident, other, out),
        }
    }

    /// Handles a refused, declined or failed push.
    fn not_pushed(
        &mut self,
        now: Timestamp,
        incident: &Incident,
        outcome: CommitOutcome,
        out: &mut Outbox,
    ) -> Option<Transition> {
        let pushes = &mut self.pushes;
        // A clock jump clears the branch. The push is then retried.
        let branch = pushes.to.clone()?;
        let (reason, is_final) = match outcome {
            CommitOutcome::Refused { reason } => (reason, true),
            CommitOutcome::Declined { reason } => {
                let pause = DECLINED_RETRY_MS << pushes.declined.min(MAX_DECLINED);
                pushes.retry_at = Timestamp(now.0 + pause);
                pushes.declined += 1;
                (reason, pushes.declined >= MAX_DECLINED)
            }
            CommitOutcome::Failed { reason } => {
                let pause = RETRY_MS << pushes.failed.min(MAX_DOUBLINGS);
                pushes.retry_at = Timestamp(now.0 + pause);
                pushes.failed += 1;
                let is_reported = pushes.failed == REPORT_AFTER;
                let warning = format!("commit: {reason}");
                out.log(Level::Warning, incident.id.as_str(), warning);
                let wait = Wait {
                    awaited: format!("the push to {branch} to go through"),
                    until: incident.deadline,
                    reason: format!("it fails: {reason}"),
                    way_out: "check the Git server with `regraft doctor`".to_owned(),
                };
                return is_reported.then(|| waiting_step(StepReason::Waiting, wait, vec![]));
            }
            _ => return None,
        };
        // The reason may be regraft's own, such as a missing signing key.
        let warning = format!("regraft cannot push to {branch}: {reason}");
        out.log(Level::Warning, incident.id.as_str(), warning.clone());
        let is_tracked = branch == incident.branch;
        match incident.phase {
            _ if !is_final => None,
            // Record this before releasing the lock, so that the next executor does not retry.
            Phase::Locked if is_tracked => {
                Some(waiting_step(StepReason::PushRefused, warning, vec![]))
            }
            Phase::Open if !is_tracked => {
                let message = format!(
                    "{warning}; allow regraft's user to push, or commit the repair that `regraft describe incident {}` shows",
                    incident.id
                );
                Some(end(OutcomeKind::Escalated, message, incident.blamed()))
            }
            // The incident's phase has changed since the push was requested.
            _ => None,
        }
    }

    /// Whether a commit request is in flight.
    fn is_committing(&self, now: Timestamp) -> bool {
        self.pushes
            .began_at
            .is_some_and(|since| now.millis_since(since) < COMMIT_TIMEOUT_MS)
    }

    /// Renews the lock once half of its lease has passed.
    pub(super) fn renew_lease(&mut self, step: &mut Step<'_>, lock: &Lock) -> LeaseState {
        let (now, incident) = (step.now, step.incident);
        let lease = step.application.policy.lock_lease;
        let left = lock.expires_at.0.saturating_sub(now.0);
        if left > lease.as_millis() / 2 {
            return LeaseState::Held;
        }
        let is_held = left > CONFIRMED_MS;
        // The lease follows the leader's clock. If this clock is ahead, a fresh lease seems half over.
        let is_recent = |at: Timestamp| now.millis_since(at) < lease.as_millis() / 3;
        match self.lease.renewed {
            Some((at, _)) if is_recent(at) && is_held => return LeaseState::Held,
            Some((at, until)) if is_recent(at) && until < lock.expires_at => {
                return LeaseState::ClocksDiffer;
            }
            Some((at, _)) if is_recent(at) => return LeaseState::Renewing,
            _ => self.lease.renewed = Some((now, lock.expires_at)),
        }
        let command = Command::Renew {
            incident: incident.id.clone(),
            fence: incident.executor_fence,
            lease,
        };
        let intent = Intent::Renew(incident.id.clone());
        step.out.propose(now, intent, command);
        if is_held {
            LeaseState::Held
        } else {
            LeaseState::Renewing
        }
    }
}

impl Step<'_> {
    /// How many repairs may hold a lock with this one. A person's decision, the end of harm and a failover wait for no other application.
    fn lock_budget(&self) -> u32 {
        let is_approved =
            self.incident.is_approved() && !self.state.is_planted(Bug::ApprovalQueues);
        if is_approved || self.incident.was_made_worse() || self.incident.class.is_failover() {
            return u32::MAX;
        }
        self.application.policy.max_concurrent_repairs
    }

    /// Whether other members' reports may predate a loss of quorum (I7). They soon report again, or lose their targets.
    fn awaits_reports(&self) -> bool {
        let mut assignments = self.state.assignments_of(&self.incident.application);
        self.now.0.abs_diff(self.state.back_since.0) < REASSIGN_MS
            && assignments.any(|assignment| assignment.member != self.state.member)
    }

    /// Why a plan that passed every guard must now be aborted. A storm or a suspension may begin between the plan and its commit
    /// (I10).
    pub(super) fn abort_reason(&mut self) -> Option<String> {
        let application = self.application;
        if self.incident.class.is_failover() {
            let reason = frozen(self.state, self.sources, application);
            return reason
                .or_else(|| self.why_failover_is_outdated())
                .or_else(|| self.objection());
        }
        if application.suspend {
            return Some("suspended in its configuration".to_owned());
        }
        let held = self.state.why_suspended(&application.name);
        if let Some(reason) = held.or_else(|| frozen(self.state, self.sources, application)) {
            return Some(reason);
        }
        if let Some(hold) = self.alert_hold(self.incident.plan.as_ref()) {
            return Some(hold.message);
        }
        let plan = self
            .incident
            .plan
            .iter()
            .filter(|_| !self.incident.is_approved());
        let mut others = plan.flat_map(|plan| plan.undoes().also_restores.keys());
        if let Some(reason) = others.find_map(|name| self.state.why_suspended(name)) {
            return Some(reason);
        }
        if let Some(cluster) = self.lost_cluster() {
            self.out.prevented(InvariantId::I7);
            return Some(format!(
                "regraft can no longer see the workloads in {cluster}"
            ));
        }
        let signal = self
            .incident
            .class
            .signal()
            .filter(|_| owed(self.incident).is_none());
        if signal.is_some_and(|class| {
            is_still_firing(self.state, self.now, self.incident, class) != Some(true)
        }) {
            self.out.prevented(InvariantId::I7);
            return Some("the metrics no longer show the symptom".to_owned());
        }
        if let Some(reason) = self.impact_has_ended() {
            self.out.prevented(InvariantId::I7);
            return Some(reason);
        }
        if let Some(objection) = self.objection() {
            return Some(objection);
        }
        let storm = self.storm()?;
        self.out.prevented(InvariantId::I10);
        Some(format!("a mass failure has begun: {}", storm.reason))
    }

    /// A cluster of the incident that the plan rests on, and that has become unreachable.
    fn lost_cluster(&self) -> Option<ClusterName> {
        let is_lost = |cluster: &&ClusterName| {
            let status = self
                .status_in(cluster)
                .filter(|status| Deployed::of(status).is_lost);
            status.is_some() && !self.skips(cluster)
        };
        let is_exempt = self.state.is_planted(Bug::ActOnUnknown) || self.incident.request.is_some();
        self.incident
            .targets
            .keys()
            .find(is_lost)
            .filter(|_| !is_exempt)
            .cloned()
    }
}

/// A revision that cannot contain the plan's commit yet.
fn searched_from(incident: &Incident, plan: &Plan) -> Revision {
    match &plan.action {
        Action::Rollback(rollback) => rollback.restores.clone(),
        _ => incident.seen_at.clone(),
    }
}

/// Whether the lease of a lock holds right now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaseState {
    Held,
    Renewing,
    /// The lease was just renewed, but has expired by this member's clock.
    ClocksDiffer,
}

pub(super) fn replan(message: impl Into<String>) -> Transition {
    let message = message.into();
    Transition::Replan { message }
}

/// The step that records a refused push to the tracked branch. A later approval allows another try, because somebody may have
/// granted the permission.
pub(super) fn refusal_of(incident: &Incident) -> Option<&incident::Step> {
    let refusal = incident.newest_step(StepReason::PushRefused)?;
    let approved_at = incident.approval.as_ref().map(|approval| approval.at);
    approved_at
        .is_none_or(|at| at <= refusal.at)
        .then_some(refusal)
}
