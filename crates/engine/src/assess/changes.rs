//! A target's part of the timeline of changes: which objects its recent commits changed, and when.
//!
//! Guarantees: a commit that restores an object ends that object's changes. regraft's own adjustments, and a person's revert of one, are no changes.
//! Assumptions: after a restart, only the digests of workloads and Services are known from before. A commit that arrives
//! meanwhile shows only in those.

use crate::deployed::{VETO_WINDOW, has_effect, value_of};
use crate::{Feature, Rendered, Target};
use regraft_detect::{is_live, is_ready};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::impact::{InEffect, MOUNT_DELAY, ObjectChange, Traffic, Verification};
use regraft_model::{Object, ObjectKey, Revision, Seconds, Timestamp, TreeId};
use regraft_remedy::identity;
use regraft_render::{selects, unmatched_ports};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

/// Characters of a digest that a change keeps.
const DIGEST_CHARS: usize = 16;

type Digests = BTreeMap<ObjectKey, String>;
/// When the first pod became ready after each apply whose rollout goes on. A later commit may replace that pod before the end.
pub(super) type FirstReady = BTreeMap<Timestamp, Timestamp>;

/// The digests of the files that the state knows as applied, and of newer ones whose report is on its way.
#[derive(Debug, Default)]
pub(super) struct LastApplied(Vec<AppliedFiles>);

#[derive(Clone, Debug)]
struct AppliedFiles {
    tree: TreeId,
    digests: Arc<Digests>,
    /// The workloads that lack a named port which their Service leads to.
    portless: Vec<ObjectKey>,
    /// A hash of each workload's commands, arguments and environment.
    settings: Vec<(ObjectKey, u64)>,
}

impl AppliedFiles {
    fn of(rendered: &Rendered) -> Self {
        let workloads = rendered.objects.iter();
        let workloads = workloads.filter(|it| it.workload_kind().is_long_running());
        Self {
            tree: rendered.tree.clone(),
            digests: Arc::clone(&rendered.digests),
            portless: portless_workloads(&rendered.objects),
            settings: workloads.map(|it| (it.key(), settings_hash(it))).collect(),
        }
    }

    fn settings_of(&self, workload: &ObjectKey) -> Option<u64> {
        let found = self.settings.iter().find(|(key, _)| key == workload);
        found.map(|(_, hash)| *hash)
    }

    /// Adds to a change what only the files from before it can show.
    fn compare(&self, old: &Self, change: &mut ObjectChange) {
        let key = &change.object;
        change.drops_port = self.portless.contains(key) && !old.portless.contains(key);
        let settings = self.settings_of(key).zip(old.settings_of(key));
        change.has_new_settings = settings.is_some_and(|(new, old)| new != old);
    }
}

fn settings_hash(workload: &Object) -> u64 {
    let mut hasher = DefaultHasher::new();
    let containers = workload.pod_spec()["containers"].as_array();
    for container in containers.into_iter().flatten() {
        for field in ["command", "args", "env"] {
            container[field].hash(&mut hasher);
        }
    }
    hasher.finish()
}

