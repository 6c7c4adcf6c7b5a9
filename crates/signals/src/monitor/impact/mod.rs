//! Detects an impact: errors, latency or lost traffic beyond a workload's baseline, by enough to matter to users.
//!
//! ```text
//! row ──> a Track for each indicator ── beyond the floor? ── more than noise? ── not normal at this time? ──> Episode ──> Impact
//!                                     indicator.rs           track.rs            Watch, usual.rs              stage.rs
//! ```
//!
//! Guarantees: a blip of less than one interval is never confirmed. An impact stays out of the baselines for a day, in history
//! too. Stale metrics and load tests give no impact, and leave its kind unwatched. Assumptions: live rates span at most
//! [`SCRAPES`] intervals.

mod indicator;
mod stage;
mod track;
mod usual;

pub(super) use usual::Recurring;

use super::rows::{Pods, Row};
use super::users::user_share;
use super::{Moment, Monitor, Service, WATCHED, Workload, is_fresh};
use crate::metrics::{Band, Learning, Verdict};
use indicator::Indicator;
use regraft_model::ObjectKey;
use regraft_model::impact::{Contrast, Impact, ImpactKind};
use regraft_model::measure::{Metric, SCRAPES, Series};
use regraft_model::probes::ProbeRates;
use regraft_model::time::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use track::{NORMAL_AFTER, Observation, Sample, Track};

/// History has a sample for each span of this length, and its rates cover the span.
const HISTORY_STEP: Seconds = Seconds(300);
/// An apply may explain traffic that stops this long after it.
const APPLY_EXPLAINS_FOR: Seconds = Seconds(600);
/// Intervals after a rollout in which new pods may be slow because they warm up.
const WARM_UP_INTERVALS: u64 = 10;
/// A workload is overloaded from this multiple of its busiest hour, or that multiple of the peak load of a pod.
const OVERLOAD_RATIO: f64 = 2.0;
const POD_OVERLOAD_RATIO: f64 = 1.5;

/// The facts that turn a workload's metrics into an impact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImpactContext {
    /// The time between two live samples.
    pub interval: Seconds,
    /// How long an impact must last.
    pub confirm_for: Seconds,
    /// Whether the workload has a Service, and no ready pod.
    pub is_unreachable: bool,
    /// When its application was last applied.
    pub applied_at: Option<Timestamp>,
    /// The requests that its pods get without any user.
    pub probes: ProbeRates,
    /// Whether a pod is not ready. Its failing probes may then be the only errors.
    pub has_unready_pod: bool,
}

impl Default for ImpactContext {
    fn default() -> Self {
        Self {
            interval: Seconds(60),
            confirm_for: Seconds(120),
            is_unreachable: false,
            applied_at: None,
            probes: ProbeRates::default(),
            has_unready_pod: false,
        }
    }
}

impl ImpactContext {
    /// The span of a live rate.
    fn window(&self) -> Seconds {
        Seconds(SCRAPES.saturating_mul(self.interval.0))
    }

    /// Whether `at` is more than one reading after `earlier`. Readings are never exactly an interval apart.
    fn has_missed_reading(&self, earlier: Timestamp, at: Timestamp) -> bool {
        at.millis_since(earlier) > self.interval.as_millis().saturating_mul(3) / 2
    }

    fn was_applied_before(&self, at: Timestamp) -> bool {
        let explains = |applied: Timestamp| applied <= at && at <= applied.plus(APPLY_EXPLAINS_FOR);
        self.applied_at.is_some_and(explains)
    }
}

/// What the metrics of a workload say about its users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImpactReport {
    /// The kinds of impact that the metrics would show now.
    pub watched: Vec<ImpactKind>,
    /// At most one of each kind, without a lag.
    pub impacts: Vec<Impact>,
}

