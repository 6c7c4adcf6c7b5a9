//! The hourly highs of a workload over the last day: its latency baseline and its usual resource usage.
//!
//! Guarantees: the baseline excludes the newest hours, so a gradual fault does not raise its own baseline.

use super::load::REQUESTS_MIN;
use super::rows::Row;
use super::trail::median;
use regraft_model::measure::Metric;
use regraft_model::time::Timestamp;
use std::collections::VecDeque;

pub(super) const HOUR_MS: i64 = 3_600_000;
/// Hours from the oldest figure to the newest before there is a baseline.
const DAY_HOURS: i64 = 24;
/// The newest hours, which the baseline leaves out.
const RECENT_HOURS: i64 = 4;
/// Older hours are dropped.
const MAX_AGE_HOURS: i64 = 3 * DAY_HOURS;

/// The key figures of a workload. An unmeasured figure is NaN, so every comparison with it is false.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Figures {
    /// The 95th percentile of latency.
    pub latency_s: f32,
    /// Share of the requests that fail.
    pub errors: f32,
    /// Requests a second, all pods together.
    pub requests: f32,
    /// The same for each pod.
    pub requests_each: f32,
    /// CPU cores in use, all pods together.
    pub cpu: f32,
    /// The same for each pod.
    pub cpu_each: f32,
    /// Share of the time in which the pods are throttled.
    pub throttling: f32,
    /// Memory of the largest pod.
    pub memory_bytes: f32,
}

/// The resource usage of one pod over at least a day.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Usage {
    /// CPU cores: the median of the hourly highs.
    pub cpu: f64,
    /// The peak memory.
    pub memory_bytes: f64,
}

/// The last day of a workload.
#[derive(Clone, Debug, Default)]
pub(super) struct Day {
    hours: VecDeque<(i64, Figures)>,
    last: Option<Figures>,
    /// The highest figures before the newest hours; none before a day is known.
    baseline: Option<Figures>,
}

impl Figures {
    pub(super) fn of(row: &Row) -> Self {
        let value = |metric| row.number(metric).unwrap_or(f64::NAN) as f32;
        let (requests, cpu) = (value(Metric::Requests), value(Metric::Cpu));
        let pods = Some(value(Metric::Pods)).filter(|pods| *pods >= 1.0);
        let pods = pods.unwrap_or(f32::NAN);
        // With fewer requests, a percentile or an error rate is noise.
        let counted = |figure| {
            if f64::from(requests) >= REQUESTS_MIN {
                figure
            } else {
                f32::NAN
            }
        };
        Self {
            latency_s: counted(value(Metric::Latency)),
            errors: counted(value(Metric::Errors) / requests),
            requests,
            requests_each: requests / pods,
            cpu,
            cpu_each: cpu / pods,
            throttling: value(Metric::Throttling),
            memory_bytes: value(Metric::Memory),
        }
    }

    /// These figures, scaled up to a higher load on each pod.
    pub(super) fn at_load(self, requests_each: f32) -> Self {
        let ratio = Some(requests_each / self.requests_each).filter(|ratio| ratio.is_finite());
        let ratio = ratio.unwrap_or(1.0).max(1.0);
        Self {
            latency_s: ratio * self.latency_s,
            requests: ratio * self.requests,
            requests_each: ratio * self.requests_each,
            cpu: ratio * self.cpu,
            cpu_each: ratio * self.cpu_each,
            ..self
        }
    }

    fn combine(self, other: Self, choose: fn(f32, f32) -> f32) -> Self {
        Self {
            latency_s: choose(self.latency_s, other.latency_s),
            errors: choose(self.errors, other.errors),
            requests: choose(self.requests, other.requests),
            requests_each: choose(self.requests_each, other.requests_each),
            cpu: choose(self.cpu, other.cpu),
            cpu_each: choose(self.cpu_each, other.cpu_each),
            throttling: choose(self.throttling, other.throttling),
            memory_bytes: choose(self.memory_bytes, other.memory_bytes),
        }
    }
}

impl Day {
    pub(super) fn baseline(&self) -> Option<Figures> {
        self.baseline
    }

    /// Learns the figures that two values in a row have reached.
    pub(super) fn learn(&mut self, at: Timestamp, figures: Figures) {
        let Some(last) = self.last.replace(figures) else {
            return;
        };
        let (number, sustained) = (at.0.div_euclid(HOUR_MS), figures.combine(last, f32::min));
        if let Some((_, known)) = self.hours.back_mut().filter(|(last, _)| *last >= number) {
            *known = known.combine(sustained, f32::max);
            return;
        }
        self.hours
            .retain(|(hour, _)| number - hour <= MAX_AGE_HOURS);
        if self.hours.len() as i64 >= DAY_HOURS + RECENT_HOURS {
            self.hours.pop_front();
        }
        self.hours.push_back((number, sustained));
        let earlier = self
            .hours
            .iter()
            .filter(|(hour, _)| number - hour >= RECENT_HOURS);
        let highest = earlier
            .map(|(_, figures)| *figures)
            .reduce(|one, other| one.combine(other, f32::max));
        self.baseline = highest.filter(|_| self.is_complete());
    }

    pub(super) fn usage(&self) -> Option<Usage> {
        let of = |figure: fn(&Figures) -> f32| {
            let hours = self
                .hours
                .iter()
                .map(|(hour, figures)| (Timestamp(hour * HOUR_MS), f64::from(figure(figures))));
            let known: Vec<_> = hours.filter(|(_, value)| value.is_finite()).collect();
            (known.len() as i64 > DAY_HOURS).then_some(known)
        };
        let memory = of(|hour| hour.memory_bytes)?
            .into_iter()
            .map(|(_, bytes)| bytes);
        Some(Usage {
            cpu: median(&of(|hour| hour.cpu_each)?),
            memory_bytes: memory.reduce(f64::max)?,
        })
    }

    /// Whether a day has passed, and at least half of its hours are known.
    fn is_complete(&self) -> bool {
        let ends = self.hours.front().zip(self.hours.back());
        ends.is_some_and(|(first, last)| last.0 - first.0 >= DAY_HOURS)
            && self.hours.len() as i64 >= DAY_HOURS / 2
    }
}
