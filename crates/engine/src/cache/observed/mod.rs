//! One cluster as its watches last showed it: objects, who owns whom, and whether that can be trusted now.

mod autoscalers;
mod claims;
mod events;
mod foreign;
mod kinds;
mod live;
mod load_test;
mod nodes;
mod sightings;

pub(crate) use autoscalers::Autoscaler;
pub(crate) use kinds::{Hidden, KIND_UNSEEN};

use events::Events;
use kinds::{Kinds, Presence};
use live::Live;
use regraft_detect::{Census, WorkloadView};
use regraft_diff::{scale_target, scale_targets};
use regraft_model::apply::{ClusterEvent, Inventory, KindScope, KindVersion};
use regraft_model::object::APPLICATION_LABEL;
use regraft_model::workload::REPLICA_SET;
use regraft_model::{ApplicationName, Object, ObjectKey};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Kinds that scale workloads, among those that are always watched. Without them nobody knows whose `replicas` are.
const SCALERS: [(&str, &str); 2] = [
    ("autoscaling/v2", "HorizontalPodAutoscaler"),
    ("keda.sh/v1alpha1", "ScaledObject"),
];

/// One cluster.
#[derive(Debug, Default)]
pub(crate) struct ObservedCluster {
    /// What the edge was last asked to watch.
    pub(crate) watched: Option<(String, BTreeSet<KindVersion>)>,
    /// Whether it can be seen.
    pub(crate) connection: Connection,
    /// Inventories by application, absent until told: missing is never empty.
    pub(crate) inventories: Option<BTreeMap<String, Inventory>>,
    /// Live objects.
    pub(crate) live: Live,
    /// Its nodes, and which pods are ready or fail on them.
    pub(crate) census: Census,
    /// Workloads that something scales.
    pub(crate) scaled: BTreeSet<ObjectKey>,
    /// Objects of other controllers.
    pub(crate) foreign: foreign::Foreign,
    sightings: sightings::Sightings,
    /// The application that looks after its nodes, if this member works on it.
    pub(crate) keeper: Option<ApplicationName>,
    /// Whether a pod has changed in a way that the keeper has not heard of.
    has_pod_news: bool,
    /// The reversals of each workload's autoscaler.
    pub(crate) swings: BTreeMap<ObjectKey, regraft_detect::Swings>,
    /// Objects whose `replicas` the controller manager wrote.
    scaled_before: BTreeSet<ObjectKey>,
    /// What the cluster said of each kind that is watched.
    kinds: Kinds,
    children: BTreeMap<String, BTreeSet<ObjectKey>>,
    events: Events,
}

/// Whether a cluster can be seen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Connection {
    /// Nothing was told yet.
    #[default]
    Unknown,
    /// Connected, with the UID of its `kube-system`.
    Up {
        /// UID.
        uid: String,
    },
    /// Not reachable: what is known is stale (I7).
    Lost {
        /// Why.
        reason: String,
    },
}

/// The targets that an event means something for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Affected {
    /// Only these applications.
    Applications(BTreeSet<ApplicationName>),
    /// Every target of the cluster.
    All,
}

impl Affected {
    fn nothing() -> Self {
        Affected::Applications(BTreeSet::new())
    }

    fn and(self, other: Affected) -> Affected {
        match (self, other) {
            (Affected::Applications(mut one), Affected::Applications(mut other)) => {
                one.append(&mut other);
                Affected::Applications(one)
            }
            _ => Affected::All,
        }
    }
}

impl ObservedCluster {
    pub(crate) fn observe(&mut self, event: ClusterEvent) -> Affected {
        match event {
            ClusterEvent::Ready { uid, .. } => {
                self.forget_all();
                self.connection = Connection::Up { uid };
                Affected::All
            }
            ClusterEvent::Lost { reason } => {
                self.connection = Connection::Lost { reason };
                Affected::All
            }
            ClusterEvent::Inventories(now) => match self.inventories.replace(now) {
                Some(before) => self.differing_inventories(&before),
                None => Affected::All,
            },
            ClusterEvent::Listed { kind, scope } => {
                self.kinds.set_scope(&kind, scope);
                self.note(kind, Presence::Listed)
            }
            ClusterEvent::NoSuchKind {
                kind,
                served_otherwise,
            } => {
                let presence = match served_otherwise {
                    true => Presence::Otherwise,
                    false => Presence::Absent,
                };
                self.note(kind, presence)
            }
            ClusterEvent::Unseen { kind, reason } => self.note(kind, Presence::Unseen { reason }),
            ClusterEvent::Seen(object) => self.see(object),
            ClusterEvent::Foreign(event) => self.observe_foreign(*event),
            ClusterEvent::Gone { key, .. } => self.lose(&key),
        }
    }

