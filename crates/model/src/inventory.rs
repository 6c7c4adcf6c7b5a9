//! The state that an inventory stores besides its objects, and the entries that make pruning unsafe.

use crate::apply::Inventory;
use crate::object::ObjectKey;
use crate::release::Release;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The state that an inventory stores besides its objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Notes {
    /// The files that its objects came from; absent in inventories of early versions.
    pub files: Option<Files>,
    /// Objects that delete themselves when done, with the digest that they were created with. They are not recreated.
    pub ran: BTreeMap<ObjectKey, String>,
    /// Objects whose deletion is decided, and waits only for the pods that read them. They do not count against the delete cap
    /// again.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub in_use: BTreeSet<ObjectKey>,
    /// The newest release; only of an application with hooks or waves, or whose chart reads its release or its cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<Box<Release>>,
}

impl Notes {
    /// Notes the release of an apply that begins. After a crash, the next member then builds the same objects. The release is
    /// finished only once the apply is.
    pub fn begin_release(&mut self, after: &Notes) {
        let Some(mut release) = after.release.clone() else {
            return;
        };
        let before = self.release.as_ref();
        let was_finished =
            before.is_some_and(|previous| previous.id == release.id && previous.is_finished);
        release.is_finished &= was_finished || release.hooks.is_none();
        self.release = Some(release);
    }
}

impl Inventory {
    /// Records objects as created, with their digests in `wanted`. Self-deleting objects are then not recreated, even
    /// if the rest of the apply fails.
    pub fn note_made<'a>(
        &mut self,
        wanted: &Inventory,
        made: impl IntoIterator<Item = &'a ObjectKey>,
    ) {
        for key in made {
            if let Some(digest) = wanted.notes.ran.get(key) {
                self.notes.ran.insert(key.clone(), digest.clone());
            }
        }
    }
}

/// Paths below an application's folder, as of the last time that its inventory matched Git.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Files {
    /// The files that produced objects.
    pub gave: BTreeSet<String>,
    /// The marks of the files that produced none; see [`Doubt::mark`].
    pub gave_none: BTreeSet<String>,
}

/// An entry of an application's folder that produces no objects, though it may have before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// Its path below the application's folder.
    pub path: String,
    /// Identifies this state of the entry: its path, and how much of it produces nothing.
    pub mark: String,
    /// A human-readable reason: `is a submodule, which is not read`.
    pub why: String,
    /// Its possible content.
    pub holds: Holds,
}

/// The possible content of an entry that produces no objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holds {
    /// Nothing: it was read, and is not a manifest. Its former objects may be missing by mistake.
    Nothing,
    /// Anything: it was not read.
    Anything,
    /// These objects, which are ignored because a name begins with a dot.
    These(BTreeSet<ObjectKey>),
}
