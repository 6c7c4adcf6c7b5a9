//! The guard Veto: regraft never repeats a repair that a person undid or forbade (I9).
//!
//! The engine records a veto when it sees a repair undone at the head. This guard refuses every change that such a record covers.
//! It also reads the history, because a member can die before it records its commit or the veto.

use super::{passed, refused, signals_of};
use crate::case::Case;
use crate::edit::{adjustment_identity, fingerprint, identity, kept_identity};
use crate::ladder::left_standing;
use crate::line::{Line, digests, inputs};
use crate::message::{ACTION_TRAILER, PLAN_TRAILER, while_same};
use crate::revert::Revert;
use regraft_model::plan::{Action, Adjustment, Purpose, Scale};
use regraft_model::{
    ApplicationName, Commit, Edit, Guard, GuardResult, Incident, IncidentId, Seconds, SignalClass,
    SourceTree, Timestamp,
};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// A person who takes pods back that regraft gave ahead of the load is left alone for so long: the next morning is another day.
const UNWANTED_FOR: Seconds = Seconds(20 * 3600);

pub(super) fn of_revert(case: &Case<'_>, line: &Line<'_>, draft: &Revert<'_>) -> GuardResult {
    if case.vetoes.contains(&fingerprint(&draft.edits)) {
        return refused(
            Guard::Veto,
            "a person undid or forbade exactly this repair before",
        );
    }
    if let Some((incident, path)) = undoes_what_was_vetoed(case, line, draft) {
        return refused(
            Guard::Veto,
            format!(
                "it would also undo what {incident} was about in {path}, which a person forbade; fix the newest commit by \
                 hand"
            ),
        );
    }
    if let Some(incident) = inputs_put_back(case, draft) {
        return refused(
            Guard::Veto,
            format!(
                "{incident} was about exactly what these workloads run on, and somebody put that back or forbade its repair; \
                 fix it with a commit"
            ),
        );
    }
    if let Some(incident) = takes_vetoed_inputs_back(case, draft) {
        return refused(
            Guard::Veto,
            format!(
                "it would also undo what {incident} was about, which a person forbade; fix the newest commit by hand"
            ),
        );
    }
    match undone_since(case, draft).or_else(|| rolled_back_before(line, draft)) {
        Some((ours, path)) => refused(
            Guard::Veto,
            format!(
                "{} by regraft changed {path} in exactly this way before, and somebody put it back",
                ours.revision.short()
            ),
        ),
        None => passed(Guard::Veto, "nobody undid this repair before"),
    }
}

/// The same for a change of one value: it is forbidden for as long as Git has the same one.
pub(super) fn of_adjustment(case: &Case<'_>, action: &Action) -> GuardResult {
    let is_vetoed = match action.scale().filter(|scale| scale.is_ahead()) {
        Some(scale) => is_left_to_people(case, scale),
        None => {
            let identity = adjustment_identity(&case.application.name, action);
            let changes = action.adjustments();
            case.vetoes.contains(&identity)
                || (action.remedy().is_some() && changes.iter().any(|it| is_kept(case, it)))
        }
    };
    match is_vetoed {
        true => refused(
            Guard::Veto,
            format!(
                "a person undid or forbade this; it stays so {}",
                while_same(action)
            ),
        ),
        false => passed(Guard::Veto, "nobody undid this repair before"),
    }
}

/// A repair that a person forbade and that this one would make on the way: it takes a file back to the same bytes, over
/// those that were to stay.
fn undoes_what_was_vetoed<'a>(
    case: &Case<'a>,
    line: &Line<'_>,
    draft: &Revert<'_>,
) -> Option<(&'a IncidentId, String)> {
    let stayed = |edit: &Edit| {
        line.after.iter().any(|point| {
            let file = point.files.file(&edit.path);
            file.map(|file| &file.blob) == edit.before.as_ref()
        })
    };
    let goes_back = |forbidden: &Edit| {
        let same = |edit: &Edit| edit.path == forbidden.path && edit.after == forbidden.after;
        draft.edits.iter().any(same) && stayed(forbidden)
    };
    let plans = case.incidents.iter();
    let plans = plans.filter_map(|incident| Some((&incident.id, incident.plan.as_ref()?)));
    plans
        .filter(|(_, plan)| {
            // A veto holds for a shared file, whichever application asks next.
            plan.repository == case.application.repository
                && case.vetoes.contains(&fingerprint(&plan.edits))
        })
        .find_map(|(id, plan)| {
            let edit = plan.edits.iter().find(|edit| goes_back(edit))?;
            Some((id, edit.path.clone()))
        })
}

/// The same by inputs: a partial revert makes other bytes after each commit to its file.
fn takes_vetoed_inputs_back<'a>(case: &Case<'a>, draft: &Revert<'_>) -> Option<&'a IncidentId> {
    let plans = case
        .incidents
        .iter()
        .copied()
        .filter_map(|incident| incident.plan.as_ref());
    let mut vetoed = plans
        .filter(|plan| {
            plan.application == case.application.name
                && !plan.undoes().restored_inputs.is_empty()
                && case.vetoes.contains(&fingerprint(&plan.edits))
        })
        .peekable();
    vetoed.peek()?;
    let after = manifests(case.application, &*case.after(&draft.edits).ok()?);
    let repeated = vetoed.find(|plan| {
        let rollback = plan.undoes();
        let keys = after.objects.iter().map(|one| one.object.key());
        let workloads: BTreeSet<_> = keys
            .filter(|key| rollback.restored_inputs.contains_key(&key.to_string()))
            .collect();
        digests(&inputs(&after, &workloads)) == rollback.restored_inputs && {
            let line = Line::of(case, &workloads);
            let mut suspects = line.suspects().into_iter();
            suspects.any(|index| digests(&line.after[index].inputs) == rollback.suspect_inputs)
        }
    });
    repeated.map(|plan| &plan.incident)
}

