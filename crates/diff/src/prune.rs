//! What leaves the cluster.
//!
//! Expected flow: inventory minus desired, in reverse order of application.
//! Guarantees (I5): only entries of our own inventory; nothing while the render has problems; nothing that another
//! application asks for; never more than the delete cap, never a namespace, a kind or a volume claim, and never what may
//! be in a file that is not read, without a confirmation that names the exact list. An object that pods still read
//! stays until they are gone. What an unfinished first sync created, and holds no data, needs no confirmation.
//! Assumptions: the edge checks label and installation again before each delete.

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

/// Reason of what waits for `regraft confirm-delete`.
pub const NEEDS_CONFIRMATION: &str = SyncReason::DeleteNeedsConfirmation.as_str();

/// Most objects named in a message; the whole list is in [`Blocked::objects`].
const MAX_NAMED: usize = 10;

/// Names a list of deletions of an application: what `confirm-delete` confirms. It is the same in every cluster where
/// the list is the same.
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
    /// The revision that does not have it any more.
    pub revision: &'a Revision,
    /// What becomes of its objects.
    pub deletion: DeletionPolicy,
    /// What other applications ask for in the same cluster.
    pub neighbours: &'a dyn Neighbours,
}

/// What to do about an application that left Git. `confirmation` is a token of [`deletion_token`].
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
    let mut leaving = Leaving::default();
    let entries: Vec<_> = inventory.entries.iter().collect();
    match retired.deletion {
        DeletionPolicy::Orphan => leaving.orphan(entries),
        DeletionPolicy::Delete => {
            let owner = (target.application.as_str(), inventory.installation.as_str());
            let sorted = leaving.sort(entries, owner, cluster, |key| {
                match retired.neighbours.claim(key) {
                    Claim::Nobody => Fate::Leaves,
                    // It has no application any more to stay with.
                    Claim::By(_) | Claim::Maybe { .. } => Fate::LetGo,
                    Claim::NotRead => Fate::NotKnown,
                }
            });
            comparison.notices = std::mem::take(&mut leaving.notices);
            comparison.waits_for_neighbours = leaving.waits_for_neighbours;
            // What is gone already is no question.
            let (there, gone) = sorted
                .into_iter()
                .partition::<Vec<_>, _>(|(key, _)| is_there(cluster, key));
            leaving.delete(gone, cluster);
            let keys: Vec<_> = there.iter().map(|(key, _)| (*key).clone()).collect();
            let token = deletion_token(&target.application, &keys);
            if keys.is_empty() || confirmation == Some(token.as_str()) {
                leaving.delete(there, cluster);
            } else {
                comparison.blocked.push(Blocked {
                    reason: NEEDS_CONFIRMATION.to_owned(),
                    message: format!(
                        "{} left Git and its policy says Delete: {} would be deleted ({}); \
                         confirm with `regraft confirm-delete {}` or put it back",
                        target.application,
                        counted(keys.len(), "object"),
                        named(&keys),
                        target.application
                    ),
                    objects: keys,
                    token: Some(token),
                });
                // What others ask for is not held up by the question.
                leaving.keep(there);
            }
        }
    }
    if leaving.prune.is_empty() && leaving.orphan.is_empty() && leaving.staying == inventory.entries
    {
        // All that is left waits, or is on its way.
        return comparison;
    }
    comparison.request = Some(ApplyRequest {
        number: 0,
        target: target.clone(),
        revision: retired.revision.clone(),
        stages: Vec::new(),
        prune: leaving.prune,
        orphan: leaving.orphan,
        replace: Vec::new(),
        access: Default::default(),
        seeded_chart: None,
        inventory: Inventory {
            installation: inventory.installation.clone(),
            entries: leaving.staying,
            notes: inventory.notes.clone(),
        },
        inventory_before: inventory.clone(),
    });
    comparison
}

/// What happens to entries of the inventory that are not desired any more.
#[derive(Default)]
pub(crate) struct Leaving {
    /// To delete, in order.
    pub(crate) prune: Vec<(ObjectKey, String)>,
    /// To disown, in order.
    pub(crate) orphan: Vec<(ObjectKey, String)>,
    /// Still ours: they wait for a confirmation, for another application to take them over, or for their end.
    pub(crate) staying: BTreeMap<ObjectKey, String>,
    /// Why some wait for a person.
    pub(crate) blocked: Option<Blocked>,
    /// What people should know of.
    pub(crate) notices: Vec<Notice>,
    /// Some are left as they are until the files of other applications are read.
    pub(crate) waits_for_neighbours: bool,
    /// Some may be in files that are not read, or are no manifests by mistake.
    pub(crate) in_doubt: bool,
    /// To delete once no pod reads them.
    pub(crate) in_use: BTreeSet<ObjectKey>,
}

