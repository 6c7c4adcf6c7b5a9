//! The evidence for and against commits.

use super::graph::{Graph, is_callee, outside};
use crate::case::{Basis, Case};
use crate::guards::{clusters, status};
use regraft_model::config::PartialFailure;
use regraft_model::finding::{Change, Template};
use regraft_model::{Cause, Clue, ClusterName, Finding, Ratio};
use std::cell::LazyCell;

/// A finding of the incident as its cluster reports it now. The incident keeps the findings that opened it.
pub(crate) fn current<'a>(
    case: &Case<'a>,
    cluster: &ClusterName,
    finding: &'a Finding,
) -> &'a Finding {
    let reported = status(case, cluster)
        .into_iter()
        .flat_map(|status| &status.findings);
    let mut same = reported.filter(|other| other.symptom.workload == finding.symptom.workload);
    let same_class = same
        .clone()
        .find(|other| other.symptom.class == finding.symptom.class);
    same_class.or_else(|| same.next()).unwrap_or(finding)
}

/// The external cause that rules out every commit for a failure.
pub(crate) fn external_cause(case: &Case<'_>, finding: &Finding) -> Option<String> {
    external_cause_in(&LazyCell::new(|| Graph::of(case.statuses)), finding)
}

/// The same for any failure of the fleet. The graph is lazy, because few failures need it.
pub(crate) fn external_cause_in<'a>(
    graph: &LazyCell<Graph<'a>, impl FnOnce() -> Graph<'a>>,
    finding: &'a Finding,
) -> Option<String> {
    if finding.outside.is_empty() {
        // The same address fails for a workload that nobody changed, so no commit misspelt it.
        let clue = finding
            .clues
            .iter()
            .find(|clue| clue.cause == Cause::Dependency && !clue.against)?;
        let unchanged = graph
            .unchanged_dependent(clue)
            .filter(|unchanged| **unchanged != finding.symptom.workload)?;
        return Some(format!(
            "{} fails for {unchanged} too, which no commit changed",
            clue.subject
        ));
    }
    let may_be_cycle = finding.change == Change::Changed
        && outside(finding).is_some_and(|clue| is_callee(clue.cause));
    let is_cycle = may_be_cycle && graph.is_in_cycle(finding);
    (!is_cycle).then(|| finding.outside.clone())
}

/// Whether the workload itself shows that its release is the cause: its older pods are ready, or no run has succeeded since.
pub(crate) fn only_release_fails(finding: &Finding) -> bool {
    let mut clues = finding.clues.iter();
    clues.any(|clue| clue.cause == Cause::Change && !clue.against)
}

/// The clues of a finding, with those that only the whole fleet shows.
pub(super) fn clues(case: &Case<'_>, finding: &Finding, change: Change) -> Vec<Clue> {
    let workload = &finding.symptom.workload;
    let mut clues = finding.clues.clone();
    let of = |percent, text: String| Clue::of(Cause::Change, "", percent, text);
    let changed = of(92, format!("a commit changed {workload} before it failed"));
    match (change, case.basis) {
        // The graph has weighed the commits of an outage.
        (Change::Changed, _) if finding.outage.is_some() => {}
        (Change::Changed, _) => clues.push(changed),
        (Change::Unchanged, Basis::Earlier) if only_release_fails(finding) => clues.push(changed),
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
            let text = match finding.outage {
                Some(_) => "no recent commit is a likely cause".to_owned(),
                None => format!("no commit has changed {workload} since it was verified"),
            };
            clues.push(Clue::against(Cause::Change, 95, text));
        }
        (Change::Unknown, _) => clues.retain(|clue| clue.cause != Cause::Change),
    }
    if finding.symptom.template == Template::AlsoOlder {
        clues.push(Clue::against(
            Cause::Change,
            30,
            "pods of an older template fail too",
        ));
    }
    // The health of a suspect says nothing of its callers.
    if change == Change::Changed && !case.incident.is_outage() {
        clues.extend(healthy_elsewhere(case));
    }
    match external_cause(case, finding) {
        Some(why) if finding.outside.is_empty() => {
            let subject = clues.iter().find(|clue| clue.cause == Cause::Dependency);
            let subject = subject.map(|clue| clue.subject.clone()).unwrap_or_default();
            clues.push(Clue::of(Cause::Dependency, &subject, 85, why.clone()));
            clues.push(Clue::against(Cause::Change, 90, why));
        }
        Some(why) => clues.push(Clue::against(Cause::Change, 90, why)),
        None if finding.outside.is_empty() => {}
        None => {
            let text = format!("the services that {workload} calls fail because of it in turn");
            clues.extend(
                [Cause::Dependency, Cause::Dns].map(|cause| Clue::against(cause, 60, &text)),
            );
        }
    }
    clues
}

/// A cluster in which the same files work. With `partialFailure: Revert`, people have decided that this does not count.
fn healthy_elsewhere(case: &Case<'_>) -> Option<Clue> {
    let (incident, policy) = (case.incident, &case.application.policy);
    let mut others = clusters(case).filter(|cluster| !incident.targets.contains_key(*cluster));
    let healthy = others.find(|cluster| {
        let healthy_since = status(case, cluster)
            .filter(|status| status.troubles.is_empty())
            .and_then(|status| {
                let applied = status
                    .applied
                    .as_ref()
                    .filter(|applied| applied.tree == incident.suspect_tree)?;
                Some(status.is_well_since()?.max(applied.at))
            });
        healthy_since.is_some_and(|since| case.now >= since.plus(policy.confirm_for))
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
