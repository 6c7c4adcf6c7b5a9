//! The history of one hourly series (medians or floors), and whether it shows a leak.

use super::hours::{hour_of, is_valid_memory};
use super::steps;
use super::thresholds::{
    EVENNESS, GROWTH_PER_DAY, GROWTH_TO_NOISE, LASTING_HOURS, TAU, TIMES_USUAL,
};
use super::trend::{Trend, median};
use regraft_model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A slope is recorded at this interval, which covers each hour of the day once in five days.
const SLOPE_EVERY_HOURS: i32 = 5;
/// Slopes kept for each series: fifteen days, so every weekday twice.
const SLOPES: usize = 72;
/// Slopes needed before one can be unusual: more than a day of them.
const SLOPES_MIN: usize = 6;
/// Hours needed before the window for a level to be a new high: one whole daily cycle. With fewer, the warm-up of a new pod
/// would count.
const HOURS_BEFORE_MIN: u16 = 24;
/// The quantile of earlier slopes that is usual.
const USUAL_SHARE: f64 = 0.9;
/// Hours whose median is the level at an end of the window.
const LEVEL_HOURS: usize = 6;
/// The largest share of a leak's growth that a few steps may hold. A leak takes seven equal steps within the window.
const STEP_SHARE_MAX: f64 = 0.6;
/// Slopes recorded in the last half of the window. They may belong to the leak under test.
const FRESH_SLOPES: usize = 6;

/// The history of one hourly series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Track {
    /// Earlier absolute slopes per hour, oldest first. The newest [`FRESH_SLOPES`] overlap the window.
    pub(super) slopes: VecDeque<f32>,
    last_slope: Option<i32>,
    /// The highest hour between the container's start and the window.
    pub(super) highest_before: f32,
    /// Hours between the container's start and the window.
    hours_before: u16,
    /// Consecutive hours that looked like a leak; during a leak, consecutive hours that did not.
    lasting: u8,
    /// Since when it leaks.
    pub(super) since: Option<Timestamp>,
    pub(super) strength: f32,
    /// During a leak, the cached trend of the last hour. It can be refitted from the window.
    #[serde(skip)]
    pub(super) trend: Option<Box<Trend>>,
}

impl Track {
    /// Whether the decoded state is valid for a newest sample at `last`.
    pub(super) fn is_valid(&self, last: Timestamp) -> bool {
        let is_size = |number: f32| number.is_finite() && number >= 0.0;
        self.slopes.len() <= SLOPES
            && self.slopes.iter().all(|slope| is_size(*slope))
            && is_valid_memory(self.highest_before)
            && is_size(self.strength)
            && self.last_slope.is_none_or(|hour| hour <= hour_of(last))
            && self.since.is_none_or(|since| since <= last)
    }

    /// The lowest ratio of a measure to its threshold. From 1 on, all conditions hold.
    pub(super) fn strength_of(&self, trend: &Trend, points: &[(f64, f64)], is_near: bool) -> f64 {
        let (first, newest) = ends(points);
        let is_new = self.is_higher_than_ever(newest);
        // If the slope's interval includes 0, the growth may be a few steps, unless each day grows alike.
        let is_significant = trend.slope_low > 0.0 || trend.daily >= EVENNESS;
        if trend.slope <= 0.0 || !is_significant || !(is_new || is_near) {
            return 0.0;
        }
        let ratio = |value: f64, required: f64| if value > 0.0 { value / required } else { 0.0 };
        let unusual = match self.usual() {
            _ if is_near => 1.0,
            Some(usual) => ratio(trend.slope / usual, TIMES_USUAL),
            None => 0.0,
        };
        // Steps that go on for longer than a window are a leak.
        let by_steps = if is_near || self.is_higher_than_ever(first) {
            0.0
        } else {
            steps::growth(points) / trend.rise
        };
        // A flat floor has no noise, and a constant grows by nothing.
        let growth_to_noise = (trend.rise / trend.noise).min(f64::from(f32::MAX));
        let start = (trend.level - trend.rise).abs().max(f64::MIN_POSITIVE);
        [
            ratio(trend.tau, TAU),
            ratio(growth_to_noise, GROWTH_TO_NOISE),
            ratio(trend.evenness, EVENNESS),
            ratio(trend.newest, EVENNESS),
            ratio(trend.slope * 24.0 / start, GROWTH_PER_DAY),
            unusual,
            ratio(1.0 - by_steps, 1.0 - STEP_SHARE_MAX),
        ]
        .into_iter()
        .fold(f64::from(f32::MAX), f64::min)
    }

