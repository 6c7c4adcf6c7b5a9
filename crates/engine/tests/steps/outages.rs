//! Requests fail while every pod is ready, and the cause is in another application or outside Git.

use crate::scenarios::services::{Services, server, waiting};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::assert_contains;
use crate::world::objects::deployment_status;
use regraft_model::TargetKey;
use regraft_model::impact::VerifiedBy;
use regraft_model::incident::OutcomeKind;
use regraft_state::command::Command;
use serde_json::json;

fn wrong_port() -> String {
    manifest("payment", "1").replace("targetPort: 8080", "targetPort: 8081")
}

/// One commit reverts the application's file in time, and its one incident is verified without a page.
#[track_caller]
fn check_reverted(shop: &mut Storefront, name: &str) {
    assert!(shop.failing_share() > 0.3);
    let to_incident = shop.seconds_until(|shop| !shop.incidents().is_empty());
    let to_commit = to_incident + shop.seconds_until(|shop| !shop.git.requests.is_empty());
    assert!(
        to_incident <= 180 && to_commit <= 300,
        "{to_incident} s, {to_commit} s"
    );
    shop.pass(900);
    assert_eq!(shop.repairs().len(), 1, "{:?}", shop.repairs());
    assert_eq!(shop.file(name), manifest(name, "1"), "{:?}", shop.repairs());
    assert_eq!(shop.stories(), [format!("{name}: Verified")]);
    assert_eq!(shop.pages, []);
}

fn is_verified(shop: &Storefront, name: &str) -> bool {
    let status = &shop.view().statuses[&TargetKey::new(&name.into(), &"eu".into())];
    status.verified == status.applied
}

#[test]
fn a_setting_of_an_unmeasured_service_that_makes_its_caller_fail_is_reverted() {
    let mut shop = Storefront::open();
    shop.commit("flags", manifest("flags", "1").replace("normal", "failing"));
    check_reverted(&mut shop, "flags");
    insta::assert_snapshot!(shop.git.requests[0].message);
}

/// The shop after a squashed pull request has broken `payment`, and regraft has committed its repair.
fn after_bad_pull_request(mode: &str) -> Storefront {
    let mut shop = Storefront::running(mode, "1.7.0");
    shop.failing_images.push("payment:1.8.0");
    shop.commit_as(
        "Release payment 1.8.0 (#412)",
        "payment",
        manifest("payment", "1.8.0"),
    );
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    shop.pass(10);
    shop
}

#[test]
fn a_rollback_has_the_impact_the_pull_request_the_reasons_and_the_figures() {
    let shop = after_bad_pull_request("auto");
    insta::assert_snapshot!(shop.git.requests[0].message);
}

#[test]
fn the_page_of_a_proposal_has_the_impact_and_the_pull_request() {
    let shop = after_bad_pull_request("propose");
    insta::assert_snapshot!(shop.pages.last().unwrap().1);
}

#[test]
fn a_release_that_only_makes_its_caller_fail_is_reverted() {
    let mut shop = Storefront::open();
    shop.commit("payment", manifest("payment", "strict"));
    check_reverted(&mut shop, "payment");
}

#[test]
fn a_bad_release_is_reverted_on_the_first_day_and_its_callers_page_nobody() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "bad"));
    check_reverted(&mut shop, "cart");
    let outcome = shop.newest_incident().outcome.unwrap();
    assert_contains(&outcome.message, "the requests to shop/cart succeed again");
}

#[test]
fn a_service_shows_its_impact_on_its_first_day() {
    let mut shop = Storefront::open();
    shop.locked.push("redis");
    shop.seconds_until(|shop| !shop.incidents().is_empty());
    let target = TargetKey::new(&"cart".into(), &"eu".into());
    let services = shop.services(&target);
    let impact = services.unwrap().remove(0).impact.unwrap();
    assert_contains(&impact.evidence, "of requests fail");
}

#[test]
fn a_wrong_port_is_reverted_and_the_good_release_before_it_stays() {
    let mut shop = Storefront::open();
    shop.commit("api", manifest("api", "2"));
    shop.commit("payment", wrong_port());
    check_reverted(&mut shop, "payment");
    assert_eq!(shop.file("api"), manifest("api", "2"));
    assert!(is_verified(&shop, "api"));
}

