//! Objects that wait, or never settle, beside workloads that run.

use crate::scenarios::shop::{GOOD, Shop, configuration, manifest};
use crate::world::objects::{listed, running};
use crate::world::{MANIFEST, SECOND, THIRD, World, target};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::finding::{Change, FailureClass};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Action;
use regraft_model::{Health, Object, Seconds, Timestamp};
use regraft_state::command::Transition;
use serde_json::json;

const STUCK: &str = "StatefulSet.apps shop/db";
const WEB: &str = "Deployment.apps shop/web";

/// The shop, and a StatefulSet that never gets a pod.
fn with_database(web: u32, database: u32) -> String {
    let spec = format!("{{template: {{spec: {{containers: [{{image: 'db:{database}'}}]}}}}}}");
    let set = "apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}";
    format!("{}---\n{{{set}, spec: {spec}}}\n", manifest(web, 1))
}

/// A shop whose database has been stuck since the commit that added both.
fn stuck_from_the_start() -> Shop {
    let mut shop = Shop::unverified("");
    shop.lists.push(listed("apps/v1", "StatefulSet"));
    shop.push(GOOD, "s", &with_database(1, 1));
    shop.pod("1", running(), true);
    shop.wait(30);
    assert_ne!(verified(&shop), GOOD, "it may only be slow");
    shop.advance(600_000);
    shop.wait(30);
    shop
}

fn verified(shop: &Shop) -> String {
    shop.status().verified.unwrap().revision.to_string()
}

fn database_settles(shop: &mut Shop) {
    let git = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db", "namespace": "shop"},
        "spec": {"template": {"spec": {"containers": [{"image": "db:1"}]}}}});
    let mut live = regraft_diff::stamp(&"web".into(), "i", vec![Object(git)])
        .remove(0)
        .0;
    live["status"] = json!({"replicas": 1, "readyReplicas": 1, "currentReplicas": 1});
    shop.see(live);
}

#[test]
fn workloads_are_verified_beside_one_that_never_settles_and_that_one_is_not() {
    let mut shop = stuck_from_the_start();
    let status = shop.status();
    assert_eq!(verified(&shop), GOOD);
    assert_eq!(
        (status.health, status.is_well_since()),
        (Health::Progressing, None)
    );
    assert_eq!(Vec::from_iter(status.verified_inputs.keys()), [WEB]);
    database_settles(&mut shop);
    shop.wait(2);
    assert!(!shop.status().verified_inputs.contains_key(STUCK));
    shop.wait(10);
    assert!(shop.status().verified_inputs.contains_key(STUCK));
    assert!(shop.status().unsettled.is_empty());
}

#[test]
fn a_bad_release_beside_a_workload_that_never_settles_is_blamed_and_its_repair_is_verified() {
    let mut shop = stuck_from_the_start();
    let good = shop.status().verified_inputs;
    shop.push(SECOND, "u", &with_database(2, 1));
    shop.crash("2");
    shop.wait(20);
    assert_eq!(shop.changes(), [Change::Changed]);
    assert_eq!(
        shop.status().findings[0].symptom.class,
        FailureClass::CrashLoopBackOff
    );
    assert_eq!(verified(&shop), GOOD);

    let incident = shop.view().incidents.keys().next().unwrap().clone();
    let mut plan = Box::new(shop.plan(&incident, vec![]));
    plan.parent = SECOND.into();
    if let Action::Rollback(rollback) = &mut plan.action {
        rollback.restored_inputs = good;
    }
    let deadline = Timestamp(shop.now).plus(Seconds(900));
    shop.transition(&incident, Transition::Plan { plan, deadline });
    shop.committed(&incident, THIRD);
    shop.push(THIRD, "s", &with_database(1, 1));
    shop.restarts = 0;
    shop.pod("2", running(), true);
    shop.wait(30);
    let ended = &shop.view().incidents[&incident];
    let outcome = ended.outcome.as_ref().map(|outcome| outcome.kind);
    assert_eq!(outcome, Some(OutcomeKind::Verified), "{}", ended.waits_for);
}

