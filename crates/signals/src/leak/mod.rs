//! Detects slow leaks: memory that grows for days, and when it will reach its limit.
//!
//! ```text
//! sample ──> hour: median, floor ──> window of 56 hours ──> line (Theil–Sen, Kendall) ──> tested each hour:
//!            (floor: low of 3 h)     (one pod's life)       of the medians, of the floors
//!   1. is it a trend at all           tau, growth against the noise around the line
//!   2. is it steady, and goes on      both halves of the window grow, and the newest day as much as any; a step, a
//!                                     daily cycle and a cache that fills do not
//!   3. is it new for this series      faster than nine in ten of its own earlier trends, higher than ever before
//!   4. is it more than a few steps    they hold little of the growth, or it grew before the window too
//!   5. does it last                   for several hours in a row, and memory has not plateaued
//! ```
//!
//! With a near limit, steps count as a leak too. Twelve hours are then enough, if they still grow and are all higher than a day
//! before.
//!
//! Expected flow: one [`Detector`] per pod and memory metric. [`Detector::observe`] with each sample,
//! [`Detector::restarted`] when the container starts again, [`Detector::verdict`] to ask in between.
//!
//! Guarantees: a verdict depends only on earlier samples. An invalid sample (NaN, infinite, negative, over [`MEMORY_MAX`]) or
//! one that is not newer than the last changes nothing. A detector takes at most [`STATE_BYTES`], and resumes exactly from its
//! serde form. A newer format, or a state that no samples lead to, is refused.
//!
//! Unusual input: constants and noise are no leak. Hours without samples are skipped; a verdict needs three quarters of the
//! window. A clock that jumps ahead leaves a gap. After [`OLD_SAMPLES_MAX`] older samples in a row, the clock counts as set
//! back and the detector starts over. A whole hour below half the lowest floor of the previous day counts as a restart; garbage
//! collection never falls below its own floor.
//!
//! Assumptions: most growth ends by itself, when a cache is full or a batch is loaded, and slows down before that. A leak does
//! not slow down. It outlasts a daily cycle and exceeds the pod's earlier highs. So, unless a limit is near, no leak is
//! reported in a container's first three days, and a trend from the first hour counts as usual growth.

mod daily;
mod hours;
mod steps;
mod stored;
mod thresholds;
mod track;
mod trend;
mod verdict;

#[cfg(test)]
mod tests;

pub use verdict::{Exhaustion, Leak, Sight, Verdict};

use hours::{Closed, Collector, HOUR_MS, Hour};
use regraft_model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use stored::{Form, is_limit};
use thresholds::{HOURS_MIN, NEAR_HOURS, WINDOW_HOURS};
use track::Track;
use trend::Trend;
use verdict::start_of;

/// The largest valid sample: an exbibyte is more than any machine has.
pub const MEMORY_MAX: f64 = 1.2e18;
/// The most bytes of one detector, including the heap.
pub const STATE_BYTES: usize = 2048;
/// After this many older samples in a row, the clock counts as set back.
pub const OLD_SAMPLES_MAX: u8 = 60;
/// The verdict is stale after this long without a sample: two hours, as each hour is judged at its end.
const STALE_MS: i64 = 2 * HOUR_MS;
/// A restart is measured against the lowest floor of this many hours: one whole daily cycle.
const RESTART_WINDOW_HOURS: usize = 24;
/// Hours needed to distinguish a restart from a warm-up.
const RESTART_HOURS_MIN: usize = 3;
/// An hour below this share of the lowest floor is a restart.
const RESTART_SHARE: f32 = 0.5;

/// Looks for a slow leak in one memory metric of one pod.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Form", into = "Form")]
pub struct Detector {
    /// Limit of the metric, in its unit.
    limit: Option<f64>,
    collector: Collector,
    /// The window, oldest first, each hour once.
    window: VecDeque<Hour>,
    last: Option<(Timestamp, f32)>,
    old_samples: u8,
    middle: Track,
    floor: Track,
}

