//! Nodes and storms (I10). A node outage is a storm. The victims of a single node do not count against that node's repair.

use crate::storm::{Storm, storm_without};
use regraft_model::finding::TargetStatus;
use regraft_model::node::OUTAGE;
use regraft_model::{
    ApplicationName, Cause, ClusterName, Finding, Incident, Policy, SignalClass, TargetKey,
    Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

/// The storm that keeps an incident from its repair.
#[must_use]
pub fn storm_against(
    incident: &Incident,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    policy: &Policy,
    now: Timestamp,
) -> Option<Storm> {
    let status =
        |cluster: &ClusterName| statuses.get(&TargetKey::new(&incident.application, cluster));
    let class = incident.class.signal();
    let cause = match class {
        Some(SignalClass::NodePressure | SignalClass::NodeNotReady | SignalClass::BadNode) => {
            Some(Cause::Node)
        }
        Some(SignalClass::NoCapacity) => Some(Cause::Capacity),
        _ => None,
    };
    let is_victim = |of: &TargetStatus, finding: &Finding| {
        let own = status(&of.key.cluster).zip(class);
        let notices = own.and_then(|(own_status, class)| own_status.signals_of(class));
        let blamed = notices
            .into_iter()
            .flatten()
            .flat_map(|notice| &notice.clues);
        let mut blamed = blamed.filter(|clue| Some(clue.cause) == cause && !clue.against);
        blamed.any(|blamed| {
            // A pod that only happens to run there is no victim.
            let clues = finding.clues.iter().filter(|_| !finding.outside.is_empty());
            let mut clues = clues.filter(|clue| !clue.against);
            clues.any(|clue| (clue.cause, &clue.subject) == (blamed.cause, &blamed.subject))
        })
    };
    // Guard Nodes considers an outage for each node, and an uncordon helps during one.
    let waits_for_outages = cause.is_none() && class != Some(SignalClass::OperationOver);
    let clusters = incident.targets.keys().chain(incident.signals.keys());
    let outage = clusters.filter(|_| waits_for_outages).find_map(|cluster| {
        let claim = status(cluster)?
            .claims
            .iter()
            .find(|claim| claim.by == OUTAGE)?;
        Some(Storm {
            reason: format!("{} in {cluster}", claim.evidence),
            clusters: BTreeSet::from([cluster.clone()]),
            failing: 0,
            total: 0,
        })
    });
    outage.or_else(|| {
        storm_without(statuses, policy, now, |status, finding| {
            cause.is_some() && is_victim(status, finding)
        })
    })
}

/// The same as [`storm_against`]: releases never count, so it does not matter which applications share a commit.
#[doc(hidden)]
#[must_use]
pub fn storm_for(
    incident: &Incident,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    policy: &Policy,
    now: Timestamp,
    _together: &BTreeSet<&ApplicationName>,
) -> Option<Storm> {
    storm_against(incident, statuses, policy, now)
}
