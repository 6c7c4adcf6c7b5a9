//! The live objects of one cluster. Most stay packed; the kinds that are scanned often stay parsed.

use super::ObservedCluster;
use regraft_diff::LiveObjects;
use regraft_model::packed::Packed;
use regraft_model::{Object, ObjectKey};
use std::cell::Cell;
use std::collections::BTreeMap;

/// Objects that are parsed between two sweeps: some 2 MiB.
const SWEEP_AFTER: usize = 256;
/// A sweep visits every object. A large cluster is swept less often, so that each parse costs at most this many visits.
const VISITS_A_PARSE: usize = 64;

/// Live objects by their keys.
#[derive(Debug, Default)]
pub(crate) struct Live {
    entries: BTreeMap<ObjectKey, Entry>,
    /// Objects that were parsed or inserted since the last sweep.
    parsed: Cell<usize>,
    /// Whether the last sweep left an object parsed.
    has_parsed: bool,
}

#[derive(Debug)]
enum Entry {
    Scanned(Object),
    Packed { uid: Box<str>, object: Packed },
}

impl Live {
    pub(crate) fn get(&self, key: &ObjectKey) -> Option<&Object> {
        self.entries.get(key).map(|entry| self.open(entry))
    }

    pub(crate) fn contains_key(&self, key: &ObjectKey) -> bool {
        self.entries.contains_key(key)
    }

    pub(super) fn insert(&mut self, key: ObjectKey, object: Object) {
        let entry = if is_scanned(&object) {
            Entry::Scanned(object)
        } else {
            Entry::Packed {
                uid: object.uid().into(),
                object: Packed::new(vec![object]),
            }
        };
        self.entries.insert(key, entry);
        *self.parsed.get_mut() += 1;
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) {
        self.entries.remove(key);
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.entries.keys()
    }

    /// The keys with the same group, kind and namespace as this one, from it on.
    pub(crate) fn keys_like(&self, first: ObjectKey) -> impl Iterator<Item = &ObjectKey> {
        let keys = self.entries.range(&first..).map(|(key, _)| key);
        keys.take_while(move |key| {
            (&key.group, &key.kind, &key.namespace) == (&first.group, &first.kind, &first.namespace)
        })
    }

    pub(super) fn uids(&self) -> impl Iterator<Item = &str> {
        self.entries.values().map(|entry| match entry {
            Entry::Scanned(object) => object.uid(),
            Entry::Packed { uid, .. } => uid,
        })
    }

    /// The objects of a kind for which [`is_scanned`] holds.
    pub(super) fn scanned(
        &self,
        group: &'static str,
        kind: &'static str,
    ) -> impl Iterator<Item = &Object> {
        let first = ObjectKey {
            group: group.to_owned(),
            kind: kind.to_owned(),
            ..ObjectKey::default()
        };
        let range = self.entries.range(first..);
        range
            .take_while(move |(key, _)| key.group == group && key.kind == kind)
            .filter_map(|(_, entry)| match entry {
                Entry::Scanned(object) => Some(object),
                Entry::Packed { .. } => None,
            })
    }

    /// Sweeps if many objects were parsed since the last sweep.
    pub(crate) fn tidy(&mut self) {
        if self.parsed.get() >= SWEEP_AFTER.max(self.entries.len() / VISITS_A_PARSE) {
            self.sweep();
        }
    }

    /// Packs the objects that nobody read since the last sweep.
    pub(crate) fn sweep(&mut self) {
        if self.parsed.take() == 0 && !self.has_parsed {
            return;
        }
        self.has_parsed = false;
        for entry in self.entries.values_mut() {
            if let Entry::Packed { object, .. } = entry {
                object.sweep();
                self.has_parsed |= object.is_parsed();
            }
        }
    }

    fn open<'a>(&self, entry: &'a Entry) -> &'a Object {
        match entry {
            Entry::Scanned(object) => object,
            Entry::Packed { object, .. } => {
                if !object.is_parsed() {
                    self.parsed.set(self.parsed.get() + 1);
                }
                &object[0]
            }
        }
    }
}

impl LiveObjects for Live {
    fn get(&self, key: &ObjectKey) -> Option<&Object> {
        Live::get(self, key)
    }
}

/// The live objects, and the pods that may read them.
impl LiveObjects for ObservedCluster {
    fn get(&self, key: &ObjectKey) -> Option<&Object> {
        self.live.get(key)
    }

    fn pods(&self, namespace: &str) -> Option<Vec<&Object>> {
        if self.pod_cache_gap().is_some() {
            return None;
        }
        if !namespace.is_empty() {
            return Some(self.pods_in(namespace));
        }
        let keys = self.live.keys();
        let pods = keys.filter(|key| key.group.is_empty() && key.kind == "Pod");
        Some(pods.filter_map(|key| self.live.get(key)).collect())
    }
}

/// Autoscalers: queries about a whole cluster read all of them.
fn is_scanned(object: &Object) -> bool {
    matches!(object.kind(), "HorizontalPodAutoscaler" | "ScaledObject")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn object(number: usize, kind: &str) -> Object {
        Object(json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": number.to_string()}}))
    }

    #[test]
    fn a_large_cluster_keeps_few_objects_parsed_and_loses_none() {
        let kind = |number| if number == 7 { "ScaledObject" } else { "Pod" };
        let pods: Vec<_> = (0..10 * SWEEP_AFTER)
            .map(|number| object(number, kind(number)))
            .collect();
        let mut live = Live::default();
        for pod in &pods {
            live.insert(pod.key(), pod.clone());
            live.tidy();
        }
        for pod in &pods {
            assert_eq!(live.get(&pod.key()), Some(pod));
            live.tidy();
        }
        let is_parsed =
            |entry: &&Entry| matches!(entry, Entry::Packed { object, .. } if object.is_parsed());
        assert!(live.entries.values().filter(is_parsed).count() <= 2 * SWEEP_AFTER);
        assert_eq!(
            live.scanned("", "ScaledObject").collect::<Vec<_>>(),
            [&pods[7]]
        );
    }
}
