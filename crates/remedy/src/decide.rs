//! The way from a case to a decision.

use crate::adjust;
use crate::blame::failing_workloads;
use crate::case::{Case, Decision, Stop};
use crate::check::check;
use crate::diagnosis;
use crate::draft::{Draft, draft};
use crate::edit::diff_hash;
use crate::guards;
use crate::line::{self, Line};
use crate::message;
use regraft_model::plan::{Action, Answer, Delivery, Rejected, Rollback};
use regraft_model::{Commit, Edit, Guard, GuardResult, Mode, Plan, Timestamp};

/// Decides what to do about an incident now. The same case gives the same decision.
pub fn decide(case: &Case<'_>) -> Decision {
    let history = case.after_adjustments();
    let case = &Case {
        history: &history,
        ..case.clone()
    };
    if let Some(commit) = already_committed(case) {
        return Decision::AlreadyCommitted {
            revision: commit.revision.clone(),
        };
    }
    let mut asked = guards::before_blame(case);
    if !guards::let_on(&asked) {
        return held_back(asked);
    }
    if let Some(class) = case.incident.class.signal() {
        return adjust::decide(case, class, asked);
    }
    if let Some(decision) = diagnosis::without_commit(case, &asked) {
        return decision;
    }
    let failing = match failing_workloads(case) {
        Ok(failing) => failing,
        Err(stop) => {
            let Some(wait) = guards::memory_first(case) else {
                return diagnosis::once(case, stopped(stop, asked));
            };
            asked.push(wait);
            return held_back(asked);
        }
    };
    let line = Line::of(case, &failing);
    let draft = draft(case, &line, failing);
    // What a person did needs no more evidence: nothing is done about it. Guards need the trial.
    if let Err(stop @ (Stop::Superseded { .. } | Stop::Try(_))) = draft {
        return stopped(stop, asked);
    }
    asked.extend(guards::before_plan(case, &line));
    if !guards::let_on(&asked) {
        return held_back(asked);
    }
    let draft = match draft {
        Ok(draft) => draft,
        Err(stop) => return stopped(stop, asked),
    };
    asked.extend(guards::of_draft(case, &line, &draft));
    asked.extend(guards::for_all_members(
        case,
        crate::ladder::allows_rollback(case),
    ));
    if delivery(case, &asked, &diff_hash(&draft.edits)) != Delivery::Push {
        guards::count_no_proposal(&mut asked);
    }
    if !guards::let_on(&asked) {
        return held_back(asked);
    }
    let plan = restore(case, &draft, asked);
    let violations = check(&plan, case);
    if violations.is_empty() {
        return Decision::Act(Box::new(plan));
    }
    let listed: Vec<_> = violations.iter().map(ToString::to_string).collect();
    let listed = listed.join("; ");
    // A later commit can write a suspect's value again. The merge of texts cannot see that, and the check of objects does.
    let is_loss = |violation| matches!(violation, &crate::Violation::LosesChange { .. });
    let (reason, message) = if draft.is_partial && violations.iter().all(is_loss) {
        let message = format!("the revert conflicts: {listed}; repair it by hand");
        ("Conflict", message)
    } else {
        (
            "BrokenPlan",
            format!("the plan breaks its own rules: {listed}"),
        )
    };
    Decision::Escalate {
        reason: reason.to_owned(),
        message,
        guards: plan.guards,
        rejected: plan.rejected,
    }
}

/// Our commit, by its trailers (I11).
fn already_committed<'a>(case: &Case<'a>) -> Option<&'a Commit> {
    let id = case.plan_id();
    case.history.commits.iter().find(|commit| {
        commit.trailer(message::PLAN_TRAILER) == Some(id.as_str())
            && commit.trailer(message::INCIDENT_TRAILER) == Some(case.incident.id.as_str())
            && commit.trailer(message::INSTALLATION_TRAILER) == Some(case.installation)
    })
}

pub(crate) fn stopped(stop: Stop, guards: Vec<GuardResult>) -> Decision {
    match stop {
        Stop::Try(edits) => Decision::Try(edits),
        Stop::Superseded { by, message } => Decision::Superseded { by, message },
        Stop::Escalate { reason, message } => Decision::Escalate {
            reason: reason.to_owned(),
            message,
            guards,
            rejected: vec![restart_rejected()],
        },
    }
}

