//! What an inventory remembers besides its objects, and what leaves open whether an object left Git.

use crate::apply::Inventory;
use crate::object::ObjectKey;
use crate::release::Release;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What an inventory remembers besides its objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Notes {
    /// Of the files that its objects came from; none where nobody noted it, as the first members did not.
    pub files: Option<Files>,
    /// Objects that remove themselves once they are done, with the digest that they were made with: they are not made
    /// again.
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
        let was_finished = before.is_some_and(|it| it.id == release.id && it.is_finished);
        release.is_finished &= was_finished || release.hooks.is_none();
        self.release = Some(release);
    }
}

impl Inventory {
    /// Notes that objects were made as `wanted` lists them: those that remove themselves are not made again, whatever
    /// becomes of the rest.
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

/// Paths below an application's folder, as they were when its inventory was last what Git says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Files {
    /// Those that gave objects.
    pub gave: BTreeSet<String>,
    /// The marks of those that gave none, see [`Doubt::mark`].
    pub gave_none: BTreeSet<String>,
}

/// An entry of an application's folder that gives no objects, though it may have given some before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// Its path below the application's folder.
    pub path: String,
    /// Tells it from what it was at another time: its path, and how much of it gives nothing.
    pub mark: String,
    /// For people, what it is: `is a submodule, which is not read`.
    pub why: String,
    /// What may be in it.
    pub holds: Holds,
}

/// What may be in an entry that gives no objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holds {
    /// Nothing now: it was read, and is no manifest. What it gave before may be missing by mistake.
    Nothing,
    /// Anything: nobody has looked into it.
    Anything,
    /// These objects: they are left alone because a name begins with a dot.
    These(BTreeSet<ObjectKey>),
}
