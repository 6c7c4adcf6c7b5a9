//! The objects of Flux, Argo CD and Kargo in one cluster.

use crate::kinds::{self, APPLICATION_SET, HELM_CHART, HELM_REPOSITORY};
use crate::{Unit, labelled_owner};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::{Object, ObjectKey};
use std::collections::BTreeMap;

/// The objects of Flux, Argo CD and Kargo in one cluster.
#[derive(Debug, Default)]
pub struct Hub {
    units: BTreeMap<ObjectKey, Box<Unit>>,
    /// Sources, ApplicationSets, projects and stages.
    pub(crate) others: BTreeMap<ObjectKey, Object>,
    /// The same as texts for recipes, and also Helm's repositories and charts.
    pub(crate) texts: BTreeMap<ObjectKey, std::sync::Arc<str>>,
    /// The unit that lists each of these objects in its status.
    listed_by: BTreeMap<ObjectKey, ObjectKey>,
    /// The kinds whose watch has reported, each with the reason why it fails.
    watches: BTreeMap<String, Option<String>>,
}

/// The effect of an event.
#[derive(Debug, Default)]
pub struct News {
    /// Whether applications may have come, gone, or got another recipe.
    pub reconfigures: bool,
    /// The units whose state may have changed.
    pub units: Vec<ObjectKey>,
}

impl Hub {
    /// Whether an event is about one of its kinds.
    #[must_use]
    pub fn takes(event: &ClusterEvent) -> bool {
        match event {
            ClusterEvent::Seen(object) => kinds::contains(object.group(), object.kind()),
            ClusterEvent::Gone { kind, .. }
            | ClusterEvent::Listed { kind, .. }
            | ClusterEvent::Unseen { kind, .. }
            | ClusterEvent::NoSuchKind { kind, .. } => kinds::contains(kind.group(), &kind.kind),
            _ => false,
        }
    }

    /// Follows an event that it [takes](Self::takes).
    pub fn observe(&mut self, event: ClusterEvent) -> News {
        let has_changed = match event {
            ClusterEvent::Seen(object) => match Unit::of(&object) {
                Some(unit) => return self.insert(unit),
                None => self.insert_other(object),
            },
            ClusterEvent::Gone { key, .. } => {
                self.remove(&key);
                self.others.remove(&key);
                self.texts.remove(&key);
                return News {
                    reconfigures: true,
                    units: vec![key],
                };
            }
            ClusterEvent::Listed { kind, .. } => self.set_watch(kind, None),
            ClusterEvent::Unseen { kind, reason } => self.set_watch(kind, Some(reason)),
            ClusterEvent::NoSuchKind {
                kind,
                served_otherwise,
            } => {
                let known = self.units.len() + self.others.len();
                self.units.retain(|key, _| key.kind != kind.kind);
                self.others.retain(|key, _| key.kind != kind.kind);
                self.texts.retain(|key, _| key.kind != kind.kind);
                // During an upgrade of the deployer, the same objects come back in another version.
                let gap = served_otherwise.then(|| "its version has changed".to_owned());
                self.set_watch(kind, gap) || known != self.units.len() + self.others.len()
            }
            _ => false,
        };
        News {
            reconfigures: has_changed,
            units: Vec::new(),
        }
    }

    /// Whether the watch of each kind has reported, even a failure.
    #[must_use]
    pub fn is_listed(&self) -> bool {
        self.watches.len() == kinds::ALL.len()
    }

    /// The kinds that regraft cannot watch, each with the reason.
    pub fn unseen(&self) -> impl Iterator<Item = (&str, &str)> {
        self.watches
            .iter()
            .filter_map(|(kind, reason)| Some((kind.as_str(), reason.as_deref()?)))
    }

    /// All units.
    pub fn units(&self) -> impl Iterator<Item = &Unit> {
        self.units.values().map(|unit| &**unit)
    }

    /// One unit.
    #[must_use]
    pub fn unit(&self, key: &ObjectKey) -> Option<&Unit> {
        self.units.get(key).map(|unit| &**unit)
    }

    /// Who last changed a unit or its ApplicationSet, that object, and its spec; none if only deployers did.
    #[must_use]
    pub fn edited_by<'a>(&'a self, unit: &'a Unit) -> Option<(&'a str, ObjectKey, &'a str)> {
        let of_set = self.set_of(unit).and_then(|set| {
            let writer = set.0["metadata"][regraft_model::deployer::LAST_WRITER].as_str()?;
            Some((writer, set.key(), &**self.texts.get(&set.key())?))
        });
        let own = (unit.writer.as_str(), unit.key.clone(), &*unit.spec.text);
        [own]
            .into_iter()
            .chain(of_set)
            .find(|(writer, ..)| !crate::is_deployer(writer))
    }

    pub(crate) fn set_of(&self, unit: &Unit) -> Option<&Object> {
        self.others.get(
            unit.spec
                .owner
                .as_ref()
                .filter(|owner| APPLICATION_SET.has(owner))?,
        )
    }

    /// The unit that applies another one, or its ApplicationSet.
    pub(crate) fn parent_of(&self, unit: &Unit) -> Option<&Unit> {
        let (child, labelled) = match self.set_of(unit) {
            Some(set) => (set.key(), labelled_owner(set)),
            None => (unit.key.clone(), unit.spec.owner.clone()),
        };
        let parent = self.unit(labelled.as_ref().or(self.listed_by.get(&child))?)?;
        (parent.key != unit.key && parent.spec.destination.is_empty()).then_some(parent)
    }

    /// Returns whether it has changed.
    fn insert_other(&mut self, object: Object) -> bool {
        let (key, text) = (object.key(), crate::lineage::text_of(&object));
        let has_new_text = self.texts.get(&key) != Some(&text);
        if has_new_text {
            self.texts.insert(key.clone(), text);
        }
        if HELM_CHART.has(&key) || HELM_REPOSITORY.has(&key) {
            return has_new_text;
        }
        self.others.insert(key, object.clone()) != Some(object)
    }

    fn insert(&mut self, mut unit: Unit) -> News {
        let known = self.unit(&unit.key);
        if let Some(known) = known {
            unit.keep_objects_of(known);
        }
        if known == Some(&unit) {
            return News::default();
        }
        let has_moved = known.is_none_or(|known| known.status.revision != unit.status.revision);
        let children = unit.spec.children.iter().filter(|_| has_moved);
        let news = News {
            reconfigures: known.is_none_or(|known| {
                (&known.spec, &known.labels, &known.wishes)
                    != (&unit.spec, &unit.labels, &unit.wishes)
            }),
            units: children.chain([&unit.key]).cloned().collect(),
        };
        self.remove(&unit.key);
        let children = unit
            .spec
            .children
            .iter()
            .filter(|_| unit.spec.destination.is_empty());
        self.listed_by
            .extend(children.map(|child| (child.clone(), unit.key.clone())));
        self.units.insert(unit.key.clone(), Box::new(unit));
        news
    }

    fn remove(&mut self, key: &ObjectKey) {
        for child in self
            .units
            .remove(key)
            .into_iter()
            .flat_map(|unit| unit.spec.children)
        {
            if self.listed_by.get(&child) == Some(key) {
                self.listed_by.remove(&child);
            }
        }
    }

    fn set_watch(&mut self, kind: KindVersion, failure: Option<String>) -> bool {
        self.watches.insert(kind.kind, failure.clone()) != Some(failure)
    }
}
