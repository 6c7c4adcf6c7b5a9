//! The cluster and the application that these tests compare.

use regraft_diff::{
    Claim, ClusterState, Comparison, Complete, Desired, KnownEqual, Neighbours, Retired, compare,
    retire, scale_targets, stamp,
};
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::config::{Conflicts, DeletionPolicy, HandsOff, Mode, Policy, Prune};
use regraft_model::field::FieldPath;
use regraft_model::inventory::Doubt;
use regraft_model::ownership::{LEFT_FIELDS_ANNOTATION, controller_fields, to_apply};
use regraft_model::{Application, Location, Object, ObjectKey, Revision, TargetKey};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const INSTALLATION: &str = "blue";

/// A cluster that takes every request as the API server would, and one application that is reconciled to it.
pub(crate) struct Bench {
    pub(crate) application: Application,
    pub(crate) objects: Vec<Value>,
    pub(crate) complete: Complete,
    pub(crate) live: BTreeMap<ObjectKey, Object>,
    pub(crate) known_equal: BTreeMap<ObjectKey, KnownEqual>,
    pub(crate) ceded: BTreeMap<ObjectKey, BTreeSet<FieldPath>>,
    pub(crate) inventory: Inventory,
    pub(crate) confirmation: Option<String>,
    /// Kinds that are served in another version only.
    pub(crate) unseen: Vec<String>,
    pub(crate) others: Others,
    /// Files below the application's path that gave the objects.
    pub(crate) sources: BTreeSet<String>,
    /// What gave no objects, and may hold some.
    pub(crate) doubts: Vec<Doubt>,
}

impl Bench {
    pub(crate) fn new(objects: Vec<Value>) -> Self {
        Self {
            application: Application {
                overrides: std::collections::BTreeMap::new(),
                name: "shop".into(),
                repository: "fleet".into(),
                location: Location::default(),
                path: "apps/shop".to_owned(),
                clusters: vec!["east".into()],
                namespace: "shop".to_owned(),
                mode: Mode::Observe,
                prune: Prune::Delete,
                conflicts: Conflicts::Refuse,
                suspend: false,
                deletion: DeletionPolicy::Orphan,
                policy: Policy::default(),
                hands_off: HandsOff::default(),
                deployer: None,
                access: Default::default(),
                order: Default::default(),
                build: Default::default(),
                links: Vec::new(),
            },
            objects,
            unseen: vec![],
            complete: Complete::Yes,
            live: BTreeMap::new(),
            known_equal: BTreeMap::new(),
            ceded: BTreeMap::new(),
            inventory: Inventory::default(),
            confirmation: None,
            others: Others::default(),
            sources: BTreeSet::from(["all.yaml".to_owned()]),
            doubts: vec![],
        }
    }

    pub(crate) fn compare(&self) -> Comparison {
        let objects = self.objects.iter().cloned().map(Object).collect();
        let desired = Desired {
            target: &target(),
            revision: &Revision::from("aaaa"),
            application: &self.application,
            installation: INSTALLATION,
            objects: &stamp(&self.application.name, INSTALLATION, objects),
            complete: self.complete,
            sources: &self.sources,
            doubts: &self.doubts,
            neighbours: &self.others,
        };
        self.with_cluster(|cluster| {
            compare(
                &desired,
                cluster,
                &self.inventory,
                self.confirmation.as_deref(),
            )
        })
    }

    pub(crate) fn retire(&self, deletion: DeletionPolicy) -> Comparison {
        self.with_cluster(|cluster| {
            retire(
                &Retired {
                    target: &target(),
                    revision: &Revision::from("bbbb"),
                    deletion,
                    neighbours: &self.others,
                },
                cluster,
                &self.inventory,
                self.confirmation.as_deref(),
            )
        })
    }

