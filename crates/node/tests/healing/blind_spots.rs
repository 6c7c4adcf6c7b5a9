//! A real Prometheus is down while a release arrives.

use crate::shop::{Setup, Shop, WEB, deployment};
use regraft_testbed::{Inbox, Prometheus, Reply, TestDir};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

const CAUSE: &str = "regraft cannot read the metrics of east";

/// The requests that each running pod has answered, and whether it fails them all.
type Counters = BTreeMap<String, (u64, bool)>;

#[test]
fn a_release_that_fails_every_request_while_prometheus_is_down_is_reverted_on_its_return() {
    with_prometheus_down(|shop, prometheus| {
        let good = shop.file(WEB);
        let revision = release(shop, "web:2");
        // Its pods are ready for much longer than a verification takes.
        let refusal = gate(shop, &revision, "40s").unwrap_err();
        assert!(refusal.contains("pending"), "{refusal}");
        assert!(refusal.contains(CAUSE), "{refusal}");

        prometheus.start_again().unwrap();
        let ended = shop.incident("HighErrorRate", |incident| incident["phase"] == "Ended");
        assert_eq!(ended["outcome"]["kind"], "Verified", "{ended:#}");
        assert_eq!(shop.file(WEB), good);
        let refusal = gate(shop, &revision, "0s").unwrap_err();
        assert!(refusal.contains("failed"), "{refusal}");
    });
}

#[test]
fn a_release_passes_once_an_operator_has_retired_the_metrics() {
    with_prometheus_down(|shop, _| {
        let revision = release(shop, "web:3");
        let refusal = gate(shop, &revision, "20s").unwrap_err();
        assert!(refusal.contains(CAUSE), "{refusal}");
        let (Ok(checks) | Err(checks)) = ask(shop, &["doctor", "--read-only", "-o", "json"]);
        let next = "regraft retire-source metrics east";
        assert!(checks.contains(next), "{checks}");

        let refusal = ask(shop, &["retire-source", "metrics", "west", "--yes"]).unwrap_err();
        assert!(refusal.contains("metrics/west"), "{refusal}");
        ask(shop, &["retire-source", "metrics", "east", "--yes"]).unwrap();
        let answer = gate(shop, &revision, "60s").unwrap();
        assert!(answer.contains("TooLittleTraffic"), "{answer}");
        let audit = ask(shop, &["audit", "-o", "json"]).unwrap();
        assert!(audit.contains("SourceRetired"), "{audit}");
    });
}

/// Plays with a shop whose Prometheus has measured its requests, and has just stopped.
fn with_prometheus_down(play: impl FnOnce(&Shop, &mut Prometheus)) {
    let dir = TestDir::new("blind-spots").unwrap();
    let counters = Arc::new(Mutex::new(Counters::new()));
    let exported = Arc::clone(&counters);
    let exporter = Inbox::start(move |_| Reply::Status(200, samples(&exported.lock().unwrap())));
    let exporter = exporter.unwrap();
    let target = exporter.url("").replace("http://", "");
    let job = json!({"job_name": "web", "static_configs": [{"targets": [target]}]});
    let configuration = json!({"global": {"scrape_interval": "2s"}, "scrape_configs": [job]});
    let mut prometheus =
        Prometheus::start_configured(&dir.path().join("prometheus"), &configuration.to_string())
            .unwrap();
    let setup = Setup {
        cluster: json!({"metrics": {"url": prometheus.url(), "interval": "5s"}}),
        files: &[(WEB, deployment("web", json!({})))],
        ..Setup::default()
    };
    let shop = Shop::start(dir, setup);
    let serve = |pods: Vec<(String, bool)>| {
        let mut counters = counters.lock().unwrap();
        let before = std::mem::take(&mut *counters);
        for (pod, is_bad) in pods {
            let answered = before.get(&pod).map_or(0, |(answered, _)| *answered);
            counters.insert(pod, (answered + 5, is_bad));
        }
    };
    shop.beside(serve, || {
        shop.wait_for_metric("requests", |metric| metric["value"].as_f64() > Some(20.0));
        shop.wait_for_metric("errors", |metric| metric["value"] == 0.0);
        prometheus.stop();
        play(&shop, &mut prometheus);
    });
}

fn samples(counters: &Counters) -> String {
    let mut text = "# TYPE http_requests_total counter\n".to_owned();
    for (pod, &(answered, is_bad)) in counters {
        let failed = if is_bad { answered } else { 0 };
        for (code, count) in [(200, answered - failed), (500, failed)] {
            let labels = format!(r#"namespace="default",pod="{pod}",code="{code}""#);
            text += &format!("http_requests_total{{{labels}}} {count}\n");
        }
    }
    text
}

fn release(shop: &Shop, image: &str) -> String {
    shop.person.replace(WEB, "web:1", image).unwrap();
    shop.person.publish("Release web").unwrap()
}

fn gate(shop: &Shop, revision: &str, timeout: &str) -> Result<String, String> {
    let gate = ["gate", "shop", "--revision", revision, "-o", "json"];
    ask(shop, &[&gate[..], &["--timeout", timeout]].concat())
}

/// What a command prints, also if it fails.
fn ask(shop: &Shop, arguments: &[&str]) -> Result<String, String> {
    let answer = shop.fleet.ask(1, arguments);
    answer.map_err(|error| error.to_string())
}
