//! Since when a symptom holds, and whether that is long enough.
//!
//! Expected flow: for every workload of a connected cluster, [`Dwell::observe_release`] on each change and at
//! [`Dwell::next_deadline`]; [`Dwell::interrupt`] when the cluster is lost, and [`Dwell::resume`] if it is back soon;
//! [`Dwell::forget`] when a workload is gone, [`Dwell::keep_only`] when other workloads are wanted.
//!
//! Guarantees: nothing is confirmed before it was seen for `confirm_for` on the same template, and never seen to end in
//! between ([`CRASH_LOOP_GRACE`] is no end of a crash loop). The time without sight does not count. While the failing template
//! is unknown, nothing is confirmed and no timer restarts. A crash loop whose pods are ready again is confirmed only by its next
//! crash. A clock that goes back only delays. A confirmed symptom stays confirmed while it holds.
//!
//! Assumptions: between `Ready` and `Lost` the caller's objects are complete (no news means no change).

use crate::symptom::{last_crash, shows_past_crash};
use crate::{CRASH_LOOP_GRACE, Release, WorkloadView};
use regraft_model::sight::SeenFailure;
use regraft_model::{FailureClass, ObjectKey, Seconds, Symptom, Timestamp, restart};
use std::collections::BTreeMap;

/// A symptom and since when it holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The latest observation.
    pub symptom: Symptom,
    /// Since when it holds, moved forward by the time in which it was out of sight.
    pub since: Timestamp,
    /// Whether that is long enough.
    pub confirmation: Confirmation,
}

/// Whether a symptom held long enough to count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// Not yet; it counts if it is still seen at this moment.
    Pending(Timestamp),
    /// It counts.
    Confirmed,
}

/// Remembers since when which workload fails how. It holds one entry for each workload and class that fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dwell {
    entries: BTreeMap<(ObjectKey, FailureClass), Entry>,
    /// The failures from before an interruption that no observation has shown again yet, with the time when sight returned.
    resumed: Vec<(SeenFailure, Timestamp)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    symptom: Symptom,
    /// The last known failing template.
    template: Option<ObjectKey>,
    since: Timestamp,
    last_seen: Timestamp,
    /// Since when it is not seen, while that may only be a pause.
    missing_since: Option<Timestamp>,
    confirmation: Confirmation,
}

impl Dwell {
    /// Records the failures of a workload, whenever its inputs were applied.
    pub fn observe_view(
        &mut self,
        view: &WorkloadView<'_>,
        now: Timestamp,
        confirm_for: Seconds,
    ) -> Vec<Held> {
        let release = Release::new(view.clone(), Some(Timestamp::default()));
        self.observe_release(&release, now, confirm_for)
    }

    /// Records the failures of a release. Ends a crash loop at once if no pod shows a past crash.
    pub fn observe_release(
        &mut self,
        release: &Release<'_>,
        now: Timestamp,
        confirm_for: Seconds,
    ) -> Vec<Held> {
        let workload = release.view.workload.key();
        if !shows_past_crash(&release.view) {
            self.entries
                .remove(&(workload.clone(), FailureClass::CrashLoopBackOff));
        }
        let crashed_at = last_crash(&release.view, now).unwrap_or(now);
        self.record(
            &workload,
            release.symptoms(now),
            crashed_at,
            now,
            confirm_for,
        )
    }

    /// Records the complete list of a workload's current symptoms.
    pub fn observe(
        &mut self,
        workload: &ObjectKey,
        symptoms: Vec<Symptom>,
        now: Timestamp,
        confirm_for: Seconds,
    ) -> Vec<Held> {
        self.record(workload, symptoms, now, now, confirm_for)
    }

    /// `crashed_at` is the last moment at which a container of a crash loop was seen down.
    fn record(
        &mut self,
        workload: &ObjectKey,
        symptoms: Vec<Symptom>,
        crashed_at: Timestamp,
        now: Timestamp,
        confirm_for: Seconds,
    ) -> Vec<Held> {
        let seen: Vec<_> = symptoms.iter().map(|symptom| symptom.class).collect();
        self.entries.retain(|(key, class), entry| {
            key != workload || seen.contains(class) || entry.miss(now)
        });
        for symptom in symptoms {
            let key = (workload.clone(), symptom.class);
            let failed_at = if symptom.class == FailureClass::CrashLoopBackOff {
                crashed_at
            } else {
                now
            };
            match self.entries.get_mut(&key) {
                Some(entry) if entry.continues(&symptom, now) => {
                    entry.see(symptom, failed_at, now, confirm_for);
                }
                _ => {
                    let mut entry = Entry::new(&symptom, now);
                    if let Some(earlier) = self.take_resumed(&symptom, now) {
                        entry.since = Timestamp(now.0 - earlier.seen_for.as_millis());
                    }
                    entry.see(symptom, failed_at, now, confirm_for);
                    self.entries.insert(key, entry);
                }
            }
        }
        self.resumed.retain(|(failure, back_at)| {
            failure.workload != *workload || is_pause(failure.class, *back_at, now)
        });
        self.held(workload)
    }

    /// The failure from before the interruption that a symptom continues.
    fn take_resumed(&mut self, symptom: &Symptom, now: Timestamp) -> Option<SeenFailure> {
        let index = self.resumed.iter().position(|(failure, back_at)| {
            (&failure.workload, failure.class) == (&symptom.workload, symptom.class)
                && symptom.newest_template.as_ref() == Some(&failure.template)
                && now < back_at.plus(CRASH_LOOP_GRACE)
        })?;
        Some(self.resumed.swap_remove(index).0)
    }

