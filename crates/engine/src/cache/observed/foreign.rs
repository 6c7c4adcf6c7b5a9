//! The objects of other controllers in one cluster, such as Rollouts and Canaries. `cluster::foreign` lists the kinds.
//!
//! Guarantees: the objects of a kind that regraft cannot watch are no evidence for an action (I7). They still hold actions back.

use super::{Affected, ObservedCluster};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::workload::{DAEMON_SET, KINDS, WorkloadKind};
use regraft_model::{Object, ObjectKey};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// Beyond this many objects in one cluster, further reports are dropped: a scanner may write one for every pod. All other
/// kinds hold actions back, so their objects are never dropped.
const MAX_OBJECTS: usize = 50_000;
/// The fields in which an object names the workload or pod that it is about.
const REFERENCES: [&str; 2] = ["/spec/targetRef", "/scope"];

/// Foreign objects by their keys.
#[derive(Debug, Default)]
pub(crate) struct Foreign {
    objects: BTreeMap<ObjectKey, Object>,
    /// The links of owner chains, by the key of their parent.
    children: BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
    /// Groups and kinds that regraft cannot watch now.
    unseen: BTreeSet<(String, String)>,
    /// Those whose first list is complete.
    listed: BTreeSet<(String, String)>,
}

impl Foreign {
    /// Whether an object exists, and regraft can still watch it.
    pub(super) fn shows(&self, key: &ObjectKey) -> bool {
        self.objects.contains_key(key) && self.is_seen(&key.group, &key.kind)
    }

    /// An object; none while regraft cannot watch its kind.
    pub(super) fn get(&self, key: &ObjectKey) -> Option<&Object> {
        let is_seen = |_: &&Object| self.is_seen(&key.group, &key.kind);
        self.objects.get(key).filter(is_seen)
    }

    /// The objects whose owner chain leads to this one next.
    pub(super) fn children_of<'a>(
        &'a self,
        parent: &ObjectKey,
    ) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        self.children.get(parent).into_iter().flatten()
    }

    /// Indexes an object that has changed. `versions` has it before and after the change.
    fn index(&mut self, key: &ObjectKey, versions: &[Object]) {
        for parent in versions.iter().filter_map(Object::parent_key) {
            if let Entry::Occupied(mut siblings) = self.children.entry(parent) {
                siblings.get_mut().remove(key);
                if siblings.get().is_empty() {
                    siblings.remove();
                }
            }
        }
        if let Some(parent) = self.objects.get(key).and_then(Object::parent_key) {
            self.children.entry(parent).or_default().insert(key.clone());
        }
    }

    /// Whether the cluster has a kind, and regraft knows all of its objects.
    pub(crate) fn is_listed(&self, group: &str, kind: &str) -> bool {
        let name = (group.to_owned(), kind.to_owned());
        self.listed.contains(&name) && !self.unseen.contains(&name)
    }

    /// The objects of a kind; none while regraft cannot watch it.
    pub(crate) fn of<'a>(
        &'a self,
        group: &str,
        kind: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        let is_seen = self.is_seen(group, kind);
        self.last_known(group, kind, None)
            .take_while(move |_| is_seen)
    }

    /// Those in one namespace.
    pub(crate) fn within<'a>(
        &'a self,
        group: &str,
        kind: &str,
        namespace: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        let is_seen = self.is_seen(group, kind);
        let known = self.last_known(group, kind, Some(namespace));
        known.take_while(move |_| is_seen)
    }

    /// The objects of a kind as regraft saw them last, in one namespace or in all. Use them only to hold an action back.
    pub(crate) fn last_known<'a>(
        &'a self,
        group: &str,
        kind: &str,
        namespace: Option<&str>,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        let is_anywhere = namespace.is_none();
        let first = first(group, kind, namespace.unwrap_or_default());
        let range = self.objects.range(&first..);
        let own = range.take_while(move |(key, _)| {
            (&key.group, &key.kind) == (&first.group, &first.kind)
                && (is_anywhere || key.namespace == first.namespace)
        });
        own.map(|(_, object)| object)
    }

    pub(super) fn is_seen(&self, group: &str, kind: &str) -> bool {
        let mut unseen = self.unseen.iter();
        !unseen.any(|name| name.0 == group && name.1 == kind)
    }
}

