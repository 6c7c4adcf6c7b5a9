//! The warning events of objects, bounded because a crash loop emits them all day.

use regraft_model::Object;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Events kept per object: enough to say why.
const MAX_PER_OBJECT: usize = 8;
/// Objects with events kept per cluster.
const MAX_OBJECTS: usize = 2000;

/// The newest events by the UID of their involved object.
#[derive(Debug, Default)]
pub(super) struct Events {
    of: BTreeMap<String, VecDeque<Object>>,
}

impl Events {
    pub(super) fn of(&self, object: &Object) -> impl Iterator<Item = &Object> {
        self.of.get(object.uid()).into_iter().flatten()
    }

    /// Stores an event. At the limit, it first evicts the events of objects that are not `live`.
    pub(super) fn upsert<'a>(&mut self, event: Object, live: impl Iterator<Item = &'a str>) {
        let uid = event.text("/involvedObject/uid");
        if uid.is_empty() || !self.has_room_for(uid, live) {
            return;
        }
        let kept = self.of.entry(uid.to_owned()).or_default();
        kept.retain(|known| known.name() != event.name());
        kept.push_back(event);
        if kept.len() > MAX_PER_OBJECT {
            kept.pop_front();
        }
    }

    pub(super) fn forget(&mut self, object: &Object) {
        self.of.remove(object.uid());
    }

    fn has_room_for<'a>(&mut self, uid: &str, live: impl Iterator<Item = &'a str>) -> bool {
        if self.of.contains_key(uid) || self.of.len() < MAX_OBJECTS {
            return true;
        }
        let live: BTreeSet<&str> = live.collect();
        self.of.retain(|uid, _| live.contains(uid.as_str()));
        self.of.len() < MAX_OBJECTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn event(number: usize, uid: &str) -> Object {
        Object(json!({
            "kind": "Event",
            "metadata": {"name": format!("e{number}")},
            "involvedObject": {"uid": uid},
        }))
    }

    #[test]
    fn events_of_objects_that_are_not_there_make_room_for_others() {
        let mut events = Events::default();
        let pod = Object(json!({"kind": "Pod", "metadata": {"name": "web", "uid": "live"}}));
        for number in 0..MAX_OBJECTS {
            events.upsert(event(number, &format!("gone-{number}")), [].into_iter());
        }
        events.upsert(event(0, "live"), ["live"].into_iter());
        assert_eq!(events.of(&pod).count(), 1);
        assert_eq!(events.of.len(), 1);
    }

    #[test]
    fn the_newest_events_of_an_object_are_kept_each_once() {
        let mut events = Events::default();
        let pod = Object(json!({"metadata": {"uid": "live"}}));
        for number in (0..MAX_PER_OBJECT + 2).chain([MAX_PER_OBJECT]) {
            events.upsert(event(number, "live"), ["live"].into_iter());
        }
        let names: Vec<_> = events.of(&pod).map(Object::name).collect();
        assert_eq!(names, ["e2", "e3", "e4", "e5", "e6", "e7", "e9", "e8"]);
    }
}
