//! The leader assigns every target to a live member that can work on it, preferably to one in its cluster, and balances the load.

use super::Sources;
use super::fitness::Fitness;
use crate::{Intent, MemberState, Outbox};
use regraft_model::{ClusterName, MemberId, TargetKey, Timestamp};
use regraft_state::command::Command;
use std::collections::{BTreeMap, BTreeSet};

/// Most targets granted by one command. With the longest names, it takes 400 KiB.
const MAX_GRANTS: usize = 2000;
/// Most targets that one command moves to even the load: their new member reconnects to their clusters.
const MAX_MOVES: usize = 500;
/// From this many clusters per member on, the targets of a cluster stay together: each member that works in a cluster
/// watches all of its pods. Fewer clusters would divide too unevenly.
const MANY_CLUSTERS: usize = 4;

/// The number of targets of each live member.
type Load = BTreeMap<MemberId, usize>;

/// Which targets without an open incident may move to even the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rebalancing {
    AnyTarget,
    /// None in a cluster where a failure is being confirmed, because a move would start `confirmFor` again. It holds once a member
    /// has been sick: that member may well recover at such a time.
    SparesFailures,
}

pub(super) fn assign_targets(
    state: &MemberState,
    sources: &Sources,
    fitness: &Fitness<'_>,
    rebalancing: Rebalancing,
    now: Timestamp,
    out: &mut Outbox,
) {
    if fitness.alive.is_empty() {
        return;
    }
    let desired = desired_targets(state, sources);
    let grants = grants(state, sources, fitness, rebalancing, now, &desired);
    // Revoking needs every configuration to be read, and a settled leader: a brief one may track other repositories than the
    // rest.
    let may_revoke = state.has_settled(now) && are_all_heads_read(state, sources);
    let assigned = state.assignments.keys();
    let revoked: Vec<_> = assigned
        .filter(|key| may_revoke && !desired.contains(*key))
        .cloned()
        .collect();
    if !grants.is_empty() || !revoked.is_empty() {
        let command = Command::Assign {
            after: state.spread,
            grants,
            revoked,
        };
        out.propose(now, Intent::Assign, command);
    }
}

fn grants(
    state: &MemberState,
    sources: &Sources,
    fitness: &Fitness<'_>,
    rebalancing: Rebalancing,
    now: Timestamp,
    desired: &BTreeSet<TargetKey>,
) -> Vec<(TargetKey, MemberId)> {
    let alive = &fitness.alive;
    let clusters: usize = sources.fleets().map(|fleet| fleet.clusters.len()).sum();
    let by_cluster = clusters >= MANY_CLUSTERS * alive.len();
    let mut load: Load = alive.iter().map(|id| (*id, 0)).collect();
    let mut hosts: BTreeMap<&ClusterName, MemberId> = BTreeMap::new();
    let (mut assigned, mut unassigned) = (Vec::new(), Vec::new());
    for target in desired {
        let owner = state
            .assignments
            .get(target)
            .map(|assignment| assignment.member);
        let stays =
            |member: &MemberId| alive.contains(member) && !fitness.must_leave(target, *member);
        let Some(member) = owner.filter(stays) else {
            unassigned.push(target);
            continue;
        };
        *load.entry(member).or_default() += 1;
        hosts.insert(&target.cluster, member);
        assigned.push((target, member));
    }
    if unassigned.is_empty() && state.has_settled(now) {
        let spared: BTreeSet<ClusterName> = match rebalancing {
            Rebalancing::AnyTarget => BTreeSet::new(),
            Rebalancing::SparesFailures => {
                let all = assigned.iter();
                let confirming = all.filter(|(key, by)| fitness.is_confirming_failure(key, *by));
                confirming.map(|(key, _)| key.cluster.clone()).collect()
            }
        };
        let may_move = |target: &TargetKey, to: MemberId| {
            state.open_incident(&target.application).is_none()
                && !spared.contains(&target.cluster)
                && fitness.is_fit_for(to, target)
        };
        let moves = to_own_clusters(&assigned, fitness, &load, may_move);
        if !moves.is_empty() {
            return moves;
        }
        // A target does not leave its own cluster to even the load.
        let stays = |target: &TargetKey, to: MemberId| {
            let owner = state.assignments.get(target).map(|it| it.member);
            owner.is_some_and(|owner| fitness.runs_beside(owner, target))
                && !fitness.runs_beside(to, target)
        };
        return rebalance(assigned, &load, by_cluster, |target, to| {
            !stays(target, to) && may_move(target, to)
        });
    }
    if by_cluster {
        unassigned.sort_by_key(|target| &target.cluster);
    }
    let share = desired.len().div_ceil(alive.len());
    let grants = unassigned
        .into_iter()
        .take(MAX_GRANTS)
        .filter_map(|target| {
            let fittest = fitness.fittest_for(target);
            let host = hosts.get(&target.cluster).copied();
            let host =
                host.filter(|host| by_cluster && fittest.contains(host) && load[host] < share);
            let idlest = || fittest.iter().copied().min_by_key(|member| load[member]);
            let member = host.or_else(idlest)?;
            *load.entry(member).or_default() += 1;
            hosts.insert(&target.cluster, member);
            Some((target.clone(), member))
        });
    grants.collect()
}

