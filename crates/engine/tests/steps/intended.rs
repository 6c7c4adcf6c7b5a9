//! Commits whose authors meant their effect: they switch something off, or are marked as intended.

use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::assert_contains;
use regraft_model::TargetKey;

fn stopped_payment() -> String {
    manifest("payment", "1").replace("replicas: 2", "replicas: 0")
}

fn marked(value: &str) -> String {
    format!("Stop payment for the backup\n\nRegraft-Intended: {value}\n")
}

/// regraft has made one commit, which is a proposal and gives this reason.
#[track_caller]
fn check_proposed(shop: &Storefront, reason: &str) {
    assert_eq!(shop.git.requests.len(), 1, "{:?}", shop.repairs());
    assert_eq!(shop.git.proposals().len(), 1, "{:?}", shop.repairs());
    let words: Vec<&str> = shop.git.requests[0].message.split_whitespace().collect();
    assert_contains(&words.join(" "), reason);
}

#[test]
fn a_commit_that_takes_all_replicas_of_a_callee_gets_a_proposal_that_says_why() {
    let mut shop = Storefront::open();
    shop.commit("payment", stopped_payment());
    assert!(shop.seconds_until(|shop| !shop.git.requests.is_empty()) <= 300);
    shop.pass(900);
    check_proposed(&shop, "shop/payment to zero, which looks intended");
    assert_eq!(shop.pages.len(), 1);
}

#[test]
fn a_marked_commit_pages_only_after_its_time_and_is_never_pushed_back() {
    // The second time is longer than an incident may usually stay open.
    for (text, minutes) in [(manifest("payment", "bad"), 20), (stopped_payment(), 90)] {
        let mut shop = Storefront::open();
        shop.commit_as(&marked(&format!("{minutes}m")), "payment", text);
        shop.pass(minutes * 60 - 60);
        assert!(shop.pages.is_empty(), "{:?}", shop.pages);
        assert_eq!(shop.stories(), ["payment: Open"]);
        assert!(shop.git.requests.is_empty(), "{:?}", shop.repairs());
        let status = &shop.view().statuses[&TargetKey::new(&"api".into(), &"eu".into())];
        assert!(status.traffic.services[0].impact.is_some());
        assert!(shop.seconds_until(|shop| !shop.pages.is_empty()) <= 120);
        shop.pass(900);
        check_proposed(&shop, "marked it as intended");
        assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
    }
}

#[test]
fn a_later_change_of_another_field_leaves_a_mark_in_force() {
    let mut shop = Storefront::with_counters();
    let broken = manifest("payment", "bad");
    shop.commit_as(&marked("30m"), "payment", broken.clone());
    shop.pass(60);
    let slower = broken.replace("replicas: 2", "replicas: 2\n  minReadySeconds: 5");
    shop.commit("payment", slower);
    shop.pass(1500);
    assert!(shop.pages.is_empty(), "{:?}", shop.pages);
    assert!(shop.seconds_until(|shop| !shop.pages.is_empty()) <= 360);
}

#[test]
fn an_intended_stop_that_ends_in_time_pages_nobody() {
    for replicas in ["replicas: 2", "replicas: 3"] {
        let mut shop = Storefront::open();
        shop.commit_as(&marked("backup"), "payment", stopped_payment());
        shop.pass(1800);
        shop.commit(
            "payment",
            stopped_payment().replace("replicas: 0", replicas),
        );
        shop.pass(3600);
        assert!(shop.pages.is_empty(), "{replicas}: {:?}", shop.pages);
        assert!(shop.git.requests.is_empty(), "{:?}", shop.repairs());
        assert!(shop.incidents().iter().all(|incident| !incident.is_open()));
    }
}

#[test]
fn another_fault_pages_during_an_intended_stop() {
    let mut shop = Storefront::open();
    shop.commit_as(&marked("2h"), "payment", stopped_payment());
    shop.pass(900);
    assert!(shop.pages.is_empty(), "{:?}", shop.pages);
    shop.locked.push("redis");
    assert!(shop.seconds_until(|shop| !shop.pages.is_empty()) <= 360);
    assert_contains(&shop.pages[0].1, "shop/cart");
}

#[test]
fn another_bad_release_is_reverted_during_an_intended_stop() {
    let mut shop = Storefront::open();
    shop.commit_as(&marked("2h"), "payment", stopped_payment());
    shop.pass(900);
    shop.commit("cart", manifest("cart", "bad"));
    shop.pass(600);
    assert_eq!(shop.file("cart"), manifest("cart", "1"));
    assert_eq!(shop.file("payment"), stopped_payment());
}
