//! Forecasts a series from the next hour to the next week, with calibrated prediction bands.
//!
//! ```text
//! (time, value) ── observe ──> History (a week, the usual day) ──┬─> Near: each of 12 steps, two regressions
//!                                                               └─> Far: hours to a week, level and season
//!      several simple forecasts ── Blend: median, weighted by recent accuracy ──> point
//!      errors of the past       ── Blend: a scale, and bounds in scales that follow coverage ──> bounds
//! ```
//!
//! Expected flow: one [`Forecaster`] a series, [`Forecaster::observe`] for each sample in order,
//! [`Forecaster::forecast`] whenever one is wanted. Nothing is tuned by hand.
//!
//! Guarantees: a forecast uses nothing after its origin. Memory does not grow after the first sample. The same samples give the
//! same bits on every platform. No input panics: see [`Observed`]. A season is detected, never assumed. A horizon is
//! [`Withheld`] until its forecasts have been checked against real values.
//!
//! Assumptions: there is one sample per step; the caller averages finer ones. Days are UTC. Daylight saving shifts the daily
//! pattern by an hour, which takes a few days to learn.

mod blend;
mod far;
mod hint;
mod history;
mod near;
mod pending;
mod regression;
mod season;
mod types;

#[cfg(test)]
mod tests;

pub use hint::{HINT_REPLICAS_MAX, ScaleHint, scale_hint};
pub use types::{Ahead, Forecast, LEVELS, Observed, Withheld};

use crate::Error;
use far::{Far, View};
use history::{History, WEEK_DAYS};
use near::{NEAR_STEPS, Near};
use regraft_model::Timestamp;
use season::Seasonality;

/// The shortest step in seconds. A week of steps takes most of the memory, and finer ones say little about the next hour.
pub const STEP_MIN_S: u32 = 300;
/// Longest step, in seconds: a day must have hours.
pub const STEP_MAX_S: u32 = 3_600;
/// Larger values are no real rates, and their squares could overflow.
pub const VALUE_LIMIT: f64 = 1e100;
/// A forecast is withheld when the newest sample is older than so many steps.
pub const STALE_STEPS: i64 = 3;
/// After this many misplaced samples in a row, the history counts as misplaced instead. One wrong timestamp must not erase it.
const MISPLACED_MAX: u32 = 36;
/// Real samples wanted after a gap longer than these steps.
const AFTER_GAP: usize = 12;
const DAY_S: u32 = 86_400;

/// Forecasts one series. Takes about 60 KiB at a step of five minutes, less at longer ones.
#[derive(Clone, Debug, PartialEq)]
pub struct Forecaster {
    step_s: u32,
    learned: Option<Learned>,
}

/// The state since the first sample.
#[derive(Clone, Debug, PartialEq)]
struct Learned {
    /// Time of the newest sample.
    last: Timestamp,
    /// Samples in a row that were misplaced.
    misplaced: u32,
    /// Samples since the last gap.
    since_gap: usize,
    /// Whether that gap was long enough to wait after it.
    waits: bool,
    history: History,
    seasonality: Seasonality,
    near: Near,
    far: Far,
}

impl Forecaster {
    /// A new forecaster.
    ///
    /// # Errors
    /// [`Error::Step`] for a step that is not between [`STEP_MIN_S`] and [`STEP_MAX_S`], or no part of an hour.
    pub fn new(step_s: u32) -> Result<Self, Error> {
        let hour_s = STEP_MAX_S;
        if !(STEP_MIN_S..=STEP_MAX_S).contains(&step_s) || !hour_s.is_multiple_of(step_s) {
            return Err(Error::Step(step_s));
        }
        Ok(Self {
            step_s,
            learned: None,
        })
    }

    /// Takes a sample: a time, and the value of the step that it lies in.
    pub fn observe(&mut self, at: Timestamp, value: f64) -> Observed {
        if value.is_nan() || value.abs() > VALUE_LIMIT {
            return Observed::Unusable;
        }
        let slot = self.slot(at);
        let day = (DAY_S / self.step_s) as usize;
        let Some(learned) = &mut self.learned else {
            self.learned = Some(Learned::new(day, at, slot, value));
            return Observed::Began;
        };
        let missing = slot - learned.history.last() - 1;
        if missing == -1 {
            return Observed::Repeated;
        }
        if missing < 0 || missing > learned.history.week() as i64 {
            learned.misplaced = learned.misplaced.saturating_add(1);
            if learned.misplaced < MISPLACED_MAX {
                return Observed::Misplaced;
            }
            *learned = Learned::new(day, at, slot, value);
            return Observed::Began;
        }
        learned.misplaced = 0;
        learned.last = at;
        learned.take(missing as usize, value);
        match missing {
            0 => Observed::Learned,
            missing => Observed::AfterGap(missing as usize),
        }
    }

