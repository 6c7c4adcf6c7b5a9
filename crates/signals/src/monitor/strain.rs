//! Strain that no release explains: high latency and memory pressure. The monitor gives the figures. Its caller knows the pods
//! and the playbook, and turns them into signals.
//!
//! Guarantees: stale figures are withheld. Surges, regressions and warm-ups do not count as slowness.

use super::day::{Day, Figures, Usage};
use super::latency::{LatencyTracker, Slowness};
use super::memory_pressure::{Fullness, GROWTH_SAMPLES_MIN, MemoryPressure};
use super::pods::CloseLook;
use super::rows::{Row, by_workload};
use super::{Monitor, Service, Workload, is_fresh};
use crate::metrics::Learning;
use regraft_model::measure::{Metric, Sample, Series};
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{ObjectKey, Ratio};

/// Values after a rollout in which pods may still warm up.
const WARM_UP: u8 = 10;
/// Most workloads that are named as troubled, and as busy.
const MAX_NAMED: usize = 64;
/// A workload is busy from this multiple of its baseline CPU, if each pod also uses this many cores.
const BUSY_RATIO: f32 = 2.0;
const BUSY_CPU: f32 = 0.5;
/// Requests and CPU within these multiples of the baseline are normal. Each added pod uses some CPU.
const REQUESTS_TOLERANCE: f32 = 1.05;
const CPU_TOLERANCE: f32 = 1.2;
/// From this multiple of the usual requests on, the load explains slow answers better than a rollout.
const LOAD_EXPLAINS_FROM: f32 = 1.5;
/// The load from before a strain stays the reference for this long. The baseline learns the higher load within hours.
const REMEMBERED_FOR: Seconds = Seconds(7 * 24 * 3600);

/// The lowest severities that the playbook has a rule for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Thresholds {
    /// Latency, as a multiple of the baseline.
    pub latency: Ratio,
    /// Memory, as a share of the limit.
    pub memory: Ratio,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            latency: Ratio::percent(200),
            memory: Ratio::percent(85),
        }
    }
}

/// The fresh figures of a workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Strain<'a> {
    /// Whether the workload has new metrics.
    pub is_measured: bool,
    /// The share of its limit that the fullest container holds, while too few readings have come to show growth.
    pub unjudged_share: Option<f64>,
    /// Whether its latency is known; false while new pods may only be warming up.
    pub knows_latency: bool,
    /// Its high latency.
    pub slowness: Option<&'a Slowness>,
    /// Its full or growing memory.
    pub fullness: Option<&'a Fullness>,
    /// Its per-pod samples.
    pub close: Option<&'a CloseLook>,
    /// Since when it has neither strain nor unusual load.
    pub eased_since: Option<Timestamp>,
}

/// The workloads of a cluster that may explain the strain of others.
#[derive(Clone, Debug, Default)]
pub struct Others {
    /// Those that are slow or fail requests, with the beginning; the earliest first.
    pub troubled: Vec<(Timestamp, ObjectKey)>,
    /// Those that use far more CPU than on the day before.
    pub busy: Vec<ObjectKey>,
}

/// The strain state of one workload.
#[derive(Clone, Debug, Default)]
pub(super) struct StrainTracker {
    day: Day,
    slow: LatencyTracker,
    memory_pressure: MemoryPressure,
    close: Option<Box<CloseLook>>,
    /// Values until the newest pods have warmed up.
    warming_up: u8,
    rolled_out_at: Timestamp,
    /// Whether latency has been high since the rollout.
    is_slow_since_rollout: bool,
    is_busy: bool,
    /// Readings since the history, or since a gap; at most [`GROWTH_SAMPLES_MIN`].
    readings: usize,
    /// The baseline from before the load strained the workload, and when that began.
    before: Option<(Timestamp, Figures)>,
    eased_since: Option<Timestamp>,
}

