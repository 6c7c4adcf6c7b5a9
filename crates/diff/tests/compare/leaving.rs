//! What left Git: what is deleted, what is let go, and what waits for a person.

use crate::bench::{
    Bench, config_map, deployment, many, names, namespace, notices, orphaned, pruned, reasons,
};
use regraft_diff::{Comparison, Complete, deletion_token};
use regraft_model::config::{DeletionPolicy, Prune};
use regraft_model::object::{PRUNE_ANNOTATION, PRUNE_DISABLED};
use regraft_model::{Object, ObjectKey};
use serde_json::json;

#[test]
fn what_left_git_is_pruned_in_reverse_order() {
    let mut bench = Bench::new([many(8), vec![deployment("web"), config_map("settings")]].concat());
    bench.settle();
    bench.objects.truncate(8);
    let comparison = bench.settle();
    assert_eq!(
        pruned(&comparison),
        ["Deployment.apps shop/web", "ConfigMap shop/settings"]
    );
    assert_eq!(bench.live.len(), 8);
}

#[test]
fn nothing_is_pruned_while_the_render_has_problems() {
    let mut bench = Bench::new(many(8));
    bench.settle();
    bench.objects.truncate(7);
    bench.complete = Complete::WithProblems;
    assert_eq!(bench.compare(), Comparison::default());
    assert_eq!(bench.inventory.entries.len(), 8, "still ours");
}

#[test]
fn one_object_may_always_go_but_the_cap_holds_the_rest_until_it_is_confirmed() {
    let mut bench = Bench::new(many(2));
    bench.settle();
    bench.objects.truncate(1);
    assert_eq!(pruned(&bench.settle()), ["ConfigMap shop/map-01"]);

    let mut bench = Bench::new(many(10));
    bench.settle();
    bench.objects.truncate(6);
    let comparison = bench.compare();
    assert_eq!(comparison.request, None, "4 of 10 are more than 30 %");
    let blocked = &comparison.blocked[0];
    insta::assert_snapshot!(blocked.message, @"Git no longer has 4 objects (ConfigMap shop/map-06, ConfigMap shop/map-07, ConfigMap shop/map-08, ConfigMap shop/map-09), and regraft deletes at most 3 at once (30% of the application); confirm with `regraft confirm-delete shop`, or restore them in Git");
    assert_eq!(blocked.objects.len(), 4);

    bench.confirmation = Some("something else".to_owned());
    assert_eq!(bench.compare().request, None);
    bench.confirmation = blocked.token.clone();
    assert_eq!(pruned(&bench.settle()).len(), 4);
    assert_eq!(bench.inventory.entries.len(), 6);
}

#[test]
fn objects_that_another_application_took_over_do_not_raise_the_cap() {
    let mut bench = Bench::new(many(10));
    bench.settle();
    bench.objects.truncate(3);
    for number in 5..10 {
        let live = bench.live_mut(&format!("map-0{number}"));
        live["metadata"]["labels"]["regraft.dev/application"] = json!("other");
    }
    let held = bench.compare();
    assert_eq!(reasons(&held), ["DeleteNeedsConfirmation"], "2 of 5");
}

#[test]
fn what_is_not_there_does_not_count_against_the_cap() {
    let mut bench = Bench::new(many(10));
    bench.settle();
    // As after an apply that the server refused: in the inventory, and never there.
    for object in bench.objects.split_off(6) {
        bench.live.remove(&Object(object).key());
    }
    bench.unseen = vec!["ConfigMap".to_owned()];
    let held = bench.compare();
    assert_eq!(
        reasons(&held),
        ["DeleteNeedsConfirmation"],
        "it is there through another version"
    );
    bench.unseen = vec![];
    assert_eq!(pruned(&bench.settle()).len(), 4);
    assert_eq!(bench.inventory.entries.len(), 6);
}

#[test]
fn what_waits_for_a_confirmation_is_not_let_go_because_new_objects_came() {
    let mut bench = Bench::new(many(5));
    bench.settle();
    bench.objects = [many(2), vec![deployment("one")]].concat();
    let comparison = bench.settle();
    assert_eq!(reasons(&comparison), ["DeleteNeedsConfirmation"]);
    assert_eq!(reasons(&bench.compare()), ["DeleteNeedsConfirmation"]);
    assert_eq!(bench.live.len(), 6);
}

#[test]
fn a_namespace_or_a_claim_waits_for_a_person_and_the_others_go() {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "shop"}});
    let mut bench =
        Bench::new([many(9), vec![namespace("old"), claim, deployment("web")]].concat());
    bench.settle();
    bench.objects.truncate(9);
    let comparison = bench.settle();
    assert_eq!(pruned(&comparison), ["Deployment.apps shop/web"]);
    assert_eq!(
        names(&comparison.blocked[0].objects),
        ["Namespace old", "PersistentVolumeClaim shop/data"]
    );
    assert_eq!(
        bench.inventory.entries.len(),
        11,
        "what waits is still ours"
    );
    bench.confirmation = comparison.blocked[0].token.clone();
    assert_eq!(
        pruned(&bench.settle()),
        ["PersistentVolumeClaim shop/data", "Namespace old"]
    );
}

