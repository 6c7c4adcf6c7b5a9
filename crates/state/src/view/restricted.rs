//! The part of the state that one team may see.
//!
//! Guarantees: the pattern names every field of the view, so a new table does not compile until somebody has decided about it.

use super::View;
use crate::record::Subject;
use regraft_model::Fleet;
use regraft_model::config::Application;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use std::collections::BTreeSet;

impl View {
    /// Every application of a name, also one that has left Git. Two repositories can claim the same name.
    pub fn namesakes<'a>(
        &'a self,
        name: &'a ApplicationName,
    ) -> impl Iterator<Item = &'a Application> {
        let configured = self
            .fleets()
            .filter_map(|fleet| fleet.applications.get(name));
        configured.chain(self.retiring.get(name).map(|left| &left.application))
    }

    /// Keeps the targets that `sees` accepts, and all that belongs to them. Another team's name cannot be borrowed.
    pub fn restrict(&mut self, sees: impl Fn(&Application, &ClusterName) -> bool) {
        let configured = self.fleets().flat_map(|fleet| fleet.applications.values());
        let foreign = configured.filter(|application| {
            !application
                .clusters
                .iter()
                .any(|cluster| sees(application, cluster))
        });
        let foreign = BTreeSet::from_iter(foreign.map(|application| application.name.clone()));
        let Self {
            installation: _,
            spread: _,
            format: _,
            heads,
            configurations,
            clusters,
            abilities,
            assignments,
            statuses,
            incidents,
            locks,
            bad_versions,
            lost_remotes,
            retired_sources,
            vetoes,
            closed,
            suspensions,
            confirmations,
            retiring,
            syncs,
            staged,
            discovered,
            is_restricted,
            is_stale: _,
        } = self;
        *is_restricted = true;
        staged.clear();
        // They name the clusters and the repositories of all teams.
        abilities.clear();
        let (mut targets, mut repositories) = (BTreeSet::new(), BTreeSet::new());
        let mut keeps = |application: &mut Application| {
            let mut seen = std::mem::take(&mut application.clusters);
            seen.retain(|cluster| {
                sees(application, cluster) && !foreign.contains(&application.name)
            });
            targets.extend(
                seen.iter()
                    .map(|cluster| TargetKey::new(&application.name, cluster)),
            );
            repositories.extend(seen.first().map(|_| application.repository.clone()));
            application.clusters = seen;
            !application.clusters.is_empty()
        };
        retiring.retain(|_, left| keeps(&mut left.application));
        let recorded = configurations
            .values_mut()
            .map(|recorded| &mut recorded.fleet);
        for fleet in recorded.chain([discovered]) {
            restrict_fleet(fleet, &mut keeps);
        }
        let names = BTreeSet::from_iter(targets.iter().map(|target| &target.application));
        let places = BTreeSet::from_iter(targets.iter().map(|target| &target.cluster));
        lost_remotes.retain(|name, _| repositories.contains(name));
        retired_sources.clear();
        heads.retain(|name, _| repositories.contains(name));
        configurations.retain(|name, _| repositories.contains(name));
        clusters.retain(|name, _| places.contains(name));
        assignments.retain(|target, _| targets.contains(target));
        statuses.retain(|target, _| targets.contains(target));
        confirmations.retain(|target, _| targets.contains(target));
        incidents.retain(|_, incident| {
            let is_seen = |cluster: &ClusterName| {
                targets.contains(&TargetKey::new(&incident.application, cluster))
            };
            incident.targets.retain(|cluster, _| is_seen(cluster));
            incident.signals.retain(|cluster, _| is_seen(cluster));
            !incident.targets.is_empty()
                || !incident.signals.is_empty()
                || incident
                    .other_applications()
                    .any(|name| names.contains(name))
        });
        locks.retain(|incident, _| incidents.contains_key(incident));
        // A team learns that a version of its own images failed, but not where.
        let releases = statuses
            .values()
            .filter_map(|status| status.release.as_ref());
        let used = BTreeSet::from_iter(
            releases
                .flat_map(|release| &release.versions)
                .map(|version| (version.artifact, &version.name)),
        );
        bad_versions.retain(|version, mark| {
            mark.origin.take_if(|origin| {
                !targets.contains(&TargetKey::new(&origin.application, &origin.cluster))
            });
            mark.origin.is_some() || used.contains(&(version.artifact, &version.name))
        });
        vetoes.retain(|_, veto| names.contains(&veto.application));
        closed.retain(|(name, _), _| names.contains(name));
        syncs.retain(|name, _| names.contains(name));
        suspensions.retain(|subject, _| match subject {
            Subject::All => true,
            Subject::Application(name) => names.contains(name),
            Subject::Repository(name) => repositories.contains(name),
        });
    }
}

fn restrict_fleet(fleet: &mut Fleet, mut keeps: impl FnMut(&mut Application) -> bool) {
    let Fleet {
        mut applications,
        mut clusters,
        mut operations,
        ..
    } = std::mem::take(fleet);
    applications.retain(|_, application| keeps(application));
    clusters.retain(|name, _| {
        applications
            .values()
            .any(|application| application.clusters.contains(name))
    });
    operations.retain(|_, operation| applications.contains_key(&operation.application));
    *fleet = Fleet {
        clusters,
        applications,
        operations,
        ..Fleet::default()
    };
}
