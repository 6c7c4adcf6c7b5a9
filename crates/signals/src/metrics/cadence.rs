//! Tracks the scrape interval, and detects gaps and late samples.

use serde::{Deserialize, Serialize};

/// Intervals kept. The step is their median, so it follows a new scrape interval after half as many samples.
const INTERVALS: usize = 9;
/// Intervals needed before a gap can be detected.
const KNOWN_MIN: u8 = 3;
/// An interval of more steps than this is a gap: two missed scrapes happen, three are an outage of the source.
const GAP_STEPS: i64 = 3;
/// So many samples in a row that are older than the newest one mean that the clock was set back.
const LATE_MAX: u8 = 10;
/// Step before anything is known, milliseconds: Prometheus scrapes once a minute by default.
const STEP_MS: u32 = 60_000;

/// How a sample's time relates to the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// The next one.
    Next,
    /// The first one, or the first after a gap or a clock that was set back.
    AfterGap,
    /// A duplicate, or out of order: ignore it.
    Late,
}

/// Tracks the times of samples.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cadence {
    last_ms: Option<i64>,
    step_ms: u32,
    recent_ms: [u32; INTERVALS],
    known: u8,
    late: u8,
}

impl Default for Cadence {
    fn default() -> Self {
        Self {
            last_ms: None,
            step_ms: STEP_MS,
            recent_ms: [0; INTERVALS],
            known: 0,
            late: 0,
        }
    }
}

impl Cadence {
    /// Records a sample's time.
    pub(crate) fn arrive(&mut self, at_ms: i64) -> Arrival {
        let Some(last_ms) = self.last_ms else {
            self.last_ms = Some(at_ms);
            return Arrival::AfterGap;
        };
        let interval_ms = at_ms.saturating_sub(last_ms);
        if interval_ms <= 0 {
            self.late = self.late.saturating_add(1);
            if self.late < LATE_MAX {
                return Arrival::Late;
            }
            self.late = 0;
            self.last_ms = Some(at_ms);
            return Arrival::AfterGap;
        }
        self.late = 0;
        self.last_ms = Some(at_ms);
        let gap = self.known >= KNOWN_MIN && interval_ms > GAP_STEPS * i64::from(self.step_ms);
        self.remember(u32::try_from(interval_ms).unwrap_or(u32::MAX));
        if gap {
            Arrival::AfterGap
        } else {
            Arrival::Next
        }
    }

    fn remember(&mut self, interval_ms: u32) {
        let known = usize::from(self.known);
        if known == INTERVALS {
            self.recent_ms.rotate_left(1);
            self.recent_ms[INTERVALS - 1] = interval_ms;
        } else {
            self.recent_ms[known] = interval_ms;
            self.known += 1;
        }
        if interval_ms != self.step_ms {
            let mut sorted = self.recent_ms;
            let sorted = &mut sorted[..usize::from(self.known)];
            sorted.sort_unstable();
            self.step_ms = sorted[sorted.len() / 2];
        }
    }

    /// The usual interval between samples in milliseconds; at least 1.
    pub(crate) fn step_ms(&self) -> u32 {
        self.step_ms.max(1)
    }

    /// Time of the newest sample, milliseconds since 1970.
    pub(crate) fn last_ms(&self) -> Option<i64> {
        self.last_ms
    }

    /// Whether the decoded state is valid.
    pub(crate) fn is_valid(&self) -> bool {
        usize::from(self.known) <= INTERVALS && self.late < LATE_MAX
    }
}
