//! One target compared: what has to be written, what must not be, and why.

use crate::first_sync::{CREATED, is_disposable};
use crate::kept::{add_derived, is_generated, may_derive, with_kept_values};
use crate::leaf::differences;
use crate::left;
use crate::neighbours::{Claim, Neighbours};
use crate::notes::{files_after, runs_once};
use crate::prune::leaving;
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

/// What Git says about one target.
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
    /// What gave none there, though it may have given some before.
    pub doubts: &'a [Doubt],
    /// What other applications ask for in the same cluster.
    pub neighbours: &'a dyn Neighbours,
}

/// Whether a render gave everything there is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Complete {
    /// It did.
    Yes,
    /// Something was left out because of problems: nothing may be pruned (I5).
    WithProblems,
}

/// What is live in the cluster of the target.
#[derive(Clone, Copy)]
pub struct ClusterState<'a> {
    /// Live objects. Complete for the kinds of the desired objects and of the inventory.
    pub live: &'a dyn LiveObjects,
    /// Whether the server has the kind of an object in other versions only than those that `live` knows.
    pub unseen: &'a dyn Fn(&ObjectKey) -> bool,
    /// Workloads an autoscaler scales, see [`scale_targets`]. Autoscalers among the desired objects count as well.
    pub scaled: &'a BTreeSet<ObjectKey>,
    /// What dry runs said.
    pub known_equal: &'a BTreeMap<ObjectKey, KnownEqual>,
    /// Fields that somebody else writes whatever we do.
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
        let is_near = |pod: &&Object| namespace.is_empty() || pod.namespace() == namespace;
        let pods = self.values().filter(|object| object.kind() == "Pod");
        Some(pods.filter(is_near).collect())
    }
}

/// The server answered an apply (or its dry run) of desired content with this object: both are equal, however
/// differently they are written down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownEqual {
    /// Digest of the desired object.
    pub digest: String,
    /// Version of the answered object.
    pub resource_version: String,
    /// Hash of the answered object without its status and bookkeeping, so that a status update does not forget it.
    pub content: String,
    /// What others had added to it and the apply did not take out.
    pub added: BTreeSet<String>,
    /// Paths that differ only in how they are written, once they were compared.
    pub written_otherwise: Vec<String>,
}

impl KnownEqual {
    /// From the object as the server answered it; it carries the digest we applied.
    pub fn of(answered: &Object) -> Self {
        Self {
            digest: answered
                .annotation(DIGEST_ANNOTATION)
                .unwrap_or_default()
                .to_owned(),
            resource_version: answered.resource_version().to_owned(),
            content: content(answered),
            added: left::added(answered).map(str::to_owned).collect(),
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
    /// Work to be done; none when the cluster is what Git says, or when all that is left is blocked.
    pub request: Option<ApplyRequest>,
    /// Objects that differ, with the paths; an object that is not there has no paths.
    pub out_of_sync: Vec<(ObjectKey, Vec<String>)>,
    /// Objects that are in sync though the server writes some values down otherwise (`1000m`, `1`), with the paths.
    pub written_otherwise: Vec<(ObjectKey, Vec<String>)>,
    /// What needs a person.
    pub blocked: Vec<Blocked>,
    /// What people should know of, though nothing waits for them.
    pub notices: Vec<Notice>,
    /// Something is left as it is until the files of other applications are read.
    pub waits_for_neighbours: bool,
}

/// Something that people should know of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// Stable word: `Terminating`, `HandedOver`, `NeverDeleted`, `SharedObject`, `LeftToOthers`, `StillInUse`.
    pub reason: &'static str,
    /// For people.
    pub message: String,
    /// Whether nothing tells it any more once the request is done.
    pub is_final: bool,
}

/// Something that waits for a person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocked {
    /// Stable word: `DeleteNeedsConfirmation`, `ForeignInstallation`, `OtherApplication`.
    pub reason: String,
    /// For people, with the next action.
    pub message: String,
    /// The exact objects.
    pub objects: Vec<ObjectKey>,
    /// What a confirmation has to name, where one helps.
    pub token: Option<String>,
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
    let (demand, comparison) = demand(desired, cluster, inventory);
    finish(
        desired,
        cluster,
        inventory,
        confirmation,
        demand,
        comparison,
    )
}

