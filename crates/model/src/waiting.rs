//! The conditions that pause an open incident, and its deadline.
//!
//! Guarantees: every answer follows from the replicated incident, so the executor, a member that takes over and every view agree.
//! Silences and storms keep an incident open for a week at most (I8).

use crate::StepReason::{
    self, AlsoFails, ApprovalBlocked, Approved, Committed, InEffect, Intended, IntentOver,
    MadeWorse, NotInEffect, Paged, Proposed, Silenced, Stalled, StormHold, StormOver, Unsilenced,
};
use crate::plan::Answer;
use crate::{Guard, GuardResult, Incident, Phase, Policy, Seconds, Step, Timestamp};

/// How long a plan may take to get its lock and push its commit. A lock is free within seconds, and a remote that
/// stays down for this long needs a person.
pub const PUSH_DEADLINE: Seconds = Seconds(900);
/// How long required checks may hold up an approved repair before regraft pages. A check that nothing reports never ends.
pub const CHECKS_WAIT: Seconds = Seconds(600);
/// An incident without a plan times out after this many times the policy's rollout wait.
const OPEN_DEADLINE_FACTOR: u64 = 6;
/// How long silences and storms can keep an incident from its deadline. People forget silences.
pub const MAX_HOLD: Seconds = Seconds(7 * 24 * 3600);
/// How long a committed repair may take to come into effect. A sync window opens within a day.
pub const MAX_ARRIVAL: Seconds = Seconds(24 * 3600);
/// A failure that users feel pages this long after its first observation. Metrics show it up to two minutes late, so that is
/// within ten minutes of its beginning.
pub const MAX_SUFFERING: Seconds = Seconds(8 * 60);

/// When an incident times out. That is later than [`Incident::deadline`] during and after a silence or a storm, after an
/// approval, and for a repair that arrives late.
#[must_use]
pub fn deadline(incident: &Incident, policy: &Policy) -> Timestamp {
    let latest = incident.opened_at.plus(MAX_HOLD);
    let moved = match incident.phase {
        _ if is_silenced(incident) => Some(latest),
        Phase::Open | Phase::Planned | Phase::Locked => {
            let unsilenced = incident.step_in_force(Unsilenced, Silenced);
            unsilenced.map(|step| step.at.plus(open_timeout(policy)).min(latest))
        }
        Phase::Committed => {
            let latest = incident.phase_since.plus(MAX_ARRIVAL);
            let judged = |at: Timestamp| at.plus(policy.verify_for).plus(policy.verify_deadline);
            let arrived = arrived_at(incident).map(|at| judged(at.min(latest)));
            awaits_effect(incident).then_some(latest).or(arrived)
        }
        Phase::Proposed | Phase::Ended => None,
    };
    let moved = moved
        .max(approval_deadline(incident, policy))
        .max(intent_deadline(incident, policy))
        .max(storm_deadline(incident, policy));
    moved.unwrap_or_default().max(incident.deadline)
}

/// Whether an incident waits for the end of a silence.
#[must_use]
pub fn is_silenced(incident: &Incident) -> bool {
    incident.phase == Phase::Open && was_silenced(incident)
}

/// Whether a silence began and has not ended, in any phase.
#[must_use]
pub fn was_silenced(incident: &Incident) -> bool {
    incident.step_in_force(Silenced, Unsilenced).is_some()
}

/// Until when an incident waits without a page, because its failure is the effect of a commit that is marked as intended.
#[must_use]
pub fn intended_until(incident: &Incident) -> Option<Timestamp> {
    let is_waiting = incident.phase == Phase::Open && was_intended(incident);
    end_of_intent(&incident.guards).filter(|_| is_waiting)
}

/// Whether such a wait began and has not ended, in any phase.
#[must_use]
pub fn was_intended(incident: &Incident) -> bool {
    incident.step_in_force(Intended, IntentOver).is_some()
}

/// The end of such a wait in the results of a decision. The guard Veto waits for nothing else.
#[must_use]
pub fn end_of_intent(guards: &[GuardResult]) -> Option<Timestamp> {
    guards
        .iter()
        .find_map(|result| match (result.guard, result.answer) {
            (Guard::Veto, Answer::Wait(until)) => Some(until),
            _ => None,
        })
}

/// The decision after such a wait has the time of a first one.
fn intent_deadline(incident: &Incident, policy: &Policy) -> Option<Timestamp> {
    let over = incident.newest_step(IntentOver).map(|step| step.at);
    let end = intended_until(incident).max(over)?;
    matches!(incident.phase, Phase::Open | Phase::Planned | Phase::Locked)
        .then(|| end.plus(open_timeout(policy)))
}

/// Whether an open incident needs a person: it has paged, a storm keeps it from a decision, or regraft cannot carry out its
/// approval.
#[must_use]
pub fn is_blocked(incident: &Incident) -> bool {
    let is_held = is_undecided_after_storm(incident) || is_approval_blocked(incident);
    !is_silenced(incident) && (standing_page(incident).is_some() || (can_page(incident) && is_held))
}

/// The newest page of an open incident about its fault or its repair. It stands until the end, or until a person approves.
#[must_use]
pub fn standing_page(incident: &Incident) -> Option<&Step> {
    let steps = incident.steps.iter().rev();
    let mut steps =
        steps.take_while(|step| incident.is_open() && !step.is(Approved) && !step.is(IntentOver));
    let pages = [Paged, Stalled, MadeWorse, AlsoFails];
    steps.find(|step| pages.into_iter().any(|reason| step.is(reason)))
}

