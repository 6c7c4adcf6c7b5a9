//! The metrics of the ailing application.

use super::manifests::{
    API, API_CPU, API_MEMORY, API_REPLICAS, BATCH, BATCH_BYTES, CLAIM, CLAIM_SIZE, WARD,
};
use super::{Ailment, Ailments, Kind};
use crate::kube::{Cluster, key};
use regraft_model::measure::{Gauge, Metric, Sample};
use regraft_model::{Object, Timestamp};

/// The latency on a good day, in seconds.
const LATENCY_S: f64 = 0.1;
/// The share of its limit that a leak gains in a second.
const LEAK_PER_S: f64 = 0.005;

/// How the pods of the API run.
#[derive(Clone, Copy, Debug)]
struct Vitals {
    /// Requests and CPU, as multiples of a good day's.
    requests: f64,
    cpu: f64,
    latency_s: f64,
    throttling: f64,
    memory_share: f64,
}

const WELL: Vitals = Vitals {
    requests: 1.0,
    cpu: 1.0,
    latency_s: LATENCY_S,
    throttling: 0.01,
    memory_share: 0.3,
};

impl Ailments {
    /// The metrics that a workload has besides those of all others.
    pub(crate) fn metrics_of(&self, workload: &str) -> &'static [Metric] {
        match workload {
            API => &[Metric::Latency, Metric::Throttling],
            BATCH if self.has(Kind::Unbounded) => &[Metric::Memory],
            _ => &[],
        }
    }

    /// A value of a workload at a moment, given the value of a workload without ailments.
    pub(crate) fn value(
        &self,
        cluster: &Cluster,
        workload: &str,
        metric: Metric,
        at: i64,
        usual: f64,
    ) -> f64 {
        let worst = |of: fn(Vitals) -> f64| {
            let pods = cluster.pods_of(WARD, API);
            pods.map(|it| of(self.vitals(cluster, it, at)))
                .fold(of(WELL), f64::max)
        };
        match (workload, metric) {
            (BATCH, Metric::Memory) => BATCH_BYTES,
            (API, Metric::Requests) => usual * worst(|it| it.requests),
            (API, Metric::Cpu) => usual * worst(|it| it.cpu),
            (API, Metric::Latency) => worst(|it| it.latency_s),
            (API, Metric::Throttling) => worst(|it| it.throttling),
            (API, Metric::MemoryShare) => worst(|it| it.memory_share),
            _ => usual,
        }
    }

    /// The gauges of the API's pods.
    pub(crate) fn close_look(&self, cluster: &Cluster, now: i64) -> Vec<Sample> {
        let of_pod = |pod: &Object| {
            let name = pod.name();
            let vitals = self.vitals(cluster, pod, now);
            [
                sample(name, "", Gauge::Latency, vitals.latency_s),
                sample(name, "main", Gauge::Throttling, vitals.throttling),
                sample(name, "main", Gauge::MemoryShare, vitals.memory_share),
            ]
        };
        cluster.pods_of(WARD, API).flat_map(of_pod).collect()
    }

    /// The gauge of the volume.
    pub(crate) fn survey(&self, cluster: &Cluster, now: i64) -> Vec<Sample> {
        let claim = cluster
            .objects
            .get(&key("", "PersistentVolumeClaim", WARD, CLAIM));
        let is_small =
            claim.is_some_and(|it| it.text("/spec/resources/requests/storage") == CLAIM_SIZE);
        let used = self.at(cluster.number, now).find_map(|it| match it.kind {
            Kind::VolumeFull if is_small => Some(0.98),
            Kind::Roomy => Some(0.02),
            _ => None,
        });
        vec![sample(CLAIM, "", Gauge::VolumeUsed, used.unwrap_or(0.5))]
    }

    fn vitals(&self, cluster: &Cluster, pod: &Object, at: i64) -> Vitals {
        let mut ailing = self.at(cluster.number, at);
        ailing
            .find_map(|it| vitals(it, cluster, pod, at))
            .unwrap_or(WELL)
    }
}

/// None if the ailment leaves the pod alone, or is cured.
fn vitals(ailment: &Ailment, cluster: &Cluster, pod: &Object, at: i64) -> Option<Vitals> {
    let limit = |name: &str| pod.text(&format!("/spec/containers/0/resources/limits/{name}"));
    let created = Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp"));
    let is_old = created < Some(Timestamp(ailment.from));
    let slow = |times: f64| Vitals {
        latency_s: times * LATENCY_S,
        ..WELL
    };
    Some(match ailment.kind {
        Kind::Busy => {
            let has_more = cluster.pods_of(WARD, API).count() > API_REPLICAS as usize;
            Vitals {
                requests: 1.5,
                cpu: 1.5,
                ..slow(if has_more { 1.0 } else { 3.0 })
            }
        }
        Kind::Wedged if is_old || ailment.persists => Vitals {
            cpu: 2.0,
            ..slow(12.0)
        },
        Kind::Throttled if limit("cpu") == API_CPU => Vitals {
            throttling: 0.6,
            ..slow(3.0)
        },
        Kind::HeldBack => Vitals {
            throttling: 0.6,
            ..WELL
        },
        Kind::Leak if ailment.victim.as_deref() == Some(pod.name()) => {
            let seconds = f64::from(i32::try_from((at - ailment.from) / 1000).ok()?);
            Vitals {
                memory_share: (0.5 + LEAK_PER_S * seconds).min(0.99),
                ..WELL
            }
        }
        Kind::Tight | Kind::Fragile if limit("memory") == API_MEMORY => Vitals {
            memory_share: 0.96,
            ..WELL
        },
        _ => return None,
    })
}

fn sample(name: &str, container: &str, gauge: Gauge, value: f64) -> Sample {
    Sample {
        namespace: WARD.to_owned(),
        name: name.to_owned(),
        container: container.to_owned(),
        gauge,
        value,
    }
}
