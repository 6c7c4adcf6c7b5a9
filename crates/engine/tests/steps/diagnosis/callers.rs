//! Services that fail because a service that they call is down.

use super::causes::{BUG, CALLERS, REFUSED, check_paged, check_rolled_back, market, released};
use super::town::{Town, ready, server, unready, waiting};
use regraft_model::Cause;
use regraft_model::incident::OutcomeKind;

fn outcome(town: &Town, application: &str) -> Option<OutcomeKind> {
    Some(town.incidents(application)[0].outcome.as_ref()?.kind)
}

#[test]
fn a_release_that_meets_an_outage_of_its_database_stays_and_only_the_database_pages() {
    let mut town = released();
    town.crash("web", "");
    town.wait(2);
    town.pods("db", &unready());
    town.wait(90);
    check_paged(
        &town,
        (Cause::Dependency, "shop/db"),
        "shop/db in eu: 0 of 2 pods are ready",
    );
    assert_eq!(outcome(&town, "web"), Some(OutcomeKind::Expired));
}

#[test]
fn a_release_that_panics_is_rolled_back_although_its_database_is_down() {
    let mut town = released();
    town.crash("web", BUG);
    town.pods("db", &unready());
    town.wait(8);
    assert_eq!(town.pushes, ["main"]);
}

#[test]
fn a_caller_that_waits_for_its_next_start_is_not_rolled_back_when_the_database_returns() {
    let mut town = released();
    town.pods("db", &unready());
    town.wait(1);
    town.crash("web", "");
    town.wait(2);
    town.pods("db", &ready());
    town.wait(20);
    assert_eq!((town.pushes.len(), town.pages.len()), (0, 0));
    // It crashes again, with the database there.
    town.crash("web", "");
    town.wait(30);
    check_rolled_back(&mut town, "web");
}

#[test]
fn a_verified_release_is_a_likely_cause_unless_the_database_is_gone() {
    for (is_gone, pushes) in [(false, 1), (true, 0)] {
        let mut town = released();
        town.settle("web");
        town.wait(30);
        if is_gone {
            town.pods("db", &unready());
        }
        town.crash("web", "");
        town.wait(30);
        assert_eq!(town.pushes.len(), pushes);
        assert!(town.pushes.iter().all(|it| it.starts_with("regraft/")));
        assert_eq!(
            town.cause("web").0,
            if is_gone {
                Cause::Dependency
            } else {
                Cause::Change
            }
        );
    }
}

#[test]
fn a_bad_release_of_the_database_is_rolled_back_and_its_callers_are_no_storm() {
    let mut town = market();
    town.push(&[("db", server("db", 2, ""))]);
    town.drop_older_pods("db");
    for name in CALLERS {
        town.crash(name, REFUSED);
    }
    town.wait(3);
    town.crash("db", BUG);
    check_rolled_back(&mut town, "db");
    town.wait(60);
    for name in CALLERS.into_iter().chain(["db"]) {
        town.settle(name);
    }
    town.wait(30);
    assert_eq!(outcome(&town, "db"), Some(OutcomeKind::Verified));
    for name in CALLERS {
        assert_eq!(town.cause(name), (Cause::Dependency, "shop/db".to_owned()));
        assert_eq!(outcome(&town, name), Some(OutcomeKind::Recovered));
    }
    assert_eq!(
        (town.pushes.len(), town.pages.len()),
        (1, 0),
        "{:?}",
        town.pages
    );

    // A person who wants that release has the last word.
    town.push(&[("db", server("db", 2, ""))]);
    town.drop_older_pods("db");
    town.crash("db", BUG);
    town.wait(700);
    assert_eq!(
        (town.pushes.len(), town.file("db")),
        (1, &*server("db", 2, ""))
    );
    assert!(!town.desk.view().vetoes.is_empty());
}

#[test]
fn failures_that_no_callee_explains_are_still_a_storm() {
    let mut town = market();
    town.push(&[("db", server("db", 2, ""))]);
    for name in CALLERS {
        town.pods(name, &waiting("CreateContainerError", "no runtime"));
    }
    town.crash("db", BUG);
    town.wait(8);
    assert_eq!(town.pushes, [""; 0]);
    let message = town.incidents("db")[0].waits_for.clone();
    assert!(message.contains("a storm"), "{message}");
}

#[test]
fn many_callers_of_a_database_outside_the_cluster_page_once() {
    let mut town = market();
    town.push(&[("web", server("web", 2, ""))]);
    for name in CALLERS {
        town.crash(name, REFUSED);
    }
    town.wait(30);
    check_paged(
        &town,
        (Cause::Dependency, "10.96.0.7:5432"),
        "restore 10.96.0.7:5432",
    );
}

#[test]
fn a_database_is_rolled_back_although_a_caller_in_its_application_fails_first() {
    let both = |version| {
        format!(
            "{}---\n{}",
            server("web", 1, "db"),
            server("db", version, "")
        )
    };
    let mut town = Town::of(&[("shop", both(1))]);
    town.push(&[("shop", both(2))]);
    town.drop_older_pods("db");
    town.crash("web", REFUSED);
    town.wait(4);
    town.crash("db", BUG);
    town.wait(4);
    check_rolled_back(&mut town, "shop");
}

#[test]
fn services_that_call_each_other_do_not_excuse_the_commit_that_broke_both() {
    let both = |version| {
        format!(
            "{}---\n{}",
            server("web", version, "api"),
            server("api", version, "web")
        )
    };
    let mut town = Town::of(&[("shop", both(1))]);
    town.push(&[("shop", both(2))]);
    for name in ["web", "api"] {
        town.drop_older_pods(name);
        town.crash(name, "");
    }
    check_rolled_back(&mut town, "shop");
}
