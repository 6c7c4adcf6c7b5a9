//! What a real Prometheus says of load and of a new version, and the commits that answer it.

mod keda;

use crate::{CLUSTER, REPAIR_BOUND, SETTLE_BOUND, Stage, examples_with_one_member};
use regraft_testbed::{Load, Past, Prometheus, Stopwatch};
use serde_json::Value;
use std::time::Duration;

const MANIFEST: &str = "apps/storefront/deployment.yaml";
/// What simulated pods take for errors a second: a quarter of the usual requests to each.
const FAILS: &str =
    "    metadata:\n      annotations:\n        testbed.regraft.dev/errors: \"5\"\n      labels:";
/// Twelve pods are exchanged one after another, and then have to be bad for longer than rates tell of their first seconds.
const REVERT_BOUND: Duration = Duration::from_secs(240);
const DAY: Duration = Duration::from_secs(24 * 3600);
const SCRAPES: Duration = Duration::from_secs(5);
/// Requests a second that each of the three pods served for days.
const USUAL: f64 = 20.0;

#[test]
fn four_times_the_load_raises_replicas_by_a_commit() {
    let (fleet, person) = examples_with_one_member("load");
    let mut stage = Stage { fleet, person };
    stage.only_one_cluster_and_three_modes();
    let (_prometheus, load) = stage.serve_the_usual_load();

    load.set(12.0 * USUAL);
    let surge = Stopwatch::start();
    let raised = stage
        .fleet
        .wait_for(
            "replicas are raised",
            REPAIR_BOUND,
            &["get", "services", "storefront/storefront"],
            |known| {
                let text = stage.fleet.git.repository().file_at("main", MANIFEST);
                let text = text.map_err(|error| error.to_string())?;
                match text.contains("replicas: 3") {
                    true => Err(format!("{known:#}")),
                    false => Ok(text),
                }
            },
        )
        .unwrap();
    println!(
        "from the surge to its commit: {:.1} s",
        surge.elapsed().as_secs_f64()
    );
    let known = stage.person.read(MANIFEST).unwrap();
    assert_eq!(raised, known.replace("replicas: 3", "replicas: 12"));
    let incident = stage.fleet.wait_ended("storefront", REPAIR_BOUND).unwrap();
    assert_eq!(incident["class"], "Surge", "{incident:#}");
    assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    let reverted = stage.a_version_that_only_metrics_call_bad_is_reverted(&raised);
    println!("from the push of a bad version to its revert: {reverted:.1} s");
    stage.a_load_test_is_left_alone();
}

impl Stage {
    /// Three pods get the load of the last three days, and regraft has learned it.
    fn serve_the_usual_load(&mut self) -> (Prometheus, Load) {
        let pods = ["aaaaa", "bbbbb", "ccccc"].map(|it| format!("storefront-5d4f9-{it}"));
        let past = Past::of(3 * DAY, Duration::from_secs(60));
        let past = pods
            .iter()
            .fold(past, |past, pod| past.pod(("storefront", pod), |_| USUAL));
        let dir = self.fleet.dir().to_owned();
        let plane = self.fleet.cluster(CLUSTER);
        let prometheus = Prometheus::start(&dir, plane, SCRAPES, Some(&past)).unwrap();
        prometheus.publish(plane).unwrap();
        let load = Load::start(
            plane,
            ("storefront", "app.kubernetes.io/name=storefront"),
            3.0 * USUAL,
        );
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        let usual = self.wait_for_service("its load is known", |it| {
            it["state"] != "Unknown" && it["metrics"][0]["value"].as_f64() > Some(USUAL)
        });
        assert_eq!(usual["signals"], Value::Array(vec![]), "{usual:#}");
        self.wait_for_baselines();
        (prometheus, load)
    }

    /// To Kubernetes all of its pods are healthy.
    fn a_version_that_only_metrics_call_bad_is_reverted(&mut self, good: &str) -> f64 {
        self.person.pull().unwrap();
        let bad = good.replace("    metadata:\n      labels:", FAILS);
        assert_ne!(good, bad);
        self.person.write(MANIFEST, &bad).unwrap();
        self.person.publish("Answer faster").unwrap();
        let pushed = Stopwatch::start();
        let question = ["get", "incidents"];
        let is_reverted = |known: &Value| {
            let text = self.fleet.git.repository().file_at("main", MANIFEST);
            match text.map_err(|error| error.to_string())? == good {
                true => Ok(()),
                false => Err(format!("{known:#}")),
            }
        };
        self.fleet
            .wait_for(
                "the version is reverted",
                REVERT_BOUND,
                &question,
                is_reverted,
            )
            .unwrap();
        let reverted = pushed.elapsed().as_secs_f64();
        let incident = self.fleet.wait_ended("storefront", REPAIR_BOUND).unwrap();
        assert_eq!(incident["class"], "HighErrorRate", "{incident:#}");
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
        reverted
    }

    /// A person announces one with kubectl.
    fn a_load_test_is_left_alone(&mut self) {
        let announce = |stage: &mut Self, until: &str| {
            let annotation = format!("regraft.dev/load-test-until{until}");
            let command = [
                "annotate",
                "deployment",
                "storefront",
                "-n",
                "storefront",
                &annotation,
            ];
            stage.fleet.cluster(CLUSTER).kubectl(command).unwrap();
        };
        announce(self, "=2199-01-31T18:00:00Z");
        let is_known = |it: &Value| {
            let told = it["message"].as_str().unwrap_or_default();
            told.contains("a load test runs until 2199-01-31T18:00:00")
        };
        self.wait_for_service("the load test is known", is_known);
        announce(self, "-");
        self.wait_for_service("the load test is over", |it| !is_known(it));
    }

    /// What is usual is told to other clusters within seconds after it is known.
    fn wait_for_baselines(&self) {
        let question = ["get", "baselines", "storefront/storefront"];
        let told = |found: &Value| {
            let rows = found.as_array().into_iter().flatten();
            let has_samples = |row: &&Value| row["samples"].as_u64() > Some(200);
            let metrics: Vec<_> = rows.filter(has_samples).map(|row| &row["metric"]).collect();
            let is_told = |name: &str| metrics.iter().any(|it| *it == name);
            match is_told("requests") && is_told("*carried") {
                true => Ok(()),
                false => Err(format!("{found:#}")),
            }
        };
        self.fleet
            .wait_for("baselines are shared", SETTLE_BOUND, &question, told)
            .unwrap();
    }

    fn wait_for_service(&self, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        let question = ["get", "services", "storefront/storefront"];
        self.fleet
            .wait_for(what, SETTLE_BOUND, &question, |found| {
                let service = match found {
                    Value::Array(all) => all.first().cloned().unwrap_or_default(),
                    one => one.clone(),
                };
                match is_so(&service) {
                    true => Ok(service),
                    false => Err(format!("{service:#}")),
                }
            })
            .unwrap()
    }
}
