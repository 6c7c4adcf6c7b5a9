//! Anomalies that recur at the same time on most days, such as a backup job. They must not page somebody every night.

use super::period::{DAY_MS, bucket};
use serde::{Deserialize, Serialize};

/// Twenty minutes each.
const SLOTS: usize = 72;
/// Days before today that are remembered.
const DAYS: usize = 4;
/// An anomaly recurs if this many of those days had it. Once is chance.
const RECURRING_DAYS_MIN: usize = 2;
/// Surprises are kept in quarters.
const STEPS: f64 = 4.0;

/// The highest surprise of each slot of the last days.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Recurrence {
    /// Days since 1970.
    today: i64,
    /// A row for today and each day before, in a ring.
    highest: Box<[u8]>,
}

impl Default for Recurrence {
    fn default() -> Self {
        Self {
            today: i64::MIN,
            highest: vec![0; (DAYS + 1) * SLOTS].into_boxed_slice(),
        }
    }
}

impl Recurrence {
    /// The highest surprise of the last days at this time of day, give or take a slot. None unless it exceeded `limit` on
    /// several days. Infinite if the stored value is saturated.
    pub(super) fn expects(&self, at_ms: i64, limit: f64) -> Option<f64> {
        let slot = bucket(at_ms, DAY_MS, SLOTS);
        let around = [slot + SLOTS - 1, slot, slot + 1].map(|slot| slot % SLOTS);
        let day = at_ms.div_euclid(DAY_MS);
        let mut before = [0; DAYS];
        for (back, highest) in (1..).zip(&mut before) {
            let of_day = day.saturating_sub(back);
            // Days outside the ring have no row.
            if of_day <= self.today && self.today.saturating_sub(of_day) <= DAYS as i64 {
                let row = row(of_day);
                *highest = around
                    .map(|slot| self.highest[row + slot])
                    .into_iter()
                    .max()
                    .unwrap_or(0);
            }
        }
        before.sort_unstable();
        let surprise = |quarters: u8| match quarters {
            u8::MAX => f64::INFINITY,
            quarters => f64::from(quarters) / STEPS,
        };
        let recurs = surprise(before[DAYS - RECURRING_DAYS_MIN]) > limit;
        recurs.then(|| surprise(before[DAYS - 1]))
    }

    /// Records a surprise. Starts over if the clock was set back to an earlier day.
    pub(super) fn learn(&mut self, at_ms: i64, surprise: f64) {
        let day = at_ms.div_euclid(DAY_MS);
        let passed = if day < self.today {
            DAYS as i64 + 1
        } else {
            day.saturating_sub(self.today).min(DAYS as i64 + 1)
        };
        for back in 0..passed {
            let row = row(day.saturating_sub(back));
            self.highest[row..row + SLOTS].fill(0);
        }
        self.today = day;
        let highest = &mut self.highest[row(day) + bucket(at_ms, DAY_MS, SLOTS)];
        let quarters = (surprise * STEPS).clamp(0.0, f64::from(u8::MAX)) as u8;
        *highest = quarters.max(*highest);
    }

    pub(super) fn is_valid(&self) -> bool {
        self.highest.len() == (DAYS + 1) * SLOTS
    }

    /// Bytes on the heap.
    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.highest)
    }
}

/// Where the row of a day begins.
fn row(day: i64) -> usize {
    let row = day.rem_euclid(DAYS as i64 + 1);
    usize::try_from(row).unwrap_or_default() * SLOTS
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// A surprise at each of these hours since 1970, and what recurs at another.
    #[track_caller]
    fn check(surprises: &[(i64, f64)], asked: i64, expected: Option<f64>) {
        let mut recurrence = Recurrence::default();
        for (hour, surprise) in surprises {
            recurrence.learn(hour * HOUR_MS, *surprise);
        }
        assert_eq!(recurrence.expects(asked * HOUR_MS, 7.5), expected);
    }

    #[test]
    fn what_was_once_does_not_recur() {
        check(&[(3, 9.0)], 24 + 3, None);
    }

    #[test]
    fn what_was_on_two_days_recurs_as_the_greater_of_them() {
        check(&[(3, 9.0), (27, 8.0)], 48 + 3, Some(9.0));
    }

    #[test]
    fn another_hour_is_another_matter() {
        check(&[(3, 9.0), (27, 8.0)], 48 + 4, None);
    }

    #[test]
    fn days_are_forgotten() {
        check(&[(3, 9.0), (27, 8.0)], 24 * 6 + 3, None);
        check(&[(3, 9.0), (27, 8.0), (24 * 400, 1.0)], 24 * 400 + 3, None);
    }

    #[test]
    fn a_clock_that_was_wrong_for_a_while_costs_what_was_known_and_no_more() {
        check(&[(24 * 400, 9.0), (3, 9.0), (27, 8.0)], 48 + 3, Some(9.0));
        check(
            &[(24 * 4 + 3, 9.0), (24 * 3 + 3, 9.0), (3, 1.0)],
            24 + 3,
            None,
        );
    }

    #[test]
    fn today_says_nothing_of_itself() {
        check(&[(3, 9.0), (27, 8.0)], 24 + 3, None);
    }

    #[test]
    fn beyond_what_is_kept_everything_recurs() {
        check(&[(3, 900.0), (27, 900.0)], 48 + 3, Some(f64::INFINITY));
    }
}
