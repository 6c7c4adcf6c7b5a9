//! Decides whether a workload has enough pods for its forecast load.
//!
//! ```text
//! requests ── mean of each step ──> Forecaster ── peak load per pod ──> Demand: pods for the next minutes, and for the wave
//!   above the minimum replicas ──> LoadAhead      within the original minimum ──> AheadOver, or the end of a surge
//! ```
//!
//! One commit raises the minimum replicas for a whole wave of load, and another restores them afterwards. Nothing changes
//! between two peaks of one day. Without a forecast there is no signal.

use super::load::{LOAD_TOLERANCE, Load, REQUESTS_MIN, SURGE_RATIO};
use super::peak_load::{PeakLoad, PeakLoadHistory};
use super::rows::Row;
use super::{Monitor, Point, Scaler, Workload, is_fresh};
use crate::forecast::{Forecast, Forecaster, ScaleHint, Withheld, scale_hint};
use crate::metrics::{Band, figure};
use regraft_model::measure::Metric;
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{ObjectKey, Signal, SignalClass};

/// The pods cover this quantile of the near forecast.
const UPPER_QUANTILE: f64 = 0.9;
/// The quantile used for hours ahead.
const MEDIAN: f64 = 0.5;
/// The length of a wave: from the first request of a morning to the day's peak.
const WAVE: Seconds = Seconds(12 * 3600);
/// Pods stay if they are needed again within this time. A lunch break is not worth two commits.
const HOLD_FOR: Seconds = Seconds(4 * 3600);
/// A wave is at least this multiple of the current pods' capacity. Smaller excesses pass quickly.
const WAVE_RATIO_MIN: f64 = 1.1;
/// After a raise, another commit takes this multiple of the current pods.
const RAISE_AGAIN_RATIO: f64 = 1.25;
/// A gap of more steps than this clears the signals.
const GAP_STEPS: u64 = 2;

/// The minimum replicas of a workload that scales with its forecast load.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Floor {
    /// The lead time for new pods; 0 while the history is read.
    pub ahead: Seconds,
    /// Time between two values of the forecast.
    pub step: Seconds,
    /// The minimum replicas in Git.
    pub replicas: u32,
    /// The original minimum, if regraft has raised it.
    pub raised_from: Option<u32>,
    /// The upper bound for the minimum.
    pub most: u32,
}

impl Floor {
    /// The floor to use for historical samples.
    pub(super) fn before(&self) -> Self {
        Self {
            ahead: Seconds(0),
            raised_from: None,
            ..self.clone()
        }
    }
}

/// The load forecast of a workload, and its signals.
#[derive(Clone, Debug, Default)]
pub(super) struct Ahead {
    /// About 60 KiB, so only workloads with a floor have it.
    requests: Option<Box<Requests>>,
    demand: Option<Demand>,
    scale_up: Option<Signal>,
    over: Option<Signal>,
    /// Whether the current or forecast load needs the pods that regraft added.
    is_needed: bool,
}

/// The requests of a workload, step by step.
#[derive(Clone, Debug)]
struct Requests {
    forecaster: Forecaster,
    step: Seconds,
    /// The open step: its number, its newest sample time, and the sum and count of its values.
    number: i64,
    last: Timestamp,
    sum: f64,
    count: f64,
}

/// The pods that the forecast load needs.
#[derive(Clone, Debug)]
struct Demand {
    /// The pods needed within the lead time.
    soon: u32,
    /// The highest load until the wave is over.
    peak: ScaleHint,
    /// The highest median load within [`HOLD_FOR`].
    later: f64,
    /// Requests a second at the time of the peak, on the days before.
    before: String,
}

impl Ahead {
    pub(super) fn signals(&self) -> impl Iterator<Item = &Signal> {
        self.scale_up.iter().chain(&self.over)
    }

