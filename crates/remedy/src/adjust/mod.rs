//! From what metrics say to a commit that changes one value of one object.
//!
//! ```text
//! signals of all clusters ──┬─ scale ───> replicas, or a bound of an autoscaler
//!                           ├─ restart ─> an annotation of the pod template
//!                           │   └ revert > the files from before the leak, where nothing is in doubt
//!                           └─ memory ──> a container's memory limit
//!   ── set ──> the value in its file ── guards ──> Decision
//! ```
//!
//! Guarantees: load gives a workload at most the policy's multiple of what a person asked for; its end gives back exactly
//! that. Nothing is done while a cluster or its metrics cannot be seen. Assumptions: clusters that share the files share the
//! value: the one that needs most decides.

pub(crate) mod memory;
mod message;
mod raised;
pub(crate) mod relief;
pub(crate) mod restart;
mod revert;
pub(crate) mod scale;
pub(crate) mod values;

pub use raised::{Raised, raised};
pub(crate) use restart::first_full;
pub use restart::is_due;
pub use revert::before_leak;
pub(crate) use revert::has_suspect;
pub(crate) use scale::is_left_to_people;
pub use scale::{is_unwanted, most, unwanted_since};

use crate::case::{Case, Decision, Stop};
use crate::decide::{delivery, held_back, planned, stopped};
use crate::edit::diff_hash;
use crate::guards;
use crate::set::{set_all, set_built};
use crate::{ladder, operation};
use regraft_model::plan::{Action, Adjustment, Delivery};
use regraft_model::{Edit, GuardResult, ObjectKey, Plan, SignalClass};

/// A change before its guards were asked.
pub(crate) struct Draft {
    pub(crate) action: Action,
    pub(crate) edits: Vec<Edit>,
    /// Why a person has to look at it; none where that is not needed.
    pub(crate) danger: Option<String>,
}

/// A change, and why a person has to look at it, if one has to.
pub(crate) type Need = Result<(Action, Option<String>), Stop>;

/// Decides what to do about a signal.
pub(crate) fn decide(case: &Case<'_>, class: SignalClass, mut asked: Vec<GuardResult>) -> Decision {
    if let Some(attempt) = ladder::owed(case.incident) {
        return without_alternatives(ladder::take_back(case, class, attempt, asked));
    }
    let is_routine = class.is_ahead() || class.is_over() || class == SignalClass::OperationOver;
    if class.issue().is_none()
        && !is_routine
        && let Some(page) = ladder::page(case, class, asked.clone())
    {
        return crate::diagnosis::once(case, page);
    }
    asked.push(guards::metrics(case, class));
    asked.push(guards::storm(case));
    if !guards::let_on(&asked) {
        return without_alternatives(held_back(asked));
    }
    let decisions = match class.issue() {
        Some(issue) => ladder::decisions(case, class, issue, &asked),
        None if class == SignalClass::OperationOver => operation::needs(case)
            .into_iter()
            .map(|need| without_alternatives(weigh_one(case, class, need, asked.clone())))
            .collect(),
        None => scale::needs(case, class)
            .into_iter()
            .map(|need| without_alternatives(weigh_one(case, class, need, asked.clone())))
            .collect(),
    };
    let nothing = || {
        stopped(
            answered(case, "its metrics ask for nothing any more"),
            asked,
        )
    };
    decisions
        .into_iter()
        .min_by_key(rank)
        .unwrap_or_else(nothing)
}

/// The usual alternatives are those of a rollback, which nobody thought of here.
fn without_alternatives(mut decision: Decision) -> Decision {
    if let Decision::Escalate { rejected, .. } = &mut decision {
        rejected.clear();
    }
    decision
}

/// What is done first, so that a workload that waits for a person, or is at a limit, holds up no other.
fn rank(decision: &Decision) -> usize {
    match decision {
        Decision::Act(plan) if plan.delivery == Delivery::Propose => 2,
        Decision::Act(_) | Decision::Try(_) | Decision::AlreadyCommitted { .. } => 0,
        Decision::Wait { .. } => 1,
        Decision::Escalate { .. } => 3,
        Decision::Superseded { .. } => 4,
    }
}

pub(crate) fn weigh_one(
    case: &Case<'_>,
    class: SignalClass,
    need: Need,
    mut asked: Vec<GuardResult>,
) -> Decision {
    let draft = match need.and_then(|(action, danger)| draft(case, action, danger)) {
        Ok(draft) => draft,
        Err(stop) => return stopped(stop, asked),
    };
    let no_revert = match revert::instead(case, &draft, &asked) {
        Ok(decision) => return decision,
        Err(why) => why,
    };
    if class == SignalClass::Leak {
        asked.extend(guards::restart_of_unverified(case));
    }
    asked.extend(guards::of_adjustment(case, &draft));
    asked.extend(guards::of_any_plan(case, &draft.action, &draft.edits));
    if delivery(case, &asked, &diff_hash(&draft.edits)) != Delivery::Push {
        guards::count_no_proposal(&mut asked);
    }
    if !guards::let_on(&asked) {
        return held_back(asked);
    }
    let mut plan = planned(case, draft.action, draft.edits, asked);
    plan.rejected.extend(no_revert);
    plan.message = operation::message::write(case, class, &plan)
        .unwrap_or_else(|| message::write(case, class, &plan));
    Decision::Act(Box::new(plan))
}

/// Whether the incident's plan is for this workload: whoever approves it approves one change, so it is weighed first.
pub(crate) fn is_planned(case: &Case<'_>, workload: &ObjectKey) -> bool {
    let plan = case.incident.plan.as_ref();
    plan.and_then(|plan| plan.action.subject()).as_ref() == Some(workload)
}

fn draft(case: &Case<'_>, action: Action, danger: Option<String>) -> Result<Draft, Stop> {
    let action = guards::within_caps(case, action)?;
    let edits = match &action {
        Action::Operate(operation) => vec![operation::addition(case, operation)?],
        Action::TakeBack(back) if back.values.is_empty() => vec![operation::removal(case, back)?],
        action => values(case, action)?,
    };
    Ok(Draft {
        action,
        edits,
        danger,
    })
}

/// The edits that give an action's fields their new values.
fn values(case: &Case<'_>, action: &Action) -> Result<Vec<Edit>, Stop> {
    let (application, tip) = (case.application, &case.history.tip);
    let changes = action.adjustments();
    if changes.is_empty() {
        return Err(Stop::escalate(
            "CannotEdit",
            format!("{action} changes no value"),
        ));
    }
    let edits = match tip.built {
        Some(_) => set_built(case, &changes, |change| first_raise(case, change))?,
        None => set_all(application, tip, &changes)
            .map_err(|refusal| Stop::escalate("CannotEdit", refusal.to_string()))?,
    };
    // The guards need to know the other readers of the files.
    case.after(&edits)?;
    Ok(edits)
}

/// The plan that left the value to which a change goes back.
fn first_raise<'a>(case: &Case<'a>, change: &Adjustment) -> Option<&'a Plan> {
    if let Some(attempt) = ladder::owed(case.incident) {
        return Some(&attempt.plan);
    }
    let (incidents, name) = (case.incidents.iter().copied(), &case.application.name);
    let raises = raised::raises(
        incidents,
        name,
        &change.object,
        &change.field,
        change.from.clone(),
    );
    Some(raises.iter().find(|it| it.before == change.to)?.plan)
}

/// Somebody else's commit has answered it.
fn answered(case: &Case<'_>, message: &str) -> Stop {
    Stop::Superseded {
        by: case.history.to.clone(),
        message: message.to_owned(),
    }
}
