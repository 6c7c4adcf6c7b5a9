//! Follows one indicator of one workload: decides when an impact begins, and when it ends.

use super::indicator::Indicator;
use super::stage::{RISE, SHAPE_SAMPLES, Shape};
use super::usual::{Hours, Recurring};
use super::{ImpactContext, OVERLOAD_RATIO};
use crate::metrics::Learning;
use regraft_model::impact::{Contrast, Impact, ImpactKind, ImpactStage};
use regraft_model::measure::SCRAPES;
use regraft_model::time::{Seconds, Timestamp};
use std::collections::VecDeque;

/// An impact that lasts longer becomes the baseline: the team has accepted it.
pub(super) const NORMAL_AFTER: Seconds = Seconds(24 * 3600);
/// Samples that are kept. A service with little traffic needs many to show enough failed requests.
const SAMPLES_MAX: usize = 32;
/// Samples before a longer gap say nothing about those after it.
const GAP: Seconds = Seconds(900);
/// An impact lasts down to this share of its floor.
const HYSTERESIS: f64 = 0.75;
/// Failed or lost requests are noise up to this number, plus that many standard deviations of the expected number.
const NOISE_REQUESTS: f64 = 5.0;
const NOISE_DEVIATIONS: f64 = 4.0;
/// Traffic is watched from this number of requests in a window on. The loss of all is then more than noise.
const WATCHED_REQUESTS_MIN: f64 = 25.0;
/// A baseline may have missed this many failed requests by chance.
const UNSEEN_ERRORS: f64 = 2.0;
/// A 95th percentile of fewer requests rests on fewer than three.
const LATENCY_REQUESTS_MIN: f64 = 60.0;
/// This multiple of the usual error rate, and this share of lost traffic, need no verdict of the detector.
const CLEAR_ERRORS_RATIO: f64 = 2.0;
const CLEAR_LOST: f64 = 0.9;
/// Without a verdict, a value is anomalous from this multiple of the worst of the last hour.
const ANOMALOUS_RATIO: f64 = 1.25;
/// Recurring harm is normal up to this multiple. Jobs vary.
const RECURRING_RATIO: f64 = 1.5;
/// Traffic that stopped this often within a day comes and goes by itself.
const INTERMITTENT_STOPS: usize = 2;
/// This share of failing requests is not normal, even in the first sample of a workload.
const NEVER_NORMAL_ERRORS: f64 = 0.25;
/// Older pods share an impact from this part of its harm on.
const SHARED_HARM: f64 = 0.5;

/// The value of an indicator at one time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at: Timestamp,
    pub(super) value: f64,
    /// Requests a second.
    pub(super) requests: f64,
    /// The span of its rates.
    pub(super) window_s: f32,
    pub(super) is_live: bool,
    /// Whether the baseline may learn it.
    pub(super) is_normal: bool,
}

impl Sample {
    fn request_count(&self) -> f64 {
        self.requests * f64::from(self.window_s)
    }
}

/// A new sample, with all that others know about it.
pub(super) struct Observation<'a> {
    pub(super) sample: Sample,
    pub(super) context: &'a ImpactContext,
    /// The share of the requests that users have sent. Probes dilute a failure, so the floor shrinks with it.
    pub(super) user_share: f64,
    /// The playbook's threshold for latency, as a multiple of the baseline.
    pub(super) latency_ratio: f64,
    /// The value that the season, the load or earlier warm-ups expect.
    pub(super) expected: Option<f64>,
    /// The detector's answer; none without a verdict.
    pub(super) is_anomalous: Option<bool>,
    /// Whether the application has an open incident.
    pub(super) has_incident: bool,
    /// The time of a rollout whose pods may still warm up.
    pub(super) warming_up_since: Option<Timestamp>,
}

impl Observation<'_> {
    /// The least harm that matters.
    fn floor(&self, indicator: Indicator, usual: f64) -> f64 {
        self.user_share * indicator.floor(usual, self.latency_ratio)
    }
}

