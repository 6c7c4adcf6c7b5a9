//! Whether a workload has enough pods for the load that comes.
//!
//! ```text
//! requests ── mean of each step ──> Forecaster ── by what a pod carried ──> Coming: pods for the next minutes, and for the wave
//!   more than there are at least ──> LoadAhead      no more than a person asked for ──> AheadOver, or the end of a surge
//! ```
//!
//! One commit raises the fewest pods for a whole wave of load, and another one gives them back once it is over: between two
//! humps of a day nothing changes. Without a forecast nothing is said.

use super::carried::{Carried, Most};
use super::load::{BEGINS, Load, NEGLIGIBLE, REQUESTS_MIN};
use super::rows::Row;
use super::{Monitor, Point, Scaler, Workload, is_fresh};
use crate::forecast::{Forecast, Forecaster, ScaleHint, Withheld, scale_hint};
use crate::metrics::{Band, figure};
use regraft_model::measure::Metric;
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{ObjectKey, Signal, SignalClass};

/// Pods are there for nine of ten loads that may come soon.
const LEVEL: f64 = 0.9;
/// One of two is higher.
const LIKELY: f64 = 0.5;
/// From the first request of a morning to the highest load of the day.
const WAVE: Seconds = Seconds(12 * 3600);
/// Pods stay where they are needed again within this time: a commit each way for a lunch break helps nobody.
const REST: Seconds = Seconds(4 * 3600);
/// How many times as much as the pods that are there carry makes a wave: less than that comes and goes.
const WAVE_MIN: f64 = 1.1;
/// How many times as many pods as regraft gave are worth another commit.
const AGAIN: f64 = 1.25;
/// Steps without a value after which what was said does not hold.
const GAP_STEPS: u64 = 2;

/// The fewest pods of a workload, where they are to follow the load that is expected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Floor {
    /// How long before the load they are to be there; 0 while its past is read.
    pub ahead: Seconds,
    /// Time between two values of the forecast.
    pub step: Seconds,
    /// The fewest pods that Git asks for.
    pub replicas: u32,
    /// Those that a person asked for, where regraft has raised them since.
    pub raised_from: Option<u32>,
    /// The most that they may become.
    pub most: u32,
}

impl Floor {
    /// The same before anything of today was known.
    pub(super) fn before(&self) -> Self {
        Self {
            ahead: Seconds(0),
            raised_from: None,
            ..self.clone()
        }
    }
}

/// What is known of the load that comes, and said about it.
#[derive(Clone, Debug, Default)]
pub(super) struct Ahead {
    /// Some 60 KiB, for those who ask only.
    requests: Option<Box<Requests>>,
    coming: Option<Coming>,
    more: Option<Signal>,
    over: Option<Signal>,
    /// Whether the load that is there or comes needs pods that regraft gave.
    is_needed: bool,
}

/// The requests of a workload, step by step.
#[derive(Clone, Debug)]
struct Requests {
    forecaster: Forecaster,
    step: Seconds,
    /// The step that is not over: its number, its newest moment, the sum of its values and how many there are.
    number: i64,
    last: Timestamp,
    sum: f64,
    count: f64,
}

/// The pods that the load needs that comes.
#[derive(Clone, Debug)]
struct Coming {
    /// Within the time that was asked for.
    soon: u32,
    /// The highest load until the wave is over.
    peak: ScaleHint,
    /// The highest load that is likely within [`REST`].
    later: f64,
    /// Requests a second at the time of the peak, on the days before.
    before: String,
}

impl Ahead {
    pub(super) fn signals(&self) -> impl Iterator<Item = &Signal> {
        self.more.iter().chain(&self.over)
    }

    /// Puts in where requests are expected after the newest one, as far as there is a forecast: what is usual knows no trend.
    pub(super) fn foretell(&self, points: &mut [Point]) {
        let known = self.requests.as_ref();
        let Some(forecast) = known.and_then(|known| known.forecast(known.last).ok()) else {
            return;
        };
        for point in points.iter_mut().filter(|it| it.at > forecast.origin) {
            let next = forecast.steps.partition_point(|step| step.at < point.at);
            if let Some(step) = forecast.steps.get(next) {
                point.usual = Some(Band {
                    low: step.quantile(1.0 - LEVEL).max(0.0),
                    middle: step.point,
                    high: step.quantile(LEVEL),
                });
            }
        }
    }

