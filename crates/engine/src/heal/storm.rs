//! How a storm holds an incident.
//!
//! Expected flow: step `StormHold` and a page, no plan and no deadline while the storm lasts, step `StormOver`, a new decision.
//! Guarantees: the hold and the deadline follow from the replicated steps, so they hold on a member that takes over. Storms keep
//! an incident open for a week at most (I8).

use super::{DECIDE_AGAIN_MS, Step, count_guards, end, waiting_step};
use crate::{Bug, planted};
use regraft_model::StepReason::{StormHold, StormOver};
use regraft_model::finding::TargetStatus;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Answer;
use regraft_model::waiting::{MAX_HOLD, is_held_by_storm};
use regraft_model::{Application, Guard, GuardResult};
use regraft_remedy::{Storm, storm_against, storm_may_last};
use regraft_state::command::Transition;
use std::ops::ControlFlow;

/// Longest pause before a held incident updates its list of failing workloads. Each update is a step, and an incident keeps few.
const REFRESH_MAX_MS: i64 = 600_000;

impl Step<'_> {
    /// The storm that keeps an incident from its repair, if there is one. A harmful repair may be its cause.
    pub(super) fn storm(&self) -> Option<Storm> {
        let (mut statuses, policy) = planted::storm_inputs(self.state, &self.application.policy);
        let is_failing_preview = |status: &TargetStatus| {
            let application = || self.state.application(&status.key.application);
            !status.findings.is_empty() && application().is_some_and(Application::is_preview)
        };
        if statuses.values().any(is_failing_preview) {
            statuses
                .to_mut()
                .retain(|_, status| !is_failing_preview(status));
        }
        storm_against(self.incident, &statuses, &policy, self.now)
            .filter(|_| self.incident.request.is_none() && !self.incident.was_made_worse())
            .filter(|_| !self.incident.class.is_failover())
            .filter(|_| !self.state.is_planted(Bug::StormIgnored))
    }

    /// Records that the storm that holds an incident is over. Nothing is decided while that is not known.
    pub(super) fn release_after_storm(&self) -> ControlFlow<Option<Transition>> {
        if !is_held_by_storm(self.incident) || self.storm().is_some() {
            return ControlFlow::Continue(());
        }
        let is_over = !storm_may_last(&self.state.statuses, &self.application.policy, self.now);
        let wait = || self.wait_for_decision("the mass failure is over");
        ControlFlow::Break(is_over.then(|| waiting_step(StormOver, wait(), vec![])))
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
        let wait = self
            .wait_for_guards(message, &guards)
            .until(incident.opened_at.plus(MAX_HOLD));
        let last = incident.steps.last();
        let is_too_soon = last.is_some_and(|last| {
            let held_ms = last.at.millis_since(incident.phase_since);
            let pause_ms = held_ms.clamp(DECIDE_AGAIN_MS, REFRESH_MAX_MS);
            last.is(StormHold) && self.now.millis_since(last.at) < pause_ms
        });
        if !is_held_by_storm(incident) {
            count_guards(&guards, self.out);
        } else if is_too_soon || self.shows(&wait) {
            return None;
        }
        Some(waiting_step(StormHold, wait, guards))
    }
}

/// Whether guard Storm makes a decision wait.
pub(super) fn is_storm_wait(guards: &[GuardResult]) -> bool {
    let mut results = guards.iter();
    results.any(|result| result.guard == Guard::Storm && matches!(result.answer, Answer::Wait(_)))
}
