//! Pruning: deletes or orphans the objects that left Git.
//!
//! Expected flow: inventory minus desired, in reverse apply order.
//! Guarantees (I5): only entries of our own inventory are pruned, never while the render has problems, and never if another
//! application declares them. These need a confirmation of the exact list: more objects than the delete cap; a namespace, a
//! CRD or a volume claim; an object that may be in an unread file. An object that pods still read stays until they are gone.
//! An object without data that an unfinished first sync created needs no confirmation.
//! Assumptions: the edge checks the label and the installation again before each delete.

use crate::compare::{Blocked, ClusterState, Comparison, Desired, Notice};
use crate::first_sync::is_disposable;
use crate::neighbours::{Claim, Neighbours};
use crate::notes::{changed_build, doubt_about};
use crate::order::{is_dangerous, is_never_deleted, rank};
use crate::readers::in_use;
use crate::stamp::hash_keys;
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::config::{DeletionPolicy, Prune};
use regraft_model::id::TargetKey;
use regraft_model::inventory::Doubt;
use regraft_model::object::{APPLICATION_LABEL, INSTALLATION_ANNOTATION};
use regraft_model::source::Revision;
use regraft_model::text::counted;
use regraft_model::{Application, ApplicationName, Object, ObjectKey, SyncReason};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Reason of a deletion that waits for `regraft confirm-delete`.
pub const NEEDS_CONFIRMATION: &str = SyncReason::DeleteNeedsConfirmation.as_str();

/// Most objects named in a message; the whole list is in [`Blocked::objects`].
const MAX_NAMED: usize = 10;

/// Identifies a list of deletions of an application, for `confirm-delete`. Equal lists have the same token in every cluster.
pub fn deletion_token(application: &ApplicationName, keys: &[ObjectKey]) -> String {
    let sorted: BTreeSet<_> = keys.iter().cloned().collect();
    let sorted: Vec<_> = sorted.into_iter().collect();
    hash_keys(application.as_str(), &sorted)
}

/// An application that left Git.
#[derive(Clone, Copy)]
pub struct Retired<'a> {
    /// The target.
    pub target: &'a TargetKey,
    /// The revision that no longer has it.
    pub revision: &'a Revision,
    /// The deletion policy for its objects.
    pub deletion: DeletionPolicy,
    /// The claims of other applications in the same cluster.
    pub neighbours: &'a dyn Neighbours,
}

/// Plans the pruning of an application that left Git. `confirmation` is a token of [`deletion_token`].
pub fn retire(
    retired: &Retired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
) -> Comparison {
    let mut comparison = Comparison::default();
    if inventory.entries.is_empty() {
        return comparison;
    }
    let target = retired.target;
    let mut plan = PrunePlan::default();
    let entries: Vec<_> = inventory.entries.iter().collect();
    match retired.deletion {
        DeletionPolicy::Orphan => plan.orphan(entries),
        DeletionPolicy::Delete => {
            let owner = (target.application.as_str(), inventory.installation.as_str());
            let deletable = plan.deletable(entries, owner, cluster, |key| {
                match retired.neighbours.claim(key) {
                    Claim::Nobody => Handover::Unclaimed,
                    // Its application is gone, so it cannot wait for a handover.
                    Claim::By(_) | Claim::Maybe { .. } => Handover::Orphan,
                    Claim::NotRead => Handover::Unknown,
                }
            });
            comparison.notices = std::mem::take(&mut plan.notices);
            comparison.waits_for_neighbours = plan.waits_for_neighbours;
            // An object that is already gone needs no confirmation.
            let (existing, gone) = deletable
                .into_iter()
                .partition::<Vec<_>, _>(|(key, _)| exists(cluster, key));
            plan.delete(gone, cluster);
            let keys: Vec<_> = existing.iter().map(|(key, _)| (*key).clone()).collect();
            let token = deletion_token(&target.application, &keys);
            if keys.is_empty() || confirmation == Some(token.as_str()) {
                plan.delete(existing, cluster);
            } else {
                comparison.blocked.push(Blocked {
                    reason: NEEDS_CONFIRMATION.to_owned(),
                    message: format!(
                        "{} was removed from Git, and its deletionPolicy is Delete: {} would be deleted ({}); confirm with \
                         `regraft confirm-delete {}`, or restore the application in Git",
                        target.application,
                        counted(keys.len(), "object"),
                        named(&keys),
                        target.application
                    ),
                    objects: keys,
                    token: Some(token),
                    installation: None,
                });
                // The confirmation does not delay the objects that others declare.
                plan.keep(existing);
            }
        }
    }
    if plan.prune.is_empty() && plan.orphan.is_empty() && plan.staying == inventory.entries {
        // The remaining objects are waiting or terminating.
        return comparison;
    }
    comparison.request = Some(ApplyRequest {
        target: target.clone(),
        revision: retired.revision.clone(),
        prune: plan.prune,
        orphan: plan.orphan,
        inventory: Inventory {
            installation: inventory.installation.clone(),
            entries: plan.staying,
            notes: inventory.notes.clone(),
        },
        inventory_before: inventory.clone(),
        ..ApplyRequest::default()
    });
    comparison
}

