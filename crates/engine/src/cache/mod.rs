//! The informer cache: the live objects and inventories of the clusters in which this member works.

mod observed;

pub(crate) use observed::{Affected, Autoscaler, CacheGap, Connection, ObservedCluster};

use crate::{Effect, MemberState, Outbox, Sources};
use regraft_detect::WorkloadView;
use regraft_detect::clues::{Scene, Suspect};
use regraft_model::apply::{ApplyRequest, Inventory, KindVersion};
use regraft_model::{Application, ApplicationName, ClusterName, ObjectKey, TargetKey, Timestamp};
use regraft_render::references;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(crate) struct Cache {
    pub(crate) observed: BTreeMap<ClusterName, ObservedCluster>,
    /// Whether the shell reads logs.
    pub(crate) reads_logs: bool,
}

impl Cache {
    pub(crate) fn inventory(&self, target: &TargetKey) -> Option<&Inventory> {
        self.observed
            .get(&target.cluster)?
            .inventory(&target.application)
    }

    /// Whether the files of an application are read at the head, and its clusters watch all of its kinds.
    pub(crate) fn is_read_and_watched(
        &self,
        state: &MemberState,
        sources: &Sources,
        application: &Application,
    ) -> bool {
        let Some(rendered) = sources.rendered.get(&application.name) else {
            return false;
        };
        let tracked = sources.at_head(state, &application.repository);
        tracked.and_then(|tracked| tracked.tree(application)) == Some(&rendered.tree)
            && state.my_targets_of(&application.name).all(|target| {
                let observed = self.observed.get(&target.cluster);
                let watched = observed.and_then(|observed| observed.watched.as_ref());
                watched.is_some_and(|(_, kinds)| kinds.is_superset(&rendered.kinds))
            })
    }

    /// The edge sends inventories only once. Until the apply succeeds, the cluster may hold the old and the new objects.
    pub(crate) fn expect_inventory(&mut self, request: &ApplyRequest) {
        let target = &request.target;
        let Some(observed) = self.observed.get_mut(&target.cluster) else {
            return;
        };
        let mut union = request.inventory_before.clone();
        union
            .installation
            .clone_from(&request.inventory.installation);
        union.notes.begin_release(&request.inventory.notes);
        if union.entries.is_empty() {
            // The edge stores the files with the first list, also if the apply then fails.
            union.notes.files.clone_from(&request.inventory.notes.files);
        }
        union.entries.extend(request.inventory.entries.clone());
        let inventories = observed.inventories.get_or_insert_default();
        inventories.insert(target.application.0.clone(), union);
    }

    /// The kinds in the files, the inventories and the operations of these targets. Thousands of them share a few.
    fn kinds_for(
        &self,
        state: &MemberState,
        sources: &Sources,
        targets: &[&TargetKey],
    ) -> BTreeSet<KindVersion> {
        let (mut declared, mut listed) = (BTreeSet::new(), BTreeSet::new());
        let mut kinds = BTreeSet::new();
        for target in targets {
            let rendered = sources.rendered.of(target).into_iter();
            declared.extend(rendered.flat_map(|rendered| &rendered.kinds));
            let entries = self
                .inventory(target)
                .into_iter()
                .flat_map(|inventory| &inventory.entries);
            listed.extend(entries.map(|(key, api_version)| (api_version, &key.kind)));
            kinds.extend(state.operation_kinds(target));
            kinds.extend(
                self.operated_kinds(state, sources, target)
                    .into_iter()
                    .flatten()
                    .cloned(),
            );
        }
        kinds.extend(declared.into_iter().cloned());
        kinds.extend(
            listed
                .into_iter()
                .map(|(api_version, kind)| KindVersion::new(api_version, kind)),
        );
        kinds
    }

