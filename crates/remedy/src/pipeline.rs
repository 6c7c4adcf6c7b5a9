//! Turns a draft into a decision, in the same way for every action.
//!
//! ```text
//! Draft ── caps, edits ──> Change ── guards ──> Plan with its message ── check ──> Decision
//! Revert ────────────────────┘
//! ```

use crate::actions::raised::raises;
use crate::actions::{Draft, repair, rollback};
use crate::case::{Basis, Case, Decision, Stop};
use crate::check::{Violation, check};
use crate::edit::diff_hash;
use crate::history::{InputHistory, digests};
use crate::revert::Revert;
use crate::set::{set_all, set_built, set_floors};
use crate::{bots, chart_version, guards, ladder, message, operation};
use regraft_model::plan::{Action, Adjustment, Answer, Delivery, Rejected, Rollback};
use regraft_model::{ApplicationName, Edit, Guard, GuardResult, Mode, Plan, Timestamp};
use std::collections::BTreeSet;

/// An action with its edits, before the guards have seen it.
pub(crate) struct Change<'a> {
    pub(crate) action: Action,
    pub(crate) edits: Vec<Edit>,
    /// Why a person has to review it.
    pub(crate) risk: Option<String>,
    /// The history that a rollback reverts; none for every other action.
    pub(crate) revert: Option<(&'a InputHistory<'a>, &'a Revert<'a>)>,
}

impl<'a> Change<'a> {
    pub(crate) fn of_revert(
        case: &Case<'_>,
        states: &'a InputHistory<'a>,
        revert: &'a Revert<'a>,
    ) -> Self {
        let suspects = revert.suspects.iter();
        let rollback = Rollback {
            also_restores: guards::also_restored(case, &revert.edits),
            restores: case.history.from.clone(),
            suspects: suspects.map(|commit| commit.revision.clone()).collect(),
            suspect_inputs: digests(&revert.suspect_inputs),
            restored_inputs: digests(&revert.restored_inputs),
            bot: bots::release(case, revert),
            // Older members would drop them.
            versions: case
                .incident
                .details
                .iter()
                .flat_map(|_| bots::undone_versions(case, revert))
                .collect(),
        };
        let mut others = revert.touched.iter().map(|touched| &touched.key);
        let in_use =
            others.find(|key| case.basis == Basis::Earlier && !revert.failing.contains(key));
        let refused = revert.refused.as_ref().map(|refusal| {
            format!("the repair is only a partial revert, because a dry run of the full revert is refused in {refusal}")
        });
        let risks = [
            crate::intent::objection(case, states, revert),
            refused,
            crate::downgrade::one_way(case, revert),
            in_use.map(|key| {
                format!("the revert also changes {key}, which is not one of the failing workloads")
            }),
        ];
        Self {
            action: Action::Rollback(rollback),
            edits: revert.edits.clone(),
            risk: risks
                .into_iter()
                .flatten()
                .reduce(|all, risk| format!("{all}; {risk}")),
            revert: Some((states, revert)),
        }
    }

    /// Everything that its commit would change.
    pub(crate) fn commit_edits(&self, case: &Case<'_>) -> Vec<Edit> {
        let version = chart_version::raised(case, &self.edits);
        self.action.commit_edits(&self.edits, version.as_ref())
    }

    fn of_draft(case: &Case<'_>, draft: Draft) -> Result<Self, Stop> {
        let action = guards::within_caps(case, draft.action)?;
        let edits = match &action {
            Action::Operate(operation) => vec![operation::addition(case, operation)?],
            Action::TakeBack(back) if back.removes_operation() => {
                vec![operation::removal(case, back)?]
            }
            Action::Rescale(rescale) if case.application.deployer.is_none() => {
                set_floors(case, &rescale.counts)?
            }
            action => set_values(case, action)?,
        };
        Ok(Self {
            action,
            edits,
            risk: draft.risk,
            revert: None,
        })
    }
}