impl Monitor {
    /// The figures of a workload; all absent without new metrics.
    #[must_use]
    pub fn strain(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> Strain<'_> {
        let is_new = |at: Timestamp| is_fresh(at, now, patience);
        let service = self.services.get(workload);
        let Some(service) = service.filter(|service| {
            service.is_live && service.last.as_ref().is_some_and(|(at, ..)| is_new(*at))
        }) else {
            return Strain::default();
        };
        let strained = &service.strained;
        let is_young = strained.readings < GROWTH_SAMPLES_MIN;
        Strain {
            is_measured: true,
            unjudged_share: strained.memory_pressure.share().filter(|_| is_young),
            knows_latency: strained.slow.judged_at.is_some_and(is_new)
                && (strained.slow.slowness.is_some() || !strained.is_slow_since_rollout),
            slowness: strained
                .slow
                .slowness
                .as_ref()
                .filter(|slowness| is_new(slowness.at)),
            fullness: strained
                .memory_pressure
                .fullness
                .as_ref()
                .filter(|fullness| is_new(fullness.at)),
            close: strained.close.as_deref().filter(|close| is_new(close.at)),
            eased_since: strained.eased_since,
        }
    }

    /// What one pod of a workload needs; none before a day is known, and without new metrics.
    #[must_use]
    pub fn usage(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> Option<Usage> {
        let service = self.live(workload)?;
        let (at, ..) = service.last.as_ref()?;
        is_fresh(*at, now, patience).then(|| service.strained.day.usage())?
    }

    /// The workloads that stood out in the newest values.
    #[must_use]
    pub fn others(&self) -> &Others {
        &self.others
    }

    /// Takes samples of the pods of suspects, and forgets the pods of all other workloads.
    pub fn take_closely<'a>(
        &mut self,
        at: Timestamp,
        samples: &[Sample],
        suspects: impl Iterator<Item = &'a ObjectKey>,
    ) {
        let pods = samples.iter().map(|sample| Series {
            namespace: sample.namespace.clone(),
            controller: sample
                .name
                .rsplit_once('-')
                .unwrap_or_default()
                .0
                .to_owned(),
            metric: sample,
            values: Vec::new(),
        });
        let pods: Vec<_> = pods.collect();
        let found = by_workload(&pods, suspects);
        for (key, service) in &mut self.services {
            let close = &mut service.strained.close;
            match found.get(key) {
                None => *close = None,
                Some(own) => {
                    let own: Vec<&Sample> = own.iter().map(|series| series.metric).collect();
                    close.get_or_insert_default().take(at, &own);
                }
            }
        }
    }

    /// Lists the troubled and busy workloads, once for each reading.
    pub(super) fn update_others(&mut self, patience: Seconds) {
        let measured_at = |service: &Service| service.last.as_ref().map(|(at, ..)| *at);
        let newest = self
            .services
            .values()
            .filter_map(measured_at)
            .max()
            .unwrap_or_default();
        let is_new = |service: &Service| {
            measured_at(service).is_some_and(|at| is_fresh(at, newest, patience))
        };
        let mut others = Others::default();
        for (key, service) in self.services.iter().filter(|(_, service)| is_new(service)) {
            let StrainTracker { slow, is_busy, .. } = &service.strained;
            let worse = service.regression.worse().map(|worse| worse.since);
            let since = [
                slow.slowness.map(|slowness| slowness.since),
                slow.failing_since,
                worse,
                service.load.surge_since(),
            ];
            others.troubled.extend(
                since
                    .into_iter()
                    .flatten()
                    .min()
                    .map(|since| (since, key.clone())),
            );
            others.busy.extend(is_busy.then(|| key.clone()));
        }
        others.troubled.sort();
        others.troubled.truncate(MAX_NAMED);
        others.busy.truncate(MAX_NAMED);
        self.others = others;
    }
}

impl StrainTracker {
    pub(super) fn rolled_out(&mut self, at: Timestamp) {
        (self.warming_up, self.rolled_out_at) = (WARM_UP, at);
        self.memory_pressure.rolled_out(at);
    }

    /// Clears the findings after a gap or a load test.
    pub(super) fn forget(&mut self) {
        (self.slow, self.eased_since) = (LatencyTracker::default(), None);
        (self.memory_pressure.fullness, self.readings) = (None, 0);
    }

    pub(super) fn freezes_baselines(&self, at: Timestamp) -> bool {
        self.slow.freezes_baselines(at)
    }

    /// The most requests a second that each pod got on the previous day.
    pub(super) fn peak_requests_each(&self) -> Option<f64> {
        Some(f64::from(self.day.baseline()?.requests_each))
    }

