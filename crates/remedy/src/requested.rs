//! A rollback that a person asks for.
//!
//! Guarantees: it has the edits, the trial build and the checker of any rollback. regraft pushes only the diff that the person read.
//! The person replaces the evidence and the limits on regraft's own initiative. Suspensions, boundaries and admission still hold.

use crate::case::{Case, Decision, Stop};
use crate::guards;
use crate::history::{self, InputHistory};
use crate::pipeline::{self, Change, stopped};
use crate::revert;
use regraft_model::finding::{AppliedInputs, TargetStatus};
use regraft_model::incident::Request;
use regraft_model::plan::Answer;
use regraft_model::{Guard, GuardResult, ObjectKey, Revision, TreeId};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// The newest revision that ran well, without these trees.
pub fn last_good_revision<'a>(
    statuses: impl Iterator<Item = &'a TargetStatus>,
    skipped: &[&TreeId],
) -> Option<Revision> {
    let verified = statuses.flat_map(|status| {
        let earlier = status.earlier.values().map(|earlier| &earlier.verified);
        // Later revisions have inputs of a failing workload that never ran well.
        let untried = status.untried.iter();
        let failing = untried.filter(|(workload, _)| status.troubles.contains_key(*workload));
        let last_good = failing
            .filter_map(|(_, untried)| Some(&untried.last_good.as_ref()?.verified))
            .min_by_key(|inputs| inputs.at);
        let all = status.verified.iter().chain(earlier).chain(last_good);
        all.filter(move |inputs| last_good.is_none_or(|good| inputs.at <= good.at))
    });
    let others = verified.filter(|inputs: &&AppliedInputs| !skipped.contains(&&inputs.tree));
    Some(others.max_by_key(|inputs| inputs.at)?.revision.clone())
}

/// Without an approval or a consent, the plan is a preview.
pub(crate) fn decide(
    case: &Case<'_>,
    request: &Request,
    mut results: Vec<GuardResult>,
) -> Decision {
    let approved = case
        .incident
        .approval
        .as_ref()
        .map(|approval| &approval.diff_hash);
    let read = approved.or(case
        .incident
        .consent
        .as_ref()
        .map(|consent| &consent.diff_hash));
    let changed = changed_objects(case);
    let states = InputHistory::of(case, &changed);
    let revert = revert::render_ends(case).and_then(|ends| {
        if changed.is_empty() {
            let message = format!("Git already has the objects of {}", request.to.short());
            return Err(match read {
                Some(_) => Stop::superseded(case, &message),
                None => Stop::escalate("NothingToRestore", message),
            });
        }
        revert::of_suspects(case, &states, changed, ends)
    });
    let revert = match revert {
        Ok(revert) => revert,
        Err(stop) => return stopped(stop, results),
    };
    let asked = |guard| guards::result(guard, Answer::Passed, "a user asked for this rollback");
    results.extend([Guard::Evidence, Guard::Storm].map(asked));
    match pipeline::run(case, Change::of_revert(case, &states, &revert), results) {
        Decision::Act(plan) if read.is_some_and(|hash| *hash != plan.diff_hash) => {
            let message = format!(
                "a new commit has changed the diff that {} reviewed; ask for the rollback again",
                request.actor
            );
            stopped(Stop::escalate("DiffChanged", message), plan.guards)
        }
        decision => decision,
    }
}

/// The objects whose inputs differ between the tip and the revision to go back to.
pub(crate) fn changed_objects(case: &Case<'_>) -> BTreeSet<ObjectKey> {
    let [tip, base] =
        [&case.history.tip, &case.history.base].map(|files| manifests(case.application, files));
    let objects = history::objects_of(&tip).chain(history::objects_of(&base));
    let scales = objects
        .clone()
        .filter_map(|object| Some(regraft_render::scale_of(object)?.0));
    let all = BTreeSet::from_iter(objects.map(regraft_model::Object::key).chain(scales));
    let before = history::inputs(&base, &all);
    let now = history::inputs(&tip, &all).into_iter();
    let changed = now.filter(|(key, digest)| before.get(key) != Some(digest));
    changed.map(|(key, _)| key).collect()
}

/// Lifts the objections that only limit regraft's own initiative. A person still reads those of other people's vetoes.
pub(crate) fn overrule(results: &mut [GuardResult]) {
    for result in results
        .iter_mut()
        .filter(|result| result.answer != Answer::Passed)
    {
        match result.guard {
            Guard::Veto => result.answer = Answer::Propose,
            Guard::Mode
            | Guard::PartialFailure
            | Guard::Ineffective
            | Guard::ConcurrentRepairs
            | Guard::ActionRate
            | Guard::SameAction
            | Guard::Cooldown
            | Guard::Playbook => {
                result.answer = Answer::Passed;
                "this check does not apply to a manual rollback".clone_into(&mut result.message);
            }
            Guard::Suspended
            | Guard::Frozen
            | Guard::Evidence
            | Guard::Storm
            | Guard::DangerousObjects
            | Guard::SharedFiles
            | Guard::OtherInstallation
            | Guard::Boundaries
            | Guard::HandsOff
            | Guard::Nodes
            | Guard::Admission
            | Guard::Deployer => {}
        }
    }
}
