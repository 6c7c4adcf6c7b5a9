//! The last hours of a workload's metrics, for charts.

use super::rows::Row;
use super::{WATCHED, is_alarm};
use crate::metrics::{Band, Verdict, Watch};
use regraft_model::measure::Metric;
use regraft_model::time::Timestamp;
use std::collections::VecDeque;

/// Each step keeps its highest and its lowest value.
const STEP_MS: i64 = 300_000;
/// Steps that are kept: twelve hours.
const STEPS_MAX: usize = 144;
/// Future steps that show the expected range: two hours.
const STEPS_AHEAD: i64 = 24;

/// The samples of the last hours.
#[derive(Clone, Debug)]
pub(super) struct Recent {
    metrics: [Metric; WATCHED.len()],
    steps: VecDeque<Step>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    /// Steps since 1970.
    pub(super) number: i64,
    /// The highest values; NaN if not measured.
    pub(super) values: [f32; WATCHED.len()],
    /// The lowest values.
    lowest: [f32; WATCHED.len()],
    is_strange: bool,
}

/// A metric at one moment of the last hours, or of the next ones.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// The moment.
    pub at: Timestamp,
    /// The highest value of its step; none if not measured, or in the future.
    pub value: Option<f64>,
    /// The lowest value of its step, so that a plot keeps a dip.
    pub lowest: Option<f64>,
    /// The normal range at that time; none while too little is known.
    pub usual: Option<Band>,
    /// Whether the workload had an alarm.
    pub is_strange: bool,
}

impl Step {
    pub(super) fn number_of(at: Timestamp) -> i64 {
        at.0.div_euclid(STEP_MS)
    }

    pub(super) fn time_of(number: i64) -> Timestamp {
        Timestamp(number.saturating_mul(STEP_MS))
    }
}

impl Recent {
    /// `metrics` has the order of their watch.
    pub(super) fn of(metrics: [Metric; WATCHED.len()]) -> Self {
        Self {
            metrics,
            steps: VecDeque::new(),
        }
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter()
    }

    pub(super) fn take(&mut self, at: Timestamp, row: &Row, verdict: &Verdict) {
        let number = Step::number_of(at);
        let values = self
            .metrics
            .map(|metric| row.number(metric).unwrap_or(f64::NAN) as f32);
        match self.steps.back_mut() {
            Some(last) if last.number == number => {
                for (known, value) in last.values.iter_mut().zip(values) {
                    *known = known.max(value);
                }
                for (known, value) in last.lowest.iter_mut().zip(values) {
                    *known = known.min(value);
                }
                last.is_strange |= is_alarm(verdict);
            }
            _ => {
                if self.steps.len() == STEPS_MAX {
                    self.steps.pop_front();
                }
                self.steps.push_back(Step {
                    number,
                    values,
                    lowest: values,
                    is_strange: is_alarm(verdict),
                });
            }
        }
    }

    /// Each metric over the last hours, and its expected range in the next ones.
    pub(super) fn course(&self, watch: &Watch) -> Vec<(Metric, Vec<Point>)> {
        let last = self.steps.back().map_or(0, |step| step.number);
        let of = |(index, metric): (usize, &Metric)| {
            let point = |number: i64, [value, lowest]: [f32; 2], is_strange| {
                let at = Step::time_of(number);
                Point {
                    at,
                    value: value.is_finite().then(|| f64::from(value)),
                    lowest: lowest.is_finite().then(|| f64::from(lowest)),
                    usual: watch.band(index, at),
                    is_strange,
                }
            };
            let known = self.steps.iter();
            let known = known.map(|step| {
                point(
                    step.number,
                    [step.values[index], step.lowest[index]],
                    step.is_strange,
                )
            });
            let ahead = (1..=STEPS_AHEAD).map(|step| point(last + step, [f32::NAN; 2], false));
            let points: Vec<Point> = known.chain(ahead).collect();
            (*metric, points)
        };
        let all = self.metrics.iter().enumerate().map(of);
        let is_measured = |points: &[Point]| points.iter().any(|point| point.value.is_some());
        all.filter(|(_, points)| is_measured(points)).collect()
    }
}
