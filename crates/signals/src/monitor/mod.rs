//! Follows the metrics of all workloads in one cluster.
//!
//! ```text
//! series, by controller of the pods ── rows ──> one row for each workload and moment
//!   ──> metrics::Watch   baselines
//!   ──> PeakLoadHistory  how many requests a pod can serve
//!   ──> Load             ──> signals: Surge, AtMaximum, SurgeOver
//!   ──> Ahead            ──> signals: LoadAhead, AheadOver
//!   ──> Regression       ──> Worse: a new version's errors and latency
//!   ──> ImpactTracker    ──> Impact: errors, latency and lost traffic at any time
//!   ──> Memory           ──> signal: Leak
//!   ──> StrainTracker    ──> Strain: high latency, memory pressure, usage
//!   ──> Io               ──> IoAnomaly: disks and the network
//! ```
//!
//! Expected flow: pass the history, then new samples, to [`Monitor::take`]; use [`Moment::Early`] if the history is late. Share
//! [`Monitor::summary`] with other clusters periodically. While [`Monitor::wants_peers`], pass their summaries to
//! [`Monitor::start_from`]. Guarantees: stale metrics give no signal. Surges need two days of request rates,
//! from this cluster or another. Assumptions: the series of one query result share their timestamps.

mod ahead;
mod calls;
mod close_up;
mod counts;
mod coverage;
mod custom;
mod day;
mod impact;
mod io;
mod latency;
mod load;
mod memory;
mod memory_pressure;
mod newest;
mod peak_load;
mod pods;
mod recent;
mod regression;
mod root_cause;
mod rows;
mod service;
mod stored;
mod strain;
mod trail;
mod users;
mod versions;
mod workload;

#[cfg(test)]
mod tests;

use crate::metrics::{Anomaly, Band, Grade, Maturity, Summary, Verdict};
pub use ahead::Floor;
pub use calls::Calls;
pub use counts::{CountContext, Counters, NearbyChange};
pub use custom::OwnReading;
pub use day::{Figures, Usage};
pub use impact::{ImpactContext, ImpactReport};
pub use io::IoAnomaly;
use io::with_bands;
pub use latency::Slowness;
pub use memory_pressure::Fullness;
pub use pods::{CloseLook, PodLook};
pub use recent::Point;
use regraft_model::measure::{Metric, Series};
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{ObjectKey, Signal};
pub use regression::Worse;
pub use rows::{TOLD_APART, request_rates, split_hash};
use rows::{by_workload, rows};
use service::Service;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
pub use strain::{Others, Strain, Thresholds};
pub use trail::Rise;
pub use users::ExpectedProbes;
pub use workload::{Scaler, Workload};

/// The metrics with a baseline. The pod count has none: people and autoscalers choose it.
const WATCHED: [Metric; 6] = [
    Metric::Requests,
    Metric::Errors,
    Metric::Latency,
    Metric::Cpu,
    Metric::Memory,
    Metric::Throttling,
];

/// After this long without metrics, a workload counts as unmonitored.
const LOST_FOR: Seconds = Seconds(3600);

/// Whether samples are historical or live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// History: the monitor learns it and reports nothing.
    Past,
    /// Now, while the history is still incomplete. The monitor judges with what it knows so far, and goes on learning the
    /// history. The first values of [`Self::Now`] put that history to use.
    Early,
    /// Now.
    Now,
}

/// The metrics of the workloads in one cluster.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    services: BTreeMap<ObjectKey, Service>,
    /// For each workload that went live early, a copy that learns only the history. A service takes values only in order.
    backfills: BTreeMap<ObjectKey, Service>,
    others: Others,
}

/// The newest metrics of a workload.
#[derive(Clone, Debug, PartialEq)]
pub struct Reading {
    /// When they were measured last.
    pub at: Timestamp,
    /// Each metric with its value and, once learned, its normal range.
    pub metrics: Vec<(Metric, f64, Option<Band>)>,
    /// The verdict on all metrics together.
    pub verdict: Verdict,
    /// The source of the baselines.
    pub experience: Experience,
}

/// The source of a workload's baselines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Experience {
    /// Its own cluster.
    Own,
    /// Mostly other clusters: the workload is new here.
    Peers,
}