/// Whether an incident has recorded that its committed repair does not serve yet.
#[must_use]
pub fn awaits_effect(incident: &Incident) -> bool {
    holds_repair(incident, NotInEffect) || is_stalled(incident)
}

/// Whether users fail as before although the committed repair is in effect.
#[must_use]
pub fn has_not_helped(incident: &Incident) -> bool {
    let details = incident.details.as_ref();
    incident.phase == Phase::Committed && details.is_some_and(|details| details.no_relief)
}

/// The step that has withdrawn an incident's newest plan.
#[must_use]
pub fn withdrawal(incident: &Incident) -> Option<&Step> {
    let replanned = incident.step_in_force(StepReason::Replanned, Proposed);
    let is_newest_plan =
        matches!(incident.phase, Phase::Open | Phase::Ended) && !incident.had_lock();
    let is_withdrawn = incident.details.as_ref()?.withdrawn;
    replanned.filter(|_| is_newest_plan && is_withdrawn)
}

/// Whether a committed repair waits for a person. It then counts against no other repair.
#[must_use]
pub fn is_stalled(incident: &Incident) -> bool {
    holds_repair(incident, Stalled)
}

/// When a late repair came into effect.
#[must_use]
pub fn arrived_at(incident: &Incident) -> Option<Timestamp> {
    Some(incident.step_in_force(InEffect, Committed)?.at)
}

fn holds_repair(incident: &Incident, reason: StepReason) -> bool {
    let holds = |ended_by| incident.step_in_force(reason, ended_by).is_some();
    incident.phase == Phase::Committed && holds(InEffect) && holds(Committed)
}

/// Whether an incident may page. Nothing is broken while a routine change or a clean-up waits, but the users of a
/// lost cluster are coming.
#[must_use]
pub fn can_page(incident: &Incident) -> bool {
    let signal = incident.class.signal();
    signal == Some(crate::SignalClass::Failover)
        || !signal.is_some_and(|class| class.is_routine() || class.is_quiet())
}

/// How long an incident may be open without a plan.
#[must_use]
pub fn open_timeout(policy: &Policy) -> Seconds {
    Seconds(policy.rollout_wait.0.saturating_mul(OPEN_DEADLINE_FACTOR))
}

/// Whether an incident waits for the end of a storm.
#[must_use]
pub fn is_held_by_storm(incident: &Incident) -> bool {
    matches!(incident.phase, Phase::Open | Phase::Proposed)
        && incident.step_in_force(StormHold, StormOver).is_some()
}

/// Whether a storm holds an incident, or held it and no decision has moved it since.
fn is_undecided_after_storm(incident: &Incident) -> bool {
    let is_released = storm_step(incident).is_some_and(|step| step.at >= incident.phase_since);
    is_held_by_storm(incident) || (incident.phase == Phase::Open && is_released)
}

/// The earliest deadline of an incident during and after a storm.
fn storm_deadline(incident: &Incident, policy: &Policy) -> Option<Timestamp> {
    let latest = incident.opened_at.plus(MAX_HOLD);
    let step = storm_step(incident)?;
    match incident.phase {
        _ if is_held_by_storm(incident) => Some(latest),
        Phase::Committed | Phase::Ended => None,
        // A proposal that came after the storm has its own time.
        Phase::Proposed if incident.approval.is_none() => None,
        _ => Some(step.at.plus(open_timeout(policy)).min(latest)),
    }
}

/// The newest step that began or ended a storm's hold.
fn storm_step(incident: &Incident) -> Option<&Step> {
    let hold = incident.step_in_force(StormHold, StormOver);
    hold.or_else(|| incident.newest_step(StormOver))
}

/// Until when an approved plan may be pushed: an approval in the last second counts too.
fn approval_deadline(incident: &Incident, policy: &Policy) -> Option<Timestamp> {
    let approval = incident.approval.as_ref()?;
    let approved_at = approval.at;
    // The plan may have changed since the approval, and regraft has still to propose the new one.
    let is_planned_again =
        incident.phase == Phase::Open && approval.is_by_person() && was_proposed(incident);
    if is_approval_pending(incident) || is_planned_again {
        return Some(approved_at.plus(policy.review.timeout.max(PUSH_DEADLINE)));
    }
    let is_due = incident.is_approved() || incident.has_timed_out();
    (is_due && incident.committed.is_none()).then(|| approved_at.plus(PUSH_DEADLINE))
}

/// Whether a person approved a proposal, and regraft has still to commit it.
#[must_use]
pub fn is_approval_pending(incident: &Incident) -> bool {
    incident.is_open()
        && incident.is_approved()
        && incident.committed.is_none()
        && was_proposed(incident)
}

/// A person who asks for a repair expects it now. Only a proposal waits on its branch.
fn was_proposed(incident: &Incident) -> bool {
    incident.phase == Phase::Proposed || incident.newest_step(Proposed).is_some()
}

/// Whether a pending approval has met a refusal, or has waited for long.
#[must_use]
pub fn is_approval_blocked(incident: &Incident) -> bool {
    let approved_at = incident.approval.as_ref().map(|approval| approval.at);
    let blocked = incident.newest_step(ApprovalBlocked);
    is_approval_pending(incident) && blocked.is_some_and(|step| Some(step.at) >= approved_at)
}
