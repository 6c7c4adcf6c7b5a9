//! The step size of a metric that rarely changes: one error, one job, one connection.

use super::bounds::{RESIDUAL_MAX, is_within};
use super::decay::weight;
use serde::{Deserialize, Serialize};

/// Weight of the newest change.
const CHANGE_SHARE: f64 = 0.01;
/// Changes needed before outliers are clipped.
const CLIPPED_FROM: u32 = 10;
/// A change counts for at most so many usual ones.
const CLIP: f64 = 3.0;
/// This share of a step is negligible. Counts that are mostly zero have almost no scale, and the second error of a minute is as
/// normal as the first.
const NEGLIGIBLE_SHARE: f64 = 0.25;

/// Mean size of the changes that are not zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct StepSize {
    size: f64,
    changes: u32,
}

impl StepSize {
    /// The negligible difference for a metric that changes in the share `changed` of its samples.
    pub(super) fn floor(&self, changed: f64) -> f64 {
        NEGLIGIBLE_SHARE * self.size * (1.0 - changed).max(0.0)
    }

    /// Learns the size of a change.
    pub(super) fn learn(&mut self, change: f64) {
        if change <= 0.0 {
            return;
        }
        self.changes = self.changes.saturating_add(1);
        let limit = if self.changes < CLIPPED_FROM {
            f64::MAX
        } else {
            CLIP * self.size
        };
        self.size += weight(self.changes, CHANGE_SHARE) * (change.min(limit) - self.size);
    }

    pub(super) fn is_valid(&self) -> bool {
        is_within(self.size, RESIDUAL_MAX)
    }
}
