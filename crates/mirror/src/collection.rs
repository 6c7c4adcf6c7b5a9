//! Compares the objects of one kind in a cluster with the wanted ones. It decides on writes, and makes none.
//!
//! Guarantees: it deletes only objects with this installation's label, and never changes those of another installation. It
//! keeps the labels, annotations and finalizers of others. It does not repeat a write whose result the server altered.

use super::incident::FROM_GIT;
use regraft_cluster::MIRROR_GROUP;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// An object as it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wanted {
    /// Labels and status as JSON text, which takes a fraction of the memory of a tree.
    text: String,
    digests: Digests,
    knowledge: Knowledge,
}

/// How much this member knows of a wanted object. An earlier writer may have known more, and its words stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Knowledge {
    Whole,
    /// Git has not given the suspects.
    WithoutGit,
    /// A member is still looking at the cluster.
    Pending,
}

/// The next write for one name.
#[derive(Debug, PartialEq)]
pub(super) enum Write {
    Create { metadata: Value, status: Value },
    Replace { metadata: Value, status: Value },
    Delete { metadata: Value },
}

/// The wanted objects of one installation, by name.
#[derive(Clone, Copy)]
pub(super) struct Goal<'a> {
    pub(super) installation: &'a str,
    pub(super) objects: &'a BTreeMap<String, Wanted>,
}

/// The objects in the cluster, by name.
#[derive(Default)]
pub(super) struct Collection(BTreeMap<String, Live>);

struct Live {
    /// As JSON text.
    metadata: String,
    installation: Option<String>,
    version: Option<u64>,
    digests: Digests,
    /// It waits for somebody's finalizer.
    is_leaving: bool,
}

/// Of our labels and the status. Only this process compares them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Digests {
    without_git: u64,
    whole: u64,
}

impl Wanted {
    /// Leaves out empty fields.
    pub(super) fn new(labels: Value, mut status: Value) -> Self {
        drop_empty(&mut status);
        Self {
            digests: Digests::of(&labels, &status),
            text: Value::Array(vec![labels, status]).to_string(),
            knowledge: Knowledge::Whole,
        }
    }

    pub(super) fn knowing(mut self, knowledge: Knowledge) -> Self {
        self.knowledge = knowledge;
        self
    }

    /// The labels and the status.
    pub(super) fn parts(&self) -> (Value, Value) {
        serde_json::from_str(&self.text).expect("`new` wrote this text")
    }

    fn is_met_by(&self, live: &Live) -> bool {
        match self.knowledge {
            Knowledge::Whole => self.digests == live.digests,
            Knowledge::WithoutGit => self.digests.without_git == live.digests.without_git,
            Knowledge::Pending => true,
        }
    }
}

impl Collection {
    /// Takes in an object from the watch, unless the answer to a write was as new.
    pub(super) fn see(&mut self, object: Value) {
        let (name, live) = Live::of(object);
        let known = self.0.get(&name).and_then(|it| it.version);
        if known.is_none() || live.version.is_none() || known < live.version {
            self.0.insert(name, live);
        }
    }

    /// Takes in a deletion from the watch, unless a newer object has the name.
    pub(super) fn lose(&mut self, object: Value) {
        let (name, gone) = Live::of(object);
        if self
            .0
            .get(&name)
            .is_some_and(|it| it.version <= gone.version)
        {
            self.0.remove(&name);
        }
    }

    /// Takes in the answer to a write. It counts as the wanted object even if a webhook or an older definition altered it.
    pub(super) fn wrote(&mut self, goal: Goal<'_>, answer: Value) {
        let (name, mut live) = Live::of(answer);
        if let Some(wanted) = self.wanted(goal, &name) {
            live.digests = wanted.digests;
        }
        self.0.insert(name, live);
    }