#[test]
fn crashing_pods_go_back_to_an_unverified_release_that_has_served_requests() {
    let mut shop = Storefront::open();
    shop.crashing_images.push("cart:4");
    for (image, seconds) in [("2", 600), ("3", 60), ("4", 900)] {
        shop.commit("cart", manifest("cart", image));
        shop.pass(seconds);
    }
    assert_eq!(
        shop.file("cart"),
        manifest("cart", "3"),
        "{:?}",
        shop.repairs()
    );
    assert_eq!(shop.stories(), ["cart: Verified"]);
}

#[test]
fn a_revert_does_not_bring_back_a_release_that_a_person_has_partly_undone() {
    let notes = "\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {a: b}}\n";
    let with_notes = |image| manifest("cart", image) + notes;
    let mut shop = Storefront::open();
    shop.crashing_images.extend(["cart:2", "cart:3"]);
    for (image, seconds) in [("2", 0), ("1", 120), ("3", 900)] {
        shop.commit("cart", with_notes(image));
        shop.pass(seconds);
    }
    assert_eq!(shop.file("cart"), with_notes("1"), "{:?}", shop.repairs());
}

#[test]
fn a_harmless_commit_to_the_same_application_in_the_same_poll_stays() {
    const NOTES: &str = "apps/payment/notes.yaml";
    let notes = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {a: b}}\n";
    for fault in [wrong_port(), manifest("payment", "bad")] {
        let mut shop = Storefront::open();
        shop.git.commit("Add notes", |files| {
            drop(files.insert(NOTES.to_owned(), notes.to_owned()))
        });
        shop.commit("payment", fault);
        check_reverted(&mut shop, "payment");
        let edits = shop.git.requests[0].edits.iter();
        let paths = Vec::from_iter(edits.map(|edit| edit.path.as_str()));
        assert_eq!(paths, ["apps/payment/all.yaml"]);
    }
}

#[test]
fn a_proposal_for_an_outage_hides_no_later_one_of_another_application() {
    let mut shop = Storefront::open();
    shop.keeps_connections = true;
    shop.commit("payment", wrong_port());
    shop.pass(1200);
    shop.keeps_connections = false;
    shop.seconds_until(|shop| !shop.pages.is_empty());
    shop.pass(120);
    shop.locked.push("redis");
    assert!(shop.seconds_until(|shop| shop.pages.len() == 2) <= 300);
    assert_contains(&shop.pages[1].1, "shop/cart in eu");
}

#[test]
fn a_wrong_port_that_shows_only_after_its_verification_gets_a_proposal() {
    let mut shop = Storefront::open();
    shop.keeps_connections = true;
    let culprit = shop.commit("payment", wrong_port());
    shop.pass(1200);
    assert!(is_verified(&shop, "payment"));
    shop.keeps_connections = false;
    assert!(shop.seconds_until(|shop| !shop.pages.is_empty()) <= 300);
    assert_contains(&shop.pages[0].1, "33% of requests to api are failing in eu");
    assert_contains(&shop.pages[0].1, &culprit);
    shop.pass(3600);
    let incident = shop.newest_incident();
    shop.replicate(&Command::Approve {
        incident: incident.id,
        diff_hash: incident.plan.unwrap().diff_hash,
    });
    shop.pass(900);
    assert_eq!(shop.file("payment"), manifest("payment", "1"));
    assert_eq!(shop.stories(), ["payment: Verified"]);
    let message = shop.newest_incident().outcome.unwrap().message;
    assert!(!message.contains("ready pods only"), "{message}");
    assert_eq!(shop.pages.len(), 1);
}

#[test]
fn a_service_without_pods_gets_a_proposal_until_its_callers_fail() {
    let mut shop = Storefront::open();
    shop.keeps_connections = true;
    shop.commit(
        "redis",
        manifest("redis", "1").replace("selector: {app: redis}", "selector: {app: rdis}"),
    );
    shop.pass(900);
    assert_eq!(shop.repairs(), ["proposed revert(redis): undo"]);
    shop.keeps_connections = false;
    assert!(shop.seconds_until(|shop| shop.failing_share() == 0.0) <= 300);
    shop.pass(900);
    assert_eq!(shop.stories(), ["redis: Verified"]);
    assert_eq!(shop.pages.len(), 1);
}

#[test]
fn a_verification_says_whether_requests_passed_through_the_application() {
    let target = TargetKey::new(&"cart".into(), &"eu".into());
    let mut shop = Storefront::open();
    assert_eq!(
        shop.view().statuses[&target].verified_by,
        Some(VerifiedBy::ReadyPods)
    );
    shop.commit("cart", manifest("cart", "2"));
    shop.pass(900);
    assert_eq!(
        shop.view().statuses[&target].verified_by,
        Some(VerifiedBy::Requests)
    );
}

