//! The leader gives every target to a living member, and evens the load out.

use crate::Engine;
use crate::effect::Effect;
use crate::intent::Intent;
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

impl Engine {
    pub(crate) fn spread_targets(&mut self, now: Timestamp, effects: &mut Vec<Effect>) {
        let alive = self.alive(now);
        if alive.is_empty() {
            return;
        }
        let wanted = self.wanted_targets();
        let grants = self.grants(now, &wanted, &alive);
        // Without a readable configuration nothing is known to be unwanted, and who leads for a moment only, maybe with
        // other repositories than the rest, takes nothing away.
        let may_revoke = self.has_settled(now) && self.knows_every_fleet();
        let assigned = self.view.assignments.keys();
        let revoked: Vec<_> = assigned
            .filter(|key| may_revoke && !wanted.contains(*key))
            .cloned()
            .collect();
        if !grants.is_empty() || !revoked.is_empty() {
            let command = Command::Assign {
                after: self.view.spread,
                grants,
                revoked,
            };
            self.propose(now, Intent::Assign, command, effects);
        }
    }

    fn grants(
        &self,
        now: Timestamp,
        wanted: &BTreeSet<TargetKey>,
        alive: &BTreeSet<MemberId>,
    ) -> Vec<(TargetKey, MemberId)> {
        let clusters: usize = self.fleets().map(|fleet| fleet.clusters.len()).sum();
        let by_cluster = clusters >= MANY_CLUSTERS * alive.len();
        let mut load: Load = alive.iter().map(|id| (*id, 0)).collect();
        let mut hosts: BTreeMap<&ClusterName, MemberId> = BTreeMap::new();
        let (mut housed, mut homeless) = (Vec::new(), Vec::new());
        for target in wanted {
            let assigned = self.view.assignments.get(target).map(|it| it.member);
            let Some(member) = assigned.filter(|it| alive.contains(it)) else {
                homeless.push(target);
                continue;
            };
            *load.entry(member).or_default() += 1;
            hosts.insert(&target.cluster, member);
            housed.push((target, member));
        }
        if homeless.is_empty() && self.has_settled(now) {
            return self.even_out(housed, &load, by_cluster);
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

    /// Half of what the busiest has more than the idlest: the next look evens out the rest.
    fn even_out(
        &self,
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
            member == most && self.view.open_incident(&target.application).is_none()
        });
        movable
            .take(count)
            .map(|(target, _)| (target.clone(), *least))
            .collect()
    }

    fn knows_every_fleet(&self) -> bool {
        let mut tracked = self.tracked.keys();
        tracked.all(|repository| self.read_head(repository).is_some())
    }

    /// What the head says, and what was recorded: a target that leaves Git stays with its member until the
    /// configuration without it is recorded, and from then on it is retiring.
    fn wanted_targets(&self) -> BTreeSet<TargetKey> {
        let recorded = self.view.configurations.values().map(|known| &known.fleet);
        let fleets = self.fleets().chain(recorded);
        let configured = fleets.flat_map(|fleet| fleet.applications.values());
        let configured = configured.map(|application| (application, &application.clusters));
        let retiring = self.view.retiring.values();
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
}
