//! A staged rollout with a migration, on two real control planes: a bad release ends in the first cluster.

use crate::{APPLY_BOUND, REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::{Author, Fleet, FleetOptions, wait};
use serde_json::Value;

const FLEET: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: staging}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: production}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: default}, spec: {confirmFor: 3s, verifyFor: 4s, cooldown: 0s}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  path: shop
  clusters: [staging, production]
  mode: auto
  rollout: {partitions: [{clusters: [staging]}]}
";
const FILE: &str = "shop/shop.yaml";
const SHOP: &str = "
apiVersion: batch/v1
kind: Job
metadata: {generateName: migrate-, annotations: {argocd.argoproj.io/hook: PreSync}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: 'registry.example/migrate:1'}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: main, image: 'registry.example/web:1'}]
";
const JOB: &str = "/apis/batch/v1/namespaces/default/jobs/migrate";
const WEB: &str = "/apis/apps/v1/namespaces/default/deployments/web";

#[test]
fn a_bad_migration_is_reverted_in_the_first_cluster_and_a_good_one_reaches_all() {
    let seed = folder_with(
        "rollout-seed",
        &[(".regraft/fleet.yaml", FLEET), (FILE, SHOP)],
    );
    let options = FleetOptions {
        clusters: &["staging", "production"],
        members: 1,
        repository: seed.path(),
    };
    let mut fleet = Fleet::start("rollout", &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    fleet.wait_verified(SETTLE_BOUND).unwrap();
    let first_run = get(&mut fleet, "production", JOB)["metadata"]["uid"].take();

    let good = SHOP.replace(":1'", ":2'");
    person
        .write(FILE, &good.replace("migrate:2", "migrate:nopull"))
        .unwrap();
    person.publish("Release 2").unwrap();
    let incident = fleet.wait_ended("shop", REPAIR_BOUND).unwrap();
    assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    assert_eq!(get(&mut fleet, "staging", WEB)["metadata"]["generation"], 1);
    assert_eq!(
        get(&mut fleet, "production", WEB)["metadata"]["generation"],
        1
    );
    assert_eq!(
        get(&mut fleet, "production", JOB)["metadata"]["uid"],
        first_run
    );
    assert_eq!(fleet.git.repository().file_at("main", FILE).unwrap(), SHOP);

    person.pull().unwrap();
    person.write(FILE, &good).unwrap();
    person.publish("Release 2 with its migration").unwrap();
    let arrives = || match get(&mut fleet, "production", WEB) {
        web if web["metadata"]["generation"] == 1 => Err(web.to_string()),
        _ => Ok(()),
    };
    wait::until("production has the release", 2 * APPLY_BOUND, arrives).unwrap();
    let job = get(&mut fleet, "production", JOB);
    assert_ne!(job["metadata"]["uid"], first_run);
    assert_eq!(job["status"]["succeeded"], 1);
}

fn get(fleet: &mut Fleet, cluster: &str, path: &str) -> Value {
    fleet.cluster(cluster).api().get(path).unwrap()
}
