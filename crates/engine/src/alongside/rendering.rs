//! The objects by which a target of another tool is assessed.

use super::scene::{Scene, is_blamable};
use crate::fleet::Rendered;
use regraft_alongside::{Running, digest};
use regraft_model::packed::Packed;
use regraft_model::{Location, Object, ObjectKey, Revision, SourceTree, TreeId};
use regraft_render::digests_of;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The inputs of a live object that the build lacks. No commit changes them.
const NOT_IN_GIT: &str = "not in Git";

/// The digests of a build, with its objects. Live objects replace stand-ins, and fill in what the build lacks.
pub(super) fn of_files(scene: &Scene<'_>, files: &Rendered) -> Rendered {
    let is_built = |key: &ObjectKey| !files.is_stand_in() && files.digests.contains_key(key);
    let built = files
        .objects
        .iter()
        .filter(|object| is_built(&object.key()))
        .cloned();
    let objects = built
        .chain(live_objects(scene, |key| !is_built(key)))
        .collect();
    Rendered {
        tree: files.tree.clone(),
        revision: files.revision.clone(),
        application: Arc::clone(&files.application),
        problems: files.problems.clone(),
        files: SourceTree {
            revision: files.files.revision.clone(),
            changed_by: files.files.changed_by.clone(),
            versions: files.files.versions.clone(),
            ..SourceTree::default()
        },
        ..of_objects(scene, objects, Arc::clone(&files.digests))
    }
}

/// Without Git, the live objects are their own inputs.
pub(super) fn of_cluster(scene: &Scene<'_>) -> Rendered {
    let objects = Vec::from_iter(live_objects(scene, |_| true));
    let mut digests = digests_of(&Vec::from_iter(&objects));
    digests.retain(|key, _| is_blamable(key));
    let revision = match scene.place().map(|place| &place.running) {
        Some(Running::At(commit) | Running::AsBefore(Some(commit))) => commit.clone(),
        _ => Revision::from(scene.unit.version()),
    };
    Rendered {
        tree: TreeId(digest(&String::from_iter(digests.values().cloned()))),
        revision,
        application: Arc::new(scene.application.clone()),
        ..of_objects(scene, objects, Arc::new(digests))
    }
}

fn of_objects(
    scene: &Scene<'_>,
    objects: Vec<Object>,
    digests: Arc<BTreeMap<ObjectKey, String>>,
) -> Rendered {
    let judged = objects
        .iter()
        .filter(|object| Rendered::has_inputs(object) || object.key().may_have_operator())
        .map(Object::key);
    let inputs = judged
        .filter(|key| scene.inventory.contains(key))
        .map(|key| {
            let inputs = digests
                .get(&key)
                .map_or(NOT_IN_GIT, String::as_str)
                .to_owned();
            (key, inputs)
        });
    let located = objects
        .iter()
        .map(|object| (object.key(), Location::default()));
    Rendered {
        inputs: inputs.collect(),
        locations: located.collect(),
        objects: Packed::new(objects),
        digests,
        watched: Some(scene.inventory.iter().cloned().collect()),
        ..Rendered::default()
    }
}

/// The specs of live objects. A missing one keeps its name, so that it counts as Missing.
fn live_objects(
    scene: &Scene<'_>,
    is_wanted: impl Fn(&ObjectKey) -> bool,
) -> impl Iterator<Item = Object> {
    scene
        .inventory
        .iter()
        .filter(move |key| is_wanted(key))
        .map(|key| {
            let spec = scene.observed.live.get(key).map(|live| &live.0["spec"]);
            let mut object = regraft_alongside::named_object(key);
            object.0["spec"] = json!(spec);
            object
        })
}
