//! A service that has only traces, with a real Collector and a real Prometheus.

use crate::shop::{Setup, Shop, WEB, deployment, post};
use regraft_testbed::{Collector, Prometheus, TestDir, unix_time_ms};
use serde_json::{Value, json};

const SERVER: u8 = 2;
const CLIENT: u8 = 3;
const ERROR: u8 = 2;

#[test]
fn failed_spans_revert_a_release() {
    let dir = TestDir::new("traces").unwrap();
    let collector = Collector::start(dir.path()).unwrap();
    let job = json!({"job_name": "collector", "static_configs": [{"targets": [collector.metrics_address()]}]});
    let configuration = json!({"global": {"scrape_interval": "2s"}, "scrape_configs": [job]});
    let prometheus =
        Prometheus::start_configured(&dir.path().join("prometheus"), &configuration.to_string())
            .unwrap();
    let files = [(
        WEB,
        deployment(
            "web",
            json!({"annotations": {"resource.opentelemetry.io/service.name": "storefront"}}),
        ),
    )];
    let setup = Setup {
        cluster: json!({"metrics": {"url": prometheus.url(), "interval": "5s"}}),
        files: &files,
        ..Setup::default()
    };
    let shop = Shop::start(dir, setup);
    let serve = |pods: Vec<(String, bool)>| {
        let is_bad = pods.iter().any(|(_, is_bad)| *is_bad);
        // A failed call of the service is no failed request.
        let spans = (1..=10)
            .map(|id| span(id, SERVER, is_bad && id > 5))
            .chain([span(11, CLIENT, true)]);
        let resource = json!({"attributes": [{"key": "service.name", "value": {"stringValue": "storefront"}}]});
        let traces = json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": Value::from_iter(spans)}]}]});
        post(&collector.otlp_url(), "/v1/traces", &traces.to_string());
    };
    shop.beside(serve, || {
        shop.wait_for_metric("requests", |metric| metric["value"].as_f64() > Some(20.0));
        shop.wait_for_metric("errors", |metric| metric["value"] == 0.0);
        shop.wait_for_metric("latency", |metric| {
            metric["value"]
                .as_f64()
                .is_some_and(|seconds| (0.01..0.06).contains(&seconds))
        });
        shop.a_bad_release_is_reverted();
    });
}

fn span(id: u8, kind: u8, has_failed: bool) -> Value {
    let now = unix_time_ms();
    json!({"traceId": format!("{now:030x}{id:02x}"), "spanId": format!("{id:016x}"), "name": "GET /", "kind": kind,
        "startTimeUnixNano": format!("{}000000", now - 20), "endTimeUnixNano": format!("{now}000000"),
        "status": {"code": if has_failed { ERROR } else { 0 }}})
}