impl LastApplied {
    /// Updates the changes of a status that has just applied other files. Returns all objects that differ.
    pub(super) fn follow(
        &mut self,
        target: Target<'_>,
        before: &TargetStatus,
        status: &mut TargetStatus,
    ) -> BTreeSet<ObjectKey> {
        let running = target.rendered().zip(status.applied.as_ref());
        let Some((rendered, applied)) =
            running.filter(|(rendered, applied)| rendered.tree == applied.tree)
        else {
            return BTreeSet::new();
        };
        let reported = before.applied.as_ref().map(|known| &known.tree);
        // The first reading of another tool's repository gives new digests to the same objects.
        let is_read = |status: &TargetStatus| Some(status.deployer.as_ref()?.repository.is_some());
        let is_same_commit =
            (before.applied.as_ref()).is_none_or(|it| it.revision == applied.revision);
        let is_first_reading = status.deployer.is_some()
            && ((status.verified.is_none() && is_same_commit)
                || is_read(before) != is_read(status));
        let is_new = !is_first_reading && reported.is_some_and(|tree| *tree != applied.tree);
        let same = self.0.iter().find(|files| files.tree == applied.tree);
        let mut files = same.cloned().unwrap_or_else(|| AppliedFiles::of(rendered));
        files.digests = Arc::clone(&rendered.digests);
        self.0
            .retain(|files| is_new && Some(&files.tree) == reported);
        let known = self.0.first().cloned();
        self.0.push(files.clone());
        self.0.shrink_to_fit();
        if !is_new {
            return BTreeSet::new();
        }
        let old = known.as_ref().map(|files| Arc::clone(&files.digests));
        let old = old.unwrap_or_else(|| Arc::new(verified_digests(status, rendered)));
        let changed_by = target
            .base()
            .and_then(|base| base.files.changed_by.as_ref());
        let (revision, at) = (changed_by.unwrap_or(&applied.revision), applied.at);

        let previous = before.applied.as_ref().map(|known| &known.revision);
        let previous = previous.filter(|_| target.state.supports(Feature::Onsets));
        let is_suspect = |change: &mut ObjectChange| {
            change.previous = previous.cloned();
            let key = &change.object;
            change.cuts_off = (change.cuts_off
                || (super::is_service(key) && has_wrong_port(&rendered.objects, key)))
                && (!key.is_route() || target.state.supports(Feature::Onsets));
            if let Some(known) = &known
                && target.state.supports(Feature::Intent)
            {
                files.compare(known, change);
            }
            let key = &change.object;
            !is_own_repair(target, rendered, key) && !is_veto(target, before, rendered, key)
        };
        record(
            &mut status.traffic.changes,
            (&old, &rendered.digests),
            (revision, at),
            is_suspect,
        )
    }
}

/// Adds the changes of one apply that `admit` completes and accepts, and ends those that it undoes. Returns all objects that differ.
pub(super) fn record(
    changes: &mut Vec<ObjectChange>,
    (old, new): (&Digests, &Digests),
    (revision, at): (&Revision, Timestamp),
    admit: impl Fn(&mut ObjectChange) -> bool,
) -> BTreeSet<ObjectKey> {
    let keys = BTreeSet::from_iter(old.keys().chain(new.keys()));
    for &key in &keys {
        let (from, to) = (short(old.get(key)), short(new.get(key)));
        let undone = changes
            .iter()
            .position(|change| change.object == *key && change.before == to);
        let is_verified_again = undone.is_some_and(|at| changes[at].verification.is_none());
        if let Some(first) = undone {
            let mut index = 0..;
            changes.retain(|change| index.next() < Some(first) || change.object != *key);
        }
        if from != to && !is_verified_again && may_harm(key, from, to) {
            let mut change = ObjectChange {
                object: key.clone(),
                before: from.to_owned(),
                revision: revision.clone(),
                at,
                cuts_off: cuts_off(key, to),
                drops_port: false,
                has_new_settings: false,
                verification: None,
                in_effect: None,
                previous: None,
            };
            changes.extend(admit(&mut change).then_some(change));
        }
    }
    bound(changes);
    keys.into_iter()
        .filter(|key| old.get(key) != new.get(key))
        .cloned()
        .collect()
}

/// Whether the changes account for each object that is gone. A deployer removes one before it reports the commit.
pub(super) fn are_recorded(status: &TargetStatus, rendered: &Rendered) -> bool {
    status.sync.state != SyncState::OutOfSync
        && status
            .applied
            .as_ref()
            .is_some_and(|applied| applied.tree == rendered.tree)
}

