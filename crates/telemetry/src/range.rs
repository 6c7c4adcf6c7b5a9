//! Which moments are asked for.

use regraft_model::{Seconds, Timestamp};

/// Most steps of one request; Prometheus refuses more.
pub(crate) const MAX_STEPS: i64 = 11_000;

/// Moments from `start` to `end`, both included, one every `step`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// The first moment, moved back to a multiple of the step.
    pub start: Timestamp,
    /// The last moment, moved back to a multiple of the step.
    pub end: Timestamp,
    /// Time between two moments.
    pub step: Seconds,
    /// Time before each moment over which rates are taken: at least three times the time between two scrapes, so that one
    /// lost scrape leaves no gap.
    pub window: Seconds,
}

impl Range {
    /// One moment, for a query without rates.
    pub(crate) fn at(at: Timestamp) -> Self {
        Self {
            start: at,
            end: at,
            step: Seconds(1),
            window: Seconds(1),
        }
    }

    /// The same moments for whoever asks within one step: values of two reads fit together, and services find them in
    /// their caches.
    pub(crate) fn aligned(self) -> Self {
        let step = Seconds(self.step.0.max(1));
        let back = |time: Timestamp| Timestamp(time.0 - time.0.rem_euclid(step.as_millis()));
        Self {
            start: back(self.start),
            end: back(self.end),
            step,
            window: Seconds(self.window.0.max(1)),
        }
    }

    /// How many moments an aligned range has.
    pub(crate) fn steps(&self) -> i64 {
        match self.end < self.start {
            true => 0,
            false => self.end.millis_since(self.start) / self.step.as_millis() + 1,
        }
    }

    /// The first moments of an aligned range.
    pub(crate) fn first(&self, steps: i64) -> Self {
        let last = self.start.0 + (steps - 1).max(0) * self.step.as_millis();
        Self {
            end: Timestamp(last.min(self.end.0)),
            ..*self
        }
    }

    /// The moments after another range that it begins with.
    pub(crate) fn after(&self, first: &Self) -> Self {
        Self {
            start: first.end.plus(self.step),
            ..*self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_hold_each_moment_once() {
        let mut rest = Range {
            start: Timestamp(61_500),
            end: Timestamp(659_000),
            step: Seconds(60),
            window: Seconds(0),
        }
        .aligned();
        assert_eq!(
            (rest.start.0, rest.end.0, rest.steps()),
            (60_000, 600_000, 10)
        );
        let mut parts = Vec::new();
        while rest.steps() > 0 {
            let part = rest.first(4);
            parts.push((part.start.0 / 60_000, part.end.0 / 60_000));
            rest = rest.after(&part);
        }
        assert_eq!(parts, [(1, 4), (5, 8), (9, 10)]);
    }
}
