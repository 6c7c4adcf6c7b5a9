//! Daily and weekly seasonality. A season is used once it explains enough of the variation.

use super::bounds::{RESIDUAL_MAX, is_within, to_f32};
use super::decay::{Decay, weight};
use super::level::{CLIP, Level};
use super::period::{DAY_MS, WEEK_MS, bucket};
use super::prior::{Prior, PriorProfile};
use super::summary::ProfileShape;
use serde::{Deserialize, Serialize};

pub(super) const DAY_BUCKETS: usize = 288;
pub(super) const WEEK_BUCKETS: usize = 168;
/// Rounds (days or weeks) needed before a bucket is used. One round may be an exception.
const ROUNDS_MIN: u8 = 2;
/// Least weight of the newest round in a bucket.
const ROUND_SHARE: f64 = 0.2;
/// A season counts once it leaves less than this share of the residuals' mean size.
const FOUND_BELOW: f64 = 0.5;
/// It is dropped once it leaves more than this share. The margin keeps one holiday from ending it.
const LOST_ABOVE: f64 = 0.8;
/// Samples needed before outliers are clipped in the measure of a season's fit.
const CLIPPED_FROM: u32 = 600;
/// Where outliers are clipped there, in mean sizes.
const COMPARED_CLIP: f64 = 4.0;
/// Share of the level's spread that a bucket may at least move by, before outliers are clipped.
const SPREAD_SHARE: f64 = 0.3;

/// Mean difference from the level in one bucket of one round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Round {
    round: i64,
    bucket: u32,
    samples: u32,
    mean: f64,
}

/// The usual offset from the level at each time of a period.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Profile {
    period_ms: i64,
    buckets: Box<[f32]>,
    rounds: Box<[u8]>,
    /// What the newest bucket has seen in this round.
    newest: Round,
    /// Mean size of residuals without and with this profile.
    without: f64,
    with: f64,
    compared: u32,
    counts: bool,
}

impl Profile {
    fn new(period_ms: i64, buckets: usize) -> Self {
        Self {
            period_ms,
            buckets: vec![0.0; buckets].into_boxed_slice(),
            rounds: vec![0; buckets].into_boxed_slice(),
            newest: Round::default(),
            without: 0.0,
            with: 0.0,
            compared: 0,
            counts: false,
        }
    }

    fn bucket(&self, at_ms: i64) -> usize {
        bucket(at_ms, self.period_ms, self.buckets.len())
    }

    /// The offset at this time; none before the bucket has seen enough rounds.
    fn offset(&self, at_ms: i64) -> Option<f64> {
        let bucket = self.bucket(at_ms);
        (self.rounds[bucket] >= ROUNDS_MIN).then(|| f64::from(self.buckets[bucket]))
    }

    /// Learns a deviation from the level. A bucket's update is clipped to `limit`.
    fn learn(&mut self, at_ms: i64, deviation: f64, limit: f64, decay: &Decay) {
        if let Some(offset) = self.offset(at_ms) {
            self.compared = self.compared.saturating_add(1);
            let clip = if self.compared < CLIPPED_FROM {
                f64::MAX
            } else {
                COMPARED_CLIP * self.without
            };
            let share = weight(self.compared, decay.season);
            self.without += share * (deviation.abs().min(clip) - self.without);
            self.with += share * ((deviation - offset).abs().min(clip) - self.with);
            let most = if self.counts { LOST_ABOVE } else { FOUND_BELOW };
            self.counts = self.with < most * self.without;
        }
        let bucket = self.bucket(at_ms);
        let round = at_ms.div_euclid(self.period_ms);
        if (self.newest.bucket, self.newest.round) != (bucket as u32, round) {
            self.close_round(limit);
            self.newest = Round {
                bucket: bucket as u32,
                round,
                ..Round::default()
            };
        }
        self.newest.samples = self.newest.samples.saturating_add(1);
        self.newest.mean += (deviation - self.newest.mean) / f64::from(self.newest.samples);
    }

    /// A round counts once, however many samples it has, and only when it is over.
    fn close_round(&mut self, limit: f64) {
        let Some(bucket) = usize::try_from(self.newest.bucket)
            .ok()
            .filter(|_| self.newest.samples > 0)
        else {
            return;
        };
        let limit = match self.rounds[bucket] {
            0 => f64::MAX,
            _ => limit,
        };
        self.rounds[bucket] = self.rounds[bucket].saturating_add(1);
        let share = weight(u32::from(self.rounds[bucket]), ROUND_SHARE);
        let before = f64::from(self.buckets[bucket]);
        let moved = to_f32(before + share * (self.newest.mean - before).clamp(-limit, limit));
        self.buckets[bucket] = moved.clamp(f32::MIN, f32::MAX);
    }

    /// In units of `magnitude`; none while it is not used.
    fn shape(&self, magnitude: f64) -> Option<ProfileShape> {
        let share = |number: f64| to_f32(number / magnitude);
        let buckets = self.buckets.iter().zip(&self.rounds);
        let known = |(bucket, rounds): (&f32, &u8)| {
            (*rounds >= ROUNDS_MIN).then(|| share(f64::from(*bucket)))
        };
        let buckets: Vec<_> = buckets.map(known).collect();
        self.counts
            .then(|| ProfileShape::new(share(self.without), share(self.with), &buckets))
    }

