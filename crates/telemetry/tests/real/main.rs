//! What is read of simulated pods from a real Prometheus, which is found and reached through a real API server.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod instrumentations;
mod replicas;
mod spring;
mod victoriametrics;

use futures::FutureExt as _;
use regraft_model::measure::{Metric, Sample, Series};
use regraft_model::{ObjectKey, Seconds, Timestamp};
use regraft_telemetry::{
    Ask, AskError, Credentials, Error, Prometheus, Range, choose, direct, discover,
};
use regraft_testbed::{ApiClient, ControlPlane, Load, Past, TestDir, unix_time_s, wait};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Runtime;

/// Generous: other tests may compile beside this one.
const SOON: Duration = Duration::from_secs(120);
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
const DAY_S: u64 = 86_400;

fn deploy(api: &ApiClient, name: &str, replicas: u32, annotations: &Value) {
    let deployment = json!({
        "metadata": {"name": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": {
                "metadata": {"labels": {"app": name}, "annotations": annotations},
                "spec": {"containers": [{"name": "main", "image": "shop:1"}, {"name": "side", "image": "side:1"}]},
            },
        },
    });
    let path = "/apis/apps/v1/namespaces/shop/deployments";
    api.create(path, &deployment).unwrap();
}

fn shop() -> BTreeSet<String> {
    ["shop".to_owned()].into()
}

/// This moment, with rates of the last seconds.
fn now() -> Range {
    let now = Timestamp(unix_time_s() * 1000);
    Range {
        start: now,
        end: now,
        step: Seconds(1),
        window: Seconds(5),
    }
}

/// The parts of the requests have a test of their own.
fn is_whole(series: &&Series) -> bool {
    !series.metric.is_part_of_requests()
}

/// The newest values, without the part of a controller's name that differs from run to run.
fn newest(read: &[Series]) -> Vec<String> {
    let told = read.iter().filter(is_whole).map(|series| {
        let workload = series.controller.split('-').next().unwrap();
        let (_, value) = series.values.last().unwrap();
        format!("{workload} {} {:.1}", series.metric, value)
    });
    told.collect()
}

/// The way that members take, with the credentials of a person.
fn through(api: &ApiClient) -> Ask {
    let api = api.clone();
    Arc::new(move |path| {
        let answer = api.request("GET", &path, None);
        let answer = match answer {
            Ok(answer) if answer.status == 200 => Ok(answer.body.into()),
            Ok(answer) => Err(AskError::Refused {
                status: answer.status,
                said: answer.body,
            }),
            Err(error) => Err(AskError::NoAnswer {
                reason: error.to_string(),
            }),
        };
        std::future::ready(answer).boxed()
    })
}

/// Reads now until these are the newest values.
fn wait_for(runtime: &Runtime, prometheus: &Prometheus, expected: &[&str]) {
    wait::until_every(LOOK_INTERVAL, "the values are as expected", SOON, || {
        let read = runtime.block_on(prometheus.read(&shop(), now()));
        let values = newest(&read.map_err(|error| error.to_string())?);
        let is_there = |it: &&str| values.iter().any(|value| value == *it);
        match expected.iter().all(is_there) {
            true => Ok(()),
            false => Err(format!("{values:#?}")),
        }
    })
    .unwrap();
}

