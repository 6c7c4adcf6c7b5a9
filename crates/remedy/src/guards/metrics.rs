//! Is what metrics say fresh, and does it still hold?

use super::evidence::{clusters, is_seen, status};
use super::{passed, refused, wait};
use crate::blame::findings;
use crate::case::Case;
use regraft_model::finding::AppliedInputs;
use regraft_model::{ClusterName, Guard, GuardResult, Signal, SignalClass};

/// The signals of a class that hold now, with their clusters.
pub(crate) fn signals_of<'a>(
    case: &'a Case<'_>,
    class: SignalClass,
) -> impl Iterator<Item = (&'a ClusterName, &'a Signal)> {
    let told = clusters(case).filter_map(move |cluster| {
        let signals = status(case, cluster)?.signals_of(class)?;
        Some(signals.map(move |signal| (cluster, signal)))
    });
    told.flatten()
}

/// A cluster in which something newer runs than what was verified: a revert may be the answer, and must stay possible.
fn unverified<'a>(case: &Case<'a>, class: SignalClass) -> Option<&'a ClusterName> {
    if !class.is_measured() && class != SignalClass::AutoscalerThrash {
        // No release explains it, and its answer leaves the workloads' manifests alone.
        return None;
    }
    // Pods of ours that do not fit into the cluster are never verified: taking them back is what helps.
    let is_raise = |applied: &AppliedInputs| {
        let mut incidents = case.incidents.iter();
        class.is_over()
            && incidents.any(|it| {
                it.committed.as_ref() == Some(&applied.revision)
                    && it
                        .plan
                        .as_ref()
                        .is_some_and(|plan| plan.action.scale().is_some())
            })
    };
    clusters(case).find(|cluster| {
        let applied = status(case, cluster).and_then(|it| Some((it, it.applied.as_ref()?)));
        let Some((status, applied)) = applied else {
            return true;
        };
        let is_verified = status
            .verified
            .as_ref()
            .is_some_and(|it| it.tree == applied.tree);
        applied.tree != case.history.tip.id || !(is_verified || is_raise(applied))
    })
}

/// What to wait for where no commit made a workload fail, and more memory may help it: that has an incident of its own.
pub(crate) fn memory_first(case: &Case<'_>) -> Option<GuardResult> {
    let failing = findings(case).map(|(_, finding)| &finding.symptom.workload);
    let failing: Vec<_> = failing.collect();
    let mut killed = signals_of(case, SignalClass::OutOfMemory);
    let (cluster, killed) = killed.find(|(_, signal)| failing.contains(&&signal.workload))?;
    let deadline = case.rollout_deadline();
    let reason = format!("{cluster}: {}: it gets more first", killed.evidence);
    (case.now < deadline).then(|| wait(Guard::Evidence, case.now, deadline, reason))
}

/// Holds a restart back while a release is not verified: its revert must stay possible.
pub(crate) fn restart_of_unverified(case: &Case<'_>) -> Option<GuardResult> {
    let cluster = unverified(case, SignalClass::Leak)?;
    let reason = format!("the newest release is not verified in {cluster} yet");
    Some(match case.now < case.rollout_deadline() {
        true => wait(Guard::Evidence, case.now, case.rollout_deadline(), reason),
        false => refused(Guard::Evidence, reason),
    })
}

/// Waits for clusters that cannot be seen, and refuses when they stay away.
pub(crate) fn sight(case: &Case<'_>) -> GuardResult {
    let Some(cluster) = clusters(case).find(|it| !is_seen(status(case, it))) else {
        return passed(Guard::Evidence, "the clusters are seen");
    };
    let (reason, deadline) = (
        format!("regraft cannot see {cluster}"),
        case.rollout_deadline(),
    );
    match case.now < deadline {
        true => wait(Guard::Evidence, case.now, deadline, reason),
        false => refused(Guard::Evidence, reason),
    }
}

/// Waits for clusters and metrics that cannot be seen, and refuses when they stay away: nobody scales by what was.
pub(crate) fn metrics(case: &Case<'_>, class: SignalClass) -> GuardResult {
    let hidden = |cluster: &&ClusterName| {
        let status = status(case, cluster);
        // Where a surge does not show, no metrics are needed.
        let needs_metrics =
            class == SignalClass::SurgeOver || case.incident.signals.contains_key(*cluster);
        let is_silent = status.is_none_or(|it| it.signals_of(class).is_none());
        match class.is_measured() {
            true => !is_seen(status) || (needs_metrics && is_silent),
            false => needs_metrics && !is_seen(status),
        }
    };
    let hidden: Vec<&str> = clusters(case)
        .filter(hidden)
        .map(ClusterName::as_str)
        .collect();
    let reason = match hidden.as_slice() {
        [] if class == SignalClass::Leak && crate::actions::leak::has_suspect(case) => {
            return passed(
                Guard::Evidence,
                "the clusters are seen, and their metrics are new",
            );
        }
        [] if signals_of(case, class).next().is_some() => match unverified(case, class) {
            None => {
                let message = "the clusters are seen, and their metrics are new";
                return passed(Guard::Evidence, message);
            }
            Some(cluster) if status(case, cluster).is_some_and(|it| it.is_held()) => format!(
                "a rollout, a dependency or a window holds a commit back from {cluster}, and a repair would bring it there"
            ),
            Some(cluster) => format!(
                "what was rolled out last in {cluster} is not verified yet, and may be what costs so much"
            ),
        },
        [] => "its metrics do not show it any more".to_owned(),
        names => format!("how {} does, or its load, is not known", names.join(", ")),
    };
    let deadline = match class.is_ahead() {
        // Nothing is wrong yet, so there is time.
        true => case.incident.deadline,
        false => case.rollout_deadline(),
    };
    match case.now < deadline {
        true => wait(Guard::Evidence, case.now, deadline, reason),
        false => refused(Guard::Evidence, reason),
    }
}