    /// Something was said of a whole kind.
    fn note(&mut self, kind: KindVersion, presence: Presence) -> Affected {
        let scales = SCALERS.contains(&(kind.api_version.as_str(), kind.kind.as_str()));
        self.kinds.observe(kind, presence);
        if scales {
            self.find_scaled();
        }
        Affected::All
    }

    /// Forgets the kinds that are not watched any more: nobody tells when their objects go, so they would be stale when
    /// they are asked for again (I7).
    pub(crate) fn watch_only(&mut self, kinds: &BTreeSet<KindVersion>) {
        let before = self.watched.as_ref().map(|(_, kinds)| kinds);
        let dropped: BTreeSet<KindVersion> = before
            .into_iter()
            .flatten()
            .filter(|kind| !kinds.contains(kind) && !kind.is_always_watched())
            .cloned()
            .collect();
        self.kinds.forget(&dropped);
        let is_dropped = |key: &&ObjectKey| {
            let of_key = |object| dropped.contains(&KindVersion::of(object));
            dropped.iter().any(|it| it.kind == key.kind) && self.live.get(key).is_some_and(of_key)
        };
        let gone: Vec<ObjectKey> = self.live.keys().filter(is_dropped).cloned().collect();
        for key in gone {
            self.lose(&key);
        }
    }

    /// Why not all that is there of these kinds, and all that scales, is known as it is now.
    pub(crate) fn hidden(&self, kinds: &BTreeSet<KindVersion>) -> Option<Hidden> {
        let is_known = |(version, kind)| self.kinds.is_known(&KindVersion::new(version, kind));
        if self.inventories.is_none() || !SCALERS.into_iter().all(is_known) {
            return Some(Hidden::listing());
        }
        self.kinds.hidden(kinds)
    }

    /// Whether objects of this one's kind may be there that were not told.
    pub(crate) fn is_unseen(&self, key: &ObjectKey) -> bool {
        self.kinds.is_unseen(key)
    }

    /// Why nobody can say how workloads are: their pods are not known as they are now.
    pub(crate) fn hidden_pods(&self) -> Option<Hidden> {
        let kinds = [KindVersion::new("v1", "Pod"), REPLICA_SET.kind_version()];
        self.hidden(&BTreeSet::from(kinds))
    }

    /// The inventory of an application; none also where inventories were not told yet.
    pub(crate) fn inventory(&self, application: &ApplicationName) -> Option<&Inventory> {
        self.inventories.as_ref()?.get(application.as_str())
    }

    /// Puts in what the server answered to a write, unless the watch was faster.
    pub(crate) fn see(&mut self, object: Object) -> Affected {
        if object.kind() == "Event" {
            let affected = self.concerned_by(&object);
            self.events.see(object, self.live.uids());
            return affected;
        }
        let key = object.key();
        if let Some(known) = self.live.get(&key)
            && is_older(&object, known)
        {
            return Affected::nothing();
        }
        self.forget_links(&key);
        if let Some((_, _, uid)) = object.controller() {
            self.children
                .entry(uid.to_owned())
                .or_default()
                .insert(key.clone());
        }
        self.follow_swings(&object, Some(&object));
        // The status of an autoscaler changes all the time, its workload hardly ever.
        let scales = scale_target(&object) != self.live.get(&key).and_then(scale_target);
        if is_scaled_by_controller(&object) {
            self.scaled_before.insert(key.clone());
            if self.are_scalers_unseen() {
                self.scaled.insert(key.clone());
            }
        }
        let affected = self.owner_of(&object);
        let affected = match self.live.get(&key) {
            // Who held it before learns that somebody took the label off.
            Some(before) => affected.and(self.owner_of(before)),
            None => affected,
        };
        let affected = affected.and(self.update_census(&key, Some(&object)));
        self.sightings.see_own(&key, Some(&object));
        self.live.insert(key, object);
        self.live.tidy();
        if scales {
            self.find_scaled();
            return Affected::All;
        }
        affected
    }

