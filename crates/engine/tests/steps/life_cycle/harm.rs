//! Reverts that may do harm, and those that do. Times are the defaults.

use crate::scenarios::services::{NODES, Services, ready, server, waiting};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::assert_contains;
use crate::world::git::Answers;
use regraft_model::Phase;

const RECREATE: &str = "replicas: 2\n  strategy: {type: Recreate}";

/// The old version of cart cannot read what the new one has migrated.
fn with_database(image: &str) -> String {
    let file = manifest("cart", image).replace("replicas: 2", RECREATE);
    file.replace(
        "mode: normal",
        "mode: normal, url: 'postgres://orders/cart'",
    )
}

fn shop_after_migration(policy: &str) -> Storefront {
    let mut shop = Storefront::open();
    shop.reconfigure("cooldown: 10m", policy);
    shop.commit("cart", with_database("1"));
    shop.pass(600);
    shop.commit("cart", with_database("flaky"));
    shop.crashing_images.push("cart:1");
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    shop
}

fn commits(shop: &Storefront) -> usize {
    shop.git.pushes().len() - shop.git.proposals().len()
}

#[track_caller]
fn check_taken_back(shop: &mut Storefront, within_s: i64) {
    let seconds = shop.seconds_until(|shop| commits(shop) == 2);
    assert!(
        seconds <= within_s,
        "{seconds} s: {:#?}",
        shop.incident("cart").steps
    );
    assert_contains(&shop.pages.last().unwrap().1, "(rollback) made it worse");
    let pages = shop.pages.len();
    shop.pass(1200);
    assert_contains(shop.file("cart"), "cart:flaky");
    assert_eq!(commits(shop), 2);
    assert_eq!(shop.incident("cart").phase, Phase::Ended);
    assert_eq!(shop.pages.len(), pages, "{:?}", shop.pages);
}

#[test]
fn a_revert_that_may_be_one_way_is_proposed_and_taken_back_if_it_was() {
    let mut shop = shop_after_migration("downgrades: Review");
    shop.pass(60);
    assert_eq!(shop.repairs(), ["proposed revert(cart): restore"]);
    assert_contains(&shop.git.requests[0].message, "may be one-way");
    shop.approve_repair("cart");
    check_taken_back(&mut shop, 60);
}

#[test]
fn a_revert_that_turns_errors_into_an_outage_is_taken_back_at_once_with_one_page() {
    let mut shop = shop_after_migration("downgrades: Safe, maxActionsPerHour: 1");
    check_taken_back(&mut shop, 60);
    assert_contains(shop.only_page(), "now has no ready pod in eu");
}

#[test]
fn a_revert_after_which_more_requests_fail_is_taken_back_before_its_verification_ends() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "flaky"));
    shop.failing_images.push("cart:1");
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    check_taken_back(&mut shop, 240);
}

#[test]
fn a_downgrade_needs_a_person_only_if_it_has_served_has_state_and_stops_all_pods() {
    let database = "postgres://orders/web";
    for (strategy, calls, served_s, phase) in [
        (RECREATE, database, 7, Phase::Proposed),
        (RECREATE, database, 0, Phase::Committed),
        (RECREATE, "", 7, Phase::Committed),
        ("replicas: 2", database, 7, Phase::Committed),
    ] {
        let file = |version| {
            [(
                "web",
                server("web", version, calls).replace("replicas: 2", strategy),
            )]
        };
        let mut shop = Services::of(&file(1));
        shop.push(&file(2));
        shop.settle("web");
        shop.wait(served_s);
        shop.crash("web", "panic");
        shop.wait(9);
        assert_eq!(
            shop.incident("web").phase,
            phase,
            "{strategy} {calls} {served_s}"
        );
    }
}

fn stateful(version: u32) -> [(&'static str, String); 1] {
    let file = server("web", version, "postgres://orders/web");
    [("web", file.replace("replicas: 2", RECREATE))]
}

#[test]
fn a_version_has_served_even_if_the_member_restarts_or_its_successor_fails() {
    let events: [fn(&mut Services); 2] = [Services::restart, |shop| shop.push(&stateful(3))];
    for event in events {
        let mut shop = Services::of(&stateful(1));
        shop.reconfigure("verifyFor: 10s", "verifyFor: 5m");
        shop.push(&stateful(2));
        shop.settle("web");
        shop.wait(20);
        event(&mut shop);
        shop.crash("web", "panic");
        shop.wait(30);
        assert_eq!(shop.incident("web").phase, Phase::Proposed);
        assert_contains(&shop.git.requests[0].message, "may be one-way");
    }
}

#[test]
fn a_version_has_served_if_one_of_its_pods_has() {
    let mut shop = Services::of(&stateful(1));
    shop.reconfigure("confirmFor: 5s", "confirmFor: 60s");
    shop.push(&stateful(2));
    shop.crash("web", "panic");
    shop.drop_older_pods("web");
    shop.pod("web", NODES[0], ready());
    shop.wait(70);
    assert_eq!(shop.incident("web").phase, Phase::Proposed);
    assert_contains(&shop.git.requests[0].message, "may be one-way");
}

#[test]
fn a_harmful_revert_is_taken_back_during_the_storm_that_follows_it() {
    let names = ["web", "auth", "feed", "mail"];
    let files = names.map(|name| (name, server(name, 1, "")));
    let mut shop = Services::with("auto", ", stormWorkloads: 3", &files);
    shop.push(&[("web", server("web", 2, ""))]);
    shop.crash("web", "panic");
    shop.await_phase("web", Phase::Committed);
    shop.wait(3);
    for name in &names[1..] {
        shop.pods(name, &waiting("CreateContainerError", "no runtime"));
    }
    shop.wait(8);
    shop.crash("web", "the schema is too new");
    shop.drop_older_pods("web");
    shop.wait(30);
    assert!(
        shop.incident("web").was_made_worse(),
        "{:#?}",
        shop.incident("web").steps
    );
    assert_eq!(shop.file("web"), server("web", 2, ""));
}

#[test]
fn a_harmful_revert_is_taken_back_although_its_pods_are_ready_between_two_crashes() {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.reconfigure("confirmFor: 5s", "confirmFor: 2m");
    shop.push(&[("web", server("web", 2, ""))]);
    shop.crash("web", "panic");
    shop.wait(125);
    shop.await_phase("web", Phase::Committed);
    shop.wait(3);
    shop.git.answers = Answers::Nothing;
    shop.crash("web", "the schema is too new");
    shop.drop_older_pods("web");
    shop.wait(45);
    assert!(shop.incident("web").was_made_worse());
    shop.pods("web", &ready());
    shop.git.answers = Answers::Everything;
    shop.wait(70);
    assert_eq!(shop.file("web"), server("web", 1, ""));
    shop.crash("web", "the schema is too new");
    shop.wait(50);
    assert_eq!(shop.git.proposals().len(), 0);
    assert_eq!(shop.file("web"), server("web", 2, ""));
}
