//! Compares one target: the objects to write, and those that are blocked.

use crate::first_sync::{CREATED, is_disposable};
use crate::generated::{add_derived, is_generated, may_derive, with_kept_values};
use crate::ignored;
use crate::leaf::differences;
use crate::neighbours::{Claim, Neighbours};
use crate::notes::{files_after, runs_once};
use crate::prune::plan_prune;
use crate::scaled::scale_targets;
use crate::stages::stages;
use crate::stamp::hash;
use regraft_model::apply::{ApplyRequest, Inventory, StagedObject};
use regraft_model::field::FieldPath;
use regraft_model::id::TargetKey;
use regraft_model::inventory::{Doubt, Notes};
use regraft_model::object::{APPLICATION_LABEL, DIGEST_ANNOTATION, INSTALLATION_ANNOTATION};
use regraft_model::ownership::remove_fingerprints;
use regraft_model::source::Revision;
use regraft_model::{Application, Object, ObjectKey, SyncReason};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The desired state of one target.
#[derive(Clone, Copy)]
pub struct Desired<'a> {
    /// The target.
    pub target: &'a TargetKey,
    /// The revision the objects were rendered from.
    pub revision: &'a Revision,
    /// Its configuration.
    pub application: &'a Application,
    /// This installation.
    pub installation: &'a str,
    /// The objects, stamped.
    pub objects: &'a [Object],
    /// Whether these are all objects.
    pub complete: Complete,
    /// The files that gave the objects, by their path below the application's.
    pub sources: &'a BTreeSet<String>,
    /// Files or documents that gave no object, but may have before.
    pub doubts: &'a [Doubt],
    /// The claims of other applications in the same cluster.
    pub neighbours: &'a dyn Neighbours,
}

/// Whether a render gave all objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Complete {
    /// It did.
    Yes,
    /// Something was left out because of problems: nothing may be pruned (I5).
    WithProblems,
}

/// The live state of the target's cluster.
#[derive(Clone, Copy)]
pub struct ClusterState<'a> {
    /// Live objects. Complete for the kinds of the desired objects and of the inventory.
    pub live: &'a dyn LiveObjects,
    /// Whether the server has an object's kind only in versions that `live` lacks.
    pub unseen: &'a dyn Fn(&ObjectKey) -> bool,
    /// Workloads an autoscaler scales, see [`scale_targets`]. Autoscalers among the desired objects count as well.
    pub scaled: &'a BTreeSet<ObjectKey>,
    /// The results of earlier applies and dry runs.
    pub known_equal: &'a BTreeMap<ObjectKey, KnownEqual>,
    /// Fields that are ceded to another writer.
    pub ceded: &'a BTreeMap<ObjectKey, BTreeSet<FieldPath>>,
}

/// Finds live objects.
pub trait LiveObjects {
    /// The object with this key.
    fn get(&self, key: &ObjectKey) -> Option<&Object>;

    /// The pods of a namespace, or of the cluster if it is empty; none while they cannot be seen. A deletion waits for the pods
    /// that read the object. By default there are none.
    fn pods(&self, _namespace: &str) -> Option<Vec<&Object>> {
        Some(Vec::new())
    }
}

impl LiveObjects for BTreeMap<ObjectKey, Object> {
    fn get(&self, key: &ObjectKey) -> Option<&Object> {
        BTreeMap::get(self, key)
    }

    fn pods(&self, namespace: &str) -> Option<Vec<&Object>> {
        let is_selected = |pod: &&Object| namespace.is_empty() || pod.namespace() == namespace;
        let pods = self.values().filter(|object| object.kind() == "Pod");
        Some(pods.filter(is_selected).collect())
    }
}

/// Records that the server returned this object for an apply or a dry run. It equals the desired object, whatever the
/// notation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownEqual {
    /// Digest of the desired object.
    pub digest: String,
    /// Resource version of the returned object.
    pub resource_version: String,
    /// Hash of the returned object without its status and bookkeeping, so that the record survives a status update.
    pub content: String,
    /// Fields that others added and that the apply did not remove.
    pub added: BTreeSet<String>,
    /// Paths that differ only in notation, once they were compared.
    pub written_otherwise: Vec<String>,
}