#[test]
fn a_page_names_a_verified_release_on_the_path_for_an_hour() {
    for (age_s, is_named) in [(900, true), (3900, false)] {
        let mut shop = Storefront::open();
        let release = shop.commit("redis", manifest("redis", "2"));
        shop.pass(age_s);
        shop.locked.push("redis");
        shop.seconds_until(|shop| !shop.pages.is_empty());
        assert_eq!(shop.stories(), ["cart: Escalated"]);
        assert_eq!(shop.pages[0].1.contains(&release), is_named);
        // An expired change leaves the state with the next report.
        shop.commit("redis", manifest("redis", "3"));
        let statuses = shop.view().statuses.values();
        let mut changes = statuses.flat_map(|status| &status.traffic.changes);
        let is_stored = changes.any(|change| change.revision.short() == release);
        assert_eq!(is_stored, is_named);
    }
}

#[test]
fn a_verified_change_expires_without_a_report() {
    let mut shop = Storefront::open();
    shop.commit("redis", manifest("redis", "2"));
    shop.pass(900);
    let target = TargetKey::new(&"redis".into(), &"eu".into());
    let reported = shop.view().statuses[&target].clone();
    assert!(is_verified(&shop, "redis") && !reported.traffic.changes.is_empty());
    shop.pass(3000);
    assert_eq!(shop.view().statuses[&target], reported);
}

#[test]
fn a_fault_outside_git_pages_once_and_a_release_beside_the_path_stays() {
    let mut shop = Storefront::open();
    shop.commit("payment", manifest("payment", "2"));
    shop.locked.push("redis");
    assert!(shop.seconds_until(|shop| !shop.pages.is_empty()) <= 300);
    shop.pass(1200);
    assert_eq!(
        (shop.repairs(), shop.stories()),
        (vec![], vec!["cart: Escalated".to_owned()])
    );
    assert_eq!(shop.pages.len(), 1);
    insta::assert_snapshot!(shop.pages[0].1);
}

#[test]
fn a_revert_that_does_not_help_is_taken_back_and_a_page_follows() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.locked.push("redis");
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    assert!(shop.seconds_until(|shop| !shop.pages.is_empty()) <= 330);
    shop.pass(900);
    assert_eq!(shop.repairs(), ["revert(cart): roll", "heal(cart): undo"]);
    assert_eq!(shop.file("cart"), manifest("cart", "2"));
    assert_eq!(shop.stories(), ["cart: Escalated"]);
    assert!(
        shop.view().vetoes.is_empty(),
        "its own take-back is no veto"
    );
    assert_eq!(shop.pages.len(), 1);
    assert_contains(
        &shop.pages[0].1,
        "users are still affected (shop/cart in eu",
    );
    assert_contains(
        &shop.newest_incident().outcome.unwrap().message,
        "NothingHelped: shop/cart in eu",
    );
    insta::assert_snapshot!(shop.git.requests[1].message);

    let is_verified = |shop: &Storefront| {
        let key = regraft_model::TargetKey::new(&"cart".into(), &"eu".into());
        let status = shop.view().statuses[&key].clone();
        status.verified.map(|it| it.tree) == status.applied.map(|it| it.tree)
    };
    assert!(!is_verified(&shop), "its requests still fail");
    shop.locked.clear();
    shop.seconds_until(is_verified);
}

#[test]
fn the_next_suspect_follows_a_revert_that_did_not_help() {
    let mut shop = Storefront::open();
    shop.git.commit("Release api", |files| {
        drop(files.insert("apps/api/all.yaml".to_owned(), manifest("api", "2")))
    });
    shop.commit("payment", manifest("payment", "strict"));
    shop.seconds_until(|shop| shop.failing_share() == 0.0);
    shop.pass(900);
    assert_eq!(
        shop.repairs(),
        [
            "revert(api): roll",
            "heal(api): undo",
            "revert(payment): roll"
        ]
    );
    assert_eq!(shop.file("api"), manifest("api", "2"));
    assert_eq!(shop.stories(), ["api: Superseded", "payment: Verified"]);
    assert_eq!(shop.pages.len(), 1, "it outlasts ten minutes");
}

/// The text of regraft's newest commit, without its line breaks.
fn newest_message(shop: &Storefront) -> String {
    let message = &shop.git.requests.last().unwrap().message;
    Vec::from_iter(message.split_whitespace()).join(" ")
}

