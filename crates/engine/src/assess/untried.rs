//! Follows inputs that were applied while their workload was parked, until they have run.
//!
//! Expected flow: [`observe`] before the verification of a revision, [`settle`] after it, and [`follow_release`] for the verdict.
//! Guarantees: a parked workload delays no verification. Its untried inputs count as changed, are never what a revert restores,
//! and give their versions no verdict. Only a CronJob that has never run goes back to its first verified inputs.
//! All of it follows from the last report, so another member can go on.

use super::health::is_service;
use super::unsettled::well_since_with;
use crate::{Feature, Rendered, Target};
use regraft_detect::Release as WorkloadRelease;
use regraft_model::finding::{AppliedInputs, Change, EarlierInputs, SyncState, TargetStatus};
use regraft_model::history::Release;
use regraft_model::impact::{ObjectChange, Traffic, Verification};
use regraft_model::parked::{ParkedWorkload, Parking, Untried};
use regraft_model::version::{Artifact, Version};
use regraft_model::{Object, ObjectKey, Policy, Timestamp};
use std::collections::BTreeSet;

/// Most parked workloads that a release names.
const MAX_PARKED: usize = 3;

/// Updates `status.untried` from the live workloads. Returns when the next one will have run for long enough.
pub(super) fn observe(
    target: Target<'_>,
    before: &TargetStatus,
    status: &mut TargetStatus,
) -> Option<Timestamp> {
    let repository = |status: &TargetStatus| status.deployer.as_ref()?.repository.clone();
    if repository(before) != repository(status) {
        // Revisions and digests hold only within one repository.
        for untried in status.untried.values_mut() {
            untried.last_good = None;
        }
    }
    let (rendered, observed) = (target.rendered()?, target.observed?);
    let applied = status.applied.clone()?;
    let is_comparable = applied.tree == rendered.tree
        && status.unfinished.is_none()
        && status.unbuilt_verified().is_none();
    if !is_comparable || !status.is_seen() || !target.state.supports(Feature::Sight) {
        return None;
    }
    let trial = Trial {
        target,
        before,
        applied: &applied,
        policy: &rendered.application.policy,
    };
    let mut known = std::mem::take(&mut status.untried);
    let mut deadlines = Vec::new();
    for (key, inputs) in rendered.inputs.iter().filter(|(key, _)| !is_service(key)) {
        let name = key.to_string();
        let known = known.remove(&name);
        let is_known = known.is_some();
        if !is_known && status.verified_inputs.get(&name) == Some(inputs) {
            continue;
        }
        let mut untried = trial.with_inputs(status, &name, inputs, known);
        let workload = observed.live.get(key);
        let parking = match workload {
            Some(workload) => {
                WorkloadRelease::new(observed.view_of(workload), Some(untried.since)).parking()
            }
            // A Job may delete itself once it has run.
            None if key.workload_kind().runs_once() => None,
            None => untried.parking,
        };
        if is_known || parking.is_some() {
            deadlines.extend(trial.advance(status, (key, workload), &mut untried, parking));
            status.untried.insert(name, untried);
        }
    }
    deadlines.into_iter().min()
}

/// One observation of a target's untried inputs.
struct Trial<'a> {
    target: Target<'a>,
    before: &'a TargetStatus,
    applied: &'a AppliedInputs,
    policy: &'a Policy,
}

