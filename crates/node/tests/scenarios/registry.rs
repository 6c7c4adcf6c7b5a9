//! A chart from a registry, with real parts. While the registry is down, the cluster keeps the old version and other
//! applications go on. The new version then turns out to be bad, and regraft reverts it.

use crate::{APPLY_BOUND, CLUSTER, REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::charts::{Answer, ChartServer};
use regraft_testbed::fleet::list;
use regraft_testbed::{Author, Fleet, FleetOptions, wait};
use std::path::Path;
use std::process::Command;

const CONFIGURATION: &str = ".regraft/fleet.yaml";
const LOCK: &str = ".regraft/locks/shop.lock";
const FLEET: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu-west}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: default}
spec: {confirmFor: 3s, verifyFor: 4s}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: wiki}
spec: {path: wiki, clusters: [eu-west]}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  source: {url: 'URL', chart: web, version: 1.0.0}
  clusters: [eu-west]
  mode: auto
  prune: true
";
const WIKI: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: before}}";
const DEPLOYMENT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: 'registry.example/web:{{ .Values.tag }}'}]
";

#[test]
fn a_dead_registry_delays_only_its_chart_and_a_bad_version_is_reverted() {
    let registry = ChartServer::start().unwrap();
    for (version, values) in [("1.0.0", "tag: good"), ("1.1.0", "tag: crash-2")] {
        let files = [("templates/web.yaml", DEPLOYMENT), ("values.yaml", values)];
        registry.publish("web", version, &files).unwrap();
    }
    let mut fleet = start(&registry);
    fleet.wait_verified(SETTLE_BOUND).unwrap();
    fleet.ask(1, &["diff", "shop"]).unwrap();

    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    let good = [CONFIGURATION, LOCK].map(|it| person.read(it).unwrap());
    person.replace(CONFIGURATION, "1.0.0", "1.1.0").unwrap();
    lock(person.path());
    registry.answer(|_| Some(Answer::Never));
    person.publish("Upgrade the shop").unwrap();
    person.replace("wiki/a.yaml", "before", "after").unwrap();
    person.publish("Change the wiki").unwrap();
    let api = fleet.cluster(CLUSTER).api().clone();
    let wiki = || api.get("/api/v1/namespaces/default/configmaps/after");
    wait::until("the wiki changes", APPLY_BOUND, || {
        wiki().map_err(|it| it.to_string())
    })
    .unwrap();

    registry.answer(|_| Some(Answer::Full(503, "Retry-After: 1".to_owned(), Vec::new())));
    let named = fleet.wait_for(
        "the source is named",
        APPLY_BOUND,
        &["get", "applications"],
        |found| {
            let place = format!("{CONFIGURATION}:20:11: SourceUnavailable");
            list(found)
                .any(|it| it.to_string().contains(&place))
                .then_some(())
                .ok_or(found.to_string())
        },
    );
    named.unwrap();
    let image = || {
        let web = api.get("/apis/apps/v1/namespaces/default/deployments/web");
        web.unwrap()["spec"]["template"]["spec"]["containers"][0]["image"].clone()
    };
    assert_eq!(image(), "registry.example/web:good");

    registry.answer(|_| None);
    let incident = fleet.wait_ended("shop", REPAIR_BOUND).unwrap();
    assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    person.pull().unwrap();
    assert_eq!(
        [CONFIGURATION, LOCK].map(|it| person.read(it).unwrap()),
        good
    );
    assert_eq!(image(), "registry.example/web:good");
}

fn start(registry: &ChartServer) -> Fleet {
    let configuration = FLEET.replace("URL", &registry.oci_url());
    let seed = folder_with(
        "registry-seed",
        &[
            (CONFIGURATION, configuration.as_str()),
            ("wiki/a.yaml", WIKI),
        ],
    );
    lock(seed.path());
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 1,
        repository: seed.path(),
    };
    Fleet::start("registry", &options).unwrap()
}

fn lock(folder: &Path) {
    let cache = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_regraft"));
    command
        .arg("lock")
        .arg(folder)
        .env("XDG_CACHE_HOME", cache.path())
        .env_remove("REGRAFT_CONFIG");
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
