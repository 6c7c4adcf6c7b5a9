//! A busy day is no storm, and a storm only delays a repair.

use super::causes::BUG;
use super::town::{Town, server, waiting};
use crate::yard::says;
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_state::command::Command;

const NEIGHBOURS: [&str; 5] = ["auth", "feed", "mail", "maps", "news"];

/// Two teams and their neighbours, with more fields of the policy.
fn town(mode: &str, policy: &str) -> Town {
    let names = ["web", "cart"].into_iter().chain(NEIGHBOURS);
    let files: Vec<_> = names.map(|name| (name, server(name, 1, ""))).collect();
    Town::with(mode, policy, &files)
}

fn release_bad(town: &mut Town, name: &str) {
    town.push(&[(name, server(name, 2, ""))]);
    town.crash(name, BUG);
}

/// These workloads fail, and nothing tells why.
fn break_without_commit(town: &mut Town, names: &[&str]) {
    for name in names {
        town.pods(name, &waiting("CreateContainerError", "no runtime"));
    }
}

fn recover(town: &mut Town, names: &[&str]) {
    for name in names {
        town.settle(name);
    }
}

/// The only incident of `web`.
#[track_caller]
fn web(town: &Town) -> Incident {
    let mut incidents = town.incidents("web");
    assert_eq!(incidents.len(), 1, "{incidents:#?}");
    incidents.remove(0)
}

fn pages_of_web(town: &Town) -> Vec<&str> {
    let pages = town.pages.iter().filter(|(id, _)| id.starts_with("web-"));
    pages.map(|(_, page)| page.as_str()).collect()
}

#[test]
fn unrelated_bad_releases_are_healed_one_after_the_other() {
    let mut town = town("auto", ", stormWorkloads: 2");
    let teams = ["web", "cart", "mail"];
    for name in teams {
        release_bad(&mut town, name);
    }
    for name in teams {
        town.wait(15);
        assert_eq!(town.file(name), server(name, 1, ""));
        town.settle(name);
        town.wait(15);
    }
    assert_eq!(town.pushes, ["main"; 3]);
    assert_eq!(town.pages, []);
}

#[test]
fn fewer_failures_than_a_storm_stop_no_repair_of_a_release_whose_older_pods_work() {
    let mut town = town("auto", "");
    for name in &NEIGHBOURS[..4] {
        town.crash(name, "");
    }
    release_bad(&mut town, "web");
    town.wait(10);
    assert_eq!(town.pushes, ["main"], "{:#?}", web(&town).steps);
}

#[test]
fn failures_that_change_their_class_make_no_new_storm() {
    let mut town = town("auto", ", stormWindow: 30s");
    break_without_commit(&mut town, &NEIGHBOURS);
    town.wait(40);
    for name in NEIGHBOURS {
        town.pods(name, &waiting("ErrImagePull", "not found"));
    }
    release_bad(&mut town, "web");
    town.wait(10);
    assert_eq!(town.pushes, ["main"], "{:#?}", web(&town).steps);
}

#[test]
fn a_storm_pages_once_and_its_incident_is_healed_after_it_however_long_it_lasts() {
    // Without a storm, the incident would give up after six minutes.
    let mut town = town("auto", ", stormWindow: 1h");
    break_without_commit(&mut town, &NEIGHBOURS);
    release_bad(&mut town, "web");
    town.wait(10);
    let held = web(&town);
    says(&held.waits_for, "the suspect is commit 00000002 (Release)");
    says(
        &held.waits_for,
        "shop/auth, shop/feed, shop/mail, shop/maps, shop/news",
    );
    assert!(regraft_engine::is_blocked(&held));
    while town.desk.now < held.deadline.0 + 30_000 {
        town.crash("web", BUG);
        town.wait(30);
    }
    assert_eq!((web(&town).phase, town.pushes.len()), (Phase::Open, 0));

    recover(&mut town, &NEIGHBOURS);
    town.wait(20);
    assert_eq!(town.pushes, ["main"], "{:#?}", web(&town).steps);
    assert!(!regraft_engine::is_blocked(&web(&town)));
    town.settle("web");
    town.wait(30);
    assert_eq!(web(&town).outcome.unwrap().kind, OutcomeKind::Verified);
    let page = format!("Blocked: the repair waits for {}", held.waits_for);
    assert_eq!(pages_of_web(&town), [page]);
}

