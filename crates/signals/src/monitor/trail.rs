//! The newest values of a workload, and whether they rise steadily.

use regraft_model::time::{Seconds, Timestamp};
use std::collections::VecDeque;

/// Values that a trail keeps: about an hour at the default interval.
const VALUES_MAX: usize = 64;
/// A longer gap resets the trail. History comes in steps of five minutes.
const GAP: Seconds = Seconds(900);
/// Each quarter has to add this part of the whole rise; an even rise gives a third. A step gives one of them nothing.
const QUARTER_MIN: f64 = 0.15;
/// The newest quarter has to keep this part of the mean pace: a cache that fills levels off.
const KEEPS_PACE: f64 = 0.7;
/// A quarter that adds less than this part of the one before slows down.
const SLOWS_DOWN: f64 = 0.9;

/// Values with their times, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Trail(VecDeque<(Timestamp, f32)>);

/// A steady rise up to the newest value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rise {
    /// The first value that shows it.
    pub since: Timestamp,
    /// The newest one.
    pub until: Timestamp,
    /// The gain in a second.
    pub pace_per_s: f64,
}

impl Trail {
    pub(super) fn push(&mut self, at: Timestamp, value: f64) {
        if self.0.back().is_some_and(|(last, _)| at > last.plus(GAP)) {
            self.0.clear();
        }
        if self.0.len() == VALUES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((at, value as f32));
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn points(&self) -> impl DoubleEndedIterator<Item = (Timestamp, f64)> + '_ {
        self.0.iter().map(|(at, value)| (*at, f64::from(*value)))
    }

    /// The distance between the highest and the lowest of the newest values; none if there are fewer.
    pub(super) fn spread(&self, newest: usize) -> Option<f64> {
        let values = || self.points().rev().take(newest).map(|(_, value)| value);
        let (high, low) = (values().reduce(f64::max)?, values().reduce(f64::min)?);
        (self.0.len() >= newest).then_some(high - low)
    }

    /// See [`rise`].
    pub(super) fn rise(&self, fewest: usize, gain: f64) -> Option<Rise> {
        rise(&self.points().collect::<Vec<_>>(), fewest, gain)
    }
}

/// The longest steady rise of at least `gain` among the newest values, over no fewer than `fewest`.
pub(super) fn rise(points: &[(Timestamp, f64)], fewest: usize, gain: f64) -> Option<Rise> {
    let quarters = (fewest.div_ceil(4)..=points.len() / 4).rev();
    let newest = |quarter: usize| {
        &points[points
            .len()
            .saturating_sub(4 * quarter)
            .max(points.len() % 4)..]
    };
    // A short stretch of a curve looks straight, so twice the stretch must not level off.
    let mut rises = quarters.filter_map(|quarter| {
        rise_over(newest(quarter), gain).filter(|_| !levels_off(newest(2 * quarter)))
    });
    let longest = rises.next()?;
    // A rise that has just begun, or speeds up, is steeper at its end.
    let pace_per_s = rises
        .next_back()
        .map_or(0.0, |rise| rise.pace_per_s)
        .max(longest.pace_per_s);
    Some(Rise {
        pace_per_s,
        ..longest
    })
}

/// Whether each quarter adds less than the one before.
fn levels_off(points: &[(Timestamp, f64)]) -> bool {
    let levels: Vec<f64> = points.chunks(points.len() / 4).map(median).collect();
    levels
        .windows(3)
        .all(|level| level[2] - level[1] < SLOWS_DOWN * (level[1] - level[0]))
}

fn rise_over(points: &[(Timestamp, f64)], gain: f64) -> Option<Rise> {
    let quarter = points.len() / 4;
    let levels: Vec<f64> = points.chunks(quarter).map(median).collect();
    let whole = levels[3] - levels[0];
    let is_steady = levels
        .windows(2)
        .all(|level| level[1] - level[0] >= QUARTER_MIN * whole);
    // The newest value alone shows a rise that has just ended.
    let (until, newest) = *points.last()?;
    let goes_on = levels[3] - levels[2] >= KEEPS_PACE * whole / 3.0 && newest >= levels[3];
    let seconds = until.millis_since(points[quarter - 1].0) as f64 / 1000.0;
    (whole >= gain && is_steady && goes_on && seconds > 0.0).then(|| Rise {
        since: points[quarter - 1].0,
        until,
        pace_per_s: whole / seconds,
    })
}

/// The median; NaN without values.
pub(super) fn median(points: &[(Timestamp, f64)]) -> f64 {
    let mut values: Vec<f64> = points.iter().map(|(_, value)| *value).collect();
    values.sort_unstable_by(f64::total_cmp);
    let middle = [values.len().saturating_sub(1) / 2, values.len() / 2];
    middle
        .map(|at| values.get(at).copied().unwrap_or(f64::NAN) / 2.0)
        .iter()
        .sum()
}
