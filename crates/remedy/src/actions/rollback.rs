//! Reverts the commits that broke a workload.

use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Decision, Stop};
use crate::disposition::{Culprit, Disposition, Owner, Suspect, disposition};
use crate::explain::{assess, page};
use crate::guards;
use crate::history::InputHistory;
use crate::later_commits::narrowed;
use crate::parked::keep_replicas;
use crate::partial::admissible_part;
use crate::pipeline::{self, Change, held_back, stopped};
use crate::revert::{self, Revert, short_revisions};
use regraft_model::plan::Rejected;
use regraft_model::{GuardResult, Incident, Remedy};

pub(super) struct RollbackDeployment;

impl Repair for RollbackDeployment {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("roll back", "rolled back", ""),
            take_back: Some(Verb::TAKE_BACK),
            timeout_may_approve: true,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    /// A signal names no commit. A rollback starts from failing workloads: see [`decide`].
    fn draft(&self, _: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        Err(trigger.not_for(Remedy::RollbackDeployment))
    }

    fn advice(&self, _: &Incident) -> String {
        "nothing. To release the reverted change again, fix it in a new commit.".to_owned()
    }
}

/// Decides about an incident of failing pods or requests.
pub(crate) fn decide(case: &Case<'_>, mut results: Vec<GuardResult>) -> Decision {
    let assessment = assess(case);
    let disposition = disposition(&assessment, &case.application.policy.playbook);
    if let (Owner::This, Culprit::Commit(suspect)) = (&assessment.owner, &assessment.culprit) {
        return revert(case, suspect, &disposition, results);
    }
    match disposition {
        Disposition::Page(reason) => page(case, &reason, results),
        Disposition::Wait(pending) => {
            results.push(pending.guard_result());
            held_back(results)
        }
        Disposition::Superseded(Some(other)) => {
            let message = format!("incident {other} is handling the outage");
            stopped(Stop::superseded(case, &message), results)
        }
        // Only a suspect is reverted or proposed.
        Disposition::Superseded(None) | Disposition::Revert | Disposition::Propose(_) => {
            let message = "a newer commit replaced the suspected change";
            stopped(Stop::superseded(case, message), results)
        }
    }
}

/// Drafts the revert of a suspect, and asks the guards.
fn revert(
    case: &Case<'_>,
    suspect: &Suspect,
    disposition: &Disposition,
    mut results: Vec<GuardResult>,
) -> Decision {
    let mut states = narrowed(case, &InputHistory::of(case, &suspect.objects));
    let mut revert = revert::draft(case, &states, suspect.objects.clone());
    let mut risk = None;
    if !states.kept.is_empty() && matches!(revert, Err(Stop::Escalate { .. })) {
        risk = Some(format!(
            "the revert also undoes {}, which came after the failure began, because regraft cannot revert the earlier commits alone",
            short_revisions(&states.kept_commits())
        ));
        states.kept.clear();
        revert = revert::draft(case, &states, suspect.objects.clone());
    }
    // A person's own fix needs no more evidence, and the guards need the trial build first.
    if let Err(stop @ (Stop::Superseded { .. } | Stop::Try(_))) = revert {
        return stopped(stop, results);
    }
    results.extend(guards::before_plan(case, &states, suspect, disposition));
    if !guards::all_pass(&results) {
        return held_back(results);
    }
    let revert = revert.and_then(|revert| keep_replicas(case, revert));
    match revert.and_then(|revert| admissible_part(case, revert)) {
        Ok(revert) => {
            let mut change = Change::of_revert(case, &states, &revert);
            let risks = change.risk.take().into_iter().chain(risk);
            change.risk = risks.reduce(|all, risk| format!("{all}; {risk}"));
            pipeline::run(case, change, results)
        }
        Err(stop) => stopped(stop, results),
    }
}

/// The repairs that regraft did not choose in place of a revert.
pub(crate) fn alternatives(case: &Case<'_>, revert: &Revert<'_>) -> Vec<Rejected> {
    let mut rejected = vec![restart_rejected()];
    rejected.push(Rejected {
        alternative: format!("git revert {}", short_revisions(&revert.suspects)),
        message: "regraft restores only the objects that fail, because a commit may also hold unrelated changes".to_owned(),
    });
    if !revert.kept.is_empty() {
        rejected.push(Rejected {
            alternative: format!(
                "restore all of {} to {}",
                path_in_words(&case.application.path),
                case.history.from.short()
            ),
            message: format!(
                "it would lose {} later commits that are not suspects",
                revert.kept.len()
            ),
        });
    }
    rejected
}

fn path_in_words(path: &str) -> &str {
    if path.is_empty() {
        "the repository"
    } else {
        path
    }
}

pub(crate) fn restart_rejected() -> Rejected {
    Rejected {
        alternative: "restart the pods".to_owned(),
        message: "the new pods would have the same configuration, and fail again".to_owned(),
    }
}
