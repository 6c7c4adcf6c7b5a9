//! Is the evidence fresh and complete (I7)?

use crate::case::{Basis, Case};
use crate::message::in_words;
use crate::reasons::{Pending, WaitReason};
use crate::storm::storm_ended_at;
use regraft_model::finding::TargetStatus;
use regraft_model::restart::LONGEST_BACK_OFF;
use regraft_model::{ClusterName, Finding, Health, Seconds, TargetKey, Timestamp};

/// Says which clusters a decision rests on.
pub(crate) fn sight(case: &Case<'_>) -> String {
    match Vec::from_iter(away(case).map(ClusterName::as_str)).as_slice() {
        [] => format!("regraft can see all clusters ({})", clusters(case).count()),
        names => format!(
            "regraft cannot see {}, and decides from the other clusters",
            in_words(names)
        ),
    }
}

/// The wait for the victims of a storm, or for a cluster that cannot be seen.
pub(crate) fn missing_evidence(case: &Case<'_>) -> Option<Pending> {
    match victims_recover_by(case) {
        Some(until) if case.now < until => Some(Pending::until(until, WaitReason::StormVictims)),
        _ => awaited_clusters(case),
    }
}

/// The wait for clusters that are back in a moment, or for the incident's own if all of them are away.
pub(super) fn awaited_clusters(case: &Case<'_>) -> Option<Pending> {
    let own = case.incident.targets.keys();
    let unseen = if own.clone().all(|cluster| is_away(case, cluster)) {
        Vec::from_iter(own)
    } else {
        Vec::from_iter(clusters(case).filter(|cluster| !is_seen(status(case, cluster))))
    };
    let names = Vec::from_iter(unseen.iter().map(|cluster| cluster.as_str()));
    let reason = WaitReason::ClustersUnseen(in_words(&names));
    (!unseen.is_empty()).then(|| wait_for(case, unseen.into_iter(), reason))
}

/// Waits for a fault in the incident's clusters to pass, as long as for a rollout, and then pages.
pub(crate) fn wait_for_clusters(case: &Case<'_>, reason: WaitReason) -> Pending {
    wait_for(case, case.incident.targets.keys(), reason)
}

/// Until when a failure may be an aftereffect of the storm that held its incident. An approval skips this wait.
fn victims_recover_by(case: &Case<'_>) -> Option<Timestamp> {
    let ended_at = storm_ended_at(case.incident).filter(|_| !case.incident.is_approved())?;
    let policy = &case.application.policy;
    Some(ended_at.plus(match case.basis {
        Basis::Verified => policy.confirm_for,
        // Verified inputs failed, so the workload probably is a victim. Half of the incident's time is left for a proposal.
        Basis::Earlier => LONGEST_BACK_OFF.min(Seconds(policy.rollout_wait.0.saturating_mul(3))),
    }))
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
    reason: WaitReason,
) -> Pending {
    let deadline = clusters
        .map(|cluster| unseen_deadline(case, cluster))
        .fold(case.rollout_deadline(), Timestamp::max);
    Pending::or_page_at(case, deadline, reason)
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