impl Trial<'_> {
    /// The record of a workload's current inputs. One untried version after another keeps the same last good one.
    fn with_inputs(
        &self,
        status: &TargetStatus,
        name: &str,
        inputs: &str,
        known: Option<Untried>,
    ) -> Untried {
        let verified = |until| {
            Some(EarlierInputs {
                inputs: status
                    .verified_inputs
                    .get(name)
                    .cloned()
                    .unwrap_or_default(),
                verified: status.verified.clone()?,
                until,
            })
        };
        // A CronJob may get its next commit before its first run. If that one fails, the commit is still the one to take back.
        let replaces_first_schedule = known.as_ref().is_some_and(|known| {
            let good = known.last_good.as_ref();
            known.inputs != inputs
                && known.parking == Some(Parking::NotRunYet)
                && good.is_none_or(|good| good.inputs.is_empty())
                && status.verified_inputs.get(name) == Some(&known.inputs)
        });
        let last_good = match known.as_ref().map(|known| &known.last_good) {
            Some(_) if replaces_first_schedule => verified(self.applied.at),
            None if status.unsettled.unverified.contains(name) => None,
            None => verified(self.applied.at),
            // A new build of the verified revision may have given it other digests.
            Some(Some(good))
                if status.verified.as_ref().map(|verified| verified.at)
                    == Some(good.verified.at) =>
            {
                verified(good.until)
            }
            Some(good) => good.clone(),
        };
        if let Some(known) = known.filter(|known| known.inputs == inputs) {
            return Untried { last_good, ..known };
        }
        let base = self.target.base();
        let changed_by = base.and_then(|base| base.files.changed_by.as_ref());
        Untried {
            inputs: inputs.to_owned(),
            revision: changed_by.unwrap_or(&self.applied.revision).clone(),
            since: self.applied.at,
            parking: None,
            has_run: false,
            last_good,
        }
    }

    /// Follows a workload as it starts and stops. Returns when it will have run for long enough.
    fn advance(
        &self,
        status: &mut TargetStatus,
        (key, workload): (&ObjectKey, Option<&Object>),
        untried: &mut Untried,
        parking: Option<Parking>,
    ) -> Option<Timestamp> {
        let now = self.target.now;
        let was_parked = std::mem::replace(&mut untried.parking, parking).is_some();
        let good = untried.last_good.as_ref();
        untried.has_run |= good.is_some_and(|good| good.inputs == untried.inputs);
        if untried.has_run {
            return None;
        }
        if key.workload_kind().is_scheduled() {
            // Before the first verification, regraft cannot tell since when a CronJob has its inputs.
            let was_found_working = |workload: &Object| {
                status.verified.is_none() && !workload.text("/status/lastSuccessfulTime").is_empty()
            };
            untried.has_run =
                workload.is_some_and(|workload| parking.is_none() || was_found_working(workload));
            return None;
        }
        if parking.is_some() {
            if !was_parked {
                end_first_run(status, key, untried, None);
                untried.has_run =
                    parking == Some(Parking::ScaledToZero) && self.has_just_served(key, untried);
            }
            return None;
        }
        if was_parked {
            untried.since = now;
            begin_first_run(status, key, untried);
        }
        let due = well_since(status, key, untried)?.plus(self.policy.verify_for);
        untried.has_run = now >= due;
        if untried.has_run {
            let is_measured = self.target.state.is_measured(&self.target.key.cluster);
            end_first_run(status, key, untried, is_measured.then_some(now));
        }
        (!untried.has_run).then_some(due)
    }

    /// An autoscaler may never leave a workload running for `verifyFor`. A failure would have been confirmed within this time.
    fn has_just_served(&self, key: &ObjectKey, untried: &Untried) -> bool {
        let before = self.before;
        before.applied.as_ref() == Some(self.applied)
            && before.sync.state == SyncState::Synced
            && well_since(before, key, untried)
                .is_some_and(|since| self.target.now >= since.plus(self.policy.confirm_for))
    }
}

/// Since when a workload is seen to be healthy with its untried inputs.
fn well_since(status: &TargetStatus, key: &ObjectKey, untried: &Untried) -> Option<Timestamp> {
    let service = status.traffic.service(key);
    if service.is_some_and(|service| service.impact.is_some()) || !status.blind_spots.is_empty() {
        return None;
    }
    let since = well_since_with(&BTreeSet::from([key.to_string()]), status)?;
    Some(since.max(untried.since))
}

/// Adds the start to the timeline of changes. The commit reaches users only now, so it is a suspect if their requests fail.
fn begin_first_run(status: &mut TargetStatus, key: &ObjectKey, untried: &Untried) {
    let Some(good) = &untried.last_good else {
        return;
    };
    let changes = &mut status.traffic.changes;
    changes.retain(|change| change.object != *key || change.verification.is_none());
    if changes.len() < Traffic::MAX_CHANGES && changes.iter().all(|change| change.object != *key) {
        changes.push(ObjectChange {
            object: key.clone(),
            before: super::changes::short(Some(&good.inputs)).to_owned(),
            revision: untried.revision.clone(),
            at: untried.since,
            cuts_off: false,
            drops_port: false,
            has_new_settings: false,
            verification: None,
            in_effect: None,
            previous: None,
        });
    }
}

