//! The guard Evidence: is the evidence fresh and complete (I7)?

use super::{passed, propose, refused, wait, wait_or_refuse};
use crate::bots::is_by_bot;
use crate::case::{Basis, Case};
use crate::explain::{Graph, began_with_blamed, blamed, current, only_release_fails, troubles};
use crate::history::InputHistory;
use crate::message::in_words;
use crate::storm::storm_ended_at;
use regraft_model::finding::{Change, TargetStatus, Template};
use regraft_model::text::{one_line, truncate};
use regraft_model::{
    ClusterName, Evidence, Finding, Guard, GuardResult, Health, Seconds, TargetKey, Timestamp,
};

/// Failures that begin this close to each other may have one cause.
const TOGETHER: Seconds = Seconds(10);
/// A crashed container starts again within this time: the kubelet's longest back-off, and a bit.
const RESTARTS_WITHIN: Seconds = Seconds(330);

/// Waits while no cluster shows the failure, and then refuses: unknown or stale evidence proves nothing.
/// Requires approval if the evidence also supports another cause. If an unchanged workload fails too, a commit that is only a
/// likely cause is refused.
pub(super) fn evidence(case: &Case<'_>, states: &InputHistory<'_>) -> GuardResult {
    if let Some(result) = incomplete(case) {
        return result;
    }
    if !still_fails(case) {
        let reason = "none of its workloads fails just now";
        return wait_for(case, case.incident.targets.keys(), reason.to_owned());
    }
    if let Some(coinciding_failure) = coinciding_failure(case).filter(|_| !only_releases_fail(case))
    {
        if case.basis == Basis::Earlier && !case.incident.is_approved() {
            return refused(Guard::Evidence, coinciding_failure);
        }
        return propose(Guard::Evidence, coinciding_failure);
    }
    if let Some((until, reason)) = unconfirmed_coinciding_failure(case) {
        return wait(Guard::Evidence, case.now, until, reason);
    }
    if let Some(reason) = only_likely(case, states) {
        return propose(Guard::Evidence, reason);
    }
    if let Some(reason) = cause_elsewhere(case) {
        return propose(Guard::Evidence, reason);
    }
    if let Some((cluster, finding)) =
        blamed(case).find(|(_, finding)| finding.symptom.template == Template::AlsoOlder)
    {
        return propose(
            Guard::Evidence,
            format!(
                "pods of an older template of {} fail as well in {cluster}: the newest commit may not be the cause",
                finding.symptom.workload
            ),
        );
    }
    passed(
        Guard::Evidence,
        format!("{}, and only pods of the newest template fail", sight(case)),
    )
}

/// The same for an outage, whose graph has given `result`.
pub(super) fn of_outage(case: &Case<'_>, result: GuardResult) -> GuardResult {
    let doubt = || cause_elsewhere(case).map(|reason| propose(Guard::Evidence, reason));
    incomplete(case).or_else(doubt).unwrap_or(result)
}

/// Says which clusters a decision rests on.
pub(super) fn sight(case: &Case<'_>) -> String {
    match Vec::from_iter(away(case).map(ClusterName::as_str)).as_slice() {
        [] => format!("all clusters ({}) are seen", clusters(case).count()),
        names => format!(
            "regraft decides without {}, which it cannot see",
            in_words(names)
        ),
    }
}

/// The wait for the victims of a storm, or for a cluster that cannot be seen.
fn incomplete(case: &Case<'_>) -> Option<GuardResult> {
    if let Some(until) = victims_recover_by(case).filter(|until| case.now < *until) {
        let reason = "the victims of the storm are still recovering";
        return Some(wait(Guard::Evidence, case.now, until, reason));
    }
    awaited_clusters(case)
}

/// The wait for clusters that are back in a moment, or for the incident's own if all of them are away.
pub(super) fn awaited_clusters(case: &Case<'_>) -> Option<GuardResult> {
    let own = case.incident.targets.keys();
    let unseen = if own.clone().all(|cluster| is_away(case, cluster)) {
        Vec::from_iter(own)
    } else {
        Vec::from_iter(clusters(case).filter(|cluster| !is_seen(status(case, cluster))))
    };
    let names = Vec::from_iter(unseen.iter().map(|cluster| cluster.as_str()));
    let reason = format!("regraft cannot see {}", in_words(&names));
    (!unseen.is_empty()).then(|| wait_for(case, unseen.into_iter(), reason))
}

/// The metrics of another workload, if they explain a regression that began late.
fn cause_elsewhere(case: &Case<'_>) -> Option<String> {
    blamed(case).find_map(|(cluster, finding)| {
        let mut all = current(case, cluster, finding).symptom.evidence.iter();
        let evidence = all.find(|evidence| evidence.field == Evidence::ELSEWHERE)?;
        Some(format!(
            "it began some time after the rollout in {cluster}, and {}",
            evidence.text
        ))
    })
}

/// Waits for trouble in the incident's clusters to pass, as long as for a rollout, and then refuses.
pub(crate) fn wait_for_clusters(case: &Case<'_>, reason: String) -> GuardResult {
    wait_for(case, case.incident.targets.keys(), reason)
}

/// Until when a failure may be an aftereffect of the storm that held its incident. An approval skips this wait.
fn victims_recover_by(case: &Case<'_>) -> Option<Timestamp> {
    let ended_at = storm_ended_at(case.incident).filter(|_| !case.incident.is_approved())?;
    let policy = &case.application.policy;
    Some(ended_at.plus(match case.basis {
        Basis::Verified => policy.confirm_for,
        // Verified inputs failed, so the workload probably is a victim. Half of the incident's time is left for a proposal.
        Basis::Earlier => RESTARTS_WITHIN.min(Seconds(policy.rollout_wait.0.saturating_mul(3))),
    }))
}