    /// The symptoms of a workload at its last observation.
    pub(crate) fn held(&self, workload: &ObjectKey) -> Vec<Held> {
        let first = (workload.clone(), FailureClass::CrashLoopBackOff);
        self.entries
            .range(first..)
            .take_while(|((key, _), _)| key == workload)
            .map(|(_, entry)| Held {
                symptom: entry.symptom.clone(),
                since: entry.since,
                confirmation: entry.reported(),
            })
            .collect()
    }

    /// When to observe again without a change: a symptom may count by then, or a crash loop may be over.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.entries.values().filter_map(Entry::deadline).min()
    }

    /// Forgets a workload that is gone.
    pub fn forget(&mut self, workload: &ObjectKey) {
        self.keep_only(|key| key != workload);
    }

    /// Forgets all workloads but the wanted ones, because the others are never observed again.
    pub fn keep_only(&mut self, is_wanted: impl Fn(&ObjectKey) -> bool) {
        self.entries.retain(|(key, _), _| is_wanted(key));
        self.resumed
            .retain(|(failure, _)| is_wanted(&failure.workload));
    }

    /// The cluster cannot be seen any more: everything starts again (I7).
    pub fn interrupt(&mut self) {
        *self = Self::default();
    }

    /// How long each failure has been seen by now, for [`Dwell::resume`].
    pub fn seen_failures(&self, now: Timestamp) -> Vec<SeenFailure> {
        let seen = self
            .entries
            .iter()
            .filter_map(|((workload, class), entry)| {
                let until = entry.missing_since.unwrap_or(now);
                let seconds = until.millis_since(entry.since) / 1000;
                Some(SeenFailure {
                    workload: workload.clone(),
                    template: entry.template.clone()?,
                    class: *class,
                    seen_for: Seconds(seconds.try_into().ok()?),
                })
            });
        seen.collect()
    }

    /// Counts the time for which failures were seen before an interruption, if the next observation shows them again.
    pub fn resume(&mut self, failures: Vec<SeenFailure>, now: Timestamp) {
        self.resumed = failures.into_iter().map(|it| (it, now)).collect();
    }
}

/// Whether a failure that has not been seen since a moment may only be pausing.
fn is_pause(class: FailureClass, missing_since: Timestamp, now: Timestamp) -> bool {
    class == FailureClass::CrashLoopBackOff && now < missing_since.plus(CRASH_LOOP_GRACE)
}

impl Entry {
    fn new(symptom: &Symptom, now: Timestamp) -> Self {
        Self {
            template: None,
            since: now,
            last_seen: now,
            missing_since: None,
            confirmation: Confirmation::Pending(now),
            symptom: symptom.clone(),
        }
    }

    /// Whether a new observation of the symptom is the same failure: the same template, within the grace.
    fn continues(&self, symptom: &Symptom, now: Timestamp) -> bool {
        // An unknown template may be the same.
        let same_template = match (&self.template, &symptom.newest_template) {
            (Some(known), Some(newest)) => known == newest,
            _ => true,
        };
        same_template
            && self
                .missing_since
                .is_none_or(|missing| now < missing.plus(CRASH_LOOP_GRACE))
    }

    fn see(
        &mut self,
        symptom: Symptom,
        failed_at: Timestamp,
        now: Timestamp,
        confirm_for: Seconds,
    ) {
        if symptom.newest_template.is_some() {
            self.template.clone_from(&symptom.newest_template);
        }
        self.symptom = symptom;
        self.last_seen = now;
        self.missing_since = None;
        self.judge(failed_at, now, confirm_for);
    }

    fn judge(&mut self, failed_at: Timestamp, now: Timestamp, confirm_for: Seconds) {
        let needed = restart::confirmation_time(self.symptom.class, confirm_for);
        let at = self.since.plus(needed);
        if self.is_unsettled() {
            return;
        }
        if self.confirmation != Confirmation::Confirmed {
            self.confirmation = if failed_at >= at {
                Confirmation::Confirmed
            } else if now >= at {
                // The time has passed while its pods were ready. Either they crash again, or the symptom ends.
                Confirmation::Pending(now.plus(CRASH_LOOP_GRACE))
            } else {
                Confirmation::Pending(at)
            };
        }
    }

    /// Whether the failing template is unknown.
    fn is_unsettled(&self) -> bool {
        self.symptom.newest_template.is_none()
    }

    /// The confirmation to report. A symptom stays pending while its template is unknown.
    fn reported(&self) -> Confirmation {
        if self.is_unsettled() {
            Confirmation::Pending(self.last_seen.plus(CRASH_LOOP_GRACE))
        } else {
            self.confirmation
        }
    }

    /// Records that it is not seen, and whether that may only be a pause.
    fn miss(&mut self, now: Timestamp) -> bool {
        let missing = *self.missing_since.get_or_insert(now);
        is_pause(self.symptom.class, missing, now)
    }

    fn deadline(&self) -> Option<Timestamp> {
        if let Some(missing) = self.missing_since {
            return Some(missing.plus(CRASH_LOOP_GRACE));
        }
        let may_look_over = (self.symptom.class == FailureClass::CrashLoopBackOff)
            .then(|| self.last_seen.plus(CRASH_LOOP_GRACE));
        let counts = match self.reported() {
            Confirmation::Pending(at) => Some(at),
            Confirmation::Confirmed => None,
        };
        [may_look_over, counts].into_iter().flatten().min()
    }
}