/// The plan for the stale entries of an inventory.
#[derive(Default)]
pub(crate) struct PrunePlan {
    /// To delete, in order.
    pub(crate) prune: Vec<(ObjectKey, String)>,
    /// To orphan, in order.
    pub(crate) orphan: Vec<(ObjectKey, String)>,
    /// Still in the inventory: they wait for a confirmation, a handover, or their finalizers.
    pub(crate) staying: BTreeMap<ObjectKey, String>,
    /// Why some wait for a person.
    pub(crate) blocked: Option<Blocked>,
    /// Notices for the status.
    pub(crate) notices: Vec<Notice>,
    /// Some wait until the files of other applications are read.
    pub(crate) waits_for_neighbours: bool,
    /// Some may be in unread files, or in files that are no longer recognised as manifests.
    pub(crate) in_doubt: bool,
    /// To delete once no pod reads them.
    pub(crate) in_use: BTreeSet<ObjectKey>,
}

/// How the claims of other applications affect a stale entry.
enum Handover {
    /// No other application declares it.
    Unclaimed,
    /// It stays in the inventory until the other application has taken it over.
    Pending(Notice),
    /// It is orphaned, for the other application to adopt.
    Orphan,
    /// The other applications are not read yet.
    Unknown,
}

type Entries<'a> = Vec<(&'a ObjectKey, &'a String)>;

/// Plans the pruning of the entries of `inventory` that are not in `desired_keys`. Call it only for a complete render.
pub(crate) fn plan_prune(
    desired: &Desired<'_>,
    desired_keys: &BTreeSet<ObjectKey>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
) -> PrunePlan {
    let application = desired.application;
    let mut plan = PrunePlan::default();
    let entries = inventory.entries.iter();
    let stale: Entries<'_> = entries
        .filter(|(key, _)| !desired_keys.contains(key))
        .collect();
    let owner = (application.name.as_str(), desired.installation);
    let stale = plan.deletable(stale, owner, cluster, |key| handover(desired, key));
    let exists = |key: &ObjectKey| exists(cluster, key);
    let changed = changed_build(desired, &inventory.notes);
    let doubt = |key: &ObjectKey| {
        let doubt = doubt_about(desired.doubts, &inventory.notes, key);
        doubt.or(changed.as_ref()).filter(|_| exists(key))
    };
    // An entry that waits for a handover stays in doubt: it may need a confirmation later.
    plan.in_doubt = plan.staying.keys().any(|key| doubt(key).is_some());
    if application.prune == Prune::Keep {
        let (doubtful, stale) = stale
            .into_iter()
            .partition::<Vec<_>, _>(|(key, _)| doubt(key).is_some());
        plan.in_doubt |= !doubtful.is_empty();
        plan.keep(doubtful);
        plan.orphan(stale);
        return plan;
    }
    let (decided, stale) = stale.into_iter().partition::<Vec<_>, _>(|(key, _)| {
        inventory.notes.in_use.contains(key)
            || (is_disposable(key, cluster, inventory) && doubt(key).is_none())
    });
    // Counts old and new objects, so that the cap stays the same once the new ones are applied. Objects that another
    // application has taken over must not raise it.
    let has_left = |key: &ObjectKey| {
        let live = cluster.live.get(key);
        live.is_some_and(|live| has_new_owner(live, owner))
    };
    let old = inventory.entries.keys().filter(|key| !has_left(key));
    let all = old.chain(desired_keys).collect::<BTreeSet<_>>();
    let cap = cap(all.len(), application.policy.delete_cap_percent);
    let lost = stale.iter().filter(|(key, _)| exists(key)).count();
    let over_cap = lost > cap;
    let (held, free) = stale.into_iter().partition::<Vec<_>, _>(|(key, _)| {
        over_cap || is_dangerous(key) && exists(key) || doubt(key).is_some()
    });
    let doubtful: Vec<&Doubt> = held.iter().filter_map(|(key, _)| doubt(key)).collect();
    let keys: Vec<_> = held.iter().map(|(key, _)| (*key).clone()).collect();
    let token = deletion_token(&application.name, &keys);
    if held.is_empty() || confirmation == Some(token.as_str()) {
        plan.delete_unused([decided, free, held].concat(), desired, cluster);
        return plan;
    }
    plan.in_doubt |= !doubtful.is_empty();
    plan.delete_unused([decided, free].concat(), desired, cluster);
    plan.keep(held);
    let why = match (doubtful.first(), over_cap) {
        (Some(doubt), _) => HoldReason::InDoubt(doubt),
        (None, true) => HoldReason::OverCap(cap),
        (None, false) => HoldReason::Dangerous,
    };
    plan.blocked = Some(waiting_for_confirmation(application, keys, token, why));
    plan
}