    /// Objects of Git as this cluster knows them: where the server says that a kind lives in no namespace, the one that
    /// was taken for granted when they were rendered is left out.
    pub(crate) fn placed<'a>(&self, objects: &'a [Object]) -> Cow<'a, [Object]> {
        let is_misplaced = |object: &Object| {
            let scope = || self.kinds.scope_of(object.group(), object.kind());
            !object.namespace().is_empty() && scope() == KindScope::Cluster
        };
        if !objects.iter().any(is_misplaced) {
            return Cow::Borrowed(objects);
        }
        let mut placed = objects.to_vec();
        for object in placed.iter_mut().filter(|it| is_misplaced(it)) {
            if let Some(metadata) = object.0["metadata"].as_object_mut() {
                metadata.remove("namespace");
            }
        }
        Cow::Owned(placed)
    }

    /// What belongs to a workload: its ReplicaSets, pods and events.
    pub(crate) fn view_of<'a>(&'a self, workload: &'a Object) -> WorkloadView<'a> {
        let children = self.children_of(workload);
        let (replica_sets, mut pods): (Vec<_>, Vec<_>) = children
            .into_iter()
            .partition(|object| object.kind() == REPLICA_SET.kind);
        for replica_set in &replica_sets {
            pods.extend(self.children_of(replica_set));
        }
        let events = std::iter::once(workload)
            .chain(replica_sets.iter().copied())
            .chain(pods.iter().copied())
            .flat_map(|object| self.events.of(object))
            .collect();
        WorkloadView {
            workload,
            replica_sets,
            pods,
            events,
        }
    }

    /// Only an event shows that a pod cannot mount a volume, or that a claim gets none. Other events wait for the next reconcile.
    fn concerned_by(&self, event: &Object) -> Affected {
        let kind = match event.text("/reason") {
            "FailedMount" => "Pod",
            claims::PROVISIONING_FAILED => "PersistentVolumeClaim",
            _ => return Affected::nothing(),
        };
        let object = self.live.get(&ObjectKey {
            group: String::new(),
            kind: kind.to_owned(),
            namespace: event.text("/involvedObject/namespace").to_owned(),
            name: event.text("/involvedObject/name").to_owned(),
        });
        object.map_or_else(Affected::nothing, |object| self.owner_of(object))
    }

    fn differing_inventories(&self, before: &BTreeMap<String, Inventory>) -> Affected {
        let now = self.inventories.as_ref();
        let names = now
            .into_iter()
            .flat_map(BTreeMap::keys)
            .chain(before.keys());
        let differs = |name: &&String| now.and_then(|now| now.get(*name)) != before.get(*name);
        Affected::Applications(names.filter(differs).map(|it| it.as_str().into()).collect())
    }

    fn children_of(&self, owner: &Object) -> Vec<&Object> {
        let keys = self.children.get(owner.uid());
        keys.into_iter()
            .flatten()
            .filter_map(|key| self.live.get(key))
            .collect()
    }

    pub(crate) fn lose(&mut self, key: &ObjectKey) -> Affected {
        let Some(object) = self.live.get(key).cloned() else {
            return Affected::nothing();
        };
        let affected = self.owner_of(&object);
        self.forget_links(key);
        let affected = affected.and(self.update_census(key, None));
        self.sightings.see_own(key, None);
        self.live.remove(key);
        self.live.tidy();
        self.events.forget(&object);
        self.follow_swings(&object, None);
        if is_scaler(&object) {
            self.find_scaled();
            return Affected::All;
        }
        affected
    }

    /// The application an object belongs to: by its label, or by that of the workload that owns it.
    fn owner_of(&self, object: &Object) -> Affected {
        let mut current = object;
        // Pod -> ReplicaSet -> Deployment is the longest chain there is.
        for _ in 0..3 {
            if let Some(name) = current.label(APPLICATION_LABEL) {
                return Affected::Applications(BTreeSet::from([name.into()]));
            }
            match current.controller_key().and_then(|key| self.live.get(&key)) {
                Some(owner) => current = owner,
                None => return Affected::nothing(),
            }
        }
        Affected::nothing()
    }

    /// Autoscalers that cannot be seen are known by what they did: what they scaled before is left to them.
    fn find_scaled(&mut self) {
        let autoscalers = self.live.scanned("autoscaling", "HorizontalPodAutoscaler");
        self.scaled =
            scale_targets(autoscalers.chain(self.live.scanned("keda.sh", "ScaledObject")));
        if self.are_scalers_unseen() {
            self.scaled.extend(self.scaled_before.iter().cloned());
        }
    }

    pub(crate) fn are_scalers_unseen(&self) -> bool {
        let is_unseen = |(version, kind)| {
            let kind = KindVersion::new(version, kind);
            self.kinds.why_unseen(&kind).is_some()
        };
        SCALERS.into_iter().any(is_unseen)
    }

    fn forget_links(&mut self, key: &ObjectKey) {
        self.scaled_before.remove(key);
        let owner = self.live.get(key).and_then(|known| known.controller());
        if let Some((_, _, uid)) = owner
            && let Some(siblings) = self.children.get_mut(uid)
        {
            siblings.remove(key);
            if siblings.is_empty() {
                let uid = uid.to_owned();
                self.children.remove(&uid);
            }
        }
    }

    fn forget_all(&mut self) {
        self.inventories = None;
        self.live = Live::default();
        self.foreign = foreign::Foreign::default();
        self.sightings = sightings::Sightings::default();
        let depth = std::mem::take(&mut self.census).roster.depth();
        self.census.roster.set_depth(depth);
        self.scaled.clear();
        self.swings.clear();
        self.scaled_before.clear();
        self.kinds = Kinds::default();
        self.children.clear();
        self.events = Events::default();
    }
}

