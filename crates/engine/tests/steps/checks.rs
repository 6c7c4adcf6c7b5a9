//! Synthetic checks judge services that no request metric covers.

use crate::scenarios::services::{NODES, Services, server};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::objects::deployment_status;
use crate::world::{World, assert_contains};
use regraft_engine::Event;
use regraft_model::checks::{Check, CheckProgram, CheckRun, CheckRuns, CheckTarget};
use regraft_model::config::MetricsSpec;
use regraft_model::history::ReleaseVerdict;
use regraft_model::sight::EvidenceSource;
use regraft_model::{TargetKey, Timestamp};
use regraft_state::command::Command;

/// The service of a check, and whether the check passes.
type Outcome = (&'static str, bool);

/// Sends results, each of `count` runs.
fn send(shop: &mut World, outcomes: &[Outcome], count: u32) {
    let at = Timestamp(shop.now);
    let reading = outcomes.iter().map(|&(name, has_passed)| CheckRuns {
        check: Check {
            program: CheckProgram::Blackbox,
            prober: "probe".to_owned(),
            name: format!("http://{name}.shop"),
            variant: 0,
            targets: vec![CheckTarget::Service(format!("shop/{name}"))],
        },
        runs: vec![CheckRun {
            at,
            has_passed,
            is_denied: false,
            count,
        }],
    });
    shop.send(Event::Checked {
        cluster: "eu".into(),
        spec: MetricsSpec::default(),
        reading: reading.collect(),
    });
}

/// Runs checks once a minute.
fn probe(shop: &mut Storefront, minutes: usize, outcomes: impl Fn(&Storefront) -> Vec<Outcome>) {
    for _ in 0..minutes {
        shop.pass(60);
        let outcomes = outcomes(shop);
        send(shop, &outcomes, 1);
    }
}

/// The image `broken` fails only the check of `flags`: its pods are ready, and its caller's requests succeed.
fn by_image(shop: &Storefront) -> Vec<Outcome> {
    let mut deployments = shop.cluster.of_kind("Deployment");
    let is_broken = deployments.any(|live| live["spec"].to_string().contains("flags:broken"));
    vec![("flags", !is_broken), ("redis", true)]
}

fn checked_shop() -> Storefront {
    let mut shop = Storefront::open();
    probe(&mut shop, 4, by_image);
    shop
}

fn target(name: &str) -> TargetKey {
    TargetKey::new(&name.into(), &"eu".into())
}

fn verdict(shop: &Storefront, name: &str) -> ReleaseVerdict {
    let status = &shop.view().statuses[&target(name)];
    status.release.as_ref().unwrap().result
}

#[track_caller]
fn assert_undisturbed(shop: &Storefront) {
    assert_eq!(shop.repairs(), [""; 0]);
    assert_eq!(shop.stories(), [""; 0]);
}

#[test]
fn a_release_whose_check_keeps_failing_is_reverted_and_the_check_verifies_the_revert() {
    let mut shop = checked_shop();
    shop.commit("flags", manifest("flags", "broken"));
    probe(&mut shop, 4, by_image);
    assert_eq!(shop.file("flags"), manifest("flags", "1"));
    assert_contains(
        &shop.git.requests[0].message,
        "A synthetic check of flags was failing",
    );
    probe(&mut shop, 10, by_image);
    assert_eq!(shop.stories(), ["flags: Verified"]);
    let outcome = shop.newest_incident().outcome.unwrap();
    assert_contains(&outcome.message, "the checks of shop/flags pass again");
    assert!(
        shop.view()
            .bad_versions
            .values()
            .any(|bad| bad.version.to_string() == "flags:broken")
    );
    assert_eq!(shop.pages, []);
}

#[test]
fn a_revert_is_not_verified_while_its_check_is_silent() {
    let mut shop = checked_shop();
    shop.commit("flags", manifest("flags", "broken"));
    probe(&mut shop, 3, by_image);
    probe(&mut shop, 8, |_| vec![("redis", true)]);
    assert_eq!(shop.repairs(), ["revert(flags): roll"]);
    assert_ne!(shop.stories(), ["flags: Verified"]);
}

#[test]
fn a_check_that_fails_without_a_commit_pages_and_no_later_release_passes() {
    let mut shop = checked_shop();
    let failing = |_: &Storefront| vec![("flags", false), ("redis", true)];
    probe(&mut shop, 8, failing);
    assert_eq!(shop.stories(), ["flags: Escalated"]);
    assert_contains(
        &shop.pages[0].1,
        "the check of http://flags.shop used to pass",
    );
    // The member forgets that the check has ever passed.
    shop.restart();
    probe(&mut shop, 2, failing);
    shop.commit("flags", manifest("flags", "2"));
    probe(&mut shop, 20, failing);
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::Pending);
    assert_eq!(shop.repairs(), [""; 0]);
}