#[test]
fn workloads_are_read_with_the_numbers_that_they_have() {
    let runtime = Runtime::new().unwrap();
    let _inside = runtime.enter();
    let dir = TestDir::new("telemetry").unwrap();
    let plane = ControlPlane::shared(dir.path(), "east").unwrap();
    let api = plane.api();
    let ask = through(api);
    assert_eq!(runtime.block_on(discover(&ask)), Ok(vec![]));

    let past = remembered();
    let server =
        regraft_testbed::Prometheus::start(dir.path(), &plane, Duration::from_secs(1), Some(&past))
            .unwrap();
    server.publish(&plane).unwrap();
    api.create("/api/v1/namespaces", &json!({"metadata": {"name": "shop"}}))
        .unwrap();
    let web = json!({
        "testbed.regraft.dev/requests": "40",
        "testbed.regraft.dev/errors": "2",
        "testbed.regraft.dev/capacity": "20",
        "testbed.regraft.dev/limit": "400Mi",
    });
    deploy(api, "web", 2, &web);
    deploy(api, "api", 3, &json!({}));
    let load = Load::start(&plane, ("shop", "app=api"), 12.0);

    let found = runtime.block_on(discover(&ask)).unwrap();
    let [found] = found.as_slice() else {
        panic!("{found:?}");
    };
    assert_eq!(
        found.to_string(),
        "Prometheus (monitoring/prometheus-server)"
    );
    let prometheus = Prometheus::new(Arc::clone(&ask), found.to_string(), found.base());
    let web = [
        "web requests 80.0",
        "web errors 4.0",
        // Half of the requests take between 0.1 and 1 s.
        "web latency 0.9",
        // Two containers in each of two pods.
        "web cpu 1.0",
        "web memory 209715200.0",
        "web pods 2.0",
    ];
    wait_for(&runtime, &prometheus, &web);
    wait_for(
        &runtime,
        &prometheus,
        &["api requests 12.0", "api errors 0.0", "api pods 3.0"],
    );
    look_closely(&runtime, &prometheus);
    choose_among_two(&runtime, &ask, &plane);
    load.set(90.0);
    wait_for(&runtime, &prometheus, &["api requests 90.0"]);

    let ask = direct(&server.url(), &Credentials::default()).unwrap();
    read_history_despite_timeouts(&runtime, Arc::clone(&ask), past.end_s());
    let prometheus = Prometheus::new(ask, "Prometheus", "");
    read_yesterday(&runtime, &prometheus);
    survey(&runtime, &prometheus, past.end_s());
    drop(server);
    let silence = runtime
        .block_on(prometheus.read(&shop(), now()))
        .unwrap_err();
    assert!(matches!(silence, Error::NoAnswer { .. }), "{silence}");
}

/// Each pod of `web`, and none of `api`.
fn look_closely(runtime: &Runtime, prometheus: &Prometheus) {
    let web = [ObjectKey {
        group: "apps".to_owned(),
        kind: "Deployment".to_owned(),
        namespace: "shop".to_owned(),
        name: "web".to_owned(),
    }];
    let mut expected = vec!["web  latency 0.9"; 2];
    expected.extend(
        ["web main memoryShare 0.2", "web side memoryShare 0.2"]
            .map(|it| [it; 2])
            .concat(),
    );
    wait::until_every(LOOK_INTERVAL, "each pod is read", SOON, || {
        let samples = runtime
            .block_on(prometheus.pods(&web.clone().into(), now()))
            .unwrap();
        let told = |it: &Sample| {
            format!(
                "{} {} {} {:.1}",
                &it.name[..3],
                it.container,
                it.gauge,
                it.value
            )
        };
        let mut told: Vec<String> = samples.iter().map(told).collect();
        told.sort();
        (told == expected)
            .then_some(())
            .ok_or_else(|| format!("{told:#?}"))
    })
    .unwrap();
}

fn survey(runtime: &Runtime, prometheus: &Prometheus, at_s: i64) {
    let samples = runtime
        .block_on(prometheus.survey(&shop(), Timestamp(at_s * 1000)))
        .unwrap();
    let told = samples
        .iter()
        .map(|it| format!("{} {} {:.2}", it.name, it.gauge, it.value));
    let expected = [
        "data volumeUsed 0.90",
        "data volumeExpected 1.10",
        "10.0.0.7:9100 clockOffset 0.25",
    ];
    assert_eq!(told.collect::<Vec<_>>(), expected);
}

/// Beside the Prometheus that collects the workloads' metrics runs one that collects nothing, and is found first.
fn choose_among_two(runtime: &Runtime, ask: &Ask, plane: &ControlPlane) {
    let dir = TestDir::new("telemetry-empty").unwrap();
    let never = Duration::from_secs(365 * DAY_S);
    let empty = regraft_testbed::Prometheus::start(dir.path(), plane, never, None).unwrap();
    let url = empty.url();
    let port = url.rsplit(':').next().unwrap().parse().unwrap();
    let labels = json!({"app.kubernetes.io/name": "prometheus"});
    plane
        .publish(("monitoring", "empty"), &labels, port)
        .unwrap();
    let found = runtime.block_on(discover(ask)).unwrap();
    let names: Vec<_> = found.iter().map(|it| it.service.as_str()).collect();
    assert_eq!(names, ["empty", "prometheus-server"]);
    let (all, shop) = (BTreeMap::new(), shop());
    let chosen = runtime.block_on(choose(ask, found, &all, &shop, now()));
    let chosen = chosen.unwrap();
    assert_eq!(chosen.service, "prometheus-server");
}

