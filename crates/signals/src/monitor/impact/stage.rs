//! Tells a lasting fault from a blip, and from its own end, by the shape of its rates.
//!
//! A rate spans three intervals, so it shows each failed request three times:
//!
//! ```text
//! a lasting fault   1 2 3 3 3   rises in the third sample
//! a blip            3 3 3 0     or, across two intervals, 1 3 3 2 0: the first and the fourth add up to the second
//! an end            3 2 1 0
//! ```

use super::ImpactContext;
use super::indicator::Indicator;
use regraft_model::impact::ImpactStage;
use regraft_model::measure::SCRAPES;
use regraft_model::time::Seconds;

/// A rise by this factor is more than noise. A lasting fault rises by at least 1.5 in its third sample.
pub(super) const RISE: f64 = 1.2;
/// A rate falls below this share of the one before; a percentile, which is noisier, below that share.
const FALL: f64 = 0.85;
const LATENCY_FALL: f64 = 0.6;
/// A sample with less than this share of the newest harm may be noise.
const SUBSTANTIAL: f64 = 0.25;
/// From this interval on, a second sample that grows opens an incident. Scrapes and readings delay the first by up to two
/// intervals, so the third would come after more than three minutes. A blip across two readings then opens one too.
const LONG_INTERVAL: Seconds = Seconds(45);

/// The samples that one blip can touch.
pub(super) const SHAPE_SAMPLES: usize = 4;

const _: () = assert!(SHAPE_SAMPLES as u64 == SCRAPES + 1);

/// The harm at the last four intervals, oldest first.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shape(pub(super) [f64; SHAPE_SAMPLES]);

impl Shape {
    /// Whether it falls as it does after an end.
    pub(super) fn falls(self, indicator: Indicator) -> bool {
        let [.., before, newest] = self.0;
        let fall = match indicator {
            Indicator::Latency => LATENCY_FALL,
            Indicator::Errors | Indicator::LostTraffic => FALL,
        };
        newest < fall * before
    }

    /// Whether the newest interval has added harm.
    fn grows(self) -> bool {
        let [.., before, newest] = self.0;
        before > 0.0 && newest >= RISE * before
    }

    /// Whether it still rises in its third sample, or later.
    fn rises(self) -> bool {
        let [_, first, before, newest] = self.0;
        first > 0.0 && before >= SUBSTANTIAL * newest && self.grows()
    }

    /// Whether the newest interval has added harm, and so have two before it.
    pub(super) fn holds(self) -> bool {
        let [oldest, one, other, newest] = self.0;
        one.min(other) >= SUBSTANTIAL * newest && oldest + newest >= RISE * one.max(other)
    }

    /// The harm once the rate is over the fault alone.
    pub(super) fn projected(self) -> f64 {
        let [_, _, before, newest] = self.0;
        if self.rises() {
            (SCRAPES as f64 * (newest - before)).max(newest)
        } else {
            newest
        }
    }

    /// The stage that this shape proves, `age_ms` after the first bad sample.
    pub(super) fn proves(
        self,
        indicator: Indicator,
        age_ms: i64,
        context: &ImpactContext,
    ) -> ImpactStage {
        let interval_ms = context.interval.as_millis();
        let due_ms = context
            .confirm_for
            .as_millis()
            .max(interval_ms.saturating_mul(2));
        // Readings are never exactly an interval apart.
        let overdue_ms = age_ms
            .saturating_add(interval_ms / 2)
            .saturating_sub(due_ms);
        let is_overdue = |intervals: i64| overdue_ms >= interval_ms.saturating_mul(intervals);
        let opens_early = is_overdue(-1) && context.interval >= LONG_INTERVAL;
        match indicator {
            // A percentile shows a blip at its full height in all four samples.
            Indicator::Latency if is_overdue(2) => ImpactStage::Confirmed,
            Indicator::Latency if is_overdue(0) => ImpactStage::Lasting,
            Indicator::Latency => ImpactStage::Beginning,
            _ if is_overdue(1) && self.holds() => ImpactStage::Confirmed,
            _ if is_overdue(0) && (self.rises() || self.holds()) => ImpactStage::Lasting,
            _ if opens_early && self.grows() => ImpactStage::Lasting,
            _ => ImpactStage::Beginning,
        }
    }
}