#[test]
fn an_object_marked_to_be_kept_is_disowned_instead() {
    let mut bench = Bench::new(many(2));
    bench.settle();
    bench.live_mut("map-01")["metadata"]["annotations"][PRUNE_ANNOTATION] = json!(PRUNE_DISABLED);
    bench.objects.truncate(1);
    let comparison = bench.settle();
    assert_eq!(pruned(&comparison), Vec::<String>::new());
    assert_eq!(orphaned(&comparison), ["ConfigMap shop/map-01"]);
    assert_eq!(bench.live.len(), 2);
}

#[test]
fn without_prune_what_left_git_stays_and_is_disowned() {
    let mut bench = Bench::new(many(10));
    bench.application.prune = Prune::Keep;
    bench.settle();
    bench.objects.truncate(1);
    let comparison = bench.settle();
    assert_eq!(orphaned(&comparison).len(), 9);
    assert_eq!(bench.live.len(), 10);
    assert_eq!(bench.inventory.entries.len(), 1);
}

#[test]
fn what_a_finalizer_keeps_is_named_until_it_is_gone() {
    let mut bench = Bench::new(many(5));
    bench.settle();
    bench.live_mut("map-04")["metadata"]["finalizers"] = json!(["example.com/hold"]);
    let held = bench
        .live
        .last_key_value()
        .map(|(key, object)| (key.clone(), object.clone()));
    let (key, mut object) = held.unwrap();
    bench.objects.truncate(4);
    let comparison = bench.compare();
    assert_eq!(pruned(&comparison), ["ConfigMap shop/map-04"]);
    bench.apply(comparison.request.unwrap());
    object.0["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    bench.live.insert(key.clone(), object);

    bench.objects.push(deployment("web"));
    let comparison = bench.settle();
    assert_eq!(comparison.out_of_sync.len(), 1, "other changes arrive");
    insta::assert_snapshot!(notices(&comparison)[0], @"ConfigMap shop/map-04 was removed from Git and is terminating until its finalizers are removed (example.com/hold)");
    bench.live.remove(&key);
    bench.settle();
    assert_eq!(bench.compare(), Comparison::default());
    assert_eq!(bench.inventory.entries.len(), 5);
}

#[test]
fn a_namespace_that_kubernetes_never_deletes_is_let_go() {
    let mut bench = Bench::new([many(4), vec![namespace("default")]].concat());
    bench.settle();
    bench.objects.truncate(4);
    let comparison = bench.settle();
    assert_eq!(comparison.blocked, []);
    assert_eq!(orphaned(&comparison), ["Namespace default"]);
    insta::assert_snapshot!(notices(&comparison)[0], @"Namespace default was removed from Git; Kubernetes cannot delete it, so regraft only stops managing it");
    assert!(comparison.notices[0].is_final);
}

#[test]
fn an_application_that_left_git_is_orphaned_or_deleted_after_a_confirmation() {
    let mut bench = Bench::new(many(3));
    bench.settle();
    let orphaned = bench
        .retire(DeletionPolicy::Orphan)
        .request
        .expect("there are objects");
    assert_eq!((orphaned.orphan.len(), orphaned.prune.len()), (3, 0));
    assert!(orphaned.inventory.entries.is_empty());

    let blocked = bench.retire(DeletionPolicy::Delete);
    assert_eq!(blocked.request, None);
    insta::assert_snapshot!(blocked.blocked[0].message, @"shop was removed from Git, and its deletionPolicy is Delete: 3 objects would be deleted (ConfigMap shop/map-00, ConfigMap shop/map-01, ConfigMap shop/map-02); confirm with `regraft confirm-delete shop`, or restore the application in Git");
    bench.confirmation = blocked.blocked[0].token.clone();
    let request = bench
        .retire(DeletionPolicy::Delete)
        .request
        .expect("it is confirmed");
    assert_eq!(request.prune.len(), 3);
    bench.apply(request);
    assert_eq!(bench.retire(DeletionPolicy::Delete), Comparison::default());
}

#[test]
fn a_confirmation_names_the_exact_list_in_any_order() {
    let keys: Vec<_> = many(3)
        .into_iter()
        .map(|value| Object(value).key())
        .collect();
    let reversed: Vec<_> = keys.iter().rev().cloned().collect();
    let token = |keys: &[ObjectKey]| deletion_token(&"shop".into(), keys);
    assert_eq!(token(&keys), token(&reversed));
    assert_ne!(token(&keys), token(&keys[..2]));
    assert_ne!(token(&keys), deletion_token(&"other".into(), &keys));
}
