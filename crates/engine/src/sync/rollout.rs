//! A cluster's turn in a staged rollout.
//!
//! Guarantees: a cluster counts the unfinished clusters before it, whether they have started or not. So `maxUnavailable`
//! holds without a lock, also between members. The messages name partitions, not their progress: each new message is a
//! replicated report of every cluster that waits.

use crate::Rendered;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::{Hold, Partition};
use regraft_model::sight::{BlindSpot, Sight};
use regraft_model::text::counted;
use regraft_model::{ClusterName, Fleet, Health, TargetKey, Timestamp, TreeId};
use std::collections::BTreeMap;

/// Most clusters of a partition that a message names.
const MAX_NAMED: usize = 3;

/// Why the target must wait for its turn; none if it may go ahead.
pub(super) fn turn(
    now: Timestamp,
    fleet: &Fleet,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    target: &TargetKey,
    rendered: &Rendered,
) -> Option<(Hold, String)> {
    let (partitions, tree) = (&rendered.application.order.partitions, &rendered.tree);
    let own = partitions
        .iter()
        .position(|partition| partition.clusters.contains(&target.cluster))?;
    if let Some(stop) = stopped(fleet, statuses, target, tree) {
        return Some(stop);
    }
    let running = |cluster: &ClusterName| {
        let status = statuses.get(&TargetKey::new(&target.application, cluster));
        status.filter(|status| runs(status, tree) && status.troubles.is_empty())
    };
    for partition in &partitions[..own] {
        // A pause gives failures time to show, so it needs sight as much as the verification does.
        let mut clusters = gating_clusters(fleet, partition);
        if let Some(hold) = clusters.find_map(|cluster| unseen(running(cluster)?)) {
            return Some(hold);
        }
        let since =
            gating_clusters(fleet, partition).map(|cluster| verified_since(running(cluster)?));
        let since: Option<Vec<Timestamp>> = since.collect();
        let message = match since.and_then(|all| all.into_iter().max()) {
            None => format!(
                "the commit must first be verified in {}",
                cluster_names(partition)
            ),
            Some(since) if now < since.plus(partition.pause) => {
                let until = since.plus(partition.pause).to_rfc3339();
                format!(
                    "the rollout pauses after {} until {until}",
                    cluster_names(partition)
                )
            }
            Some(_) => continue,
        };
        return Some((Hold::Turn, message));
    }
    let is_available =
        |status: &TargetStatus| status.is_well_since().or(verified_since(status)).is_some();
    let max_unavailable = partitions[own].max_unavailable;
    let before =
        gating_clusters(fleet, &partitions[own]).take_while(|cluster| **cluster != target.cluster);
    let unavailable = before.filter(|cluster| !running(cluster).is_some_and(is_available));
    (unavailable.take(max_unavailable).count() == max_unavailable).then(|| {
        let message = format!(
            "waiting for earlier clusters of its partition: the rollout updates {} at a time",
            counted(max_unavailable, "cluster")
        );
        (Hold::Turn, message)
    })
}

/// Whether a target is known to have applied all of these inputs.
pub(super) fn runs(status: &TargetStatus, tree: &TreeId) -> bool {
    has_begun(status, tree)
        && status.unfinished.is_none()
        && !matches!(
            status.sync.state,
            SyncState::Unknown | SyncState::Unreachable
        )
}

fn has_begun(status: &TargetStatus, tree: &TreeId) -> bool {
    status
        .applied
        .as_ref()
        .is_some_and(|applied| applied.tree == *tree)
}

/// Since when a target runs its inputs, if it has verified them.
fn verified_since(status: &TargetStatus) -> Option<Timestamp> {
    let verified = status
        .verified
        .as_ref()
        .filter(|_| status.verified == status.applied);
    verified
        .filter(|_| status.is_judged())
        .map(|verified| verified.at)
}

/// Stops at a cluster that fails with these inputs, or that applied them and became unknown before verifying them (I7).
fn stopped(
    fleet: &Fleet,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    target: &TargetKey,
    tree: &TreeId,
) -> Option<(Hold, String)> {
    let fails =
        |status: &TargetStatus| status.health == Health::Degraded || !status.findings.is_empty();
    let is_unknown = |status: &TargetStatus| {
        (!status.is_judged() || blind_spot(status).is_some()) && status.verified != status.applied
    };
    let first = TargetKey::new(&target.application, &ClusterName::default());
    let all = statuses.range(first..).map(|(_, status)| status);
    let found = all
        .take_while(|status| status.key.application == target.application)
        .filter(|status| (fails(status) || is_unknown(status)) && has_begun(status, tree))
        .find(|status| !is_suspended(fleet, &status.key.cluster))?;
    let cluster = &found.key.cluster;
    Some(if fails(found) {
        (
            Hold::Stopped,
            format!(
                "the commit is failing in {cluster}; the rollout continues when that cluster recovers, or with the next commit"
            ),
        )
    } else {
        unseen(found).unwrap_or_else(|| {
            (
                Hold::Turn,
                format!("{cluster} has the commit, and its health is unknown"),
            )
        })
    })
}

/// The hold for a cluster that has the commit, and a blind spot.
fn unseen(status: &TargetStatus) -> Option<(Hold, String)> {
    let (cluster, source) = (&status.key.cluster, blind_spot(status)?.source);
    let message = format!(
        "{cluster} has the commit, and its health is unknown, because regraft cannot see {}",
        source.noun()
    );
    Some((Hold::Turn, message))
}

fn blind_spot(status: &TargetStatus) -> Option<&BlindSpot> {
    match status.sight() {
        Sight::NotSeen(spot) => spot,
        Sight::Well(_) | Sight::Failing => None,
    }
}

/// The clusters that a partition waits for. It skips suspended ones, unless no other is left to try the commit.
fn gating_clusters<'a>(
    fleet: &'a Fleet,
    partition: &'a Partition,
) -> impl Iterator<Item = &'a ClusterName> {
    let all_suspended = partition
        .clusters
        .iter()
        .all(|cluster| is_suspended(fleet, cluster));
    partition
        .clusters
        .iter()
        .filter(move |cluster| all_suspended || !is_suspended(fleet, cluster))
}

fn is_suspended(fleet: &Fleet, cluster: &ClusterName) -> bool {
    fleet.clusters.get(cluster).is_some_and(|spec| spec.suspend)
}

fn cluster_names(partition: &Partition) -> String {
    let first = partition.clusters.iter().take(MAX_NAMED);
    let names = first
        .map(ClusterName::as_str)
        .collect::<Vec<_>>()
        .join(", ");
    match partition.clusters.len().saturating_sub(MAX_NAMED) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
