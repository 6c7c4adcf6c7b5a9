//! A cluster's turn in a staged rollout.
//!
//! Guarantees: a cluster counts the unfinished clusters before it, whether they have started or not. So `maxUnavailable`
//! holds without a lock, also between members. The messages name partitions, not their progress: each new message is a
//! replicated report of every cluster that waits.

use crate::Rendered;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::{Hold, Partition};
use regraft_model::text::counted;
use regraft_model::{ClusterName, Fleet, Health, TargetKey, Timestamp, TreeId};
use std::collections::BTreeMap;

/// Most clusters of a partition that a message names.
const MAX_NAMED: usize = 3;

/// Why it is not the target's turn; none if it is.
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
        .position(|it| it.clusters.contains(&target.cluster))?;
    if let Some(stop) = stopped(fleet, statuses, target, tree) {
        return Some(stop);
    }
    let running = |cluster: &ClusterName| {
        let status = statuses.get(&TargetKey::new(&target.application, cluster));
        status.filter(|it| runs(it, tree) && it.troubles.is_empty())
    };
    for partition in &partitions[..own] {
        let since = counting(fleet, partition).map(|it| verified_since(running(it)?));
        let since: Option<Vec<Timestamp>> = since.collect();
        let message = match since.and_then(|all| all.into_iter().max()) {
            None => format!("{} must verify the commit first", named(partition)),
            Some(since) if now < since.plus(partition.pause) => {
                let until = since.plus(partition.pause).to_rfc3339();
                format!(
                    "the rollout pauses after {} until {until}",
                    named(partition)
                )
            }
            Some(_) => continue,
        };
        return Some((Hold::Turn, message));
    }
    let is_available = |it: &TargetStatus| it.is_well_since().or(verified_since(it)).is_some();
    let most = partitions[own].max_unavailable;
    let before = counting(fleet, &partitions[own]).take_while(|it| **it != target.cluster);
    let unavailable = before.filter(|it| !running(it).is_some_and(is_available));
    (unavailable.take(most).count() == most).then(|| {
        let message = format!(
            "earlier clusters of its partition go first, {} at a time",
            counted(most, "cluster")
        );
        (Hold::Turn, message)
    })
}

/// Whether a target is seen to run all of these inputs.
pub(super) fn runs(status: &TargetStatus, tree: &TreeId) -> bool {
    has_begun(status, tree)
        && status.unfinished.is_none()
        && !matches!(
            status.sync.state,
            SyncState::Unknown | SyncState::Unreachable
        )
}

fn has_begun(status: &TargetStatus, tree: &TreeId) -> bool {
    status.applied.as_ref().is_some_and(|it| it.tree == *tree)
}

/// Since when a target runs its inputs, if it has verified them.
fn verified_since(status: &TargetStatus) -> Option<Timestamp> {
    let verified = status
        .verified
        .as_ref()
        .filter(|_| status.verified == status.applied);
    verified.filter(|_| status.is_judged()).map(|it| it.at)
}

/// Stops at a cluster that fails with these inputs, or that got them and went out of sight before it verified them (I7).
fn stopped(
    fleet: &Fleet,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    target: &TargetKey,
    tree: &TreeId,
) -> Option<(Hold, String)> {
    let fails = |it: &TargetStatus| it.health == Health::Degraded || !it.findings.is_empty();
    let is_unseen = |it: &TargetStatus| !it.is_judged() && it.verified != it.applied;
    let first = TargetKey::new(&target.application, &ClusterName::default());
    let all = statuses.range(first..).map(|(_, status)| status);
    let found = all
        .take_while(|it| it.key.application == target.application)
        .filter(|it| (fails(it) || is_unseen(it)) && has_begun(it, tree))
        .find(|it| !is_suspended(fleet, &it.key.cluster))?;
    let cluster = &found.key.cluster;
    Some(match fails(found) {
        true => (
            Hold::Stopped,
            format!(
                "the commit fails in {cluster}; the rollout goes on when it recovers, or with the next commit"
            ),
        ),
        false => (
            Hold::Turn,
            format!("{cluster} has the commit, and its health is unknown"),
        ),
    })
}

/// The clusters that a partition waits for. It skips suspended ones, unless no other is left to try the commit.
fn counting<'a>(
    fleet: &'a Fleet,
    partition: &'a Partition,
) -> impl Iterator<Item = &'a ClusterName> {
    let are_all = partition.clusters.iter().all(|it| is_suspended(fleet, it));
    partition
        .clusters
        .iter()
        .filter(move |it| are_all || !is_suspended(fleet, it))
}

fn is_suspended(fleet: &Fleet, cluster: &ClusterName) -> bool {
    fleet.clusters.get(cluster).is_some_and(|it| it.suspend)
}

fn named(partition: &Partition) -> String {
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
