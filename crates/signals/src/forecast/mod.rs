//! What a series will be: the next hour and the next week, with bands that hold what they promise.
//!
//! ```text
//! (time, value) ── observe ──> History (a week, the usual day) ──┬─> Near: each of 12 steps, two regressions
//!                                                               └─> Far: hours to a week, level and season
//!      several simple forecasts ── Blend: weighted median, by who erred least of late ──> point
//!      errors of the past       ── Blend: a scale, and bounds in scales that follow coverage ──> bounds
//! ```
//!
//! Expected flow: one [`Forecaster`] a series, [`Forecaster::observe`] for each sample in order,
//! [`Forecaster::forecast`] whenever one is wanted. Nothing is tuned by hand.
//!
//! Guarantees: a forecast uses nothing after its origin. Memory does not grow after the first sample. The same samples
//! give the same bits on every platform. No input panics: see
//! [`Observed`]. A season is found, never assumed. What was not yet checked against what came true is not
//! told ([`Withheld`]).
//!
//! Assumptions: one sample a step; finer ones are averaged before. Days are those of UTC; a clock that is changed twice
//! a year shifts a day's pattern by an hour, and a few days later it is learned.

mod answer;
mod blend;
mod far;
mod hint;
mod history;
mod near;
mod regression;
mod season;
mod waiting;

#[cfg(test)]
mod tests;

pub use answer::{Ahead, Forecast, LEVELS, Observed, Withheld};
pub use hint::{HINT_REPLICAS_MAX, ScaleHint, scale_hint};

use crate::Error;
use far::{Far, View};
use history::{History, WEEK_DAYS};
use near::{NEAR_STEPS, Near};
use regraft_model::Timestamp;
use season::Repeats;

/// Shortest step, in seconds. A week of it is what takes most memory; finer samples say little about the next hour.
pub const STEP_MIN_S: u32 = 300;
/// Longest step, in seconds: a day must have hours.
pub const STEP_MAX_S: u32 = 3_600;
/// Values as large are no rates, and their squares would soon be infinite.
pub const VALUE_LIMIT: f64 = 1e100;
/// A forecast is withheld when the newest sample is older than so many steps.
pub const STALE_STEPS: i64 = 3;
/// Misplaced samples in a row after which it is the known ones that are taken to be misplaced: one wrong clock, once, must
/// not cost what was learned.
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

/// What is known since the first sample.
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
    repeats: Repeats,
    near: Near,
    far: Far,
}

impl Forecaster {
    /// A forecaster that knows nothing yet.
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

    /// What comes in the next steps after the newest sample, a week at most; asked for at a time that is now.
    ///
    /// # Errors
    /// When too little is known to tell all of these steps; nothing is told then.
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
        let told = learned.ahead(steps).ok_or(too_little)?;
        let at = |ahead: i64| Timestamp(last.0.saturating_add(ahead * step_ms));
        Ok(Forecast {
            origin: last,
            steps: (1..)
                .zip(told)
                .map(|(ahead, (point, bounds))| Ahead {
                    at: at(ahead),
                    point,
                    bounds,
                })
                .collect(),
        })
    }

    /// What the series was at this time of the day on the days before, the newest first; a week at most.
    #[must_use]
    pub fn days_before(&self, at: Timestamp) -> Vec<(Timestamp, f64)> {
        let Some(learned) = &self.learned else {
            return Vec::new();
        };
        let (slot, last) = (self.slot(at), learned.history.last());
        let days = (1..).map(|day| (day, slot - day * i64::from(DAY_S / self.step_s)));
        let known = days
            .skip_while(|(_, slot)| *slot > last)
            .take_while(|(_, slot)| learned.history.reaches(*slot, 0))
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
            repeats: Repeats::new(),
            near: Near::new(day),
            far: Far::new(day),
        }
    }

    /// Takes the next sample, after filling in what is missing before it. Nothing is learned from what was filled in.
    fn take(&mut self, missing: usize, value: f64) {
        for _ in 0..missing {
            let filling = self.history.filling();
            self.history.push(filling);
        }
        if missing > 0 {
            self.since_gap = 0;
            self.waits = missing > AFTER_GAP;
        }
        self.since_gap = self.since_gap.saturating_add(1);
        self.history.push(self.history.credible(value));
        self.near.learn(&self.history);
        self.far.learn(&self.history);
        self.history.learn_day();
        self.repeats.learn(&self.history);
        self.near.tell(&self.history);
        self.far
            .tell(&self.history, self.repeats.found(), &self.near);
    }

    /// Steps ahead that can be told.
    fn ready(&self) -> usize {
        match self.near.ready() {
            NEAR_STEPS => self.far.ready().max(NEAR_STEPS),
            fewer => fewer,
        }
    }

    /// Point and bounds of the next steps.
    fn ahead(&self, steps: usize) -> Option<Vec<(f64, [f64; LEVELS.len()])>> {
        let view = View::new(&self.history, self.repeats.found(), &self.near);
        (1..=steps)
            .map(|ahead| {
                let (point, bounds) = if ahead <= NEAR_STEPS {
                    self.near.ahead(&self.history, ahead)?
                } else {
                    self.far.ahead(&view, &self.near, ahead)?
                };
                let bounds = bounds.map(|bound| self.history.possible(bound));
                Some((point, bounds))
            })
            .collect()
    }
}
