//! The days before an incident, as its Prometheus remembers them. They are made up, to match what the real pods do at first.

use std::time::Duration;

use regraft_testbed::Past;

/// Requests a second that each pod usually gets.
pub(crate) const USUAL_RATE: f64 = 3.5;
/// regraft needs two whole earlier days.
const LENGTH: Duration = Duration::from_secs(3 * 24 * 3600);
/// regraft takes rates of the past over five minutes.
const STEP: Duration = Duration::from_secs(100);
/// As the shop has them. Its answers usually take 0.3 s.
const BUCKETS: [&str; 7] = ["0.25", "0.5", "1", "2", "4", "8", "+Inf"];
/// What probes and scrapes cost.
const IDLE_CORES: f64 = 0.004;
/// Periods of the CPU scheduler in which a pod runs, each second, and the share of them in which a limit holds it back.
const PERIODS: f64 = 6.0;
const THROTTLED: f64 = 0.03;
/// Values move by this share of themselves.
const NOISE: f64 = 0.03;
const MIB: f64 = 1024.0 * 1024.0;

/// What each pod of `web` did.
#[derive(Clone, Copy, Debug)]
pub(crate) struct History {
    /// Processor time of a request.
    pub(crate) cpu_ms: f64,
    /// What it held in the end.
    pub(crate) memory_mib: f64,
    /// By how much that grew each hour.
    pub(crate) leak_mib: f64,
    pub(crate) limit_mib: f64,
}

impl History {
    /// A server that holds 16 of its 64 MiB.
    pub(crate) const CALM: Self = Self {
        cpu_ms: 1.0,
        memory_mib: 16.0,
        leak_mib: 0.0,
        limit_mib: 64.0,
    };

    /// With the names of the pods that run now: other names would mean a rollout.
    pub(crate) fn of<'a>(self, namespace: &str, pods: impl Iterator<Item = &'a str>) -> Past {
        pods.fold(Past::of(LENGTH, STEP), |past, pod| {
            let pod = format!("namespace=\"{namespace}\",pod=\"{pod}\"");
            self.with_container(with_requests(past, &pod), &pod)
        })
    }

    fn with_container(self, past: Past, pod: &str) -> Past {
        let series = |name: &str| format!("container_{name}{{{pod},container=\"web\"}}");
        let end_s = past.end_s();
        let memory = |at_s: i64| {
            let hours = (end_s - at_s) as f64 / 3600.0;
            (self.memory_mib - self.leak_mib * hours + noise(at_s) - 1.0) * MIB
        };
        let cores = |at_s| IDLE_CORES + USUAL_RATE * noise(at_s) * self.cpu_ms / 1000.0;
        past.counter(&series("cpu_usage_seconds_total"), cores)
            .counter(&series("cpu_cfs_periods_total"), |_| PERIODS)
            .counter(&series("cpu_cfs_throttled_periods_total"), |at_s| {
                PERIODS * THROTTLED * noise(at_s)
            })
            .gauge(&series("memory_working_set_bytes"), memory)
            .gauge(&series("memory_rss"), memory)
            .gauge(&series("spec_memory_limit_bytes"), |_| self.limit_mib * MIB)
    }
}

fn with_requests(past: Past, pod: &str) -> Past {
    let rate = |at_s| USUAL_RATE * noise(at_s);
    let past = past
        .counter(&format!("http_requests_total{{{pod},code=\"200\"}}"), rate)
        .counter(
            &format!("http_requests_total{{{pod},code=\"500\"}}"),
            |_| 0.0,
        );
    BUCKETS.iter().fold(past, |past, bound| {
        let series = format!("http_request_duration_seconds_bucket{{{pod},le=\"{bound}\"}}");
        let share = if *bound == BUCKETS[0] { 0.0 } else { 1.0 };
        past.counter(&series, |at_s| share * rate(at_s))
    })
}

/// A factor near 1 that repeats with no period of a day.
fn noise(at_s: i64) -> f64 {
    1.0 + NOISE * (at_s as f64 / 211.0).sin()
}
