//! Keeps the roster of a cluster, and knows which application looks after its nodes.

use super::{Affected, ObservedCluster};
use regraft_detect::claims::kured_lock;
use regraft_detect::nodes::{Depth, News};
use regraft_model::apply::KindVersion;
use regraft_model::workload::DAEMON_SET;
use regraft_model::{ApplicationName, Object, ObjectKey};
use std::collections::BTreeSet;

impl ObservedCluster {
    /// Names the application that looks after the nodes. The roster holds pods only while there is one.
    pub(crate) fn keep_nodes_for(&mut self, keeper: Option<ApplicationName>) {
        let depth = keeper.as_ref().map_or(Depth::Nodes, |_| Depth::Pods);
        self.keeper = keeper;
        if self.census.roster.depth() == depth {
            return;
        }
        self.census.roster.set_depth(depth);
        let pods = self
            .live
            .keys()
            .filter(|it| depth == Depth::Pods && it.kind == "Pod");
        for key in Vec::from_iter(pods.cloned()) {
            self.census.roster.tell(None, self.live.get(&key));
            self.live.tidy();
        }
    }

    /// Tells the census of a change that `live` does not have yet.
    pub(super) fn update_census(&mut self, key: &ObjectKey, now: Option<&Object>) -> Affected {
        match self.census.replace(self.live.get(key), now) {
            News::Nothing => Affected::nothing(),
            News::Pod => {
                self.has_pod_news = true;
                Affected::nothing()
            }
            News::Node => self.keeper(),
            News::Outage => Affected::All,
        }
    }

    pub(super) fn keeper(&self) -> Affected {
        Affected::Applications(self.keeper.iter().cloned().collect())
    }

    /// The application that looks after the nodes, once after each change of a pod that matters to it.
    pub(crate) fn take_pod_news(&mut self) -> Option<&ApplicationName> {
        let has_news = std::mem::take(&mut self.has_pod_news);
        self.keeper.as_ref().filter(|_| has_news)
    }

    /// Whether all nodes are known as they are now (I7).
    pub(crate) fn sees_nodes(&self) -> bool {
        let kinds = BTreeSet::from([KindVersion::new("v1", "Node")]);
        self.hidden(&kinds).is_none()
    }

    /// The nodes for which Kured holds its lock.
    pub(crate) fn rebooting(&self) -> Vec<String> {
        self.foreign
            .last_known(DAEMON_SET.group, DAEMON_SET.kind, None)
            .flat_map(kured_lock)
            .collect()
    }
}