impl Monitor {
    /// Learns and judges samples. Ignores and forgets all workloads but these. No signal survives a gap longer than `patience`.
    pub fn take(
        &mut self,
        series: &[Series],
        moment: Moment,
        patience: Seconds,
        workloads: &BTreeMap<ObjectKey, Workload>,
    ) {
        self.services.retain(|key, _| workloads.contains_key(key));
        self.backfills.retain(|key, _| workloads.contains_key(key));
        for (key, series) in by_workload(series, workloads.keys()) {
            let Some(workload) = workloads.get(key) else {
                continue;
            };
            let service = self.service_for(key, moment);
            for (at, pods) in rows(&series) {
                if moment != Moment::Past {
                    service.go_live(at, patience);
                }
                service.take(key, at, &pods, moment, workload);
            }
        }
        if moment == Moment::Now {
            self.judge_vanished(series, workloads);
        }
        self.update_others(patience);
    }

    /// The service of a workload whose history is complete.
    fn live(&self, workload: &ObjectKey) -> Option<&Service> {
        let service = self.services.get(workload)?;
        service.is_live.then_some(service)
    }

    /// The service that takes a workload's values of this moment.
    fn service_for(&mut self, key: &ObjectKey, moment: Moment) -> &mut Service {
        let service = self
            .services
            .entry(key.clone())
            .or_insert_with(Service::new);
        match (moment, self.backfills.entry(key.clone())) {
            (Moment::Past, Entry::Occupied(backfill)) => return backfill.into_mut(),
            (Moment::Early, Entry::Vacant(free)) if !service.is_live => {
                free.insert(service.clone());
            }
            (Moment::Now, Entry::Occupied(backfill)) => *service = backfill.remove(),
            _ => {}
        }
        service
    }

    /// The signals of a workload, with the time of its newest sample. None if too little is known, or the metrics are older
    /// than `patience`.
    #[must_use]
    pub fn signals(
        &self,
        workload: &ObjectKey,
        now: Timestamp,
        patience: Seconds,
    ) -> Option<(Timestamp, Vec<&Signal>)> {
        let service = self.services.get(workload)?;
        let (at, row, _) = service.last.as_ref()?;
        let is_known = row.number(Metric::Requests).is_some() && service.carried.most().is_some();
        let is_new = service.is_live && is_fresh(*at, now, patience);
        let leak = service.memory.leak(now, patience);
        let load = service.load.signals().chain(service.ahead.signals());
        let all = || load.chain(leak).collect();
        (is_new && (is_known || leak.is_some())).then(|| (*at, all()))
    }

    /// The regression of a workload since its last rollout, if any. Its samples may be stale.
    #[must_use]
    pub fn worse(&self, workload: &ObjectKey) -> Option<&Worse> {
        let service = self.live(workload)?;
        service.regression.worse()
    }

    /// Whether an OOM-killed workload needs more memory and does not leak. If the kill came soon after the start (`is_soon`), a
    /// recent leak-free verdict is enough. Otherwise memory must be flat over the day.
    #[must_use]
    pub fn needs_memory(
        &self,
        workload: &ObjectKey,
        is_soon: bool,
        now: Timestamp,
        patience: Seconds,
    ) -> bool {
        let service = self.live(workload);
        service.is_some_and(|service| {
            if is_soon {
                service.memory.is_leak_free(now, patience)
            } else {
                service.memory.is_flat(now, patience)
            }
        })
    }