/// Decides about a draft, unless its action knows a better repair.
pub(crate) fn run_draft(
    case: &Case<'_>,
    draft: Result<Draft, Stop>,
    results: Vec<GuardResult>,
) -> Decision {
    let obstacle = guards::cannot_edit(case, draft.as_ref().ok().map(|draft| &draft.action));
    let change = match obstacle
        .map_or(draft, Err)
        .and_then(|draft| Change::of_draft(case, draft))
    {
        Ok(change) => change,
        Err(stop) => return stopped(stop, results),
    };
    let own = change.action.remedy().map(repair);
    let rejected = match own.map_or(Err(None), |own| own.better_repair(case, &change, &results)) {
        Ok(decision) => return decision,
        Err(rejected) => rejected,
    };
    let mut decision = run(case, change, results);
    if let Decision::Act(plan) = &mut decision {
        plan.rejected.extend(rejected);
    }
    decision
}

/// Decides about a change. `results` comes from the guards that run before a draft.
pub(crate) fn run(case: &Case<'_>, change: Change<'_>, results: Vec<GuardResult>) -> Decision {
    let results = run_guards(case, &change, results);
    if !guards::all_pass(&results) {
        return held_back(results);
    }
    let revert = change.revert;
    let plan = plan(case, change, results);
    match revert {
        Some((_, revert)) => checked(case, revert, plan),
        // `set` has compared the objects before and after its edit, and an operation's file has been parsed.
        None => Decision::Act(Box::new(plan)),
    }
}

pub(crate) fn run_guards(
    case: &Case<'_>,
    change: &Change<'_>,
    mut results: Vec<GuardResult>,
) -> Vec<GuardResult> {
    results.extend(guards::of_change(case, change));
    if case.incident.carries_out_request() {
        crate::requested::overrule(&mut results);
    }
    let hash = diff_hash(&change.commit_edits(case));
    let mut unlimited = results.clone();
    guards::lift_limits(
        &mut unlimited,
        "limits apply only to repairs that regraft pushes by itself",
    );
    if guards::is_approved(case, &hash) {
        // The person has decided without the other clusters' word.
        for result in unlimited
            .iter_mut()
            .filter(|result| result.guard == Guard::PartialFailure)
        {
            if matches!(result.answer, Answer::Wait(_)) {
                result.answer = Answer::Propose;
            }
        }
        return unlimited;
    }
    let others = guards::also_changed(case, &change.action, &change.edits);
    if case.incident.was_made_worse()
        || delivery(case, &unlimited, &hash, &others) != Delivery::Push
    {
        return unlimited;
    }
    guards::propose_instead_of_waiting(case, &mut results);
    results
}

pub(crate) fn plan(case: &Case<'_>, change: Change<'_>, mut results: Vec<GuardResult>) -> Plan {
    results.sort_by_key(|result| result.guard);
    let diff_hash = diff_hash(&change.commit_edits(case));
    let also_changes = guards::also_changed(case, &change.action, &change.edits);
    let mut plan = Plan {
        id: case.plan_id(),
        installation: case.installation.to_owned(),
        incident: case.incident.id.clone(),
        application: case.application.name.clone(),
        repository: case.incident.repository.clone(),
        branch: case.incident.branch.clone(),
        action: change.action,
        parent: case.history.to.clone(),
        chart_version: chart_version::raised(case, &change.edits),
        edits: change.edits,
        message: String::new(),
        mode: case.application.mode,
        delivery: delivery(case, &results, &diff_hash, &also_changes),
        rejected: Vec::from_iter(crate::admission::unchecked(case, &diff_hash)),
        diff_hash,
        guards: results,
        choice: None,
        also_changes,
    };
    if let Some((_, revert)) = change.revert {
        plan.rejected.extend(rollback::alternatives(case, revert));
        plan.message = message::rollback::write(case, revert, &plan);
    } else if let Some(message) = operation::message::write(case, &plan) {
        plan.message = message;
    } else if plan.action.is_failover() {
        plan.message = message::counts::write(case, &plan);
    } else if let Some(class) = case.incident.class.signal() {
        plan.message = message::values::write(case, class, &plan);
    } else {
        plan.message = message::rollback::write_take_back(case, &plan);
    }
    plan
}

