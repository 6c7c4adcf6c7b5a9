//! A fake cluster and the members that watch it.

use super::Member;
use crate::kube::{Change, Cluster, server_side_apply};
use crate::rng::Rng;
use regraft_engine::Event;
use regraft_model::apply::{
    ActOutcome, ActRequest, ApplyOutcome, ApplyRequest, ClusterEvent, KindScope, KindVersion,
    Write, Written,
};
use regraft_model::release::{Capabilities, InspectRequest, Inspection, Predecessor};
use regraft_model::{ClusterName, Object, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Site {
    cluster: Cluster,
    pub(super) version: String,
    /// The kinds that each connected member watches.
    watched: BTreeMap<usize, BTreeSet<KindVersion>>,
    rng: Rng,
}

impl Site {
    pub(super) fn new(name: &ClusterName) -> Self {
        Self {
            cluster: Cluster::new(name.as_str(), 1),
            version: "v1.34.0".to_owned(),
            watched: BTreeMap::new(),
            rng: Rng::new(name.as_str().bytes().map(u64::from).sum()),
        }
    }

    pub(super) fn watch(&mut self, member: usize, mut kinds: BTreeSet<KindVersion>) -> Vec<Event> {
        kinds.extend(
            KindVersion::ALWAYS_WATCHED.map(|(version, kind)| KindVersion::new(version, kind)),
        );
        let mut events = Vec::new();
        let known = self.watched.remove(&member).unwrap_or_else(|| {
            let (uid, version) = (self.cluster.uid.clone(), self.version.clone());
            events.push(ClusterEvent::Ready { uid, version });
            events.push(ClusterEvent::Inventories(self.cluster.inventories.clone()));
            BTreeSet::new()
        });
        for kind in kinds.difference(&known).cloned() {
            let objects = self
                .cluster
                .objects
                .iter()
                .filter(|(key, _)| key.kind == kind.kind);
            events.extend(objects.map(|(_, it)| ClusterEvent::Seen(it.clone())));
            let scope = KindScope::Namespaced;
            events.push(ClusterEvent::Listed { kind, scope });
        }
        self.watched.insert(member, kinds);
        events.into_iter().map(|it| self.event(it)).collect()
    }

    pub(super) fn disconnect(&mut self, member: usize) {
        self.watched.remove(&member);
    }

    pub(super) fn disconnect_all(&mut self) {
        self.watched.clear();
    }

    pub(super) fn apply(&mut self, now: Timestamp, request: ApplyRequest) -> ApplyOutcome {
        let cluster = &mut self.cluster;
        cluster
            .inventories
            .insert(request.target.application.0.clone(), request.inventory);
        let mut objects = Vec::new();
        for staged in request.stages.into_iter().flat_map(|it| it.objects) {
            let key = staged.object.key();
            let live = cluster.objects.get(&key).map(|it| &it.0);
            cluster.put(
                Object(server_side_apply(live, None, &staged.object.0)),
                now.0,
            );
            objects.push((cluster.objects[&key].clone(), Written::Written));
        }
        let pruned: BTreeSet<_> = request.prune.into_iter().map(|(key, _)| key).collect();
        pruned.iter().for_each(|key| cluster.remove(key));
        ApplyOutcome {
            number: request.number,
            target: request.target,
            revision: request.revision,
            objects,
            pruned,
            ..ApplyOutcome::default()
        }
    }

    /// Answers an inspection. Helm has never been here.
    pub(super) fn inspect(&self, request: &InspectRequest) -> Event {
        let live = &self.cluster.objects;
        let query = request.predecessor.as_ref();
        let query = query.filter(|it| it.witnesses.iter().any(|(key, _)| live.contains_key(key)));
        let predecessor = query.map(|query| {
            let keys = query.witnesses.iter().chain(&query.others);
            let objects = keys.map(|(key, _)| (key.clone(), live.get(key).cloned()));
            Predecessor {
                helm_revision: None,
                objects: objects.collect(),
            }
        });
        let capabilities = Capabilities {
            version: self.version.clone(),
            ..Capabilities::default()
        };
        Event::Inspected {
            target: request.target.clone(),
            number: request.number,
            outcome: Ok(Inspection {
                capabilities,
                predecessor,
            }),
        }
    }

    /// Carries out acts. Nothing refuses them.
    pub(super) fn act(&mut self, now: Timestamp, request: ActRequest) -> ActOutcome {
        for act in &request.acts {
            let key = act.key();
            match request.write(act, self.cluster.objects.get(&key)) {
                Ok(Some(Write::Patch(patch))) => self.cluster.patch(&key, &patch, now.0),
                Ok(Some(Write::Create(object))) => self.cluster.put(object, now.0),
                Ok(Some(Write::Evict(_) | Write::Delete(_))) => self.cluster.remove(&key),
                Ok(None) | Err(_) => {}
            }
        }
        ActOutcome {
            number: request.number,
            target: request.target,
            failures: Vec::new(),
        }
    }

    pub(super) fn edit(
        &mut self,
        now: Timestamp,
        name: &str,
        edit: impl FnOnce(Object) -> Option<Object>,
    ) {
        let found = self.cluster.objects.values().find(|it| it.name() == name);
        let object = found
            .expect("a test edits only objects that are there")
            .clone();
        let key = object.key();
        match edit(object) {
            Some(edited) => self.cluster.put(edited, now.0),
            None => self.cluster.remove(&key),
        }
    }

    /// Tells the members what changed, and runs the controllers.
    pub(super) fn step(&mut self, now: Timestamp, members: &mut [Member]) {
        let changes = std::mem::take(&mut self.cluster.changes);
        if !changes.is_empty() || self.cluster.wake.is_some_and(|at| at <= now.0) {
            self.cluster.wake = self.cluster.step(now.0, &mut self.rng);
        }
        for change in changes {
            let (kind, event) = match change {
                Change::Seen(object) => (KindVersion::of(&object), ClusterEvent::Seen(object)),
                Change::Gone(kind, key) => (kind.clone(), ClusterEvent::Gone { kind, key }),
            };
            for (member, _) in self
                .watched
                .iter()
                .filter(|(_, kinds)| kinds.contains(&kind))
            {
                members[*member].inbox.push_back(self.event(event.clone()));
            }
        }
    }

    fn event(&self, event: ClusterEvent) -> Event {
        let cluster = self.cluster.name.as_str().into();
        Event::Cluster { cluster, event }
    }
}
