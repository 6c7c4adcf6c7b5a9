//! A release that only Datadog calls bad. Datadog is a mock, written from the documents of its API.

use crate::shop::{Setup, Shop, WEB, deployment, write};
use regraft_model::Timestamp;
use regraft_testbed::{Inbox, Letter, Reply, Stopwatch, TestDir, unix_time_s};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

const INTERVAL_S: u64 = 5;
const HISTORY_DAYS: u64 = 14;

#[test]
fn errors_in_datadog_revert_a_release_with_one_request_an_interval() {
    let bad_seconds = Arc::new(Mutex::new(BTreeSet::new()));
    let known = Arc::clone(&bad_seconds);
    let datadog = Inbox::start(move |letter| answer(letter, &known.lock().unwrap())).unwrap();
    let started = Stopwatch::start();
    let shop = start(&datadog);
    let serve = |pods: Vec<(String, bool)>| {
        let is_bad = pods.iter().any(|(_, is_bad)| *is_bad);
        bad_seconds.lock().unwrap().extend(is_bad.then(unix_time_s));
    };
    shop.beside(serve, || {
        shop.wait_for_metric("requests", |metric| metric["value"] == 40.0);
        shop.a_bad_release_is_reverted();
    });
    // The history and the first reading may each ask again when they find the service's span.
    let most = HISTORY_DAYS + 5 + started.elapsed().as_secs() / INTERVAL_S;
    assert!(datadog.letters("/").len() as u64 <= most);
}

#[test]
fn the_cluster_tells_memory_while_datadog_withholds_its_history() {
    let datadog = Inbox::start(|letter| match field(letter, "from=").parse::<i64>() {
        Ok(from) if from < unix_time_s() - 3600 => Reply::Status(500, String::new()),
        _ => answer(letter, &BTreeSet::new()),
    });
    let datadog = datadog.unwrap();
    let shop = start(&datadog);
    serve_memory(&shop, "64Mi");
    shop.wait_for_metric("memory", |metric| metric["value"] == 67_108_864.0);
}

fn start(datadog: &Inbox) -> Shop {
    let dir = TestDir::new("datadog").unwrap();
    let keys = json!({"apiKeyFile": write(dir.path(), "api", "key-1\n"), "applicationKeyFile": write(dir.path(), "application", "key-2\n")});
    let labels = json!({"labels": {"tags.datadoghq.com/service": "storefront"}});
    let setup = Setup {
        cluster: json!({"metrics": {"credentials": "datadog", "labels": {"env": "prod"}, "interval": format!("{INTERVAL_S}s")}}),
        member: json!({"metrics": [{"name": "datadog", "url": datadog.url(""), "datadog": keys}]}),
        files: &[(WEB, deployment("web", labels))],
        ..Setup::default()
    };
    Shop::start(dir, setup)
}

/// Custom resources stand in for metrics-server.
fn serve_memory(shop: &Shop, memory: &str) {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let definition = json!({
        "metadata": {"name": "pods.metrics.k8s.io", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": "metrics.k8s.io", "scope": "Namespaced", "names": {"plural": "pods", "kind": "PodMetrics"},
            "versions": [{"name": "v1beta1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]}});
    let definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    shop.api().create(definitions, &definition).unwrap();
    shop.kubectl("wait --for condition=Established crd/pods.metrics.k8s.io");
    for (name, _) in shop.pods() {
        let usage = json!({"apiVersion": "metrics.k8s.io/v1beta1", "kind": "PodMetrics", "metadata": {"name": name},
            "timestamp": Timestamp(unix_time_s() * 1000).to_rfc3339(),
            "containers": [{"name": "main", "usage": {"cpu": "100m", "memory": memory}}]});
        let pods = "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods";
        shop.api().create(pods, &usage).unwrap();
    }
}

fn field<'a>(letter: &'a Letter, name: &str) -> &'a str {
    let mut pairs = letter.query().split('&');
    pairs.find_map(|pair| pair.strip_prefix(name)).unwrap()
}

/// The service `storefront` of a Java program has 40 requests a second. Half of them fail in the bad seconds.
fn answer(letter: &Letter, bad_seconds: &BTreeSet<i64>) -> Reply {
    let keys = ["dd-api-key", "dd-application-key"].map(|name| letter.header(name));
    if keys != [Some("key-1"), Some("key-2")] || letter.path() != "/api/v1/query" {
        return Reply::Status(403, json!({"errors": ["Forbidden"]}).to_string());
    }
    let field = |name| field(letter, name);
    let [from, to] = ["from=", "to="].map(|name| field(name).parse::<i64>().unwrap());
    // Each query ends with the step of its rollup.
    let queries = field("query=").trim_end_matches("%29").split("%29%2C");
    let series = queries.enumerate().filter_map(|(index, query)| {
        let (metric, _) = query.split_once("%7Benv%3Aprod%7D")?;
        let step: i64 = query.rsplit("%28").next()?.trim_start_matches("sum%2C").parse().ok()?;
        let value = |start: i64| match metric {
            "sum%3Atrace.servlet.request.hits" => Some(40.0 * step as f64),
            "sum%3Atrace.servlet.request.errors" => Some(20.0 * bad_seconds.range(start..start + step).count() as f64).filter(|errors| *errors > 0.0),
            "p95%3Atrace.servlet.request" => Some(0.05),
            _ => None,
        };
        let starts = (from / step..=to / step).map(|period| period * step);
        let points = Vec::from_iter(starts.filter_map(|start| Some(json!([start as f64 * 1000.0, value(start)?]))));
        (!points.is_empty()).then(|| json!({"query_index": index, "scope": "env:prod,service:storefront", "pointlist": points}))
    });
    Reply::Status(
        200,
        json!({"status": "ok", "series": Value::from_iter(series)}).to_string(),
    )
}
