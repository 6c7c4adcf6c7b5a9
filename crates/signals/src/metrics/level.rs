//! A running level that outliers hardly move.

use super::bounds::{LEVEL_MAX, RESIDUAL_MAX, is_within};
use super::decay::weight;
use serde::{Deserialize, Serialize};

/// A sample counts as at most so many mean deviations away.
pub(super) const CLIP: f64 = 6.0;
/// Samples needed before outliers are clipped.
const CLIPPED_FROM: u32 = 10;

/// An exponentially weighted mean and mean deviation, both clipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Level {
    pub(super) centre: f64,
    pub(super) spread: f64,
    pub(super) count: u32,
}

impl Level {
    /// Learns a value with the weight `share`. A value within `floor` is never an outlier, because a constant metric has no
    /// deviation.
    pub(super) fn learn(&mut self, value: f64, share: f64, floor: f64) {
        self.count = self.count.saturating_add(1);
        let deviation = value - self.centre;
        let limit = if self.count < CLIPPED_FROM {
            f64::MAX
        } else {
            CLIP * self.spread + floor
        };
        self.centre += weight(self.count, share) * deviation.clamp(-limit, limit);
        // The spread adapts half as fast, so that it does not follow the values that it judges.
        let spread_weight = weight(self.count, share / 2.0);
        self.spread += spread_weight * (deviation.abs().min(limit) - self.spread);
    }

    pub(super) fn is_valid(&self) -> bool {
        self.centre.abs() <= LEVEL_MAX && is_within(self.spread, RESIDUAL_MAX)
    }
}