impl Detector {
    /// A new detector, with the metric's limit in its unit. A limit of 0 or less, or above [`MEMORY_MAX`], counts as none: some
    /// sources report "unlimited" as a huge number.
    pub fn new(limit: Option<f64>) -> Self {
        Self {
            limit: limit.filter(|limit| is_limit(Some(*limit))),
            collector: Collector::default(),
            window: VecDeque::new(),
            last: None,
            old_samples: 0,
            middle: Track::default(),
            floor: Track::default(),
        }
    }

    /// Adds a sample and returns the verdict. An invalid sample, or one that is not newer than the last, changes nothing.
    pub fn observe(&mut self, at: Timestamp, value: f64) -> Verdict {
        if (0.0..=MEMORY_MAX).contains(&value) && self.is_newer(at) {
            let value = value as f32;
            self.last = Some((at, value));
            if let Some(closed) = self.collector.take(at, value) {
                self.close(closed);
            }
        }
        self.verdict(self.last.map_or(at, |(last, _)| last))
    }

    /// The verdict at a time.
    pub fn verdict(&self, now: Timestamp) -> Verdict {
        let Some((last, observed)) = self.last else {
            return Verdict::TooLittleData {
                hours: 0,
                needed: HOURS_MIN,
            };
        };
        if now.millis_since(last) > STALE_MS {
            return Verdict::Stale { last };
        }
        let hours = u32::try_from(self.window.len()).unwrap_or(u32::MAX);
        if hours < HOURS_MIN {
            return Verdict::TooLittleData {
                hours,
                needed: HOURS_MIN,
            };
        }
        let observed = f64::from(observed);
        match self.leak(observed).or_else(|| self.imminent_leak(observed)) {
            Some(leak) => Verdict::Leak(leak),
            None => Verdict::Nothing,
        }
    }

    /// Records a container restart. The window starts over; the earlier trends are kept.
    pub fn restarted(&mut self) {
        self.collector.restart();
        self.window.clear();
        for track in [&mut self.middle, &mut self.floor] {
            track.restart();
        }
    }

    /// How close it is to a leak. From 1 on, this hour meets every condition except duration.
    pub fn strength(&self) -> f64 {
        f64::from(self.middle.strength.max(self.floor.strength))
    }

    /// The growth per hour over the window, in the metric's unit; none while too little is known.
    pub fn pace(&self) -> Option<f64> {
        let is_known = self.window.len() >= HOURS_MIN as usize;
        let trend = is_known.then(|| Trend::fit(&points(&self.window, Sight::Middle)));
        trend.flatten().map(|trend| trend.slope)
    }

    /// Whether a sample is newer than the last one. Resets the detector if the clock was set back for good.
    fn is_newer(&mut self, at: Timestamp) -> bool {
        let is_newer = self.last.is_none_or(|(last, _)| at > last);
        if is_newer {
            self.old_samples = 0;
            return true;
        }
        self.old_samples = self.old_samples.saturating_add(1);
        if self.old_samples < OLD_SAMPLES_MAX {
            return false;
        }
        *self = Self::new(self.limit);
        true
    }

    /// Adds a closed hour.
    fn close(&mut self, closed: Closed) {
        if self.has_restarted(&closed) {
            let (at, value) = (self.last, closed.low);
            self.restarted();
            if let Some((at, sample)) = at {
                self.collector.take(at, sample);
            }
            self.window.push_back(Hour {
                floor: value,
                ..closed.hour
            });
            return;
        }
        // Reserve exactly: a queue that doubles would exceed the memory bound.
        let spare = (WINDOW_HOURS as usize + 1).saturating_sub(self.window.len());
        self.window.reserve_exact(spare);
        self.window.push_back(closed.hour);
        let first = closed.hour.number.saturating_sub(WINDOW_HOURS as i32 - 1);
        while let Some(old) = self.window.front().filter(|old| old.number < first) {
            self.middle.leave(old.middle);
            self.floor.leave(old.floor);
            self.window.pop_front();
        }
        if self.window.len() >= HOURS_MIN as usize {
            for sight in [Sight::Middle, Sight::Floor] {
                self.judge(sight);
            }
        } else {
            for track in [&mut self.middle, &mut self.floor] {
                track.reset();
            }
        }
    }

