//! The results of a forecaster.

use regraft_model::Timestamp;

/// The quantiles that are tracked. Those between are interpolated.
pub const LEVELS: [f64; 9] = [0.01, 0.05, 0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.99];

/// What the forecaster did with a sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Observed {
    /// It was learned.
    Learned,
    /// It was learned, and this many missing steps before it were imputed.
    AfterGap(usize),
    /// It is NaN, infinite or too large, and was ignored.
    Unusable,
    /// Its step has a value already: the first one stands.
    Repeated,
    /// It is older than the newest, or more than a week newer, and was ignored. Many in a row restart the series.
    Misplaced,
    /// It began the series, or restarted it after the clock went back or more than a week was missing.
    Began,
}

/// Why there is no forecast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withheld {
    /// Too few forecasts that far ahead have been checked against real values.
    TooLittle {
        /// Steps ahead that can be forecast.
        ready: usize,
    },
    /// No sample came for too long.
    Stale {
        /// Time of the newest one.
        last: Timestamp,
    },
    /// Too few samples have come since a gap: so many more are needed.
    Gap {
        /// Samples still needed.
        missing: usize,
    },
}

/// A forecast, step by step.
#[derive(Clone, Debug, PartialEq)]
pub struct Forecast {
    /// Time of the newest sample it knows.
    pub origin: Timestamp,
    /// One for each step, the next first.
    pub steps: Vec<Ahead>,
}

/// The forecast for one time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Ahead {
    /// When.
    pub at: Timestamp,
    /// The median, which minimizes the absolute error.
    pub point: f64,
    /// The quantiles at [`LEVELS`], in the unit of the series, in ascending order.
    pub bounds: [f64; LEVELS.len()],
}

impl Ahead {
    /// The quantile at `level` (0 to 1), clamped to the outermost [`LEVELS`]. NaN counts as one half.
    #[must_use]
    pub fn quantile(&self, level: f64) -> f64 {
        let level = if level.is_nan() { 0.5 } else { level };
        let above = LEVELS.partition_point(|&known| known < level);
        match above {
            0 => self.bounds[0],
            above if above == LEVELS.len() => self.bounds[above - 1],
            above => {
                let (low, high) = (LEVELS[above - 1], LEVELS[above]);
                let share = (level - low) / (high - low);
                self.bounds[above - 1] * (1.0 - share) + self.bounds[above] * share
            }
        }
    }
}