/// One indicator of one workload.
#[derive(Clone, Debug)]
pub(super) struct Track {
    pub(super) indicator: Indicator,
    /// The newest samples, oldest first.
    samples: VecDeque<Sample>,
    pub(super) hours: Hours,
    pub(super) recurring: Recurring,
    pub(super) episode: Option<Episode>,
}

/// An impact from its beginning to its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct Episode {
    pub(super) since: Timestamp,
    pub(super) contrast: Contrast,
    /// The usual value before it began.
    before: f64,
    /// The usual value at the newest sample, and that sample's harm.
    usual: f64,
    harm: f64,
    peak_size: f64,
    /// The highest stage so far; never `Ending`.
    proven: ImpactStage,
    /// Consecutive samples in which it fell.
    falling: usize,
    /// Whether it may be a gap in the scrapes: rates fall before one as they do when traffic stops.
    may_be_gap: bool,
}

impl Episode {
    /// Whether pods with this value have the impact too.
    pub(super) fn is_shared_by(&self, indicator: Indicator, value: f64) -> bool {
        self.falling == 0 && indicator.harm(value, self.usual) >= SHARED_HARM * self.harm
    }

    /// Rates show an end within a few samples. Harm that falls for longer only shrinks.
    fn stage(&self) -> ImpactStage {
        if (1..=SHAPE_SAMPLES).contains(&self.falling) {
            ImpactStage::Ending
        } else {
            self.proven
        }
    }
}

impl Track {
    pub(super) fn new(indicator: Indicator, recurring: Recurring) -> Self {
        Self {
            indicator,
            samples: VecDeque::new(),
            hours: Hours::default(),
            recurring,
            episode: None,
        }
    }

    /// The impact, with the time of its newest sample.
    pub(super) fn impact(&self) -> Option<(Timestamp, Impact)> {
        let episode = self.episode.filter(|episode| !episode.may_be_gap)?;
        let Sample { at, value, .. } = *self.samples.back()?;
        let usual = self.last_hour().map(|_| episode.usual);
        let evidence = self.indicator.evidence(value, usual);
        let impact = Impact {
            size: self.indicator.size(value, episode.usual).into(),
            peak: episode.peak_size.into(),
            contrast: episode.contrast,
            ..Impact::new(
                self.indicator.kind(),
                episode.stage(),
                episode.since,
                evidence,
            )
        };
        Some((at, impact))
    }

    /// Its kind, if an impact would show.
    pub(super) fn watched(&self, now: Timestamp) -> Option<ImpactKind> {
        let newest = self.samples.back();
        let is_watched = match self.indicator {
            Indicator::Errors => true,
            Indicator::Latency => newest.is_some_and(|sample| now <= sample.at.plus(GAP)),
            Indicator::LostTraffic => {
                let is_busy = |(requests, sample): (f64, &Sample)| {
                    requests * f64::from(sample.window_s) >= WATCHED_REQUESTS_MIN
                };
                self.hours.lately().zip(newest).is_some_and(is_busy)
                    && self.episode.is_none()
                    && !self.is_intermittent(now)
            }
        };
        is_watched.then(|| self.indicator.kind())
    }

    /// The worst normal value of the last hour or two.
    pub(super) fn last_hour(&self) -> Option<f64> {
        let normal = self.samples.iter().filter(|sample| sample.is_normal);
        let unsettled = || normal.map(|sample| sample.value).reduce(f64::max);
        self.hours.worst(self.indicator).or_else(unsettled)
    }

    pub(super) fn has_impact_at(&self, at: Timestamp) -> bool {
        self.episode.is_some() && self.samples.back().is_some_and(|newest| newest.at == at)
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.episode
            .is_some_and(|episode| episode.proven == ImpactStage::Confirmed && !episode.may_be_gap)
    }

    pub(super) fn forget(&mut self) {
        self.samples.clear();
        self.episode = None;
    }