impl KnownEqual {
    /// From the object that the server returned, which carries the applied digest.
    pub fn of(answered: &Object) -> Self {
        Self {
            digest: answered
                .annotation(DIGEST_ANNOTATION)
                .unwrap_or_default()
                .to_owned(),
            resource_version: answered.resource_version().to_owned(),
            content: content(answered),
            added: ignored::added(answered).map(str::to_owned).collect(),
            written_otherwise: Vec::new(),
        }
    }

    fn holds(&self, digest: &str, live: &Object) -> bool {
        self.digest == digest
            && !digest.is_empty()
            && (self.resource_version == live.resource_version() || self.content == content(live))
    }
}

/// The outcome.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Comparison {
    /// The writes; none if the target is in sync, or if all remaining work is blocked.
    pub request: Option<ApplyRequest>,
    /// Objects that differ, with the paths; an object that is not there has no paths.
    pub out_of_sync: Vec<(ObjectKey, Vec<String>)>,
    /// Objects that are in sync but differ in notation (`1000m`, `1`), with the paths.
    pub written_otherwise: Vec<(ObjectKey, Vec<String>)>,
    /// Changes that need a person.
    pub blocked: Vec<Blocked>,
    /// Notices that need no action.
    pub notices: Vec<Notice>,
    /// Some objects wait until the files of other applications are read.
    pub waits_for_neighbours: bool,
}

/// Information for the status that blocks nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// Stable word: `Terminating`, `HandedOver`, `NeverDeleted`, `SharedObject`, `LeftToOthers`, `StillInUse`.
    pub reason: &'static str,
    /// The message.
    pub message: String,
    /// Whether it is reported only once: no comparison after the request repeats it.
    pub is_final: bool,
}

/// A change that waits for a person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocked {
    /// Stable word: `DeleteNeedsConfirmation`, `ForeignInstallation`, `OtherApplication`.
    pub reason: String,
    /// The message, with the next action.
    pub message: String,
    /// The exact objects.
    pub objects: Vec<ObjectKey>,
    /// The token to confirm, if a confirmation unblocks it.
    pub token: Option<String>,
    /// The other installation, if one has the objects.
    pub installation: Option<String>,
}

/// Compares one target. `confirmation` is a token of [`crate::deletion_token`] that a person confirmed.
pub fn compare(
    desired: &Desired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
) -> Comparison {
    if let Some(blocked) = foreign_inventory(desired, inventory) {
        return blocked;
    }
    let (changes, comparison) = diff_objects(desired, cluster, inventory);
    finish(
        desired,
        cluster,
        inventory,
        confirmation,
        changes,
        comparison,
    )
}

/// Compares each object of Git with the live one.
pub(crate) fn diff_objects(
    desired: &Desired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
) -> (Changes, Comparison) {
    let mut comparison = Comparison::default();
    let mut scaled = scale_targets(desired.objects);
    let mut changes = Changes::default();
    let mut derived = Vec::new();
    let mut left_fields = Vec::new();
    for object in desired.objects {
        let key = object.key();
        scaled.extend(cluster.scaled.get(&key).cloned());
        let live = cluster.live.get(&key);
        changes.keys.insert(key.clone());
        match live.map_or(Ownership::Free, |live| ownership(desired, &key, live)) {
            Ownership::Free => {}
            Ownership::Taken(blocked) => {
                comparison.blocked.push(blocked);
                continue;
            }
            Ownership::Unknown => {
                comparison.waits_for_neighbours = true;
                let listed = inventory.entries.get_key_value(&key);
                changes
                    .after
                    .extend(listed.map(|(key, version)| (key.clone(), version.clone())));
                continue;
            }
        }
        changes
            .after
            .insert(key.clone(), object.api_version().to_owned());
        if let Some(digest) = runs_once(object) {
            let ran = inventory.notes.ran.get(&key) == Some(&digest);
            changes.ran.insert(key.clone(), digest);
            if ran && live.is_none() {
                // It has completed and deleted itself.
                continue;
            }
        }
        let (object, leave) =
            ignored::object_to_apply(desired.application, object, live, &scaled, cluster.ceded);
        let known = cluster.known_equal.get(&key);
        let (merged, left) = ignored::merged(&object, live, &leave);
        left_fields.extend(left.into_iter().map(|field| (key.clone(), field)));
        match diff_object(&merged, live, known, &leave) {
            ObjectDiff::Same => {}
            ObjectDiff::Equivalent(paths) => comparison.written_otherwise.push((key, paths)),
            ObjectDiff::Differs(paths) => {
                comparison.out_of_sync.push((key, paths));
                changes.staged.push(StagedObject {
                    object: object.into_owned(),
                    conflicts: desired.application.conflicts,
                    leave,
                });
                continue;
            }
        }
        if live.is_some_and(|live| may_derive(&object, live)) {
            derived.push((object, leave));
        }
    }
    let is_in_sync = comparison.out_of_sync.is_empty();
    if !derived.is_empty() && !is_in_sync && desired.objects.iter().any(is_generated) {
        let staged = derived.into_iter().map(|(object, leave)| StagedObject {
            object: object.into_owned(),
            conflicts: desired.application.conflicts,
            leave,
        });
        changes.derived = staged.collect();
    }
    comparison.notices.extend(ignored::notice(&left_fields));
    (changes, comparison)
}

