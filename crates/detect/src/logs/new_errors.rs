//! Errors that only the pods of a new version print. They lead to a revert, so any doubt speaks for the version.
//!
//! Guarantees: an error is new only if the log of an old pod reaches far enough back to have shown it. It is not new if it
//! takes the place of old errors, as a reworded one does. Every sampled pod prints it, without long pauses, after its start-up.

use super::history::{ContainerLog, Errors};
use super::line::Severity;
use super::sample::running;
use super::{FRESH_FOR, Logs, Tail, WorkloadLogs, template};
use crate::container::time;
use crate::view::{Age, WorkloadView, condition, is_ready};
use regraft_model::{Seconds, Timestamp};

/// A pod may print errors for so long after it became ready, while its connections and caches come up.
pub const START_UP: Seconds = Seconds(30);
/// Fewest lines in one pod until errors begin, and until they are confirmed.
const BEGINNING_LINES: u32 = 3;
const CONFIRMED_LINES: u32 = 8;
/// A steady error lasts this many times as long as its longest pause. An old log has to reach as far back.
const PAUSES: i64 = 4;
/// A new error is this many times as frequent as the old ones that ended with it.
const GROWTH: f64 = 3.0;

/// What the logs say about the newest pods of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Their logs were not read, or they print errors and no old log can be compared.
    Unknown,
    /// They print no errors of their own.
    Clean,
    /// They do.
    Errors(NewErrors),
}

/// A template that only new pods print.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewErrors {
    /// Whether it has been steady for `confirmFor`.
    pub is_confirmed: bool,
    /// When this member first saw it.
    pub since: Timestamp,
    /// The number of its lines that were read in one pod.
    pub lines: u32,
}

/// A container of a ready pod with the newest template.
struct Newest<'a> {
    name: &'a str,
    log: &'a ContainerLog,
    ready_at: Timestamp,
}

/// Compares the errors of a workload's newest pods with those of the pods before a change.
#[must_use]
pub fn compare_versions(
    view: &WorkloadView<'_>,
    logs: &Logs,
    confirm_for: Seconds,
    now: Timestamp,
) -> Verdict {
    let workload = view.workload.key();
    let known = logs.workloads.get(&workload);
    let Some(known) = known.filter(|known| known.comparison.is_some()) else {
        return Verdict::Unknown;
    };
    let mut sampled = Vec::new();
    for pod in view
        .live_pods()
        .filter(|pod| is_ready(pod) && view.age(pod) == Age::Newest)
    {
        let ready_at = condition(pod, "Ready").and_then(|ready| time(&ready["lastTransitionTime"]));
        sampled.extend(running(pod).filter_map(|container| {
            let log = logs.container(&workload, pod, container.name())?;
            let (name, ready_at) = (container.name(), ready_at?);
            log.was_read_within(FRESH_FOR, now).then_some(Newest {
                name,
                log,
                ready_at,
            })
        }));
    }
    let mut is_known = !sampled.is_empty();
    sampled.retain(|container| !container.log.is_old);
    let mut found = Vec::new();
    for container in &sampled {
        for (template, errors) in container.steady_errors(&sampled, now) {
            let Some(is_new) = container.is_new(template, errors, known) else {
                is_known = false;
                continue;
            };
            let since = known
                .noticed
                .get(template)
                .copied()
                .unwrap_or(errors.newest().from);
            found.extend(is_new.then(|| NewErrors {
                is_confirmed: now >= since.plus(confirm_for)
                    && container.has_lasted(errors, confirm_for),
                since,
                lines: errors.newest().lines,
            }));
        }
    }
    match found
        .into_iter()
        .max_by_key(|new| (new.is_confirmed, new.lines))
    {
        Some(new) => Verdict::Errors(new),
        None if is_known => Verdict::Clean,
        None => Verdict::Unknown,
    }
}

/// The same comparison for the past: one container of an old pod, and that of a new pod. Each tail comes with the time of
/// its reading, and the new ones in that order. None unless errors are new and confirmed at the last reading.
#[must_use]
pub fn compare_past(
    old: (Tail, Timestamp),
    new: Vec<(Tail, Timestamp)>,
    ready_at: Timestamp,
    confirm_for: Seconds,
) -> Option<NewErrors> {
    let history = |tails: Vec<(Tail, Timestamp)>| {
        let mut log = ContainerLog::default();
        for (tail, at) in tails {
            let lines = tail.errors.iter();
            let templates = lines
                .map(|line| template(&line.message, |_| None))
                .collect();
            log.record(tail, templates, at);
        }
        log
    };
    let (mut old, log, mut known) = (history(vec![old]), &history(new), WorkloadLogs::default());
    old.is_old = true;
    known.containers.insert(Default::default(), old);
    let newest = Newest {
        name: "",
        log,
        ready_at,
    };
    let mut steady = newest.steady_errors(&[], log.read_at).into_iter();
    let (_, errors) = steady.find(|(template, errors)| {
        newest.is_new(template, errors, &known) == Some(true)
            && newest.has_lasted(errors, confirm_for)
    })?;
    Some(NewErrors {
        is_confirmed: true,
        since: errors.newest().from,
        lines: errors.newest().lines,
    })
}

impl<'a> Newest<'a> {
    /// The errors that it still prints, and that its siblings print too. A sibling that only starts may not have come to them.
    fn steady_errors(&self, all: &[Self], now: Timestamp) -> Vec<(&'a String, &'a Errors)> {
        let siblings = all
            .iter()
            .filter(|other| other.name == self.name && now >= other.ready_at.plus(START_UP));
        let steady = self.log.templates.iter().filter(|(template, _)| {
            let mut pods = siblings.clone().chain([self]);
            pods.all(|pod| pod.still_prints(template, now))
        });
        steady.collect()
    }

    fn still_prints(&self, template: &str, now: Timestamp) -> bool {
        self.log.templates.get(template).is_some_and(|errors| {
            let streak = errors.newest();
            errors.severity == Severity::Error
                && streak.lines >= BEGINNING_LINES
                && streak.to > self.ready_at
                && errors.is_recent(now)
                && self.log.read_at.millis_since(errors.grew_at) <= 2 * streak.longest_pause_ms
        })
    }

    fn has_lasted(&self, errors: &Errors, confirm_for: Seconds) -> bool {
        let streak = errors.newest();
        streak.lines >= CONFIRMED_LINES
            && streak.to
                >= streak
                    .from
                    .max(self.ready_at.plus(START_UP))
                    .plus(confirm_for)
            && streak.to.millis_since(streak.from) >= PAUSES * streak.longest_pause_ms
    }

    /// None if no log of an old pod can tell.
    fn is_new(&self, template: &str, errors: &Errors, known: &WorkloadLogs) -> Option<bool> {
        let streak = errors.newest();
        let containers = known.containers.iter();
        let old = containers.filter(|((_, name), log)| log.is_old && name == self.name);
        let old = Vec::from_iter(old.map(|(_, log)| log));
        let explains = |log: &&ContainerLog| {
            let all = log.templates.iter();
            let ended = all.filter(|(old, _)| !self.log.templates.contains_key(*old));
            let ended_rate: f64 = ended
                .map(|(_, old)| old.newest().rate_until(log.read_at))
                .sum();
            log.templates.contains_key(template)
                || streak.rate_until(streak.to) <= GROWTH * ended_rate
        };
        if old.iter().any(explains) {
            return Some(false);
        }
        let would_show = |log: &&ContainerLog| log.reach_ms >= PAUSES * streak.longest_pause_ms;
        old.iter().any(would_show).then_some(true)
    }
}