/// Whether the controller manager owns `replicas`: it writes them for autoscalers only.
fn is_scaled_by_controller(object: &Object) -> bool {
    let owners = object.list("/metadata/managedFields").iter();
    let mut scaling = owners.filter(|it| it.pointer("/fieldsV1/f:spec/f:replicas").is_some());
    scaling.any(|it| it["manager"] == "kube-controller-manager")
}

fn is_scaler(object: &Object) -> bool {
    matches!(object.kind(), "HorizontalPodAutoscaler" | "ScaledObject")
}

/// Whether `object` is an older version of the same incarnation. Versions of one cluster's object compare as
/// numbers where both are numbers (since Kubernetes 1.35 that is promised); otherwise the newcomer wins.
fn is_older(object: &Object, known: &Object) -> bool {
    let version = |object: &Object| object.resource_version().parse::<u64>().ok();
    object.uid() == known.uid()
        && matches!((version(object), version(known)), (Some(new), Some(old)) if new < old)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_the_server_keeps_outside_namespaces_has_none() {
        let rendered = ["Issuer", "ClusterIssuer"].map(|kind| {
            Object(json!({
                "apiVersion": "cert-manager.io/v1", "kind": kind,
                "metadata": {"name": "ca", "namespace": "shop"},
            }))
        });
        let mut observed = ObservedCluster::default();
        let namespaces = |observed: &ObservedCluster| {
            let placed = observed.placed(&rendered);
            [0, 1].map(|at| placed[at].namespace().to_owned())
        };
        assert_eq!(namespaces(&observed), ["shop", "shop"]);
        for (kind, scope) in [
            ("Issuer", KindScope::Namespaced),
            ("ClusterIssuer", KindScope::Cluster),
        ] {
            let kind = KindVersion::new("cert-manager.io/v1", kind);
            observed.observe(ClusterEvent::Listed { kind, scope });
        }
        assert_eq!(namespaces(&observed), ["shop", ""]);
        // The definition was made anew, and now says otherwise.
        let kind = KindVersion::new("cert-manager.io/v1", "ClusterIssuer");
        let scope = KindScope::Namespaced;
        observed.observe(ClusterEvent::Listed { kind, scope });
        assert_eq!(namespaces(&observed), ["shop", "shop"]);
    }

    fn unseen(version: &str, kind: &str) -> ClusterEvent {
        ClusterEvent::Unseen {
            kind: KindVersion::new(version, kind),
            reason: "not permitted".to_owned(),
        }
    }

    fn listed(version: &str, kind: &str) -> ClusterEvent {
        ClusterEvent::Listed {
            kind: KindVersion::new(version, kind),
            scope: KindScope::Namespaced,
        }
    }

    #[test]
    fn what_is_not_seen_is_told_with_the_reason_until_it_is_listed_anew() {
        let mut observed = ObservedCluster::default();
        let maps = BTreeSet::from([KindVersion::new("v1", "ConfigMap")]);
        let hidden = |observed: &ObservedCluster| observed.hidden(&maps).map(|it| it.message);
        let listing = Some("its objects are still being listed".to_owned());
        observed.observe(ClusterEvent::Inventories(BTreeMap::new()));
        observed.observe(listed("v1", "ConfigMap"));
        assert_eq!(hidden(&observed), listing, "nobody knows what is scaled");
        for (version, kind) in SCALERS {
            observed.observe(unseen(version, kind));
        }
        assert_eq!(
            hidden(&observed),
            None,
            "a member may go on without autoscalers"
        );
        observed.observe(unseen("v1", "ConfigMap"));
        let message = hidden(&observed).unwrap();
        assert_eq!(message, "ConfigMap (v1) cannot be seen: not permitted");
        observed.observe(listed("v1", "ConfigMap"));
        assert_eq!(hidden(&observed), None);
        assert!(observed.hidden_pods().is_some());
    }

    #[test]
    fn what_an_unseen_autoscaler_scaled_is_left_to_it() {
        let owned_by = |name: &str, manager: &str| {
            Object(
                json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name,
                "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]}}),
            )
        };
        let mut observed = ObservedCluster::default();
        let (version, kind) = SCALERS[0];
        let scaled = |observed: &ObservedCluster| {
            let names = observed.scaled.iter().map(|key| key.name.clone());
            names.collect::<Vec<_>>()
        };
        observed.see(owned_by("before", "kube-controller-manager"));
        observed.see(owned_by("by-hand", "kubectl"));
        assert!(scaled(&observed).is_empty());
        observed.observe(unseen(version, kind));
        observed.see(owned_by("later", "kube-controller-manager"));
        assert_eq!(scaled(&observed), ["before", "later"]);
        observed.observe(listed(version, kind));
        assert!(scaled(&observed).is_empty(), "none of them is there");
    }
}