/// What counts requests, its labels, those of a success and of a failure, and the histogram of how long they took.
const COUNTED: &str = r#"
istio_requests_total | reporter="destination",namespace="shop",pod="istio-1-a" | response_code="200" | response_code="503" | istio_request_duration_milliseconds
istio_requests_total | reporter="destination",namespace="shop",pod="grpc-1-a" | response_code="200",grpc_response_status="5" | response_code="200",grpc_response_status="14" | istio_request_duration_milliseconds
response_total | direction="inbound",namespace="shop",pod="linkerd-1-a" | classification="success" | classification="failure" | response_latency_ms
http_server_request_duration_seconds_count | namespace="tracing",pod="collector-1-a",k8s_namespace_name="shop",k8s_pod_name="collected-1-a" | http_response_status_code="200" | http_response_status_code="500" | http_server_request_duration_seconds
http_server_request_duration_seconds_count | namespace="shop",pod="scraped-1-a" | http_response_status_code="404" | http_response_status_code="500" | http_server_request_duration_seconds
http_server_duration_milliseconds_count | namespace="shop",pod="older-1-a" | http_status_code="200" | http_status_code="500" | http_server_duration_milliseconds
http_server_requests_seconds_count | namespace="shop",pod="spring-1-a" | status="200" | status="500" | http_server_requests_seconds
http_request_duration_seconds_count | namespace="shop",pod="program-1-a" | status_code="2xx" | status_code="5xx" | http_request_duration_seconds
"#;
/// What does not count, or not as a request: the client's side, a program that a mesh sees, a whole pod, and what another job
/// scrapes once more.
const OTHERS: [(&str, f64); 6] = [
    (
        r#"http_request_duration_seconds_count{job="again",namespace="shop",pod="program-1-a",status_code="2xx"}"#,
        18.0,
    ),
    (
        r#"istio_requests_total{reporter="source",namespace="shop",pod="istio-1-a",response_code="200"}"#,
        70.0,
    ),
    (
        r#"http_requests_total{namespace="shop",pod="istio-1-a",code="200"}"#,
        70.0,
    ),
    (
        r#"container_cpu_usage_seconds_total{namespace="shop",pod="istio-1-a",container=""}"#,
        7.0,
    ),
    (
        r#"container_cpu_cfs_periods_total{namespace="shop",pod="istio-1-a",container="main"}"#,
        10.0,
    ),
    (
        r#"container_cpu_cfs_throttled_periods_total{namespace="shop",pod="istio-1-a",container="main"}"#,
        2.5,
    ),
];

/// More than a day of a workload whose rate doubles every second hour, and of others that serve 20 requests a second, two of
/// them with an error and after a longer time.
fn remembered() -> Past {
    let past = Past::of(
        Duration::from_secs(DAY_S + 3 * 3600),
        Duration::from_secs(60),
    );
    let mut past = past.pod(("shop", "web-old-1"), |at_s| match at_s % 7200 < 3600 {
        true => 30.0,
        false => 60.0,
    });
    for row in COUNTED.lines().filter(|row| !row.is_empty()) {
        let cells: Vec<&str> = row.split(" | ").collect();
        let [requests, labels, success, failure, latency] = cells[..] else {
            panic!("{row}");
        };
        let buckets = match latency.contains("seconds") && !latency.contains("milli") {
            true => ["0.1", "1", "+Inf"],
            false => ["100", "1000", "+Inf"],
        };
        past = past
            .counter(&format!("{requests}{{{labels},{success}}}"), |_| 18.0)
            .counter(&format!("{requests}{{{labels},{failure}}}"), |_| 2.0);
        for (le, rate) in buckets.into_iter().zip([18.0, 20.0, 20.0]) {
            let series = format!("{latency}_bucket{{{labels},le=\"{le}\"}}");
            past = past.counter(&series, |_| rate);
        }
    }
    let add = |past: Past, (series, rate): (&str, f64)| past.counter(series, |_| rate);
    // A volume of 100 GB has 10 GB left, and loses 5 GB a day.
    let (claim, end_s) = (
        r#"{namespace="shop",persistentvolumeclaim="data"}"#,
        past.end_s(),
    );
    let free = |at_s| 1e10 + 5e9 * (end_s - at_s) as f64 / DAY_S as f64;
    let past = past
        .gauge(
            &format!("kubelet_volume_stats_available_bytes{claim}"),
            free,
        )
        .gauge(
            &format!("kubelet_volume_stats_capacity_bytes{claim}"),
            |_| 1e11,
        )
        .gauge(
            r#"node_timex_offset_seconds{instance="10.0.0.7:9100"}"#,
            |_| -0.25,
        );
    OTHERS.into_iter().fold(past, add)
}

