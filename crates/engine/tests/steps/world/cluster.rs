//! The API server of the cluster `eu`, and its Deployment controller.

use super::objects::{deployment_status, listed, merge, owner};
use super::{INSTALLATION, UID, World};
use regraft_engine::{Effect, Event};
use regraft_model::admission::{AdmissionRequest, Objection};
use regraft_model::apply::{
    Act, ActOutcome, ActRequest, ApplyFailure, ApplyOutcome, ApplyRequest, ClusterEvent,
    DISRUPTION_BUDGET, Inventory, KindVersion, NOT_OURS, Retry, Write, Written,
};
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The kinds that an automatic cluster lists, besides those that regraft always watches.
const KINDS: [(&str, &str); 15] = [
    ("v1", "Namespace"),
    ("v1", "Service"),
    ("v1", "ConfigMap"),
    ("v1", "Secret"),
    ("v1", "ResourceQuota"),
    ("rbac.authorization.k8s.io/v1", "Role"),
    ("apps/v1", "Deployment"),
    ("batch/v1", "CronJob"),
    ("batch/v1", "Job"),
    ("argoproj.io/v1alpha1", "Rollout"),
    ("flagger.app/v1beta1", "Canary"),
    ("example.com/v1", "Database"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
    ("networking.istio.io/v1", "DestinationRule"),
    ("gateway.networking.k8s.io/v1", "HTTPRoute"),
];

pub(crate) struct Cluster {
    /// If set, the cluster answers watches, applies and acts by itself.
    pub(crate) rollouts: Option<Rollouts>,
    /// The newest apply that has no answer yet.
    pub(crate) applying: Option<ApplyRequest>,
    /// The installation that wrote the inventory which [`World::reconnect`] lists.
    pub(crate) inventory_owner: &'static str,
    /// Answers a dry run. `None` leaves it unanswered.
    pub(crate) admission: fn(&AdmissionRequest) -> Option<Vec<Objection>>,
    /// Acts with this verb fail for this reason.
    pub(crate) refuses: Option<(&'static str, &'static str)>,
    /// Whether the answers to acts are lost.
    pub(crate) loses_answers: bool,
    pub(crate) dry_runs: Vec<AdmissionRequest>,
    /// Every write of an act, as `evict web-1`.
    pub(crate) writes: Vec<String>,
    /// The number of `Act` effects, and of `Stop` effects.
    pub(crate) act_requests: usize,
    pub(crate) stops: usize,
    pub(crate) objects: BTreeMap<ObjectKey, Value>,
    inventories: BTreeMap<String, Inventory>,
    resource_version: u64,
    /// Changes that the watch has not sent yet.
    changes: Vec<ClusterEvent>,
}

/// What the Deployment controller does after an apply. Every Deployment has two pods.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rollouts {
    /// It reports the rollout as complete, and touches no ReplicaSet.
    Instant,
    /// It creates a ReplicaSet for each new template. The test starts the pods.
    Pending,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            rollouts: None,
            applying: None,
            inventory_owner: INSTALLATION,
            admission: |_| Some(Vec::new()),
            refuses: None,
            loses_answers: false,
            dry_runs: Vec::new(),
            writes: Vec::new(),
            act_requests: 0,
            stops: 0,
            objects: BTreeMap::new(),
            inventories: BTreeMap::new(),
            resource_version: 0,
            changes: Vec::new(),
        }
    }
}

impl Cluster {
    /// The first object with this name, of any kind.
    pub(crate) fn object(&self, name: &str) -> Option<&Value> {
        self.objects
            .values()
            .find(|object| object["metadata"]["name"] == name)
    }

    pub(crate) fn of_kind(&self, kind: &str) -> impl Iterator<Item = &Value> {
        self.objects
            .values()
            .filter(move |object| object["kind"] == kind)
    }

    pub(crate) fn is_cordoned(&self, node: &str) -> bool {
        self.object(node).unwrap()["spec"]["unschedulable"] == true
    }

    /// The ReplicaSets of a Deployment, oldest first.
    pub(crate) fn replica_sets(&self, deployment: &str) -> Vec<&Value> {
        let is_owned = |set: &&Value| set["metadata"]["ownerReferences"][0]["name"] == deployment;
        self.of_kind("ReplicaSet").filter(is_owned).collect()
    }

    /// The objects of the apply under way.
    pub(crate) fn staged(&self) -> Vec<Object> {
        self.applying.iter().flat_map(staged).collect()
    }

