//! One fault, one page, in time.

use crate::scenarios::services::{Services, server, unready, waiting};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::assert_contains;
use crate::world::git::Answers;
use regraft_model::Phase;
use regraft_model::incident::OutcomeKind;
use regraft_model::waiting::has_not_helped;
use regraft_state::command::Command;
use regraft_state::record::Subject;

#[test]
fn a_failure_pages_within_a_minute_while_git_does_not_answer_unless_it_is_only_observed() {
    for (mode, pages) in [("auto", 1), ("observe", 0)] {
        let mut shop = Services::with(mode, "", &[("web", server("web", 1, ""))]);
        shop.push(&[("web", server("web", 2, ""))]);
        shop.git.answers = Answers::Nothing;
        shop.crash("web", "panic");
        shop.await_phase("web", Phase::Open);
        shop.wait(55);
        assert_eq!(shop.pages.len(), pages, "{mode}");
        shop.wait(400);
        assert_eq!(
            (shop.incident("web").phase, shop.pages.len()),
            (Phase::Ended, pages)
        );
    }
}

#[test]
fn the_healthy_status_from_before_a_failure_does_not_end_its_incident() {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.push(&[("web", server("web", 2, ""))]);
    shop.settle("web");
    shop.wait(7);
    shop.state.loses_reports = true;
    shop.crash("web", "panic");
    shop.wait(20);
    shop.state.loses_reports = false;
    shop.wait(10);
    let phases = Vec::from_iter(shop.incidents().iter().map(|incident| incident.phase));
    assert_eq!(phases, [Phase::Committed], "{:#?}", shop.incidents());
}

#[test]
fn the_victims_of_one_registry_page_once_within_a_minute_with_the_way_out() {
    let names = ["web", "mail"];
    let mut shop = Services::of(&names.map(|name| (name, server(name, 1, ""))));
    shop.reconfigure("rolloutWait: 60s", "rolloutWait: 10m");
    let error = "failed to pull: dial tcp: lookup r.example.com: i/o timeout";
    for name in names {
        shop.pods(name, &waiting("ImagePullBackOff", error));
    }
    shop.wait(60);
    assert_contains(
        shop.only_page(),
        "to end the wait, check that the nodes can pull",
    );
    shop.wait(600);
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
}

#[test]
fn an_outage_pages_within_ten_minutes_while_regraft_tries_a_wrong_suspect() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.locked.push("redis");
    let seconds = shop.seconds_until(|shop| !shop.pages.is_empty());
    assert!(
        seconds <= 600 && !shop.git.pushes().is_empty(),
        "{seconds} s"
    );
    shop.pass(1500);
    assert_contains(shop.only_page(), "users are still affected");
}

#[test]
fn a_revert_that_brings_no_relief_pages_within_two_minutes_and_one_that_does_pages_nobody() {
    for is_cause in [false, true] {
        let mut shop = Storefront::with_counters();
        shop.commit("cart", manifest("cart", if is_cause { "bad" } else { "2" }));
        if !is_cause {
            shop.locked.push("redis");
        }
        shop.seconds_until(|shop| !shop.git.pushes().is_empty());
        assert_eq!(shop.repairs(), ["revert(cart): roll"]);
        shop.pass(120);
        assert_eq!(shop.pages.is_empty(), is_cause, "{:?}", shop.pages);
        assert_eq!(has_not_helped(&shop.newest_incident()), !is_cause);
        shop.pass(1500);
        assert_eq!(shop.pages.len(), usize::from(!is_cause), "{:?}", shop.pages);
        for (_, page) in &shop.pages {
            assert_contains(page, "are failing in eu");
            assert_contains(page, "the repair is in effect but has not helped");
        }
    }
}

