//! The evidence for and against commits.

use super::graph::{Graph, is_callee, outside};
use crate::case::{Basis, Case};
use crate::guards::{clusters, status};
use regraft_model::config::PartialFailure;
use regraft_model::finding::{Change, Template};
use regraft_model::{Cause, Clue, ClusterName, Finding, Ratio};
use std::cell::LazyCell;

/// A finding of the incident as its cluster reports it now. The incident keeps the findings of its opening.
pub(crate) fn current<'a>(
    case: &Case<'a>,
    cluster: &ClusterName,
    finding: &'a Finding,
) -> &'a Finding {
    let reported = status(case, cluster)
        .into_iter()
        .flat_map(|it| &it.findings);
    let mut same = reported.filter(|it| it.symptom.workload == finding.symptom.workload);
    let same_class = same
        .clone()
        .find(|it| it.symptom.class == finding.symptom.class);
    same_class.or_else(|| same.next()).unwrap_or(finding)
}

/// Why no commit is to blame for a failure, whatever it changed.
pub(crate) fn excuse(case: &Case<'_>, finding: &Finding) -> Option<String> {
    excuse_in(&LazyCell::new(|| Graph::of(case.statuses)), finding)
}

/// The same for any failure of the fleet. Few of them need the graph.
pub(crate) fn excuse_in<'a>(
    graph: &LazyCell<Graph<'a>, impl FnOnce() -> Graph<'a>>,
    finding: &'a Finding,
) -> Option<String> {
    if finding.outside.is_empty() {
        // The same address fails for a workload that nobody changed, so no commit misspelt it.
        let clue = finding
            .clues
            .iter()
            .find(|it| it.cause == Cause::Dependency && !it.against)?;
        let witness = graph
            .witness(clue)
            .filter(|it| **it != finding.symptom.workload)?;
        return Some(format!(
            "{} fails for {witness} too, which no commit changed",
            clue.subject
        ));
    }
    let may_be_circle =
        finding.change == Change::Changed && outside(finding).is_some_and(|it| is_callee(it.cause));
    let is_circle = may_be_circle && graph.is_in_circle(finding);
    (!is_circle).then(|| finding.outside.clone())
}

/// The clues of a finding, with those that only the whole fleet shows.
pub(super) fn clues(case: &Case<'_>, finding: &Finding, change: Change) -> Vec<Clue> {
    let workload = &finding.symptom.workload;
    let mut clues = finding.clues.clone();
    let of = |percent, text: String| Clue::of(Cause::Change, "", percent, text);
    match (change, case.basis) {
        (Change::Changed, _) => clues.push(of(
            92,
            format!("a commit changed {workload} before it failed"),
        )),
        (Change::Unchanged, Basis::Earlier) => {
            clues.push(of(
                90,
                format!("a commit changed {workload} within the day before it failed"),
            ));
            clues.push(Clue::against(
                Cause::Change,
                20,
                "it was healthy with that commit for a while",
            ));
        }
        (Change::Unchanged, Basis::Verified) => {
            clues.push(Clue::against(
                Cause::Change,
                95,
                format!("{workload} runs on its verified inputs"),
            ));
        }
        (Change::Unknown, _) => clues.retain(|it| it.cause != Cause::Change),
    }
    if finding.symptom.template == Template::AlsoOlder {
        clues.push(Clue::against(
            Cause::Change,
            30,
            "pods of an older template fail too",
        ));
    }
    if change == Change::Changed {
        clues.extend(healthy_elsewhere(case));
    }
    match excuse(case, finding) {
        Some(why) if finding.outside.is_empty() => {
            let subject = clues.iter().find(|it| it.cause == Cause::Dependency);
            let subject = subject.map(|it| it.subject.clone()).unwrap_or_default();
            clues.push(Clue::of(Cause::Dependency, &subject, 85, why.clone()));
            clues.push(Clue::against(Cause::Change, 90, why));
        }
        Some(why) => clues.push(Clue::against(Cause::Change, 90, why)),
        None if finding.outside.is_empty() => {}
        None => {
            let text = format!("the services that {workload} calls fail because of it in turn");
            clues.extend([Cause::Dependency, Cause::Dns].map(|it| Clue::against(it, 60, &text)));
        }
    }
    clues
}

/// A cluster in which the same files work. With `partialFailure: Revert`, people have decided that this does not count.
fn healthy_elsewhere(case: &Case<'_>) -> Option<Clue> {
    let (incident, policy) = (case.incident, &case.application.policy);
    let mut others = clusters(case).filter(|it| !incident.targets.contains_key(*it));
    let healthy = others.find(|cluster| {
        let well = status(case, cluster)
            .filter(|it| it.troubles.is_empty())
            .and_then(|status| {
                let applied = status
                    .applied
                    .as_ref()
                    .filter(|it| it.tree == incident.suspect_tree)?;
                Some(status.is_well_since()?.max(applied.at))
            });
        well.is_some_and(|since| case.now >= since.plus(policy.confirm_for))
    })?;
    let clue = Clue::against(
        Cause::Change,
        20,
        format!("the same files are healthy in {healthy}"),
    );
    Some(match policy.partial_failure {
        PartialFailure::Propose => clue,
        PartialFailure::Revert => Clue {
            weight: Ratio::default(),
            ..clue
        },
    })
}