    /// Replaces the band of future points with the forecast, if there is one. The baseline knows no trend.
    pub(super) fn fill_forecast(&self, points: &mut [Point]) {
        let known = self.requests.as_ref();
        let Some(forecast) = known.and_then(|known| known.forecast(known.last).ok()) else {
            return;
        };
        for point in points.iter_mut().filter(|point| point.at > forecast.origin) {
            let next = forecast.steps.partition_point(|step| step.at < point.at);
            if let Some(step) = forecast.steps.get(next) {
                point.usual = Some(Band {
                    low: step.quantile(1.0 - UPPER_QUANTILE).max(0.0),
                    middle: step.point,
                    high: step.quantile(UPPER_QUANTILE),
                });
            }
        }
    }

    /// Learns the newest request rate. Clears the end of a surge in `load` while more load is expected.
    pub(super) fn take(
        &mut self,
        key: &ObjectKey,
        at: Timestamp,
        row: &Row,
        carried: &PeakLoadHistory,
        workload: &Workload,
        load: &mut Load,
    ) {
        let Some(floor) = &workload.floor else {
            *self = Self::default();
            return;
        };
        let last = self.requests.as_ref().map(|known| known.last);
        if last.is_some_and(|last| !is_fresh(last, at, Seconds(GAP_STEPS * floor.step.0))) {
            // Signals do not survive a gap.
            (self.scale_up, self.over) = (None, None);
        }
        let (requests, most) = (row.number(Metric::Requests), carried.most());
        if let Some(requests) = requests
            && self.learn(at, requests, floor.step)
        {
            let known = self.requests.as_ref().filter(|_| floor.ahead.0 > 0);
            let known = known.zip(most);
            self.demand = known.and_then(|(known, most)| known.demand(at, floor, most));
        }
        let can_help = workload.scaler != Scaler::Other && floor.ahead.0 > 0;
        let (Some(requests), Some(most), Some(demand), true) =
            (requests, most, &self.demand, can_help)
        else {
            (self.scale_up, self.over, self.is_needed) = (None, None, false);
            return;
        };
        let snapshot = Snapshot {
            key,
            at,
            requests,
            pods: row.number(Metric::Pods).unwrap_or_default() as u32,
            most,
            floor,
            scaler: &workload.scaler,
            demand,
        };
        self.scale_up = snapshot.scale_up(self.scale_up.take());
        self.is_needed = floor
            .raised_from
            .is_some_and(|original| snapshot.needs(original));
        if self.is_needed {
            load.cancel_end();
        }
        self.over = match workload.scaler.autoscaler() {
            Some(_) if !self.is_needed => snapshot.over(self.over.take()),
            _ => None,
        };
    }

    /// Adds a value. Returns whether it completed a step.
    fn learn(&mut self, at: Timestamp, value: f64, step: Seconds) -> bool {
        if self
            .requests
            .as_ref()
            .is_some_and(|requests| requests.step != step)
        {
            self.requests = None;
        }
        let known = match &mut self.requests {
            Some(known) => known,
            empty => {
                let Ok(forecaster) = Forecaster::new(u32::try_from(step.0).unwrap_or_default())
                else {
                    return false;
                };
                empty.insert(Box::new(Requests {
                    forecaster,
                    step,
                    number: at.0.div_euclid(step.as_millis()),
                    last: at,
                    sum: 0.0,
                    count: 0.0,
                }))
            }
        };
        known.take(at, value)
    }
}

impl Requests {
    fn take(&mut self, at: Timestamp, value: f64) -> bool {
        let number = at.0.div_euclid(self.step.as_millis());
        let is_complete = number != self.number && self.count > 0.0;
        if is_complete {
            self.forecaster.observe(self.last, self.sum / self.count);
            (self.sum, self.count) = (0.0, 0.0);
        }
        (self.number, self.last) = (number, at);
        self.sum += value;
        self.count += 1.0;
        is_complete
    }

