//! Detects latency far above that of the previous day.

use super::day::Figures;
use super::load::REQUESTS_MIN;
use super::trail::Trail;
use regraft_model::time::{Seconds, Timestamp};

/// A smaller increase does not matter, whatever its ratio.
const LATENCY_INCREASE_MIN_S: f32 = 0.05;
/// Slowness lasts down to this part of its threshold.
const HYSTERESIS: f32 = 0.9;
/// Slowness that lasts longer becomes the baseline: the team has accepted it.
const NORMAL_AFTER: Seconds = Seconds(24 * 3600);
/// Fewest values of a latency that creeps up. A step shows in three, because rates span that many.
const CREEP_SAMPLES_MIN: usize = 12;
/// A workload fails from this share of its requests on, and from this multiple of the baseline.
const ERRORS_MIN: f32 = 0.05;
const ERRORS_RATIO: f32 = 4.0;

/// Latency far above the baseline.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Slowness {
    /// The first slow value.
    pub since: Timestamp,
    /// The newest one.
    pub at: Timestamp,
    /// The figures then.
    pub now: Figures,
    /// The highest figures of the day before, scaled up to a load that pods have carried on earlier days.
    pub baseline: Figures,
    /// The latency threshold.
    pub slow_from_s: f64,
    /// Whether the latency crept up, as opposed to a step.
    pub creeps: bool,
    /// Whether latency has been high ever since the newest pods warmed up.
    pub came_with_rollout: bool,
}

/// The latency and the failures of a workload.
#[derive(Clone, Debug, Default)]
pub(super) struct LatencyTracker {
    latency: Trail,
    pub(super) slowness: Option<Slowness>,
    /// When the latency was last known, or known not to matter.
    pub(super) judged_at: Option<Timestamp>,
    pub(super) failing_since: Option<Timestamp>,
}

impl LatencyTracker {
    /// Whether this moment must stay out of the baselines.
    pub(super) fn freezes_baselines(&self, at: Timestamp) -> bool {
        self.slowness
            .is_some_and(|slowness| at <= slowness.since.plus(NORMAL_AFTER))
    }

    /// `threshold` is a multiple of the baseline.
    pub(super) fn judge(
        &mut self,
        at: Timestamp,
        now: Figures,
        baseline: Option<Figures>,
        threshold: f64,
    ) {
        let is_failing =
            baseline.is_some_and(|usual| now.errors >= ERRORS_MIN.max(ERRORS_RATIO * usual.errors));
        self.failing_since = is_failing.then(|| self.failing_since.unwrap_or(at));
        if now.latency_s.is_nan() {
            // Without requests, latency does not matter. With requests but no latency metric, it is unknown.
            if f64::from(now.requests) < REQUESTS_MIN {
                (self.slowness, self.judged_at) = (None, Some(at));
            }
            return;
        }
        self.latency.push(at, f64::from(now.latency_s));
        let known = self.slowness.take();
        let Some(baseline) = baseline.filter(|usual| usual.latency_s > 0.0) else {
            return;
        };
        self.judged_at = Some(at);
        let slow_from = (threshold as f32 * baseline.latency_s)
            .max(baseline.latency_s + LATENCY_INCREASE_MIN_S);
        if now.latency_s < slow_from * known.map_or(1.0, |_| HYSTERESIS) {
            return;
        }
        let gain = f64::from(now.latency_s - baseline.latency_s) / 3.0;
        self.slowness = Some(Slowness {
            since: known.map_or(at, |slowness| slowness.since),
            at,
            now,
            baseline,
            slow_from_s: f64::from(slow_from),
            came_with_rollout: false,
            creeps: known.is_some_and(|slowness| slowness.creeps)
                || self.latency.rise(CREEP_SAMPLES_MIN, gain).is_some(),
        });
    }
}