/// What becomes of an entry, as far as other applications decide about it.
enum Fate {
    /// Nobody else wants it.
    Leaves,
    /// It stays ours until the other one has taken it over.
    Stays(Notice),
    /// It is the other one's to take.
    LetGo,
    /// Nobody knows yet.
    NotKnown,
}

type Entries<'a> = Vec<(&'a ObjectKey, &'a String)>;

/// Decides about the entries of `inventory` that are not `wanted`. Call it only for a complete render.
pub(crate) fn leaving(
    desired: &Desired<'_>,
    wanted: &BTreeSet<ObjectKey>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
) -> Leaving {
    let application = desired.application;
    let mut leaving = Leaving::default();
    let entries = inventory.entries.iter();
    let gone: Entries<'_> = entries.filter(|(key, _)| !wanted.contains(key)).collect();
    let owner = (application.name.as_str(), desired.installation);
    let gone = leaving.sort(gone, owner, cluster, |key| fate(desired, key));
    let is_there = |key: &ObjectKey| is_there(cluster, key);
    let changed = changed_build(desired, &inventory.notes);
    let doubt = |key: &ObjectKey| {
        let doubt = doubt_about(desired.doubts, &inventory.notes, key);
        doubt.or(changed.as_ref()).filter(|_| is_there(key))
    };
    // What others decide about first is as open as before: it may be asked about afterwards.
    leaving.in_doubt = leaving.staying.keys().any(|key| doubt(key).is_some());
    if application.prune == Prune::Keep {
        let (open, gone) = gone
            .into_iter()
            .partition::<Vec<_>, _>(|(key, _)| doubt(key).is_some());
        leaving.in_doubt |= !open.is_empty();
        leaving.keep(open);
        leaving.orphan(gone);
        return leaving;
    }
    let (decided, gone) = gone.into_iter().partition::<Vec<_>, _>(|(key, _)| {
        inventory.notes.in_use.contains(key)
            || (is_disposable(key, cluster, inventory) && doubt(key).is_none())
    });
    // Counted over what is there and what comes, so that the answer stays the same once the new objects are applied.
    let all = inventory
        .entries
        .keys()
        .chain(wanted)
        .collect::<BTreeSet<_>>();
    let cap = cap(all.len(), application.policy.delete_cap_percent);
    let lost = gone.iter().filter(|(key, _)| is_there(key)).count();
    let over_cap = lost > cap;
    let (held, free) = gone.into_iter().partition::<Vec<_>, _>(|(key, _)| {
        over_cap || is_dangerous(key) && is_there(key) || doubt(key).is_some()
    });
    let open: Vec<&Doubt> = held.iter().filter_map(|(key, _)| doubt(key)).collect();
    let keys: Vec<_> = held.iter().map(|(key, _)| (*key).clone()).collect();
    let token = deletion_token(&application.name, &keys);
    if held.is_empty() || confirmation == Some(token.as_str()) {
        leaving.delete_unused([decided, free, held].concat(), desired, cluster);
        return leaving;
    }
    leaving.in_doubt |= !open.is_empty();
    leaving.delete_unused([decided, free].concat(), desired, cluster);
    leaving.keep(held);
    let why = match (open.first(), over_cap) {
        (Some(doubt), _) => Why::InDoubt(doubt),
        (None, true) => Why::OverCap(cap),
        (None, false) => Why::Dangerous,
    };
    leaving.blocked = Some(waiting_for_confirmation(application, keys, token, why));
    leaving
}

/// What becomes of an object that Git does not name here any more.
fn fate(desired: &Desired<'_>, key: &ObjectKey) -> Fate {
    let stays = |message: String| {
        Fate::Stays(Notice {
            reason: "HandedOver",
            message,
            is_final: false,
        })
    };
    match desired.neighbours.claim(key) {
        Claim::Nobody => Fate::Leaves,
        Claim::By(other) => stays(format!(
            "{key} goes to the application `{other}`, which asks for it"
        )),
        Claim::Maybe { by, why } => stays(format!(
            "{key} stays: the application `{by}` may ask for it: {why}"
        )),
        // Disowning it takes nothing away from anybody.
        Claim::NotRead if desired.application.prune == Prune::Keep => Fate::Leaves,
        Claim::NotRead => Fate::NotKnown,
    }
}