    /// Whether the load is still above its level before a strain. Scaling down would then bring the strain back.
    fn load_persists(&mut self, at: Timestamp, now: Figures) -> bool {
        let is_loaded = self
            .memory_pressure
            .fullness
            .is_some_and(|fullness| fullness.load.is_some());
        let of_memory = self.day.baseline().filter(|_| is_loaded);
        let strained = self
            .slow
            .slowness
            .map(|slowness| slowness.baseline)
            .or(of_memory);
        let known = self
            .before
            .filter(|(since, _)| is_fresh(*since, at, REMEMBERED_FOR));
        self.before = known.or(strained.map(|figures| (at, figures)));
        self.before.is_some_and(|(_, before)| {
            now.requests > REQUESTS_TOLERANCE * before.requests
                || now.cpu > CPU_TOLERANCE * before.cpu
        })
    }
}

impl Service {
    pub(super) fn judge_strain(&mut self, at: Timestamp, row: &Row, workload: &Workload) {
        let (is_surge, is_worse) = (
            self.load.explains_strain(at),
            self.regression.worse().is_some(),
        );
        let has_impact = self.impact.freezes_baselines(at);
        let (tracker, now, thresholds) =
            (&mut self.strained, Figures::of(row), workload.thresholds);
        let baseline = tracker.day.baseline();
        // A Monday has more load than the Sunday before it, and is slower.
        let carried = self.carried.most().map_or(0.0, |most| most.requests as f32);
        let expected = baseline.map(|usual| usual.at_load(now.requests_each.min(carried)));
        tracker
            .slow
            .judge(at, now, expected, thresholds.latency.into());
        tracker.readings = (tracker.readings + usize::from(self.is_live)).min(GROWTH_SAMPLES_MIN);
        let is_warming_up = tracker.warming_up > 0;
        tracker.warming_up = tracker.warming_up.saturating_sub(1);
        let is_of_rollout =
            |slow: &Slowness| slow.since >= tracker.rolled_out_at && (is_warming_up || is_worse);
        // Latency jumps at once, but the rate of the requests that cause it takes a whole window to rise.
        let is_loaded =
            baseline.is_some_and(|usual| now.requests > LOAD_EXPLAINS_FROM * usual.requests);
        let (slowness, was_slow) = (
            tracker.slow.slowness,
            tracker.is_slow_since_rollout && !is_loaded,
        );
        let came_with_rollout = slowness.is_some_and(|slow| was_slow || is_of_rollout(&slow));
        let slowness = slowness.filter(|slow| !is_surge && !is_of_rollout(slow));
        tracker.slow.slowness = slowness.map(|slow| Slowness {
            came_with_rollout,
            ..slow
        });
        tracker.is_slow_since_rollout = came_with_rollout;
        if let Some(share) = row.number(Metric::MemoryShare) {
            tracker
                .memory_pressure
                .take(at, share, now, baseline, thresholds.memory.into());
        }
        // More pods are on their way already.
        tracker
            .memory_pressure
            .fullness
            .take_if(|full| is_surge && full.load.is_some());
        let is_full = tracker
            .memory_pressure
            .fullness
            .is_some_and(|full| full.high_since.is_some() && full.is_unusual());
        if is_full && workload.learning == Learning::Frozen {
            tracker.memory_pressure.exclude_hour();
        }
        tracker.is_busy =
            baseline.is_some_and(|usual| now.cpu_each >= BUSY_CPU.max(BUSY_RATIO * usual.cpu_each));
        let load_persists = tracker.load_persists(at, now);
        if load_persists {
            self.load.cancel_end();
        }
        let is_eased = !is_full
            && !load_persists
            && tracker.slow.slowness.is_none()
            && baseline.is_some_and(|usual| now.requests <= REQUESTS_TOLERANCE * usual.requests);
        tracker.eased_since = is_eased.then(|| tracker.eased_since.unwrap_or(at));
        let is_fault =
            is_worse || is_warming_up || tracker.freezes_baselines(at) || self.load.is_surge(at);
        if workload.learning == Learning::On && !is_fault && !has_impact {
            tracker.day.learn(at, now);
        }
    }
}