#[test]
fn a_callers_bad_release_just_after_the_revert_of_its_callee_gets_its_own_incident() {
    for open in [Storefront::open, Storefront::with_counters] {
        for pause_s in [10, 60, 150] {
            let mut shop = open();
            shop.commit("cart", manifest("cart", "bad"));
            shop.seconds_until(|shop| shop.failing_share() == 0.0);
            shop.pass(pause_s);
            shop.commit("api", manifest("api", "lossy"));
            let to_incident = shop.seconds_until(|shop| !shop.incidents_of("api").is_empty());
            let limit_s = if shop.has_counters { 180 } else { 330 };
            assert!(to_incident <= limit_s, "{pause_s} s: {to_incident} s");
            shop.pass(1500);
            let seen = format!("{pause_s} s: {:#?}", shop.incidents());
            assert_eq!(
                shop.stories(),
                ["cart: Verified", "api: Verified"],
                "{seen}"
            );
            assert_eq!(shop.file("api"), manifest("api", "1"));
        }
    }
}

#[test]
fn a_callers_good_release_just_after_the_revert_of_its_callee_stays() {
    for open in [Storefront::open, Storefront::with_counters] {
        for pause_s in [0, 10, 60] {
            let mut shop = open();
            shop.crashing_images.push("cart:2");
            shop.commit("cart", manifest("cart", "2"));
            shop.seconds_until(|shop| !shop.git.pushes().is_empty());
            shop.pass(pause_s);
            shop.commit("api", manifest("api", "2"));
            shop.pass(1200);
            assert_eq!(shop.repairs(), ["revert(cart): roll"], "{pause_s} s");
            assert_eq!(shop.pages, [], "{pause_s} s");
        }
    }
}

#[test]
fn a_victim_that_is_still_in_its_back_off_after_the_revert_pages_nobody() {
    let mut shop = Storefront::with_counters();
    shop.commit("cart", manifest("cart", "bad"));
    shop.crash("frontend", "");
    shop.seconds_until(|shop| !shop.git.pushes().is_empty());
    shop.pass(280);
    shop.settle("frontend");
    shop.pass(900);
    assert_eq!(shop.repairs(), ["revert(cart): roll"]);
    assert_eq!(shop.pages, [], "{:#?}", shop.incidents());
}

#[test]
fn an_unmeasured_caller_in_the_reverted_application_pages_only_if_it_outlasts_its_back_off() {
    for recovers in [true, false] {
        let mut shop = Storefront::in_one_application("auto");
        let worker = |url| crate::scenarios::services::deployment("flags", "flags:1", url);
        let file = shop
            .file("shop")
            .replace(&worker(""), &worker("http://cart:80"));
        shop.commit("shop", file);
        shop.pass(4000);
        let file = shop.file("shop").replace("cart:1", "cart:bad");
        shop.commit("shop", file);
        shop.seconds_until(|shop| !shop.git.pushes().is_empty());
        shop.crash("flags", "");
        shop.pass(280);
        assert_eq!(shop.pages, [], "{:#?}", shop.incidents());
        if recovers {
            shop.settle("flags");
        }
        shop.pass(240);
        assert_eq!(shop.pages.is_empty(), recovers, "{:#?}", shop.pages);
    }
}

#[test]
fn a_suspension_holds_the_repair_and_not_the_page() {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.push(&[("web", server("web", 2, ""))]);
    shop.git.answers = Answers::Nothing;
    shop.crash("web", "panic");
    shop.await_phase("web", Phase::Open);
    shop.replicate(&Command::Suspend {
        subject: Subject::All,
        reason: "a freeze".to_owned(),
    });
    shop.wait(55);
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
}