/// The changes that the desired objects need, before pruning.
#[derive(Default)]
pub(crate) struct Changes {
    pub(crate) staged: Vec<StagedObject>,
    /// Objects in sync that go with a write of generated values.
    derived: Vec<StagedObject>,
    pub(crate) after: BTreeMap<ObjectKey, String>,
    pub(crate) keys: BTreeSet<ObjectKey>,
    /// Objects that delete themselves when they complete, with their digests.
    pub(crate) ran: BTreeMap<ObjectKey, String>,
    /// Runs of hooks to delete, each with its `apiVersion`.
    pub(crate) spent: Vec<(ObjectKey, String)>,
}

/// Adds the pruning, and builds the request.
pub(crate) fn finish(
    desired: &Desired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
    changes: Changes,
    mut comparison: Comparison,
) -> Comparison {
    let Changes {
        mut staged,
        derived,
        mut after,
        keys,
        mut ran,
        spent,
    } = changes;
    add_derived(&mut staged, derived, &spent);
    let (mut prune, mut orphan) = (Vec::new(), Vec::new());
    let mut is_settled = desired.complete == Complete::Yes;
    let mut in_use = inventory.notes.in_use.clone();
    in_use.retain(|key| !keys.contains(key));
    match desired.complete {
        Complete::Yes => {
            let plan = plan_prune(desired, &keys, cluster, inventory, confirmation);
            is_settled = !plan.in_doubt;
            in_use = plan.in_use;
            let staying = plan.staying.keys();
            let disposable = staying.filter(|key| is_disposable(key, cluster, inventory));
            ran.extend(disposable.map(|key| (key.clone(), CREATED.to_owned())));
            after.extend(plan.staying);
            comparison.blocked.extend(plan.blocked);
            comparison.notices.extend(plan.notices);
            comparison.waits_for_neighbours |= plan.waits_for_neighbours;
            (prune, orphan) = (plan.prune, plan.orphan);
        }
        // Objects that a problem hides stay in the inventory.
        Complete::WithProblems => {
            for (key, version) in &inventory.entries {
                if !keys.contains(key) {
                    after.insert(key.clone(), version.clone());
                    if let Some(note) = inventory.notes.ran.get(key) {
                        ran.insert(key.clone(), note.clone());
                    }
                }
            }
        }
    }
    prune.extend(spent);
    // A first sync notes its files even if it does not finish: no object can be missing from them yet.
    is_settled |=
        inventory.notes.files.is_none() && inventory.entries.keys().all(|key| keys.contains(key));
    let notes = if after.is_empty() {
        // An empty inventory is not stored.
        inventory.notes.clone()
    } else {
        Notes {
            files: files_after(desired, &inventory.notes, is_settled),
            ran,
            release: inventory.notes.release.clone(),
            in_use,
        }
    };
    let is_listed = after == inventory.entries && notes == inventory.notes;
    if !(staged.is_empty() && prune.is_empty() && orphan.is_empty() && is_listed) {
        comparison.request = Some(ApplyRequest {
            target: desired.target.clone(),
            revision: desired.revision.clone(),
            stages: stages(staged),
            prune,
            orphan,
            inventory: Inventory {
                installation: desired.installation.to_owned(),
                entries: after,
                notes,
            },
            inventory_before: inventory.clone(),
            ..ApplyRequest::default()
        });
    }
    comparison
}

/// How a live object compares with the desired one.
enum ObjectDiff {
    Same,
    /// These paths differ only in notation.
    Equivalent(Vec<String>),
    /// These paths differ; a missing object has none.
    Differs(Vec<String>),
}