/// Records when the changes reached the requests, once the target is well with them.
pub(super) fn note_effect(
    target: Target<'_>,
    status: &mut TargetStatus,
    first_ready: &mut FirstReady,
) {
    let well_since = status.well_since.or(status.unsettled.others_well_since);
    let Some(observed) = target.observed else {
        return;
    };
    let changes = status.traffic.changes.iter_mut();
    let changes = Vec::from_iter(changes.filter(|change| change.in_effect.is_none()));
    let workloads = changes
        .iter()
        .filter(|change| change.object.workload_kind().is_long_running());
    let workloads =
        Vec::from_iter(workloads.filter_map(|change| observed.live.get(&change.object)));
    // The old pods of such a workload serve until the first new one is ready.
    let is_rolling = workloads
        .iter()
        .all(|workload| workload.text("/spec/strategy/type") == "RollingUpdate");
    let pods = workloads
        .iter()
        .flat_map(|workload| observed.view_of(workload).pods);
    let ready_times = Vec::from_iter(
        pods.filter(|pod| is_live(pod) && is_ready(pod))
            .filter_map(ready_since),
    );
    let is_in_git = |key: &ObjectKey| {
        target
            .rendered()
            .is_some_and(|rendered| rendered.digests.contains_key(key))
    };
    let has_new_settings = changes.iter().any(|change| change.object.holds_settings());
    first_ready.retain(|at, _| changes.iter().any(|change| change.at == *at));
    for change in changes {
        let new = ready_times
            .iter()
            .copied()
            .filter(|at| at.plus(Seconds(1)) >= change.at);
        if let Some(first) = new.clone().min() {
            first_ready.entry(change.at).or_insert(first);
        }
        let Some(well_since) = well_since else {
            continue;
        };
        let reaches_pods = change.object.reaches_pods();
        // Running pods may reload settings that change in place.
        let is_rolling = is_rolling
            && (!change.object.holds_settings()
                || change.before.is_empty()
                || !is_in_git(&change.object));
        let (from, until, is_in_place) = match first_ready.get(&change.at).copied().zip(new.max()) {
            Some((first, last)) if reaches_pods => {
                (if is_rolling { first } else { change.at }, last, false)
            }
            // Running pods see new settings, and removed pods end, only after a while.
            _ if (reaches_pods && has_new_settings)
                || (change.cuts_off && !change.object.is_route()) =>
            {
                (change.at, change.at.plus(MOUNT_DELAY), true)
            }
            _ => (change.at, well_since, false),
        };
        change.in_effect = Some(InEffect {
            from,
            until,
            is_in_place,
        });
    }
}

pub(super) fn ready_since(pod: &Object) -> Option<Timestamp> {
    let ready = pod
        .list("/status/conditions")
        .iter()
        .find(|condition| condition["type"] == "Ready")?;
    Timestamp::parse_rfc3339(ready["lastTransitionTime"].as_str()?)
}

/// Marks the changes as verified, before the status gets its new verified revision. Only metrics or alerts could still blame them.
pub(super) fn verify_changes(target: Target<'_>, status: &mut TargetStatus) {
    let is_measured = target.state.is_measured(&target.key.cluster);
    let Some(replaced) = status.verified.as_ref().filter(|_| is_measured) else {
        return status.traffic.changes.clear();
    };
    for change in &mut status.traffic.changes {
        change.verification.get_or_insert_with(|| Verification {
            at: target.now,
            replaced: replaced.clone(),
        });
    }
}

/// The changes of the last report that can still be suspects.
pub(super) fn recent_changes(target: Target<'_>, before: &TargetStatus) -> Vec<ObjectChange> {
    let is_recent = |change: &&ObjectChange| {
        let expires_at = change.at.plus(ObjectChange::MAX_AGE);
        let mut outages = target.state.outages.iter();
        change.verification.is_none()
            || target.now <= expires_at
            || outages.any(|outage| outage.accuses(&target.key.application))
    };
    let changes = before.traffic.changes.iter();
    changes.filter(is_recent).cloned().collect()
}

pub(super) fn short(digest: Option<&String>) -> &str {
    digest.map_or("", |digest| digest.get(..DIGEST_CHARS).unwrap_or(digest))
}

