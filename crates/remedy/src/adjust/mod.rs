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

mod memory;
mod message;
mod raised;
mod restart;
mod revert;
mod scale;

pub use raised::{Raised, raised};
pub(crate) use restart::first_full;
pub use restart::is_due;
pub use revert::before_leak;
pub(crate) use scale::is_left_to_people;
pub use scale::{is_unwanted, most, unwanted_since};

use crate::case::{Case, Decision, Stop};
use crate::decide::{delivery, held_back, planned, stopped};
use crate::edit::diff_hash;
use crate::guards;
use crate::set::{set, set_built};
use regraft_model::plan::{Action, Adjustment, Delivery};
use regraft_model::{Edit, GuardResult, ObjectKey, Plan, SignalClass};

/// A change of one value before its guards were asked.
pub(crate) struct Draft {
    pub(crate) action: Action,
    pub(crate) edit: Edit,
    /// Why a person has to look at it; none where that is not needed.
    pub(crate) danger: Option<String>,
}

/// Decides what to do about what metrics say.
pub(crate) fn decide(case: &Case<'_>, class: SignalClass, asked: Vec<GuardResult>) -> Decision {
    let mut decision = weigh(case, class, asked);
    if let Decision::Escalate { rejected, .. } = &mut decision {
        // A rollback was not thought of.
        rejected.clear();
    }
    decision
}

/// What a workload needs: a change, and why a person has to look at it, if one has to.
type Need = Result<(Action, Option<String>), Stop>;

fn weigh(case: &Case<'_>, class: SignalClass, mut asked: Vec<GuardResult>) -> Decision {
    asked.push(guards::metrics(case, class));
    asked.push(guards::storm(case));
    if !guards::let_on(&asked) {
        return held_back(asked);
    }
    let needs: Vec<Need> = match class {
        SignalClass::Surge
        | SignalClass::AtMaximum
        | SignalClass::SurgeOver
        | SignalClass::LoadAhead
        | SignalClass::Scheduled
        | SignalClass::AheadOver => scale::needs(case, class),
        SignalClass::Leak => restart::needs(case),
        SignalClass::OutOfMemory => memory::needs(case),
    };
    let decisions = needs.into_iter();
    let decisions = decisions.map(|need| weigh_one(case, class, need, asked.clone()));
    let nothing = || {
        stopped(
            answered(case, "its metrics ask for nothing any more"),
            asked.clone(),
        )
    };
    decisions.min_by_key(rank).unwrap_or_else(nothing)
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

fn weigh_one(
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
    asked.extend(guards::of_adjustment(case, &draft));
    let edits = std::slice::from_ref(&draft.edit);
    if delivery(case, &asked, &diff_hash(edits)) != Delivery::Push {
        guards::count_no_proposal(&mut asked);
    }
    if !guards::let_on(&asked) {
        return held_back(asked);
    }
    let mut plan = planned(case, draft.action, vec![draft.edit], asked);
    plan.rejected.extend(no_revert);
    plan.message = message::write(case, class, &plan);
    Decision::Act(Box::new(plan))
}

/// Whether the incident's plan is for this workload: whoever approves it approves one change, so it is weighed first.
fn is_planned(case: &Case<'_>, workload: &ObjectKey) -> bool {
    let plan = case.incident.plan.as_ref();
    plan.and_then(|plan| plan.action.workload()) == Some(workload)
}

fn draft(case: &Case<'_>, action: Action, danger: Option<String>) -> Result<Draft, Stop> {
    let (application, tip) = (case.application, &case.history.tip);
    let change = action
        .adjustment()
        .ok_or_else(|| Stop::escalate("CannotEdit", "a rollback is no change of one value"))?;
    let edit = match tip.built {
        Some(_) => set_built(case, &change, first_raise(case, &change))?,
        None => set(application, tip, &change.object, &change.field, &change.to)
            .map_err(|refusal| Stop::escalate("CannotEdit", refusal.to_string()))?,
    };
    // The guards need to know the other readers of the file.
    case.after(std::slice::from_ref(&edit))?;
    Ok(Draft {
        action,
        edit,
        danger,
    })
}

/// The plan that left the value to which a change goes back.
fn first_raise<'a>(case: &Case<'a>, change: &Adjustment) -> Option<&'a Plan> {
    let (incidents, name) = (case.incidents.iter().copied(), &case.application.name);
    let raises = raised::raises(
        incidents,
        name,
        &change.object,
        &change.field,
        change.from.clone(),
    );
    raises
        .iter()
        .find(|it| it.before == change.to)?
        .incident
        .plan
        .as_ref()
}

/// Somebody else's commit has answered it.
fn answered(case: &Case<'_>, message: &str) -> Stop {
    Stop::Superseded {
        by: case.history.to.clone(),
        message: message.to_owned(),
    }
}
