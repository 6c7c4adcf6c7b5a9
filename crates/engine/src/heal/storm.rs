//! What a storm does to an incident.
//!
//! Expected flow: step `StormHold` and a page, no plan and no deadline while the storm lasts, step `StormOver`, a new decision.
//! Guarantees: the hold and the deadline follow from the replicated steps, so they hold on a member that takes over. Storms keep
//! an incident open for [`HELD_MAX`] at most (I8).

use super::commit::noted;
use super::{DECIDE_AGAIN_MS, Step, count_guards, end, open_timeout, waiting_step};
use crate::{Bug, planted};
use regraft_model::StepReason::{StormHold, StormOver};
use regraft_model::incident::{self, OutcomeKind};
use regraft_model::plan::Answer;
use regraft_model::{Guard, GuardResult, Incident, Phase, Policy, Seconds, Timestamp};
use regraft_remedy::{Storm, storm_against, storm_may_last};
use regraft_state::command::Transition;
use std::ops::ControlFlow;

/// How long storms can keep an incident from its deadline.
const HELD_MAX: Seconds = Seconds(7 * 24 * 3600);
/// Longest pause before a held incident names the failing workloads anew. Each text is a step, and an incident keeps few.
const REFRESH_MAX_MS: i64 = 600_000;

impl Step<'_> {
    /// The storm that keeps an incident from its repair, if there is one.
    pub(super) fn storm(&self) -> Option<Storm> {
        let (statuses, policy) = planted::storm_inputs(self.state, &self.application.policy);
        storm_against(self.incident, &statuses, &policy, self.now)
            .filter(|_| !self.state.is_planted(Bug::StormIgnored))
    }

    /// Records that the storm that holds an incident is over. Nothing is decided while that is not known.
    pub(super) fn release_after_storm(&self) -> ControlFlow<Option<Transition>> {
        if !is_held(self.incident) || self.storm().is_some() {
            return ControlFlow::Continue(());
        }
        let is_over = !storm_may_last(&self.state.statuses, &self.application.policy, self.now);
        let message = "a new decision: the storm is over";
        ControlFlow::Break(is_over.then(|| noted(StormOver, message.to_owned())))
    }

    /// Records that a storm holds an incident. A storm keeps changing, so the pauses between new texts double.
    pub(super) fn hold_for_storm(
        &mut self,
        message: String,
        guards: Vec<GuardResult>,
    ) -> Option<Transition> {
        let incident = self.incident;
        if self.state.is_planted(Bug::StormIsFinal) {
            return Some(end(OutcomeKind::Escalated, message, incident.blamed()));
        }
        let last = incident.steps.last();
        let is_too_soon = last.is_some_and(|last| {
            let held_ms = last.at.millis_since(incident.phase_since);
            let pause_ms = held_ms.clamp(DECIDE_AGAIN_MS, REFRESH_MAX_MS);
            last.is(StormHold) && self.now.millis_since(last.at) < pause_ms
        });
        if !is_held(incident) {
            count_guards(&guards, self.out);
        } else if is_too_soon || incident.waits_for == message {
            return None;
        }
        Some(waiting_step(StormHold, message, guards))
    }
}

/// Whether an incident waits for the end of a storm.
#[must_use]
pub fn is_held(incident: &Incident) -> bool {
    matches!(incident.phase, Phase::Open | Phase::Proposed)
        && incident.step_in_force(StormHold, StormOver).is_some()
}

/// Whether a storm holds an incident, or held it and no decision has moved it since.
pub(super) fn is_undecided(incident: &Incident) -> bool {
    let is_released = storm_step(incident).is_some_and(|step| step.at >= incident.phase_since);
    is_held(incident) || (incident.phase == Phase::Open && is_released)
}

/// Whether guard Storm makes a decision wait.
pub(super) fn is_storm_wait(guards: &[GuardResult]) -> bool {
    let mut results = guards.iter();
    results.any(|result| result.guard == Guard::Storm && matches!(result.answer, Answer::Wait(_)))
}

/// The earliest deadline of an incident during and after a storm.
pub(super) fn deadline(incident: &Incident, policy: &Policy) -> Option<Timestamp> {
    let latest = incident.opened_at.plus(HELD_MAX);
    let step = storm_step(incident)?;
    match incident.phase {
        _ if is_held(incident) => Some(latest),
        Phase::Committed | Phase::Ended => None,
        // A proposal that came after the storm has its own time.
        Phase::Proposed if incident.approval.is_none() => None,
        _ => Some(step.at.plus(open_timeout(policy)).min(latest)),
    }
}

/// The newest step that began or ended a storm's hold.
fn storm_step(incident: &Incident) -> Option<&incident::Step> {
    let hold = incident.step_in_force(StormHold, StormOver);
    hold.or_else(|| incident.newest_step(StormOver))
}
