//! The live objects that Flux or Argo CD deploys, and the applications that they belong to.

use super::{CacheGap, Connection, ObservedCluster};
use regraft_alongside::{Hub, kinds, labelled_owner};
use regraft_model::apply::KindVersion;
use regraft_model::deployer::deployed_kinds;
use regraft_model::release::{Apis, Capabilities};
use regraft_model::{ApplicationName, Object, ObjectKey};
use std::collections::{BTreeMap, BTreeSet};

/// Most kinds of operators in one cluster. Each may cost a watch.
const MAX_OPERATED_KINDS: usize = 256;
/// The group and kind of an object in Git, and those of a link on the way to its pods.
const LINKS: [[(&str, &str); 2]; 3] = [
    [
        ("kafka.strimzi.io", "Kafka"),
        ("core.strimzi.io", "StrimziPodSet"),
    ],
    [
        ("serving.knative.dev", "Service"),
        ("serving.knative.dev", "Configuration"),
    ],
    [
        ("serving.knative.dev", "Service"),
        ("serving.knative.dev", "Revision"),
    ],
];

/// Indexes of other tools' objects.
#[derive(Debug, Default)]
pub(crate) struct DeployedObjects {
    /// The objects that carry the labels of each Flux unit.
    labelled: BTreeMap<ObjectKey, Vec<ObjectKey>>,
    /// The application of each object, and of each unit, that this member follows.
    applications: BTreeMap<ObjectKey, ApplicationName>,
    /// The custom kinds that own pods or workloads in this cluster.
    operated: Vec<KindVersion>,
    /// What charts read of the cluster.
    pub(crate) cluster: Capabilities,
    /// Whether any of this has changed since discovery was told.
    pub(crate) has_changed: bool,
}

impl DeployedObjects {
    pub(crate) fn labelled_for(&self, unit: &ObjectKey) -> &[ObjectKey] {
        self.labelled.get(unit).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn claim(&mut self, name: &ApplicationName, keys: impl Iterator<Item = ObjectKey>) {
        self.applications
            .extend(keys.map(|key| (key, name.clone())));
    }

    pub(crate) fn keep_only(&mut self, is_kept: impl Fn(&ObjectKey, &ApplicationName) -> bool) {
        self.applications.retain(|key, name| is_kept(key, name));
    }

    pub(super) fn application_of(&self, object: &Object) -> Option<&str> {
        if self.applications.is_empty() {
            return None;
        }
        let known = self.applications.get(&object.key());
        known
            .or_else(|| self.applications.get(&labelled_owner(object)?))
            .map(ApplicationName::as_str)
    }

    /// Follows a live object from one version to the next.
    pub(super) fn index(&mut self, key: &ObjectKey, before: Option<&Object>, now: Option<&Object>) {
        if let Some(object) = now {
            self.note_operator(object);
        }
        let [before, now] = [before, now].map(|object| labelled_owner(object?));
        if before == now || !kinds::is_deployed(key) {
            return;
        }
        self.has_changed = true;
        if let Some((unit, mut keys)) = before.and_then(|unit| self.labelled.remove_entry(&unit)) {
            keys.retain(|known| known != key);
            self.labelled
                .extend((!keys.is_empty()).then_some((unit, keys)));
        }
        if let Some(unit) = now {
            self.labelled.entry(unit).or_default().push(key.clone());
        }
    }

    pub(super) fn set_version(&mut self, version: String) {
        (self.has_changed, self.cluster.version) = (true, version);
    }

    pub(super) fn set_apis(&mut self, apis: std::sync::Arc<Apis>) {
        if self.cluster.apis != apis {
            (self.has_changed, self.cluster.apis) = (true, apis);
        }
    }

    /// Learns from an object's owner that an operator keeps pods running for that kind.
    pub(super) fn note_operator(&mut self, object: &Object) {
        let stays = match object.kind() {
            "Pod" => matches!(object.text("/spec/restartPolicy"), "" | "Always"),
            _ => {
                object.workload_kind().is_long_running()
                    || LINKS
                        .iter()
                        .any(|[_, link]| *link == (object.group(), object.kind()))
            }
        };
        let owner = stays.then(|| object.parent_key()).flatten();
        let Some(owner) =
            owner.filter(|owner| kinds::is_custom(owner) && self.operated_kind(owner).is_none())
        else {
            return;
        };
        let mut references = object.list("/metadata/ownerReferences").iter();
        let version = references.find_map(|reference| {
            reference["apiVersion"]
                .as_str()
                .filter(|_| reference["kind"] == owner.kind)
        });
        if let Some(version) = version.filter(|_| self.operated.len() < MAX_OPERATED_KINDS) {
            self.operated.push(KindVersion::new(version, &owner.kind));
            self.has_changed = true;
        }
    }

    pub(crate) fn operated_kind(&self, key: &ObjectKey) -> Option<&KindVersion> {
        self.operated
            .iter()
            .find(|kind| kind.kind == key.kind && kind.group() == key.group)
    }

    pub(super) fn forget_objects(&mut self) {
        self.labelled.clear();
    }
}

impl ObservedCluster {
    /// The objects of Flux and Argo CD, if they are current.
    pub(crate) fn listed_hub(&self) -> Option<&Hub> {
        (matches!(self.connection, Connection::Up { .. }) && self.hub.is_listed())
            .then_some(&self.hub)
    }

    /// Whether regraft watches other tools' applications here.
    pub(super) fn is_alongside(&self) -> bool {
        self.watched
            .as_ref()
            .is_some_and(|(_, kinds)| kinds.contains(&KindVersion::deployers()))
    }

    /// None if no operator runs pods for this kind of custom resource. The error says why regraft cannot see it.
    pub(crate) fn sees_operated(&self, key: &ObjectKey) -> Option<Result<(), CacheGap>> {
        let kind = self.deployed.operated_kind(key)?;
        Some(
            self.kinds
                .cache_gap(&BTreeSet::from([kind.clone()]))
                .map_or(Ok(()), Err),
        )
    }

    /// The right that regraft lacks on the way from a custom resource to its pods.
    pub(crate) fn unseen_link(&self, key: &ObjectKey) -> Option<String> {
        let mut own = LINKS
            .iter()
            .filter(|[top, _]| *top == (&*key.group, &*key.kind));
        let [_, (group, kind)] =
            own.find(|[_, (group, kind)]| !self.foreign.is_seen(group, kind))?;
        Some(format!("grant `list` and `watch` on {kind}.{group}"))
    }

    /// Why the cache is incomplete or stale for an application with these objects. Labels may bring it objects of any kind.
    pub(crate) fn deployed_cache_gap(&self, inventory: &BTreeSet<ObjectKey>) -> Option<CacheGap> {
        let matters = |kind: &KindVersion| {
            !self.kinds.is_known(kind) || inventory.iter().any(|key| key.kind == kind.kind)
        };
        self.kinds
            .cache_gap(&deployed_kinds().filter(matters).collect())
    }
}