#[test]
fn a_revert_that_did_not_help_ranks_lower_until_one_helps() {
    const DEMOTION: &str = "revert of Deployment.apps shop/cart ranks lower: the last one did not help shop/cart in eu";
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.locked.push("redis");
    shop.seconds_until(|shop| shop.stories() == ["cart: Escalated"]);
    shop.locked.clear();
    for (replicas, is_demoted) in [("replicas: 2", true), ("replicas: 3", false)] {
        shop.pass(3900);
        let known = shop.git.requests.len();
        let release = manifest("cart", "bad").replace("replicas: 2", replicas);
        shop.commit("cart", release);
        shop.seconds_until(|shop| shop.incidents().iter().any(|incident| incident.is_open()));
        shop.pass(180);
        let story = format!("{:?}", shop.newest_incident().targets);
        assert_eq!(story.contains(DEMOTION), is_demoted, "{story}");
        if is_demoted {
            assert_eq!(shop.repairs()[known..], ["revert(cart): roll"]);
            assert_contains(&newest_message(&shop), DEMOTION);
        }
    }
}

/// A good `api` and a bad `payment` arrive together twice.
fn with_a_rival_twice(between: impl FnOnce(&mut Storefront)) -> Storefront {
    let mut shop = Storefront::open();
    let release_both = |shop: &mut Storefront, api: &str| {
        shop.git.commit("Release api", |files| {
            drop(files.insert("apps/api/all.yaml".to_owned(), manifest("api", api)))
        });
        shop.commit("payment", manifest("payment", "strict"));
    };
    release_both(&mut shop, "2");
    shop.pass(5400);
    let first = [
        "revert(api): roll",
        "heal(api): undo",
        "revert(payment): roll",
    ];
    assert_eq!(shop.repairs(), first);
    assert_eq!(shop.pages.len(), 1, "it outlasts ten minutes");
    between(&mut shop);
    release_both(&mut shop, "3");
    shop.pass(900);
    shop
}

#[test]
fn a_version_that_has_failed_before_outweighs_its_rival() {
    let shop = with_a_rival_twice(|_| {});
    assert_eq!(shop.file("api"), manifest("api", "3"));
    assert_eq!(
        shop.stories()[2..],
        ["payment: Escalated"],
        "{}",
        newest_message(&shop)
    );
    assert_eq!(shop.pages.len(), 2, "{:?}", shop.pages);
}

#[test]
fn a_suspect_whose_revert_did_not_help_is_not_reverted_again_beside_a_rival() {
    let shop = with_a_rival_twice(|shop| {
        let version = shop.view().bad_versions.keys().next().unwrap().clone();
        shop.replicate(&Command::ClearVersion {
            version,
            reason: "unsure".to_owned(),
        });
    });
    assert_eq!(shop.repairs()[3..], ["proposed revert(api): roll"]);
    assert_contains(
        &newest_message(&shop),
        "of payment is an equally likely cause",
    );
    assert_eq!(shop.file("api"), manifest("api", "3"));
    assert_eq!(
        shop.stories(),
        ["api: Superseded", "payment: Verified", "api: Proposed"]
    );
    assert_eq!(shop.pages.len(), 2, "{:?}", shop.pages);
}

#[test]
fn two_suspects_that_nothing_tells_apart_get_a_proposal_and_stay_unverified() {
    let mut shop = Storefront::open();
    shop.git.commit("Release cart", |files| {
        drop(files.insert("apps/cart/all.yaml".to_owned(), manifest("cart", "2")))
    });
    shop.commit("payment", manifest("payment", "strict"));
    shop.pass(900);
    assert_eq!(shop.repairs().len(), 1);
    assert_contains(&shop.repairs()[0], "proposed revert");
    assert_contains(
        &shop.git.requests[0].message.replace("\n ", ""),
        "an equally likely cause",
    );
    assert_eq!(shop.pages.len(), 1);
    assert!(!is_verified(&shop, "payment") && !is_verified(&shop, "cart"));
}

#[test]
fn a_person_who_reverts_first_is_not_paged_for_the_rates_that_linger() {
    let mut shop = Storefront::open();
    shop.commit("payment", wrong_port());
    shop.seconds_until(|shop| !shop.incidents().is_empty());
    shop.git.commit("Revert", |files| {
        drop(files.insert("apps/payment/all.yaml".to_owned(), manifest("payment", "1")))
    });
    shop.pass(1200);
    assert_eq!(shop.stories(), ["payment: Superseded"]);
    assert_eq!(shop.pages, []);
}

