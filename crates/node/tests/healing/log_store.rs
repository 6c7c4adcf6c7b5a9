//! Pods whose lines only a real OpenSearch has, with its default mapping. The play writes them as Fluent Bit and Filebeat do.

use crate::shop::{Setup, Shop, WEB, deployment, post};
use regraft_model::Timestamp;
use regraft_testbed::{OpenSearch, TestDir, unix_time_ms};
use serde_json::json;
use std::sync::Mutex;

/// Ten seconds of one pod. An error is new only if the old log reaches far enough back to have shown it.
const OLD_LINES: usize = 40;
/// Lines of one millisecond.
const TRACE: [&str; 3] = ["at first()", "at second()", "at third()"];

#[test]
#[ignore = "needs OpenSearch"]
fn stored_errors_revert_a_release_and_outlive_its_pods() {
    let dir = TestDir::new("log-store").unwrap();
    let store_dir = TestDir::new("log-store-data").unwrap();
    let store = OpenSearch::start(store_dir.path()).unwrap();
    let ship_at = |at: i64, namespace: &str, pod: &str, log: &str| {
        let record = json!({"@timestamp": Timestamp(at).to_rfc3339(), "stream": "stdout", "log": log,
            "kubernetes": {"namespace_name": namespace, "pod_name": pod, "container_name": "main", "labels": {"app": "web"}}});
        post(
            &store.url(),
            "/logstash-2026.01.01/_doc",
            &record.to_string(),
        );
    };
    let ship = |namespace: &str, pod: &str, log: &str| ship_at(unix_time_ms(), namespace, pod, log);
    // A shipper without Kubernetes metadata writes lines that no search finds.
    let nameless =
        json!({"@timestamp": Timestamp(unix_time_ms()).to_rfc3339(), "message": "started"});
    post(
        &store.url(),
        "/filebeat-9/_doc?refresh=true",
        &nameless.to_string(),
    );
    let files = [(WEB, deployment("web", json!({})))];
    let setup = Setup {
        policy: json!({"verifyFor": "15s"}),
        member: json!({"logStores": [{"cluster": "east", "url": store.url()}]}),
        files: &files,
        ..Setup::default()
    };
    let shop = Shop::start(dir, setup);
    let report = shop.fleet.ask(1, &["doctor", "--read-only"]).unwrap();
    assert!(report.contains("finds no pod logs"), "{report}");
    let bad_pod = Mutex::new(String::new());
    let serve = |pods: Vec<(String, bool)>| {
        for (pod, is_bad) in pods {
            ship("default", &pod, "level=info msg=\"took a job\"");
            // A store splits this name into the same word, and another.
            ship(
                "default-staging",
                &pod,
                "level=error msg=\"of another team\"",
            );
            if is_bad {
                ship(
                    "default",
                    &pod,
                    "level=error msg=\"cannot save the job\" password=hunter2hunter2",
                );
                let at = unix_time_ms();
                for line in TRACE {
                    ship_at(at, "default", &pod, line);
                }
                *bad_pod.lock().unwrap() = pod;
            }
        }
    };
    shop.beside(serve, || {
        let has_lines = || {
            let log = shop.fleet.ask(1, &["logs", "shop"]);
            let log = log.map_err(|error| error.to_string())?;
            (log.lines().count() >= OLD_LINES).then_some(()).ok_or(log)
        };
        regraft_testbed::wait::until("the store has lines", crate::shop::BOUND, has_lines).unwrap();
        shop.a_bad_release_is_reverted();
    });

    let report = shop.fleet.ask(1, &["doctor", "--read-only"]).unwrap();
    assert!(report.contains("has recent pod logs"), "{report}");
    let pod = bad_pod.into_inner().unwrap();
    assert!(shop.pods().iter().all(|(name, _)| *name != pod));
    let log = shop.fleet.ask(1, &["logs", "shop", &pod]).unwrap();
    assert!(
        log.contains("cannot save the job")
            && !log.contains("hunter2")
            && !log.contains("another team"),
        "{log}"
    );
    assert!(
        TRACE.map(|line| log.find(line).unwrap()).is_sorted(),
        "{log}"
    );
    let of_filebeat = json!({"@timestamp": Timestamp(unix_time_ms()).to_rfc3339(), "message": "shipped by Filebeat",
        "log": {"offset": 0}, "agent": {"type": "filebeat"},
        "kubernetes": {"namespace": "default", "pod": {"name": pod}, "container": {"name": "main"}}});
    post(
        &store.url(),
        "/filebeat-9/_doc?refresh=true",
        &of_filebeat.to_string(),
    );
    let log = shop.fleet.ask(1, &["logs", "shop", &pod]).unwrap();
    assert!(
        log.contains("shipped by Filebeat") && !log.contains("offset"),
        "{log}"
    );
    for name in ["web-*", "web\" OR *", "other-5d4f9-x2k9p"] {
        assert!(
            shop.fleet.ask(1, &["logs", "shop", name]).is_err(),
            "{name}"
        );
    }
}
