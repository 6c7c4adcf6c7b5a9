//! Objects that an application defines twice.

use crate::manifests::RenderedObject;
use regraft_model::{Object, ObjectKey};
use std::collections::{BTreeMap, BTreeSet};

/// Removes the objects whose second definition differs from the first, and returns their names. Only a person can say which one
/// is right, so the live object stays as it is.
pub(crate) fn drop_disputed(
    objects: &mut Vec<RenderedObject>,
    duplicates: Vec<(ObjectKey, Object)>,
) -> Vec<String> {
    if duplicates.is_empty() {
        return Vec::new();
    }
    let first = objects.iter().map(|rendered| &rendered.object);
    let first: BTreeMap<_, _> = first.map(|object| (object.key(), object)).collect();
    let disputed: BTreeSet<ObjectKey> = duplicates
        .into_iter()
        .filter(|(key, object)| first.get(key) != Some(&object))
        .map(|(key, _)| key)
        .collect();
    objects.retain(|rendered| !disputed.contains(&rendered.object.key()));
    disputed.into_iter().map(|key| key.name).collect()
}
