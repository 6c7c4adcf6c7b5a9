//! The usual values of one indicator: those of the last day, and harm that returns at the same time.

use super::indicator::Indicator;
use regraft_model::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

const HOUR_MS: i64 = 3_600_000;
/// Hours that are kept: a day, plus the current hour.
const HOURS: usize = 25;
/// The last hour: the current one may have only just begun.
const LAST_HOURS: usize = 2;

/// Harm returns in a slot of twenty minutes, give or take one.
const SLOT_MS: i64 = 1_200_000;
const DAY_SLOTS: i64 = 72;
/// Slots that are kept: two weeks and a day.
const SLOTS: i64 = 15 * DAY_SLOTS;
/// Harm recurs if two days of either list had it. Once is chance.
const DAYS_BACK: [&[i64]; 2] = [&[1, 2, 3, 4], &[7, 14]];

/// The normal values of the last hours that have any.
#[derive(Clone, Debug, Default)]
pub(super) struct Hours(VecDeque<Hour>);

#[derive(Clone, Copy, Debug)]
struct Hour {
    number: i64,
    mean: f64,
    weight: f64,
    worst: f64,
}

/// The highest harm in each slot of the last two weeks that had any.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in super::super) struct Recurring(BTreeMap<i64, f32>);

impl Hours {
    /// Learns a value with a weight above zero.
    pub(super) fn learn(&mut self, indicator: Indicator, at: Timestamp, value: f64, weight: f64) {
        let number = at.0.div_euclid(HOUR_MS);
        if let Some(hour) = self.0.back_mut().filter(|hour| hour.number >= number) {
            hour.weight += weight;
            hour.mean += (value - hour.mean) * weight / hour.weight;
            hour.worst = indicator.worse(hour.worst, value);
            return;
        }
        if self.0.len() == HOURS {
            self.0.pop_front();
        }
        self.0.push_back(Hour {
            number,
            mean: value,
            weight,
            worst: value,
        });
    }

    /// The lower median of the hourly means. A fault that creeps up for hours does not move it.
    pub(super) fn typical(&self) -> Option<f64> {
        let middle = self.0.len().checked_sub(1)? / 2;
        let mut means = [0.0; HOURS];
        for (mean, hour) in means.iter_mut().zip(&self.0) {
            *mean = hour.mean;
        }
        let (_, median, _) = means[..self.0.len()].select_nth_unstable_by(middle, f64::total_cmp);
        Some(*median)
    }

    /// The highest hourly mean. The current hour counts only until a whole one is known: the first may have only the minutes in
    /// which the traffic began.
    pub(super) fn peak(&self) -> Option<f64> {
        let earlier = self.0.iter().take(self.0.len().saturating_sub(1).max(2));
        earlier.map(|hour| hour.mean).reduce(f64::max)
    }

    /// The lower mean of the last two hours.
    pub(super) fn lately(&self) -> Option<f64> {
        self.last().map(|hour| hour.mean).reduce(f64::min)
    }

    /// The worst value of the last two hours.
    pub(super) fn worst(&self, indicator: Indicator) -> Option<f64> {
        let values = self.last().map(|hour| hour.worst);
        values.reduce(|one, other| indicator.worse(one, other))
    }

    /// The sum of all weights.
    pub(super) fn weight(&self) -> f64 {
        self.0.iter().map(|hour| hour.weight).sum()
    }

    fn last(&self) -> impl Iterator<Item = &Hour> {
        self.0.iter().rev().take(LAST_HOURS)
    }
}

impl Recurring {
    pub(super) fn record(&mut self, at: Timestamp, harm: f64) {
        let now = slot(at);
        let highest = self.0.entry(now).or_default();
        *highest = highest.max(harm as f32);
        self.0
            .retain(|slot, _| slot.abs_diff(now) <= SLOTS.unsigned_abs());
    }

    /// The harm that two earlier days had at this time; 0 if there was none.
    pub(super) fn expects(&self, at: Timestamp) -> f64 {
        let of_day = |back: &i64| {
            let then = slot(at) - back * DAY_SLOTS;
            let around = self.0.range(then - 1..=then + 1);
            around.map(|(_, harm)| *harm).fold(0.0, f32::max)
        };
        let second_highest = |days: &[i64]| {
            let top_two = |[first, second]: [f32; 2], harm: f32| {
                [first.max(harm), second.max(first.min(harm))]
            };
            days.iter().map(of_day).fold([0.0; 2], top_two)[1]
        };
        f64::from(
            DAYS_BACK
                .into_iter()
                .map(second_highest)
                .fold(0.0, f32::max),
        )
    }

    /// The earlier slots of the last day that had harm.
    pub(super) fn count_in_day(&self, at: Timestamp) -> usize {
        // The same time yesterday is a daily matter.
        self.0.range(slot(at) - DAY_SLOTS + 2..slot(at)).count()
    }
}

fn slot(at: Timestamp) -> i64 {
    at.0.div_euclid(SLOT_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_current_hour_counts_for_the_peak_until_a_whole_one_is_known() {
        let mut hours = Hours::default();
        let mut peak_after = |minute: i64, requests| {
            let at = Timestamp(minute * 60_000);
            hours.learn(Indicator::LostTraffic, at, requests, 1.0);
            hours.peak()
        };
        assert_eq!(peak_after(59, 0.5), Some(0.5));
        assert_eq!(peak_after(61, 2.0), Some(2.0));
        assert_eq!(peak_after(121, 9.0), Some(2.0));
    }
}
