//! The single samples around a workload's recent faults. An incident is over within two steps of [`super::recent`].

use super::rows::Row;
use super::{Point, WATCHED};
use crate::metrics::Watch;
use regraft_model::measure::Metric;
use regraft_model::{Seconds, Timestamp};
use std::collections::VecDeque;

/// Samples that stay before and after a fault.
const MARGIN: usize = 15;
/// Most samples of a workload, 40 bytes each, and their greatest age.
const MAX_SAMPLES: usize = 240;
const MAX_AGE: Seconds = Seconds(12 * 3600);

#[derive(Clone, Debug, Default)]
pub(super) struct CloseUp {
    /// With whether each had an alarm.
    samples: VecDeque<(Timestamp, [f32; WATCHED.len()], bool)>,
    /// The next samples that belong to the last fault.
    owed: usize,
    /// The newest samples that belong to no fault.
    spare: usize,
}

impl CloseUp {
    pub(super) fn note_fault(&mut self) {
        (self.owed, self.spare) = (MARGIN + 1, 0);
    }

    pub(super) fn take(&mut self, at: Timestamp, row: &Row, is_strange: bool) {
        if self.owed > 0 {
            self.owed -= 1;
        } else if self.spare < MARGIN {
            self.spare += 1;
        } else {
            self.samples.remove(self.samples.len() - MARGIN);
        }
        let values = WATCHED.map(|metric| row.number(metric).unwrap_or(f64::NAN) as f32);
        self.samples.push_back((at, values, is_strange));
        let old = self
            .samples
            .partition_point(|(then, ..)| then.plus(MAX_AGE) < at);
        self.samples
            .drain(..old.max(self.samples.len().saturating_sub(MAX_SAMPLES)));
        self.spare = self.spare.min(self.samples.len());
    }

    pub(super) fn points(&self, watch: &Watch) -> Vec<(Metric, Vec<Point>)> {
        let of = |(index, metric): (usize, Metric)| {
            let points = self.samples.iter().map(|&(at, values, is_strange)| {
                let value = Some(f64::from(values[index])).filter(|value| value.is_finite());
                Point {
                    at,
                    value,
                    lowest: value,
                    usual: watch.band(index, at),
                    is_strange,
                }
            });
            (metric, points.collect())
        };
        WATCHED.into_iter().enumerate().map(of).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::rows::Pods;

    #[test]
    fn only_the_newest_samples_and_those_around_a_fault_stay() {
        let mut close_up = CloseUp::default();
        for minute in 0..200 {
            if (50..55).contains(&minute) {
                close_up.note_fault();
            }
            close_up.take(Timestamp(minute * 60_000), &Pods::default().all(), false);
        }
        let minutes = Vec::from_iter(close_up.samples.iter().map(|(at, ..)| at.0 / 60_000));
        assert_eq!(minutes, Vec::from_iter((35..70).chain(185..200)));
    }
}