#[test]
fn a_failure_beside_a_workload_that_never_settles_recovers_by_itself() {
    let mut shop = stuck_from_the_start();
    shop.crash("1");
    shop.wait(20);
    assert_eq!(shop.incidents().len(), 1);
    shop.pod("1", running(), true);
    shop.wait(120);
    let ended = shop.view().incidents.values().next().cloned().unwrap();
    let outcome = ended.outcome.map(|outcome| outcome.kind);
    assert_eq!(outcome, Some(OutcomeKind::Recovered), "{}", ended.waits_for);
}

#[test]
fn a_workload_that_hangs_since_its_release_keeps_its_way_back() {
    let mut shop = stuck_from_the_start();
    database_settles(&mut shop);
    shop.wait(20);
    shop.push(SECOND, "u", &with_database(1, 2));
    shop.wait(30);
    assert_eq!(verified(&shop), GOOD);
    shop.push(THIRD, "v", &with_database(2, 2));
    shop.wait(30);
    assert_eq!(verified(&shop), GOOD);
}

#[test]
fn a_claim_that_waits_for_its_first_consumer_is_healthy_unless_its_class_is_missing() {
    let mut shop = Shop::verified();
    shop.lists.push(listed("v1", "PersistentVolumeClaim"));
    let git = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "backup", "namespace": "shop"}, "spec": {"storageClassName": "local"}});
    shop.push(SECOND, "u", &format!("{}---\n{git}", manifest(1, 1)));
    let mut live = regraft_diff::stamp(&"web".into(), "i", vec![Object(git)])
        .remove(0)
        .0;
    (live["metadata"]["uid"], live["status"]) = (json!("backup"), json!({"phase": "Pending"}));
    shop.see(live);
    shop.wait(10);
    assert_eq!(shop.status().health, Health::Healthy);
    assert_eq!(verified(&shop), SECOND);
    shop.see(json!({"kind": "Event", "metadata": {"name": "e"},
        "involvedObject": {"uid": "backup", "name": "backup", "namespace": "shop"},
        "reason": "ProvisioningFailed", "message": "no such class"}));
    shop.wait(1);
    assert_eq!(shop.status().health, Health::Progressing);
    assert!(shop.status().health_message.ends_with("no such class"));
}

#[test]
fn the_status_names_what_waits_for_its_readers_and_regraft_deletes_it_after_them() {
    let mut shop = Shop::unverified(", prune: true");
    // The first ConfigMaps stay, so that only one object leaves Git.
    let files = |settings: &str| {
        let shop = manifest(1, 1).replace("settings", settings);
        format!("{}---{shop}", MANIFEST)
    };
    shop.push(GOOD, "s", &files("settings"));
    let reader = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "old", "namespace": "shop"},
        "spec": {"references": ["ConfigMap/settings"]}});
    shop.see(reader.clone());
    shop.push(SECOND, "u", &files("newer"));
    shop.wait(10);
    assert_eq!(shop.status().sync.reason, "StillInUse");
    assert_eq!(verified(&shop), SECOND);
    let (kind, key) = (KindVersion::new("v1", "Pod"), Object(reader).key());
    shop.cluster_event(ClusterEvent::Gone { kind, key });
    shop.wait(6);
    assert_eq!(
        shop.cluster.applying.as_ref().unwrap().prune[0].0.name,
        "settings"
    );
}

#[test]
fn a_first_apply_that_never_succeeded_still_notes_the_files() {
    let mut world = World::new();
    world.configuration = configuration("");
    world.start();
    let inventories = ClusterEvent::Inventories(Default::default());
    world.cluster_event(inventories);
    for (revision, tree) in [(SECOND, "u"), (THIRD, "v")] {
        world.move_on(revision, &[("apps/web", tree)]);
        world.read_tree(revision, tree, MANIFEST);
        world.wait(1);
    }
    let request = world.cluster.applying.unwrap();
    assert_eq!(request.target, target());
    assert!(request.inventory_before.notes.files.is_some());
}