/// How the claims of other applications affect a stale object.
fn handover(desired: &Desired<'_>, key: &ObjectKey) -> Handover {
    let stays = |message: String| {
        Handover::Pending(Notice {
            reason: "HandedOver",
            message,
            is_final: false,
        })
    };
    match desired.neighbours.claim(key) {
        Claim::Nobody => Handover::Unclaimed,
        Claim::By(other) => stays(format!(
            "{key} is handed over to the application `{other}`, which defines it"
        )),
        Claim::Maybe { by, why } => stays(format!(
            "regraft does not delete {key}, because the application `{by}` may define it: {why}"
        )),
        // Orphaning it harms no other application.
        Claim::NotRead if desired.application.prune == Prune::Keep => Handover::Unclaimed,
        Claim::NotRead => Handover::Unknown,
    }
}

impl PrunePlan {
    /// Handles the entries that must not be deleted, and returns the rest.
    fn deletable<'a>(
        &mut self,
        entries: Entries<'a>,
        owner: (&str, &str),
        cluster: &ClusterState<'_>,
        handover: impl Fn(&ObjectKey) -> Handover,
    ) -> Entries<'a> {
        let mut left = Vec::new();
        for (key, version) in entries {
            let live = cluster.live.get(key);
            if live.is_some_and(|live| has_new_owner(live, owner)) {
                continue;
            }
            if let Some(live) = live.filter(|live| is_terminating(live)) {
                self.notices.push(terminating(key, live));
                self.keep(vec![(key, version)]);
                continue;
            }
            // A missing object cannot be handed over: the server may have rejected it.
            let handover = if exists(cluster, key) {
                handover(key)
            } else {
                Handover::Unclaimed
            };
            match handover {
                Handover::Unclaimed => {}
                Handover::Pending(notice) => {
                    self.notices.push(notice);
                    self.keep(vec![(key, version)]);
                    continue;
                }
                Handover::Orphan => {
                    self.orphan(vec![(key, version)]);
                    continue;
                }
                Handover::Unknown => {
                    self.waits_for_neighbours = true;
                    self.keep(vec![(key, version)]);
                    continue;
                }
            }
            if is_never_deleted(key) {
                self.notices.push(Notice {
                    reason: "NeverDeleted",
                    message: format!(
                        "{key} was removed from Git; Kubernetes cannot delete it, so regraft only stops managing it"
                    ),
                    is_final: true,
                });
                self.orphan(vec![(key, version)]);
            } else if live.is_some_and(Object::is_kept) {
                self.orphan(vec![(key, version)]);
            } else {
                left.push((key, version));
            }
        }
        left
    }

    fn keep(&mut self, entries: Entries<'_>) {
        let entries = entries.into_iter();
        self.staying
            .extend(entries.map(|(key, version)| (key.clone(), version.clone())));
    }

    fn orphan(&mut self, entries: Entries<'_>) {
        self.orphan.extend(reversed(entries));
    }

    /// Deletes the objects that no pod reads, and keeps the others for later.
    fn delete_unused(
        &mut self,
        entries: Entries<'_>,
        desired: &Desired<'_>,
        cluster: &ClusterState<'_>,
    ) {
        let mut unused = Vec::new();
        for (key, version) in entries {
            let Some(notice) = in_use(desired, cluster, key) else {
                unused.push((key, version));
                continue;
            };
            if self.in_use.len() < MAX_NAMED {
                self.notices.push(notice);
            }
            self.in_use.insert(key.clone());
            self.keep(vec![(key, version)]);
        }
        self.delete(unused, cluster);
    }

    /// An object with finalizers stays in the inventory until it is gone.
    fn delete(&mut self, entries: Entries<'_>, cluster: &ClusterState<'_>) {
        let has_finalizers = |key: &ObjectKey| cluster.live.get(key).is_some_and(has_finalizers);
        let slow = entries
            .iter()
            .filter(|(key, _)| has_finalizers(key))
            .copied();
        self.keep(slow.collect());
        self.prune.extend(reversed(entries));
    }
}