#[test]
fn a_good_release_stays_although_its_workload_is_the_last_to_recover_from_a_storm() {
    let mut town = town("auto", "");
    town.push(&[("web", server("web", 2, ""))]);
    town.settle("web");
    town.wait(30);
    break_without_commit(&mut town, &NEIGHBOURS);
    town.wait(1);
    break_without_commit(&mut town, &["web"]);
    town.wait(100);
    says(&web(&town).waits_for, "the end of a storm");
    recover(&mut town, &NEIGHBOURS);
    town.wait(90);
    recover(&mut town, &["web"]);
    town.wait(20);
    assert_eq!(town.pushes, [""; 0]);
    assert_eq!(web(&town).outcome.unwrap().kind, OutcomeKind::Recovered);
}

#[test]
fn an_approval_during_a_storm_waits_for_its_end_and_is_then_carried_out() {
    let mut town = town("propose", ", approvalTimeout: 1m");
    release_bad(&mut town, "web");
    town.wait(10);
    break_without_commit(&mut town, &NEIGHBOURS);
    town.wait(10);
    let proposed = web(&town);
    let asked = town.desk.replicate(&Command::Approve {
        incident: proposed.id,
        diff_hash: proposed.plan.unwrap().diff_hash,
    });
    town.answer(asked);
    town.wait(70);
    let held = web(&town);
    assert_eq!((held.phase, town.pushes.len()), (Phase::Proposed, 1));
    says(&held.waits_for, "the end of a storm");

    recover(&mut town, &NEIGHBOURS);
    town.wait(10);
    assert_eq!(town.file("web"), server("web", 1, ""));
    assert!(web(&town).is_approved());
}

#[test]
fn an_approved_diff_that_a_later_commit_changes_is_proposed_again() {
    let approve = |town: &mut Town| {
        let incident = web(town);
        let asked = town.desk.replicate(&Command::Approve {
            incident: incident.id,
            diff_hash: incident.plan.unwrap().diff_hash,
        });
        town.answer(asked);
    };
    let mut town = town("propose", "");
    release_bad(&mut town, "web");
    town.wait(10);
    break_without_commit(&mut town, &NEIGHBOURS);
    town.wait(10);
    approve(&mut town);
    let noted = |version| format!("# The shop.\n{}", server("web", version, ""));
    town.push(&[("web", noted(2))]);
    town.crash("web", BUG);
    recover(&mut town, &NEIGHBOURS);
    town.wait(20);
    let again = web(&town);
    assert_eq!((again.phase, again.is_approved()), (Phase::Proposed, false));
    approve(&mut town);
    town.wait(10);
    assert_eq!(town.file("web"), noted(1), "{:#?}", web(&town).steps);
}

#[test]
fn a_restart_does_not_end_a_storm() {
    let mut town = town("auto", "");
    break_without_commit(&mut town, &NEIGHBOURS);
    release_bad(&mut town, "web");
    town.wait(10);
    town.restart();
    town.wait(20);
    let held = web(&town);
    let mut reasons = held.steps.iter().map(|step| step.reason.as_str());
    assert!(!reasons.any(|reason| reason == "StormOver"), "{held:#?}");
    recover(&mut town, &NEIGHBOURS);
    town.crash("web", BUG);
    town.wait(20);
    assert_eq!(town.pushes, ["main"], "{:#?}", web(&town).steps);
}

#[test]
fn an_earlier_failure_of_another_application_stops_no_repair_of_a_release_without_older_pods() {
    let mut town = town("auto", "");
    town.crash("auth", "");
    town.wait(20);
    release_bad(&mut town, "web");
    town.drop_older_pods("web");
    town.wait(10);
    assert_eq!(town.pushes, ["main"], "{:#?}", web(&town).steps);
}