#[test]
fn a_check_that_always_failed_and_a_flap_revert_nothing() {
    for (passed_before, failing_minutes) in [(false, 10), (true, 1)] {
        let mut shop = Storefront::open();
        probe(&mut shop, 4, |_| vec![("flags", passed_before)]);
        shop.commit("flags", manifest("flags", "2"));
        probe(&mut shop, failing_minutes, |_| vec![("flags", false)]);
        probe(&mut shop, 10 - failing_minutes, |_| vec![("flags", true)]);
        assert_undisturbed(&shop);
        assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::TooLittleTraffic);
    }
}

#[test]
fn a_prober_whose_checks_all_fail_reverts_nothing_and_verifies_nothing() {
    let mut shop = checked_shop();
    shop.commit("flags", manifest("flags", "2"));
    probe(&mut shop, 20, |_| vec![("flags", false), ("redis", false)]);
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::Pending);
    probe(&mut shop, 3, by_image);
    assert_undisturbed(&shop);
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::TooLittleTraffic);
}

#[test]
fn a_prober_whose_checks_all_fail_pages_once_until_it_is_retired() {
    let mut shop = checked_shop();
    let failing = |_: &Storefront| vec![("flags", false), ("redis", false)];
    shop.commit("flags", manifest("flags", "2"));
    probe(&mut shop, 12, failing);
    let subjects = Vec::from_iter(shop.pages.iter().map(|(subject, _)| subject.as_str()));
    assert_eq!(subjects, ["checks/eu"]);
    assert_contains(&shop.pages[0].1, "all other checks of its prober");
    shop.replicate(&Command::RetireSource {
        source: EvidenceSource::Checks,
        place: "eu".to_owned(),
        application: None,
        reason: String::new(),
    });
    probe(&mut shop, 10, failing);
    assert!(shop.view().lost_sources().is_empty());
    assert!(verdict(&shop, "flags").is_verified());
}

#[test]
fn a_release_outlasts_checks_that_were_removed_but_not_checks_that_cannot_be_read() {
    let mut shop = checked_shop();
    shop.commit("flags", manifest("flags", "2"));
    shop.pass(1200);
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::Pending);
    assert_contains(&shop.pages[0].1, "cannot read the results of the synthetic");
    probe(&mut shop, 2, |_| Vec::new());
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::TooLittleTraffic);
}

#[test]
fn a_release_waits_for_a_check_that_runs_less_often_than_its_verification_takes() {
    let mut shop = Storefront::open();
    for _ in 0..3 {
        shop.pass(600);
        send(&mut shop, &[("flags", true)], 1);
    }
    shop.commit("flags", manifest("flags", "2"));
    shop.pass(540);
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::Pending);
    send(&mut shop, &[("flags", true)], 1);
    shop.pass(15);
    assert_eq!(verdict(&shop, "flags"), ReleaseVerdict::TooLittleTraffic);
}

#[test]
fn the_requests_that_checks_cause_are_no_traffic() {
    // The front end gets 1,800 requests a minute, and passes a third of them on to `cart`.
    for (runs_a_minute, expected) in [
        (1, ReleaseVerdict::Good),
        (1800, ReleaseVerdict::TooLittleTraffic),
    ] {
        let mut shop = Storefront::open();
        for minute in 0..14 {
            if minute == 4 {
                shop.commit("cart", manifest("cart", "2"));
            }
            shop.pass(60);
            send(&mut shop, &[("frontend", true)], runs_a_minute);
        }
        assert_eq!(verdict(&shop, "cart"), expected);
    }
}

#[test]
fn a_service_that_a_commit_switches_off_gets_only_a_proposal() {
    let mut shop = Services::of(&[("blog", server("blog", 1, ""))]);
    for run in 0..20 {
        if run == 4 {
            shop.push(&[(
                "blog",
                server("blog", 1, "").replace("replicas: 2", "replicas: 0"),
            )]);
            shop.change("Deployment", "blog", |live| {
                live["status"] = deployment_status(0, 0, "NewReplicaSetAvailable")
            });
            for node in NODES {
                let pod = format!("{}-{node}", shop.set("blog"));
                shop.delete(&pod);
            }
        }
        shop.wait(30);
        send(&mut shop, &[("blog", run < 4)], 1);
    }
    let requests = shop.git.requests.iter();
    let are_proposals = Vec::from_iter(requests.map(|request| request.push_to != request.branch));
    assert_eq!(are_proposals, [true], "{:#?}", shop.incidents());
}
