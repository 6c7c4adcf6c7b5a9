//! Does the suspect run healthy elsewhere?

use super::evidence::{clusters, status};
use super::{passed, propose, wait};
use crate::blame::findings;
use crate::case::Case;
use crate::line::Line;
use crate::revert::Revert;
use regraft_model::config::PartialFailure;
use regraft_model::finding::TargetStatus;
use regraft_model::measure::SCRAPES;
use regraft_model::{ClusterName, Guard, GuardResult, Health, Seconds, Timestamp};

/// How the suspect does in a cluster outside the incident.
enum Elsewhere {
    /// Not applied in full yet, or its pods are still coming up.
    RollingOut,
    /// Healthy, but not for long enough to believe it.
    HealthySince(Timestamp),
    Healthy,
    /// Neither healthy nor on its way.
    Sick,
    /// A staged rollout, a dependency or a window keeps it from the cluster.
    Held,
}

/// Clusters that still roll the suspect out are waited for. Where it turns out healthy, a revert would take a working
/// release from them: a person decides, unless the policy does.
pub(super) fn partial_failure(case: &Case<'_>, line: &Line<'_>, draft: &Revert<'_>) -> GuardResult {
    let others = elsewhere(case, line, draft);
    let named = |wanted: fn(&Elsewhere) -> bool| {
        let names: Vec<_> = others
            .iter()
            .filter(|(_, how)| wanted(how))
            .map(|(cluster, _)| cluster.as_str())
            .collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let failing = case.incident.targets.len();
    if let Some(healthy) = named(|how| matches!(how, Elsewhere::Healthy)) {
        let reason = format!("it fails in {failing} clusters but is healthy in {healthy}");
        return match case.application.policy.partial_failure {
            PartialFailure::Propose => propose(Guard::PartialFailure, reason),
            PartialFailure::Revert => passed(
                Guard::PartialFailure,
                format!("{reason}; the policy says revert"),
            ),
        };
    }
    let deadline = case.rollout_deadline();
    if case.now < deadline {
        if let Some(rolling) = named(|how| matches!(how, Elsewhere::RollingOut)) {
            return wait(
                Guard::PartialFailure,
                case.now,
                deadline,
                format!("{rolling} still rolls the suspect out"),
            );
        }
        let looks_healthy = others.iter().filter_map(|(_, how)| match how {
            Elsewhere::HealthySince(since) => Some(*since),
            _ => None,
        });
        if let Some(since) = looks_healthy.min() {
            let believed_at = since.plus(case.application.policy.confirm_for);
            return wait(
                Guard::PartialFailure,
                case.now,
                believed_at.min(deadline),
                "where the suspect looks healthy it has not been so for as long as a failure must hold",
            );
        }
    }
    passed(
        Guard::PartialFailure,
        format!(
            "it fails in {failing} of {} clusters and is healthy in none",
            clusters(case).count()
        ),
    )
}

/// How the suspect does in each cluster outside the incident.
fn elsewhere<'a>(
    case: &'a Case<'_>,
    line: &Line<'_>,
    draft: &Revert<'_>,
) -> Vec<(&'a ClusterName, Elsewhere)> {
    let others = clusters(case).filter(|cluster| !case.incident.targets.contains_key(*cluster));
    others
        .map(|cluster| {
            let how = status(case, cluster).map_or(Elsewhere::RollingOut, |status| {
                judge(case, line, draft, status)
            });
            (cluster, how)
        })
        .collect()
}

/// How the suspect answers where only metrics show how it fails: Kubernetes calls it healthy everywhere. None where that says
/// nothing against it.
fn answers(case: &Case<'_>, status: &TargetStatus, applied_at: Timestamp) -> Option<Elsewhere> {
    let failing = findings(case).map(|(_, finding)| &finding.symptom);
    let mut measured = failing.filter(|it| it.class.is_measured()).peekable();
    measured.peek()?;
    if measured.any(|it| status.troubles.contains_key(&it.workload.to_string())) {
        return Some(Elsewhere::Sick);
    }
    let cluster = case.fleet.clusters.get(&status.key.cluster);
    let interval = cluster.map_or(Seconds(60), |it| it.metrics.interval);
    let policy = &case.application.policy;
    let known_at = applied_at.plus(Seconds(2 * SCRAPES * interval.0 + policy.confirm_for.0));
    (status.signals.is_some() && case.now < known_at && case.now < case.rollout_deadline())
        .then_some(Elsewhere::RollingOut)
}

fn judge(case: &Case<'_>, line: &Line<'_>, draft: &Revert<'_>, status: &TargetStatus) -> Elsewhere {
    let behind = match status.is_held() {
        true => Elsewhere::Held,
        false => Elsewhere::RollingOut,
    };
    let Some(applied) = &status.applied else {
        return behind;
    };
    let runs_suspect = applied.tree == case.incident.suspect_tree
        || line
            .at(&applied.tree)
            .is_some_and(|point| point.inputs == draft.suspect_inputs);
    if !runs_suspect {
        return behind;
    }
    if let Some(how) = answers(case, status, applied.at) {
        return how;
    }
    let suspended = (status.health == Health::Suspended).then_some(status.health_since);
    if let Some(since) = status.is_well_since().or(suspended) {
        let since = since.max(applied.at);
        let believed_at = since.plus(case.application.policy.confirm_for);
        return match case.now < believed_at && case.now < case.rollout_deadline() {
            true => Elsewhere::HealthySince(since),
            false => Elsewhere::Healthy,
        };
    }
    match status.health {
        Health::Healthy
        | Health::Suspended
        | Health::Progressing
        | Health::Missing
        | Health::Unknown => Elsewhere::RollingOut,
        Health::Degraded => Elsewhere::Sick,
    }
}