/// An earlier incident of the same inputs whose repair is on the branch, or that a person forbade: whatever else
/// changed in the files since, somebody wants these inputs.
fn inputs_put_back<'a>(case: &Case<'a>, draft: &Revert<'_>) -> Option<&'a IncidentId> {
    let failing = digests(&draft.suspect_inputs);
    case.incidents.iter().find_map(|incident| {
        let plan = incident.plan.as_ref()?;
        let is_other = incident.id != case.incident.id && plan.application == case.application.name;
        let is_settled = (may_be_committed(incident) && plan.branch == case.incident.branch)
            || case.vetoes.contains(&fingerprint(&plan.edits));
        let is_same = !failing.is_empty() && plan.undoes().suspect_inputs == failing;
        (is_other && is_settled && is_same).then_some(&incident.id)
    })
}

/// Whether the repair of an incident is on the branch, or was under way to it when the incident ended: the answer may have
/// been lost.
fn may_be_committed(incident: &Incident) -> bool {
    incident.committed.is_some() || incident.had_lock()
}

/// A commit of ours in the history that made a change the draft would make again: somebody undid it since, though
/// nobody may have lived to record the commit, or the veto.
fn undone_since<'a>(case: &Case<'a>, draft: &Revert<'a>) -> Option<(&'a Commit, String)> {
    let blob = |tree: &SourceTree, path: &str| tree.file(path).map(|file| file.blob.clone());
    let mut before = &case.history.base;
    for commit in &case.history.commits {
        if commit.trailer(PLAN_TRAILER).is_some() {
            let repeated = draft.edits.iter().find(|edit| {
                edit.before != edit.after
                    && blob(before, &edit.path) == edit.before
                    && blob(&commit.tree, &edit.path) == edit.after
            });
            if let Some(edit) = repeated {
                return Some((commit, edit.path.clone()));
            }
        }
        before = &commit.tree;
    }
    None
}

/// The same by inputs, for a file that other commits have changed since.
fn rolled_back_before<'a>(line: &Line<'a>, draft: &Revert<'_>) -> Option<(&'a Commit, String)> {
    let ours = line.after.iter().enumerate().find_map(|(index, point)| {
        point.commit.filter(|commit| {
            commit.trailer(ACTION_TRAILER) == Some("rollback")
                && line.before(index).inputs == draft.suspect_inputs
                && point.inputs == draft.restored_inputs
        })
    });
    Some((ours?, draft.edits.first()?.path.clone()))
}

/// Whether a person forbade or reverted the take-back of the value that a change starts from.
fn is_kept(case: &Case<'_>, change: &Adjustment) -> bool {
    let name = &case.application.name;
    let identity = kept_identity(name, change);
    // A veto that came before the plan of the take-back names only the failed rung.
    let vetoed = case.incidents.iter();
    let vetoed = vetoed.filter(|it| it.application == *name && it.is_vetoed());
    let mut kept = vetoed.filter_map(|it| left_standing(it)?.plan.action.adjustment());
    case.vetoes.contains(&identity)
        || kept.any(|it| kept_identity(name, &it.reversed()) == identity)
}

/// Whether a person took back, or forbade, what regraft gave for the same purpose since a moment, and Git asks for the same
/// number as then.
pub fn is_unwanted<'a>(
    mut incidents: impl Iterator<Item = &'a Incident>,
    is_vetoed: impl Fn(&str) -> bool,
    application: &ApplicationName,
    scale: &Scale,
    since: Timestamp,
) -> bool {
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        let plan = plan.filter(|_| incident.application == *application);
        plan.is_some_and(|plan| {
            let is_same = plan.action.scale().is_some_and(|done| {
                done.object() == scale.object()
                    && (done.bound, done.purpose, done.from)
                        == (scale.bound, scale.purpose, scale.from)
                    && done.to > done.from
            });
            is_same
                && incident.committed_at.or(incident.ended_at) >= Some(since)
                && is_vetoed(&identity(plan))
        })
    })
}

/// Since when a person's word against pods for this purpose holds: for a schedule since it began last.
#[must_use]
pub fn unwanted_since(now: Timestamp, purpose: Purpose, began: Timestamp) -> Timestamp {
    match purpose {
        Purpose::Schedule => began,
        Purpose::Load | Purpose::Forecast => Timestamp(now.0 - UNWANTED_FOR.as_millis()),
    }
}

/// The same as a guard asks it.
fn is_left_to_people(case: &Case<'_>, scale: &Scale) -> bool {
    let told = signals_of(case, SignalClass::Scheduled);
    let told = told.filter(|(_, signal)| signal.workload == scale.workload);
    let began = told.map(|(_, signal)| signal.since).min();
    let since = unwanted_since(case.now, scale.purpose, began.unwrap_or_default());
    let incidents = case.incidents.iter().copied();
    let is_vetoed = |identity: &str| case.vetoes.contains(identity);
    scale.to > scale.from && is_unwanted(incidents, is_vetoed, &case.application.name, scale, since)
}
