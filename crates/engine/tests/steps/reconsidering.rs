//! A proposal is not final: regraft pushes it once the evidence suffices, and withdraws it once the evidence turns.

use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::assert_contains;
use regraft_model::Phase;
use regraft_state::command::Command;
use regraft_state::memo::MemoWrite;

/// A good `cart` and a bad `payment` arrive together, and regraft cannot tell them apart. Returns the one that it has not chosen.
fn with_two_suspects() -> (Storefront, &'static str) {
    let mut shop = Storefront::open();
    shop.git.commit("Release cart", |files| {
        drop(files.insert("apps/cart/all.yaml".to_owned(), manifest("cart", "2")))
    });
    shop.commit("payment", manifest("payment", "strict"));
    shop.seconds_until(|shop| !shop.pages.is_empty());
    shop.pass(60);
    let proposal = shop.newest_incident();
    assert_eq!(proposal.phase, Phase::Proposed);
    let is_cart = proposal.application.as_str() == "cart";
    (shop, if is_cart { "payment" } else { "cart" })
}

/// A person undoes the release of the other suspect, and requests still fail.
fn rule_out(shop: &mut Storefront, rival: &str) {
    shop.locked.push("payment");
    shop.commit(rival, manifest(rival, "1"));
    shop.pass(480);
}

fn pushes_to_main(shop: &Storefront) -> usize {
    let commits = shop.git.commits.iter();
    commits
        .filter(|commit| commit.message.starts_with("revert("))
        .count()
}

#[test]
fn a_proposal_is_pushed_once_its_rival_is_ruled_out() {
    let (mut shop, rival) = with_two_suspects();
    shop.pass(600);
    assert_eq!(pushes_to_main(&shop), 0, "time alone is no evidence");
    rule_out(&mut shop, rival);
    assert_eq!(pushes_to_main(&shop), 1, "{:#?}", shop.incidents());
}

#[test]
fn a_proposal_for_two_commits_gives_way_to_the_push_of_the_one_that_the_evidence_singles_out() {
    let mut shop = Storefront::in_one_application("auto");
    shop.has_counters = true;
    shop.measured_calls = vec![("api", "cart", 0.0), ("api", "payment", 0.0)];
    shop.pass(600);
    let good = shop.file("shop").replace("cart:1", "cart:2");
    for file in [good.clone(), good.replace("payment:1", "payment:strict")] {
        shop.git.commit("Release", |files| {
            drop(files.insert("apps/shop/all.yaml".to_owned(), file.clone()))
        });
        shop.replicate(&Command::SyncNow {
            application: "shop".into(),
        });
        shop.pass(5);
    }
    shop.seconds_until(|shop| !shop.pages.is_empty());
    assert_eq!(pushes_to_main(&shop), 0, "{:#?}", shop.incidents());
    shop.measured_calls = vec![("api", "cart", 0.0), ("api", "payment", 1.0)];
    shop.pass(420);
    assert_eq!(shop.file("shop"), good, "{:#?}", shop.incidents());
    assert_eq!(shop.pages.len(), 1, "{:#?}", shop.pages);
}

#[test]
fn a_proposal_is_not_pushed_while_rates_outlast_a_persons_revert_of_its_rival() {
    let (mut shop, rival) = with_two_suspects();
    shop.commit("payment", manifest("payment", "1"));
    shop.pass(1200);
    assert_eq!((rival, pushes_to_main(&shop)), ("payment", 0));
    assert_eq!(shop.file("cart"), manifest("cart", "2"));
}

#[test]
fn a_proposal_that_a_person_has_edited_stays_a_proposal_and_pages_no_second_time() {
    let (mut shop, rival) = with_two_suspects();
    shop.git.has_edited_proposals = true;
    rule_out(&mut shop, rival);
    let incident = shop.incidents().remove(0);
    assert_eq!(
        (pushes_to_main(&shop), incident.phase, shop.pages.len()),
        (0, Phase::Proposed, 1)
    );
    assert_contains(&incident.waits_for, "a person is editing the proposal");
}

#[test]
fn requests_that_begin_to_fail_behind_a_proposal_page_again_unless_regraft_pushes_it() {
    for is_edited in [false, true] {
        let mut shop = Storefront::with_counters();
        shop.keeps_connections = true;
        shop.measured_calls = vec![("cart", "redis", 0.0)];
        let broken = manifest("redis", "1").replace("selector: {app: redis}", "selector: {app: x}");
        shop.commit("redis", broken);
        shop.seconds_until(|shop| !shop.pages.is_empty());
        assert_contains(&shop.pages[0].1, "Proposed");
        shop.git.has_edited_proposals = is_edited;
        shop.pass(60);
        shop.keeps_connections = false;
        shop.measured_calls = vec![("cart", "redis", 1.0)];
        shop.pass(900);
        assert_eq!(pushes_to_main(&shop), usize::from(!is_edited));
        let later = Vec::from_iter(shop.pages.iter().skip(1));
        assert_eq!(later.len(), usize::from(is_edited), "{:#?}", shop.pages);
        for (_, page) in later {
            assert_contains(page, "users have begun to suffer");
        }
    }
}

#[test]
fn a_proposal_whose_pull_request_a_person_has_closed_is_not_pushed() {
    let (mut shop, rival) = with_two_suspects();
    let key = format!("forge/pull/{}", shop.newest_incident().id);
    let text = r#"{"number": 7, "url": "https://git.example.com/7", "isClosed": true}"#;
    shop.replicate(&Command::WriteMemo(MemoWrite {
        key,
        text: Some(text.to_owned()),
        expected: None,
    }));
    rule_out(&mut shop, rival);
    assert_eq!(pushes_to_main(&shop), 0);
    assert_contains(&shop.incidents()[0].waits_for, "somebody has closed");
}

#[test]
fn a_proposal_is_withdrawn_once_the_calls_to_an_unchanged_service_are_seen_to_fail() {
    let mut shop = Storefront::with_counters();
    shop.measured_calls = vec![("cart", "redis", 0.0)];
    shop.commit("cart", manifest("cart", "2"));
    shop.pass(90);
    shop.locked.push("redis");
    shop.seconds_until(|shop| !shop.pages.is_empty());
    assert_eq!(shop.repairs(), ["proposed revert(cart): roll"]);
    shop.measured_calls = vec![("cart", "redis", 1.0)];
    shop.pass(420);
    let incident = shop.incidents().remove(0);
    let withdrawal = regraft_model::waiting::withdrawal(&incident);
    let withdrawal = withdrawal.unwrap_or_else(|| panic!("{incident:#?}"));
    assert_contains(&withdrawal.message, "regraft withdraws its proposal");
    assert_eq!(shop.stories(), ["cart: Escalated"]);
    assert_eq!(shop.pages.len(), 1, "{:#?}", shop.pages);
    assert_eq!(incident.suspects(), []);
    assert_contains(&incident.outcome.unwrap().message, "shop/redis");
    assert_eq!(shop.file("cart"), manifest("cart", "2"));
}
