//! Takes back a rung that did not help.

use crate::adjust::weigh_one;
use crate::case::{Case, Decision, Stop};
use crate::edit::kept_identity;
use crate::guards;
use regraft_model::incident::Attempt;
use regraft_model::plan::{Action, Adjustment, TakeBack};
use regraft_model::{GuardResult, Incident, Remedy, SignalClass};
use regraft_render::manifests;

/// The attempt that an incident has to take back before it does anything else.
///
/// A restart has nothing to take back: that would only restart the pods again. A volume cannot shrink.
#[must_use]
pub fn owed(incident: &Incident) -> Option<&Attempt> {
    incident.attempts.last().filter(|it| {
        let stays = |it| matches!(it, Remedy::RestartDeployment | Remedy::GrowVolume);
        it.plan.action.remedy().is_some_and(|it| !stays(it))
    })
}

/// The attempt that did not help, and whose take-back has no commit.
#[must_use]
pub fn left_standing(incident: &Incident) -> Option<&Attempt> {
    owed(incident).filter(|_| incident.committed.is_none())
}

/// Whether a person forbade or reverted the take-back of the value that a change starts from.
pub(crate) fn is_kept(case: &Case<'_>, change: &Adjustment) -> bool {
    let name = &case.application.name;
    let identity = kept_identity(name, change);
    // A veto that came before the plan of the take-back names only the failed rung.
    let vetoed = case.incidents.iter();
    let vetoed = vetoed.filter(|it| it.application == *name && it.is_vetoed());
    let mut kept = vetoed.filter_map(|it| left_standing(it)?.plan.action.adjustment());
    case.vetoes.contains(&identity)
        || kept.any(|it| kept_identity(name, &it.reversed()) == identity)
}

/// The decision to take an attempt back. It needs no signal, only clusters that regraft can see.
pub(crate) fn take_back(
    case: &Case<'_>,
    class: SignalClass,
    attempt: &Attempt,
    mut asked: Vec<GuardResult>,
) -> Decision {
    asked.push(guards::sight(case));
    asked.push(guards::storm(case));
    if !guards::let_on(&asked) {
        return crate::decide::held_back(asked);
    }
    weigh_one(case, class, undo(case, attempt).map(|it| (it, None)), asked)
}

fn undo(case: &Case<'_>, attempt: &Attempt) -> Result<Action, Stop> {
    let action = &attempt.plan.action;
    let parts = action.remedy().zip(action.subject());
    let (remedy, subject) = parts
        .ok_or_else(|| Stop::escalate("CannotEdit", format!("{action} cannot be taken back")))?;
    let rendered = manifests(case.application, &case.history.tip);
    let stands = |change: &Adjustment| {
        let mut objects = rendered.objects.iter().map(|it| &it.object);
        let found = objects.find(|it| it.key() == change.object);
        found.is_some_and(|it| change.value_in(it) == change.to)
    };
    let values = action.adjustments();
    if let Some(change) = values.iter().find(|it| !stands(it)) {
        return Err(Stop::Superseded {
            by: case.history.to.clone(),
            message: format!(
                "somebody has set `{}` of {} since",
                change.field, change.object
            ),
        });
    }
    Ok(Action::TakeBack(TakeBack {
        plan: attempt.plan.id.clone(),
        remedy,
        subject,
        values: values.into_iter().map(Adjustment::reversed).collect(),
    }))
}
