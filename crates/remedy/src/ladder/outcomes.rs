//! Orders the rules by the outcomes of earlier repairs: an action that failed for a workload ranks lower there.
//!
//! Guarantees: the order follows from the replicated incidents alone. No rule is dropped, and none passes a rule that pages.
//! Assumptions: workloads with the same kind, namespace and name are one service, in any cluster and application.

use crate::case::Case;
use crate::hindsight::{grade, has_veto};
use regraft_model::incident::{Grade, Repair};
use regraft_model::playbook::Rule;
use regraft_model::{Incident, Issue, ObjectKey, Remedy, Seconds, Timestamp};

/// How long an outcome counts. A week covers each weekly peak once, and by then the program has often changed.
pub(crate) const COUNTS_FOR: Seconds = Seconds(7 * 24 * 3600);

/// A committed repair that helped, or did not.
#[derive(Clone, Copy)]
struct Verdict<'a> {
    incident: &'a Incident,
    repair: Repair<'a>,
    has_helped: bool,
}

/// The rules for an issue, in the order for a workload. Failed actions come last, the one that failed longest ago first.
pub(super) fn ranked(case: &Case<'_>, issue: Issue, workload: &ObjectKey) -> Vec<Rule> {
    let playbook = &case.application.policy.playbook;
    let mut rules = Vec::from_iter(playbook.rules_for(issue).copied());
    let failed_at = |rule: &Rule| -> Option<Timestamp> {
        Some(last_failure(case, workload, rule.action)?.repair.at)
    };
    for actions in rules.split_mut(|rule| rule.action == Remedy::NotifyOncall) {
        actions.sort_by_cached_key(failed_at);
    }
    rules
}

/// The actions for an issue that rank lower for a workload, each with the incident in which it failed.
pub(crate) fn demoted<'a>(
    case: &Case<'a>,
    issue: Issue,
    workload: &ObjectKey,
) -> Vec<(Remedy, &'a Incident)> {
    let playbook = &case.application.policy.playbook;
    let actions = issue.remedies().iter().copied();
    actions
        .filter(|action| playbook.rules_for(issue).any(|rule| rule.action == *action))
        .filter_map(|action| Some((action, last_failure(case, workload, action)?.incident)))
        .collect()
}

/// Whether an incident may change the order of the rules for a workload.
pub(crate) fn has_outcome(case: &Case<'_>, incident: &Incident, workload: &ObjectKey) -> bool {
    !verdicts(case, incident, workload).is_empty()
}

/// The newest verdict on an action, unless the action has helped that time.
fn last_failure<'a>(case: &Case<'a>, workload: &ObjectKey, action: Remedy) -> Option<Verdict<'a>> {
    let incidents = case.incidents.iter().copied();
    let all = incidents.flat_map(|incident| verdicts(case, incident, workload));
    let same = all.filter(|verdict| {
        // A rule may fall back to another action, as `restart_pod` does to a rolling restart.
        let plan = verdict.repair.plan;
        plan.action.remedy() == Some(action)
            || plan
                .choice
                .is_some_and(|choice| choice.rule.action == action)
    });
    let newest = same.max_by_key(|verdict| (verdict.repair.at, &verdict.incident.id))?;
    (!newest.has_helped).then_some(newest)
}

/// The recent verdicts of another incident on a workload's repairs.
fn verdicts<'a>(case: &Case<'_>, incident: &'a Incident, workload: &ObjectKey) -> Vec<Verdict<'a>> {
    // A veto has to end the ladder, so the next rule must not get ahead of it. A node's name is another machine in each cluster.
    let counts = incident.id != case.incident.id
        && incident.class.issue().is_some()
        && incident.is_drill() == case.incident.is_drill()
        && workload.kind != "Node"
        && !has_veto(incident);
    if !counts {
        return Vec::new();
    }
    let repairs = incident.repairs().enumerate().filter(|(_, repair)| {
        let action = &repair.plan.action;
        case.now < repair.at.plus(COUNTS_FOR)
            && action.remedy().is_some()
            && action.subject().as_ref() == Some(workload)
    });
    let verdict = |(index, repair): (usize, Repair<'a>)| {
        let is_attempt = index < incident.attempts.len();
        let graded = if is_attempt {
            Grade::Wrong
        } else {
            grade(incident)?.grade
        };
        (graded != Grade::Unknown).then_some(Verdict {
            incident,
            repair,
            has_helped: graded == Grade::Right,
        })
    };
    repairs.filter_map(verdict).collect()
}
