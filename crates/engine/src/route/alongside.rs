//! Routes the events of hubs, and carries the results of discovery and followers to the other parts.

use crate::Engine;
use crate::alongside::Followed;
use crate::deployed::SyncResult;
use crate::reconcile::TargetParts;
use regraft_model::apply::ClusterEvent;
use regraft_model::{ClusterName, SyncReason, TargetKey, Timestamp};

impl Engine {
    /// Lets the engine look for the applications of Flux and Argo CD. Call it before the first event.
    pub fn enable_alongside(&mut self, settings: regraft_alongside::Settings) {
        self.sources.alongside = settings;
    }

    /// The charts and the pinned repositories that each of these applications names.
    #[must_use]
    pub fn downloads(&self) -> Vec<regraft_model::sources::Source> {
        let of_each = self
            .state
            .discovered
            .applications
            .values()
            .filter_map(|application| {
                let deployer = application.deployer.as_ref()?;
                let hub = self.cache.observed.get(&deployer.cluster)?.listed_hub()?;
                Some(hub.downloads(hub.unit(&deployer.object)?))
            });
        of_each.flatten().collect()
    }

    pub(super) fn hub_event(&mut self, cluster: &ClusterName, event: ClusterEvent) {
        let observed = self.cache.observed.get_mut(cluster);
        let Some(observed) = observed.filter(|_| self.sources.alongside.hubs.contains(cluster))
        else {
            return;
        };
        let is_about_kind = !matches!(event, ClusterEvent::Seen(_) | ClusterEvent::Gone { .. });
        let news = observed.hub.observe(event);
        if is_about_kind && news.reconfigures {
            self.out.queue.add_all(&self.state);
        }
        self.discovery.hear(
            (cluster, &observed.hub),
            &news,
            &mut self.sources,
            &mut self.out,
        );
    }

    pub(crate) fn discover(&mut self, now: Timestamp) {
        let mut discovery = std::mem::take(&mut self.discovery);
        let (facts, _, out) = self.lend(now);
        if let Some(applications) = discovery.run(facts, out) {
            self.sources.set_discovered(applications, &mut self.out);
            for observed in self.cache.observed.values_mut() {
                observed.deployed.keep_only(|key, name| {
                    let rendered = self.sources.rendered.running(name);
                    rendered.is_some_and(|rendered| {
                        rendered.is_watched(key)
                            || regraft_alongside::kinds::contains(&key.group, &key.kind)
                    })
                });
            }
        }
        self.discovery = discovery;
    }

    /// Finds out what another tool has deployed.
    pub(crate) fn follow(
        &mut self,
        now: Timestamp,
        key: &TargetKey,
        parts: &mut TargetParts,
    ) -> Option<SyncResult> {
        let (facts, _, out) = self.lend(now);
        let Followed {
            result,
            rendering,
            written,
        } = parts
            .follower
            .get_or_insert_default()
            .follow(facts, facts.target(key), out)?;
        written
            .iter()
            .for_each(|workload| parts.assess.forget(workload));
        parts.is_at_rest = result
            .as_ref()
            .is_some_and(|result| result.sync.is(SyncReason::Synced));
        if let Some(rendered) = rendering {
            if let Some(observed) = self.cache.observed.get_mut(&key.cluster) {
                let unit = rendered
                    .application
                    .deployer
                    .iter()
                    .map(|deployer| &deployer.object);
                observed.deployed.claim(
                    &key.application,
                    rendered.watched.iter().flatten().chain(unit).cloned(),
                );
            }
            self.sources
                .rendered
                .insert_running(key.application.clone(), rendered);
        }
        result
    }
}