/// The impact state of one workload.
#[derive(Clone, Debug)]
pub(super) struct ImpactTracker {
    errors: Track,
    latency: Track,
    traffic: Track,
    /// The newest version, and when its pods appeared.
    rollout: Option<(Timestamp, String)>,
    /// When its requests were last measured.
    requests_at: Option<Timestamp>,
    /// When it was last judged, history aside.
    judged_at: Option<Timestamp>,
    is_overloaded: bool,
}

impl Monitor {
    /// The impacts on a workload's users. Empty if its metrics are older than `patience`.
    #[must_use]
    pub fn impact(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> ImpactReport {
        let is_new = |at: Timestamp| is_fresh(at, now, patience);
        let mut report = ImpactReport::default();
        let tracker = self.services.get(workload).map(|service| &service.impact);
        let Some(tracker) = tracker.filter(|tracker| tracker.judged_at.is_some_and(is_new)) else {
            return report;
        };
        for track in tracker.tracks() {
            match track.impact() {
                Some((at, impact)) if is_new(at) => {
                    report.watched.push(impact.kind);
                    report.impacts.push(Impact {
                        is_overloaded: tracker.is_overloaded,
                        ..impact
                    });
                }
                // Without samples, nothing shows its end.
                Some(_) => {}
                None => report.watched.extend(track.watched(now)),
            }
        }
        report
    }

    /// Judges the workloads whose requests are missing in a live reading that has those of others.
    pub(super) fn judge_vanished(
        &mut self,
        series: &[Series],
        workloads: &BTreeMap<ObjectKey, Workload>,
    ) {
        let requests = series.iter().filter(|one| one.metric == Metric::Requests);
        let times = requests.filter_map(|one| one.values.last().map(|(at, _)| *at));
        let Some(at) = times.max() else {
            return;
        };
        // The history of these namespaces is complete.
        let namespaces: BTreeSet<&str> = series.iter().map(|one| one.namespace.as_str()).collect();
        for (key, workload) in workloads {
            if let Some(service) = self.services.get_mut(key)
                && !self.backfills.contains_key(key)
                && (service.is_live || namespaces.contains(key.namespace.as_str()))
            {
                service.judge_vanished(at, workload);
            }
        }
    }
}

impl ImpactTracker {
    pub(super) fn new([errors, latency, traffic]: [Recurring; 3]) -> Self {
        Self {
            errors: Track::new(Indicator::Errors, errors),
            latency: Track::new(Indicator::Latency, latency),
            traffic: Track::new(Indicator::LostTraffic, traffic),
            rollout: None,
            requests_at: None,
            judged_at: None,
            is_overloaded: false,
        }
    }

    /// The state to persist: it takes days to learn.
    pub(super) fn to_stored(&self) -> [Recurring; 3] {
        self.tracks().map(|track| track.recurring.clone())
    }

    pub(super) fn rolled_out(&mut self, at: Timestamp, version: &str) {
        self.rollout = Some((at, version.to_owned()));
    }

    /// Drops the impacts and the newest samples: a load test says nothing about users.
    pub(super) fn forget(&mut self) {
        self.tracks_mut().into_iter().for_each(Track::forget);
        (self.requests_at, self.judged_at) = (None, None);
    }

    /// Whether this moment must stay out of the baselines.
    pub(super) fn freezes_baselines(&self, at: Timestamp) -> bool {
        self.tracks().iter().any(|track| track.has_impact_at(at))
    }

    /// The highest share of failing requests and the highest latency of the last hour or two, impacts aside.
    pub(super) fn last_hour(&self) -> Option<(f64, f64)> {
        let latency = self.latency.last_hour().unwrap_or_default();
        Some((self.errors.last_hour()?, latency))
    }

    fn tracks(&self) -> [&Track; 3] {
        [&self.errors, &self.latency, &self.traffic]
    }

    fn tracks_mut(&mut self) -> [&mut Track; 3] {
        [&mut self.errors, &mut self.latency, &mut self.traffic]
    }