    fn demand(&self, now: Timestamp, floor: &Floor, most: PeakLoad) -> Option<Demand> {
        let forecast = self.forecast(now).ok()?;
        let steps = |time: Seconds| time.0.div_ceil(self.step.0) as usize;
        let each = LOAD_TOLERANCE * most.requests;
        let hint = |time: Seconds, level| scale_hint(&forecast, steps(time), level, each);
        let soon = hint(floor.ahead, UPPER_QUANTILE)?;
        // Hours ahead, the upper quantile is a multiple of the real load.
        let wave = hint(WAVE, MEDIAN)?;
        let peak = if soon.load > wave.load { soon } else { wave };
        Some(Demand {
            soon: soon.replicas,
            later: hint(HOLD_FOR, MEDIAN)?.load,
            before: self.before(peak.at),
            peak,
        })
    }

    fn forecast(&self, now: Timestamp) -> Result<Forecast, Withheld> {
        let steps = WAVE.0 / self.step.0;
        self.forecaster.forecast(now, steps as usize)
    }

    /// Describes the load at this time on similar days of the last week: `, after 180 to 240 at that time on the last 5
    /// weekdays`.
    fn before(&self, at: Timestamp) -> String {
        let days = self.forecaster.days_before(at).into_iter();
        let alike = days.filter(|(day, _)| day.is_weekend() == at.is_weekend());
        let values: Vec<f64> = alike.map(|(_, value)| value).collect();
        let low = values.iter().copied().fold(f64::INFINITY, f64::min);
        let high = values.iter().copied().fold(0.0, f64::max);
        let span = match (round(low), round(high)) {
            (low, high) if low == high => high,
            (low, high) => format!("{low} to {high}"),
        };
        let days = match (values.len(), at.is_weekend()) {
            (0, _) => return String::new(),
            (_, true) => "last weekend".to_owned(),
            (1, false) => "last weekday".to_owned(),
            (days, false) => format!("last {days} weekdays"),
        };
        format!(", because the {days} had {span} requests a second at that time")
    }
}

/// The current and forecast load of a workload.
struct Snapshot<'a> {
    key: &'a ObjectKey,
    at: Timestamp,
    /// Requests a second.
    requests: f64,
    pods: u32,
    most: PeakLoad,
    floor: &'a Floor,
    scaler: &'a Scaler,
    demand: &'a Demand,
}