    /// Forecasts `steps` steps after the newest sample, a week at most. `now` only decides whether that sample is stale.
    ///
    /// # Errors
    /// [`Withheld`] if any of these steps cannot be forecast.
    pub fn forecast(&self, now: Timestamp, steps: usize) -> Result<Forecast, Withheld> {
        let Some(learned) = &self.learned else {
            return Err(Withheld::TooLittle { ready: 0 });
        };
        let (step_ms, last) = (self.step_ms(), learned.last);
        if now.millis_since(last) > STALE_STEPS * step_ms {
            return Err(Withheld::Stale { last });
        }
        if learned.waits && learned.since_gap < AFTER_GAP {
            let missing = AFTER_GAP - learned.since_gap;
            return Err(Withheld::Gap { missing });
        }
        let ready = learned.ready();
        let too_little = Withheld::TooLittle { ready };
        if steps > ready {
            return Err(too_little);
        }
        let prediction = learned.ahead(steps).ok_or(too_little)?;
        let at = |ahead: i64| Timestamp(last.0.saturating_add(ahead * step_ms));
        Ok(Forecast {
            origin: last,
            steps: (1..)
                .zip(prediction)
                .map(|(ahead, (point, bounds))| Ahead {
                    at: at(ahead),
                    point,
                    bounds,
                })
                .collect(),
        })
    }

    /// The values at this time of day on earlier days, newest first; a week at most.
    #[must_use]
    pub fn days_before(&self, at: Timestamp) -> Vec<(Timestamp, f64)> {
        let Some(learned) = &self.learned else {
            return Vec::new();
        };
        let (slot, last) = (self.slot(at), learned.history.last());
        let days = (1..).map(|day| (day, slot - day * i64::from(DAY_S / self.step_s)));
        let known = days
            .skip_while(|(_, slot)| *slot > last)
            .take_while(|(_, slot)| learned.history.has_value(*slot, 0))
            .take(WEEK_DAYS);
        let value = |(day, slot): (i64, i64)| {
            let then = at.0.saturating_sub(day * i64::from(DAY_S) * 1000);
            (Timestamp(then), learned.history.value(slot))
        };
        known.map(value).collect()
    }

    fn step_ms(&self) -> i64 {
        i64::from(self.step_s) * 1000
    }

    /// The step that a time lies in, counted from 1970.
    fn slot(&self, at: Timestamp) -> i64 {
        at.0.div_euclid(self.step_ms())
    }
}

impl Learned {
    fn new(day: usize, at: Timestamp, slot: i64, value: f64) -> Self {
        Self {
            last: at,
            misplaced: 0,
            since_gap: 1,
            waits: false,
            history: History::new(day, slot, value),
            seasonality: Seasonality::new(),
            near: Near::new(day),
            far: Far::new(day),
        }
    }

    /// Adds the next sample, after imputing the missing ones. Imputed values train no model.
    fn take(&mut self, missing: usize, value: f64) {
        for _ in 0..missing {
            let imputed = self.history.imputed();
            self.history.push(imputed);
        }
        if missing > 0 {
            self.since_gap = 0;
            self.waits = missing > AFTER_GAP;
        }
        self.since_gap = self.since_gap.saturating_add(1);
        self.history.push(self.history.cap_outlier(value));
        self.near.learn(&self.history);
        self.far.learn(&self.history);
        self.history.learn_day();
        self.seasonality.learn(&self.history);
        self.near.predict(&self.history);
        self.far
            .predict(&self.history, self.seasonality.found(), &self.near);
    }

    /// Steps ahead that can be forecast.
    fn ready(&self) -> usize {
        match self.near.ready() {
            NEAR_STEPS => self.far.ready().max(NEAR_STEPS),
            fewer => fewer,
        }
    }

    /// Point and bounds of the next steps.
    fn ahead(&self, steps: usize) -> Option<Vec<(f64, [f64; LEVELS.len()])>> {
        let view = View::new(&self.history, self.seasonality.found(), &self.near);
        (1..=steps)
            .map(|ahead| {
                let (point, bounds) = if ahead <= NEAR_STEPS {
                    self.near.ahead(&self.history, ahead)?
                } else {
                    self.far.ahead(&view, &self.near, ahead)?
                };
                let bounds = bounds.map(|bound| self.history.clamp_sign(bound));
                Some((point, bounds))
            })
            .collect()
    }
}