#[test]
fn a_good_release_of_a_callee_stays_while_the_rates_linger_after_a_persons_revert() {
    let mut shop = Storefront::open();
    shop.commit("redis", manifest("redis", "2"));
    // Without a history regraft cannot revert the cause before the person does.
    shop.git.loses_histories = true;
    shop.commit("cart", manifest("cart", "1").replace("normal", "failing"));
    shop.pass(180);
    let revert = shop.commit("cart", manifest("cart", "1"));
    shop.git.loses_histories = false;
    let reason = format!("metrics do not show yet whether {revert} is the fix");
    shop.seconds_until(|shop| {
        shop.incidents_of("redis")
            .iter()
            .any(|incident| incident.waits_for.contains(&reason))
    });
    shop.pass(900);
    assert_eq!(
        (shop.repairs(), shop.pages.len()),
        (vec![], 1),
        "only the missing history pages"
    );
}

#[test]
fn a_persons_revert_of_the_repair_is_a_veto() {
    let mut shop = Storefront::open();
    shop.commit("payment", wrong_port());
    check_reverted(&mut shop, "payment");
    shop.commit("payment", wrong_port());
    shop.pass(1500);
    assert_eq!(
        (shop.repairs().len(), shop.file("payment")),
        (1, &*wrong_port())
    );
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
}

#[test]
fn a_blip_during_a_rollout_gets_no_repair_and_no_page() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.locked.push("redis");
    shop.pass(30);
    shop.locked.clear();
    shop.pass(1200);
    assert_eq!((shop.repairs(), &shop.pages), (vec![], &vec![]));
    assert!(is_verified(&shop, "cart"));
}

#[test]
fn callers_that_crash_for_a_wrong_port_of_their_callee_get_it_back() {
    let mut shop = Storefront::open();
    shop.commit(
        "redis",
        manifest("redis", "1").replace("targetPort: 8080", "targetPort: 6379"),
    );
    shop.crash("cart", "");
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    shop.pass(60);
    shop.settle("cart");
    shop.pass(900);
    assert_eq!(shop.file("redis"), manifest("redis", "1"));
    assert_eq!((shop.repairs().len(), &shop.pages), (1, &vec![]));
    assert!(
        shop.stories().contains(&"redis: Verified".to_owned()),
        "{:?}",
        shop.stories()
    );
}

/// A commit to payment in the shop that is one application.
fn change_payment(shop: &mut Storefront, changed: &str) {
    let file = shop
        .file("shop")
        .replace(&manifest("payment", "1"), changed);
    shop.commit("shop", file);
}

#[test]
fn a_second_outage_of_an_application_pages_while_a_proposal_waits() {
    let mut shop = Storefront::in_one_application("propose");
    change_payment(&mut shop, &manifest("payment", "bad"));
    shop.pass(900);
    shop.locked.push("redis");
    assert!(shop.seconds_until(|shop| shop.pages.len() == 2) <= 300);
    shop.pass(900);
    assert_eq!(shop.stories(), ["shop: Proposed", "shop: Escalated"]);
    assert_eq!(shop.pages.len(), 2, "{:?}", shop.pages);
    assert_contains(&shop.pages[1].1, "shop/cart in eu");
}

#[test]
fn two_outages_of_one_application_each_get_their_answer_in_any_order() {
    for gap_s in [0, 60, 150, 240] {
        let mut shop = Storefront::in_one_application("auto");
        shop.locked.push("redis");
        shop.pass(gap_s);
        change_payment(&mut shop, &manifest("payment", "bad"));
        shop.pass(1500);
        let seen = format!("{gap_s} s: {:?} {:?}", shop.stories(), shop.pages);
        assert_eq!(shop.repairs(), ["revert(shop): roll"], "{seen}");
        assert_eq!((shop.stories().len(), shop.pages.len()), (2, 1), "{seen}");
        assert_contains(&shop.pages[0].1, "shop/cart in eu");
    }
}

/// cart's pods crash after a good release, and regraft has reverted it.
fn reverted_for_crashes() -> Services {
    let mut world = Services::of(&[("cart", server("cart", 1, ""))]);
    world.push(&[("cart", server("cart", 2, ""))]);
    world.crash("cart", "");
    world.drop_older_pods("cart");
    world.until(|world| !world.git.requests.is_empty());
    world.wait(5);
    assert_eq!(world.file("cart"), server("cart", 1, ""));
    world
}