/// Gives targets to a member that runs in their cluster, as when that member has come back.
fn to_own_clusters(
    assigned: &[(&TargetKey, MemberId)],
    fitness: &Fitness<'_>,
    load: &Load,
    may_move: impl Fn(&TargetKey, MemberId) -> bool,
) -> Vec<(TargetKey, MemberId)> {
    let away = assigned
        .iter()
        .filter(|(target, member)| !fitness.runs_beside(*member, target));
    let moves = away.filter_map(|(target, _)| {
        let near = load
            .iter()
            .filter(|(to, _)| fitness.runs_beside(**to, target) && may_move(target, **to));
        let (to, _) = near.min_by_key(|(_, count)| **count)?;
        Some(((*target).clone(), *to))
    });
    moves.take(MAX_MOVES).collect()
}

/// Moves half the difference from the busiest member to the idlest one that can take any of it. The next resync goes on from there.
fn rebalance(
    mut assigned: Vec<(&TargetKey, MemberId)>,
    load: &Load,
    by_cluster: bool,
    may_move: impl Fn(&TargetKey, MemberId) -> bool,
) -> Vec<(TargetKey, MemberId)> {
    let Some((&busiest, &high)) = load.iter().max_by_key(|(_, count)| **count) else {
        return Vec::new();
    };
    let mut idler = Vec::from_iter(load.iter().filter(|(_, count)| high - **count > 1));
    idler.sort_by_key(|(_, count)| **count);
    assigned.retain(|(_, member)| *member == busiest);
    if by_cluster && !idler.is_empty() {
        assigned.sort_by_key(|(target, _)| &target.cluster);
    }
    for (&to, &low) in idler {
        let targets = assigned.iter().map(|(target, _)| *target);
        let movable = targets.filter(|target| may_move(target, to));
        let moved = movable.take(((high - low) / 2).min(MAX_MOVES));
        let moves = Vec::from_iter(moved.map(|target| (target.clone(), to)));
        if !moves.is_empty() {
            return moves;
        }
    }
    Vec::new()
}

fn are_all_heads_read(state: &MemberState, sources: &Sources) -> bool {
    sources
        .configured()
        .all(|repository| sources.read_head(state, repository).is_some())
}

/// The targets at the head and in the recorded configuration. A target that leaves Git stays assigned until the
/// configuration without it is recorded; then it is retiring.
fn desired_targets(state: &MemberState, sources: &Sources) -> BTreeSet<TargetKey> {
    let fleets = sources.fleets().chain(state.fleets());
    let configured = fleets.flat_map(|fleet| fleet.applications.values());
    let configured = configured.map(|application| (application, &application.clusters));
    let retiring = state.retiring.values();
    let retiring = retiring.map(|retiring| (&retiring.application, &retiring.clusters));
    configured
        .chain(retiring)
        .flat_map(|(application, clusters)| {
            clusters
                .iter()
                .map(|cluster| TargetKey::new(&application.name, cluster))
        })
        .collect()
}
