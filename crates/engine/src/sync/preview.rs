//! Previews a sync without applying it.

use super::Syncer;
use crate::fleet::Others;
use crate::{Cache, MemberState, Sources};
use regraft_diff::waves::{is_ordered, is_passing};
use regraft_diff::{
    Claim, ClusterState, Complete, Desired, Neighbours, compare, object_to_apply, runs_once,
    scale_targets,
};
use regraft_model::{Application, ClusterName, FieldPath, Object, ObjectKey, Revision, TargetKey};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The writes and deletions that a sync would request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SyncPreview {
    /// The objects to apply. Fields that other managers own keep their live values.
    pub objects: Vec<Object>,
    /// The fields that other managers own.
    pub left: BTreeMap<ObjectKey, Vec<FieldPath>>,
    /// The objects to prune, including those that need a confirmation.
    pub deletions: Vec<ObjectKey>,
}

/// See [`crate::Engine::wanted`].
pub(crate) fn preview(
    state: &MemberState,
    sources: &Sources,
    cache: &Cache,
    application: &Application,
    cluster: &ClusterName,
    objects: &[Object],
    sync: Option<&Syncer>,
) -> SyncPreview {
    let observed = cache.observed.get(cluster);
    let adapted = with_target_build(
        sources,
        &TargetKey::new(&application.name, cluster),
        objects,
    );
    let objects = adapted.as_deref().unwrap_or(objects);
    let installation = state.installation.as_deref();
    let objects =
        &*super::counts::with_counts(objects.into(), (application, cluster), installation);
    let placed = observed.map(|observed| observed.placed(objects));
    let objects = placed.as_deref().unwrap_or(objects);
    let mut scaled = scale_targets(objects);
    scaled.extend(
        observed
            .into_iter()
            .flat_map(|observed| observed.scaled.iter().cloned()),
    );
    let inventory = observed.and_then(|observed| observed.inventory(&application.name));
    let is_done = |object: &Object| {
        let ran = inventory.and_then(|inventory| inventory.notes.ran.get(&object.key()));
        let exists = observed.is_some_and(|observed| observed.live.contains_key(&object.key()));
        !exists && ran.is_some() && ran == runs_once(object).as_ref()
    };
    let order = application.hands_off.waves_and_hooks;
    let is_hook =
        |object: &Object| is_passing(object) && is_ordered(std::slice::from_ref(object), order);
    let to_apply = objects
        .iter()
        .filter(|object| !is_done(object) && !is_hook(object));
    let none = BTreeMap::new();
    let ceded = sync.map_or(&none, |sync| sync.conflicts.ceded());
    let mut left = BTreeMap::new();
    let applied = to_apply.map(|object| {
        let live = observed.and_then(|observed| observed.live.get(&object.key()));
        let (desired, paths) = object_to_apply(application, object, live, &scaled, ceded);
        left.insert(object.key(), paths);
        desired.into_owned()
    });
    SyncPreview {
        objects: applied.collect(),
        left,
        deletions: deletions(state, sources, cache, application, cluster, objects),
    }
}

/// Applies the changes of a target's own build to objects that were built without a cluster. None if the target has no build
/// of its own.
fn with_target_build(
    sources: &Sources,
    target: &TargetKey,
    objects: &[Object],
) -> Option<Vec<Object>> {
    let own = by_key(&sources.rendered.build_of(target)?.rendered.objects);
    let base = by_key(&sources.rendered.get(&target.application)?.objects);
    let adapted = objects.iter().filter_map(|object| {
        let key = object.key();
        match (base.get(&key), own.get(&key)) {
            (Some(base), Some(own)) => Some(Object(merged(&base.0, &own.0, &object.0))),
            (Some(_), None) => None,
            (None, _) => Some(object.clone()),
        }
    });
    let given = by_key(objects);
    let added = own.iter();
    let added = added.filter(|(key, _)| !base.contains_key(*key) && !given.contains_key(*key));
    Some(
        adapted
            .chain(added.map(|(_, object)| (*object).clone()))
            .collect(),
    )
}

fn deletions(
    state: &MemberState,
    sources: &Sources,
    cache: &Cache,
    application: &Application,
    cluster: &ClusterName,
    objects: &[Object],
) -> Vec<ObjectKey> {
    let Some(observed) = cache.observed.get(cluster) else {
        return Vec::new();
    };
    let Some(inventory) = observed.inventory(&application.name) else {
        return Vec::new();
    };
    let target = TargetKey::new(&application.name, cluster);
    let desired = Desired {
        target: &target,
        revision: &Revision::default(),
        application,
        installation: state.installation.as_deref().unwrap_or_default(),
        objects,
        complete: Complete::Yes,
        sources: &BTreeSet::new(),
        doubts: &[],
        neighbours: &KnownNeighbours(sources.others(state, &target)),
    };
    let compared = ClusterState {
        live: &observed.live,
        unseen: &|key| observed.is_unseen(key),
        scaled: &observed.scaled,
        known_equal: &BTreeMap::new(),
        ceded: &BTreeMap::new(),
    };
    let comparison = compare(&desired, &compared, inventory, None);
    let pruned = comparison
        .request
        .into_iter()
        .flat_map(|request| request.prune);
    let waiting = comparison
        .blocked
        .into_iter()
        .filter(|blocked| blocked.token.is_some());
    let mut deletions: Vec<ObjectKey> = pruned.map(|(key, _)| key).collect();
    deletions.extend(waiting.flat_map(|blocked| blocked.objects));
    deletions
}

fn by_key(objects: &[Object]) -> BTreeMap<ObjectKey, &Object> {
    objects
        .iter()
        .map(|object| (object.key(), object))
        .collect()
}

/// Merges two changes of `base`. Where both changed a value, `given` wins.
fn merged(base: &Value, own: &Value, given: &Value) -> Value {
    match (base, own, given) {
        _ if given == base => own.clone(),
        (Value::Object(_), Value::Object(ours), Value::Object(theirs)) => {
            let names = ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>();
            let fields = names
                .into_iter()
                .map(|name| (name.clone(), merged(&base[name], &own[name], &given[name])));
            Value::Object(fields.filter(|(_, value)| !value.is_null()).collect())
        }
        (Value::Array(base), Value::Array(own), Value::Array(given))
            if base.len() == own.len() && base.len() == given.len() =>
        {
            let items = base.iter().zip(own).zip(given);
            items
                .map(|((base, own), given)| merged(base, own, given))
                .collect()
        }
        _ => given.clone(),
    }
}

/// Ignores applications that are not read yet: a preview does not wait for them.
struct KnownNeighbours<'a>(Others<'a>);

impl Neighbours for KnownNeighbours<'_> {
    fn claim(&self, key: &ObjectKey) -> Claim {
        match self.0.claim(key) {
            Claim::NotRead => Claim::Nobody,
            claim => claim,
        }
    }

    fn asks(&self, application: &str, key: &ObjectKey) -> Claim {
        self.0.asks(application, key)
    }
}