/// Marks the change of [`begin_first_run`] as verified at a time, or removes it.
fn end_first_run(
    status: &mut TargetStatus,
    key: &ObjectKey,
    untried: &Untried,
    verified_at: Option<Timestamp>,
) {
    let good = untried.last_good.as_ref();
    let verification = verified_at.zip(good).map(|(at, good)| Verification {
        at,
        replaced: good.verified.clone(),
    });
    let applied_at = status.applied.as_ref().map(|applied| applied.at);
    // The verification of the applied revision deals with the changes of its own commit.
    let is_start = |change: &ObjectChange| {
        change.object == *key && change.at == untried.since && Some(change.at) != applied_at
    };
    status.traffic.changes.retain_mut(|change| {
        if !is_start(change) {
            return true;
        }
        change.verification.clone_from(&verification);
        verification.is_some()
    });
}

/// Forgets the inputs that have run and are verified, and keeps those that never ran from being restored later.
pub(super) fn settle(status: &mut TargetStatus) {
    for change in &mut status.traffic.changes {
        let untried = status.untried.get(&change.object.to_string());
        if let Some(good) = untried.and_then(|untried| untried.last_good.as_ref())
            && let Some(verification) = &mut change.verification
            && verification.replaced.at > good.verified.at
        {
            verification.replaced = good.verified.clone();
        }
    }
    let (earlier, verified) = (&mut status.earlier, &status.verified_inputs);
    status.untried.retain(|name, untried| {
        let good = untried.last_good.as_ref();
        let never_ran =
            |known: &EarlierInputs| good.is_none_or(|good| known.verified.at > good.verified.at);
        if earlier.get(name).is_some_and(never_ran) {
            earlier.remove(name);
        }
        let is_verified = untried.has_run && verified.get(name) == Some(&untried.inputs);
        if let Some(good) = good
            && is_verified
            && !good.inputs.is_empty()
            && good.inputs != untried.inputs
        {
            let replaced = EarlierInputs {
                until: untried.since,
                ..good.clone()
            };
            earlier.insert(name.clone(), replaced);
        }
        !is_verified
    });
}

/// How inputs of a workload with an untried record differ from the last ones that ran.
pub(super) fn change_of(untried: &Untried, inputs: &str) -> Change {
    match &untried.last_good {
        _ if untried.parking == Some(Parking::PausedWithOldPods) => Change::Unchanged,
        None => Change::Unknown,
        Some(good) if good.inputs == inputs => Change::Unchanged,
        Some(_) => Change::Changed,
    }
}

/// Whether a workload has had the time to get ready since it started with untried inputs. A start from zero may need a new node.
pub(super) fn is_overdue(
    status: &TargetStatus,
    key: &ObjectKey,
    policy: &Policy,
    now: Timestamp,
) -> bool {
    !status.untried.is_empty()
        && status.untried.get(&key.to_string()).is_some_and(|untried| {
            untried.parking.is_none()
                && !untried.has_run
                && now >= untried.since.plus(policy.rollout_wait)
        })
}

/// Whether anything new in a release has run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NewWork {
    HasRun,
    /// Only CronJobs are left, and they run when they are due. No pipeline can wait a night or a month for that.
    IsScheduled,
    /// Nothing runs it until somebody starts a workload.
    IsParked,
}