impl Snapshot<'_> {
    /// The signal for load that needs more than the minimum replicas. `known` is the previous signal.
    fn scale_up(&self, known: Option<Signal>) -> Option<Signal> {
        let Self { floor, demand, .. } = self;
        let current = match self.scaler {
            // The autoscaler's running pods count, whatever its minimum is.
            Scaler::Autoscaler { .. } => floor.replicas.max(self.pods),
            Scaler::Git | Scaler::Other => floor.replicas,
        };
        let enough = match (&known, floor.raised_from) {
            (Some(_), _) => f64::from(floor.replicas),
            (None, Some(_)) => f64::from(current) * RAISE_AGAIN_RATIO,
            (None, None) => f64::from(current),
        };
        let needed = demand.soon.max(demand.peak.replicas).min(floor.most);
        let is_load = demand.peak.load >= REQUESTS_MIN;
        // A short burst, or a load that barely needs another pod, is no wave: it would be over in an hour.
        let likely = demand.later / (LOAD_TOLERANCE * self.most.requests);
        let is_wave = known.is_some() || likely > WAVE_RATIO_MIN * enough;
        let is_soon = f64::from(demand.soon) > enough;
        if !(is_load && is_wave && is_soon) || needed <= floor.replicas {
            return None;
        }
        if known
            .as_ref()
            .is_some_and(|signal| needed <= signal.replicas)
        {
            return known;
        }
        let evidence = format!(
            "{} requests a second are expected at {} UTC{}; one pod has served at most {} a second in the last {}",
            round(demand.peak.load),
            &demand.peak.at.to_rfc3339()[11..16],
            demand.before,
            round(self.most.requests),
            self.most.span(),
        );
        let since = known.map_or(self.at, |known| known.since);
        Some(self.signal(SignalClass::LoadAhead, since, needed, evidence))
    }

    /// Whether the current or forecast load needs the pods that regraft added.
    fn needs(&self, original: u32) -> bool {
        let enough = match self.scaler {
            // The autoscaler follows the load by itself. The wave is over when most pods are idle.
            Scaler::Autoscaler { .. } => original.max(self.floor.replicas / 2),
            Scaler::Git | Scaler::Other => original,
        };
        let carried = f64::from(enough) * LOAD_TOLERANCE * self.most.requests;
        self.demand.soon > enough || self.requests > carried || self.demand.later > carried
    }

    /// The signal for the end of a wave. `known` is the previous signal.
    fn over(&self, known: Option<Signal>) -> Option<Signal> {
        let from = self.floor.raised_from?;
        if known.as_ref().is_some_and(|known| known.replicas == from) {
            return known;
        }
        let evidence = format!(
            "the load is {} requests a second, and no more than {} are expected in the next {HOLD_FOR}; one pod has served at most {} a second in the last {}",
            round(self.requests),
            round(self.demand.later.max(self.requests)),
            round(self.most.requests),
            self.most.span(),
        );
        Some(self.signal(SignalClass::AheadOver, self.at, from, evidence))
    }

    fn signal(
        &self,
        class: SignalClass,
        since: Timestamp,
        replicas: u32,
        evidence: String,
    ) -> Signal {
        let autoscaler = self.scaler.autoscaler();
        Signal::of_load(self.key, autoscaler, class, since, replicas, evidence)
    }
}

impl Monitor {
    /// The peak requests a second that one pod of a workload has served, if known.
    #[must_use]
    pub fn carried(&self, workload: &ObjectKey) -> Option<f64> {
        let most = self.services.get(workload)?.carried.most()?;
        Some(most.requests)
    }

    /// Whether the current load would be a surge for `left` pods, or the forecast needs the pods that regraft added. False
    /// without fresh metrics.
    #[must_use]
    pub fn needs_pods(
        &self,
        workload: &ObjectKey,
        left: Option<u32>,
        now: Timestamp,
        patience: Seconds,
    ) -> bool {
        let service = self.live(workload);
        let Some((service, (at, row, _))) =
            service.and_then(|service| Some((service, service.last.as_ref()?)))
        else {
            return false;
        };
        let known = row.number(Metric::Requests).zip(service.carried.most());
        let is_surge = known.zip(left).is_some_and(|((requests, most), left)| {
            requests >= REQUESTS_MIN && requests > f64::from(left) * SURGE_RATIO * most.requests
        });
        is_fresh(*at, now, patience) && (is_surge || service.ahead.is_needed)
    }

    /// The reason why a workload has no load forecast; none if it has one.
    #[must_use]
    pub fn no_forecast(&self, workload: &ObjectKey, now: Timestamp) -> Option<&'static str> {
        let service = self.live(workload);
        let requests = service.and_then(|service| service.ahead.requests.as_ref());
        match requests.map(|requests| requests.forecast(now)) {
            None => Some("no requests are measured"),
            Some(Err(Withheld::TooLittle { .. })) => {
                Some("there are too few days of request metrics")
            }
            Some(Err(Withheld::Stale { .. })) => Some("its metrics are out of date"),
            Some(Err(Withheld::Gap { .. })) => Some("its metrics resumed only a moment ago"),
            Some(Ok(_)) if service.is_some_and(|service| service.carried.most().is_none()) => {
                Some("there are too few days of metrics to tell how much load one pod can handle")
            }
            Some(Ok(_)) => None,
        }
    }
}

/// Rounds a rate for display.
fn round(rate: f64) -> String {
    match rate {
        10.0.. => figure(rate.round()),
        _ => figure((rate * 10.0).round() / 10.0),
    }
}
