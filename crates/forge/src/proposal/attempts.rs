//! Each plan of an incident has its own branch, and so its own pull request.

use regraft_model::StepReason::{NextRung, Proposed};
use regraft_model::id::PlanId;
use regraft_model::incident::{Incident, Phase};
use std::borrow::Cow;

/// The plans of an incident, oldest first.
pub fn plans(incident: &Incident) -> impl Iterator<Item = &PlanId> {
    let earlier = incident.attempts.iter().map(|it| &it.plan);
    earlier.chain(&incident.plan).map(|it| &it.id)
}

/// The incident as the pull request of one plan sees it. For an earlier attempt it has ended, without an outcome.
#[must_use]
pub fn as_of<'a>(incident: &'a Incident, plan: &PlanId) -> Cow<'a, Incident> {
    let mut attempts = incident.attempts.iter().enumerate();
    let Some((index, attempt)) = attempts.find(|(_, it)| it.plan.id == *plan) else {
        return Cow::Borrowed(incident);
    };
    let mut past = incident.clone();
    past.attempts.truncate(index + 1);
    for _ in index..incident.attempts.len() {
        let end = past.steps.iter().rposition(|step| step.is(NextRung));
        past.steps.truncate(end.unwrap_or_default());
    }
    Cow::Owned(Incident {
        plan: Some(attempt.plan.clone()),
        committed: Some(attempt.committed.clone()),
        committed_at: Some(attempt.committed_at),
        approval: attempt.approval.clone(),
        phase: Phase::Ended,
        outcome: None,
        ended_at: Some(attempt.committed_at),
        ..past
    })
}

/// Whether its newest plan is a proposal, or was one.
#[must_use]
pub fn was_proposed(incident: &Incident) -> bool {
    incident.phase == Phase::Proposed || incident.step_in_force(Proposed, NextRung).is_some()
}