/// Updates the untried versions of a release. `is_changed` says whether the release has changed a workload.
pub(super) fn follow_release(
    status: &TargetStatus,
    rendered: &Rendered,
    release: &mut Release,
    is_changed: impl Fn(&Release, &ObjectKey) -> bool,
) -> NewWork {
    let is_verified = status.verified == status.applied;
    let carriers = Carriers::of(status, rendered);
    let mut versions = BTreeSet::from_iter(release.untried.drain(..));
    // A version of a replaced release stays on the list until it is verified: its workload may yet be stopped.
    versions.retain(|version| {
        release.versions.contains(version) && (!is_verified || carriers.never_ran(version))
    });
    let new = Vec::from_iter(release.changes.iter().map(|change| &change.to));
    let new_untried = Vec::from_iter(new.iter().filter(|version| carriers.never_ran(version)));
    let has_only_untried_versions = !new.is_empty() && new_untried.len() == new.len();
    versions.extend(new_untried.into_iter().map(|version| (*version).clone()));

    let is_named = |key: &ObjectKey| !release.objects.is_empty() && is_changed(release, key);
    let changed = carriers.idle.iter().filter(|idle| is_named(&idle.key));
    let changed = Vec::from_iter(changed);
    let has_only_idle_changes = changed.iter().any(|idle| !idle.is_parked_by(release))
        && !carriers.running.iter().any(is_named);

    let mut own = carriers.idle.iter().filter(|idle| {
        carriers.running.is_empty()
            || is_named(&idle.key)
            || new.iter().any(|version| idle.versions.contains(*version))
    });
    let work = if !has_only_untried_versions && !has_only_idle_changes {
        NewWork::HasRun
    } else if own.all(|idle| idle.untried.parking == Some(Parking::NotRunYet)) {
        NewWork::IsScheduled
    } else {
        NewWork::IsParked
    };

    let matters = |idle: &&Idle<'_>| {
        !idle.versions.is_disjoint(&versions)
            || (has_only_idle_changes && is_named(&idle.key))
            || (carriers.running.is_empty() && !versions.is_empty())
    };
    let parked = carriers.idle.iter().filter(matters).filter_map(|idle| {
        Some(ParkedWorkload {
            workload: idle.key.clone(),
            parking: idle.untried.parking?,
        })
    });
    let parked = parked.take(MAX_PARKED).collect();
    release.parked = parked;
    release.untried = versions.into_iter().collect();
    work
}

/// The workloads of a target, by whether their inputs have run. It is empty if all of them have.
#[derive(Default)]
struct Carriers<'a> {
    idle: Vec<Idle<'a>>,
    running: Vec<ObjectKey>,
    running_versions: BTreeSet<Version>,
}

/// A workload whose inputs have not run.
struct Idle<'a> {
    key: ObjectKey,
    untried: &'a Untried,
    versions: BTreeSet<Version>,
    /// How Git parks it.
    in_git: Option<Parking>,
}

impl<'a> Carriers<'a> {
    fn of(status: &'a TargetStatus, rendered: &Rendered) -> Self {
        let mut carriers = Self::default();
        if status.untried.values().all(|untried| untried.has_run) {
            return carriers;
        }
        for object in rendered.objects.iter() {
            let key = object.key();
            if is_service(&key) || !rendered.inputs.contains_key(&key) {
                continue;
            }
            let untried = status.untried.get(&key.to_string());
            if let Some(untried) = untried.filter(|untried| !untried.has_run) {
                carriers.idle.push(Idle {
                    key,
                    untried,
                    versions: Version::public_in(object, &rendered.files),
                    in_git: Parking::in_spec(object),
                });
            } else if !key.workload_kind().runs_once() {
                // A migration with the same image says nothing about the server.
                carriers
                    .running_versions
                    .extend(Version::public_in(object, &rendered.files));
                carriers.running.push(key);
            }
        }
        carriers
    }

    /// Whether only idle workloads have a version. A chart need not put its label on any of them.
    fn never_ran(&self, version: &Version) -> bool {
        let is_whole_chart = version.artifact == Artifact::Chart && self.running.is_empty();
        let mut idle = self.idle.iter();
        !self.running_versions.contains(version)
            && idle.any(|idle| is_whole_chart || idle.versions.contains(version))
    }
}

impl Idle<'_> {
    /// A commit that suspends or pauses a workload changes its inputs too, and must not wait for them to run.
    fn is_parked_by(&self, release: &Release) -> bool {
        let good = self.untried.last_good.as_ref();
        matches!(self.in_git, Some(Parking::Suspended | Parking::Paused))
            && good.is_none_or(|good| good.until >= release.at)
    }
}