/// The newest digests, with the verified ones for the workloads and Services that have no recorded change.
fn verified_digests(status: &TargetStatus, rendered: &Rendered) -> Digests {
    let mut digests = Digests::clone(&rendered.digests);
    let is_recorded = |key: &ObjectKey| {
        let mut changes = status.traffic.unverified();
        changes.any(|change| change.object == *key)
    };
    for (key, digest) in digests.iter_mut().filter(|(key, _)| !is_recorded(key)) {
        if let Some(verified) = status.verified_inputs.get(&key.to_string()) {
            digest.clone_from(verified);
        }
    }
    digests
}

/// More replicas take nothing from users. A workload that comes or goes has its own change.
fn may_harm(key: &ObjectKey, from: &str, to: &str) -> bool {
    let counts = from.parse::<u64>().ok().zip(to.parse::<u64>().ok());
    !key.is_scale()
        || !(from.is_empty() || to.is_empty() || counts.is_some_and(|(from, to)| to > from))
}

fn is_own_repair(target: Target<'_>, rendered: &Rendered, key: &ObjectKey) -> bool {
    let mut plans = target
        .open_incidents()
        .filter_map(|incident| incident.plan.as_ref());
    plans.any(|plan| {
        let subject = plan.action.subject();
        subject.is_some_and(|subject| subject.name == key.name) && has_effect(plan, rendered)
    })
}

/// Whether a person has just restored the value that a repair changed. regraft never reverts that (I9).
fn is_veto(
    target: Target<'_>,
    before: &TargetStatus,
    rendered: &Rendered,
    key: &ObjectKey,
) -> bool {
    let applied_before = before.applied.as_ref().map(|applied| applied.at);
    target
        .incidents()
        .filter_map(|incident| incident.repairs().last())
        .any(|repair| {
            let action = &repair.plan.action;
            let Some(change) = action.adjustment() else {
                return false;
            };
            let is_replicas = action
                .scale()
                .is_some_and(|scale| scale.autoscaler.is_none());
            let changed = if is_replicas {
                change.object.scale()
            } else {
                change.object.clone()
            };
            let is_new = match target.state.vetoes.get(&identity(repair.plan)) {
                Some(veto) => Some(veto.at) > applied_before,
                None => target.now < repair.at.plus(VETO_WINDOW),
            };
            changed == *key && is_new && value_of(rendered, &change) == Some(change.from)
        })
}

fn cuts_off(key: &ObjectKey, digest: &str) -> bool {
    match digest {
        "" => super::is_service(key) || key.is_route() || key.workload_kind().is_long_running(),
        "0" => key.is_scale(),
        _ => false,
    }
}

pub(super) fn has_wrong_port(objects: &[Object], service: &ObjectKey) -> bool {
    let objects = Vec::from_iter(objects);
    let service = objects.iter().find(|object| object.key() == *service);
    service.is_some_and(|service| !unmatched_ports(service, &objects).is_empty())
}

/// The workloads that lack a named port which a Service of theirs leads to. A container may listen on an undeclared number.
fn portless_workloads(objects: &[Object]) -> Vec<ObjectKey> {
    let services = objects.iter().filter(|it| super::is_service(&it.key()));
    let workloads = objects
        .iter()
        .filter(|it| it.workload_kind().is_long_running());
    let workloads = Vec::from_iter(workloads);
    let broken = services.filter(|service| {
        let unmatched = unmatched_ports(service, &workloads);
        unmatched.iter().any(|port| port.is_string())
    });
    let selected = broken.flat_map(|service| workloads.iter().filter(|it| selects(service, it)));
    selected.map(|workload| workload.key()).collect()
}

/// Keeps the newest changes. Of one commit's, those of workloads and Services stay longest.
fn bound(changes: &mut Vec<ObjectChange>) {
    let is_direct = |key: &ObjectKey| {
        key.is_scale() || key.workload_kind().is_long_running() || super::health::is_service(key)
    };
    changes.sort_by_key(|change| (change.at, is_direct(&change.object)));
    changes.drain(..changes.len().saturating_sub(Traffic::MAX_CHANGES));
}