/// Escalates if the independent checker finds a fault in the plan of a revert.
fn checked(case: &Case<'_>, revert: &Revert<'_>, plan: Plan) -> Decision {
    let mut violations = check(&plan, case);
    if revert.refused.is_some() {
        // A part restores less, and so needs a person. It must still lose nothing.
        violations.retain(|violation| {
            !matches!(
                violation,
                Violation::InputsDiffer(_)
                    | Violation::LeftUnrestored(_)
                    | Violation::NotRestored(_)
            )
        });
    }
    if violations.is_empty() {
        return Decision::Act(Box::new(plan));
    }
    let listed: Vec<_> = violations.iter().map(ToString::to_string).collect();
    let listed = listed.join("; ");
    // A later commit can write a suspect's value again. The merge of texts cannot see that, and the check of objects does.
    let is_loss = |violation| matches!(violation, &Violation::LosesChange { .. });
    let (reason, message) = if revert.is_partial && violations.iter().all(is_loss) {
        (
            "Conflict",
            format!("the revert conflicts: {listed}; repair it by hand"),
        )
    } else {
        (
            "BrokenPlan",
            format!("the planned repair failed regraft's own consistency check: {listed}"),
        )
    };
    Decision::Escalate {
        reason: reason.to_owned(),
        message,
        guards: plan.guards,
        rejected: plan.rejected,
        paged_in: None,
    }
}

pub(crate) fn delivery(
    case: &Case<'_>,
    results: &[GuardResult],
    diff_hash: &str,
    others: &BTreeSet<ApplicationName>,
) -> Delivery {
    let is_approved = guards::is_approved(case, diff_hash);
    // Once a team has agreed, the other teams are asked in every mode.
    let held = case
        .incident
        .consent_to(diff_hash)
        .map_or(Delivery::Observe, |_| Delivery::Propose);
    match case.application.mode {
        _ if is_approved && guards::has_rights(case, diff_hash, others) => Delivery::Push,
        _ if is_approved => Delivery::Propose,
        _ if case.incident.carries_out_request() => held,
        Mode::Observe => held,
        _ if guards::needs_person(case, results, diff_hash) => Delivery::Propose,
        _ => Delivery::Push,
    }
}

pub(crate) fn stopped(stop: Stop, guards: Vec<GuardResult>) -> Decision {
    match stop {
        Stop::Try(edits) => Decision::Try(edits),
        Stop::Superseded { by, message } => Decision::Superseded { by, message },
        Stop::Escalate { reason, message } => Decision::Escalate {
            reason: reason.to_owned(),
            message,
            guards,
            rejected: vec![rollback::restart_rejected()],
            paged_in: None,
        },
    }
}

/// The decision when a guard waits or refuses. A refusal wins, except in a storm.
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
    let is_refused = |result: &&GuardResult| result.answer == Answer::Refused;
    if let Some(refusal) = guards.iter().find(is_refused) {
        return Decision::Escalate {
            reason: refusal.guard.to_string(),
            message: refusal.message.clone(),
            rejected: vec![Rejected {
                alternative: "commit the rollback".to_owned(),
                message: refusal.message.clone(),
            }],
            guards,
            paged_in: None,
        };
    }
    let waits: Vec<(Timestamp, &str)> = guards
        .iter()
        .filter_map(|result| match result.answer {
            Answer::Wait(until) => Some((until, result.message.as_str())),
            _ => None,
        })
        .collect();
    let messages: Vec<_> = waits.iter().map(|(_, message)| *message).collect();
    Decision::Wait {
        // Retrying early is free, and another guard's wait may be over by then.
        until: waits
            .iter()
            .map(|(until, _)| *until)
            .min()
            .unwrap_or_default(),
        message: messages.join(", and "),
        guards,
    }
}

/// The edits that give an action's fields their new values.
fn set_values(case: &Case<'_>, action: &Action) -> Result<Vec<Edit>, Stop> {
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

/// The plan that raised a field from the value that this change restores.
fn first_raise<'a>(case: &Case<'a>, change: &Adjustment) -> Option<&'a Plan> {
    if let Some(attempt) = ladder::owed(case.incident) {
        return Some(&attempt.plan);
    }
    let (incidents, name) = (case.incidents.iter().copied(), &case.application.name);
    let raises = raises(
        incidents,
        name,
        &change.object,
        &change.field,
        change.from.clone(),
    );
    Some(raises.iter().find(|raise| raise.before == change.to)?.plan)
}
