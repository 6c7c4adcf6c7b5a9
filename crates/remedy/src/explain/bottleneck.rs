//! Finds the callee behind a caller's need for pods. Requests pile up in front of a slow service, and clients retry those that
//! fail. That looks like load in each caller, but more pods there only add to the callee's work.
//!
//! Guarantees: the deepest failing service has no bottleneck, also in a cycle of calls. A bottleneck is part of an outage, so
//! regraft repairs it or pages.

use super::Outage;
use super::graph::Graph;
use regraft_model::finding::TargetStatus;
use regraft_model::impact::ImpactKind;
use regraft_model::{ClusterName, ObjectKey, Signal, TargetKey};
use std::collections::BTreeMap;

/// The slow or failing service that a workload calls, directly or through others; none unless it explains why a signal asks
/// for more pods.
#[must_use]
pub fn bottleneck(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    cluster: &ClusterName,
    signal: &Signal,
) -> Option<ObjectKey> {
    if signal.replicas == 0 || signal.class.is_routine() {
        return None;
    }
    let here = statuses.values();
    let graph = Graph::of(here.filter(|status| status.key.cluster == *cluster));
    let name = signal.workload.qualified_name();
    let caller = graph.nodes.get(&name)?.service;
    let callees = graph.reach(&name, |_| true);
    // A caller that is seen to answer fast does not wait for its callee.
    let may_wait_unseen = caller.impact.is_none() && !caller.watched.contains(&ImpactKind::Latency);
    let explains = |outage: &Outage| {
        let impact = &outage.origin.impact;
        let was_slow_first =
            impact.kind == ImpactKind::Latency && impact.since <= signal.since.plus(impact.lag);
        callees.contains_key(&outage.origin.workload.qualified_name())
            && outage.hurts_users()
            && (outage.has(&signal.workload) || (may_wait_unseen && was_slow_first))
    };
    let outage = graph.outages(cluster).into_iter().find(explains)?;
    Some(outage.origin.workload)
}
