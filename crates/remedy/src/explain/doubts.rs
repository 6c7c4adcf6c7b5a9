//! Why a person has to judge whether a workload's own commits have broken it.

use super::attempted_fix::do_earlier_pods_fail;
use super::{Graph, began_with_blamed, blamed, current, only_release_fails, troubles};
use crate::bots::is_by_bot;
use crate::case::{Basis, Case};
use crate::history::InputHistory;
use crate::reasons::{Doubt, Pending, WaitReason};
use regraft_model::finding::Change;
use regraft_model::text::{one_line, truncate};
use regraft_model::{ClusterName, Evidence, FailureClass, Observation, Seconds};

/// Failures that begin this close to each other may have one cause.
const TOGETHER: Seconds = Seconds(10);

/// The reasons to propose a revert, and not to push it, the weightiest first.
pub(super) fn of_own_change(case: &Case<'_>, states: &InputHistory<'_>) -> Vec<Doubt> {
    let doubts = [
        healthy_at_first(case),
        possible_fix(case, states),
        cause_elsewhere(case),
        older_pods_fail(case),
        no_request_fails(case),
        callee_has_moved(case),
    ];
    doubts.into_iter().flatten().collect()
}

fn graph_of<'a>(case: &Case<'a>, cluster: &ClusterName) -> Graph<'a> {
    Graph::of(
        case.statuses
            .values()
            .filter(|status| status.key.cluster == *cluster),
    )
}

fn callee_has_moved(case: &Case<'_>) -> Option<Doubt> {
    let mut started = blamed(case).filter(|(_, finding)| {
        matches!(
            finding.symptom.class,
            FailureClass::CrashLoopBackOff | FailureClass::NotReady
        )
    });
    let address = started.find_map(|(cluster, finding)| {
        graph_of(case, cluster).untried_address(&finding.symptom.workload.qualified_name())
    })?;
    Some(Doubt::about(
        Observation::NewConnections,
        &address.to_string(),
    ))
}

fn older_pods_fail(case: &Case<'_>) -> Option<Doubt> {
    let (cluster, finding) = blamed(case).find(|(cluster, finding)| {
        do_earlier_pods_fail(crate::guards::status(case, cluster), finding)
    })?;
    let text = format!(
        "the old pods of {} are failing too in {cluster}, so the newest commit may not be the cause",
        finding.symptom.workload
    );
    Some(Doubt::new(Observation::OldPodsFail, text))
}

/// A Service may have lost its pods on purpose, if all its callers are well.
fn no_request_fails(case: &Case<'_>) -> Option<Doubt> {
    let unfelt = blamed(case).map(|(cluster, finding)| {
        let name = finding.symptom.workload.qualified_name();
        let is_unfelt = finding.symptom.class == FailureClass::NoEndpoints
            && graph_of(case, cluster).callers_succeed(&name);
        is_unfelt.then(|| {
            let text = Observation::NoRequestFails.sentence(&name)
                + "; once a request fails, regraft may push the revert";
            Doubt::new(Observation::NoRequestFails, text)
        })
    });
    unfelt.collect::<Option<Vec<_>>>()?.pop()
}

/// The metrics of another workload, if they explain a regression that began late.
pub(super) fn cause_elsewhere(case: &Case<'_>) -> Option<Doubt> {
    blamed(case).find_map(|(cluster, finding)| {
        let mut all = current(case, cluster, finding).symptom.evidence.iter();
        let evidence = all.find(|evidence| evidence.field == Evidence::ELSEWHERE)?;
        let text = format!(
            "the failure began some time after the rollout in {cluster}, and {}",
            evidence.text
        );
        Some(Doubt::new(Observation::CauseElsewhere, text))
    })
}

/// Whether the release of every blamed workload is the cause, whatever else fails.
fn only_releases_fail(case: &Case<'_>) -> bool {
    blamed(case).all(|(cluster, finding)| only_release_fails(current(case, cluster, finding)))
}

/// Commits that were verified are only likely causes.
fn healthy_at_first(case: &Case<'_>) -> Option<Doubt> {
    (case.basis == Basis::Earlier && !only_releases_fail(case)).then(|| {
        let text = format!(
            "the failing workload was healthy with this configuration at first, so the changes since {} are a likely cause, but not a proven one",
            case.history.from.short()
        );
        Doubt::new(Observation::Verified, text)
    })
}

