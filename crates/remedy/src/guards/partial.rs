//! The guard PartialFailure: is the suspect release healthy in another cluster?

use super::evidence::{is_away, status};
use super::{passed, propose, wait};
use crate::case::Case;
use crate::explain::{Recovery, findings, recovery};
use crate::history::InputHistory;
use crate::revert::Revert;
use regraft_model::config::PartialFailure;
use regraft_model::finding::TargetStatus;
use regraft_model::measure::SCRAPES;
use regraft_model::text::counted;
use regraft_model::{ClusterName, Guard, GuardResult, Health, Seconds, TargetKey, Timestamp};

/// The health of the suspect release in a cluster outside the incident.
enum SuspectHealth {
    /// Not applied in full yet, or its pods are still coming up.
    RollingOut,
    /// Healthy, but for less than `confirmFor`.
    HealthySince(Timestamp),
    Healthy,
    /// The cluster is away, and was healthy with it.
    LastSeenHealthy,
    /// Neither healthy nor progressing.
    Failing,
    /// A staged rollout, a dependency or a window keeps it from the cluster.
    Held,
    /// The cluster is away, or nothing there would show the impact.
    Unseen,
}

/// Waits for clusters that still roll out the suspect. If it is healthy in one, a revert would remove a working release there, so
/// a person decides unless the policy does.
pub(super) fn partial_failure(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
) -> GuardResult {
    let others = elsewhere(case, states, revert);
    let named = |wanted: fn(&SuspectHealth) -> bool| {
        let names: Vec<_> = others
            .iter()
            .filter(|(_, health)| wanted(health))
            .map(|(cluster, _)| cluster.as_str())
            .collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let failing = case.incident.targets.len();
    let healthy = named(|health| matches!(health, SuspectHealth::Healthy))
        .map(|names| format!("is healthy in {names}"));
    let healthy = healthy.or_else(|| {
        let names = named(|health| matches!(health, SuspectHealth::LastSeenHealthy))?;
        Some(format!(
            "was last seen healthy in {names}, which regraft cannot see now"
        ))
    });
    if let Some(healthy) = healthy {
        let failing = counted(failing, "cluster");
        let reason = format!("it fails in {failing} but {healthy}");
        return match case.application.policy.partial_failure {
            PartialFailure::Propose => propose(Guard::PartialFailure, reason),
            PartialFailure::Revert => passed(
                Guard::PartialFailure,
                format!("{reason}; the policy says revert anyway"),
            ),
        };
    }
    let deadline = case.rollout_deadline();
    if case.now < deadline {
        if let Some(rolling) = named(|health| matches!(health, SuspectHealth::RollingOut)) {
            return wait(
                Guard::PartialFailure,
                case.now,
                deadline,
                format!("the suspect commit is still rolling out in {rolling}"),
            );
        }
        let looks_healthy = others.iter().filter_map(|(_, health)| match health {
            SuspectHealth::HealthySince(since) => Some(*since),
            _ => None,
        });
        if let Some(since) = looks_healthy.min() {
            let confirmed_at = since.plus(case.application.policy.confirm_for);
            return wait(
                Guard::PartialFailure,
                case.now,
                confirmed_at.min(deadline),
                "the suspect commit has been healthy in another cluster for less than `confirmFor`",
            );
        }
    }
    passed(
        Guard::PartialFailure,
        format!(
            "the release is not known to be healthy in any cluster ({failing} of {} failing)",
            case.fleet.active_clusters(case.application).count()
        ),
    )
}

/// The health of the suspect release in each cluster outside the incident.
fn elsewhere<'a>(
    case: &'a Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
) -> Vec<(&'a ClusterName, SuspectHealth)> {
    let all = case.fleet.active_clusters(case.application);
    let others = all.filter(|cluster| !case.incident.targets.contains_key(*cluster));
    others
        .map(|cluster| {
            let health = match (status(case, cluster), is_away(case, cluster)) {
                (Some(status), false) => judge(case, states, revert, status),
                (None, false) => SuspectHealth::RollingOut,
                (Some(status), true)
                    if status.was_last_seen_well()
                        && runs_suspect(case, states, revert, status) =>
                {
                    SuspectHealth::LastSeenHealthy
                }
                (_, true) => SuspectHealth::Unseen,
            };
            (cluster, health)
        })
        .collect()
}

/// The health of the suspect release if only metrics show its failure, and Kubernetes reports it healthy everywhere. None if the
/// metrics show nothing against it.
fn health_by_metrics(
    case: &Case<'_>,
    status: &TargetStatus,
    applied_at: Timestamp,
) -> Option<SuspectHealth> {
    let policy = &case.application.policy;
    let mut origins = case.incident.outages().map(|(_, blame)| blame);
    if let Some(blame) = origins.next() {
        let there = recovery(case.statuses, &status.key.cluster, blame);
        let known_at = applied_at
            .plus(blame.impact.lag)
            .min(case.rollout_deadline());
        let runs_origin = case
            .statuses
            .contains_key(&TargetKey::new(&blame.application, &status.key.cluster));
        return match there {
            Recovery::Over if case.now < known_at => Some(SuspectHealth::RollingOut),
            Recovery::Over => None,
            Recovery::Unknown if runs_origin && case.now < known_at => {
                Some(SuspectHealth::RollingOut)
            }
            Recovery::Unknown => Some(SuspectHealth::Unseen),
            Recovery::Partial(_) | Recovery::None(_) => Some(SuspectHealth::Failing),
        };
    }
    let failing = findings(case).map(|(_, finding)| &finding.symptom);
    let mut measured = failing
        .filter(|symptom| symptom.class.is_measured())
        .peekable();
    measured.peek()?;
    if measured.any(|symptom| status.troubles.contains_key(&symptom.workload.to_string())) {
        return Some(SuspectHealth::Failing);
    }
    let cluster = case.fleet.clusters.get(&status.key.cluster);
    let interval = cluster.map_or(Seconds(60), |cluster| cluster.metrics.interval);
    let known_at = applied_at.plus(Seconds(2 * SCRAPES * interval.0 + policy.confirm_for.0));
    (status.signals.is_some() && case.now < known_at && case.now < case.rollout_deadline())
        .then_some(SuspectHealth::RollingOut)
}

fn judge(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
    status: &TargetStatus,
) -> SuspectHealth {
    let behind = if status.is_held() {
        SuspectHealth::Held
    } else {
        SuspectHealth::RollingOut
    };
    let Some(applied) = &status.applied else {
        return behind;
    };
    if !runs_suspect(case, states, revert, status) {
        return behind;
    }
    if let Some(health) = health_by_metrics(case, status, applied.at) {
        return health;
    }
    let suspended = (status.health == Health::Suspended).then_some(status.health_since);
    if let Some(since) = status.is_well_since().or(suspended) {
        let since = since.max(applied.at);
        let confirmed_at = since.plus(case.application.policy.confirm_for);
        return if case.now < confirmed_at && case.now < case.rollout_deadline() {
            SuspectHealth::HealthySince(since)
        } else {
            SuspectHealth::Healthy
        };
    }
    match status.health {
        Health::Healthy
        | Health::Suspended
        | Health::Progressing
        | Health::Missing
        | Health::Unknown => SuspectHealth::RollingOut,
        Health::Degraded => SuspectHealth::Failing,
    }
}

fn runs_suspect(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
    status: &TargetStatus,
) -> bool {
    status.applied.as_ref().is_some_and(|applied| {
        let state = states.at(&applied.tree);
        applied.tree == case.incident.suspect_tree
            || state.is_some_and(|state| state.inputs == revert.suspect_inputs)
    })
}
