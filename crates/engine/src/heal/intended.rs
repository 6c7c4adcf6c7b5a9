//! How a commit that is marked as intended holds an incident.
//!
//! Expected flow: step `Intended`, no plan and no page while the mark lasts, step `IntentOver`, a new decision.
//! Guarantees: the end of the wait is replicated, so it holds on a member that takes over, and pages follow even if no decision does.
//! Assumptions: before state format 6, the wait is an ordinary one, which pages.

use super::{Step, waiting_step};
use crate::Feature;
use regraft_model::StepReason::{Intended, IntentOver};
use regraft_model::plan::Answer;
use regraft_model::waiting::{end_of_intent, intended_until, was_intended};
use regraft_model::{Guard, GuardResult, Phase};
use regraft_remedy::Decision;
use regraft_state::command::Transition;
use std::ops::ControlFlow;

/// Breaks with the transition that begins, updates or ends the wait, in place of a decision.
pub(super) fn follow_mark(step: &Step<'_>, decision: &Decision) -> ControlFlow<Option<Transition>> {
    let incident = step.incident;
    if incident.phase != Phase::Open || !step.state.supports(Feature::Intent) {
        return ControlFlow::Continue(());
    }
    if let Decision::Wait {
        message, guards, ..
    } = decision
        && let Some(until) = end_of_intent(guards)
    {
        let wait = step.wait_for("the end of an intended change", message);
        let wait = wait.until(until).way_out("revert the marked commit");
        let is_new = intended_until(incident) != Some(until) || !step.shows(&wait);
        return ControlFlow::Break(is_new.then(|| waiting_step(Intended, wait, guards.clone())));
    }
    let is_paused = |guards: &[GuardResult]| {
        let mut objections = guards
            .iter()
            .filter(|result| result.answer != Answer::Passed);
        objections.any(|result| matches!(result.guard, Guard::Suspended | Guard::Frozen))
    };
    // A pause of healing says nothing about the mark.
    if intended_until(incident).is_some_and(|until| step.now < until)
        && matches!(decision, Decision::Wait { guards, .. } if is_paused(guards))
    {
        return ControlFlow::Break(None);
    }
    let goes_on = match decision {
        Decision::Act(_) | Decision::Wait { .. } | Decision::Escalate { .. } => true,
        // An incident that ends with its mark in force gives the callers time to recover.
        Decision::Try(_) | Decision::AlreadyCommitted { .. } | Decision::Superseded { .. } => false,
    };
    if !(goes_on && was_intended(incident)) {
        return ControlFlow::Continue(());
    }
    let guard = GuardResult {
        guard: Guard::Veto,
        answer: Answer::Passed,
        message: "the mark as intended no longer covers the failure".to_owned(),
    };
    let wait = step.wait_for_decision(&guard.message);
    ControlFlow::Break(Some(waiting_step(IntentOver, wait, vec![guard])))
}
