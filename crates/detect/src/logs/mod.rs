//! The error lines of containers: which ones they print, since when, and which Services they name.
//!
//! ```text
//! WorkloadView ── Sample ──> LogRead ── (a cluster) ──> Tail ── Census::record_log ──> Logs
//! Logs ──> last words for clues | failing_callees, failing_hosts | errors of new pods | templates for people
//! ```
//!
//! Guarantees: a [`Tail`] holds only redacted text. Only [`Logs::templates`] returns any of it; every other answer holds counts,
//! times, checksums and names that the cluster or the manifests have, and may be replicated.
//! Assumptions: the clocks of nodes are within half a minute of the member's. A larger skew hides errors, and invents none.

mod callees;
mod history;
mod level;
mod line;
mod migration;
mod new_errors;
mod sample;
mod tail;
#[cfg(test)]
mod tests;
mod usual;

pub use callees::{failing_callees, failing_hosts, has_new_errors};
pub use new_errors::{NewErrors, START_UP, Verdict, compare_past, compare_versions};
pub use sample::{LogPart, LogRead, Sample};
pub use tail::Tail;
pub use usual::Activity;

pub(crate) use line::template;
pub(crate) use tail::LastWords;

use crate::WorkloadView;
use crate::clues::Scene;
use crate::container::time;
use crate::view::{condition, is_ready};
use history::{ContainerLog, Errors};
use regraft_model::impact::ObjectChange;
use regraft_model::{Object, ObjectKey, Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// Errors that pause for longer have ended, and a later line begins a new streak.
pub const MAX_PAUSE: Seconds = Seconds(30);
/// A log that was read longer ago says nothing about now.
const FRESH_FOR: Seconds = Seconds(60);
/// A log that nobody reads any more is dropped after this.
const KEEP_FOR: Seconds = Seconds(300);
/// Most workloads of a cluster whose error lines are kept.
const MAX_WORKLOADS: usize = 256;
/// Most templates of one workload that people see.
const MAX_SHOWN: usize = 5;
/// Most templates of one workload whose first observation is kept.
const MAX_NOTICED: usize = 256;
/// Fewer lines in a row do not date an onset.
const STEADY_LINES: u32 = 8;

/// What the logs of one cluster have shown.
#[derive(Debug, Default)]
pub struct Logs {
    workloads: BTreeMap<ObjectKey, WorkloadLogs>,
    /// By the UID of a pod that exists, and the name of a container.
    ends: BTreeMap<String, BTreeMap<String, End>>,
    /// When each workload last logged a migration.
    migrations: BTreeMap<ObjectKey, Timestamp>,
}

/// A change of a workload whose pods are compared with those before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// Tells it from the comparison of an earlier change.
    pub began: Timestamp,
    /// The UIDs of the pods that ran before the change.
    pub old_pods: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct WorkloadLogs {
    comparison: Option<Comparison>,
    /// By the UID of the pod, and the name of the container.
    containers: BTreeMap<(String, String), ContainerLog>,
    /// When this member first saw each template during the comparison. That outlasts the pods, which a revert replaces.
    noticed: BTreeMap<String, Timestamp>,
    usual: usual::UsualLines,
}

/// The end of one run of a container.
#[derive(Debug)]
struct End {
    run: i64,
    words: LastWords,
}

impl Logs {
    /// The number of workloads whose running containers were read lately.
    #[must_use]
    pub fn workloads(&self) -> usize {
        self.workloads.len()
    }

    /// Whether a workload is one of them.
    #[must_use]
    pub fn has(&self, workload: &ObjectKey) -> bool {
        self.workloads.contains_key(workload)
    }

    /// Begins, continues or ends the comparison of a workload's old and new pods. Call it before its tails are recorded.
    pub fn set_comparison(&mut self, workload: &ObjectKey, comparison: Option<&Comparison>) {
        if self.workloads.len() >= MAX_WORKLOADS && !self.has(workload) {
            return;
        }
        let known = self.workloads.entry(workload.clone()).or_default();
        if comparison.is_some() && known.comparison.as_ref() != comparison {
            (known.containers, known.noticed) = Default::default();
        }
        known.comparison = comparison.cloned();
    }

    /// Drops the logs that nobody reads any more. Those of old pods stay while their workload is read.
    pub fn sweep(&mut self, now: Timestamp) {
        self.migrations
            .retain(|_, at| now <= at.plus(ObjectChange::MAX_AGE));
        self.workloads.retain(|_, known| {
            let is_kept = |log: &ContainerLog| log.was_read_within(KEEP_FOR, now);
            known.containers.retain(|_, log| log.is_old || is_kept(log));
            known.containers.values().any(is_kept)
        });
    }

    /// A workload's last words, and the templates of its newest errors. This is log text: never replicate it.
    #[must_use]
    pub fn templates(&self, view: &WorkloadView<'_>) -> Vec<String> {
        let ends = view.pods.iter().filter_map(|pod| self.ends.get(pod.uid()));
        let mut words = ends.flat_map(BTreeMap::values).map(|end| &end.words);
        let mut shown = Vec::from_iter(words.find_map(LastWords::summary).map(str::to_owned));
        let logs = self.workloads.get(&view.workload.key());
        let logs = logs.into_iter().flat_map(|known| known.containers.values());
        let mut all = Vec::from_iter(logs.flat_map(|log| &log.templates));
        all.sort_by_key(|(_, errors)| std::cmp::Reverse(errors.newest().to));
        for (template, _) in all {
            if shown.len() < MAX_SHOWN && !shown.contains(template) {
                shown.push(template.clone());
            }
        }
        shown
    }

    /// Whether a workload prints its usual lines; none if it has none, or they were not read lately.
    #[must_use]
    pub fn activity(&self, scene: &Scene<'_>) -> Option<Activity> {
        let Scene { view, now, .. } = *scene;
        let usual = &self.workloads.get(&view.workload.key())?.usual;
        let created = view
            .live_pods()
            .filter_map(|pod| Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp")));
        usual
            .activity(created.max()?, || level::is_quiet(scene))
            .filter(|_| now <= usual.read_at.plus(FRESH_FOR))
    }

    /// When a workload last logged that it applies a migration, if that was within the last hour.
    #[must_use]
    pub fn migrated_at(&self, workload: &ObjectKey) -> Option<Timestamp> {
        self.migrations.get(workload).copied()
    }

    /// When the steady errors that began within a period first met requests. A new pod may log them before it is ready.
    #[must_use]
    pub fn first_error(
        &self,
        view: &WorkloadView<'_>,
        period: RangeInclusive<Timestamp>,
    ) -> Option<Timestamp> {
        let ready_at = |uid: &str| {
            let pod = view.pods.iter().find(|pod| pod.uid() == uid)?;
            let ready = condition(pod, "Ready").filter(|_| is_ready(pod))?;
            time(&ready["lastTransitionTime"])
        };
        let firsts = self.first_errors(&view.workload.key(), period.clone());
        let served = firsts.map(|(uid, at)| at.max(ready_at(uid).unwrap_or(at)));
        served.filter(|at| period.contains(at)).min()
    }

    /// The first line of each steady error that began within a period, with the UID of its pod.
    fn first_errors(
        &self,
        workload: &ObjectKey,
        period: RangeInclusive<Timestamp>,
    ) -> impl Iterator<Item = (&str, Timestamp)> + use<'_> {
        let logs = self.workloads.get(workload).into_iter();
        let streaks = logs
            .flat_map(|known| &known.containers)
            .flat_map(|((uid, _), log)| {
                let all = log.templates.values();
                all.map(move |errors| (uid.as_str(), errors.newest()))
            });
        streaks
            .filter(move |(_, streak)| {
                streak.lines >= STEADY_LINES && period.contains(&streak.from)
            })
            .map(|(uid, streak)| (uid, streak.from))
    }

    /// Records a tail. `templates` has one for each of its error lines.
    pub(crate) fn record(
        &mut self,
        workload: &ObjectKey,
        read: &LogRead,
        (tail, templates): (Tail, Vec<String>),
        now: Timestamp,
    ) {
        if let Some(at) = tail.migrated_at.max(self.migrated_at(workload)) {
            self.migrations.insert(workload.clone(), at);
        }
        if let LogPart::End { run, .. } = read.part {
            let ends = self.ends.entry(read.uid.clone()).or_default();
            let words = tail.last_words;
            ends.insert(read.container.clone(), End { run, words });
            return;
        }
        let Some(known) = self.workloads.get_mut(workload) else {
            return;
        };
        let is_old = known
            .comparison
            .iter()
            .any(|comparison| comparison.old_pods.contains(&read.uid));
        for template in templates.iter().filter(|_| !is_old) {
            if known.noticed.len() < MAX_NOTICED && !known.noticed.contains_key(template) {
                known.noticed.insert(template.clone(), now);
            }
        }
        let key = (read.uid.clone(), read.container.clone());
        let log = known.containers.entry(key).or_default();
        known.usual.record(&tail, now);
        log.is_old = is_old;
        log.record(tail, templates, now);
    }

    pub(crate) fn forget_pod(&mut self, pod: &Object) {
        self.ends.remove(pod.uid());
    }

    /// How the newest run of a container ended that was read.
    pub(crate) fn last_words(&self, pod: &Object, container: &str) -> Option<&LastWords> {
        Some(&self.end(pod, container)?.words)
    }

    /// The errors that a running container printed lately, the newest first.
    pub(crate) fn recent_errors(
        &self,
        workload: &ObjectKey,
        (pod, container): (&Object, &str),
        now: Timestamp,
    ) -> Vec<&Errors> {
        let log = self.container(workload, pod, container).into_iter();
        let all = log.flat_map(|log| log.templates.values());
        let mut recent = Vec::from_iter(all.filter(|errors| errors.is_recent(now)));
        recent.sort_by_key(|errors| std::cmp::Reverse(errors.newest().to));
        recent
    }

    fn end(&self, pod: &Object, container: &str) -> Option<&End> {
        self.ends.get(pod.uid())?.get(container)
    }

    fn container(&self, workload: &ObjectKey, pod: &Object, name: &str) -> Option<&ContainerLog> {
        let key = (pod.uid().to_owned(), name.to_owned());
        self.workloads.get(workload)?.containers.get(&key)
    }
}
