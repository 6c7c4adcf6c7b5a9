//! The objects that an unfinished first sync has created. Nobody relies on them yet, so the delete cap does not count them.
//!
//! Expected flow: each wave notes its new objects in the inventory. The request that ends the sync drops the notes of the objects
//! that Git still has.
//! Guarantees (I5): an adopted object never gets a note. A lost note only costs a confirmation.

use crate::compare::{Changes, ClusterState};
use crate::order::is_dangerous;
use crate::waves::is_hook;
use regraft_model::apply::Inventory;
use regraft_model::order::Occasion;
use regraft_model::release::HOOK_RELEASE_ANNOTATION;
use regraft_model::{Object, ObjectKey};

/// The note of such an object. The slash distinguishes it from a digest, and from the note of a hook that succeeded.
pub(crate) const CREATED: &str = "first-sync/created";
/// Most notes in one inventory, which has to fit into a ConfigMap.
const MAX_NOTES: usize = 1000;

/// Notes the objects that a wave creates, and keeps the notes of earlier waves. Call it only while the sync is unfinished.
pub(crate) fn note_created(
    changes: &mut Changes,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    occasion: Option<Occasion>,
) {
    let noted = inventory.notes.ran.iter();
    let noted = noted.filter(|(key, note)| *note == CREATED && changes.keys.contains(key));
    let mut created: Vec<ObjectKey> = noted.map(|(key, _)| key.clone()).collect();
    // The first sync of a takeover is an upgrade.
    if occasion == Some(Occasion::Install) || inventory.entries.is_empty() || !created.is_empty() {
        let written = changes.staged.iter().map(|staged| &staged.object);
        let written = written.filter(|object| !is_hook(object)).map(Object::key);
        created.extend(
            written.filter(|key| cluster.live.get(key).is_none() && !(cluster.unseen)(key)),
        );
    }
    for key in created.into_iter().take(MAX_NOTES) {
        changes.ran.entry(key).or_insert_with(|| CREATED.to_owned());
    }
}

/// Whether an unfinished first sync created an object, and it holds no data.
pub(crate) fn is_disposable(
    key: &ObjectKey,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
) -> bool {
    let Some(live) = cluster.live.get(key) else {
        return false;
    };
    let notes = &inventory.notes;
    let due = notes.release.as_ref().and_then(|release| release.due());
    let is_created = notes.ran.get(key).is_some_and(|note| note == CREATED)
        || (due == Some(Occasion::Install) && live.annotation(HOOK_RELEASE_ANNOTATION).is_some());
    let is_unbound_claim = key.kind == "PersistentVolumeClaim"
        && live.text("/status/phase") == "Pending"
        && live.text("/spec/volumeName").is_empty();
    is_created && (!is_dangerous(key) || is_unbound_claim)
}
