//! Maintains the roster of a cluster, and knows which application manages its nodes: the keeper.

use super::{Affected, ObservedCluster};
use regraft_detect::claims::kured_lock;
use regraft_detect::nodes::{Depth, News};
use regraft_model::apply::KindVersion;
use regraft_model::workload::DAEMON_SET;
use regraft_model::{ApplicationName, Object, ObjectKey};
use std::collections::BTreeSet;

impl ObservedCluster {
    /// Sets the keeper. The roster holds pods only while there is one.
    pub(crate) fn set_keeper(&mut self, keeper: Option<ApplicationName>) {
        let depth = keeper.as_ref().map_or(Depth::Nodes, |_| Depth::Pods);
        self.keeper = keeper;
        if self.census.roster.depth() == depth {
            return;
        }
        self.census.roster.set_depth(depth);
        let pods = self
            .live
            .keys()
            .filter(|key| depth == Depth::Pods && key.kind == "Pod");
        for key in Vec::from_iter(pods.cloned()) {
            self.census.roster.tell(None, self.live.get(&key));
            self.live.tidy();
        }
    }

    /// Updates the census. Call it before the change reaches `live`.
    pub(super) fn update_census(&mut self, key: &ObjectKey, now: Option<&Object>) -> Affected {
        match self.census.replace(self.live.get(key), now) {
            News::Nothing => Affected::nothing(),
            News::Pod => {
                self.pods_changed = true;
                Affected::nothing()
            }
            News::Node => self.keeper(),
            News::Outage => Affected::All,
        }
    }

    pub(super) fn keeper(&self) -> Affected {
        Affected::Applications(self.keeper.iter().cloned().collect())
    }

    /// Returns the keeper once after each pod change that matters to it.
    pub(crate) fn take_pod_change(&mut self) -> Option<&ApplicationName> {
        let changed = std::mem::take(&mut self.pods_changed);
        self.keeper.as_ref().filter(|_| changed)
    }

    /// Whether the watch of nodes is current (I7).
    pub(crate) fn sees_nodes(&self) -> bool {
        let kinds = BTreeSet::from([KindVersion::new("v1", "Node")]);
        self.cache_gap(&kinds).is_none()
    }

    /// The nodes for which Kured holds its lock.
    pub(crate) fn rebooting(&self) -> Vec<String> {
        self.foreign
            .last_known(DAEMON_SET.group, DAEMON_SET.kind, None)
            .flat_map(kured_lock)
            .collect()
    }
}
