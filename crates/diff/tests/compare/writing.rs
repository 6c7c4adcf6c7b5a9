//! What is written, in which order, and what is in sync already.

use crate::bench::{Bench, config_map, deployment, many, namespace};
use regraft_diff::{Comparison, KnownEqual};
use regraft_model::Object;
use regraft_model::apply::{Inventory, StageWait};
use regraft_model::config::Difference;
use regraft_model::field::FieldPath;
use regraft_model::object::{DIGEST_ANNOTATION, FIELD_MANAGER};
use serde_json::{Value, json};
use std::collections::BTreeSet;

fn hpa(target: &str) -> Value {
    json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "scaler", "namespace": "shop"},
        "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}}})
}

#[test]
fn namespaces_and_kinds_come_first_and_are_waited_for() {
    let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.example.com"}});
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget",
        "metadata": {"name": "w", "namespace": "shop"}});
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"name": "web", "namespace": "shop"}});
    let bench = Bench::new(vec![
        widget,
        deployment("web"),
        account,
        namespace("shop"),
        crd,
    ]);
    let request = bench.compare().request.expect("all of it is new");
    let stages: Vec<_> = request
        .stages
        .iter()
        .map(|stage| {
            let kinds: Vec<_> = stage
                .objects
                .iter()
                .map(|staged| staged.object.kind().to_owned())
                .collect();
            (kinds.join(" "), stage.then)
        })
        .collect();
    assert_eq!(
        stages,
        [
            (
                "CustomResourceDefinition Namespace".to_owned(),
                StageWait::Established
            ),
            (
                "ServiceAccount Deployment Widget".to_owned(),
                StageWait::Nothing
            ),
        ]
    );
}

#[test]
fn what_is_applied_is_not_applied_again() {
    let mut bench = Bench::new(vec![
        namespace("shop"),
        deployment("web"),
        config_map("settings"),
    ]);
    let first = bench.settle();
    assert_eq!(first.out_of_sync.len(), 3);
    assert_eq!(bench.compare(), Comparison::default());
}

#[test]
fn only_what_drifted_is_written_and_its_path_is_named() {
    let mut bench = Bench::new(vec![deployment("web"), config_map("settings")]);
    bench.settle();
    bench.live_mut("web")["spec"]["template"]["spec"]["containers"][0]["image"] = json!("evil:1");
    let comparison = bench.settle();
    assert_eq!(
        comparison.out_of_sync[0].1,
        [".spec.template.spec.containers[name=web].image"]
    );
    assert_eq!(comparison.out_of_sync.len(), 1);
    assert_eq!(
        bench.live_mut("web")["spec"]["template"]["spec"]["containers"][0]["image"],
        "web:1"
    );
}

#[test]
fn a_field_that_left_git_makes_the_object_differ() {
    let mut bench = Bench::new(vec![config_map("settings")]);
    bench.objects[0]["data"]["extra"] = json!("x");
    bench.settle();
    bench.objects[0] = config_map("settings");
    let comparison = bench.compare();
    assert_eq!(
        comparison.out_of_sync[0].1,
        [format!(".metadata.annotations[\"{DIGEST_ANNOTATION}\"]")]
    );
}

#[test]
fn what_the_server_writes_differently_is_in_sync_once_a_dry_run_said_so() {
    let mut bench = Bench::new(vec![config_map("settings")]);
    bench.objects[0]["data"]["cpu"] = json!("1000m");
    bench.settle();
    bench.live_mut("settings")["data"]["cpu"] = json!("1");
    bench.live_mut("settings")["metadata"]["resourceVersion"] = json!("7");
    assert!(
        bench.compare().request.is_some(),
        "nobody said that they are equal"
    );
    let (key, live) = bench.live.iter().next().expect("one");
    bench.known_equal.insert(key.clone(), KnownEqual::of(live));
    let is_in_sync = |bench: &Bench| {
        let comparison = bench.compare();
        comparison.request.is_none() && comparison.out_of_sync.is_empty()
    };
    assert!(is_in_sync(&bench));
    bench.live_mut("settings")["metadata"]["resourceVersion"] = json!("8");
    bench.live_mut("settings")["status"] = json!({"seen": 1});
    assert!(is_in_sync(&bench), "a status update changes nothing");
    bench.live_mut("settings")["data"]["cpu"] = json!("2");
    assert!(bench.compare().request.is_some(), "it drifted since");
}

#[test]
fn replicas_are_left_to_the_autoscaler() {
    let mut bench = Bench::new(vec![deployment("web"), hpa("web")]);
    bench.settle();
    assert_eq!(bench.live_mut("web")["spec"].get("replicas"), None);
    bench.live_mut("web")["spec"]["replicas"] = json!(9);
    assert_eq!(bench.compare().request, None);
}

