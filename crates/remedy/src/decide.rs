//! Turns a case into a decision.

use crate::actions::rollback;
use crate::case::{Case, Decision};
use crate::pipeline::held_back;
use crate::{explain, failover, guards, ladder, message, requested};
use regraft_model::Commit;

/// Decides what to do about an incident now. The same case gives the same decision.
pub fn decide(case: &Case<'_>) -> Decision {
    let history = case.decision_history();
    let incident = explain::with_current_clues(case);
    let case = &Case {
        history: &history,
        incident: &incident,
        ..case.clone()
    };
    if let Some(commit) = already_committed(case) {
        return Decision::AlreadyCommitted {
            revision: commit.revision.clone(),
        };
    }
    let results = guards::before_blame(case);
    if !guards::all_pass(&results) {
        return held_back(results);
    }
    if let Some(attempt) = ladder::owed(case.incident) {
        return ladder::without_alternatives(ladder::take_back(case, attempt, results));
    }
    if let Some(request) = &case.incident.request {
        return requested::decide(case, request, results);
    }
    match case.incident.class.signal() {
        Some(class) if class.is_failover() => failover::decide(case, class, results),
        Some(class) => ladder::decide(case, class, results),
        None => rollback::decide(case, results),
    }
}

/// Finds the repair's commit by its trailers (I11).
fn already_committed<'a>(case: &Case<'a>) -> Option<&'a Commit> {
    let id = case.plan_id();
    case.history.commits.iter().find(|commit| {
        commit.trailer(message::PLAN_TRAILER) == Some(id.as_str())
            && commit.trailer(message::INCIDENT_TRAILER) == Some(case.incident.id.as_str())
            && commit.trailer(message::INSTALLATION_TRAILER) == Some(case.installation)
    })
}
