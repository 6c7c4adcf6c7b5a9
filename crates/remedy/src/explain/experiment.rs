//! Other clusters are an experiment: does the origin fail exactly where a change arrived?
//!
//! Assumptions: workloads with the same kind, namespace and name are one service, in any cluster and application.

use super::odds::Odds;
use super::{Outage, began_together};
use regraft_model::Observation;
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{ObjectChange, ServiceStatus};
use regraft_model::{ClusterName, ObjectKey, TargetKey};
use std::collections::{BTreeMap, BTreeSet};

/// Most other clusters that weigh a suspect. Each failing cluster asks them, so without a limit the work grows with the square.
const MAX_PEERS: usize = 32;

/// The origins of outages, and the recent changes, in all clusters.
pub(super) struct Experiment<'a> {
    statuses: &'a BTreeMap<TargetKey, TargetStatus>,
    origins: BTreeMap<&'a ObjectKey, Vec<(&'a TargetStatus, &'a ServiceStatus)>>,
    /// Only those in clusters that have an origin.
    changes: BTreeMap<(&'a ClusterName, &'a ObjectKey), Vec<&'a ObjectChange>>,
}

/// Whether a change has reached another cluster.
#[derive(Clone, Copy)]
enum Exposure {
    Exposed,
    Unexposed,
    /// The object has not changed there lately. It may have got the same change days ago.
    NotLately,
}

impl<'a> Experiment<'a> {
    pub(super) fn of(
        statuses: &'a BTreeMap<TargetKey, TargetStatus>,
        wanted: &BTreeSet<&ObjectKey>,
    ) -> Self {
        let mut origins: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut clusters = BTreeSet::new();
        for status in statuses.values() {
            let services = status.traffic.services.iter();
            for service in services.filter(|service| wanted.contains(&service.workload)) {
                let places = origins.entry(&service.workload).or_default();
                places.push((status, service));
                clusters.insert(&status.key.cluster);
            }
        }
        let mut changes: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for status in statuses.values() {
            let cluster = &status.key.cluster;
            let recent = status.traffic.changes.iter();
            for change in recent.filter(|_| clusters.len() > 1 && clusters.contains(cluster)) {
                let of_object = changes.entry((cluster, &change.object)).or_default();
                of_object.push(change);
            }
        }
        Self {
            statuses,
            origins,
            changes,
        }
    }

    /// Scales the weight of a change by what the origin does in other clusters.
    pub(super) fn weigh(
        &self,
        odds: &mut Odds,
        (changed, change): (&TargetStatus, &ObjectChange),
        outage: &Outage,
    ) {
        use Exposure::{Exposed, NotLately, Unexposed};
        let origin = &outage.origin;
        let peers = self.origins.get(&origin.workload).into_iter().flatten();
        let peers = peers.filter(|(peer, service)| {
            peer.key.cluster != outage.cluster && service.watched.contains(&origin.impact.kind)
        });

        for (peer, service) in peers.take(MAX_PEERS) {
            let cluster = &peer.key.cluster;
            let impact = service.impact.as_ref();
            let impact = impact.filter(|impact| impact.kind == origin.impact.kind);
            let observation = match (self.exposure(peer, changed, change), impact) {
                (Some(Exposed), Some(_)) => Observation::FailsWith,
                (Some(Unexposed), None) => Observation::WellWithout,
                (Some(Unexposed), Some(impact)) if began_together(impact, &origin.impact) => {
                    Observation::FailsWithout
                }
                (Some(NotLately), Some(impact)) if began_together(impact, &origin.impact) => {
                    Observation::FailsUnchanged
                }
                // If an exposed cluster is well, the guard PartialFailure waits until it could have shown the fault.
                _ => continue,
            };
            odds.add_about(observation, cluster.as_str());
        }
    }

    /// None if another commit has changed the object there: it may have made the same change, as a promotion does.
    fn exposure(
        &self,
        peer: &TargetStatus,
        changed: &TargetStatus,
        change: &ObjectChange,
    ) -> Option<Exposure> {
        let cluster = &peer.key.cluster;
        let recent = self.changes.get(&(cluster, &change.object));
        let mut revisions = recent.into_iter().flatten().map(|other| &other.revision);
        if revisions.any(|revision| *revision == change.revision) {
            return Some(Exposure::Exposed);
        }
        let tree = |status: &TargetStatus| Some(status.applied.as_ref()?.tree.clone());
        let same_application = TargetKey::new(&changed.key.application, cluster);
        if let Some(there) = self.statuses.get(&same_application) {
            let is_same = tree(there) == tree(changed);
            return Some(if is_same {
                Exposure::Exposed
            } else {
                Exposure::Unexposed
            });
        }
        // A cluster with an overlay of its own has another application.
        let inputs = peer.verified_inputs.get(&change.object.to_string());
        let is_as_before = !change.before.is_empty()
            && inputs.is_some_and(|inputs| inputs.starts_with(&change.before));
        match recent {
            Some(_) => None,
            None if is_as_before => Some(Exposure::Unexposed),
            None => Some(Exposure::NotLately),
        }
    }
}
