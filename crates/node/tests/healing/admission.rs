//! A trio dry-runs a rollback in two clusters, each of which another member works in.

use regraft_testbed::fleet::{list, newest_incident};
use regraft_testbed::{Author, Fleet, FleetOptions, Port, TestDir};
use serde_json::{Value, json};
use std::time::Duration;

const BOUND: Duration = Duration::from_secs(90);
const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";
const FILE: &str = "shop/web.yaml";

const CONFIGURATION: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: west}}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: default}
spec: {mode: propose, confirmFor: 1s, verifyFor: 2s, cooldown: 0s, approvalTimeout: 1s, onApprovalTimeout: Proceed}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, clusters: [east, west]}
";
const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: 'shop:good'}]
";

/// A verified shop, whose two clusters have different members. `edit` changes the configuration of a member.
fn trio(edit: &dyn Fn(u64, String) -> String) -> Fleet {
    let dir = TestDir::new("admission").unwrap();
    let repository = dir.path().join("seed");
    for (path, text) in [(".regraft/fleet.yaml", CONFIGURATION), (FILE, WEB)] {
        let path = repository.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let options = FleetOptions {
        clusters: &["east", "west"],
        members: 3,
        repository: &repository,
    };
    let fleet = Fleet::start_edited(dir, &options, edit).unwrap();
    fleet.wait_verified(BOUND).unwrap();
    let targets = fleet.ask_any(&["get", "applications"]).unwrap();
    let members: Vec<&Value> = list(&targets).map(|it| &it["member"]).collect();
    assert_ne!(members[0], members[1], "{targets:#}");
    fleet
}

#[test]
fn a_trio_whose_admin_ports_are_closed_to_each_other_gets_its_rollback() {
    let closed = Port::reserve().unwrap();
    let fleet = trio(&|_, config| {
        let mut config: Value = serde_json::from_str(&config).unwrap();
        for peer in config["peers"].as_array_mut().unwrap() {
            peer["admin"] = json!(format!("127.0.0.1:{}", closed.number()));
        }
        config.to_string()
    });
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    person.replace(FILE, "shop:good", "shop:crash-1").unwrap();
    person.publish("Release 1").unwrap();
    let incident = fleet.wait_ended("shop", BOUND).unwrap();
    assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    let told = describe(&fleet, &incident);
    let words = told.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        words.contains("regraft could not do a dry run in"),
        "{told}"
    );
    assert!(words.contains("cannot reach member"), "{told}");
    assert!(!words.contains("got no response"), "{told}");
    assert!(!words.contains("Admission passed"), "{told}");
}

#[test]
fn an_unanswered_rollback_proceeds_and_a_denied_one_is_never_committed() {
    let fleet = trio(&|_, config| config);
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();

    person.replace(FILE, "shop:good", "shop:crash-1").unwrap();
    person.publish("Release 1").unwrap();
    let first = fleet.wait_ended("shop", BOUND).unwrap();
    assert_eq!(first["outcome"]["kind"], "Verified", "{first:#}");
    let told = describe(&fleet, &first);
    assert!(
        told.contains("the dry run succeeds in 2 clusters"),
        "{told}"
    );
    assert!(told.contains("nobody answered in time"), "{told}");

    forbid_the_good_image(&fleet);
    person.pull().unwrap();
    person.replace(FILE, "shop:good", "shop:crash-2").unwrap();
    let head = person.publish("Release 2").unwrap();
    let second = fleet.wait_for(
        "the second incident ends",
        BOUND,
        &["get", "incidents"],
        |all| {
            let newest = newest_incident(all, "shop").ok_or("no incident")?;
            let is_it = newest["id"] != first["id"] && newest["phase"] == "Ended";
            is_it.then(|| newest.clone()).ok_or(newest.to_string())
        },
    );
    let told = describe(&fleet, &second.unwrap());
    let words = told.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        words.contains("refused in east and 1 other cluster"),
        "{told}"
    );
    assert!(words.contains("that image has a known hole"), "{told}");
    assert_eq!(fleet.git.repository().head().unwrap(), head);
}

fn describe(fleet: &Fleet, incident: &Value) -> String {
    let id = incident["id"].as_str().unwrap();
    fleet
        .ask(1, &["describe", "incident", id, "--all"])
        .unwrap()
}

fn forbid_the_good_image(fleet: &Fleet) {
    let rules = json!([{"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["deployments"]}]);
    let validation = json!({"message": "that image has a known hole",
        "expression": "object.spec.template.spec.containers.all(it, it.image != 'shop:good')"});
    let objects = [
        (
            "validatingadmissionpolicies",
            json!({"matchConstraints": {"resourceRules": rules}, "validations": [validation]}),
        ),
        (
            "validatingadmissionpolicybindings",
            json!({"policyName": "holes", "validationActions": ["Deny"]}),
        ),
    ];
    for plane in fleet.clusters() {
        for (plural, spec) in &objects {
            let object = json!({"metadata": {"name": "holes"}, "spec": spec});
            plane
                .api()
                .create(&format!("{ADMISSION}/{plural}"), &object)
                .unwrap();
        }
    }
    for plane in fleet.clusters() {
        let path = "/apis/apps/v1/namespaces/default/deployments/web?dryRun=All";
        let is_loaded = || {
            plane
                .api()
                .merge(path, &json!({}))
                .err()
                .ok_or("it is admitted".to_owned())
        };
        regraft_testbed::wait::until("the policy is loaded", BOUND, is_loaded).unwrap();
    }
}
