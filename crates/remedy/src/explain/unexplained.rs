//! Joins the outages that have no suspect, and probably one cause which the graph does not show: DNS, a node, a shared database.
//!
//! Guarantees: a few outages in different namespaces stay apart, so each team gets its own page.

use super::{Failing, Outage, began_together};
use regraft_model::Observation::InCluster;
use regraft_model::impact::ImpactKind;

/// This many services that begin to fail together have one cause, if they share a namespace.
const MANY_IN_NAMESPACE: usize = 4;
/// This many services that begin to fail together in a cluster have one cause.
pub const MANY_IN_CLUSTER: usize = 10;

/// Joins the outages without a suspect that share a broken callee, or that are many: people need one page for them.
pub(super) fn merge(mut all: Vec<Outage>) -> Vec<Outage> {
    all.sort_by_key(|outage| outage.origin.impact.since);
    let unexplained = all.iter().filter(|outage| is_unexplained(outage));
    let unexplained = Vec::from_iter(unexplained.map(|outage| outage.origin.clone()));
    let unrelated = all.iter().filter(|outage| has_no_related_suspect(outage));
    let unrelated = Vec::from_iter(unrelated.map(|outage| outage.origin.clone()));
    let mut merged: Vec<Outage> = Vec::new();
    for mut outage in all {
        let is_together = |other: &&Failing| fail_together(other, &outage.origin);
        let beside = unexplained.iter().filter(is_together);
        let beside = beside.filter(|other| are_neighbours(other, &outage.origin));
        let is_cluster_wide = unrelated.iter().filter(is_together).count() >= MANY_IN_CLUSTER;
        outage.is_one_of_many = is_cluster_wide || beside.count() >= MANY_IN_NAMESPACE;
        let shares_cause = |first: &&mut Outage| {
            let are_many = outage.is_one_of_many
                && fail_together(&first.origin, &outage.origin)
                && (is_cluster_wide || are_neighbours(&first.origin, &outage.origin));
            is_unexplained(first)
                && is_unexplained(&outage)
                && (are_many || !first.broken_callees.is_disjoint(&outage.broken_callees))
        };
        match merged.iter_mut().find(shares_cause) {
            Some(first) => {
                first.joined.push(outage.origin.workload.qualified_name());
                first.unhealthy.extend(outage.unhealthy);
                first.victims.push(outage.origin);
                first.victims.extend(outage.victims);
            }
            None => merged.push(outage),
        }
    }
    merged
}

fn is_unexplained(outage: &Outage) -> bool {
    outage.prime_suspect().is_none()
}

/// The only recent change of a cluster is a suspect for each failure there, and explains none of them.
fn has_no_related_suspect(outage: &Outage) -> bool {
    let mut suspects = outage.possible_suspects();
    suspects.all(|suspect| suspect.odds.has(InCluster))
}

/// Requests that do not arrive have another cause than requests that fail.
fn fail_together(one: &Failing, other: &Failing) -> bool {
    let is_starved = |failing: &Failing| failing.impact.kind == ImpactKind::LostTraffic;
    began_together(&one.impact, &other.impact) && is_starved(one) == is_starved(other)
}

fn are_neighbours(one: &Failing, other: &Failing) -> bool {
    one.workload.namespace == other.workload.namespace
}