/// Compares each object of Git with the live one.
pub(crate) fn demand(
    desired: &Desired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
) -> (Demand, Comparison) {
    let mut comparison = Comparison::default();
    let mut scaled = scale_targets(desired.objects);
    let mut demand = Demand::default();
    let mut derived = Vec::new();
    let mut left_fields = Vec::new();
    for object in desired.objects {
        let key = object.key();
        scaled.extend(cluster.scaled.get(&key).cloned());
        let live = cluster.live.get(&key);
        demand.wanted.insert(key.clone());
        match live.map_or(Standing::Free, |live| standing(desired, &key, live)) {
            Standing::Free => {}
            Standing::Taken(blocked) => {
                comparison.blocked.push(blocked);
                continue;
            }
            Standing::NotKnown => {
                comparison.waits_for_neighbours = true;
                let listed = inventory.entries.get_key_value(&key);
                demand
                    .after
                    .extend(listed.map(|(key, version)| (key.clone(), version.clone())));
                continue;
            }
        }
        demand
            .after
            .insert(key.clone(), object.api_version().to_owned());
        if let Some(digest) = runs_once(object) {
            let ran = inventory.notes.ran.get(&key) == Some(&digest);
            demand.ran.insert(key.clone(), digest);
            if ran && live.is_none() {
                // It is done, and removed itself.
                continue;
            }
        }
        let (object, leave) =
            left::asked(desired.application, object, live, &scaled, cluster.ceded);
        let known = cluster.known_equal.get(&key);
        let (merged, left) = left::merged(&object, live, &leave);
        left_fields.extend(left.into_iter().map(|field| (key.clone(), field)));
        match sameness(&merged, live, known, &leave) {
            Sameness::Same => {}
            Sameness::WrittenOtherwise(paths) => comparison.written_otherwise.push((key, paths)),
            Sameness::Differs(paths) => {
                comparison.out_of_sync.push((key, paths));
                demand.staged.push(StagedObject {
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
        demand.derived = staged.collect();
    }
    comparison.notices.extend(left::notice(&left_fields));
    (demand, comparison)
}

/// What the objects of Git ask for.
#[derive(Default)]
pub(crate) struct Demand {
    pub(crate) staged: Vec<StagedObject>,
    /// Objects in sync that go with a write of generated values.
    derived: Vec<StagedObject>,
    pub(crate) after: BTreeMap<ObjectKey, String>,
    pub(crate) wanted: BTreeSet<ObjectKey>,
    /// What removes itself once it is done, with its digest.
    pub(crate) ran: BTreeMap<ObjectKey, String>,
    /// Runs of hooks to delete, each with its `apiVersion`.
    pub(crate) spent: Vec<(ObjectKey, String)>,
}

/// Adds the objects that leave, and makes the request.
pub(crate) fn finish(
    desired: &Desired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
    demand: Demand,
    mut comparison: Comparison,
) -> Comparison {
    let Demand {
        mut staged,
        derived,
        mut after,
        wanted,
        mut ran,
        spent,
    } = demand;
    add_derived(&mut staged, derived, &spent);
    let (mut prune, mut orphan) = (Vec::new(), Vec::new());
    let mut is_settled = desired.complete == Complete::Yes;
    let mut in_use = inventory.notes.in_use.clone();
    in_use.retain(|key| !wanted.contains(key));
    match desired.complete {
        Complete::Yes => {
            let leaving = leaving(desired, &wanted, cluster, inventory, confirmation);
            is_settled = !leaving.in_doubt;
            in_use = leaving.in_use;
            let staying = leaving.staying.keys();
            let disposable = staying.filter(|key| is_disposable(key, cluster, inventory));
            ran.extend(disposable.map(|key| (key.clone(), CREATED.to_owned())));
            after.extend(leaving.staying);
            comparison.blocked.extend(leaving.blocked);
            comparison.notices.extend(leaving.notices);
            comparison.waits_for_neighbours |= leaving.waits_for_neighbours;
            (prune, orphan) = (leaving.prune, leaving.orphan);
        }
        // What a problem hides is still ours.
        Complete::WithProblems => {
            for (key, version) in &inventory.entries {
                if !wanted.contains(key) {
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
        inventory.notes.files.is_none() && inventory.entries.keys().all(|key| wanted.contains(key));
    let notes = match after.is_empty() {
        // Nothing is stored of an empty inventory.
        true => inventory.notes.clone(),
        false => Notes {
            files: files_after(desired, &inventory.notes, is_settled),
            ran,
            release: inventory.notes.release.clone(),
            in_use,
        },
    };
    let is_listed = after == inventory.entries && notes == inventory.notes;
    if !(staged.is_empty() && prune.is_empty() && orphan.is_empty() && is_listed) {
        comparison.request = Some(ApplyRequest {
            number: 0,
            target: desired.target.clone(),
            revision: desired.revision.clone(),
            stages: stages(staged),
            prune,
            orphan,
            replace: Vec::new(),
            access: Default::default(),
            seeded_chart: None,
            inventory: Inventory {
                installation: desired.installation.to_owned(),
                entries: after,
                notes,
            },
            inventory_before: inventory.clone(),
        });
    }
    comparison
}

/// Whether an object is what we want.
enum Sameness {
    Same,
    /// It is, though these paths are written down in another way.
    WrittenOtherwise(Vec<String>),
    /// It is not, by these paths; an object that is not there has none.
    Differs(Vec<String>),
}

fn sameness(
    desired: &Object,
    live: Option<&Object>,
    known: Option<&KnownEqual>,
    leave: &[FieldPath],
) -> Sameness {
    let Some(live) = live else {
        return Sameness::Differs(Vec::new());
    };
    let digest = desired.annotation(DIGEST_ANNOTATION).unwrap_or_default();
    let mut paths = differences(&with_kept_values(desired, live).0, &live.0);
    let is_equal = live.annotation(DIGEST_ANNOTATION) == Some(digest) && paths.is_empty();
    let is_left = |path: &str| {
        let path = FieldPath::parse(path);
        path.is_ok_and(|path| leave.iter().any(|it| it.covers(&path)))
    };
    let mut added: Vec<&str> = left::added(live).filter(|path| !is_left(path)).collect();
    if is_equal && added.is_empty() {
        return Sameness::Same;
    }
    if let Some(known) = known.filter(|known| known.digest == digest) {
        // Asked last: it may read the whole object.
        if known.holds(digest, live) {
            added.retain(|path| !known.added.contains(*path));
            if added.is_empty() {
                return Sameness::WrittenOtherwise(paths);
            }
            paths.clear();
        } else {
            // Where others differ, too, only those are told: the rest is written in another way.
            let is_other = |path: &String| !known.written_otherwise.contains(path);
            if paths.iter().any(is_other) {
                paths.retain(is_other);
            }
        }
    }
    paths.extend(added.into_iter().map(str::to_owned));
    Sameness::Differs(paths)
}

pub(crate) fn foreign_inventory(
    desired: &Desired<'_>,
    inventory: &Inventory,
) -> Option<Comparison> {
    let other = inventory.installation.as_str();
    let blocked = (!other.is_empty() && other != desired.installation).then(|| Blocked {
        reason: SyncReason::ForeignInstallation.to_string(),
        message: format!(
            "{} is already reconciled by the installation `{other}`; remove the application from one of the two, or, if \
             that one is gone for good, `regraft take-over {other}`",
            desired.target
        ),
        ..Blocked::default()
    })?;
    Some(Comparison {
        blocked: vec![blocked],
        ..Comparison::default()
    })
}

/// Whether a live object may be made what Git says.
enum Standing {
    Free,
    /// Somebody else has it.
    Taken(Blocked),
    /// It is another application's, whose files are still to be read.
    NotKnown,
}

fn standing(desired: &Desired<'_>, key: &ObjectKey, live: &Object) -> Standing {
    let taken = |reason: &str, message: String| {
        Standing::Taken(Blocked {
            reason: reason.to_owned(),
            message,
            objects: vec![key.clone()],
            token: None,
        })
    };
    if let Some(other) = live.annotation(INSTALLATION_ANNOTATION)
        && other != desired.installation
    {
        return taken(
            SyncReason::ForeignInstallation.as_str(),
            format!("{key} belongs to the installation `{other}`; remove it from one of the two"),
        );
    }
    let other = match live.label(APPLICATION_LABEL) {
        Some(other) if other != desired.application.name.as_str() => other,
        _ => return Standing::Free,
    };
    match desired.neighbours.asks(other, key) {
        Claim::Nobody => Standing::Free,
        Claim::By(_) => taken(
            SyncReason::OtherApplication.as_str(),
            format!(
                "{key} belongs to the application `{other}`, which asks for it as well; remove it from one of the two"
            ),
        ),
        Claim::Maybe { why, .. } => taken(
            SyncReason::OtherApplication.as_str(),
            format!("{key} belongs to the application `{other}`: {why}"),
        ),
        Claim::NotRead => Standing::NotKnown,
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