    fn track_mut(&mut self, indicator: Indicator) -> &mut Track {
        match indicator {
            Indicator::Errors => &mut self.errors,
            Indicator::Latency => &mut self.latency,
            Indicator::LostTraffic => &mut self.traffic,
        }
    }

    /// Records whether older pods share an impact that began after a rollout.
    fn compare_versions(&mut self, pods: &Pods<'_>, context: &ImpactContext) {
        let Some((rolled_out_at, version)) = &self.rollout else {
            return;
        };
        let Some(older) = pods.of(version).and_then(|_| pods.except(version)) else {
            return;
        };
        for track in [&mut self.errors, &mut self.latency] {
            let value = track.indicator.value(&older);
            if let Some((episode, value)) = track.episode.as_mut().zip(value)
                && *rolled_out_at <= episode.since.plus(context.window())
                && episode.is_shared_by(track.indicator, value)
            {
                episode.contrast = Contrast::OldPodsToo;
            }
        }
    }
}

impl Service {
    /// Judges a row before the baselines learn it.
    pub(super) fn judge_impact(
        &mut self,
        at: Timestamp,
        (pods, row): (&Pods<'_>, &Row),
        moment: Moment,
        workload: &Workload,
    ) {
        let Some(requests) = row.number(Metric::Requests) else {
            return;
        };
        let context = &workload.impact;
        self.impact.is_overloaded = self.is_overloaded(row);
        for indicator in Indicator::ALL {
            if let Some(value) = indicator.value(row) {
                let sample = sample(at, (value, requests), moment, context);
                let mut observation = self.observation(indicator, sample, workload);
                if indicator == Indicator::Errors
                    && (!context.has_unready_pod || self.impact.errors.is_confirmed())
                {
                    observation.user_share = user_share(row, context.probes.into());
                }
                self.impact.track_mut(indicator).judge(&observation);
            }
        }
        self.impact.compare_versions(pods, context);
        let learning = if self.impact.freezes_baselines(at) || self.load.is_surge(at) {
            Learning::Frozen
        } else {
            Learning::On
        };
        for track in self.impact.tracks_mut() {
            track.learn(at, learning);
        }
        self.impact.requests_at = Some(at);
        if moment != Moment::Past {
            self.impact.judged_at = Some(at);
        }
    }

    /// Counts missing request series as no requests, if the cluster explains them. Otherwise they are a gap in the scrapes.
    fn judge_vanished(&mut self, at: Timestamp, workload: &Workload) {
        let context = &workload.impact;
        let is_missing = |last: &Timestamp| {
            context.has_missed_reading(*last, at) && at <= last.plus(NORMAL_AFTER)
        };
        let Some(last) = self.impact.requests_at.filter(is_missing) else {
            return;
        };
        let first_missing = last.plus(context.interval);
        // New pods export a counter only after its first request, and a broken Service hides its pods from Prometheus.
        let are_pods_measured = self.last.as_ref().is_some_and(|(seen, ..)| *seen == at);
        let is_cut_off = are_pods_measured && context.was_applied_before(first_missing);
        let is_known = self.impact.traffic.is_confirmed();
        if workload.is_tested || !(context.is_unreachable || is_cut_off || is_known) {
            return;
        }
        for (at, moment) in [(first_missing, Moment::Past), (at, Moment::Now)] {
            let sample = Sample {
                is_normal: false,
                ..sample(at, (0.0, 0.0), moment, context)
            };
            let observation = self.observation(Indicator::LostTraffic, sample, workload);
            self.impact.traffic.judge(&observation);
        }
        if self.impact.traffic.has_impact_at(at) {
            (self.impact.judged_at, self.impact.is_overloaded) = (Some(at), false);
        }
    }

    /// A sample with all that the other detectors know about it.
    fn observation<'a>(
        &self,
        indicator: Indicator,
        sample: Sample,
        workload: &'a Workload,
    ) -> Observation<'a> {
        let (at, context) = (sample.at, &workload.impact);
        let seasonal = |metric| self.watch.seasonal(index_of(metric), at);
        let warm_up = Seconds(WARM_UP_INTERVALS.saturating_mul(context.interval.0));
        let rolled_out_at = self.impact.rollout.as_ref().map(|(at, _)| *at);
        Observation {
            sample,
            context,
            user_share: 1.0,
            latency_ratio: workload.thresholds.latency.into(),
            expected: match indicator {
                Indicator::Errors => seasonal(Metric::Errors).and_then(|errors| {
                    let requests = self.watch.band(index_of(Metric::Requests), at)?.middle;
                    (requests > 0.0).then(|| errors / requests)
                }),
                Indicator::Latency => [
                    seasonal(Metric::Latency),
                    self.regression.warm_up_latency(at),
                    self.latency_at_load(sample.requests),
                ]
                .into_iter()
                .flatten()
                .reduce(f64::max),
                Indicator::LostTraffic => seasonal(Metric::Requests),
            },
            is_anomalous: self.is_anomalous(indicator, &sample),
            has_incident: workload.learning == Learning::Frozen,
            warming_up_since: rolled_out_at
                .filter(|since| at < since.plus(warm_up) && !self.impact.is_overloaded),
        }
    }

