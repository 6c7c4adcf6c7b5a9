//! Tells the requests of users from probes and scrapes, which show nothing about a release.
//!
//! A source of metrics says who may have sent a request ([`Requester`]). The pods' specs say how many of those requests the
//! kubelet has sent ([`ProbeRates`]).

use crate::measure::Metric;
use crate::{Object, Seconds};
use serde_json::Value;

/// The last segments of the usual paths of probes and scrapes.
pub const PROBE_SEGMENTS: [&str; 16] = [
    "health",
    "healthz",
    "healthy",
    "healthcheck",
    "health-check",
    "health_check",
    "live",
    "livez",
    "liveness",
    "ready",
    "readyz",
    "readiness",
    "started",
    "ping",
    "metrics",
    "prometheus",
];
/// Spring Boot serves no user below this segment.
pub const ACTUATOR: &str = "actuator";
/// The package of gRPC's health service.
pub const GRPC_HEALTH: &str = "grpc.health.v1";

/// The `periodSeconds` of a probe that sets none.
const DEFAULT_PERIOD_S: u64 = 10;
/// The probes that repeat. A startup probe succeeds only once.
const REPEATED_PROBES: [&str; 2] = ["livenessProbe", "readinessProbe"];
/// No store shows the scrapes of its other replica. So regraft assumes two scrapers, each four times an interval.
const SCRAPERS: u64 = 2;
const SCRAPES_AN_INTERVAL: u64 = 4;
const HOUR_S: u64 = 3600;

/// Who may have sent the requests of a series.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Requester {
    /// A proxy in front of the pods has counted them, and neither the kubelet nor a scraper passes it.
    #[default]
    User,
    /// A sidecar has counted them. Scrapes pass it, and the kubelet's probes do not.
    UserOrScraper,
    /// Their path is no usual one for a probe, although a pod may choose it for its own.
    UserOrProbe,
    /// The program has counted them without their path.
    Anyone,
    /// Their path is that of a probe or a scrape.
    Probe,
}

impl Requester {
    /// The sender by the labels that may hold a path, with spaces between them.
    #[must_use]
    pub fn of_path(labels: &str) -> Self {
        let labels = labels.to_ascii_lowercase();
        let mut words = labels.split([' ', '?']);
        if labels.contains(GRPC_HEALTH) || words.clone().any(is_probe_path) {
            Self::Probe
        } else if words.any(is_specific_path) {
            Self::UserOrProbe
        } else {
            Self::Anyone
        }
    }

    /// The metric for its part of the requests that did not fail. Users get the rest.
    #[must_use]
    pub const fn metric(self) -> Option<Metric> {
        match self {
            Self::User => None,
            Self::UserOrScraper => Some(Metric::SidecarRequests),
            Self::UserOrProbe => Some(Metric::RequestsWithPath),
            Self::Anyone => Some(Metric::RequestsWithoutPath),
            Self::Probe => Some(Metric::ProbeRequests),
        }
    }
}

/// A route's template may follow the segment, as in `/health/**`.
fn is_probe_path(path: &str) -> bool {
    let mut segments = path.split('/').skip(1).peekable();
    while let Some(segment) = segments.next() {
        let is_last = segments
            .peek()
            .is_none_or(|next| next.is_empty() || next.starts_with(['{', ':', '*']));
        if segment == ACTUATOR || (is_last && PROBE_SEGMENTS.contains(&segment)) {
            return true;
        }
    }
    false
}

/// A route such as `/` or `/**` may catch the probes too.
fn is_specific_path(path: &str) -> bool {
    path.strip_prefix('/')
        .is_some_and(|rest| rest.starts_with(|letter: char| letter.is_ascii_alphanumeric()))
}

/// The requests that all pods of a workload get without any user.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProbeRates {
    /// Probes that a label would show as [`Requester::Probe`].
    pub usual_per_hour: u64,
    /// Probes of other paths.
    pub other_per_hour: u64,
    /// Scrapes, at most.
    pub scrapes_per_hour: u64,
}

