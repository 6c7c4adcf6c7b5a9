//! Which request metrics the source of a cluster has delivered, and when. [`crate::sight`] finds blind spots with that.
//!
//! Guarantees: only live readings count. A history says what was, and not that the source works now.

use regraft_model::finding::TargetStatus;
use regraft_model::impact::ImpactKind;
use regraft_model::measure::{Metric, SCRAPES, Series};
use regraft_model::sight::RequestLoad;
use regraft_model::{ObjectKey, Seconds, Timestamp};
use regraft_signals::monitor::{Moment, request_rates};
use std::collections::{BTreeMap, BTreeSet};

/// From so many requests a second on, a workload is busy: in five minutes it serves the 30 that a good release needs.
const BUSY_RATE: f64 = 0.1;
/// A workload stays busy for so many intervals. Its rate sinks for one window after its last scrape, before its series ends.
const BUSY_INTERVALS: u64 = 2 * SCRAPES;

/// The live readings of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Readings {
    interval: Seconds,
    /// When the newest complete reading arrived.
    answered_at: Option<Timestamp>,
    /// When one last had any series, and the time of its newest sample.
    had_series_at: Option<Timestamp>,
    newest_sample: Timestamp,
    /// Whether any reading had metrics of containers, which do not depend on requests.
    had_resources: bool,
    /// Whether the targets have been queued because no reading arrives.
    is_silent: bool,
    workloads: BTreeMap<ObjectKey, RequestSeries>,
    /// The workloads and Services that have a measured caller, as `namespace/name`.
    callees: BTreeSet<String>,
}

/// The request rate of one workload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestSeries {
    /// When a reading last had it.
    pub(crate) read_at: Timestamp,
    /// The time of its newest sample.
    pub(crate) sampled_at: Timestamp,
    /// The first sample since which the windows of its rates have covered every moment.
    pub(crate) unbroken_since: Timestamp,
    pub(crate) load: RequestLoad,
    busy_at: Option<Timestamp>,
}

impl Readings {
    /// Notes a live reading of these workloads, and forgets all others.
    pub(crate) fn take<W>(
        &mut self,
        (now, interval): (Timestamp, Seconds),
        (series, moment): (&[Series], Moment),
        workloads: &BTreeMap<ObjectKey, W>,
    ) {
        self.interval = interval;
        self.workloads.retain(|key, _| workloads.contains_key(key));
        for (key, rates) in request_rates(series, workloads.keys()) {
            for (at, rate) in rates {
                let known = self.workloads.get(key).copied();
                let mut requests = known.unwrap_or_else(|| RequestSeries::starting(at));
                requests.take(now, (at, rate), interval);
                self.workloads.insert(key.clone(), requests);
            }
        }
        let times = series.iter().filter_map(|one| Some(one.values.last()?.0));
        if let Some(newest) = times.max() {
            (self.had_series_at, self.newest_sample) = (Some(now), newest);
        }
        self.had_resources |= series.iter().any(|one| one.metric == Metric::Memory);
        // An early part is followed by the rest of its reading.
        if moment == Moment::Now {
            (self.answered_at, self.is_silent) = (Some(now), false);
        }
    }

    /// Notes whom the measured workloads of the cluster call. Those of other members count while their statuses watch errors.
    pub(crate) fn follow_callers<'a>(&mut self, statuses: impl Iterator<Item = &'a TargetStatus>) {
        let mut callees = BTreeSet::new();
        for status in statuses {
            for service in &status.traffic.services {
                let own = self.series(&service.workload);
                if service.watched.contains(&ImpactKind::Errors)
                    && !status.has_lost_metrics_of(&service.workload)
                    && own.is_none_or(|series| self.is_current(series))
                {
                    callees.extend(service.calls.iter().cloned());
                }
            }
        }
        self.callees = callees;
    }

    /// Whether the source has just become overdue. No event says so. It has been asked since `asked_at`.
    pub(crate) fn falls_silent(
        &mut self,
        now: Timestamp,
        asked_at: Timestamp,
        patience: Seconds,
    ) -> bool {
        let is_overdue = now > self.answered_at.unwrap_or(asked_at).plus(patience);
        let was_silent = std::mem::replace(&mut self.is_silent, is_overdue);
        is_overdue && !was_silent
    }

    pub(crate) fn answered_at(&self) -> Option<Timestamp> {
        self.answered_at
    }

    pub(crate) fn series(&self, workload: &ObjectKey) -> Option<&RequestSeries> {
        self.workloads.get(workload)
    }

    /// Whether something that arrived at this time was part of the newest reading.
    pub(crate) fn is_newest(&self, read_at: Timestamp) -> bool {
        self.answered_at
            .is_none_or(|newest| newest.millis_since(read_at) <= self.interval.as_millis() / 2)
    }

    /// Whether the newest reading had a series, and a recent sample of it.
    fn is_current(&self, series: &RequestSeries) -> bool {
        let window = Seconds(self.interval.0.saturating_mul(SCRAPES));
        self.is_newest(series.read_at) && series.read_at <= series.sampled_at.plus(window)
    }

    /// Whether the newest reading had no series at all.
    pub(crate) fn is_empty(&self) -> bool {
        !self.had_series_at.is_some_and(|at| self.is_newest(at))
    }

    /// Whether it has also lost the metrics that an idle workload keeps.
    pub(crate) fn has_lost_everything(&self) -> bool {
        self.had_resources && self.is_empty()
    }

    /// Whether the source has had series, and its newest answer has no sample of the last two intervals.
    pub(crate) fn has_only_old_samples(&self) -> bool {
        let due = self.newest_sample.plus(self.interval).plus(self.interval);
        self.had_series_at.is_some() && (self.is_empty() || self.answered_at > Some(due))
    }

    /// Whether the source still answers, and has nothing newer than this time.
    pub(crate) fn ends_at(&self, at: Timestamp) -> bool {
        !self.is_empty() && self.newest_sample <= at
    }

    pub(crate) fn has_measured_caller(&self, name: &str) -> bool {
        self.callees.contains(name)
    }

    /// Whether requests were measured, and none is any more.
    pub(crate) fn have_requests_ended(&self) -> bool {
        let mut all = self.workloads.values();
        !self.workloads.is_empty()
            && (self.is_silent || !all.any(|series| self.is_newest(series.read_at)))
    }
}

impl RequestSeries {
    fn starting(at: Timestamp) -> Self {
        Self {
            read_at: at,
            sampled_at: at,
            unbroken_since: at,
            load: RequestLoad::Idle,
            busy_at: None,
        }
    }

    fn take(&mut self, now: Timestamp, (at, rate): (Timestamp, f64), interval: Seconds) {
        let intervals = |count: u64| Seconds(interval.0.saturating_mul(count));
        if at > self.sampled_at.plus(intervals(SCRAPES)) {
            self.unbroken_since = at;
        }
        (self.read_at, self.sampled_at) = (now, at.max(self.sampled_at));
        if rate >= BUSY_RATE {
            self.busy_at = self.busy_at.max(Some(at));
        }
        let busy_until = self.busy_at.map(|at| at.plus(intervals(BUSY_INTERVALS)));
        self.load = if Some(self.sampled_at) <= busy_until {
            RequestLoad::Busy
        } else {
            RequestLoad::Idle
        };
    }
}