#[test]
fn a_second_failure_pages_once_within_a_minute_while_the_first_waits_for_a_person() {
    let file = |version| {
        format!(
            "{}---\n{}",
            server("web", version, ""),
            server("mail", 7, "")
        )
    };
    let mut shop = Services::with("propose", "", &[("shop", file(1))]);
    shop.push(&[("shop", file(2))]);
    shop.crash("web", "panic");
    shop.await_phase("shop", Phase::Proposed);
    shop.wait(120);
    assert_contains(shop.only_page(), "Proposed");
    shop.crash("mail", "out of ink");
    shop.wait(65);
    assert_eq!(shop.pages.len(), 2, "{:?}", shop.pages);
    assert_contains(&shop.pages[1].1, "shop/mail also fails");
    shop.wait(600);
    assert_eq!(shop.pages.len(), 2, "{:?}", shop.pages);
    assert_eq!(shop.incident("shop").phase, Phase::Proposed);
}

#[test]
fn a_suspended_application_that_fails_pages_once() {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.replicate(&Command::Suspend {
        subject: Subject::All,
        reason: "a freeze".to_owned(),
    });
    shop.crash("web", "panic");
    shop.wait(55);
    assert_contains(shop.only_page(), "does not repair it while it is suspended");
    shop.wait(600);
    assert_eq!((shop.pages.len(), shop.incidents().len()), (1, 0));
}

#[test]
fn pods_that_fail_with_the_restored_inputs_too_page_and_open_no_further_incident() {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.reconfigure("confirmFor: 5s", "confirmFor: 60s");
    shop.push(&[("web", server("web", 2, ""))]);
    shop.crash("web", "panic");
    shop.wait(5);
    shop.push(&[("web", server("web", 1, ""))]);
    shop.crash("web", "the schema is too new");
    shop.drop_older_pods("web");
    shop.wait(200);
    assert_contains(shop.only_page(), "and they fail with that revision too");
    let steps = Vec::from_iter(shop.incidents().into_iter().map(|incident| incident.steps));
    assert_eq!(steps.len(), 1, "{steps:#?}");
}

#[test]
fn a_revert_that_cures_the_pods_and_not_their_users_pages_once() {
    let mut shop = Storefront::with_counters();
    shop.crashing_images.push("cart:2");
    shop.commit("cart", manifest("cart", "2"));
    shop.seconds_until(|shop| !shop.git.pushes().is_empty());
    shop.locked.push("cart");
    let seconds = shop.seconds_until(|shop| !shop.pages.is_empty());
    // Counts date these errors from the restart of the pods. Until they confirm them, the slower rates stand for them.
    assert!(seconds <= 135, "{seconds} s");
    shop.pass(1500);
    assert_eq!(
        shop.incidents_of("cart")[0].outcome.as_ref().unwrap().kind,
        OutcomeKind::Escalated
    );
    assert_eq!(shop.file("cart"), manifest("cart", "1"));
    assert_contains(shop.only_page(), "users are still affected");
}

#[test]
fn a_callers_bad_release_during_the_outage_of_its_callee_gets_a_proposal() {
    for (image, repairs) in [("lossy", 2), ("2", 1)] {
        let mut shop = Storefront::with_counters();
        shop.commit("cart", manifest("cart", "bad"));
        shop.pass(60);
        shop.commit("api", manifest("api", image));
        shop.pass(420);
        let expected = ["revert(cart): roll", "proposed revert(api): roll"];
        assert_eq!(
            shop.repairs(),
            expected[..repairs],
            "{:#?}",
            shop.incidents()
        );
    }
}

#[test]
fn an_unready_workload_pages_although_a_later_crash_has_opened_the_incident() {
    let file = |version| {
        let (web, mail) = (server("web", version, ""), server("mail", version, ""));
        format!("{web}---\n{mail}")
    };
    let mut shop = Services::with("propose", "", &[("shop", file(1))]);
    shop.reconfigure("confirmFor: 5s", "confirmFor: 30s");
    shop.push(&[("shop", file(2))]);
    shop.pods("mail", &unready());
    shop.drop_older_pods("mail");
    shop.wait(20);
    shop.crash("web", "panic");
    shop.wait(400);
    assert_eq!(shop.pages.len(), 2, "{:#?}", shop.pages);
    assert_contains(&shop.pages[1].1, "mail also fails with NotReady");
}