impl ProbeRates {
    /// Those of a workload with so many pods, in a cluster with this metric interval.
    #[must_use]
    pub fn new(workload: &Object, pods: u64, interval: Seconds) -> Self {
        let per_hour = |period_s: u64| pods * HOUR_S / period_s.max(1);
        let mut rates = Self {
            scrapes_per_hour: SCRAPERS * per_hour(interval.0 / SCRAPES_AN_INTERVAL),
            ..Self::default()
        };
        let containers = workload.pod_list("containers");
        if containers.is_empty() {
            // An operator writes the pods' specs, and regraft does not keep their probes.
            rates.usual_per_hour = REPEATED_PROBES.len() as u64 * per_hour(DEFAULT_PERIOD_S);
        }
        for container in containers.iter().chain(workload.pod_list("initContainers")) {
            for probe in REPEATED_PROBES.map(|name| &container[name]) {
                let count = per_hour(probe["periodSeconds"].as_u64().unwrap_or(DEFAULT_PERIOD_S));
                match has_usual_path(probe) {
                    Some(true) => rates.usual_per_hour += count,
                    Some(false) => rates.other_per_hour += count,
                    None => {}
                }
            }
        }
        rates
    }

    /// Whether the kubelet sends any request.
    #[must_use]
    pub fn has_probes(&self) -> bool {
        self.usual_per_hour + self.other_per_hour > 0
    }
}

/// Whether a label would show a probe as one; none if the probe sends no request.
fn has_usual_path(probe: &Value) -> Option<bool> {
    let is_usual = |path: &str| Requester::of_path(path) == Requester::Probe;
    if let Some(get) = probe.get("httpGet") {
        // The kubelet adds a missing slash.
        return Some(is_usual(&format!(
            "/{}",
            get["path"].as_str().unwrap_or_default()
        )));
    }
    if let Some(command) = probe["exec"]["command"].as_array() {
        // A script that names no address may still call the program.
        let words = command.iter().filter_map(Value::as_str);
        let mut calls =
            words.filter(|word| word.contains("localhost") || word.contains("127.0.0.1"));
        return Some(calls.all(is_usual));
    }
    probe.get("grpc").map(|_| true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_path_shows_a_probe_only_by_its_end() {
        for (labels, expected) in [
            ("/actuator/health/**", Requester::Probe),
            ("/manage/health/**", Requester::Probe),
            ("http /-/ready ", Requester::Probe),
            ("GET /Healthz/", Requester::Probe),
            ("get_/metrics?name=a", Requester::Probe),
            ("grpc.health.v1.Health/Check", Requester::Probe),
            ("/health/records", Requester::UserOrProbe),
            ("/actuators/{id}", Requester::UserOrProbe),
            ("metrics /orders", Requester::UserOrProbe),
            ("metrics", Requester::Anyone),
            ("/**", Requester::Anyone),
            ("/", Requester::Anyone),
            ("", Requester::Anyone),
        ] {
            assert_eq!(Requester::of_path(labels), expected, "{labels}");
        }
    }

    #[test]
    fn each_probe_that_sends_a_request_counts_for_each_pod() {
        let curl = |url: &str| json!({"exec": {"command": ["curl", url]}});
        for (probe, expected) in [
            (json!({"httpGet": {"path": "healthz"}}), (720, 0)),
            (json!({"httpGet": {}, "periodSeconds": 5}), (0, 1440)),
            (json!({"grpc": {"port": 9000}}), (720, 0)),
            (curl("http://localhost/ready"), (720, 0)),
            (curl("http://localhost/login"), (0, 720)),
            (json!({"tcpSocket": {"port": 80}}), (0, 0)),
        ] {
            let container = json!({"readinessProbe": probe, "startupProbe": {"httpGet": {}}});
            let spec = json!({"template": {"spec": {"containers": [container]}}});
            let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": spec});
            let rates = ProbeRates::new(&Object(workload), 2, Seconds(60));
            assert_eq!((rates.usual_per_hour, rates.other_per_hour), expected);
            assert_eq!(rates.scrapes_per_hour, 960);
        }
    }

    #[test]
    fn the_pods_of_an_operator_are_taken_to_have_two_probes() {
        let workload = Object(json!({"apiVersion": "example.com/v1", "kind": "Broker"}));
        let rates = ProbeRates::new(&workload, 1, Seconds(60));
        assert_eq!(rates.usual_per_hour, 720);
    }
}
