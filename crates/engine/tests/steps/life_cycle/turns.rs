//! Limits hold only the pushes that regraft decides on by itself.

use crate::scenarios::services::{Services, server};
use crate::world::assert_contains;
use regraft_model::{Phase, Seconds};
use regraft_state::command::Command;
use regraft_state::memo::MemoWrite;

const NAMES: [&str; 3] = ["first", "mild", "severe"];

fn release(shop: &mut Services, name: &str, version: u32) {
    shop.push(&[(name, server(name, version, ""))]);
    shop.crash(name, "panic");
}

/// The repair of `first` is under way. The old pods of `mild` still serve, and those of `severe` are gone.
fn queue(policy: &str) -> Services {
    let mut shop = Services::with(
        "auto",
        policy,
        &NAMES.map(|name| (name, server(name, 1, ""))),
    );
    release(&mut shop, "first", 2);
    shop.await_phase("first", Phase::Committed);
    release(&mut shop, "mild", 2);
    shop.await_phase("mild", Phase::Proposed);
    release(&mut shop, "severe", 2);
    shop.drop_older_pods("severe");
    shop.await_phase("severe", Phase::Proposed);
    shop
}

#[test]
fn waiting_repairs_are_proposed_and_then_pushed_one_by_one_with_the_worst_first() {
    let mut shop = queue("");
    assert_contains(
        &shop.pages[0].1,
        "regraft will push the repair by itself, but not yet",
    );
    shop.settle("first");
    shop.await_phase("severe", Phase::Committed);
    assert!(shop.incident("severe").took_its_turn());
    assert!(!shop.incident("first").took_its_turn());
    shop.wait(30);
    assert_eq!(shop.incident("mild").phase, Phase::Proposed);
    shop.settle("severe");
    shop.await_phase("mild", Phase::Committed);
    assert_eq!(shop.pages.len(), 2, "{:?}", shop.pages);
}

#[test]
fn an_approval_passes_another_verification_and_the_rate_limit() {
    let mut shop = queue(", maxActionsPerHour: 1");
    shop.approve_repair("mild");
    shop.wait(2);
    let phases = NAMES.map(|name| shop.incident(name).phase);
    assert_eq!(
        phases,
        [Phase::Committed, Phase::Committed, Phase::Proposed]
    );
}

#[test]
fn the_cooldown_and_the_daily_limits_hold_neither_a_proposal_nor_its_approval() {
    for (policy, per_day) in [
        ("", 9),
        (", cooldown: 1s, maxSameActionPerDay: 1", 9),
        (", cooldown: 1s", 1),
    ] {
        let mut shop = Services::with("auto", policy, &[("web", server("web", 1, ""))]);
        shop.add_configuration(&format!(
            "kind: Boundary, metadata: {{name: all}}, spec: {{maxActionsPerDay: {per_day}}}"
        ));
        release(&mut shop, "web", 2);
        shop.await_phase("web", Phase::Committed);
        shop.wait(3);
        shop.settle("web");
        shop.await_phase("web", Phase::Ended);
        shop.wait(5);
        release(&mut shop, "web", 3);
        shop.wait(25);
        assert_contains(shop.only_page(), "Proposed: \"revert(web): roll back web");
        shop.approve_repair("web");
        shop.wait(2);
        assert_eq!(shop.file("web"), server("web", 1, ""));
    }
}

#[test]
fn a_closed_pull_request_keeps_a_queued_repair_from_its_turn() {
    let mut shop = queue("");
    let key = format!("forge/pull/{}", shop.incident("severe").id);
    let text = r#"{"number": 7, "url": "https://git.example.com/7", "isClosed": true}"#;
    shop.replicate(&Command::WriteMemo(MemoWrite {
        key,
        text: Some(text.to_owned()),
        expected: None,
    }));
    shop.settle("first");
    shop.await_phase("mild", Phase::Committed);
    shop.wait(3);
    shop.settle("mild");
    shop.await_phase("mild", Phase::Ended);
    shop.wait(30);
    let held = shop.incident("severe");
    assert_eq!(held.phase, Phase::Proposed);
    assert_contains(
        &held.waits_for,
        "somebody has closed https://git.example.com/7",
    );
}

#[test]
fn of_two_releases_that_fail_together_the_worse_goes_first_even_if_it_is_confirmed_later() {
    let mut shop = Services::of(&NAMES.map(|name| (name, server(name, 1, ""))));
    shop.push(&["mild", "severe"].map(|name| (name, server(name, 2, ""))));
    shop.crash("mild", "panic");
    shop.wait(1);
    shop.crash("severe", "panic");
    shop.drop_older_pods("severe");
    shop.await_phase("severe", Phase::Committed);
    shop.await_phase("mild", Phase::Proposed);
    shop.wait(6);
    assert_contains(&shop.incident("mild").waits_for, "its turn until");
}

#[test]
fn a_queued_repair_names_the_end_of_the_limit_that_lasts_longest() {
    let mut shop = queue(", maxActionsPerHour: 1");
    shop.wait(6);
    let end = shop
        .incident("first")
        .committed_at
        .unwrap()
        .plus(Seconds(3600));
    let expected = format!("its turn until {end}, because regraft made 1 repair in the last hour");
    assert_contains(&shop.incident("mild").waits_for, &expected);
}