/// Two hours of the day before.
fn read_yesterday(runtime: &Runtime, prometheus: &Prometheus) {
    let start_s = (unix_time_s() - 86_400) / 7200 * 7200;
    let range = Range {
        start: Timestamp(start_s * 1000),
        end: Timestamp((start_s + 7200) * 1000),
        step: Seconds(1800),
        window: Seconds(600),
    };
    let mut history = prometheus.history(shop(), range);
    let read = runtime.block_on(history.next()).unwrap().unwrap();
    assert_eq!(runtime.block_on(history.next()), Ok(None));
    let told = read.iter().filter(is_whole).map(|series| {
        let values = series.values.iter().map(|(_, value)| format!("{value:.2}"));
        let mut values: Vec<_> = values.collect();
        values.dedup();
        format!(
            "{} {} {}",
            series.controller,
            series.metric,
            values.join(" ")
        )
    });
    insta::assert_snapshot!(told.collect::<Vec<_>>().join("\n"), @r"
        collected-1 requests 20.00
        collected-1 errors 2.00
        collected-1 latency 0.55
        grpc-1 requests 20.00
        grpc-1 errors 2.00
        grpc-1 latency 0.55
        istio-1 requests 20.00
        istio-1 errors 2.00
        istio-1 latency 0.55
        istio-1 throttling 0.25
        linkerd-1 requests 20.00
        linkerd-1 errors 2.00
        linkerd-1 latency 0.55
        older-1 requests 20.00
        older-1 errors 2.00
        older-1 latency 0.55
        program-1 requests 20.00
        program-1 errors 2.00
        program-1 latency 0.55
        scraped-1 requests 20.00
        scraped-1 errors 2.00
        scraped-1 latency 0.55
        spring-1 requests 20.00
        spring-1 errors 2.00
        spring-1 latency 0.55
        web-old requests 60.00 30.00 60.00
        web-old errors 0.00
        web-old cpu 0.35 0.20 0.35
        web-old memory 104857600.00
        web-old pods 1.00
        ");
}

/// Prometheus times out on each query of more than 20 hours. The history has 14 days, and all but the last are empty.
fn read_history_despite_timeouts(runtime: &Runtime, ask: Ask, end_s: i64) {
    let impatient: Ask = Arc::new(move |path: String| {
        let seconds = |key: &str| -> f64 {
            let value = path.split('&').find_map(|part| part.strip_prefix(key));
            value.unwrap().parse().unwrap()
        };
        let is_long = seconds("end=") - seconds("start=") > 20.0 * 3600.0;
        ask(if is_long {
            format!("{path}&timeout=0.000000001")
        } else {
            path
        })
    });
    let prometheus = Prometheus::new(impatient, "Prometheus", "");
    let range = Range {
        start: Timestamp((end_s - 14 * 86_400) * 1000),
        end: Timestamp(end_s * 1000),
        step: Seconds(3600),
        window: Seconds(600),
    };
    let (mut history, mut hours) = (prometheus.history(shop(), range), 0);
    while let Some(part) = runtime.block_on(history.next()).unwrap() {
        let is_meant =
            |series: &&Series| series.controller == "web-old" && series.metric == Metric::Requests;
        hours += part
            .iter()
            .filter(is_meant)
            .map(|series| series.values.len())
            .sum::<usize>();
    }
    assert!((26..=27).contains(&hours), "{hours}");
}

/// The labels of a target, those that its `target_info` adds, and the metric that counts its requests.
const TARGETS: &str = r#"
namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="renamed",exported_instance="1" | k8s_namespace_name="shop",k8s_pod_name="renamed-1-a" | http_server_request_duration_seconds
namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="renamed",exported_instance="2" | k8s_namespace_name="shop",k8s_pod_name="renamed-1-b" | http_server_request_duration_seconds
namespace="shop",pod="collector-1-a",job="honored",instance="1" | k8s_namespace_name="shop",k8s_pod_name="honored-1-a" | http_server_request_duration_seconds
namespace="shop",pod="federated-1-a",job="remote",instance="1" | k8s_namespace_name="shop",k8s_pod_name="remote-1-a" | http_server_request_duration_seconds
namespace="tracing",pod="gateway-1-a",job="otel",instance="g:1",exported_job="far" | k8s_namespace_name="shop",k8s_pod_name="far-1-a" | http_server_request_duration_seconds
namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="spring" | k8s_namespace_name="shop",k8s_pod_name="spring-1-a" | http_server_requests_seconds
namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="stranger" | k8s_namespace_name="bank",k8s_pod_name="stranger-1-a" | http_server_request_duration_seconds
namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="nameless" | host_name="x" | http_server_request_duration_seconds
namespace="shop",pod="collector-1-a",job="nameless",instance="2" | host_name="x" | http_server_request_duration_seconds
namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="twice" | k8s_namespace_name="shop",k8s_pod_name="twice-1-a" | http_server_request_duration_seconds
namespace="shop",pod="beside-7d9c5b6f4-x2k9p",job="pods",instance="d:1",exported_job="shop/beside" | host_name="x" | http_server_request_duration_seconds
namespace="shop",pod="ledger-0",job="ledger",instance="3" | host_name="x" | http_server_request_duration_seconds
namespace="shop",pod="cart-collector-x2k9p",job="otel",instance="e:1",exported_job="cart" | host_name="x" | http_server_request_duration_seconds
namespace="shop",pod="scraped-1-a",job="pods",instance="s:1" | host_name="x" | http_server_request_duration_seconds
namespace="shop",pod="both-1-a",job="pods",instance="b:1" | k8s_namespace_name="shop",k8s_pod_name="both-1-a" | http_server_request_duration_seconds
"#;
/// The scrapes, and a second pod for the target `twice`.
const BESIDE_TARGETS: [&str; 5] = [
    r#"up{namespace="shop",pod="ledger-0",job="pods",instance="l:1"}"#,
    r#"up{namespace="shop",pod="collector-1-a",job="otel",instance="c:1"}"#,
    r#"up{namespace="shop",pod="scraped-1-a",job="pods",instance="s:1"}"#,
    r#"up{namespace="shop",pod="both-1-a",job="pods",instance="b:1"}"#,
    r#"target_info{namespace="shop",pod="collector-1-a",job="otel",instance="c:1",exported_job="twice",k8s_namespace_name="bank",k8s_pod_name="twice-1-b"}"#,
];

#[test]
fn requests_that_a_collector_relays_count_for_the_pods_that_served_them() {
    let mut past = Past::of(Duration::from_secs(1200), Duration::from_secs(60));
    for row in TARGETS.lines().filter(|row| !row.is_empty()) {
        let [target, attributes, metric] = row.split(" | ").collect::<Vec<_>>()[..] else {
            panic!("{row}");
        };
        past = past
            .gauge(&format!("target_info{{{target},{attributes}}}"), |_| 1.0)
            .counter(&format!("{metric}_count{{{target}}}"), |_| 10.0)
            .counter(&format!("{metric}_bucket{{{target},le=\"2\"}}"), |_| 10.0)
            .counter(&format!("{metric}_bucket{{{target},le=\"+Inf\"}}"), |_| {
                10.0
            });
    }
    for series in BESIDE_TARGETS {
        past = past.gauge(series, |_| 1.0);
    }
    let runtime = Runtime::new().unwrap();
    let _inside = runtime.enter();
    let dir = TestDir::new("telemetry-collector").unwrap();
    let server =
        regraft_testbed::Prometheus::start_remembering(dir.path(), "{}", Some(&past)).unwrap();
    let ask = direct(&server.url(), &Credentials::default()).unwrap();
    let prometheus = Prometheus::new(ask, "Prometheus", "");
    let end = Timestamp(past.end_s() * 1000);
    let range = Range {
        start: end,
        end,
        step: Seconds(1),
        window: Seconds(300),
    };
    let read = runtime.block_on(prometheus.read(&shop(), range)).unwrap();
    insta::assert_snapshot!(newest(&read).join("\n"), @r"
        beside requests 10.0
        beside latency 1.9
        both requests 10.0
        both latency 1.9
        far requests 10.0
        far latency 1.9
        honored requests 10.0
        honored latency 1.9
        ledger requests 10.0
        ledger latency 1.9
        remote requests 10.0
        remote latency 1.9
        renamed requests 20.0
        renamed latency 1.9
        scraped requests 10.0
        scraped latency 1.9
        spring requests 10.0
        spring latency 1.9
        ");
    let workloads = ["collector", "renamed"].map(|name| ObjectKey {
        group: "apps".to_owned(),
        kind: "Deployment".to_owned(),
        namespace: "shop".to_owned(),
        name: name.to_owned(),
    });
    let pods = runtime
        .block_on(prometheus.pods(&workloads.into(), range))
        .unwrap();
    let names: Vec<&str> = pods.iter().map(|sample| sample.name.as_str()).collect();
    assert_eq!(names, ["renamed-1-a", "renamed-1-b"]);
}