impl ObservedCluster {
    /// Whether an object exists, whoever owns it; none if no watch would show it.
    pub(crate) fn has(&self, key: &ObjectKey) -> Option<bool> {
        let exists = self.live.contains_key(key) || self.foreign.shows(key);
        // The watches of most other kinds leave objects out.
        let sees_all = (key.kind == "NetworkPolicy"
            && self.foreign.is_listed(&key.group, &key.kind))
            || (self.is_alongside() && regraft_alongside::kinds::is_deployed(key));
        (exists || sees_all).then_some(exists)
    }

    /// Handles an event about a foreign kind.
    pub(super) fn observe_foreign(&mut self, event: ClusterEvent) -> Affected {
        let Foreign {
            objects,
            children,
            unseen,
            listed,
        } = &mut self.foreign;
        let name = |kind: &KindVersion| (kind.group().to_owned(), kind.kind.clone());
        let changed = match event {
            ClusterEvent::Seen(object) if is_unowned_workload(&object) => {
                Vec::from_iter(objects.remove(&object.key()))
            }
            ClusterEvent::Seen(object) => {
                let key = object.key();
                match objects.get(&key) {
                    Some(known) if *known == object => vec![],
                    None if objects.len() >= MAX_OBJECTS && key.kind.ends_with("Report") => vec![],
                    _ => Vec::from_iter(
                        objects
                            .insert(key, object.clone())
                            .into_iter()
                            .chain([object]),
                    ),
                }
            }
            ClusterEvent::Gone { key, .. } => Vec::from_iter(objects.remove(&key)),
            ClusterEvent::Listed { kind, .. } => {
                listed.insert(name(&kind));
                unseen.remove(&name(&kind));
                return Affected::All;
            }
            ClusterEvent::Unseen { kind, .. } => {
                unseen.insert(name(&kind));
                return Affected::All;
            }
            ClusterEvent::NoSuchKind { kind, .. } => {
                objects.retain(|key, _| key.kind != kind.kind || key.group != kind.group());
                children.retain(|_, keys| {
                    keys.retain(|key| objects.contains_key(key));
                    !keys.is_empty()
                });
                listed.remove(&name(&kind));
                unseen.remove(&name(&kind));
                return Affected::All;
            }
            _ => vec![],
        };
        if let Some(key) = changed.last().map(Object::key) {
            self.sightings
                .index_foreign(&key, objects.get(&key), &changed);
            self.foreign.index(&key, &changed);
        }
        let concerned = changed.iter().map(|object| self.named_by(object));
        concerned.fold(Affected::nothing(), Affected::and)
    }

    /// The application of the object that a foreign one names; else all applications with workloads in its namespace.
    fn named_by(&self, object: &Object) -> Affected {
        let owner = |key: &ObjectKey| self.live.get(key).map(|named| self.owner_of(named));
        let namespace = object.namespace();
        if ["NodePool", DAEMON_SET.kind, "Event", "ConfigMap"].contains(&object.kind()) {
            return self.keeper();
        }
        if object.parent_key().is_some() {
            return self.owner_of(object);
        }
        if let Some(named) = REFERENCES
            .iter()
            .find_map(|pointer| object.0.pointer(pointer))
        {
            let kind = named["kind"].as_str().unwrap_or_default();
            let name = named["name"].as_str().unwrap_or_default();
            let key = match WorkloadKind::find(kind) {
                Some(workload) => workload.key(namespace, name),
                None if kind == "Pod" => ObjectKey {
                    name: name.to_owned(),
                    ..first("", kind, namespace)
                },
                None => return Affected::nothing(),
            };
            return owner(&key).unwrap_or_else(Affected::nothing);
        }
        let kinds = KINDS.iter().filter(|kind| kind.is_healed_service());
        let workloads = kinds.flat_map(|kind| self.live.keys_like(kind.key(namespace, "")));
        workloads
            .filter_map(owner)
            .fold(Affected::nothing(), Affected::and)
    }
}

/// Most workloads of a cluster are no link of an owner chain. The only DaemonSet that regraft watches is Kured's.
fn is_unowned_workload(object: &Object) -> bool {
    object.workload_kind().is_healed
        && object.kind() != DAEMON_SET.kind
        && object.parent_key().is_none()
}

/// The lowest key of a kind in a namespace.
fn first(group: &str, kind: &str, namespace: &str) -> ObjectKey {
    ObjectKey {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: String::new(),
    }
}