    /// The first object of a kind in the apply under way.
    pub(crate) fn staged_kind(&self, kind: &str) -> Option<Value> {
        Some(
            self.staged()
                .into_iter()
                .find(|object| object.kind() == kind)?
                .0,
        )
    }

    pub(super) fn admit(&mut self, effect: &Effect) -> Option<Event> {
        let Effect::Admit {
            incident, request, ..
        } = effect
        else {
            return None;
        };
        self.dry_runs.push(AdmissionRequest::clone(request));
        Some(Event::Admitted {
            incident: incident.clone(),
            objections: (self.admission)(request)?,
            request: request.clone(),
        })
    }

    pub(super) fn answer(&mut self, effect: &Effect) -> Vec<Event> {
        match (effect, self.rollouts) {
            (Effect::Watch { .. }, Some(_)) => return self.list(),
            (Effect::Apply(request), Some(rollouts)) => return self.apply(request, rollouts),
            (Effect::Act(request), Some(_)) => return self.act(request),
            (Effect::Apply(request), None) => self.applying = Some(ApplyRequest::clone(request)),
            (Effect::Stop { .. }, _) => self.stops += 1,
            _ => {}
        }
        Vec::new()
    }

    fn list(&mut self) -> Vec<Event> {
        let objects = self.objects.values().cloned();
        let kinds = KindVersion::ALWAYS_WATCHED.into_iter().chain(KINDS);
        self.changes = vec![ready(UID)];
        self.changes
            .extend(objects.map(|object| ClusterEvent::Seen(Object(object))));
        self.changes
            .extend(kinds.map(|(version, kind)| listed(version, kind)));
        self.changes
            .push(ClusterEvent::Inventories(self.inventories.clone()));
        self.watch_events()
    }

    fn apply(&mut self, request: &ApplyRequest, rollouts: Rollouts) -> Vec<Event> {
        let application = request.target.application.to_string();
        self.inventories
            .insert(application, request.inventory.clone());
        for pod in &request.replace {
            self.delete(&pod.name);
        }
        let mut events = self.watch_events();
        let mut written = Vec::new();
        for mut object in staged(request) {
            object.0["metadata"]["uid"] = object.name().into();
            if object.kind() == "Rollout" {
                object.0["metadata"]["generation"] = self.resource_version.into();
            }
            if let Some(status) = self
                .objects
                .get(&object.key())
                .and_then(|live| live.get("status"))
            {
                object.0["status"] = status.clone();
            }
            written.push(self.put(object.0));
        }
        for deployment in written
            .iter()
            .filter(|object| object.kind() == "Deployment")
        {
            self.roll_out(deployment.clone(), rollouts);
        }
        events.push(applied(request, written));
        events.extend(self.watch_events());
        events
    }