    /// Whether `level` is above every hour of this container before the window.
    fn is_higher_than_ever(&self, level: f64) -> bool {
        self.hours_before >= HOURS_BEFORE_MIN && level > f64::from(self.highest_before)
    }

    /// Begins or ends a leak once the evidence has lasted. `since` is the start of a new leak; none while memory has plateaued.
    pub(super) fn update(&mut self, trend: &Trend, strength: f64, since: Option<Timestamp>) {
        self.strength = strength as f32;
        let goes_on = trend.tau > TAU / 2.0 && trend.recent > 0.0 && trend.newest > EVENNESS / 2.0;
        let counts = match self.since {
            None => strength >= 1.0,
            Some(_) => !goes_on,
        };
        self.lasting = if counts {
            self.lasting.saturating_add(1)
        } else {
            0
        };
        let lasted = self.lasting >= LASTING_HOURS;
        let next = since.filter(|_| self.since.is_none());
        if lasted && next != self.since {
            (self.lasting, self.since) = (0, next);
        }
        self.trend = self.since.map(|_| Box::new(*trend));
    }

    /// Records a slope, except during a leak: a leak must not become usual.
    pub(super) fn record_slope(&mut self, hour: i32, slope: f64) {
        let is_due = self
            .last_slope
            .is_none_or(|last| hour.saturating_sub(last) >= SLOPE_EVERY_HOURS);
        if self.since.is_some() || !is_due {
            return;
        }
        self.last_slope = Some(hour);
        if self.slopes.len() == SLOPES {
            self.slopes.pop_front();
        }
        self.slopes.reserve_exact(SLOPES - self.slopes.len());
        self.slopes.push_back(slope.abs() as f32);
    }

    /// The 90th percentile of the slopes before the last half of the window; none if there are too few.
    pub(super) fn usual(&self) -> Option<f64> {
        let known = self.slopes.len().saturating_sub(FRESH_SLOPES);
        if known < SLOPES_MIN {
            return None;
        }
        let mut slopes: Vec<f32> = self.slopes.iter().take(known).copied().collect();
        slopes.sort_unstable_by(f32::total_cmp);
        let place = (USUAL_SHARE * (known - 1) as f64) as usize;
        let below = f64::from(slopes[place]);
        let above = f64::from(slopes[(place + 1).min(known - 1)]);
        let part = USUAL_SHARE * (known - 1) as f64 - place as f64;
        Some(below + part * (above - below))
    }

    /// An hour leaves the window.
    pub(super) fn leave(&mut self, value: f32) {
        self.highest_before = self.highest_before.max(value);
        self.hours_before = self.hours_before.saturating_add(1);
    }

    /// Drops the current finding when too little is known.
    pub(super) fn reset(&mut self) {
        (self.lasting, self.since, self.strength) = (0, None, 0.0);
        self.trend = None;
    }

    pub(super) fn restart(&mut self) {
        self.reset();
        (self.highest_before, self.hours_before) = (0.0, 0);
    }
}

/// The memory level in the first and in the newest hours of a window.
fn ends(points: &[(f64, f64)]) -> (f64, f64) {
    let level = |points: &[(f64, f64)]| {
        let mut values: Vec<f64> = points.iter().map(|(_, y)| *y).collect();
        median(&mut values)
    };
    let hours = LEVEL_HOURS.min(points.len());
    let (first, newest) = (&points[..hours], &points[points.len() - hours..]);
    (level(first), level(newest))
}