    pub(super) fn judge(&mut self, seen: &Observation<'_>) {
        let sample = seen.sample;
        if let Some(last) = self.samples.back() {
            if sample.at <= last.at {
                return;
            }
            if self.is_interrupted(last, seen) {
                self.forget();
            }
        }
        let is_accepted = |episode: Episode| sample.at > episode.since.plus(NORMAL_AFTER);
        if self.episode.is_some_and(is_accepted) {
            self.forget();
            self.hours = Hours::default();
            self.learn_sample(sample);
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
        let episode = self.episode.or_else(|| self.begin(seen));
        self.episode = episode.and_then(|episode| self.follow(episode, seen));
    }

    /// Records whether the sample of this time is normal. The baseline learns a sample once it can no longer turn out to be a ramp.
    pub(super) fn learn(&mut self, at: Timestamp, learning: Learning) {
        let Some(newest) = self.samples.back_mut().filter(|newest| newest.at == at) else {
            return;
        };
        newest.is_normal &= learning == Learning::On;
        let settled = self.samples.iter().rev().nth(SHAPE_SAMPLES);
        if let Some(sample) = settled.copied().filter(|sample| sample.is_normal) {
            self.learn_sample(sample);
        }
    }

    fn learn_sample(&mut self, sample: Sample) {
        let weight = match self.indicator {
            Indicator::LostTraffic => 1.0,
            // Windows overlap.
            Indicator::Errors | Indicator::Latency => sample.request_count() / SCRAPES as f64,
        };
        if weight.is_normal() {
            self.hours
                .learn(self.indicator, sample.at, sample.value, weight);
        }
    }

    /// Whether a gap since the `last` sample voids the samples before it.
    fn is_interrupted(&self, last: &Sample, seen: &Observation<'_>) -> bool {
        let (at, context) = (seen.sample.at, seen.context);
        // Rates start low after a gap in the scrapes.
        let may_start_low = self.indicator == Indicator::LostTraffic
            && last.is_live
            && context.has_missed_reading(last.at, at);
        match self.episode {
            Some(episode) => may_start_low && episode.may_be_gap,
            None if at > last.at.plus(GAP.max(context.window())) => true,
            None => may_start_low && !context.is_unreachable && !context.was_applied_before(at),
        }
    }

    /// The episode that the newest sample begins.
    fn begin(&mut self, seen: &Observation<'_>) -> Option<Episode> {
        let (indicator, Sample { at, value, .. }) = (self.indicator, seen.sample);
        let before = self.usual(seen)?;
        let usual = self.or_expected(before, seen);
        let (harm, floor) = (indicator.harm(value, usual), seen.floor(indicator, usual));
        // A quiet service gets no request for minutes by chance.
        let is_quiet = indicator == Indicator::LostTraffic
            && usual * f64::from(seen.sample.window_s) < WATCHED_REQUESTS_MIN;
        if is_quiet || harm <= 0.0 || self.reach(usual, seen) < floor {
            return None;
        }
        let since = self.first_bad(usual, floor);
        if self.is_noise(since, usual, seen) || !self.is_anomalous(usual, seen) {
            return None;
        }
        let is_lost = indicator == Indicator::LostTraffic;
        let recurs = harm <= RECURRING_RATIO * self.recurring.expects(at);
        if is_lost && (recurs || self.is_intermittent(since)) {
            self.recurring.record(since, harm);
            return None;
        }
        // A nightly job must not hide the same harm at noon.
        for sample in self.samples.iter_mut().filter(|sample| sample.at >= since) {
            sample.is_normal = false;
        }
        if recurs {
            self.recurring.record(at, harm);
            return None;
        }
        Some(Episode {
            since,
            contrast: Contrast::Unknown,
            before,
            usual,
            harm,
            peak_size: 0.0,
            proven: ImpactStage::Beginning,
            falling: 0,
            may_be_gap: is_lost,
        })
    }

    /// The episode after the newest sample; none if it is over.
    fn follow(&mut self, mut episode: Episode, seen: &Observation<'_>) -> Option<Episode> {
        let (indicator, context, Sample { at, value, .. }) =
            (self.indicator, seen.context, seen.sample);
        let usual = self.or_expected(episode.before, seen);
        let is_large = self.reach(usual, seen) >= HYSTERESIS * seen.floor(indicator, usual);
        // One good sample of a few requests is no end.
        if !is_large && episode.stage() != ImpactStage::Confirmed {
            return None;
        }
        let shape = self.shape(usual, seen);
        (episode.usual, episode.harm) = (usual, indicator.harm(value, usual));
        episode.peak_size = episode.peak_size.max(indicator.size(value, usual));
        episode.falling = match (is_large, shape.falls(indicator)) {
            (false, _) => 1,
            (true, true) => episode.falling.saturating_add(1),
            (true, false) => 0,
        };
        if episode.stage() == ImpactStage::Ending {
            return Some(episode);
        }
        // The comparison of versions judges pods that warm up.
        let may_warm_up = indicator == Indicator::Latency
            && episode.contrast != Contrast::OldPodsToo
            && seen
                .warming_up_since
                .is_some_and(|since| since <= episode.since);
        let age_ms = at.millis_since(episode.since);
        let stage = shape.proves(indicator, age_ms, context);
        // A gap in the scrapes lowers the rates of at most four samples.
        let outlasts_gap = episode.proven == ImpactStage::Confirmed && stage == episode.proven;
        let is_explained = context.is_unreachable || context.was_applied_before(episode.since);
        episode.may_be_gap &= !outlasts_gap && !is_explained;
        if !may_warm_up
            && episode.proven != ImpactStage::Confirmed
            && stage != ImpactStage::Beginning
        {
            episode.proven = stage;
        }
        if shape.holds() && !episode.may_be_gap {
            let is_lost = indicator == Indicator::LostTraffic;
            self.recurring
                .record(if is_lost { episode.since } else { at }, episode.harm);
        }
        Some(episode)
    }

    /// The usual value by this track's own samples.
    fn usual(&self, seen: &Observation<'_>) -> Option<f64> {
        if self.indicator == Indicator::LostTraffic {
            // The end of a surge loses nothing.
            let before = self.traffic_before(seen)?;
            let busiest = self.hours.peak();
            let below_surge =
                busiest.filter(|busiest| *busiest > 0.0 && before > OVERLOAD_RATIO * busiest);
            return Some(below_surge.unwrap_or(before));
        }
        self.hours.typical().or_else(|| {
            let lowest = self
                .samples
                .iter()
                .map(|sample| sample.value)
                .reduce(f64::min)?;
            // The workload or this member may have started in the middle of an outage.
            let is_outage = self.indicator == Indicator::Errors
                && (lowest >= NEVER_NORMAL_ERRORS || seen.has_incident);
            Some(if is_outage { 0.0 } else { lowest })
        })
    }

    /// The mean traffic right before the newest window. Traffic that fades over hours is an evening or a holiday.
    fn traffic_before(&self, seen: &Observation<'_>) -> Option<f64> {
        let values =
            (SHAPE_SAMPLES..2 * SHAPE_SAMPLES).filter_map(|back| self.value_before(back, seen));
        let (sum, count) =
            values.fold((0.0, 0.0), |(sum, count), value| (sum + value, count + 1.0));
        (count > 0.0).then(|| sum / count)
    }

    /// The newest value that was known a number of intervals ago.
    fn value_before(&self, intervals: usize, seen: &Observation<'_>) -> Option<f64> {
        let half_ms = seen.context.interval.as_millis() / 2;
        let age_ms = half_ms.saturating_mul(2 * intervals as i64 - 1);
        let mut samples = self.samples.iter().rev();
        let found = samples.find(|sample| seen.sample.at.millis_since(sample.at) >= age_ms);
        found.map(|sample| sample.value)
    }

    /// A usual value, or a worse one that the detector expects at this time.
    fn or_expected(&self, usual: f64, seen: &Observation<'_>) -> f64 {
        let expected = seen.expected.unwrap_or(usual);
        self.indicator.worse(usual, expected).max(0.0)
    }

    fn shape(&self, usual: f64, seen: &Observation<'_>) -> Shape {
        Shape(std::array::from_fn(|index| {
            let value = self.value_before(SHAPE_SAMPLES - 1 - index, seen);
            value.map_or(0.0, |value| self.indicator.harm(value, usual))
        }))
    }

    /// The harm to compare with the floor. A rate of errors is still diluted while it rises.
    fn reach(&self, usual: f64, seen: &Observation<'_>) -> f64 {
        match self.indicator {
            Indicator::Errors => self.shape(usual, seen).projected(),
            Indicator::Latency | Indicator::LostTraffic => {
                self.indicator.harm(seen.sample.value, usual)
            }
        }
    }

    /// The first of the newest samples that are large, or that rise up to those.
    fn first_bad(&self, usual: f64, floor: f64) -> Timestamp {
        let (mut since, mut next, mut is_ramp) = (Timestamp::default(), f64::INFINITY, false);
        for sample in self.samples.iter().rev() {
            let harm = self.indicator.harm(sample.value, usual);
            is_ramp |= harm < HYSTERESIS * floor;
            let rises = harm >= self.indicator.onset(usual) && RISE * harm <= next;
            if is_ramp && !rises && next.is_finite() {
                break;
            }
            (since, next) = (sample.at, harm);
        }
        since
    }

    /// Whether too few requests show the harm since a time.
    fn is_noise(&self, since: Timestamp, usual: f64, seen: &Observation<'_>) -> bool {
        let apart_ms = seen.context.window().as_millis() - seen.context.interval.as_millis() / 2;
        let (mut requests, mut harmed, mut counted_at) = (0.0, 0.0, None::<Timestamp>);
        for sample in self
            .samples
            .iter()
            .rev()
            .take_while(|sample| sample.at >= since)
        {
            // Overlapping windows hold the same requests.
            if counted_at.is_none_or(|later| later.millis_since(sample.at) >= apart_ms) {
                let count = match self.indicator {
                    Indicator::LostTraffic => usual * f64::from(sample.window_s),
                    Indicator::Errors | Indicator::Latency => sample.request_count(),
                };
                requests += count;
                harmed += count * self.indicator.harm(sample.value, usual);
                counted_at = Some(sample.at);
            }
        }
        let expected = match self.indicator {
            Indicator::Latency => return requests < LATENCY_REQUESTS_MIN,
            Indicator::LostTraffic => requests,
            Indicator::Errors => {
                let oldest = self.samples.front().map_or(0.0, Sample::request_count);
                requests * (usual + UNSEEN_ERRORS / (self.hours.weight() + oldest))
            }
        };
        harmed < NOISE_REQUESTS + NOISE_DEVIATIONS * expected.sqrt()
    }

    /// Whether the newest value is beyond the workload's normal variation. The detector decides, except far from the baseline:
    /// it has no scale for a constant metric, and a forest answers only every five minutes.
    fn is_anomalous(&self, usual: f64, seen: &Observation<'_>) -> bool {
        let (indicator, value) = (self.indicator, seen.sample.value);
        let is_clear = match indicator {
            Indicator::Errors => value >= CLEAR_ERRORS_RATIO * usual,
            Indicator::Latency => value >= seen.latency_ratio * self.hours.peak().unwrap_or(usual),
            Indicator::LostTraffic => {
                let lately = self.hours.lately().filter(|lately| *lately > 0.0);
                indicator.harm(value, lately.unwrap_or(usual).min(usual)) >= CLEAR_LOST
            }
        };
        let is_beyond_last_hour = || {
            self.hours
                .worst(indicator)
                .is_some_and(|worst| match indicator {
                    Indicator::Errors | Indicator::Latency => value >= ANOMALOUS_RATIO * worst,
                    Indicator::LostTraffic => ANOMALOUS_RATIO * value <= worst,
                })
        };
        is_clear || seen.is_anomalous.unwrap_or_else(is_beyond_last_hour)
    }

    fn is_intermittent(&self, at: Timestamp) -> bool {
        self.recurring.count_in_day(at) >= INTERMITTENT_STOPS
    }
}
