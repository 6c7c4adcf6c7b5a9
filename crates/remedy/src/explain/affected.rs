//! The services whose requests fail with some workloads: those workloads themselves, and the callers that they break.

use super::{Failing, Graph};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage};
use regraft_model::{ClusterName, ObjectKey, TargetKey};
use std::collections::BTreeMap;

/// Whether an impact shows that requests to its own service fail now.
pub(crate) fn has_current_errors(impact: &Impact) -> bool {
    impact.kind == ImpactKind::Errors && impact.stage != ImpactStage::Ending && !impact.is_shared
}

/// The affected services of a cluster. One may be listed twice.
pub(crate) fn affected_by(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    cluster: &ClusterName,
    workloads: &[&ObjectKey],
) -> Vec<Failing> {
    let targets = || {
        let all = statuses.values();
        all.filter(move |status| status.key.cluster == *cluster)
    };
    let services = targets().flat_map(|status| &status.traffic.services);
    let mut impacts = services.filter_map(|service| service.impact.as_ref());
    if !impacts.any(has_current_errors) {
        return Vec::new();
    }
    let mut affected = Vec::new();
    for outage in Graph::of(targets()).outages(cluster) {
        let is_cause = workloads.iter().any(|workload| {
            outage.origin.workload == **workload
                || outage.broken_callees.contains(&workload.qualified_name())
        });
        let failing = outage.failing().filter(|failing| {
            has_current_errors(&failing.impact)
                && (is_cause || workloads.contains(&&failing.workload))
        });
        affected.extend(failing.cloned());
    }
    affected
}
