//! Detects that a workload's fullest container nears its memory limit, and why. It needs minutes of metrics; `memory` finds the
//! leaks that take days.

use super::day::{Figures, HOUR_MS};
use super::trail::{Rise, Trail, median, rise};
use regraft_model::time::{Seconds, Timestamp};
use std::collections::VecDeque;

/// Growth below this share of the limit is ignored.
const WATCHED_FROM: f64 = 0.5;
/// The fewest samples that show growth, and the least share that they must gain.
pub(super) const GROWTH_SAMPLES_MIN: usize = 8;
pub(super) const GAIN_MIN: f64 = 0.03;
/// A deeper drop between two samples is a restart or a major garbage collection.
pub(super) const RESTART_DROP: f64 = 0.15;
/// A container that was about to pass this share before a drop was OOM-killed.
const FULL: f64 = 0.97;
/// Shares within this margin count as equal.
const MARGIN: f64 = 0.03;
/// Hours that show where memory usually settles: a day, before the newest two.
const HOURS: usize = 27;
const RECENT_HOURS: usize = 2;
/// An hour has settled if its high is at most this much above that of the hour before.
const SETTLED: f32 = 0.005;
/// Load explains memory growth from this multiple of the earlier requests, and that multiple of the baseline.
const MORE_LOAD: f64 = 1.3;
const ABOVE_BASELINE: f32 = 1.1;
/// Pods have more work from this multiple of the baseline's requests, or that multiple of its CPU with at least these cores.
const MORE_REQUESTS: f32 = 1.2;
const MORE_CPU: f32 = 2.0;
const WORKING_CPU: f32 = 0.1;
/// A version is new for this long. Later growth is left to the leak detector.
const NEW_VERSION_FOR: Seconds = Seconds(12 * 3600);
/// Growth must span this share of a version's lifetime to be blamed on it.
const LIFETIME_SHARE: f64 = 0.6;

/// Memory that is near its limit, or grows towards it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Fullness {
    /// The time of the newest sample.
    pub at: Timestamp,
    /// The share of its limit that the fullest container holds.
    pub share: f64,
    /// The highest share at which memory settled within a day; none before some hours are known.
    pub usual: Option<f64>,
    /// Since when the share is at or above the threshold.
    pub high_since: Option<Timestamp>,
    /// Its growth. It outlasts a pause of half its length.
    pub growth: Option<Rise>,
    /// The requests of each pod, as a multiple of those at a lower share, if they explain the memory.
    pub load: Option<f64>,
    /// Whether the share is flat over the newest samples.
    pub is_flat: bool,
    /// Whether the version is new: its heap may settle at another level than the usual one.
    pub is_new_version: bool,
    /// Whether the pods have more work than on the day before, such as a weekly peak or a batch job.
    pub has_more_work: bool,
    /// The rollout that the growth came with.
    pub rolled_out_at: Option<Timestamp>,
}

impl Fullness {
    /// Whether the share is clearly above the workload's usual level; true if that is unknown.
    #[must_use]
    pub fn is_unusual(&self) -> bool {
        self.usual.is_none_or(|usual| self.share > usual + MARGIN)
    }
}

/// The memory of a workload over the last minutes and hours.
#[derive(Clone, Debug, Default)]
pub(super) struct MemoryPressure {
    /// The shares since the last fall or rollout, and the requests of each pod at the same moments.
    shares: Trail,
    requests: Trail,
    hours: VecDeque<Hour>,
    /// The newest rollout.
    rollout: Option<Rollout>,
    /// The requests of each pod before the share became high.
    requests_before: Option<f64>,
    pub(super) fullness: Option<Fullness>,
}

#[derive(Clone, Copy, Debug)]
struct Hour {
    number: i64,
    high: f32,
    /// Whether a kill, a rollout or a repair ended its growth. Its high is then no usual level.
    is_excluded: bool,
}

#[derive(Clone, Copy, Debug)]
struct Rollout {
    at: Timestamp,
    /// Whether memory was flat before it.
    was_flat: bool,
    /// The lowest share since.
    low: f64,
    has_growth: bool,
}

impl MemoryPressure {
    pub(super) fn rolled_out(&mut self, at: Timestamp) {
        let was_flat = self.shares.spread(GROWTH_SAMPLES_MIN).is_some()
            && self.shares.rise(GROWTH_SAMPLES_MIN, GAIN_MIN).is_none();
        self.rollout = Some(Rollout {
            at,
            was_flat,
            low: 1.0,
            has_growth: false,
        });
        self.exclude_hour();
        self.reset();
    }

    /// Keeps this hour out of the usual level.
    pub(super) fn exclude_hour(&mut self) {
        if let Some(hour) = self.hours.back_mut() {
            hour.is_excluded = true;
        }
    }