/// Why deletions wait for a person.
enum HoldReason<'a> {
    OverCap(usize),
    Dangerous,
    InDoubt(&'a Doubt),
}

fn waiting_for_confirmation(
    application: &Application,
    keys: Vec<ObjectKey>,
    token: String,
    why: HoldReason<'_>,
) -> Blocked {
    let (they, them) = match keys.len() {
        1 => ("it", "it"),
        _ => ("they", "them"),
    };
    let why = match why {
        HoldReason::OverCap(cap) => format!(
            "and regraft deletes at most {cap} at once ({}% of the application)",
            application.policy.delete_cap_percent
        ),
        HoldReason::Dangerous => {
            format!("and deleting {them} would also delete other objects or data")
        }
        HoldReason::InDoubt(doubt) => format!(
            "but {they} may only have moved: `{}/{}` {}",
            application.path, doubt.path, doubt.why
        ),
    };
    Blocked {
        reason: NEEDS_CONFIRMATION.to_owned(),
        message: format!(
            "Git no longer has {} ({}), {why}; confirm with `regraft confirm-delete {}`, or restore {them} in Git",
            counted(keys.len(), "object"),
            named(&keys),
            application.name
        ),
        objects: keys,
        token: Some(token),
        installation: None,
    }
}

/// The delete cap. It allows at least one object.
fn cap(objects: usize, percent: u32) -> usize {
    let percent = usize::try_from(percent).unwrap_or(100).min(100);
    (objects.saturating_mul(percent) / 100).max(1)
}

/// Whether an object exists, or may exist in a version that is not watched. Deleting any other is harmless.
fn exists(cluster: &ClusterState<'_>, key: &ObjectKey) -> bool {
    cluster.live.get(key).is_some() || (cluster.unseen)(key)
}

/// Whether an object carries the label of another application of this installation.
fn has_new_owner(live: &Object, (application, installation): (&str, &str)) -> bool {
    let other = live.annotation(INSTALLATION_ANNOTATION);
    // The edge reports another installation's object when it tries to delete it.
    other.is_none_or(|other| other == installation)
        && live
            .label(APPLICATION_LABEL)
            .is_some_and(|owner| owner != application)
}

pub(crate) fn is_terminating(live: &Object) -> bool {
    !live.text("/metadata/deletionTimestamp").is_empty()
}

/// Whether finalizers delay an object's deletion.
fn has_finalizers(live: &Object) -> bool {
    !live.list("/metadata/finalizers").is_empty()
        || (live.group().is_empty() && live.kind() == "Namespace")
}

fn terminating(key: &ObjectKey, live: &Object) -> Notice {
    let finalizers = live.list("/metadata/finalizers").iter();
    let finalizers: Vec<_> = finalizers.filter_map(Value::as_str).collect();
    let waits_for = match finalizers.as_slice() {
        [] => "until its dependents are deleted".to_owned(),
        finalizers => format!(
            "until its finalizers are removed ({})",
            finalizers.join(", ")
        ),
    };
    Notice {
        reason: "Terminating",
        message: format!("{key} was removed from Git and is terminating {waits_for}"),
        is_final: false,
    }
}

fn reversed(entries: Entries<'_>) -> Vec<(ObjectKey, String)> {
    let mut entries: Vec<_> = entries
        .into_iter()
        .map(|(key, version)| (key.clone(), version.clone()))
        .collect();
    entries.sort_by(|(a, _), (b, _)| (rank(b), b).cmp(&(rank(a), a)));
    entries
}

fn named(keys: &[ObjectKey]) -> String {
    let mut names: Vec<_> = keys
        .iter()
        .take(MAX_NAMED)
        .map(ToString::to_string)
        .collect();
    if keys.len() > MAX_NAMED {
        names.push(format!("and {} more", keys.len() - MAX_NAMED));
    }
    names.join(", ")
}
