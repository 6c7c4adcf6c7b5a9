//! Joins the decisions of several applications into one.
//!
//! The commit holds the applications that get furthest: those that regraft may push, else those that a person has to approve.
//! The plan names the others, and the next incident takes them up.

use crate::case::{Case, Decision, Stop};
use crate::edit::diff_hash;
use crate::pipeline::{delivery, stopped};
use crate::set::combined;
use crate::{guards, message};
use regraft_model::plan::{Action, Delivery, Rejected, Rescale};
use regraft_model::text::counted;
use regraft_model::{ApplicationName, Edit, GuardResult, Incident, Plan, SourceFile, SourceTree};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Most counts in one commit: its plan is replicated.
const MAX_COUNTS: usize = 1000;
/// Most applications whose reasons a page quotes.
const MAX_QUOTED: usize = 3;

/// The decision about one application.
#[derive(Clone, Debug)]
pub struct Part<'a> {
    /// The application.
    pub application: &'a ApplicationName,
    /// Its decision.
    pub decision: Decision,
    /// Its files at the head.
    pub files: &'a SourceTree,
    /// The file of its Application.
    pub definition: Option<&'a SourceFile>,
}

/// The decision of an incident about all of these applications. They have one mode.
#[must_use]
pub fn join(case: &Case<'_>, parts: &[Part<'_>]) -> Decision {
    let plans = parts.iter().filter_map(|part| match &part.decision {
        Decision::Act(plan) => Some((part, &**plan)),
        _ => None,
    });
    let (pushed, others): (Vec<_>, Vec<_>) =
        plans.partition(|(_, plan)| plan.delivery == Delivery::Push);
    let [pushed, others] = [pushed, others].map(|group| plan_of(case, parts, group));
    let is_approved = |plan: &Plan| plan.delivery == Delivery::Push;
    match (pushed, others) {
        (_, Some(plan)) if is_approved(&plan) => Decision::Act(Box::new(plan)),
        (Some(plan), _) | (None, Some(plan)) => Decision::Act(Box::new(plan)),
        (None, None) => without_plan(case, parts),
    }
}

