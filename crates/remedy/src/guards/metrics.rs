//! The guard Evidence for signals: are the metrics fresh, and does the signal still fire?

use super::evidence::{awaited_clusters, away, clusters, is_away, is_seen, sight, status};
use super::{passed, wait_or_refuse};
use crate::actions::counts::is_scaled_alone;
use crate::case::Case;
use crate::explain::findings;
use crate::reasons::{Pending, WaitReason};
use regraft_model::finding::AppliedInputs;
use regraft_model::{ClusterName, Guard, GuardResult, Issue, Signal, SignalClass};

const FRESH: &str = "regraft can see the clusters, and their metrics are fresh";

/// The firing signals of a class, with their clusters.
pub(crate) fn signals_of<'a>(
    case: &'a Case<'_>,
    class: SignalClass,
) -> impl Iterator<Item = (&'a ClusterName, &'a Signal)> {
    let by_cluster = clusters(case).filter_map(move |cluster| {
        let signals = status(case, cluster)?.signals_of(class)?;
        Some(signals.map(move |signal| (cluster, signal)))
    });
    by_cluster.flatten()
}

/// A cluster that runs an unverified release. Its revert may be the repair, and must stay possible.
fn unverified<'a>(case: &'a Case<'_>, class: SignalClass) -> Option<&'a ClusterName> {
    let is_of_route = matches!(
        class,
        SignalClass::FailingBackend | SignalClass::BackendRecovered
    );
    if !class.is_measured() && class != SignalClass::AutoscalerThrash && !is_of_route {
        // No release explains this signal, and its repair leaves the workloads' manifests alone.
        return None;
    }
    // A scale-up that does not fit into the cluster is never verified, so it must not block its own removal.
    let is_raise = |applied: &AppliedInputs| {
        let mut incidents = case.incidents.iter();
        class.is_over()
            && incidents.any(|incident| {
                incident.committed.as_ref() == Some(&applied.revision)
                    && incident
                        .plan
                        .as_ref()
                        .is_some_and(|plan| plan.action.scale().is_some())
            })
    };
    // A floor changes no manifest, so it deploys no commit that a cluster still waits for.
    let alone = scaled_alone(case, class);
    let mut concerned =
        clusters(case).filter(|cluster| alone.is_empty() || alone.contains(cluster));
    concerned.find(|cluster| {
        let applied =
            status(case, cluster).and_then(|status| Some((status, status.applied.as_ref()?)));
        let Some((status, applied)) = applied else {
            return true;
        };
        let is_verified = status
            .verified
            .as_ref()
            .is_some_and(|verified| verified.tree == applied.tree);
        // A failing backend keeps every release unverified, and its signal has ruled the release out.
        // Without Git there is no tip, and the action says that it cannot edit.
        let has_git = status
            .deployer
            .as_ref()
            .is_none_or(|deployer| deployer.repository.is_some());
        (has_git && alone.is_empty() && applied.tree != case.history.tip.id)
            || !(is_verified || is_raise(applied) || is_of_route)
    })
}

/// The clusters with this signal, if each gets only replicas of its own.
fn scaled_alone<'a>(case: &'a Case<'_>, class: SignalClass) -> Vec<&'a ClusterName> {
    let only_scales = class.is_routine() || class.issue() == Some(Issue::TrafficSurge);
    let alone = signals_of(case, class)
        .filter(|(cluster, signal)| only_scales && is_scaled_alone(case, cluster, signal));
    alone.map(|(cluster, _)| cluster).collect()
}

/// Waits if no commit explains a failure and more memory may fix it. The memory limit has its own incident.
pub(crate) fn memory_first(case: &Case<'_>) -> Option<Pending> {
    let failing = findings(case).map(|(_, finding)| &finding.symptom.workload);
    let failing: Vec<_> = failing.collect();
    let mut killed = signals_of(case, SignalClass::OutOfMemory);
    let (cluster, killed) = killed.find(|(_, signal)| failing.contains(&&signal.workload))?;
    let deadline = case.rollout_deadline();
    let reason = WaitReason::MemoryLimitFirst(cluster.clone(), killed.evidence.clone());
    (case.now < deadline).then(|| Pending::until(deadline, reason))
}

/// Holds a restart back while a release is not verified: its revert must stay possible.
pub(crate) fn restart_of_unverified(case: &Case<'_>) -> Option<GuardResult> {
    let cluster = unverified(case, SignalClass::Leak)?;
    let reason = format!("the newest release is not verified in {cluster} yet");
    Some(wait_or_refuse(case, case.rollout_deadline(), reason))
}

/// Waits until regraft sees a cluster of the incident, and refuses at the deadline.
pub(crate) fn clusters_reachable(case: &Case<'_>) -> GuardResult {
    match awaited_clusters(case) {
        Some(pending) => pending.guard_result(),
        None => passed(Guard::Evidence, sight(case)),
    }
}

/// Waits for missing metrics, and refuses at the deadline: regraft never acts on stale metrics.
pub(crate) fn metrics(case: &Case<'_>, class: SignalClass) -> GuardResult {
    let hidden = |cluster: &&ClusterName| {
        let status = status(case, cluster);
        // A cluster without the signal needs no metrics.
        let needs_metrics =
            class == SignalClass::SurgeOver || case.incident.signals.contains_key(*cluster);
        let is_silent = status.is_none_or(|status| status.signals_of(class).is_none());
        if class.is_measured() {
            !is_seen(status) || (needs_metrics && is_silent)
        } else {
            needs_metrics && !is_seen(status)
        }
    };
    // Only the removal of pods needs every cluster's word.
    let mut own = case.incident.signals.keys();
    let needs_all = class.is_over() || own.all(|cluster| is_away(case, cluster));
    let alone = scaled_alone(case, class);
    let hidden: Vec<&str> = clusters(case)
        .chain(away(case).filter(|_| needs_all))
        .filter(|cluster| alone.is_empty() || alone.contains(cluster))
        .filter(hidden)
        .map(ClusterName::as_str)
        .collect();
    let reason = match hidden.as_slice() {
        [] if class == SignalClass::Leak && crate::actions::leak::has_suspect(case) => {
            return passed(Guard::Evidence, FRESH);
        }
        [] if class.is_over() && crate::actions::scale::strongest(case, class).is_empty() => {
            "one of the clusters needs the extra pods again".to_owned()
        }
        [] if signals_of(case, class).next().is_some() => match unverified(case, class) {
            None => return passed(Guard::Evidence, FRESH),
            Some(cluster) if status(case, cluster).is_some_and(|status| status.is_held()) => {
                format!(
                    "a repair pushed now would also deploy an earlier commit to {cluster}, which is still waiting for a staged rollout, a dependency or a sync window"
                )
            }
            Some(cluster) => {
                format!("the newest release in {cluster} is not verified yet, and may be the cause")
            }
        },
        [] => "the metrics no longer show the symptom".to_owned(),
        names => format!(
            "the health or the load of {} is not known",
            names.join(", ")
        ),
    };
    let deadline = if class.is_ahead() {
        // Nothing is wrong yet, so there is time.
        case.incident.deadline
    } else {
        case.rollout_deadline()
    };
    wait_or_refuse(case, deadline, reason)
}
