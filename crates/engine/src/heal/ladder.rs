//! Climbs the ladder if a rung did not help.
//!
//! Guarantees: the replicated incident holds every attempt, so another member continues at the same rung. A commit that reverts a
//! rung needs no verification: once it is applied, the next rung follows.

use super::{Step, end, open_timeout};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Action;
use regraft_model::{Incident, Phase, Plan, SignalClass};
use regraft_remedy::left_standing;
use regraft_state::command::Transition;

/// Whether a failure of the committed plan leads to the next rung instead of an escalation.
pub(super) fn has_next_rung(incident: &Incident) -> bool {
    let is_action = |plan: &Plan| plan.action.remedy().is_some();
    incident.phase == Phase::Committed
        && incident.class.signal().is_some_and(SignalClass::has_to_end)
        && incident.plan.as_ref().is_some_and(is_action)
}

/// Whether the committed plan reverts an earlier rung of the same incident.
pub(super) fn reverts_rung(incident: &Incident, plan: &Plan) -> bool {
    incident.takes_back_rung(plan)
}

/// Describes a failed rung that is still in effect, for a page.
pub(super) fn unreverted_rung(incident: &Incident) -> Option<String> {
    let attempt = left_standing(incident)?;
    let action = &attempt.plan.action;
    let effect = match action.adjustment() {
        Some(change) => format!(
            "it set `{}` of {} from {} to {}",
            change.field, change.object, change.from, change.to
        ),
        None => {
            let operation = action
                .operation()
                .filter(|operation| operation.task.stands())?;
            format!("operation {} stays in Git", operation.name)
        }
    };
    let revision = attempt.committed.short();
    Some(format!(
        "{revision} ({action}) did not help, and regraft has not undone it: {effect}"
    ))
}

/// Moves on to the next rung. `why` is the evidence that the committed plan did not help; a revert needs none.
pub(super) fn climb(step: &Step<'_>, why: &str) -> Transition {
    let incident = step.incident;
    let revision = incident.committed.clone().unwrap_or_default();
    let result = match incident.plan.as_ref().map(|plan| &plan.action) {
        Some(Action::TakeBack(back)) if back.files.is_some() => {
            format!("{} undid the rollback", revision.short())
        }
        Some(Action::TakeBack(back)) => format!("{} undid {}", revision.short(), back.remedy),
        Some(action) if incident.was_made_worse() => {
            format!("{} ({action}) made it worse: {why}", revision.short())
        }
        Some(action) => format!("{} ({action}) did not help: {why}", revision.short()),
        None => why.to_owned(),
    };
    if incident.attempts.len() >= Incident::MAX_ATTEMPTS {
        return end(OutcomeKind::Escalated, result, vec![]);
    }
    Transition::Climb {
        revision,
        result,
        deadline: step.now.plus(open_timeout(&step.application.policy)),
    }
}