/// One plan for a group. Of two applications that need different values in the same place, the higher one gets its edit.
fn plan_of(
    case: &Case<'_>,
    parts: &[Part<'_>],
    mut group: Vec<(&Part<'_>, &Plan)>,
) -> Option<Plan> {
    group.sort_by_key(|(_, plan)| Reverse(plan.action.scales().map(|scale| scale.to).max()));
    let (mut edits, mut joined, mut counts) = (Vec::new(), Vec::new(), 0);
    for (part, plan) in group {
        counts += plan.action.counts().len();
        if let Some(all) = with_edits(&edits, part, plan).filter(|_| counts <= MAX_COUNTS) {
            edits = all;
            joined.push(plan);
        }
    }
    joined.sort_by_key(|plan| &plan.application);
    let first = *joined.first()?;
    let mut rescale = Rescale {
        counts: Vec::new(),
        lost: BTreeSet::new(),
    };
    for plan in &joined {
        if let Action::Rescale(own) = &plan.action {
            rescale.counts.extend_from_slice(&own.counts);
            rescale.lost.extend(own.lost.iter().cloned());
        }
    }
    let changed = joined
        .iter()
        .flat_map(|plan| plan.also_changes.iter().chain([&plan.application]));
    let also_changes = changed
        .filter(|name| **name != case.application.name)
        .cloned()
        .collect();
    let (guards, diff_hash) = (strictest(&joined), diff_hash(&edits));
    let mut plan = Plan {
        id: case.plan_id(),
        incident: case.incident.id.clone(),
        application: case.application.name.clone(),
        delivery: delivery(case, &guards, &diff_hash, &also_changes),
        rejected: left_out(parts, &rescale.applications()),
        action: Action::Rescale(rescale),
        chart_version: None,
        edits,
        diff_hash,
        guards,
        also_changes,
        ..first.clone()
    };
    plan.message = message::counts::write(case, &plan);
    Some(plan)
}

/// The edits so far with those of one more plan; none if they conflict.
fn with_edits(edits: &[Edit], part: &Part<'_>, plan: &Plan) -> Option<Vec<Edit>> {
    let mut edits = edits.to_vec();
    for new in plan.commit_edits() {
        match edits.iter_mut().find(|known| known.path == new.path) {
            Some(known) if known.after == new.after => {}
            Some(known) => {
                let mut files = part
                    .definition
                    .into_iter()
                    .chain(part.files.file(&new.path));
                let file = files.find(|file| Some(&file.blob) == new.before.as_ref())?;
                *known = combined(known, &new, file)?;
            }
            None => edits.push(new),
        }
    }
    edits.sort();
    Some(edits)
}

/// For each guard, the result of the application that it holds back most. A boundary that only caps the replicas counts too.
fn strictest(plans: &[&Plan]) -> Vec<GuardResult> {
    let strictness = |result: &GuardResult| (result.answer, result.message != guards::NO_BOUNDARY);
    let mut by_guard: BTreeMap<_, GuardResult> = BTreeMap::new();
    for plan in plans {
        for result in &plan.guards {
            if by_guard
                .get(&result.guard)
                .is_none_or(|known| strictness(known) < strictness(result))
            {
                let mut result = result.clone();
                if plans.len() > 1 && !guards::passes(&result) {
                    result.message = format!("for {}, {}", plan.application, result.message);
                }
                by_guard.insert(result.guard, result);
            }
        }
    }
    by_guard.into_values().collect()
}

/// The applications that need pods, and get none from this commit.
fn left_out(parts: &[Part<'_>], included: &BTreeSet<&ApplicationName>) -> Vec<Rejected> {
    let others = parts
        .iter()
        .filter(|part| !included.contains(part.application));
    let rejected = others.filter_map(|part| {
        Some(Rejected {
            alternative: alternative(part.application),
            message: why_not(&part.decision)?,
        })
    });
    rejected.collect()
}

fn alternative(application: &ApplicationName) -> String {
    format!("also scale {application}")
}

/// Whether an incident has decided about an application, for it or against it.
#[must_use]
pub fn has_considered(incident: &Incident, application: &ApplicationName) -> bool {
    let alternative = alternative(application);
    incident.concerns(application)
        || incident
            .rejected
            .iter()
            .any(|rejected| rejected.alternative == alternative)
}

fn why_not(decision: &Decision) -> Option<String> {
    match decision {
        Decision::Wait { message, .. } | Decision::Escalate { message, .. } => {
            Some(message.clone())
        }
        Decision::Act(plan) => {
            let objection = plan.guards.iter().find(|result| !guards::passes(result));
            Some(
                objection
                    .map_or("its edit does not fit into this commit", |result| {
                        &result.message
                    })
                    .to_owned(),
            )
        }
        Decision::Try(_) => Some("its trial build has not ended yet".to_owned()),
        Decision::Superseded { .. } | Decision::AlreadyCommitted { .. } => None,
    }
}

/// Waits while any application may still get its pods. Otherwise one page names all that get none.
fn without_plan(case: &Case<'_>, parts: &[Part<'_>]) -> Decision {
    let mut decisions = parts.iter().map(|part| &part.decision);
    if let Some(wait) = decisions
        .clone()
        .find(|decision| matches!(decision, Decision::Wait { .. }))
    {
        return wait.clone();
    }
    let Some(Decision::Escalate { reason, guards, .. }) =
        decisions.find(|decision| matches!(decision, Decision::Escalate { .. }))
    else {
        return stopped(
            Stop::superseded(case, "Git already specifies these replicas"),
            Vec::new(),
        );
    };
    let rejected = left_out(parts, &BTreeSet::new());
    let reasons = parts.iter().filter_map(|part| {
        Some(format!(
            "{}: {}",
            part.application,
            why_not(&part.decision)?
        ))
    });
    let quoted = Vec::from_iter(reasons.take(MAX_QUOTED)).join("; ");
    Decision::Escalate {
        reason: reason.clone(),
        message: format!(
            "regraft cannot scale {}. {quoted}",
            counted(rejected.len(), "application")
        ),
        guards: guards.clone(),
        rejected,
        paged_in: None,
    }
}
