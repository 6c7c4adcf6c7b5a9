//! Samples the individual pods of a suspect workload. These samples are more frequent, and update no baseline.

use super::memory_pressure::{GAIN_MIN, GROWTH_SAMPLES_MIN, RESTART_DROP};
use super::trail::{Rise, Trail};
use regraft_model::measure::{Gauge, Sample};
use regraft_model::time::Timestamp;
use std::collections::BTreeMap;

/// A workload with more pods than this is not sampled: a subset would mislead.
const MAX_PODS: usize = 256;

/// The newest per-pod samples of a workload.
#[derive(Clone, Debug, Default)]
pub struct CloseLook {
    /// When it was taken.
    pub at: Timestamp,
    /// The pods, by name.
    pub pods: BTreeMap<String, PodLook>,
}

/// The newest samples of one pod.
#[derive(Clone, Debug, Default)]
pub struct PodLook {
    /// The 95th percentile of its latency.
    pub latency_s: Option<f64>,
    /// Its fullest container, with the share of its memory limit.
    pub fullest: Option<(String, f64)>,
    /// Its most throttled container, with the share of the time.
    pub throttled: Option<(String, f64)>,
    /// The growth of its memory.
    pub growth: Option<Rise>,
    shares: Trail,
}

impl PodLook {
    /// Whether its memory was followed for long enough to show growth.
    #[must_use]
    pub fn is_followed(&self) -> bool {
        self.shares.spread(2 * GROWTH_SAMPLES_MIN).is_some()
    }
}

impl CloseLook {
    pub(super) fn take(&mut self, at: Timestamp, samples: &[&Sample]) {
        let mut known = std::mem::take(&mut self.pods);
        self.at = at;
        for sample in samples {
            let pod = self.pods.entry(sample.name.clone()).or_default();
            let highest = match sample.gauge {
                Gauge::Latency => {
                    // The first source takes precedence.
                    pod.latency_s.get_or_insert(sample.value);
                    continue;
                }
                Gauge::MemoryShare => &mut pod.fullest,
                Gauge::Throttling => &mut pod.throttled,
                Gauge::VolumeUsed | Gauge::VolumeExpected | Gauge::ClockOffset => continue,
            };
            if highest
                .as_ref()
                .is_none_or(|(_, value)| *value < sample.value)
            {
                *highest = Some((sample.container.clone(), sample.value));
            }
        }
        if self.pods.len() > MAX_PODS {
            self.pods.clear();
        }
        for (name, pod) in &mut self.pods {
            let Some((_, share)) = pod.fullest else {
                continue;
            };
            let has_fallen = |trail: &Trail| {
                trail
                    .points()
                    .next_back()
                    .is_some_and(|(_, last)| share < last - RESTART_DROP)
            };
            let earlier = known.remove(name).map(|pod| pod.shares);
            pod.shares = earlier
                .filter(|trail| !has_fallen(trail))
                .unwrap_or_default();
            pod.shares.push(at, share);
            pod.growth = pod.shares.rise(2 * GROWTH_SAMPLES_MIN, GAIN_MIN);
        }
    }
}