    /// The usual latency, scaled up to a load that pods have carried on earlier days. A Monday is slower than a Sunday.
    fn latency_at_load(&self, requests: f64) -> Option<f64> {
        let pods = self.last.as_ref()?.1.number(Metric::Pods)?;
        let load = (requests / pods).min(self.carried.most()?.requests);
        let ratio = load / self.strained.peak_requests_each()?;
        let usual = self.impact.latency.hours.typical()?;
        (ratio.is_finite() && ratio > 1.0).then_some(ratio * usual)
    }

    /// Whether the policy's detector finds the workload anomalous, and this value outside its band; none without a verdict.
    fn is_anomalous(&self, indicator: Indicator, sample: &Sample) -> Option<bool> {
        let band = |metric| self.watch.band(index_of(metric), sample.at);
        let is_above = |band: Band, value: f64| value > band.high;
        match &self.last.as_ref()?.2 {
            Verdict::Unknown(_) => None,
            Verdict::Usual { .. } => Some(false),
            Verdict::Strange(_) => Some(match indicator {
                Indicator::Errors => {
                    is_above(band(Metric::Errors)?, sample.value * sample.requests)
                }
                Indicator::Latency => is_above(band(Metric::Latency)?, sample.value),
                Indicator::LostTraffic => sample.value < band(Metric::Requests)?.low,
            }),
        }
    }

    /// Whether it gets far more requests than in its busiest hour, or than its pods have carried.
    pub(super) fn is_overloaded(&self, row: &Row) -> bool {
        let requests = row.number(Metric::Requests).unwrap_or_default();
        let busiest = self.impact.traffic.hours.peak();
        let pods = row.number(Metric::Pods).filter(|pods| *pods >= 1.0);
        let carried = self.carried.most().zip(pods);
        busiest.is_some_and(|busiest| requests > OVERLOAD_RATIO * busiest)
            || carried
                .is_some_and(|(most, pods)| requests > POD_OVERLOAD_RATIO * most.requests * pods)
    }
}

fn sample(
    at: Timestamp,
    (value, requests): (f64, f64),
    moment: Moment,
    context: &ImpactContext,
) -> Sample {
    let window = match moment {
        Moment::Past => context.window().max(HISTORY_STEP),
        Moment::Early | Moment::Now => context.window(),
    };
    Sample {
        at,
        value,
        requests,
        window_s: window.0 as f32,
        is_live: moment != Moment::Past,
        is_normal: true,
    }
}

fn index_of(metric: Metric) -> usize {
    let index = WATCHED.iter().position(|watched| *watched == metric);
    index.unwrap_or(WATCHED.len())
}