    /// Learns the newest requests. What it says of the end of a load counts only where no more is expected.
    pub(super) fn take(
        &mut self,
        key: &ObjectKey,
        at: Timestamp,
        row: &Row,
        carried: &Carried,
        workload: &Workload,
        load: &mut Load,
    ) {
        let Some(floor) = &workload.floor else {
            *self = Self::default();
            return;
        };
        let last = self.requests.as_ref().map(|known| known.last);
        if last.is_some_and(|last| !is_fresh(last, at, Seconds(GAP_STEPS * floor.step.0))) {
            // Nothing lasts while nobody looks.
            (self.more, self.over) = (None, None);
        }
        let (requests, most) = (row.number(Metric::Requests), carried.most());
        if let Some(requests) = requests
            && self.learn(at, requests, floor.step)
        {
            let known = self.requests.as_ref().filter(|_| floor.ahead.0 > 0);
            let known = known.zip(most);
            self.coming = known.and_then(|(known, most)| known.coming(at, floor, most));
        }
        let can_help = workload.scaler != Scaler::Other && floor.ahead.0 > 0;
        let (Some(requests), Some(most), Some(coming), true) =
            (requests, most, &self.coming, can_help)
        else {
            (self.more, self.over, self.is_needed) = (None, None, false);
            return;
        };
        let seen = Seen {
            key,
            at,
            requests,
            pods: row.number(Metric::Pods).unwrap_or_default() as u32,
            most,
            floor,
            scaler: &workload.scaler,
            coming,
        };
        self.more = seen.more(self.more.take());
        self.is_needed = floor.raised_from.is_some_and(|asked| seen.needs(asked));
        if self.is_needed {
            load.goes_on();
        }
        self.over = match workload.scaler.autoscaler() {
            Some(_) if !self.is_needed => seen.over(self.over.take()),
            _ => None,
        };
    }

    /// Takes a value; whether a step is complete.
    fn learn(&mut self, at: Timestamp, value: f64, step: Seconds) -> bool {
        if self.requests.as_ref().is_some_and(|it| it.step != step) {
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

    fn coming(&self, now: Timestamp, floor: &Floor, most: Most) -> Option<Coming> {
        let forecast = self.forecast(now).ok()?;
        let steps = |time: Seconds| time.0.div_ceil(self.step.0) as usize;
        let each = NEGLIGIBLE * most.requests;
        let hint = |time: Seconds, level| scale_hint(&forecast, steps(time), level, each);
        let soon = hint(floor.ahead, LEVEL)?;
        // Hours ahead, what may come at worst is a multiple of what comes.
        let wave = hint(WAVE, LIKELY)?;
        let peak = if soon.load > wave.load { soon } else { wave };
        Some(Coming {
            soon: soon.replicas,
            later: hint(REST, LIKELY)?.load,
            before: self.before(peak.at),
            peak,
        })
    }

    fn forecast(&self, now: Timestamp) -> Result<Forecast, Withheld> {
        let steps = WAVE.0 / self.step.0;
        self.forecaster.forecast(now, steps as usize)
    }

    /// What came at this time on the days of the last week that are like it, for people: `, after 180 to 240 at that time on
    /// the last 5 weekdays`.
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
        format!(", after {span} at that time on the {days}")
    }
}

/// The load of a workload at one moment, and what comes.
struct Seen<'a> {
    key: &'a ObjectKey,
    at: Timestamp,
    /// Requests a second.
    requests: f64,
    pods: u32,
    most: Most,
    floor: &'a Floor,
    scaler: &'a Scaler,
    coming: &'a Coming,
}