/// A commit that changed the workload after it began to fail, and that is not known to fail too.
pub(super) fn possible_fix(case: &Case<'_>, states: &InputHistory<'_>) -> Option<Doubt> {
    let troubles = troubles(case);
    let later = states.since_trouble(&troubles);
    // A trouble that is older than the base has outlasted the very files that a revert would restore.
    let base_was_well = troubles
        .iter()
        .filter(|(_, trouble)| trouble.applied.is_some())
        .all(|(workload, trouble)| states.count_before(workload, trouble).is_some());
    let commit = *later
        .last()
        .filter(|_| !(base_was_well && fails_too(case, states, later.len())))?;
    // A bot can push the failed release again before any cluster has applied its revert.
    let is_same_release = troubles.iter().all(|(workload, trouble)| {
        states.tip().inputs.get(workload).and_then(Option::as_ref) == Some(&trouble.inputs)
    });
    if is_same_release && is_by_bot(commit, &case.application.policy) {
        return None;
    }
    let text = format!(
        "{} ({}) changed the workload after it began to fail, and may be someone's fix",
        commit.revision.short(),
        truncate(&one_line(&commit.short_subject()), 80),
    );
    Some(Doubt::new(Observation::PossibleFix, text))
}

/// Whether the newest commit is no fix: its own pods have failed for `confirmFor`, or it follows other such commits.
fn fails_too(case: &Case<'_>, states: &InputHistory<'_>, later_commits: usize) -> bool {
    case.basis == Basis::Verified
        && blamed(case).all(|(cluster, finding)| {
            let finding = current(case, cluster, finding);
            let applied =
                crate::guards::status(case, cluster).and_then(|status| status.applied.as_ref());
            let has_had_time = applied.is_some_and(|applied| {
                case.now >= applied.at.plus(case.application.policy.confirm_for)
            });
            !finding.symptom.class.is_measured()
                && finding.outage.is_none()
                && states
                    .tip()
                    .inputs
                    .get(&finding.symptom.workload)
                    .and_then(Option::as_ref)
                    == Some(&finding.inputs)
                && (has_had_time || later_commits > 1)
        })
}

/// An unconfirmed failure of another application that began at the same time, and when it will be confirmed. A commit that is
/// only a likely cause waits for it: the first victim of a storm must get no proposal.
pub(super) fn unconfirmed_coinciding_failure(case: &Case<'_>) -> Option<Pending> {
    let began = blamed(case).map(|(_, finding)| finding.since).min();
    let began = began.filter(|_| case.basis == Basis::Earlier)?;
    let until = began
        .plus(case.application.policy.confirm_for)
        .plus(TOGETHER);
    let others = case.statuses.values().filter(|status| {
        status.key.application != case.application.name
            && status.findings.is_empty()
            && case.incident.targets.contains_key(&status.key.cluster)
    });
    let mut troubles = others.flat_map(|status| &status.troubles);
    let (workload, _) = troubles.find(|(_, trouble)| trouble.since.plus(TOGETHER) >= began)?;
    let reason = WaitReason::CoincidingFailure(workload.clone());
    (case.now < until).then(|| Pending::until(until, reason))
}

/// An unchanged workload in one of the incident's clusters that began to fail at the same time, and still fails. If it belongs to
/// another application, it has to fail in the same way. The callers of a service that a commit broke do not count.
pub(super) fn coinciding_failure(case: &Case<'_>) -> Option<Doubt> {
    if only_releases_fail(case) {
        return None;
    }
    let graph = Graph::of_findings(case.statuses);
    case.statuses
        .values()
        .filter(|status| case.incident.targets.contains_key(&status.key.cluster))
        .flat_map(|status| status.findings.iter().map(move |finding| (status, finding)))
        .find(|(status, finding)| {
            let is_own = status.key.application == case.application.name;
            let policy = &case.application.policy;
            // In a large cluster, something else begins to fail in most minutes.
            let window = if is_own || case.basis == Basis::Earlier {
                policy.storm_window
            } else {
                TOGETHER
            };
            let is_related = if is_own {
                case.basis == Basis::Verified
            } else {
                case.incident.class == finding.symptom.class.into()
            };
            finding.change == Change::Unchanged
                && is_related
                && !graph.is_victim(finding)
                && began_with_blamed(case, finding, window)
        })
        .map(|(status, finding)| {
            let text = format!(
                "{} of {} began to fail at about the same time in {}, although no commit changed it; check their shared dependencies",
                finding.symptom.workload, status.key.application, status.key.cluster
            );
            Doubt::new(Observation::UnchangedFailsToo, text)
        })
}