    pub(super) fn deleted(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// The names that need a write.
    pub(super) fn due(&self, goal: Goal<'_>) -> Vec<String> {
        let wanted = goal.objects.iter().filter_map(|(name, wanted)| {
            let name = self.place(goal, name);
            let is_met = self.0.get(&name).is_some_and(|it| wanted.is_met_by(it));
            (!is_met).then_some(name)
        });
        let names = self.0.keys();
        let left = names.filter(|name| self.is_left_over(goal, name));
        wanted.chain(left.cloned()).collect()
    }

    /// The write that a name needs now.
    pub(super) fn write(&self, goal: Goal<'_>, name: &str) -> Option<Write> {
        let live = self.0.get(name);
        let Some(wanted) = self.wanted(goal, name) else {
            let metadata = live.filter(|_| self.is_left_over(goal, name))?.metadata();
            return Some(Write::Delete { metadata });
        };
        let (mut labels, status) = wanted.parts();
        let Some(live) = live else {
            let metadata = json!({"name": name, "labels": labels});
            return Some(Write::Create { metadata, status });
        };
        if wanted.is_met_by(live) || live.is_foreign(goal) {
            return None;
        }
        let mut metadata = live.metadata();
        let others = metadata["labels"].as_object().into_iter().flatten();
        for (key, value) in others.filter(|(key, _)| !is_ours(key)) {
            labels[key] = value.clone();
        }
        metadata["labels"] = labels;
        Some(Write::Replace { metadata, status })
    }

    /// The name of a wanted object in the cluster: `NAME.INSTALLATION` while another installation has `NAME`.
    fn place(&self, goal: Goal<'_>, name: &str) -> String {
        match self.0.get(name).is_some_and(|it| it.is_foreign(goal)) {
            true => format!("{name}.{}", goal.installation),
            false => name.to_owned(),
        }
    }

    fn wanted<'a>(&self, goal: Goal<'a>, place: &str) -> Option<&'a Wanted> {
        let name = place.strip_suffix(goal.installation);
        let name = name.and_then(|it| it.strip_suffix('.')).unwrap_or(place);
        let wanted = goal.objects.get(name)?;
        (self.place(goal, name) == place).then_some(wanted)
    }

    fn is_left_over(&self, goal: Goal<'_>, name: &str) -> bool {
        let is_own = |it: &Live| it.installation.as_deref() == Some(goal.installation);
        let live = self.0.get(name);
        live.is_some_and(|it| is_own(it) && !it.is_leaving) && self.wanted(goal, name).is_none()
    }
}

impl Live {
    fn of(mut object: Value) -> (String, Self) {
        let mut metadata = object["metadata"].take();
        // The watch keeps only a part of them. Without the field, the server keeps its own.
        if let Some(fields) = metadata.as_object_mut() {
            fields.remove("managedFields");
        }
        let labels = &metadata["labels"];
        let installation = labels[format!("{MIRROR_GROUP}/installation")].as_str();
        let version = metadata["resourceVersion"].as_str();
        let live = Self {
            installation: installation.map(str::to_owned),
            version: version.and_then(|it| it.parse().ok()),
            digests: Digests::of(labels, &object["status"]),
            is_leaving: !metadata["deletionTimestamp"].is_null(),
            metadata: metadata.to_string(),
        };
        let name = metadata["name"].as_str().unwrap_or_default();
        (name.to_owned(), live)
    }

    fn metadata(&self) -> Value {
        serde_json::from_str(&self.metadata).expect("`of` wrote this text")
    }

    fn is_foreign(&self, goal: Goal<'_>) -> bool {
        let installation = self.installation.as_deref();
        installation.is_some_and(|it| it != goal.installation)
    }
}

impl Digests {
    fn of(labels: &Value, status: &Value) -> Self {
        let mut hasher = DefaultHasher::new();
        fields(labels, is_ours).hash(&mut hasher);
        fields(status, |name| !FROM_GIT.contains(&name)).hash(&mut hasher);
        let without_git = hasher.finish();
        fields(status, |name| FROM_GIT.contains(&name)).hash(&mut hasher);
        let whole = hasher.finish();
        Self { without_git, whole }
    }
}

fn fields(map: &Value, is_taken: impl Fn(&str) -> bool) -> BTreeMap<&String, &Value> {
    let all = map.as_object().into_iter().flatten();
    all.filter(|(name, _)| is_taken(name)).collect()
}

fn is_ours(label: &str) -> bool {
    label.split('/').next() == Some(MIRROR_GROUP)
}

fn drop_empty(value: &mut Value) {
    if let Some(fields) = value.as_object_mut() {
        fields.values_mut().for_each(drop_empty);
        fields.retain(|_, it| !(it.is_null() || *it == "" || *it == json!([])));
    }
}
