//! The evidence for and against the commits that changed a failing workload itself.

use super::attempted_fix::do_earlier_pods_fail;
use super::ownership::owner_of_older_outage;
use super::victims::{is_callee, outside};
use super::{Graph, Outage, blamed, evidence_against_proposal};
use crate::case::{Basis, Case};
use crate::disposition::Owner;
use crate::guards::{clusters, status};
use crate::reasons::Doubt;
use regraft_model::config::PartialFailure;
use regraft_model::finding::Change;
use regraft_model::{
    Cause, Clue, ClusterName, FailureClass, Finding, ObjectKey, Observation, Phase, Ratio,
    StepReason,
};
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
    external_cause_in(
        &LazyCell::new(|| Graph::of_findings(case.statuses)),
        finding,
    )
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
            "the calls from {unchanged} to {} fail too, and no commit changed that caller",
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
    let name = workload.to_string();
    let changed = about_commit(Observation::Changed, &name);
    match (change, case.basis) {
        // The graph has weighed the commits of an outage.
        (Change::Changed, _) if finding.outage.is_some() => clues.extend(withdrawal(case)),
        (Change::Changed, _) => clues.push(changed),
        (Change::Unchanged, Basis::Earlier) if only_release_fails(finding) => clues.push(changed),
        (Change::Unchanged, Basis::Earlier) => {
            clues.push(about_commit(Observation::ChangedWithinDay, &name));
            clues.push(Observation::HealthyAtFirst.about(Cause::Change));
        }
        (Change::Unchanged, Basis::Verified) => {
            let text = match finding.outage {
                Some(_) => "no recent commit is a likely cause".to_owned(),
                None => Observation::Unchanged.sentence(&name),
            };
            clues.push(Observation::Unchanged.clue(Cause::Change, "", text));
        }
        (Change::Unknown, _) => clues.retain(|clue| clue.cause != Cause::Change),
    }
    let mut failing_in = case.incident.targets.keys();
    if failing_in.any(|cluster| do_earlier_pods_fail(status(case, cluster), finding)) {
        clues.push(Observation::OlderTemplateFails.about(Cause::Change));
    }
    // The health of a suspect says nothing of its callers.
    if change == Change::Changed && !case.incident.is_outage() {
        clues.extend(healthy_elsewhere(case));
        clues.extend(failed_before(case));
        let onset = other_onset(case, finding);
        clues.extend(onset.map(|(observation, subject)| about_commit(observation, &subject)));
    }
    match external_cause(case, finding) {
        Some(why) if finding.outside.is_empty() => {
            let subject = clues.iter().find(|clue| clue.cause == Cause::Dependency);
            let subject = subject.map(|clue| clue.subject.clone()).unwrap_or_default();
            clues.push(Observation::CallsFail.clue(Cause::Dependency, &subject, why.clone()));
            clues.push(Observation::OtherCause.clue(Cause::Change, "", why));
        }
        Some(why) => clues.push(Observation::OtherCause.clue(Cause::Change, "", why)),
        None if finding.outside.is_empty() => {}
        None => {
            let text = Observation::CallCycle.sentence(&name);
            clues.extend(
                [Cause::Dependency, Cause::Dns]
                    .map(|cause| Observation::CallCycle.clue(cause, "", &text)),
            );
        }
    }
    clues
}

/// The evidence for which regraft has withdrawn its proposal. The incident's findings still blame the commit.
fn withdrawal(case: &Case<'_>) -> Option<Clue> {
    let incident = case.incident;
    incident
        .newest_step(StepReason::Replanned)
        .filter(|_| incident.phase == Phase::Open)?;
    let against = evidence_against_proposal(case)?;
    Some(Observation::OtherCause.clue(Cause::Change, "", against))
}

/// The failure that was there before the commits. Their pods probably only met it as they started, and a revert gives users
/// nothing while other pods still run.
pub(super) fn earlier_failure(case: &Case<'_>) -> Option<Doubt> {
    let earlier = blamed(case).map(|(cluster, finding)| {
        let finding = current(case, cluster, finding);
        let (observation, subject) = other_onset(case, finding)?;
        let text = format!(
            "requests to {subject} were failing before the release of {}, whose new pods probably fail for the same reason",
            finding.symptom.workload.qualified_name()
        );
        (observation == Observation::FailedBefore && !finding.availability.is_down)
            .then(|| Doubt::new(observation, text))
    });
    earlier.collect::<Option<Vec<_>>>()?.pop()
}

/// The incident that deals with the [`earlier_failure`], so that the new pods cause no second page.
pub(super) fn owner_of_earlier_failure(case: &Case<'_>) -> Option<Owner> {
    earlier_failure(case)?;
    let mut outages =
        blamed(case).flat_map(|(_, finding)| outages_around(case, &finding.symptom.workload));
    outages.find_map(|outage| owner_of_older_outage(case, &outage))
}

/// Requests that began to fail at another time than the release. New pods may meet an older fault at their start, and ready ones
/// may follow a dependency that fails later.
fn other_onset(case: &Case<'_>, finding: &Finding) -> Option<(Observation, String)> {
    let workload = &finding.symptom.workload;
    if matches!(
        finding.symptom.class,
        FailureClass::ImagePull | FailureClass::ContainerConfig
    ) {
        return None;
    }
    outages_around(case, workload).iter().find_map(|outage| {
        let first = status(case, &outage.cluster)?.traffic.unverified().next()?;
        let mut changes = status(case, &outage.cluster)?.traffic.unverified();
        let onset = &outage
            .failing()
            .find(|failing| failing.impact.has_dated_errors())?
            .impact;
        let has_served_well =
            changes.all(|change| change.precedes(onset) && !change.coincides_with(onset));
        if has_served_well && finding.symptom.class == FailureClass::NotReady {
            return Some((Observation::HealthyAtFirst, String::new()));
        }
        let earlier = outage.failing().find(|failing| {
            failing.impact.has_dated_errors() && !first.precedes(&failing.impact)
        })?;
        Some((Observation::FailedBefore, earlier.workload.qualified_name()))
    })
}

/// The outages that a workload has a part in, or whose failing callee it may share.
fn outages_around(case: &Case<'_>, workload: &ObjectKey) -> Vec<Outage> {
    let clusters = case.incident.targets.keys().collect();
    let mut outages = crate::outages_in(&clusters, case.statuses, case.incidents.iter().copied());
    outages.retain(|outage| {
        let service =
            status(case, &outage.cluster).and_then(|status| status.traffic.service(workload));
        let shares_callee =
            service.is_some_and(|service| !service.calls.is_disjoint(&outage.callees));
        outage.has(workload)
            || (shares_callee
                && outage.origin.workload.namespace == workload.namespace
                && outage.prime_suspect().is_none())
    });
    outages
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
    let clue = about_commit(Observation::HealthyElsewhere, healthy.as_str());
    Some(match policy.partial_failure {
        PartialFailure::Propose => clue,
        PartialFailure::Revert => Clue {
            weight: Ratio::default(),
            ..clue
        },
    })
}

fn failed_before(case: &Case<'_>) -> Option<Clue> {
    let mut releases = case
        .incident
        .targets
        .keys()
        .filter_map(|cluster| status(case, cluster)?.release.as_ref());
    let is_known = releases
        .any(|release| release.has_bad_version && release.tree == case.incident.suspect_tree);
    is_known.then(|| Observation::VersionFailedBefore.about(Cause::Change))
}

fn about_commit(observation: Observation, subject: &str) -> Clue {
    observation.clue(Cause::Change, "", observation.sentence(subject))
}
