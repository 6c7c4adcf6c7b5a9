//! The same samples give the same metrics, whether a real Prometheus is asked for them or they were sent.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use prost::Message as _;
use regraft_model::measure::Series;
use regraft_model::{Seconds, Timestamp};
use regraft_telemetry::received::{Format, Message, Received};
use regraft_telemetry::{Credentials, Prometheus, Range, direct};
use regraft_testbed::{ControlPlane, Past, TestDir, unix_time_s};
use regraft_wire::prometheus::v1;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const INTERVAL: Seconds = Seconds(60);
const SCRAPE_S: i64 = 15;
/// Between two scrapes, so that none is at the edge of a window: versions of Prometheus differ there.
const PHASE_S: i64 = 7;
const PAST_S: i64 = 7200;

/// Counters with what they rise by a second, and after how many seconds they begin anew.
const COUNTERS: &str = r#"
istio_requests_total{reporter="destination",namespace="shop",pod="istio-1-a",response_code="200"} 18 5000
istio_requests_total{reporter="destination",namespace="shop",pod="istio-1-a",response_code="503"} 2 5000
istio_requests_total{reporter="source",namespace="shop",pod="istio-1-a",response_code="200"} 70 5000
istio_request_duration_milliseconds_bucket{reporter="destination",namespace="shop",pod="istio-1-a",le="100"} 18 5000
istio_request_duration_milliseconds_bucket{reporter="destination",namespace="shop",pod="istio-1-a",le="1000"} 19.5 5000
istio_request_duration_milliseconds_bucket{reporter="destination",namespace="shop",pod="istio-1-a",le="+Inf"} 20 5000
http_requests_total{namespace="shop",pod="istio-1-a",code="200"} 70 5000
response_total{direction="inbound",namespace="shop",pod="linkerd-1-a",classification="success"} 7 640
response_total{direction="inbound",namespace="shop",pod="linkerd-1-a",classification="failure"} 1 640
http_server_request_duration_seconds_count{namespace="tracing",pod="collector-1-a",k8s_namespace_name="shop",k8s_pod_name="otel-1-a",http_response_status_code="500"} 3 900
http_server_request_duration_seconds_bucket{k8s_namespace_name="shop",k8s_pod_name="otel-1-a",le="0.5"} 1 900
http_server_request_duration_seconds_bucket{k8s_namespace_name="shop",k8s_pod_name="otel-1-a",le="2"} 2 900
http_server_request_duration_seconds_bucket{k8s_namespace_name="shop",k8s_pod_name="otel-1-a",le="+Inf"} 3 900
http_requests_total{namespace="shop",pod="web-1-a",status="200"} 11 700
http_requests_total{namespace="shop",pod="web-1-b",status="2xx"} 13 610
http_requests_total{namespace="shop",pod="web-1-b",status="5xx",path="/a"} 0.05 610
http_requests_total{namespace="shop",pod="web-1-b",status="2xx",path="/a"} 2 610
http_requests_total{namespace="shop",pod="web-1-b",status="2xx",handler="/-/ready"} 0.2 610
http_requests_total{kubernetes_namespace="shop",kubernetes_pod_name="azure-1-a",code="200"} 5 5000
http_requests_total{namespace="shop",pod="plain-1-a"} 4 5000
container_cpu_usage_seconds_total{namespace="shop",pod="web-1-a",container="main"} 0.4 700
container_cpu_usage_seconds_total{namespace="shop",pod="web-1-a",container="main",id="2"} 0.3 5000
container_cpu_usage_seconds_total{namespace="shop",pod="web-1-a",container="side"} 0.1 5000
container_cpu_usage_seconds_total{namespace="shop",pod="web-1-a",container=""} 0.6 5000
container_cpu_usage_seconds_total{namespace="shop",pod="web-1-b",container="main"} 0.5 610
container_cpu_cfs_periods_total{namespace="shop",pod="web-1-a",container="main"} 10 5000
container_cpu_cfs_throttled_periods_total{namespace="shop",pod="web-1-a",container="main"} 2.5 5000
"#;
const GAUGES: &str = r#"
container_memory_working_set_bytes{namespace="shop",pod="web-1-a",container="main"} 500
container_memory_working_set_bytes{namespace="shop",pod="web-1-a",container="side"} 100
container_memory_working_set_bytes{namespace="shop",pod="web-1-a",container="POD"} 900
container_memory_working_set_bytes{namespace="shop",pod="web-1-b",container="main"} 550
container_memory_rss{namespace="shop",pod="web-1-a",container="main"} 300
container_memory_rss{namespace="shop",pod="web-1-a",container="side"} 90
container_memory_rss{namespace="shop",pod="web-1-b",container="main"} 310
container_spec_memory_limit_bytes{namespace="shop",pod="web-1-a",container="main"} 1000
container_spec_memory_limit_bytes{namespace="shop",pod="web-1-a",container="side"} 0
container_spec_memory_limit_bytes{namespace="shop",pod="web-1-b",container="main"} 1000
"#;