#[test]
fn a_revert_after_which_the_pods_crash_as_before_is_taken_back() {
    let mut world = reverted_for_crashes();
    world.crash("cart", "");
    world.drop_older_pods("cart");
    world.until(|world| world.git.requests.len() == 2);
    world.wait(5);
    world.crash("cart", "");
    world.wait(120);
    assert_eq!(world.file("cart"), server("cart", 2, ""));
    assert_eq!((world.git.requests.len(), world.pages.len()), (2, 1));
    assert!(world.view().vetoes.is_empty());
    insta::assert_snapshot!(world.pages[0].1);
}

#[test]
fn a_take_back_is_only_proposed_if_the_failure_ends_before_it() {
    let mut world = reverted_for_crashes();
    world.git.loses_histories = true;
    world.crash("cart", "");
    world.drop_older_pods("cart");
    world.until(|world| regraft_remedy::owed(&world.newest_incident()).is_some());
    world.settle("cart");
    world.git.loses_histories = false;
    world.until(|world| world.git.requests.len() == 2);
    assert_eq!(world.file("cart"), server("cart", 1, ""));
    assert_eq!(world.git.proposals().len(), 1);
    let plan = format!("{:?}", world.newest_incident().plan);
    assert_contains(&plan, "the failure has now ended");
}

#[test]
fn a_revert_after_which_the_pods_fail_in_another_way_stays() {
    let mut world = reverted_for_crashes();
    world.pods("cart", &waiting("ImagePullBackOff", "not found"));
    world.drop_older_pods("cart");
    world.wait(120);
    assert_eq!((world.git.requests.len(), world.pages.len()), (1, 1));
    assert_contains(&world.pages[0].1, "the commit stays");
}

/// A commit to another application changes an object that governs the namespace.
fn governed(kind: &str, before: &str, after: &str) -> Services {
    let object = |more: &str| format!("{{{kind}, metadata: {{name: shop}}, {more}}}\n");
    let mut world = Services::of(&[
        ("cart", server("cart", 1, "")),
        ("platform", object(before)),
    ]);
    world.push(&[("platform", object(after))]);
    world
}

/// A quota of another application refuses cart's pods. The ReplicaSet controller retries so long after its revert.
fn check_quota_reverted(backoff_s: i64) {
    let limit = |size: &str| format!("spec: {{hard: {{limits.memory: {size}}}}}");
    let mut world = governed(
        "apiVersion: v1, kind: ResourceQuota",
        &limit("2Gi"),
        &limit("1Mi"),
    );
    let refusal = json!({"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate",
        "message": "pods \"cart-1-a\" is forbidden: exceeded quota: shop, requested: limits.memory=96Mi"});
    for pod in ["cart-1-n1", "cart-1-n2"] {
        world.delete(pod);
    }
    world.change("Deployment", "cart", |live| {
        live["status"] = deployment_status(0, 0, "NewReplicaSetAvailable");
    });
    world.patch("cart-1", &json!({"status": {"conditions": [refusal]}}));
    world.until(|world| !world.git.requests.is_empty());
    world.wait(5);
    assert_contains(world.file("platform"), "2Gi");
    world.wait(backoff_s);
    world.patch("cart-1", &json!({"status": {"conditions": []}}));
    world.settle("cart");
    world.wait(60);
    let outcome = world.incidents_of("platform").remove(0).outcome.unwrap();
    assert_eq!(
        (outcome.kind, &world.pages),
        (OutcomeKind::Verified, &vec![])
    );
}

#[test]
fn a_quota_of_another_application_that_refuses_the_pods_is_reverted() {
    check_quota_reverted(0);
}

#[test]
fn the_revert_of_a_quota_stays_while_the_controller_backs_off() {
    check_quota_reverted(400);
}

#[test]
fn pods_that_crash_for_no_known_reason_after_a_change_of_rights_get_a_proposal() {
    let rules = |verb: &str| {
        format!("rules: [{{apiGroups: [''], resources: [configmaps], verbs: [{verb}]}}]")
    };
    let role = "apiVersion: rbac.authorization.k8s.io/v1, kind: Role";
    let mut world = governed(role, &rules("get"), &rules("list"));
    world.crash("cart", "");
    world.wait(60);
    assert_eq!((world.git.proposals().len(), world.pages.len()), (1, 1));
    assert_contains(&world.pages[0].1, "The pods of cart are not ready in eu");
}
