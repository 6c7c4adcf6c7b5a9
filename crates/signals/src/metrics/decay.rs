//! Decay rates: converts time spans to the weight of one sample.

use super::period::DAY_MS;
use serde::{Deserialize, Serialize};

/// Half-life of the score histogram in days: long enough for its tail, short enough to follow a service that becomes noisier.
const TAIL_DAYS: f64 = 4.0;
/// The days over which a season's fit is measured.
const SEASON_DAYS: f64 = 5.0;

/// The weights of one sample at a given scrape interval.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Decay {
    step_ms: u32,
    history_days: f64,
    /// The weight in means over the whole history.
    pub(crate) history: f64,
    /// The weight in means over a day.
    pub(crate) day: f64,
    /// Weight of one sample when seasons are compared.
    pub(crate) season: f64,
    /// By how much the next sample weighs more than this one in the tail.
    pub(crate) tail_growth: f64,
}

impl Default for Decay {
    /// A placeholder, to be replaced by [`Self::new`].
    fn default() -> Self {
        Self::new(0, 0.0)
    }
}

impl Decay {
    pub(crate) fn new(step_ms: u32, history_days: f64) -> Self {
        let steps_a_day = DAY_MS as f64 / f64::from(step_ms.max(1));
        let share = |half_life_days: f64| {
            (std::f64::consts::LN_2 / (half_life_days * steps_a_day)).min(1.0)
        };
        Self {
            step_ms,
            history_days,
            history: share(history_days),
            day: (1.0 / steps_a_day).min(1.0),
            season: (1.0 / (SEASON_DAYS * steps_a_day)).min(1.0),
            tail_growth: libm::exp(share(TAIL_DAYS)),
        }
    }

    /// The weights for a step; unchanged if the step is the same.
    pub(crate) fn at(self, step_ms: u32) -> Self {
        if step_ms == self.step_ms {
            self
        } else {
            Self::new(step_ms, self.history_days)
        }
    }

    /// Samples a month at this step.
    pub(crate) fn samples_a_month(self) -> f64 {
        30.0 * DAY_MS as f64 / f64::from(self.step_ms.max(1))
    }
}

/// The weight of the newest of `count` samples in a moving average: `1 / count`, but at least `share`.
pub(crate) fn weight(count: u32, share: f64) -> f64 {
    (1.0 / f64::from(count.max(1))).max(share)
}
