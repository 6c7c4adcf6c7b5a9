//! The alarm policy: when an episode begins, becomes an alarm, and ends.

use super::settings::Limits;
use serde::{Deserialize, Serialize};

/// The mean surprise of this many samples must exceed the limit. A single outlier is often a bad scrape, so it takes twice the
/// limit.
const PERSISTENCE: usize = 2;
/// An episode ends after this many samples below the lower limit.
const HOLD_OFF: u16 = 15;
/// The lower limit, as a share of the one that begins an episode.
const HYSTERESIS: f64 = 0.8;
/// Samples ignored after a gap: a service that just came back is often still starting.
pub(super) const SETTLING: u16 = 10;

/// The effect of a sample on the episode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// No episode is open.
    Quiet,
    /// A suspicion begins with this sample.
    Suspicion,
    /// An alarm begins, or a suspicion becomes one.
    Alarm,
    /// The open episode continues.
    GoesOn,
}

/// The open episode and the last surprises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Policy {
    recent: [Option<f64>; PERSISTENCE],
    since_ms: Option<i64>,
    is_alarm: bool,
    left: u16,
}

impl Policy {
    /// Adds a surprise; none if the sample is no evidence.
    pub(super) fn step(&mut self, at_ms: i64, surprise: Option<f64>, limits: Limits) -> Change {
        self.recent.rotate_left(1);
        self.recent[PERSISTENCE - 1] = surprise;
        let exceeds = |limit: f64| self.mean().is_some_and(|mean| mean > limit);
        // A sample without evidence neither extends nor shortens an episode.
        let goes_on = self.since_ms.is_some() && exceeds(limits.suspicion * HYSTERESIS);
        let begins = self.since_ms.is_none() && exceeds(limits.suspicion);
        let rises = !self.is_alarm && exceeds(limits.alarm);
        self.left = if goes_on || begins {
            HOLD_OFF
        } else {
            self.left.saturating_sub(1)
        };
        if self.left == 0 {
            self.since_ms = None;
            self.is_alarm = false;
            return Change::Quiet;
        }
        self.since_ms = self.since_ms.or(Some(at_ms));
        self.is_alarm |= rises;
        match (rises, begins) {
            (true, _) => Change::Alarm,
            (false, true) => Change::Suspicion,
            (false, false) => Change::GoesOn,
        }
    }

    /// Mean of the last surprises; none when one of them is missing.
    pub(super) fn mean(&self) -> Option<f64> {
        let sum: Option<f64> = self.recent.iter().copied().sum();
        sum.map(|sum| sum / PERSISTENCE as f64)
    }

    /// The start of the open episode, in milliseconds since 1970.
    pub(super) fn since_ms(&self) -> Option<i64> {
        self.since_ms
    }

    /// Whether the open episode is an alarm.
    pub(super) fn is_alarm(&self) -> bool {
        self.is_alarm
    }

    pub(super) fn is_valid(&self) -> bool {
        self.left <= HOLD_OFF
            && (!self.is_alarm || self.since_ms.is_some())
            && self.since_ms.is_some() == (self.left > 0)
            && self
                .recent
                .iter()
                .flatten()
                .all(|surprise| surprise.is_finite())
    }
}