impl Seen<'_> {
    /// What to say of load that needs more pods than there are at least, with what was said of it before.
    fn more(&self, known: Option<Signal>) -> Option<Signal> {
        let Self { floor, coming, .. } = self;
        let there = match self.scaler {
            // What an autoscaler runs already is there, whatever its minimum is.
            Scaler::Autoscaler { .. } => floor.replicas.max(self.pods),
            Scaler::Git | Scaler::Other => floor.replicas,
        };
        let enough = match (&known, floor.raised_from) {
            (Some(_), _) => f64::from(floor.replicas),
            (None, Some(_)) => f64::from(there) * AGAIN,
            (None, None) => f64::from(there),
        };
        let needed = coming.soon.max(coming.peak.replicas).min(floor.most);
        let is_load = coming.peak.load >= REQUESTS_MIN;
        // A short burst, or a load that barely needs another pod, is no wave: it would be over in an hour.
        let likely = coming.later / (NEGLIGIBLE * self.most.requests);
        let is_wave = known.is_some() || likely > WAVE_MIN * enough;
        let is_soon = f64::from(coming.soon) > enough;
        if !(is_load && is_wave && is_soon) || needed <= floor.replicas {
            return None;
        }
        if known.as_ref().is_some_and(|it| needed <= it.replicas) {
            return known;
        }
        let evidence = format!(
            "{} requests a second are expected at {} UTC{}; a pod carried {} at most in {}",
            round(coming.peak.load),
            &coming.peak.at.to_rfc3339()[11..16],
            coming.before,
            round(self.most.requests),
            self.most.span(),
        );
        let since = known.map_or(self.at, |known| known.since);
        Some(self.signal(SignalClass::LoadAhead, since, needed, evidence))
    }

    /// Whether the load that is there or comes needs pods that regraft gave.
    fn needs(&self, asked: u32) -> bool {
        let enough = match self.scaler {
            // It runs what the load needs by itself: when most of them are idle, the wave is over.
            Scaler::Autoscaler { .. } => asked.max(self.floor.replicas / 2),
            Scaler::Git | Scaler::Other => asked,
        };
        let carried = f64::from(enough) * NEGLIGIBLE * self.most.requests;
        self.coming.soon > enough || self.requests > carried || self.coming.later > carried
    }

    /// What to say of the end of a wave, with what was said of it before.
    fn over(&self, known: Option<Signal>) -> Option<Signal> {
        let from = self.floor.raised_from?;
        if known.as_ref().is_some_and(|known| known.replicas == from) {
            return known;
        }
        let evidence = format!(
            "{} requests a second, and no more than {} are expected in the next {REST}; a pod carried {} at most in {}",
            round(self.requests),
            round(self.coming.later.max(self.requests)),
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
    /// The most requests a second that one of a workload's pods carried, as far as that is known.
    #[must_use]
    pub fn carried(&self, workload: &ObjectKey) -> Option<f64> {
        let most = self.services.get(workload)?.carried.most()?;
        Some(most.requests)
    }

    /// Whether the load that is there would be a surge for so many pods, or pods are needed that regraft gave ahead of the load
    /// that comes; not where nobody can tell.
    #[must_use]
    pub fn needs_pods(
        &self,
        workload: &ObjectKey,
        left: Option<u32>,
        now: Timestamp,
        patience: Seconds,
    ) -> bool {
        let service = self.services.get(workload).filter(|it| it.is_live);
        let Some((service, (at, row, _))) = service.and_then(|it| Some((it, it.last.as_ref()?)))
        else {
            return false;
        };
        let known = row.number(Metric::Requests).zip(service.carried.most());
        let is_surge = known.zip(left).is_some_and(|((requests, most), left)| {
            requests >= REQUESTS_MIN && requests > f64::from(left) * BEGINS * most.requests
        });
        is_fresh(*at, now, patience) && (is_surge || service.ahead.is_needed)
    }

    /// Why nobody can tell what load a workload gets; none where somebody can.
    #[must_use]
    pub fn no_forecast(&self, workload: &ObjectKey, now: Timestamp) -> Option<&'static str> {
        let service = self.services.get(workload).filter(|it| it.is_live);
        let requests = service.and_then(|it| it.ahead.requests.as_ref());
        match requests.map(|it| it.forecast(now)) {
            None => Some("no requests are measured"),
            Some(Err(Withheld::TooLittle { .. })) => {
                Some("its requests are known for too few days")
            }
            Some(Err(Withheld::Stale { .. })) => Some("its metrics are old"),
            Some(Err(Withheld::Gap { .. })) => Some("its metrics came back a moment ago"),
            Some(Ok(_)) if service.is_some_and(|it| it.carried.most().is_none()) => {
                Some("too few days show what a pod can carry")
            }
            Some(Ok(_)) => None,
        }
    }
}

/// A rate as people say it.
fn round(rate: f64) -> String {
    match rate {
        10.0.. => figure(rate.round()),
        _ => figure((rate * 10.0).round() / 10.0),
    }
}
