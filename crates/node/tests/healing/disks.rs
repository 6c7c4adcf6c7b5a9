//! Slow answers beside a slow disk and a lossy network, with a real Prometheus. The play serves the counters of both.

use crate::shop::{Setup, Shop, WEB, deployment};
use regraft_testbed::{Inbox, Past, Prometheus, Reply, TestDir, unix_time_ms};
use serde_json::json;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const REQUESTS: f64 = 20.0;

#[test]
fn the_page_for_slow_answers_names_the_disk_and_the_network() {
    let files = [(
        WEB,
        deployment(
            "web",
            json!({"annotations": {"testbed.regraft.dev/requests": "20"}}),
        ),
    )];
    let setup = Setup {
        cluster: json!({"metrics": {"interval": "5s"}}),
        files: &files,
        ..Setup::default()
    };
    let shop = Shop::start(TestDir::new("disks").unwrap(), setup);
    let pods = Vec::from_iter(shop.pods().into_iter().map(|(name, _)| name));
    let (counters, placed) = (counters(&pods[0]), placed(&pods[0]));
    let mut past =
        Past::of(Duration::from_secs(3 * 86_400), Duration::from_secs(120)).gauge(&placed, |_| 1e8);
    for (series, usual, _) in &counters {
        past = past.counter(series, |_| *usual);
    }
    for pod in &pods {
        past = past.pod(("default", pod), |_| REQUESTS);
        for le in ["0.1", "1", "+Inf"] {
            let bucket = format!(
                "http_request_duration_seconds_bucket{{namespace=\"default\",pod=\"{pod}\",le=\"{le}\"}}"
            );
            past = past.counter(&bucket, |_| REQUESTS);
        }
    }
    let (started_s, failed_s) = (now_s(), Arc::new(OnceLock::<f64>::new()));
    let since = Arc::clone(&failed_s);
    let exporter = Inbox::start(move |_| {
        let (well_s, bad_s) = (
            now_s() - started_s,
            since.get().map_or(0.0, |since| now_s() - since),
        );
        let lines = counters
            .iter()
            .map(|(series, usual, more)| format!("{series} {}\n", usual * well_s + more * bad_s));
        Reply::Status(200, lines.chain([format!("{placed} 1e8\n")]).collect())
    });
    let (exporter, plane) = (exporter.unwrap(), shop.fleet.clusters().next().unwrap());
    let jobs = json!([
        {"job_name": "nodes", "http_sd_configs": [{"url": plane.targets_url(), "refresh_interval": "1s"}]},
        {"job_name": "exporter",
            "static_configs": [{"targets": [exporter.url("").trim_start_matches("http://")]}]},
    ]);
    let configuration =
        json!({"global": {"scrape_interval": "2s"}, "scrape_configs": jobs}).to_string();
    let prometheus = Prometheus::start_remembering(
        &shop.fleet.dir().join("prometheus"),
        &configuration,
        Some(&past),
    )
    .unwrap();
    prometheus.publish(plane).unwrap();
    for name in [
        "latency",
        "diskIo",
        "diskPressure",
        "lostPackets",
        "nodeDiskIo",
        "nodeDiskPressure",
        "nodeLostPackets",
    ] {
        shop.wait_for_metric(name, |metric| !metric["usual"].is_null());
    }

    failed_s.set(now_s()).unwrap();
    shop.kubectl("annotate pods --all testbed.regraft.dev/capacity=5");
    let paged = shop.incident("Slow", |it| it["phase"] == "Ended");
    assert_eq!(paged["outcome"]["kind"], "Escalated", "{paged:#}");
    assert!(
        paged["committed"].is_null(),
        "a restart cannot help: {paged:#}"
    );
    let story = shop
        .fleet
        .ask(
            1,
            &[
                "describe",
                "incident",
                paged["id"].as_str().unwrap(),
                "--all",
            ],
        )
        .unwrap();
    assert!(
        story.contains("disk wait time is") && story.contains("packet loss on a node is"),
        "{story}"
    );
}

/// Each counter, its usual rate, and what the fault adds.
fn counters(pod: &str) -> Vec<(String, f64, f64)> {
    let pod = format!("namespace=\"default\",pod=\"{pod}\"");
    let (container, node) = (
        format!("{pod},container=\"main\""),
        "node=\"rack-1\"".to_owned(),
    );
    let all = [
        ("container_fs_writes_bytes_total", &container, 1e5, 0.0),
        (
            "container_pressure_io_waiting_seconds_total",
            &container,
            0.01,
            0.6,
        ),
        ("container_network_receive_errors_total", &pod, 0.0, 0.0),
        ("node_disk_read_bytes_total", &node, 1e6, 0.0),
        ("node_pressure_io_waiting_seconds_total", &node, 0.01, 0.0),
        ("node_network_receive_drop_total", &node, 0.01, 50.0),
    ];
    all.map(|(name, labels, usual, more)| (format!("{name}{{{labels}}}"), usual, more))
        .into()
}

/// A series that names the node of a pod.
fn placed(pod: &str) -> String {
    format!(
        "container_memory_working_set_bytes{{namespace=\"default\",pod=\"{pod}\",container=\"main\",node=\"rack-1\"}}"
    )
}

fn now_s() -> f64 {
    unix_time_ms() as f64 / 1000.0
}