/// Whether the release of every blamed workload is the cause, whatever else fails.
fn only_releases_fail(case: &Case<'_>) -> bool {
    blamed(case).all(|(cluster, finding)| only_release_fails(current(case, cluster, finding)))
}

/// Why the commits are only likely causes, which a person has to judge.
fn only_likely(case: &Case<'_>, states: &InputHistory<'_>) -> Option<String> {
    if case.basis == Basis::Earlier && !only_releases_fail(case) {
        return Some(format!(
            "what fails was verified with these inputs: the newest changes since {} are a likely cause, no proven one",
            case.history.from.short()
        ));
    }
    let troubles = troubles(case);
    let commit = *states.since_trouble(&troubles).last()?;
    // A bot can push the failed release again before any cluster has applied its revert.
    let is_same_release = troubles.iter().all(|(workload, trouble)| {
        states.tip().inputs.get(workload).and_then(Option::as_ref) == Some(&trouble.inputs)
    });
    if is_same_release && is_by_bot(commit, &case.application.policy) {
        return None;
    }
    Some(format!(
        "{} ({}) changed what fails after it had begun to fail, and may be somebody's fix",
        commit.revision.short(),
        truncate(&one_line(commit.subject()), 80),
    ))
}

/// Whether the failure persists in any cluster that reported it. A newer version may run by now, or it may have recovered.
pub(crate) fn still_fails(case: &Case<'_>) -> bool {
    let mut seen_in = case.incident.targets.iter();
    seen_in.any(|(cluster, findings)| {
        let Some(status) = status(case, cluster) else {
            return false;
        };
        let in_trouble = |finding: &Finding| {
            let workload = finding.symptom.workload.to_string();
            status.troubles.contains_key(&workload)
        };
        // The degraded workload may be another one of the application.
        let is_same_failure = !case.knows_troubles || findings.iter().any(in_trouble);
        // A member that takes a target over needs `confirmFor` for its first finding. A person's decision does not wait for that.
        let is_enough_for_person = case.incident.is_approved()
            && case.knows_troubles
            && status.is_seen()
            && status.is_well_since().is_none();
        is_same_failure
            && (!status.findings.is_empty()
                || status.health == Health::Degraded
                || is_enough_for_person)
    })
}

/// Waits for clusters to report, until the latest of their deadlines.
fn wait_for<'a>(
    case: &Case<'_>,
    clusters: impl Iterator<Item = &'a ClusterName>,
    reason: String,
) -> GuardResult {
    let deadline = clusters
        .map(|cluster| unseen_deadline(case, cluster))
        .fold(case.rollout_deadline(), Timestamp::max);
    wait_or_refuse(case, deadline, reason)
}

/// When the wait for an unreachable cluster ends: `rolloutWait` after it was last seen. Even in an old incident, a cluster that
/// reconnects or rereads its files is back in a moment.
fn unseen_deadline(case: &Case<'_>, cluster: &ClusterName) -> Timestamp {
    match status(case, cluster) {
        Some(status) => status
            .health_since
            .plus(case.application.policy.rollout_wait),
        // It was just configured or assigned, and reports soon.
        None => case.incident.deadline,
    }
}

/// The clusters that a decision rests on: those of the application that are neither paused nor away.
pub(crate) fn clusters<'a>(case: &Case<'a>) -> impl Iterator<Item = &'a ClusterName> + use<'a> {
    let (all, case) = (case.fleet.active_clusters(case.application), case.clone());
    all.filter(move |cluster| !is_away(&case, cluster))
}

/// The application's clusters that no decision waits for.
pub(crate) fn away<'a>(case: &'a Case<'_>) -> impl Iterator<Item = &'a ClusterName> {
    let all = case.fleet.active_clusters(case.application);
    all.filter(|cluster| is_away(case, cluster))
}

pub(crate) fn is_away(case: &Case<'_>, cluster: &ClusterName) -> bool {
    case.incident
        .goes_on_without(status(case, cluster), case.now)
}

/// The application's status in a cluster.
pub(crate) fn status<'a>(case: &Case<'a>, cluster: &ClusterName) -> Option<&'a TargetStatus> {
    case.statuses
        .get(&TargetKey::new(&case.application.name, cluster))
}

pub(crate) fn is_seen(status: Option<&TargetStatus>) -> bool {
    status.is_some_and(TargetStatus::is_seen)
}

/// An unconfirmed failure of another application that began at the same time, and when it will be confirmed. A commit that is
/// only a likely cause waits for it: the first victim of a storm must get no proposal.
fn unconfirmed_coinciding_failure(case: &Case<'_>) -> Option<(Timestamp, String)> {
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
    (case.now < until).then(|| {
        (
            until,
            format!("{workload} began to fail at about the same time"),
        )
    })
}

/// An unchanged workload in one of the incident's clusters that began to fail at the same time, and still fails. If it belongs to
/// another application, it has to fail in the same way. The callers of a service that a commit broke do not count.
fn coinciding_failure(case: &Case<'_>) -> Option<String> {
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
            format!(
                "{} of {} fails too since about the same time in {} and no commit changed it; look at what both \
                 depend on",
                finding.symptom.workload, status.key.application, status.key.cluster
            )
        })
}