/// What to do when a guard said wait or no: no wins, except in a storm.
pub(crate) fn held_back(mut guards: Vec<GuardResult>) -> Decision {
    let is_storm = |result: &GuardResult| result.guard == Guard::Storm;
    let is_passed = |result: &GuardResult| result.answer == Answer::Passed;
    if guards
        .iter()
        .any(|result| is_storm(result) && !is_passed(result))
    {
        // A storm distorts the evidence. The other guards object again after it, if they still have a reason.
        guards.retain(|result| is_storm(result) || is_passed(result));
    }
    if let Some(refusal) = guards.iter().find(|one| one.answer == Answer::Refused) {
        return Decision::Escalate {
            reason: refusal.guard.to_string(),
            message: refusal.message.clone(),
            rejected: vec![Rejected {
                alternative: "commit the rollback".to_owned(),
                message: refusal.message.clone(),
            }],
            guards,
        };
    }
    let waits: Vec<(Timestamp, &str)> = guards
        .iter()
        .filter_map(|one| match one.answer {
            Answer::Wait(until) => Some((until, one.message.as_str())),
            _ => None,
        })
        .collect();
    let messages: Vec<_> = waits.iter().map(|(_, message)| *message).collect();
    Decision::Wait {
        // Asking too early costs nothing; what another guard waits for may be over by then.
        until: waits
            .iter()
            .map(|(until, _)| *until)
            .min()
            .unwrap_or_default(),
        message: messages.join("; "),
        guards,
    }
}

/// The plan of a drafted rollback.
pub(crate) fn restore(case: &Case<'_>, draft: &Draft<'_>, asked: Vec<GuardResult>) -> Plan {
    let suspects = draft.suspects.iter();
    let action = Action::Rollback(Rollback {
        also_restores: guards::also_restored(case, &draft.edits),
        restores: case.history.from.clone(),
        suspects: suspects.map(|commit| commit.revision.clone()).collect(),
        suspect_inputs: line::digests(&draft.suspect_inputs),
        restored_inputs: line::digests(&draft.restored_inputs),
    });
    let mut plan = planned(case, action, draft.edits.clone(), asked);
    plan.rejected.extend(rejected(case, draft));
    plan.message = message::write(case, draft, &plan);
    plan
}

/// A plan that still has to say why.
pub(crate) fn planned(
    case: &Case<'_>,
    action: Action,
    edits: Vec<Edit>,
    mut asked: Vec<GuardResult>,
) -> Plan {
    asked.sort_by_key(|one| one.guard);
    let diff_hash = diff_hash(&edits);
    Plan {
        id: case.plan_id(),
        installation: case.installation.to_owned(),
        incident: case.incident.id.clone(),
        application: case.application.name.clone(),
        repository: case.incident.repository.clone(),
        branch: case.incident.branch.clone(),
        action,
        parent: case.history.to.clone(),
        edits,
        message: String::new(),
        mode: case.application.mode,
        delivery: delivery(case, &asked, &diff_hash),
        rejected: Vec::from_iter(crate::admission::unchecked(case, &diff_hash)),
        diff_hash,
        guards: asked,
        choice: None,
    }
}

pub(crate) fn delivery(case: &Case<'_>, asked: &[GuardResult], diff_hash: &str) -> Delivery {
    match case.application.mode {
        Mode::Observe => Delivery::Observe,
        _ if guards::needs_person(case, asked, diff_hash) => Delivery::Propose,
        _ => Delivery::Push,
    }
}

fn rejected(case: &Case<'_>, draft: &Draft<'_>) -> Vec<Rejected> {
    let mut rejected = vec![restart_rejected()];
    rejected.push(Rejected {
        alternative: format!(
            "revert {} as a whole",
            draft
                .suspects
                .iter()
                .map(|commit| commit.revision.short())
                .collect::<Vec<_>>()
                .join(", ")
        ),
        message: format!(
            "it could touch files outside {} that have nothing to do with the failure",
            path_in_words(&case.application.path)
        ),
    });
    if !draft.kept.is_empty() {
        rejected.push(Rejected {
            alternative: format!(
                "restore all of {} to {}",
                path_in_words(&case.application.path),
                case.history.from.short()
            ),
            message: format!(
                "it would lose {} later commits that are no suspects",
                draft.kept.len()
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

fn restart_rejected() -> Rejected {
    Rejected {
        alternative: "restart the pods".to_owned(),
        message: "they would start from the same template again".to_owned(),
    }
}