    /// The kinds among another tool's custom resources for which an operator runs pods.
    fn operated_kinds<'a>(
        &'a self,
        state: &MemberState,
        sources: &'a Sources,
        target: &TargetKey,
    ) -> Option<impl Iterator<Item = &'a KindVersion>> {
        let deployer = state
            .discovered
            .applications
            .get(&target.application)?
            .deployer
            .as_ref()?;
        let unit = self
            .observed
            .get(&deployer.cluster)?
            .hub
            .unit(&deployer.object)?;
        let deployed = &self.observed.get(&target.cluster)?.deployed;
        Some(
            crate::alongside::custom_resources(unit, sources.rendered.of(target))
                .filter_map(|key| deployed.operated_kind(key)),
        )
    }

    /// Requests the watches that this member's targets need, and ends the others.
    pub(crate) fn watch(&mut self, state: &MemberState, sources: &Sources, out: &mut Outbox) {
        let mut wanted: BTreeMap<_, (String, BTreeSet<_>)> = BTreeMap::new();
        let mut by_cluster: BTreeMap<&ClusterName, Vec<&TargetKey>> = BTreeMap::new();
        for target in state.my_targets() {
            by_cluster.entry(&target.cluster).or_default().push(target);
        }
        for (cluster, targets) in by_cluster {
            let named = sources.credentials_of(cluster);
            if named.len() > 1 {
                // The cluster is ambiguous, so it is neither watched nor written to.
                continue;
            }
            let credentials = named.into_keys().next().unwrap_or(cluster.as_str());
            let kinds = self.kinds_for(state, sources, &targets);
            wanted.insert(cluster.clone(), (credentials.to_owned(), kinds));
        }
        // Every member watches every hub: any of them may lead, or build an application of it.
        let alongside = &sources.alongside;
        let in_use = Vec::from_iter(
            alongside
                .destinations
                .values()
                .filter(|cluster| wanted.contains_key(*cluster)),
        );
        for cluster in alongside.hubs.iter().chain(in_use) {
            let credentials = sources
                .credentials_of(cluster)
                .into_keys()
                .next()
                .unwrap_or(cluster.as_str());
            let (_, kinds) = wanted
                .entry(cluster.clone())
                .or_insert_with(|| (credentials.to_owned(), BTreeSet::new()));
            kinds.extend(
                regraft_model::deployer::deployed_kinds().chain([KindVersion::deployers()]),
            );
        }
        let mut keepers = BTreeMap::new();
        for (cluster, keeper) in sources.keepers() {
            let is_mine = |name: &ApplicationName| {
                state
                    .my_targets_of(name)
                    .any(|target| target.cluster == cluster)
            };
            if let (Some(keeper), Some(watched)) =
                (keeper.filter(is_mine), wanted.get_mut(&cluster))
            {
                // This asks the edge for the foreign kinds that are about nodes.
                watched.1.insert(KindVersion::new("v1", "Node"));
                keepers.insert(cluster, keeper);
            }
        }
        for (cluster, watched) in &wanted {
            let observed = self.observed.entry(cluster.clone()).or_default();
            observed.set_keeper(keepers.remove(cluster));
            if observed.watched.as_ref() != Some(watched) {
                observed.watch_only(&watched.1);
                observed.watched = Some(watched.clone());
                out.push(Effect::Watch {
                    cluster: cluster.clone(),
                    credentials: watched.0.clone(),
                    kinds: watched.1.clone(),
                });
            }
        }
        let gone: Vec<_> = self
            .observed
            .keys()
            .filter(|cluster| !wanted.contains_key(*cluster))
            .cloned()
            .collect();
        for cluster in gone {
            self.observed.remove(&cluster);
            out.push(Effect::Unwatch { cluster });
        }
    }
}

pub(crate) fn kinds_of(inventory: &Inventory) -> impl Iterator<Item = KindVersion> {
    let entries = inventory.entries.iter();
    entries.map(|(key, api_version)| KindVersion::new(api_version, &key.kind))
}

/// A failing workload with the parts of its cluster that may explain it.
pub(crate) fn clue_scene<'a>(
    (observed, rendered): (&'a ObservedCluster, &'a crate::Rendered),
    view: &'a WorkloadView<'a>,
    suspect: Suspect,
    since: Timestamp,
    now: Timestamp,
) -> Scene<'a> {
    // Beside a deployer, regraft watches neither kind: only Git has them.
    let read = references(view.workload)
        .into_iter()
        .filter_map(|(kind, name)| {
            let key = ObjectKey {
                group: String::new(),
                kind: kind.to_owned(),
                namespace: view.workload.namespace().to_owned(),
                name: name.to_owned(),
            };
            let in_git = || {
                rendered
                    .objects
                    .iter()
                    .find(|object| object.name() == name && object.key() == key)
            };
            key.holds_settings()
                .then(|| observed.live.get(&key).or_else(in_git))?
        });
    Scene {
        view,
        census: &observed.census,
        config_maps: read.collect(),
        suspect,
        since,
        now,
    }
}
