//! A service without request metrics, which only synthetic checks call. Prometheus and the blackbox exporter are real.

use crate::shop::{Setup, Shop, WEB, deployment};
use regraft_testbed::{BlackboxExporter, Inbox, Prometheus, Reply, TestDir};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// Starts the shop with a Prometheus that has one job. The member reads the checks while it verifies the first revision.
fn start(dir: TestDir, job: &Value) -> (Shop, Prometheus) {
    let configuration = json!({"global": {"scrape_interval": "2s"}, "scrape_configs": [job]});
    let prometheus =
        Prometheus::start_configured(&dir.path().join("prometheus"), &configuration.to_string())
            .unwrap();
    let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
    let rule = json!({"host": "www.shop.test", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}});
    let ingress = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "site"}, "spec": {"rules": [rule]}});
    let files = [
        (WEB, deployment("web", json!({}))),
        ("shop/site.yaml", format!("{ingress:#}\n")),
    ];
    let setup = Setup {
        cluster: json!({"metrics": {"url": prometheus.url(), "interval": "5s"}}),
        policy: json!({"verifyFor": "15s"}),
        files: &files,
        ..Setup::default()
    };
    (Shop::start(dir, setup), prometheus)
}

#[track_caller]
fn check_reverted(shop: &Shop, check: &str) {
    let ended = shop
        .a_bad_release_is_reverted_for("CheckFailing")
        .to_string();
    for words in [check, "the checks of default/web pass again"] {
        assert!(ended.contains(words), "{ended}");
    }
}

/// Plays with a shop whose bad release answers a probe of its Ingress with a status.
fn probe_ingress(status: u16, play: impl FnOnce(&Shop)) {
    let dir = TestDir::new(&format!("checks-{status}")).unwrap();
    let is_broken = Arc::new(AtomicBool::new(false));
    let breaks = Arc::clone(&is_broken);
    // The exporter's proxy answers for all hosts.
    let sites = Inbox::start(move |request| {
        let fails = match request.path() {
            "http://www.shop.test/cart" => breaks.load(Ordering::Relaxed),
            "http://www.shop.test/gone" => true,
            _ => false,
        };
        Reply::Status(if fails { status } else { 200 }, String::new())
    })
    .unwrap();
    let exporter = BlackboxExporter::start(dir.path(), &sites.url("")).unwrap();
    let urls = [
        "http://www.shop.test/cart",
        "http://www.shop.test/gone",
        "http://www.other.test/",
    ];
    let (shop, _prometheus) = start(dir, &exporter.probe_job("monitoring", "sites", &urls));
    let serve = |pods: Vec<(String, bool)>| {
        is_broken.store(pods.iter().any(|(_, is_bad)| *is_bad), Ordering::Relaxed);
    };
    shop.beside(serve, || play(&shop));
}

#[test]
fn a_failing_probe_of_an_ingress_reverts_a_release() {
    probe_ingress(500, |shop| {
        check_reverted(shop, "the check of http://www.shop.test/cart used to pass");
    });
}

#[test]
fn a_release_that_denies_the_probe_gets_a_proposal() {
    probe_ingress(403, |shop| {
        shop.person.replace(WEB, "web:1", "web:2").unwrap();
        shop.person.publish("Let only the office in").unwrap();
        let proposed = shop.incident("CheckFailing", |it| it["phase"] == "Proposed");
        let proposed = proposed.to_string();
        assert!(proposed.contains("may deny it on purpose"), "{proposed}");
    });
}

/// A mock writes the counters as Gatus does: each one appears with its first result.
#[test]
fn a_failing_endpoint_of_gatus_reverts_a_release() {
    let dir = TestDir::new("checks-gatus").unwrap();
    let results = Arc::new(Mutex::new(BTreeMap::<bool, u64>::new()));
    let counted = Arc::clone(&results);
    let gatus = Inbox::start(move |_| {
        let labels = r#"group="default",key="default_web",name="web",type="HTTP""#;
        let counters = counted.lock().unwrap().clone().into_iter();
        let lines = counters.map(|(success, count)| {
            format!("gatus_results_total{{{labels},success=\"{success}\"}} {count}\n")
        });
        Reply::Status(200, Vec::from_iter(lines).concat())
    })
    .unwrap();
    let address = gatus.url("").replace("http://", "");
    let job = json!({"job_name": "gatus", "static_configs": [{"targets": [address]}]});
    let (shop, _prometheus) = start(dir, &job);
    let run = |pods: Vec<(String, bool)>| {
        let has_passed = pods.iter().all(|(_, is_bad)| !*is_bad);
        *results.lock().unwrap().entry(has_passed).or_default() += 1;
    };
    shop.beside(run, || {
        // Ten seconds of passes.
        let has_passed = || {
            let passes = results.lock().unwrap().get(&true).copied();
            (passes >= Some(40))
                .then_some(())
                .ok_or_else(|| format!("{passes:?} passes"))
        };
        regraft_testbed::wait::until("the check passes", crate::shop::BOUND, has_passed).unwrap();
        check_reverted(&shop, "the Gatus check default/web used to pass");
    });
}
