//! Takes back a rung that did not help.
//!
//! Guarantees: regraft brings reverted commits back by itself only while the failure goes on (I7).

use crate::actions::{Draft, repair};
use crate::case::{Case, Decision, Stop};
use crate::explain::{Recovery, findings, recovery, repaired, suspect_objects};
use crate::history::{InputHistory, digests, find_object};
use crate::message::PLAN_TRAILER;
use crate::pipeline::{Change, held_back, run, run_draft, stopped};
use crate::reasons::WaitReason;
use crate::{bots, guards, revert};
use regraft_model::finding::TargetStatus;
use regraft_model::incident::Attempt;
use regraft_model::plan::{Action, Adjustment, Rollback, TakeBack};
use regraft_model::{Commit, GuardResult, Incident, ObjectKey, Remedy};
use regraft_render::manifests;

const ENDED_LATE: &str = "the failure has now ended, so the rollback may have helped after all, and undoing it could bring the failure back";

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

/// The decision to take an attempt back. It needs no signal, only a reachable cluster.
pub(crate) fn take_back(
    case: &Case<'_>,
    attempt: &Attempt,
    mut results: Vec<GuardResult>,
) -> Decision {
    results.push(guards::clusters_reachable(case));
    results.push(guards::storm(case));
    if !guards::all_pass(&results) {
        return held_back(results);
    }
    if !matches!(attempt.plan.action, Action::Rollback(_)) {
        return run_draft(case, undo(case, attempt).map(Draft::new), results);
    }
    let change = match undo_rollback(case, attempt) {
        Ok(change) => change,
        Err(stop) => return stopped(stop, results),
    };
    let risk = match goes_on(case) {
        Some(true) => None,
        Some(false) => Some(ENDED_LATE.to_owned()),
        None => {
            results.push(guards::wait_for_clusters(case, WaitReason::NoReport).guard_result());
            return held_back(results);
        }
    };
    run(case, Change { risk, ..change }, results)
}

/// Whether the failure that outlasted a rollback shows now; none while it fades, or nothing measures it.
fn goes_on(case: &Case<'_>) -> Option<bool> {
    let incident = case.incident;
    let statuses = || guards::clusters(case).filter_map(|cluster| guards::status(case, cluster));
    let suffers = |status: &TargetStatus| {
        let mut services = status.traffic.services.iter();
        !status.findings.is_empty() || services.any(|service| service.impact.is_some())
    };
    if incident.class.signal().is_some() || (incident.was_made_worse() && statuses().any(suffers)) {
        return Some(true);
    }
    // A pod that has just become ready may crash again, or may have recovered.
    let is_troubled = |status: &TargetStatus| status.is_seen() && !status.troubles.is_empty();
    if incident.was_made_worse() && statuses().any(is_troubled) {
        return None;
    }
    if !incident.is_outage() {
        return Some(guards::still_fails(case));
    }
    let outages = incident
        .outages()
        .filter(|(cluster, _)| !guards::is_away(case, cluster));
    let all =
        Vec::from_iter(outages.map(|(cluster, blame)| recovery(case.statuses, cluster, blame)));
    let is_shown = all.iter().any(Recovery::goes_on);
    (is_shown || !all.contains(&Recovery::Unknown)).then_some(is_shown)
}

/// The revert of a rollback's own commit. The history starts at the rollback's parent.
fn undo_rollback<'a>(case: &Case<'_>, attempt: &Attempt) -> Result<Change<'a>, Stop> {
    let rollback = attempt.plan.undoes();
    let is_restored = |key: &ObjectKey| {
        let key = key.to_string();
        rollback.suspect_inputs.contains_key(&key) || rollback.restored_inputs.contains_key(&key)
    };
    // The newest evidence may blame no commit any more.
    let mut objects = repaired(case);
    objects.extend(findings(case).flat_map(|(_, finding)| suspect_objects(finding)));
    objects.retain(is_restored);
    let states = InputHistory::of(case, &objects);
    let commits = states.suspect_commits();
    let is_ours = |commit: &&Commit| {
        commit.revision == attempt.committed
            || commit.trailer(PLAN_TRAILER) == Some(attempt.plan.id.as_str())
    };
    // A person who merged a proposal may have made several commits of it.
    let is_untouched =
        commits.iter().all(is_ours) || digests(&states.tip().inputs) == rollback.restored_inputs;
    let subject = objects
        .first()
        .cloned()
        .filter(|_| is_untouched && !commits.is_empty());
    let subject = subject
        .ok_or_else(|| Stop::superseded(case, "someone has changed the same objects since"))?;
    let revert = revert::of_suspects(case, &states, objects, revert::render_ends(case)?)?;
    let files = Rollback {
        restores: case.history.from.clone(),
        suspects: commits
            .iter()
            .map(|commit| commit.revision.clone())
            .collect(),
        suspect_inputs: digests(&revert.suspect_inputs),
        restored_inputs: digests(&revert.restored_inputs),
        versions: Vec::new(),
        bot: bots::allowed_again(case, &attempt.plan, &revert.edits),
        ..Rollback::default()
    };
    let action = Action::TakeBack(TakeBack {
        plan: attempt.plan.id.clone(),
        remedy: Remedy::RollbackDeployment,
        subject,
        values: Vec::new(),
        files: Some(Box::new(files)),
    });
    Ok(Change {
        action,
        edits: revert.edits,
        risk: None,
        revert: None,
    })
}

fn undo(case: &Case<'_>, attempt: &Attempt) -> Result<Action, Stop> {
    let action = &attempt.plan.action;
    if let Action::Rescale(done) = action {
        return crate::actions::counts::undone(case, done);
    }
    let parts = action.remedy().zip(action.subject());
    let (remedy, subject) =
        parts.ok_or_else(|| Stop::escalate("CannotEdit", format!("{action} cannot be undone")))?;
    let rendered = manifests(case.application, &case.history.tip);
    let is_in_effect = |change: &Adjustment| {
        find_object(&rendered, &change.object)
            .is_some_and(|object| change.value_in(object) == change.to)
    };
    let values = action.adjustments();
    if let Some(change) = values.iter().find(|change| !is_in_effect(change)) {
        let Adjustment { field, object, .. } = change;
        let message = format!("someone has set `{field}` of {object} since");
        return Err(Stop::superseded(case, &message));
    }
    Ok(Action::TakeBack(TakeBack {
        plan: attempt.plan.id.clone(),
        remedy,
        subject,
        values: values.into_iter().map(Adjustment::reversed).collect(),
        files: None,
    }))
}