    fn roll_out(&mut self, mut deployment: Object, rollouts: Rollouts) {
        let name = deployment.name().to_owned();
        let template = deployment.0["spec"]["template"].clone();
        let sets = self.replica_sets(&name);
        if rollouts == Rollouts::Instant {
            deployment.0["status"] = deployment_status(2, 2, "NewReplicaSetAvailable");
        } else if sets
            .last()
            .is_none_or(|set| set["spec"]["template"] != template)
        {
            let revision = (sets.len() + 1).to_string();
            let set = format!("{name}-{revision}");
            self.put(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet",
                "metadata": {"name": set, "namespace": "shop", "uid": set, "ownerReferences": owner("Deployment", &name),
                    "annotations": {"deployment.kubernetes.io/revision": revision}},
                "spec": {"replicas": 2, "template": template}}));
            deployment.0["status"] = deployment_status(3, 2, "ReplicaSetUpdated");
        }
        // An apply leaves the replicas out if an autoscaler owns them.
        if deployment.0["spec"]["replicas"] != 0 {
            deployment.0["spec"]["replicas"] = json!(2);
        }
        self.put(deployment.0);
    }

    fn act(&mut self, request: &ActRequest) -> Vec<Event> {
        self.act_requests += 1;
        let acts = request.acts.iter();
        let failures = acts
            .filter_map(|act| self.carry_out(request, act))
            .collect();
        let mut events = self.watch_events();
        if !self.loses_answers {
            events.push(Event::Acted(ActOutcome {
                number: request.number,
                target: request.target.clone(),
                failures,
            }));
        }
        events
    }

    /// Returns the failure of the act, if it fails.
    fn carry_out(&mut self, request: &ActRequest, act: &Act) -> Option<ApplyFailure> {
        let key = act.key();
        let failure = |reason: &str, message: &str| ApplyFailure {
            key: Some(act.key()),
            retry: if reason == DISRUPTION_BUDGET {
                Retry::Waiting
            } else {
                Retry::Stalled
            },
            reason: reason.to_owned(),
            message: message.to_owned(),
        };
        if let Some((_, reason)) = self.refuses.filter(|(verb, _)| *verb == act.verb()) {
            return Some(failure(reason, reason));
        }
        let live = self.objects.get(&key).cloned().map(Object);
        let write = match request.write(act, live.as_ref()) {
            Ok(write) => write?,
            Err(message) => return Some(failure(NOT_OURS, &message)),
        };
        self.writes.push(format!("{} {}", act.verb(), key.name));
        match write {
            Write::Patch(mut patch) => {
                // A ReplicaSet releases and adopts a pod by its labels.
                match act {
                    Act::Release(_) => patch["metadata"]["ownerReferences"] = Value::Null,
                    Act::Restore(_) => {
                        patch["metadata"]["ownerReferences"] = owner("ReplicaSet", "web-h")
                    }
                    _ => {}
                }
                self.patch(&key.name, &patch);
            }
            Write::Create(object) => drop(self.put(object.0)),
            Write::Evict(_) | Write::Delete(_) => self.delete(&key.name),
        }
        None
    }

    fn put(&mut self, mut object: Value) -> Object {
        self.resource_version += 1;
        object["metadata"]["resourceVersion"] = self.resource_version.to_string().into();
        let object = Object(object);
        self.objects.insert(object.key(), object.0.clone());
        self.changes.push(ClusterEvent::Seen(object.clone()));
        object
    }

    fn patch(&mut self, name: &str, patch: &Value) {
        let mut object = self.object(name).unwrap().clone();
        merge(&mut object, patch);
        self.put(object);
    }

    fn delete(&mut self, name: &str) {
        let object = Object(self.object(name).unwrap().clone());
        let (kind, key) = (KindVersion::of(&object), object.key());
        self.objects.remove(&key);
        self.changes.push(ClusterEvent::Gone { kind, key });
    }

    fn watch_events(&mut self) -> Vec<Event> {
        self.changes
            .drain(..)
            .map(|event| in_cluster("eu", event))
            .collect()
    }
}

impl World {
    /// Creates or replaces an object in the cluster.
    pub(crate) fn put(&mut self, object: Value) {
        self.cluster.put(object);
        self.send_changes();
    }

    /// Changes an object by a JSON merge patch.
    pub(crate) fn patch(&mut self, name: &str, patch: &Value) {
        self.cluster.patch(name, patch);
        self.send_changes();
    }

    pub(crate) fn change(&mut self, kind: &str, name: &str, edit: impl FnOnce(&mut Value)) {
        let found = self
            .cluster
            .of_kind(kind)
            .find(|object| object["metadata"]["name"] == name);
        let mut object = found.unwrap().clone();
        edit(&mut object);
        self.put(object);
    }

    pub(crate) fn delete(&mut self, name: &str) {
        self.cluster.delete(name);
        self.send_changes();
    }

    /// Opens a new connection, which lists all objects.
    pub(crate) fn connect(&mut self) {
        let events = self.cluster.list();
        self.send_all(events);
    }

    fn send_changes(&mut self) {
        let events = self.cluster.watch_events();
        self.send_all(events);
    }
}

pub(crate) fn in_cluster(name: &str, event: ClusterEvent) -> Event {
    let cluster = name.into();
    Event::Cluster { cluster, event }
}

pub(crate) fn ready(uid: &str) -> ClusterEvent {
    ClusterEvent::Ready {
        uid: uid.to_owned(),
        version: "v1.34.2".to_owned(),
    }
}

pub(super) fn staged(request: &ApplyRequest) -> Vec<Object> {
    let staged = request.stages.iter().flat_map(|stage| &stage.objects);
    staged.map(|staged| staged.object.clone()).collect()
}

/// The answer to an apply that wrote these objects.
pub(super) fn applied(request: &ApplyRequest, objects: Vec<Object>) -> Event {
    Event::Applied(ApplyOutcome {
        number: request.number,
        target: request.target.clone(),
        revision: request.revision.clone(),
        objects: objects
            .into_iter()
            .map(|object| (object, Written::Written))
            .collect(),
        ..ApplyOutcome::default()
    })
}