    fn has_restarted(&self, closed: &Closed) -> bool {
        let floors = self.window.iter().rev().take(RESTART_WINDOW_HOURS);
        let lowest = floors.map(|hour| hour.floor).fold(f32::INFINITY, f32::min);
        self.window.len() >= RESTART_HOURS_MIN && closed.high < RESTART_SHARE * lowest
    }

    fn judge(&mut self, sight: Sight) {
        let points = points(&self.window, sight);
        let Some(trend) = Trend::fit(&points) else {
            return;
        };
        let is_near = self
            .exhaustion(&trend)
            .and_then(|exhaustion| exhaustion.latest_hours)
            .is_some_and(|hours| hours <= NEAR_HOURS);
        let (Some(first), Some(last)) = (self.window.front(), self.window.back()) else {
            return;
        };
        let (since, hour) = (start_of(first.number), last.number);
        let track = match sight {
            Sight::Middle => &mut self.middle,
            Sight::Floor => &mut self.floor,
        };
        let since = (!trend.has_plateaued(&points)).then_some(since);
        let strength = track.strength_of(&trend, &points, is_near);
        track.update(&trend, strength, since);
        track.record_slope(hour, trend.slope);
    }

    fn exhaustion(&self, trend: &Trend) -> Option<Exhaustion> {
        let headroom = (self.limit? - trend.level).max(0.0);
        let hours = |slope: f64| (slope > 0.0).then(|| headroom / slope);
        Some(Exhaustion {
            hours: hours(trend.slope)?,
            latest_hours: hours(trend.slope_low),
        })
    }

    /// A leak that reaches its limit before a whole window shows it.
    fn imminent_leak(&self, observed: f64) -> Option<Leak> {
        self.limit?;
        let from = daily::rising(&self.window, self.middle.highest_before)?;
        let window: VecDeque<Hour> = self.window.iter().skip(from).copied().collect();
        let trend = Trend::fit(&points(&window, Sight::Middle))?;
        let leak = self.leak_from(&trend, &window, Sight::Middle, observed)?;
        let latest_hours = leak.exhaustion?.latest_hours?;
        (latest_hours <= NEAR_HOURS).then_some(leak)
    }

    /// The current leak, if any.
    fn leak(&self, observed: f64) -> Option<Leak> {
        let (sight, track, since) = [(Sight::Middle, &self.middle), (Sight::Floor, &self.floor)]
            .into_iter()
            .find_map(|(sight, track)| Some((sight, track, track.since?)))?;
        let trend = match track.trend.as_deref() {
            Some(trend) => *trend,
            None => Trend::fit(&points(&self.window, sight))?,
        };
        Some(Leak {
            since,
            ..self.leak_from(&trend, &self.window, sight, observed)?
        })
    }

    /// Describes a leak by the trend of these hours.
    fn leak_from(
        &self,
        trend: &Trend,
        window: &VecDeque<Hour>,
        sight: Sight,
        observed: f64,
    ) -> Option<Leak> {
        Some(Leak {
            since: start_of(window.front()?.number),
            sight,
            slope: trend.slope,
            slope_interval: (trend.slope_low, trend.slope_high),
            level: trend.level,
            observed,
            exhaustion: self.exhaustion(trend),
        })
    }
}

fn points(window: &VecDeque<Hour>, sight: Sight) -> Vec<(f64, f64)> {
    let first = window.front().map_or(0, |hour| hour.number);
    window
        .iter()
        .map(|hour| {
            let value = match sight {
                Sight::Middle => hour.middle,
                Sight::Floor => hour.floor,
            };
            (
                f64::from(hour.number.saturating_sub(first)),
                f64::from(value),
            )
        })
        .collect()
}