/// All samples: of each series, with their times in seconds.
type Samples = Vec<(&'static str, Vec<(i64, f64)>)>;

#[test]
fn what_is_sent_gives_what_a_prometheus_with_the_same_samples_says() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _inside = runtime.enter();
    let dir = TestDir::new("received").unwrap();
    let plane = ControlPlane::shared(dir.path(), "east").unwrap();
    let (past, samples) = remembered();
    let scrapes = Duration::from_secs(15);
    let server =
        regraft_testbed::Prometheus::start(dir.path(), &plane, scrapes, Some(&past)).unwrap();
    let ask = direct(&server.url(), &Credentials::default()).unwrap();
    let prometheus = Prometheus::new(ask, "Prometheus", "");
    let last_s = past.end_s() / 60 * 60;
    for at_s in (last_s - 2400..last_s).step_by(60) {
        let at = Timestamp(at_s * 1000);
        let range = Range {
            start: at,
            end: at,
            step: INTERVAL,
            window: Seconds(180),
        };
        let asked = runtime.block_on(prometheus.read(&shop(), range)).unwrap();
        assert!(asked.len() > 15, "{asked:#?}");
        assert_eq!(told(&sent(&samples, at_s)), told(&asked), "at {at}");
    }
}

/// Counters that begin anew at different times, and gauges that move.
fn remembered() -> (Past, Samples) {
    let now_s = unix_time_s();
    let length_s = PAST_S + (now_s - PHASE_S).rem_euclid(SCRAPE_S);
    let seconds = |span: i64| Duration::from_secs(span.unsigned_abs());
    let mut past = Past::of(seconds(length_s), seconds(SCRAPE_S));
    let mut samples = Samples::new();
    for row in COUNTERS.lines().filter(|row| !row.is_empty()) {
        let mut cells = row.rsplitn(3, ' ');
        let restart_s: i64 = cells.next().unwrap().parse().unwrap();
        let rate: f64 = cells.next().unwrap().parse().unwrap();
        let told = RefCell::default();
        past = past.gauge(cells.next().unwrap(), |at_s| {
            let total = (at_s % restart_s) as f64 * rate;
            put(&told, at_s, total)
        });
        samples.push((row.split(' ').next().unwrap(), told.into_inner()));
    }
    for row in GAUGES.lines().filter(|row| !row.is_empty()) {
        let (series, value) = row.rsplit_once(' ').unwrap();
        let value: f64 = value.parse().unwrap();
        let told = RefCell::default();
        past = past.gauge(series, |at_s| {
            put(&told, at_s, value * (1 + at_s % 3) as f64)
        });
        samples.push((series, told.into_inner()));
    }
    (past, samples)
}

fn put(told: &RefCell<Vec<(i64, f64)>>, at_s: i64, value: f64) -> f64 {
    told.borrow_mut().push((at_s, value));
    value
}

/// What is known at a moment, some seconds later.
fn sent(samples: &Samples, at_s: i64) -> Vec<Series> {
    let mut received = Received::default();
    let begin_s = at_s - 400;
    let at = |at_s: i64| Timestamp(at_s * 1000);
    received.look_after(shop(), &BTreeMap::new(), INTERVAL, at(begin_s));
    let mut moments: BTreeMap<i64, Vec<v1::Series>> = BTreeMap::new();
    for (series, values) in samples {
        let near = |(time_s, _): &&(i64, f64)| (begin_s..at_s + 20).contains(time_s);
        for (time_s, value) in values.iter().filter(near) {
            let sample = v1::Sample {
                value: *value,
                time_ms: time_s * 1000,
            };
            let moment = moments.entry(*time_s).or_default();
            moment.push(v1::Series {
                labels: labels(series),
                samples: vec![sample],
                histograms: Vec::new(),
            });
        }
    }
    for (time_s, series) in moments {
        let body = v1::WriteRequest { series }.encode_to_vec();
        let message = Message::read(Format::RemoteWrite1, body.into()).unwrap();
        assert_eq!(received.take(0, &message, at(time_s)), 0);
    }
    received.read(at(at_s + 20)).unwrap()
}

fn labels(series: &str) -> Vec<v1::Label> {
    let (name, labels) = series.trim_end_matches('}').split_once('{').unwrap();
    let labels = labels.split(',').map(|it| it.split_once('=').unwrap());
    let labels = labels.map(|(name, value)| (name, value.trim_matches('"')));
    let label = |(name, value): (&str, &str)| v1::Label {
        name: name.to_owned().into(),
        value: value.to_owned().into(),
    };
    [("__name__", name)]
        .into_iter()
        .chain(labels)
        .map(label)
        .collect()
}

fn told(read: &[Series]) -> Vec<String> {
    let told = read.iter().map(|it| {
        let value = it.values[0].1;
        format!("{} {} {value:.6}", it.controller, it.metric)
    });
    told.collect()
}

fn shop() -> BTreeSet<String> {
    ["shop".to_owned()].into()
}