impl Leaving {
    /// Settles what is not to be deleted, and gives back the rest.
    fn sort<'a>(
        &mut self,
        entries: Entries<'a>,
        owner: (&str, &str),
        cluster: &ClusterState<'_>,
        fate: impl Fn(&ObjectKey) -> Fate,
    ) -> Entries<'a> {
        let mut left = Vec::new();
        for (key, version) in entries {
            let live = cluster.live.get(key);
            if live.is_some_and(|live| is_let_go(live, owner)) {
                continue;
            }
            if let Some(live) = live.filter(|live| is_terminating(live)) {
                self.notices.push(terminating(key, live));
                self.keep(vec![(key, version)]);
                continue;
            }
            // What is not there cannot be handed over: an object that the server refused never came to be.
            let fate = match is_there(cluster, key) {
                true => fate(key),
                false => Fate::Leaves,
            };
            match fate {
                Fate::Leaves => {}
                Fate::Stays(notice) => {
                    self.notices.push(notice);
                    self.keep(vec![(key, version)]);
                    continue;
                }
                Fate::LetGo => {
                    self.orphan(vec![(key, version)]);
                    continue;
                }
                Fate::NotKnown => {
                    self.waits_for_neighbours = true;
                    self.keep(vec![(key, version)]);
                    continue;
                }
            }
            if is_never_deleted(key) {
                self.notices.push(Notice {
                    reason: "NeverDeleted",
                    message: format!(
                        "{key} left Git; Kubernetes never deletes it, so it stays and is not managed any more"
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

    /// What something holds back stays listed until it is gone.
    fn delete(&mut self, entries: Entries<'_>, cluster: &ClusterState<'_>) {
        let lingers = |key: &ObjectKey| cluster.live.get(key).is_some_and(lingers);
        let slow = entries.iter().filter(|(key, _)| lingers(key)).copied();
        self.keep(slow.collect());
        self.prune.extend(reversed(entries));
    }
}

/// Why deletions wait for a person.
enum Why<'a> {
    OverCap(usize),
    Dangerous,
    InDoubt(&'a Doubt),
}

fn waiting_for_confirmation(
    application: &Application,
    keys: Vec<ObjectKey>,
    token: String,
    why: Why<'_>,
) -> Blocked {
    let (they, them) = match keys.len() {
        1 => ("it", "it"),
        _ => ("they", "them"),
    };
    let why = match why {
        Why::OverCap(cap) => format!(
            "more than the delete cap of {cap} ({} % of the application)",
            application.policy.delete_cap_percent
        ),
        Why::Dangerous => format!("deleting {them} takes more than that along"),
        Why::InDoubt(doubt) => format!(
            "but `{}/{}` {}: {they} may be missing by mistake",
            application.path, doubt.path, doubt.why
        ),
    };
    Blocked {
        reason: NEEDS_CONFIRMATION.to_owned(),
        message: format!(
            "{} left Git ({}), {why}; confirm with `regraft confirm-delete {}` or put {them} back",
            counted(keys.len(), "object"),
            named(&keys),
            application.name
        ),
        objects: keys,
        token: Some(token),
    }
}

/// At least one object may always go.
fn cap(objects: usize, percent: u32) -> usize {
    let percent = usize::try_from(percent).unwrap_or(100).min(100);
    (objects.saturating_mul(percent) / 100).max(1)
}

/// What is not there costs nothing to delete. What is there through another version of its kind is not seen, and is
/// deleted all the same.
fn is_there(cluster: &ClusterState<'_>, key: &ObjectKey) -> bool {
    cluster.live.get(key).is_some() || (cluster.unseen)(key)
}

/// Whether an object does not carry our marks any more: another application took it over, or a person took them off.
fn is_let_go(live: &Object, (application, installation): (&str, &str)) -> bool {
    let other = live.annotation(INSTALLATION_ANNOTATION);
    // What another installation has is told by who tries to delete it.
    other.is_none_or(|other| other == installation)
        && live
            .label(APPLICATION_LABEL)
            .is_some_and(|it| it != application)
}

fn is_terminating(live: &Object) -> bool {
    !live.text("/metadata/deletionTimestamp").is_empty()
}

/// Whether an object stays for a while after it was deleted: something has to be done first.
fn lingers(live: &Object) -> bool {
    !live.list("/metadata/finalizers").is_empty()
        || (live.group().is_empty() && live.kind() == "Namespace")
}

fn terminating(key: &ObjectKey, live: &Object) -> Notice {
    let finalizers = live.list("/metadata/finalizers").iter();
    let finalizers: Vec<_> = finalizers.filter_map(Value::as_str).collect();
    let waits_for = match finalizers.as_slice() {
        [] => "until what belongs to it is gone".to_owned(),
        finalizers => format!(
            "until whoever is responsible removes its finalizers ({})",
            finalizers.join(", ")
        ),
    };
    Notice {
        reason: "Terminating",
        message: format!("{key} left Git and is deleted, but stays {waits_for}"),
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
