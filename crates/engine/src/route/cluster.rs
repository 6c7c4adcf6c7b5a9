//! Routes the events of clusters, and queues the targets that they affect.

use crate::cache::Affected;

use crate::{Engine, planted};
use regraft_model::apply::{ApplyOutcome, ClusterEvent, Written};
use regraft_model::{ClusterName, ObjectKey, TargetKey, Timestamp};
use std::collections::BTreeSet;

/// Changes within this time share one reconcile: those of pods for the keeper, and those of a target's objects during its apply.
const DEBOUNCE_MS: i64 = 1000;

impl Engine {
    pub(crate) fn cluster_event(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        event: ClusterEvent,
    ) {
        if self.out.queue.closed.contains(cluster) {
            return;
        }
        let Some(event) = planted::hide_lost_sight(&self.state, event) else {
            return;
        };
        let event = match event {
            ClusterEvent::Foreign(event) if regraft_alongside::Hub::takes(&event) => {
                return self.hub_event(cluster, *event);
            }
            event => event,
        };
        let lost = matches!(
            event,
            ClusterEvent::Lost { .. } | ClusterEvent::Ready { .. }
        );
        let inventories = matches!(event, ClusterEvent::Inventories(_));
        let (key, gone) = match &event {
            ClusterEvent::Seen(object) => (Some(object.key()), false),
            ClusterEvent::Gone { key, .. } => (Some(key.clone()), true),
            _ => (None, false),
        };
        let observed = self.cache.observed.entry(cluster.clone()).or_default();
        observed.census.set_time(now);
        let affected = observed.observe(event);
        if std::mem::take(&mut observed.deployed.has_changed) {
            (self.discovery.is_due, self.out.queue.resync_soon) = (true, true);
        }
        if lost && self.sources.alongside.hubs.contains(cluster) {
            self.out.queue.add_all(&self.state);
        }
        self.enqueue_keeper(now, cluster);
        if lost {
            self.interrupt_targets(now, cluster);
        }
        // Other kinds may have to be watched.
        let others = |affected: &Affected| matches!(affected, Affected::Applications(names) if !names.is_empty());
        self.out.queue.resync |= lost || (inventories && others(&affected));
        let affected = self.affected_targets(cluster, affected, key.as_ref());
        for target in affected {
            if let (Some(key), Some(parts)) = (&key, self.targets.get_mut(&target)) {
                if gone {
                    parts.sync.evict(key);
                }
                // Most likely the apply caused this event, and its result queues the target anyway.
                if parts.sync.rollout().is_applying {
                    let due = Timestamp(now.0 + DEBOUNCE_MS);
                    self.out.queue.add_at(&target, due);
                    continue;
                }
            }
            self.out.queue.targets.insert(target);
        }
    }

    /// The targets that an event affects, including those that declare its object.
    fn affected_targets(
        &self,
        cluster: &ClusterName,
        affected: Affected,
        object: Option<&ObjectKey>,
    ) -> BTreeSet<TargetKey> {
        let mut targets: BTreeSet<TargetKey> = match affected {
            Affected::Applications(names) => {
                let names = names.iter();
                names.map(|name| TargetKey::new(name, cluster)).collect()
            }
            Affected::All => self.state.my_targets_in(cluster).cloned().collect(),
        };
        let declaring = object
            .into_iter()
            .flat_map(|key| self.sources.rendered.declaring(key));
        targets.extend(declaring.map(|name| TargetKey::new(name, cluster)));
        targets
    }

    /// Discards what the targets of a cluster have observed so far, and requeues them (I7).
    pub(crate) fn interrupt_targets(&mut self, now: Timestamp, cluster: &ClusterName) {
        let targets = self.targets.iter_mut();
        for (key, parts) in targets.filter(|(target, _)| target.cluster == *cluster) {
            parts.interrupt(now);
            self.out.queue.reschedule(key, now);
        }
    }

    pub(super) fn applied(&mut self, now: Timestamp, outcome: ApplyOutcome) {
        let key = outcome.target.clone();
        let Some(parts) = self.targets.get_mut(&key) else {
            return;
        };
        for (object, written) in &outcome.objects {
            if *written == Written::Written
                && object.workload_kind().is_healed
                && !parts.sync.only_rescales(&object.key())
            {
                parts.assess.forget(&object.key());
            }
        }
        let observed = self.cache.observed.entry(key.cluster.clone()).or_default();
        parts
            .sync
            .applied(&self.sources, now, outcome, observed, &mut self.out);
        self.out.queue.targets.insert(key);
    }

    /// Queues the target that keeps the nodes of a cluster, if its pods have changed.
    pub(super) fn enqueue_keeper(&mut self, now: Timestamp, cluster: &ClusterName) {
        let keeper = self
            .cache
            .observed
            .get_mut(cluster)
            .and_then(|observed| observed.take_pod_change());
        if let Some(target) = keeper.map(|name| TargetKey::new(name, cluster)) {
            self.out
                .queue
                .add_at(&target, Timestamp(now.0 + DEBOUNCE_MS));
        }
    }
}
