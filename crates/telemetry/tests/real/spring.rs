//! The requests and probes of a real Spring Boot program, on each way that its metrics can take.

use super::{LOOK_INTERVAL, SOON, now, shop};
use regraft_model::measure::{Metric, Series};
use regraft_model::{Seconds, Timestamp};
use regraft_telemetry::received::{Format, Message, Received};
use regraft_telemetry::{Credentials, Error, Prometheus, Range, direct};
use regraft_testbed::{Inbox, Reply, SpringBoot, TestDir, VictoriaMetrics, unix_time_ms, wait};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tokio::runtime::Runtime;

const POD: (&str, &str) = ("shop", "web-1-a");

#[test]
fn prometheus_3_has_its_otlp_metrics_with_underscores() {
    push_to_prometheus(&json!({}));
}

#[test]
fn prometheus_3_has_its_otlp_metrics_with_dots_and_a_unit() {
    push_to_prometheus(&json!({"otlp": {
        "promote_resource_attributes": ["k8s.namespace.name", "k8s.pod.name"],
        "translation_strategy": "NoUTF8EscapingWithSuffixes",
    }}));
}

#[test]
fn victoriametrics_has_its_otlp_metrics() {
    let dir = TestDir::new("spring").unwrap();
    let store = VictoriaMetrics::start(dir.path()).unwrap();
    let url = format!("{}/opentelemetry/v1/metrics", store.url());
    check_store(
        &SpringBoot::start(dir.path(), POD, &url).unwrap(),
        &store.url(),
    );
}

#[test]
fn it_is_scraped_under_the_labels_of_azure_and_pushes_to_a_member() {
    let dir = TestDir::new("spring").unwrap();
    let member = Inbox::start(|_| Reply::Status(200, String::new())).unwrap();
    let spring = SpringBoot::start(dir.path(), POD, &member.url("/v1/metrics")).unwrap();
    let labels = json!({"kubernetes_namespace": POD.0, "kubernetes_pod_name": POD.1});
    let configuration = json!({"scrape_configs": [{
        "job_name": "pods",
        "scrape_interval": "1s",
        "metrics_path": "/actuator/prometheus",
        "static_configs": [{"targets": [spring.address()], "labels": labels}],
    }]});
    check_store(&spring, &prometheus(&dir, &configuration).url());
    check(&spring, || {
        let mut received = Received::default();
        received.look_after(shop(), &BTreeMap::new(), Seconds(2), Timestamp(0));
        for letter in member.letters("/v1/metrics") {
            let message = Message::read(Format::Otlp, letter.body().to_vec().into()).unwrap();
            let at = Timestamp(i64::try_from(letter.at.as_millis()).unwrap());
            assert_eq!(received.take(0, &message, at), 0);
        }
        received.read(Timestamp(unix_time_ms()))
    });
}

fn prometheus(dir: &TestDir, configuration: &Value) -> regraft_testbed::Prometheus {
    let configuration = configuration.to_string();
    regraft_testbed::Prometheus::start_version_3(dir.path(), &configuration, None).unwrap()
}

fn push_to_prometheus(configuration: &Value) {
    let dir = TestDir::new("spring").unwrap();
    let store = prometheus(&dir, configuration);
    let url = format!("{}/api/v1/otlp/v1/metrics", store.url());
    check_store(
        &SpringBoot::start(dir.path(), POD, &url).unwrap(),
        &store.url(),
    );
}

fn check_store(spring: &SpringBoot, url: &str) {
    let runtime = Runtime::new().unwrap();
    let _inside = runtime.enter();
    let client = Prometheus::new(direct(url, &Credentials::default()).unwrap(), url, "");
    let rates = check(spring, || {
        let range = Range {
            window: Seconds(15),
            ..now()
        };
        runtime.block_on(client.read(&shop(), range))
    });
    assert!(rates.contains_key(&Metric::Latency), "{rates:?}");
}

/// Sends probes, orders and failing orders until the metrics show each as what it is.
fn check(
    spring: &SpringBoot,
    read: impl Fn() -> Result<Vec<Series>, Error>,
) -> BTreeMap<Metric, f64> {
    wait::until_every(LOOK_INTERVAL, "its requests are read", SOON, || {
        for path in ["/actuator/health/liveness", "/orders/200", "/orders/500"] {
            spring.visit(path).map_err(|error| error.to_string())?;
        }
        let series = read().map_err(|error| error.to_string())?;
        let own = series.iter().filter(|one| one.controller == "web-1");
        let rates = BTreeMap::from_iter(own.map(|one| (one.metric, one.values[0].1)));
        let parts = [
            Metric::ProbeRequests,
            Metric::RequestsWithPath,
            Metric::Errors,
        ]
        .map(|metric| rates.get(&metric).copied().unwrap_or_default());
        let all = rates.get(&Metric::Requests).copied().unwrap_or_default();
        let are_all = (all - parts.iter().sum::<f64>()).abs() < 1e-6;
        // Its answers take milliseconds, so a wrong unit never gets below this.
        let is_quick = rates
            .get(&Metric::Latency)
            .is_none_or(|seconds| *seconds < 1.0);
        if are_all && is_quick && parts.iter().all(|rate| *rate > 0.0) {
            Ok(rates)
        } else {
            Err(format!("{series:?}"))
        }
    })
    .unwrap()
}