    /// Adopts the peers' prior. Each of its buckets counts as just enough rounds to be used.
    fn adopt(&mut self, prior: &PriorProfile, magnitude: f64, worth: u32) {
        self.without = prior.without * magnitude;
        self.with = prior.with * magnitude;
        self.compared = worth;
        self.counts = self.with < FOUND_BELOW * self.without;
        let own = self.buckets.iter_mut().zip(&mut self.rounds);
        for ((bucket, rounds), prior) in own.zip(&prior.buckets) {
            if let Some(prior) = prior {
                *bucket = to_f32(prior * magnitude).clamp(f32::MIN, f32::MAX);
                *rounds = ROUNDS_MIN;
            }
        }
    }

    fn is_valid(&self, period_ms: i64, buckets: usize) -> bool {
        self.period_ms == period_ms
            && self.buckets.len() == buckets
            && self.rounds.len() == buckets
            && self.buckets.iter().all(|bucket| bucket.is_finite())
            && (self.newest.bucket as usize) < buckets
            && self.newest.mean.abs() <= RESIDUAL_MAX
            && is_within(self.without, RESIDUAL_MAX)
            && is_within(self.with, RESIDUAL_MAX)
    }

    fn heap_bytes(&self) -> usize {
        size_of_val(&*self.buckets) + size_of_val(&*self.rounds)
    }
}

/// The level of a day, and what day and week add to it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Season {
    level: Level,
    day: Profile,
    week: Profile,
}

impl Default for Season {
    fn default() -> Self {
        Self {
            level: Level::default(),
            day: Profile::new(DAY_MS, DAY_BUCKETS),
            week: Profile::new(WEEK_MS, WEEK_BUCKETS),
        }
    }
}

impl Season {
    /// The expected value at this time; none while there is no season.
    pub(super) fn expects(&self, at_ms: i64) -> Option<f64> {
        let day = self.day.offset(at_ms).filter(|_| self.day.counts);
        let week = self.week.offset(at_ms).filter(|_| self.week.counts);
        match (day, week) {
            (None, None) => None,
            (day, week) => {
                Some(self.level.centre + day.unwrap_or_default() + week.unwrap_or_default())
            }
        }
    }

    /// Learns a value. `usual` is the usual size of the seasonal residual.
    pub(super) fn learn(&mut self, at_ms: i64, value: f64, usual: f64, floor: f64, decay: &Decay) {
        self.level.learn(value, decay.day, floor);
        let deviation = value - self.level.centre;
        let limit = CLIP * usual.max(SPREAD_SHARE * self.level.spread) + floor;
        // The weekly profile fits the residual of the daily one, if that is in use.
        let residual = match self.day.offset(at_ms).filter(|_| self.day.counts) {
            Some(day) => deviation - day,
            None => deviation,
        };
        self.day.learn(at_ms, deviation, limit, decay);
        self.week.learn(at_ms, residual, limit, decay);
    }

    /// Mean of the last day or so, without outliers.
    pub(super) fn level(&self) -> &Level {
        &self.level
    }

    /// Day and week in units of `magnitude`; none of either while there is none.
    pub(super) fn shapes(&self, magnitude: f64) -> [Option<ProfileShape>; 2] {
        [self.day.shape(magnitude), self.week.shape(magnitude)]
    }

    /// Adopts the peers' prior. `added` is its mean seasonal offset over the local samples. The level gets the weight of
    /// `samples_a_day`, so that it does not follow the daily cycle.
    pub(super) fn adopt(&mut self, prior: &Prior, magnitude: f64, added: f64, samples_a_day: f64) {
        if let Some(day) = &prior.day {
            self.day.adopt(day, magnitude, prior.worth);
        }
        if let Some(week) = &prior.week {
            self.week.adopt(week, magnitude, prior.worth);
        }
        if prior.day.is_some() || prior.week.is_some() {
            self.level = Level {
                centre: self.level.centre - added,
                spread: prior.level_spread * magnitude,
                count: (samples_a_day as u32).max(self.level.count),
            };
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        self.level.is_valid()
            && self.day.is_valid(DAY_MS, DAY_BUCKETS)
            && self.week.is_valid(WEEK_MS, WEEK_BUCKETS)
    }

    /// Bytes on the heap.
    pub(super) fn heap_bytes(&self) -> usize {
        self.day.heap_bytes() + self.week.heap_bytes()
    }
}

impl PriorProfile {
    /// What it adds to the level at a time.
    fn offset(&self, at_ms: i64, period_ms: i64) -> Option<f64> {
        let bucket = bucket(at_ms, period_ms, self.buckets.len());
        self.buckets.get(bucket).copied().flatten()
    }
}

/// The prior's seasonal offset at a time, in units of the magnitude; none if it has none.
pub(super) fn added(prior: &Prior, at_ms: i64) -> Option<f64> {
    let day = prior.day.as_ref().and_then(|day| day.offset(at_ms, DAY_MS));
    let week = prior
        .week
        .as_ref()
        .and_then(|week| week.offset(at_ms, WEEK_MS));
    match (day, week) {
        (None, None) => None,
        (day, week) => Some(day.unwrap_or_default() + week.unwrap_or_default()),
    }
}
