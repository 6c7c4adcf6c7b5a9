//! Whether the requests that would make a release good fail above their baseline. The cause does not matter.

use crate::Target;
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Impact, ImpactStage, ServiceStatus};
use regraft_remedy::Graph;
use std::collections::BTreeSet;

/// A workload is judged by its own requests, or else by those of its callers. A route is judged by its backends, and a proxy by
/// the requests that it answers itself.
pub(super) fn are_failing(target: Target<'_>, status: &TargetStatus) -> bool {
    let own = &status.traffic.services;
    if own.iter().any(|service| fails(target, service)) {
        return true;
    }
    let cluster = || target.state.statuses_in(&target.key.cluster);
    let others = cluster().filter(|other| other.key != status.key);
    let failing: Vec<_> = others
        .flat_map(|other| &other.traffic.services)
        .filter(|service| fails(target, service))
        .collect();
    if failing.is_empty() {
        return false;
    }
    let graph = Graph::of(cluster());
    let workloads: BTreeSet<_> = own
        .iter()
        .map(|service| service.workload.qualified_name())
        .collect();
    let routes = status.traffic.routes.iter();
    let backends: BTreeSet<_> = routes
        .flat_map(|route| route.backends.values().flatten())
        .collect();
    failing.iter().any(|service| {
        let callees = graph.unmeasured_callees(&service.workload.qualified_name());
        let impact = service.impact.as_ref();
        callees.iter().any(|callee| workloads.contains(callee))
            || service
                .addresses
                .iter()
                .any(|address| backends.contains(&address))
            || impact
                .is_some_and(|impact| impact.is_unrouted && !impact.proxies.is_disjoint(&workloads))
    })
}

/// A status has only one impact for each service, and none for a few errors, so this also asks the metrics.
fn fails(target: Target<'_>, service: &ServiceStatus) -> bool {
    let goes_on =
        |impact: &Impact| impact.kind.fails_requests() && impact.stage != ImpactStage::Ending;
    let (workload, now, patience) = (&service.workload, target.now, target.patience());
    service.impact.as_ref().is_some_and(goes_on)
        || target.measured.is_some_and(|measured| {
            if measured.counters.has_counts() {
                measured
                    .counters
                    .fails_above_baseline(workload, now, patience)
            } else {
                let report = measured.monitor.impact(workload, now, patience);
                report.impacts.iter().any(goes_on)
            }
        })
}