fn diff_object(
    desired: &Object,
    live: Option<&Object>,
    known: Option<&KnownEqual>,
    leave: &[FieldPath],
) -> ObjectDiff {
    let Some(live) = live else {
        return ObjectDiff::Differs(Vec::new());
    };
    let digest = desired.annotation(DIGEST_ANNOTATION).unwrap_or_default();
    let mut paths = differences(&with_kept_values(desired, live).0, &live.0);
    let is_equal = live.annotation(DIGEST_ANNOTATION) == Some(digest) && paths.is_empty();
    let is_left = |path: &str| {
        let path = FieldPath::parse(path);
        path.is_ok_and(|path| leave.iter().any(|field| field.covers(&path)))
    };
    let mut added: Vec<&str> = ignored::added(live).filter(|path| !is_left(path)).collect();
    if is_equal && added.is_empty() {
        return ObjectDiff::Same;
    }
    if let Some(known) = known.filter(|known| known.digest == digest) {
        // Checked last: it may hash the whole object.
        if known.holds(digest, live) {
            added.retain(|path| !known.added.contains(*path));
            if added.is_empty() {
                return ObjectDiff::Equivalent(paths);
            }
            paths.clear();
        } else {
            // Omits the paths that differ only in notation, if any other differs.
            let is_other = |path: &String| !known.written_otherwise.contains(path);
            if paths.iter().any(is_other) {
                paths.retain(is_other);
            }
        }
    }
    paths.extend(added.into_iter().map(str::to_owned));
    ObjectDiff::Differs(paths)
}

pub(crate) fn foreign_inventory(
    desired: &Desired<'_>,
    inventory: &Inventory,
) -> Option<Comparison> {
    let other = inventory.installation.as_str();
    let blocked = (!other.is_empty() && other != desired.installation).then(|| Blocked {
        reason: SyncReason::ForeignInstallation.to_string(),
        message: format!(
            "{} is already reconciled by the installation `{other}`; remove the application from one of the two installations, or run \
             `regraft take-over {other}` if that installation no longer exists",
            desired.target
        ),
        installation: Some(other.to_owned()),
        ..Blocked::default()
    })?;
    Some(Comparison {
        blocked: vec![blocked],
        ..Comparison::default()
    })
}

/// Whether this application may write a live object.
enum Ownership {
    Free,
    /// Another application or installation owns it.
    Taken(Blocked),
    /// It belongs to an application whose files are not read yet.
    Unknown,
}

fn ownership(desired: &Desired<'_>, key: &ObjectKey, live: &Object) -> Ownership {
    let foreign = live
        .annotation(INSTALLATION_ANNOTATION)
        .filter(|other| *other != desired.installation);
    let taken = |reason: &str, message: String| {
        Ownership::Taken(Blocked {
            reason: reason.to_owned(),
            message,
            objects: vec![key.clone()],
            token: None,
            installation: foreign.map(str::to_owned),
        })
    };
    if let Some(other) = foreign {
        return taken(
            SyncReason::ForeignInstallation.as_str(),
            format!(
                "{key} belongs to the installation `{other}`; remove it from one of the two installations"
            ),
        );
    }
    let other = match live.label(APPLICATION_LABEL) {
        Some(other) if other != desired.application.name.as_str() => other,
        _ => return Ownership::Free,
    };
    match desired.neighbours.asks(other, key) {
        Claim::Nobody => Ownership::Free,
        Claim::By(_) => taken(
            SyncReason::OtherApplication.as_str(),
            format!(
                "{key} belongs to the application `{other}`, which also defines it; remove it from one of the two applications"
            ),
        ),
        Claim::Maybe { why, .. } => taken(
            SyncReason::OtherApplication.as_str(),
            format!("{key} belongs to the application `{other}`: {why}"),
        ),
        Claim::NotRead => Ownership::Unknown,
    }
}

/// Hash of everything but status and bookkeeping of the server.
fn content(object: &Object) -> String {
    let mut bare = object.0.clone();
    if let Some(fields) = bare.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = bare.get_mut("metadata").and_then(Value::as_object_mut) {
        for field in ["resourceVersion", "managedFields", "generation"] {
            metadata.remove(field);
        }
    }
    remove_fingerprints(&mut bare);
    hash(&bare)
}
