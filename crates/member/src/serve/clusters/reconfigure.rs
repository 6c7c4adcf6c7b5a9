//! Takes over changed credentials while the member runs.

use super::{Clusters, Configured, Link, by_name, cut, locked, lost};
use regraft_config::ClusterAccess;
use regraft_model::id::ClusterName;

impl Clusters {
    /// Connects anew to each cluster whose credentials were added, changed or removed. The other connections go on.
    pub(in crate::serve) async fn reconfigure(&self, clusters: &[ClusterAccess]) {
        let new = by_name(clusters);
        if *self.configured.borrow() == new {
            return;
        }
        let old = self.configured.send_replace(new.clone());
        let names = |all: &Configured, keep: &dyn Fn(&ClusterAccess) -> bool| {
            let kept = all.values().filter(|access| keep(access));
            Vec::from_iter(kept.map(|access| access.name.as_str())).join(",")
        };
        tracing::info!(
            added = names(&new, &|access| !old.contains_key(&access.name)),
            changed = names(&new, &|access| old
                .get(&access.name)
                .is_some_and(|was| was != access)),
            removed = names(&old, &|access| !new.contains_key(&access.name)),
            "reloaded the clusters"
        );
        for name in self.disconnect_outdated(&old, &new) {
            // The engine must give up the work of the old connection before it hears from the new one.
            let reason = "its credentials have changed, so regraft is connecting again";
            self.engine.tell(lost(&name, reason.to_owned())).await;
            let refused = locked(&self.links)
                .get_mut(&name)
                .filter(|link| link.connection.is_none())
                .and_then(|link| self.open(&name, link));
            if let Some(event) = refused {
                self.engine.tell(event).await;
            }
        }
    }

    fn disconnect_outdated(&self, old: &Configured, new: &Configured) -> Vec<ClusterName> {
        let mut outdated = Vec::new();
        for (name, link) in locked(&self.links).iter_mut() {
            let credentials = ClusterName::from(link.credentials.as_str());
            let [before, after] =
                [old, new].map(|all| all.get(&credentials).map(|access| &access.way));
            if before != after {
                let unconnected = Link::new(link.credentials.clone(), link.kinds.clone());
                cut(Some(std::mem::replace(link, unconnected)));
                outdated.push(name.clone());
            }
        }
        outdated
    }
}