#[test]
fn an_autoscaler_that_comes_later_does_not_reset_the_replicas() {
    let mut bench = Bench::new(vec![deployment("web")]);
    bench.settle();
    bench.live_mut("web")["spec"]["replicas"] = json!(5);
    bench.live_mut("web")["metadata"]["managedFields"] =
        json!([{"manager": FIELD_MANAGER, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]);
    bench.objects.push(hpa("web"));
    bench.settle();
    assert_eq!(bench.live_mut("web")["spec"]["replicas"], 5);
}

#[test]
fn a_lost_inventory_is_written_again_without_touching_the_objects() {
    let mut bench = Bench::new(many(3));
    bench.settle();
    bench.inventory = Inventory::default();
    let request = bench.settle().request.expect("the inventory is missing");
    assert!(request.stages.is_empty() && request.prune.is_empty());
    assert_eq!(request.inventory.entries.len(), 3);
}

#[test]
fn a_job_that_removes_itself_runs_once_for_each_change() {
    let job = |image: &str, ttl: Value| {
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "move", "namespace": "shop"},
            "spec": {"ttlSecondsAfterFinished": ttl, "template": {"spec": {"containers": [{"image": image}]}}}})
    };
    let mut bench = Bench::new(vec![config_map("settings"), job("a", json!(5))]);
    bench.settle();
    bench.live.retain(|key, _| key.kind != "Job");
    assert_eq!(bench.compare(), Comparison::default());
    bench.objects[1] = job("b", json!(5));
    assert_eq!(bench.settle().out_of_sync.len(), 1);

    // One without it was deleted by somebody.
    bench.objects[1] = job("b", Value::Null);
    bench.settle();
    bench.live.retain(|key, _| key.kind != "Job");
    assert_eq!(bench.compare().out_of_sync.len(), 1);
}

/// As the edge tells of an object into which a person wrote a field.
fn added(bench: &mut Bench, paths: &[&str]) {
    bench.live_mut("web")["metadata"]["managedFields"] =
        json!([{"manager": "kubectl-edit", "added": paths}]);
}

#[test]
fn what_a_person_added_by_hand_is_taken_out_unless_it_is_left_to_others() {
    let mut bench = Bench::new(vec![deployment("web")]);
    bench.settle();
    let sidecar = ".spec.template.spec.containers[name=debug]";
    added(&mut bench, &[sidecar]);
    let differs = bench.compare().out_of_sync;
    assert_eq!(differs[0].1, [sidecar]);
    bench.application.hands_off.differences = vec![Difference {
        kind: "Deployment".to_owned(),
        fields: vec![FieldPath::parse(".spec.template.spec.containers[name=debug]").unwrap()],
        ..Difference::default()
    }];
    assert_eq!(bench.compare().out_of_sync, []);
    bench.application.hands_off.differences[0].kind = "Service".to_owned();
    assert_eq!(bench.compare().out_of_sync.len(), 1);
}

#[test]
fn what_an_apply_could_not_take_out_is_not_tried_for_ever() {
    let mut bench = Bench::new(vec![deployment("web")]);
    bench.settle();
    added(&mut bench, &[".spec.a"]);
    let live = Object(bench.live_mut("web").clone());
    bench.known_equal.insert(live.key(), KnownEqual::of(&live));
    assert_eq!(bench.compare().request, None);
    added(&mut bench, &[".spec.a", ".spec.b"]);
    assert_eq!(bench.compare().out_of_sync[0].1, [".spec.b"]);
}

#[test]
fn a_field_that_somebody_else_writes_whatever_we_do_is_his() {
    let mut bench = Bench::new(vec![deployment("web")]);
    bench.settle();
    bench.live_mut("web")["spec"]["replicas"] = json!(9);
    let differs = bench.compare().out_of_sync;
    assert_eq!(differs[0].1, [".spec.replicas"]);
    let path = FieldPath::parse(&differs[0].1[0]).unwrap();
    bench
        .ceded
        .insert(differs[0].0.clone(), BTreeSet::from([path]));
    bench.settle();
    // Another member knows only what the object says.
    bench.ceded.clear();
    bench.objects[0]["spec"]["paused"] = json!(true);
    bench.settle();
    assert_eq!(bench.live_mut("web")["spec"]["replicas"], 9);
    bench.objects[0]["spec"]["replicas"] = json!(3);
    assert_eq!(bench.settle().notices, []);
    assert_eq!(bench.live_mut("web")["spec"]["replicas"], 3);
}

#[test]
fn what_a_controller_wrote_is_no_drift_and_is_named() {
    let mut bench = Bench::new(vec![deployment("web")]);
    bench.settle();
    bench.live_mut("web")["spec"]["replicas"] = json!(0);
    bench.live_mut("web")["metadata"]["managedFields"] =
        json!([{"manager": "flagger", "written": [".spec.replicas"]}]);
    let comparison = bench.compare();
    assert_eq!(comparison.request, None);
    insta::assert_snapshot!(comparison.notices[0].message, @"Deployment.apps shop/web: regraft leaves .spec.replicas to flagger, and does not reset that field until it changes in Git");
    bench.objects[0]["spec"]["replicas"] = json!(3);
    assert!(
        bench.compare().out_of_sync[0]
            .1
            .contains(&".spec.replicas".to_owned())
    );
}

#[test]
fn only_what_was_changed_is_told_where_the_server_writes_other_values_otherwise() {
    let mut wanted = deployment("web");
    wanted["spec"]["cpu"] = json!("1000m");
    let mut bench = Bench::new(vec![wanted]);
    bench.settle();
    bench.live_mut("web")["spec"]["cpu"] = json!("1");
    let live = Object(bench.live_mut("web").clone());
    bench.known_equal.insert(live.key(), KnownEqual::of(&live));
    let comparison = bench.compare();
    assert_eq!(comparison.request, None);
    let (key, paths) = comparison.written_otherwise.into_iter().next().unwrap();
    assert_eq!(paths, [".spec.cpu"]);
    bench.known_equal.get_mut(&key).unwrap().written_otherwise = paths;
    bench.live_mut("web")["spec"]["replicas"] = json!(9);
    bench.live_mut("web")["metadata"]["resourceVersion"] = json!("8");
    assert_eq!(bench.compare().out_of_sync[0].1, [".spec.replicas"]);
}