    fn with_cluster<T>(&self, ask: impl FnOnce(&ClusterState<'_>) -> T) -> T {
        ask(&ClusterState {
            live: &self.live,
            unseen: &|key| self.unseen.contains(&key.kind),
            scaled: &scale_targets(self.live.values()),
            known_equal: &self.known_equal,
            ceded: &self.ceded,
        })
    }

    /// Does what the edge does, and says how many objects it wrote.
    pub(crate) fn apply(&mut self, request: ApplyRequest) -> usize {
        let mut writes = request.prune.len() + request.orphan.len();
        for staged in request.stages.into_iter().flat_map(|stage| stage.objects) {
            let key = staged.object.key();
            let mut live = self.live.remove(&key).map_or(json!({}), |object| object.0);
            let before = Object(live.clone());
            let written = controller_fields(&before);
            let sent = to_apply(&staged.object, Some((&before, &written)), &staged.leave);
            if let Some(Value::Object(annotations)) = live.pointer_mut("/metadata/annotations") {
                annotations.remove(LEFT_FIELDS_ANNOTATION);
            }
            merge(&mut live, &sent.0);
            self.live.insert(key, Object(live));
            writes += 1;
        }
        for (key, _) in request.prune.iter() {
            self.live.remove(key);
        }
        for (key, _) in request.orphan.iter() {
            if let Some(object) = self.live.get_mut(key) {
                object.0["metadata"]["labels"] = json!({});
                object.0["metadata"]["annotations"] = json!({});
            }
        }
        self.inventory = request.inventory;
        writes
    }

    /// Compares and applies; after that, at most the inventory is left to write.
    #[track_caller]
    pub(crate) fn settle(&mut self) -> Comparison {
        let comparison = self.compare();
        if let Some(request) = comparison.request.clone() {
            self.apply(request);
        }
        let mut again = self.compare();
        if let Some(request) = again.request.take() {
            // The inventory forgets what was slow to go once it is gone.
            let is_live = |(key, _): &(ObjectKey, String)| self.live.contains_key(key);
            let is_done = request.stages.is_empty()
                && request.orphan.is_empty()
                && !request.prune.iter().any(is_live);
            assert!(is_done, "a second time finds more to do: {request:?}");
            self.apply(request);
            again = self.compare();
        }
        assert_eq!(again.request, None, "a third time finds more to do");
        comparison
    }

    pub(crate) fn live_mut(&mut self, name: &str) -> &mut Value {
        let object = self
            .live
            .iter_mut()
            .find(|(key, _)| key.name == name)
            .map(|(_, object)| object);
        &mut object.expect("it is live").0
    }
}

/// What other applications of this installation ask for: their names, with those of the objects.
#[derive(Default)]
pub(crate) struct Others {
    pub(crate) asks: BTreeMap<&'static str, Vec<&'static str>>,
    pub(crate) are_unread: bool,
}

impl Neighbours for Others {
    fn claim(&self, key: &ObjectKey) -> Claim {
        let mut names = self.asks.keys();
        let found = names.find(|name| self.asks(name, key) != Claim::Nobody);
        found.map_or(Claim::Nobody, |name| self.asks(name, key))
    }

    fn asks(&self, application: &str, key: &ObjectKey) -> Claim {
        match self.asks.get(application) {
            Some(_) if self.are_unread => Claim::NotRead,
            Some(names) if names.contains(&&*key.name) => Claim::By(application.to_owned()),
            _ => Claim::Nobody,
        }
    }
}

fn target() -> TargetKey {
    TargetKey {
        application: "shop".into(),
        cluster: "east".into(),
    }
}

/// Server-side apply by one manager: maps merge, the rest is replaced. Every write makes a new version.
fn merge(live: &mut Value, desired: &Value) {
    match (live, desired) {
        (Value::Object(live), Value::Object(desired)) => {
            for (key, value) in desired {
                merge(live.entry(key.clone()).or_insert(Value::Null), value);
            }
        }
        (live, desired) => *live = desired.clone(),
    }
}

pub(crate) fn config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "shop"},
        "data": {"key": "value"}})
}

pub(crate) fn deployment(name: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "shop"},
        "spec": {"replicas": 2, "template": {"spec": {"containers": [{"name": "web", "image": "web:1"}]}}}})
}

pub(crate) fn namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

pub(crate) fn many(count: usize) -> Vec<Value> {
    (0..count)
        .map(|index| config_map(&format!("map-{index:02}")))
        .collect()
}

pub(crate) fn names<'a>(keys: impl IntoIterator<Item = &'a ObjectKey>) -> Vec<String> {
    keys.into_iter().map(ToString::to_string).collect()
}

pub(crate) fn pruned(comparison: &Comparison) -> Vec<String> {
    leaving(comparison, |request| &request.prune)
}

pub(crate) fn orphaned(comparison: &Comparison) -> Vec<String> {
    leaving(comparison, |request| &request.orphan)
}

fn leaving(
    comparison: &Comparison,
    of: fn(&ApplyRequest) -> &Vec<(ObjectKey, String)>,
) -> Vec<String> {
    let request = comparison.request.iter();
    request
        .flat_map(|request| names(of(request).iter().map(|(key, _)| key)))
        .collect()
}

pub(crate) fn reasons(comparison: &Comparison) -> Vec<&str> {
    comparison
        .blocked
        .iter()
        .map(|blocked| blocked.reason.as_str())
        .collect()
}

pub(crate) fn notices(comparison: &Comparison) -> Vec<&str> {
    let notices = comparison.notices.iter();
    notices.map(|notice| notice.message.as_str()).collect()
}