    /// Whether a workload's memory is measured now.
    #[must_use]
    pub fn knows_memory(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> bool {
        let service = self.live(workload);
        service.is_some_and(|service| service.memory.is_known(now, patience))
    }

    /// Whether a workload's metrics have recently gone stale.
    #[must_use]
    pub fn has_lost(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> bool {
        let load_seen_at = self
            .services
            .get(workload)
            .and_then(|service| service.load_seen_at);
        load_seen_at.is_some_and(|at| !is_fresh(at, now, patience) && is_fresh(at, now, LOST_FOR))
    }

    /// The newest metrics of a workload, with their baselines.
    #[must_use]
    pub fn reading(&self, workload: &ObjectKey) -> Option<Reading> {
        let service = self.services.get(workload)?;
        let (at, row, verdict) = service.last.as_ref()?;
        let io = service.io.iter();
        let io = io.flat_map(|io| with_bands(&Metric::IO, &io.watch, (*at, row)));
        let metrics = with_bands(&WATCHED, &service.watch, (*at, row)).chain(io);
        Some(Reading {
            at: *at,
            metrics: metrics.collect(),
            verdict: verdict.clone(),
            experience: if service.has_peers && service.watch.leans_on_peers() {
                Experience::Peers
            } else {
                Experience::Own
            },
        })
    }

    /// The newest value of a metric, if it was measured in this period.
    #[must_use]
    pub fn value(
        &self,
        workload: &ObjectKey,
        metric: Metric,
        period: &std::ops::Range<Timestamp>,
    ) -> Option<f64> {
        let (at, row, _) = self.services.get(workload)?.last.as_ref()?;
        row.number(metric).filter(|_| period.contains(at))
    }

    /// The workloads with an alarm, each with its anomaly.
    pub fn alarms(&self) -> impl Iterator<Item = (&ObjectKey, &Anomaly)> {
        let live = self.services.iter().filter(|(_, service)| service.is_live);
        live.filter_map(|(key, service)| match &service.last {
            Some((_, _, Verdict::Strange(anomaly))) if anomaly.grade == Grade::Alarm => {
                Some((key, &**anomaly))
            }
            _ => None,
        })
    }

    /// The reason why regraft would miss a surge of a workload whose requests are measured.
    #[must_use]
    pub fn misses_surges(&self, workload: &ObjectKey) -> Option<&'static str> {
        let service = self.services.get(workload)?;
        let (_, row, _) = service.last.as_ref()?;
        let is_learning =
            row.number(Metric::Requests).is_some() && service.carried.most().is_none();
        is_learning.then_some("there are too few days of request metrics")
    }

    /// Each metric of a workload over the last hours, and its expected range in the next ones.
    #[must_use]
    pub fn course(&self, workload: &ObjectKey) -> Vec<(Metric, Vec<Point>)> {
        let Some(service) = self.services.get(workload) else {
            return Vec::new();
        };
        let mut course = service.recent.course(&service.watch);
        let requests = course
            .iter_mut()
            .find(|(metric, _)| *metric == Metric::Requests);
        if let Some((_, points)) = requests {
            service.ahead.fill_forecast(points);
        }
        course.extend(service.io.iter().flat_map(|io| io.recent.course(&io.watch)));
        course
    }

    /// The single samples around a workload's recent faults, and its newest ones.
    #[must_use]
    pub fn samples(&self, workload: &ObjectKey) -> Vec<(Metric, Vec<Point>)> {
        let service = self.services.get(workload);
        service
            .map(|service| service.close_up.points(&service.watch))
            .unwrap_or_default()
    }

    /// The baselines to share with other clusters, with the time of their newest sample. None until enough is known, and while
    /// the history is read.
    #[must_use]
    pub fn summary(&self, workload: &ObjectKey) -> Option<(Timestamp, Summary)> {
        let service = self.live(workload)?;
        let mut summary = service.watch.summary();
        if summary == Summary::default() {
            return None;
        }
        summary.carried = service.carried.shape();
        if let Some(io) = &service.io {
            summary.add_metrics(io.watch.summary());
        }
        Some((service.watch.learned_until()?, summary))
    }

    /// Whether a workload is so new here that the baselines of other clusters help.
    #[must_use]
    pub fn wants_peers(&self, workload: &ObjectKey) -> bool {
        let service = self.live(workload);
        service.is_some_and(|service| service.watch.wants_peers() || service.carried.wants_peers())
    }

    /// How many metrics of a workload can take part in an exchange with other clusters.
    #[must_use]
    pub fn maturity(&self, workload: &ObjectKey) -> Maturity {
        let Some(service) = self.live(workload) else {
            return Maturity::default();
        };
        let io = service.io.as_ref().map(|io| io.watch.maturity());
        io.into_iter().chain([service.watch.maturity()]).sum()
    }

    /// Whether anything is known of a workload.
    #[must_use]
    pub fn knows(&self, workload: &ObjectKey) -> bool {
        self.services.contains_key(workload)
    }

    /// Starts from this cluster's earlier summary, and fills its gaps from other clusters.
    pub fn start_from(&mut self, workload: &ObjectKey, own: &Summary, peers: &[Summary]) {
        let Some(service) = self.services.get_mut(workload) else {
            return;
        };
        service.watch.start_from(std::slice::from_ref(own));
        own.carried
            .iter()
            .for_each(|shared| service.carried.restore(shared));
        service.has_peers |= service.watch.start_from(peers) > 0;
        let carried = peers.iter().filter_map(|peer| peer.carried.as_ref());
        service.carried.start_from(carried);
        if let Some(io) = &mut service.io {
            io.watch.start_from(&[own.only_metrics()]);
            let peers = Vec::from_iter(peers.iter().map(Summary::only_metrics));
            io.watch.start_from(&peers);
        }
    }
}

/// Whether `at` is within `patience` of `now`. A future time, after a clock change, is stale too.
fn is_fresh(at: Timestamp, now: Timestamp, patience: Seconds) -> bool {
    now.0.abs_diff(at.0) <= patience.0.saturating_mul(1000)
}

/// Whether the verdict is an alarm.
fn is_alarm(verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Strange(anomaly) if anomaly.grade == Grade::Alarm)
}
