//! The leader gives every target to a living member, and evens the load out.

use super::Sources;
use crate::{Intent, MemberState, Outbox};
use regraft_model::{ClusterName, MemberId, TargetKey, Timestamp};
use regraft_state::command::Command;
use std::collections::{BTreeMap, BTreeSet};

/// Most targets granted by one command, so that commands stay small.
const MAX_GRANTS: usize = 500;
/// From so many clusters for each member on, the targets of a cluster stay together: each member that works in a cluster
/// watches all of its pods. Fewer clusters would divide too unevenly.
const MANY_CLUSTERS: usize = 4;

/// The number of targets of each living member.
type Load = BTreeMap<MemberId, usize>;

pub(crate) fn spread_targets(
    state: &MemberState,
    sources: &Sources,
    now: Timestamp,
    out: &mut Outbox,
) {
    let alive = state.alive(now);
    if alive.is_empty() {
        return;
    }
    let wanted = wanted_targets(state, sources);
    let grants = grants(state, sources, now, &wanted, &alive);
    // Without a readable configuration nothing is known to be unwanted, and who leads for a moment only, maybe with
    // other repositories than the rest, takes nothing away.
    let may_revoke = state.has_settled(now) && knows_every_fleet(state, sources);
    let assigned = state.assignments.keys();
    let revoked: Vec<_> = assigned
        .filter(|key| may_revoke && !wanted.contains(*key))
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
    now: Timestamp,
    wanted: &BTreeSet<TargetKey>,
    alive: &BTreeSet<MemberId>,
) -> Vec<(TargetKey, MemberId)> {
    let clusters: usize = sources.fleets().map(|fleet| fleet.clusters.len()).sum();
    let by_cluster = clusters >= MANY_CLUSTERS * alive.len();
    let mut load: Load = alive.iter().map(|id| (*id, 0)).collect();
    let mut hosts: BTreeMap<&ClusterName, MemberId> = BTreeMap::new();
    let (mut housed, mut homeless) = (Vec::new(), Vec::new());
    for target in wanted {
        let assigned = state.assignments.get(target).map(|it| it.member);
        let Some(member) = assigned.filter(|it| alive.contains(it)) else {
            homeless.push(target);
            continue;
        };
        *load.entry(member).or_default() += 1;
        hosts.insert(&target.cluster, member);
        housed.push((target, member));
    }
    if homeless.is_empty() && state.has_settled(now) {
        return even_out(state, housed, &load, by_cluster);
    }
    if by_cluster {
        homeless.sort_by_key(|it| &it.cluster);
    }
    let share = wanted.len().div_ceil(alive.len());
    let grants = homeless.into_iter().take(MAX_GRANTS).filter_map(|target| {
        let host = hosts
            .get(&target.cluster)
            .filter(|it| by_cluster && load[it] < share);
        let member = *host.or_else(|| load.keys().min_by_key(|it| load[it]))?;
        *load.entry(member).or_default() += 1;
        hosts.insert(&target.cluster, member);
        Some((target.clone(), member))
    });
    grants.collect()
}

/// Half of what the busiest has more than the idlest: the next resync evens out the rest.
fn even_out(
    state: &MemberState,
    mut housed: Vec<(&TargetKey, MemberId)>,
    load: &Load,
    by_cluster: bool,
) -> Vec<(TargetKey, MemberId)> {
    let least = load.iter().min_by_key(|(_, count)| **count);
    let most = load.iter().max_by_key(|(_, count)| **count);
    let (Some((least, low)), Some((most, high))) = (least, most) else {
        return Vec::new();
    };
    let count = ((high - low) / 2).min(MAX_GRANTS);
    if by_cluster && count > 0 {
        housed.sort_by_key(|(it, _)| &it.cluster);
    }
    // What is under repair stays where it is.
    let movable = housed.into_iter().filter(|(target, member)| {
        member == most && state.open_incident(&target.application).is_none()
    });
    movable
        .take(count)
        .map(|(target, _)| (target.clone(), *least))
        .collect()
}

fn knows_every_fleet(state: &MemberState, sources: &Sources) -> bool {
    let mut tracked = sources.tracked.keys();
    tracked.all(|repository| sources.read_head(state, repository).is_some())
}

/// What the head says, and what was recorded: a target that leaves Git stays with its member until the
/// configuration without it is recorded, and from then on it is retiring.
fn wanted_targets(state: &MemberState, sources: &Sources) -> BTreeSet<TargetKey> {
    let recorded = state.configurations.values().map(|known| &known.fleet);
    let fleets = sources.fleets().chain(recorded);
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