    /// `threshold` is a share of the limit.
    pub(super) fn take(
        &mut self,
        at: Timestamp,
        share: f64,
        now: Figures,
        baseline: Option<Figures>,
        threshold: f64,
    ) {
        self.follow(at, share, f64::from(now.requests_each));
        let known = self.fullness.take();
        if share < WATCHED_FROM.min(threshold) {
            return;
        }
        let lasts =
            |rise: &Rise| 2 * at.millis_since(rise.until) <= rise.until.millis_since(rise.since);
        let growth = self
            .shares
            .rise(GROWTH_SAMPLES_MIN, GAIN_MIN)
            .or_else(|| self.hourly_growth(at));
        let growth = growth.or(known.and_then(|fullness| fullness.growth).filter(lasts));
        let high_since = match known.and_then(|fullness| fullness.high_since) {
            Some(since) => (share >= threshold - MARGIN).then_some(since),
            None => (share >= threshold).then_some(at),
        };
        if growth.is_none() && high_since.is_none() {
            return;
        }
        let before = self
            .requests_before
            .filter(|_| known.is_some_and(|fullness| fullness.load.is_some()));
        self.requests_before = before.or_else(|| self.requests_below(share - 2.0 * MARGIN));
        let is_known_load =
            baseline.is_some_and(|usual| now.requests_each <= ABOVE_BASELINE * usual.requests_each);
        let load = self
            .requests_before
            .map(|before| f64::from(now.requests_each) / before);
        self.fullness = Some(Fullness {
            at,
            share,
            usual: self.usual(),
            high_since,
            growth,
            load: load.filter(|ratio| ratio.is_finite() && *ratio >= MORE_LOAD && !is_known_load),
            is_flat: growth.is_none()
                && self
                    .shares
                    .spread(GROWTH_SAMPLES_MIN)
                    .is_some_and(|spread| spread <= MARGIN),
            is_new_version: self
                .rollout
                .is_some_and(|rollout| at <= rollout.at.plus(NEW_VERSION_FOR)),
            has_more_work: baseline.is_some_and(|usual| {
                now.requests_each >= MORE_REQUESTS * usual.requests_each
                    || now.cpu_each >= WORKING_CPU.max(MORE_CPU * usual.cpu_each)
            }),
            rolled_out_at: growth.and_then(|rise| self.blame(share, rise)),
        });
    }

    /// The newest share.
    pub(super) fn share(&self) -> Option<f64> {
        self.shares.points().next_back().map(|(_, share)| share)
    }

    fn follow(&mut self, at: Timestamp, share: f64, requests: f64) {
        let newest: Vec<f64> = self
            .shares
            .points()
            .rev()
            .take(2)
            .map(|(_, share)| share)
            .collect();
        let fell = newest
            .first()
            .is_some_and(|last| share < last - RESTART_DROP);
        let was_killed = fell && 2.0 * newest[0] - newest[newest.len() - 1].min(newest[0]) >= FULL;
        if fell {
            self.reset();
        }
        if was_killed {
            self.exclude_hour();
        }
        self.shares.push(at, share);
        self.requests.push(at, requests);
        if let Some(rollout) = &mut self.rollout {
            rollout.low = rollout.low.min(share);
        }
        let (number, high) = (at.0.div_euclid(HOUR_MS), share as f32);
        match self.hours.back_mut().filter(|hour| hour.number >= number) {
            Some(hour) => hour.high = hour.high.max(high),
            None => {
                if self.hours.len() == HOURS {
                    self.hours.pop_front();
                }
                let is_excluded = false;
                self.hours.push_back(Hour {
                    number,
                    high,
                    is_excluded,
                });
            }
        }
    }

    fn reset(&mut self) {
        self.shares.clear();
        self.requests.clear();
        self.fullness = None;
    }

    /// Growth that is too slow for the trail.
    fn hourly_growth(&self, at: Timestamp) -> Option<Rise> {
        let included = self.hours.iter().rev().take_while(|hour| !hour.is_excluded);
        let point = |hour: &Hour| {
            (
                Timestamp((hour.number + 1) * HOUR_MS).min(at),
                f64::from(hour.high),
            )
        };
        let mut points: Vec<_> = included.map(point).collect();
        points.reverse();
        let is_at_high = points.last()?.1 - self.share()? <= MARGIN;
        rise(&points, GROWTH_SAMPLES_MIN, 2.0 * GAIN_MIN).filter(|_| is_at_high)
    }

    fn usual(&self) -> Option<f64> {
        let earlier = self
            .hours
            .iter()
            .take(self.hours.len().saturating_sub(RECENT_HOURS));
        let pairs = earlier.clone().zip(earlier.skip(1));
        let settled = pairs.filter(|(one, next)| {
            !one.is_excluded && !next.is_excluded && next.high <= one.high + SETTLED
        });
        settled.map(|(one, _)| f64::from(one.high)).reduce(f64::max)
    }

    /// The requests of each pod while memory was below a share.
    fn requests_below(&self, share: f64) -> Option<f64> {
        let pairs = self.shares.points().zip(self.requests.points());
        let lower =
            pairs.filter(|((_, earlier), (_, requests))| *earlier <= share && requests.is_finite());
        let lower: Vec<_> = lower.map(|(_, requests)| requests).collect();
        Some(median(&lower)).filter(|requests| *requests > 0.0)
    }

    /// The rollout, if this growth reaches back to it.
    fn blame(&mut self, share: f64, growth: Rise) -> Option<Timestamp> {
        let rollout = self.rollout.as_mut();
        let rollout = rollout.filter(|rollout| {
            rollout.was_flat && growth.until <= rollout.at.plus(NEW_VERSION_FOR)
        })?;
        let life_s = growth.until.millis_since(rollout.at) as f64 / 1000.0;
        rollout.has_growth |= (share - rollout.low) / growth.pace_per_s >= LIFETIME_SHARE * life_s;
        rollout.has_growth.then_some(rollout.at)
    }
}
