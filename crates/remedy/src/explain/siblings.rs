//! Joins services that begin to fail together, and share a callee. A database may refuse its callers, and show nothing itself.
//!
//! Guarantees: a service whose own release came at its onset stays apart.

use super::graph::Graph;
use super::{Outage, findings, outages_in};
use crate::case::Case;
use crate::reasons::PageReason;
use regraft_model::Observation::{BeforeNewPods, ServedWell};
use regraft_model::Seconds;
use regraft_model::impact::ImpactKind;
use std::cmp::Reverse;

/// Callers notice the same fault within this time of each other.
pub(super) const TOGETHER: Seconds = Seconds(45);
/// Pods retry, and probes fail several times, before a crash loop begins.
const CRASHES_WITHIN: Seconds = Seconds(120);
/// A pod without a probe is ready for a moment before it crashes.
const START: Seconds = Seconds(10);

/// The outages have their suspects already.
pub(super) fn merge(mut all: Vec<Outage>, graph: &Graph<'_>) -> Vec<Outage> {
    all.sort_by_key(|outage| {
        Reverse(
            outage
                .onset()
                .has_dated_errors()
                .then(|| outage.prime_suspect().is_some()),
        )
    });
    let mut merged: Vec<Outage> = Vec::new();
    for mut outage in all {
        if let Some(first) = merged
            .iter_mut()
            .find(|first| explains(first, &outage, graph))
        {
            first.joined.push(outage.origin.workload.qualified_name());
            first.siblings.insert(outage.origin.workload.clone());
            first.victims.push(outage.origin);
            first.victims.extend(outage.victims);
        } else {
            add_workers(&mut outage, graph);
            merged.push(outage);
        }
    }
    merged
}

fn explains(first: &Outage, other: &Outage, graph: &Graph<'_>) -> bool {
    let (onset, since) = (first.onset(), other.onset().since);
    let has_own_release = || {
        let node = graph.nodes.get(&other.origin.workload.qualified_name());
        let mut changes = node
            .iter()
            .flat_map(|node| node.status.traffic.unverified());
        changes.any(|change| {
            change.at <= since
                && change.in_effect.is_none_or(|effect| {
                    Some(effect.until) >= onset.not_before || since <= effect.until.plus(START)
                })
        })
    };
    let delay = if other.origin.impact.kind == ImpactKind::Pods {
        CRASHES_WITHIN
    } else {
        TOGETHER
    };
    onset.has_dated_errors()
        && first.origin.workload.namespace == other.origin.workload.namespace
        && since <= onset.since.plus(delay)
        && onset.since <= since.plus(TOGETHER)
        && !first.callees.is_disjoint(&other.callees)
        && other
            .possible_suspects()
            .all(|suspect| suspect.odds.has(ServedWell) || suspect.odds.has(BeforeNewPods))
        && !has_own_release()
}

/// The failing pods of a queue's worker say more than the queue's length.
fn add_workers(outage: &mut Outage, graph: &Graph<'_>) {
    if outage.origin.impact.kind != ImpactKind::StalledWork {
        return;
    }
    let queue = outage.origin.workload.qualified_name();
    for (name, node) in &graph.nodes {
        if node.has_unhealthy_pods() && graph.callees(name).contains(&queue) {
            outage.unhealthy.insert(node.service.workload.clone());
            outage.siblings.insert(node.service.workload.clone());
        }
    }
}

/// Why no commit of its own is to blame for the failing pods of an incident.
pub(super) fn fails_with_sibling(case: &Case<'_>) -> Option<PageReason> {
    let clusters = case.incident.targets.keys().collect();
    let all = outages_in(&clusters, case.statuses, case.incidents.iter().copied());
    let shared = findings(case).map(|(cluster, finding)| {
        all.iter().find(|outage| {
            outage.cluster == *cluster
                && outage.onset().has_dated_errors()
                && outage.siblings.contains(&finding.symptom.workload)
        })
    });
    let outage = shared.collect::<Option<Vec<_>>>()?.pop()?;
    Some(PageReason::NoCommitToBlame(outage.describe()))
}
