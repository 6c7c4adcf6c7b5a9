//! Takes back a rung that did not help.

use crate::actions::{Draft, repair};
use crate::case::{Case, Decision, Stop};
use crate::guards;
use crate::history::find_object;
use crate::pipeline::{held_back, run_draft};
use regraft_model::incident::Attempt;
use regraft_model::plan::{Action, Adjustment, TakeBack};
use regraft_model::{GuardResult, Incident};
use regraft_render::manifests;

/// The attempt that an incident has to take back before it does anything else.
#[must_use]
pub fn owed(incident: &Incident) -> Option<&Attempt> {
    incident.attempts.last().filter(|attempt| {
        let remedy = attempt.plan.action.remedy();
        remedy.is_some_and(|remedy| repair(remedy).spec().take_back.is_some())
    })
}

/// The attempt that did not help, and whose take-back has no commit.
#[must_use]
pub fn left_standing(incident: &Incident) -> Option<&Attempt> {
    owed(incident).filter(|_| incident.committed.is_none())
}

/// The decision to take an attempt back. It needs no signal, only reachable clusters.
pub(super) fn take_back(
    case: &Case<'_>,
    attempt: &Attempt,
    mut results: Vec<GuardResult>,
) -> Decision {
    results.push(guards::clusters_reachable(case));
    results.push(guards::storm(case));
    if !guards::all_pass(&results) {
        return held_back(results);
    }
    run_draft(case, undo(case, attempt).map(Draft::new), results)
}

fn undo(case: &Case<'_>, attempt: &Attempt) -> Result<Action, Stop> {
    let action = &attempt.plan.action;
    let parts = action.remedy().zip(action.subject());
    let (remedy, subject) = parts
        .ok_or_else(|| Stop::escalate("CannotEdit", format!("{action} cannot be taken back")))?;
    let rendered = manifests(case.application, &case.history.tip);
    let is_in_effect = |change: &Adjustment| {
        find_object(&rendered, &change.object)
            .is_some_and(|object| change.value_in(object) == change.to)
    };
    let values = action.adjustments();
    if let Some(change) = values.iter().find(|change| !is_in_effect(change)) {
        let Adjustment { field, object, .. } = change;
        let message = format!("somebody has set `{field}` of {object} since");
        return Err(Stop::superseded(case, &message));
    }
    Ok(Action::TakeBack(TakeBack {
        plan: attempt.plan.id.clone(),
        remedy,
        subject,
        values: values.into_iter().map(Adjustment::reversed).collect(),
    }))
}
