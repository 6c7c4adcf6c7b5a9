//! A busy day is no storm, and a storm only delays a repair.

use super::causes::BUG;
use crate::scenarios::services::{Services, server, waiting};
use crate::world::assert_contains;
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_state::command::Command;

const NEIGHBOURS: [&str; 5] = ["auth", "feed", "mail", "maps", "news"];

/// Two teams and their neighbours, with more fields of the policy.
fn teams(mode: &str, policy: &str) -> Services {
    let names = ["web", "cart"].into_iter().chain(NEIGHBOURS);
    let files: Vec<_> = names.map(|name| (name, server(name, 1, ""))).collect();
    Services::with(mode, policy, &files)
}

fn release_bad(world: &mut Services, name: &str) {
    world.push(&[(name, server(name, 2, ""))]);
    world.crash(name, BUG);
}

/// These workloads fail, and nothing tells why.
fn break_without_commit(world: &mut Services, names: &[&str]) {
    for name in names {
        world.pods(name, &waiting("CreateContainerError", "no runtime"));
    }
}

fn recover(world: &mut Services, names: &[&str]) {
    for name in names {
        world.settle(name);
    }
}

/// The only incident of `web`.
#[track_caller]
fn web(world: &Services) -> Incident {
    let mut incidents = world.incidents_of("web");
    assert_eq!(incidents.len(), 1, "{incidents:#?}");
    incidents.remove(0)
}

fn pages_of_web(world: &Services) -> Vec<&str> {
    let pages = world.pages.iter().filter(|(id, _)| id.starts_with("web-"));
    pages.map(|(_, page)| page.as_str()).collect()
}

#[test]
fn unrelated_bad_releases_are_healed_one_after_the_other() {
    let mut world = teams("auto", ", stormWorkloads: 2");
    let teams = ["web", "cart", "mail"];
    for name in teams {
        release_bad(&mut world, name);
    }
    // They do equal harm, so any order is right.
    let mut waiting = teams.to_vec();
    for _ in teams {
        world.wait(15);
        let is_reverted = |name: &mut &str| world.file(name) == server(name, 1, "");
        let reverted = Vec::from_iter(waiting.extract_if(.., is_reverted));
        assert_eq!(reverted.len(), 1, "{reverted:?}, and {waiting:?} wait");
        world.settle(reverted[0]);
        world.wait(15);
    }
    // A push may lose to a later release, and is then repeated.
    let messages = world.git.commits.iter().map(|commit| &commit.message);
    let repairs = messages.filter(|message| message.starts_with("revert("));
    assert_eq!(repairs.count(), 3);
    assert_eq!(
        world.pages.len(),
        2,
        "those that wait are proposed: {:?}",
        world.pages
    );
}

#[test]
fn fewer_failures_than_a_storm_stop_no_repair_of_a_release_whose_older_pods_work() {
    let mut world = teams("auto", "");
    for name in &NEIGHBOURS[..4] {
        world.crash(name, "");
    }
    release_bad(&mut world, "web");
    world.wait(10);
    assert_eq!(world.git.pushes(), ["main"], "{:#?}", web(&world).steps);
}

#[test]
fn failures_that_change_their_class_make_no_new_storm() {
    let mut world = teams("auto", ", stormWindow: 30s");
    break_without_commit(&mut world, &NEIGHBOURS);
    world.wait(40);
    for name in NEIGHBOURS {
        world.pods(name, &waiting("ErrImagePull", "not found"));
    }
    release_bad(&mut world, "web");
    world.wait(10);
    assert_eq!(world.git.pushes(), ["main"], "{:#?}", web(&world).steps);
}

#[test]
fn a_storm_pages_once_and_its_incident_is_healed_after_it_however_long_it_lasts() {
    // Without a storm, the incident would give up after six minutes.
    let mut world = teams("auto", ", stormWindow: 1h");
    break_without_commit(&mut world, &NEIGHBOURS);
    release_bad(&mut world, "web");
    world.wait(10);
    let held = web(&world);
    assert_contains(&held.waits_for, "the suspect is commit 00000002 (Release)");
    assert_contains(
        &held.waits_for,
        "shop/auth, shop/feed, shop/mail, shop/maps, shop/news",
    );
    assert!(regraft_engine::is_blocked(&held));
    while world.now < held.deadline.0 + 30_000 {
        world.crash("web", BUG);
        world.wait(30);
    }
    assert_eq!(
        (web(&world).phase, world.git.pushes().len()),
        (Phase::Open, 0)
    );

    recover(&mut world, &NEIGHBOURS);
    world.wait(20);
    assert_eq!(world.git.pushes(), ["main"], "{:#?}", web(&world).steps);
    assert!(!regraft_engine::is_blocked(&web(&world)));
    world.settle("web");
    world.wait(30);
    assert_eq!(web(&world).outcome.unwrap().kind, OutcomeKind::Verified);
    let page = format!(
        "The pods of web are crashing (CrashLoopBackOff) in eu. The likely cause is commit 00000002. \
         Blocked: the repair waits for {}",
        held.waits_for
    );
    assert_eq!(pages_of_web(&world), [page]);
}

#[test]
fn a_good_release_stays_although_its_workload_is_the_last_to_recover_from_a_storm() {
    let mut world = teams("auto", "");
    world.push(&[("web", server("web", 2, ""))]);
    world.settle("web");
    world.wait(30);
    break_without_commit(&mut world, &NEIGHBOURS);
    world.wait(1);
    break_without_commit(&mut world, &["web"]);
    world.wait(100);
    assert_contains(&web(&world).waits_for, "the end of a mass failure");
    recover(&mut world, &NEIGHBOURS);
    world.wait(90);
    recover(&mut world, &["web"]);
    world.wait(20);
    assert_eq!(world.git.pushes(), [""; 0]);
    assert_eq!(web(&world).outcome.unwrap().kind, OutcomeKind::Recovered);
}

#[test]
fn a_take_back_is_only_proposed_if_the_failure_ends_while_a_storm_holds_it() {
    let mut world = teams("auto", "");
    release_bad(&mut world, "web");
    world.drop_older_pods("web");
    world.until(|world| !world.git.requests.is_empty());
    world.wait(5);
    break_without_commit(&mut world, &NEIGHBOURS);
    world.crash("web", BUG);
    world.drop_older_pods("web");
    world.wait(20);
    assert!(
        regraft_remedy::owed(&web(&world)).is_some(),
        "{:#?}",
        web(&world).steps
    );
    assert_contains(&web(&world).waits_for, "the end of a mass failure");
    recover(&mut world, &["web"]);
    recover(&mut world, &NEIGHBOURS);
    world.wait(20);
    assert_eq!(world.file("web"), server("web", 1, ""));
    assert_eq!(web(&world).phase, Phase::Proposed);
    assert_contains(
        &format!("{:?}", web(&world).plan),
        "the failure has now ended",
    );
}

#[test]
fn an_approval_during_a_storm_waits_for_its_end_and_is_then_carried_out() {
    let mut world = teams("propose", ", approvalTimeout: 1m");
    release_bad(&mut world, "web");
    world.wait(10);
    break_without_commit(&mut world, &NEIGHBOURS);
    world.wait(10);
    let proposed = web(&world);
    world.replicate(&Command::Approve {
        incident: proposed.id,
        diff_hash: proposed.plan.unwrap().diff_hash,
    });
    world.wait(70);
    let held = web(&world);
    assert_eq!((held.phase, world.git.pushes().len()), (Phase::Proposed, 1));
    assert_contains(&held.waits_for, "the end of a mass failure");

    recover(&mut world, &NEIGHBOURS);
    world.wait(10);
    assert_eq!(world.file("web"), server("web", 1, ""));
    assert!(web(&world).is_approved());
}

#[test]
fn an_approved_diff_that_a_later_commit_changes_is_proposed_again() {
    let approve = |world: &mut Services| {
        let incident = web(world);
        world.replicate(&Command::Approve {
            incident: incident.id,
            diff_hash: incident.plan.unwrap().diff_hash,
        });
    };
    let mut world = teams("propose", "");
    release_bad(&mut world, "web");
    world.wait(10);
    break_without_commit(&mut world, &NEIGHBOURS);
    world.wait(10);
    approve(&mut world);
    let noted = |version| format!("# The shop.\n{}", server("web", version, ""));
    world.push(&[("web", noted(2))]);
    world.crash("web", BUG);
    recover(&mut world, &NEIGHBOURS);
    world.wait(20);
    let again = web(&world);
    assert_eq!((again.phase, again.is_approved()), (Phase::Proposed, false));
    approve(&mut world);
    world.wait(10);
    assert_eq!(world.file("web"), noted(1), "{:#?}", web(&world).steps);
}

#[test]
fn a_restart_does_not_end_a_storm() {
    let mut world = teams("auto", "");
    break_without_commit(&mut world, &NEIGHBOURS);
    release_bad(&mut world, "web");
    world.wait(10);
    world.restart();
    world.wait(20);
    let held = web(&world);
    let mut reasons = held.steps.iter().map(|step| step.reason.as_str());
    assert!(!reasons.any(|reason| reason == "StormOver"), "{held:#?}");
    recover(&mut world, &NEIGHBOURS);
    world.crash("web", BUG);
    world.wait(20);
    assert_eq!(world.git.pushes(), ["main"], "{:#?}", web(&world).steps);
}

#[test]
fn an_earlier_failure_of_another_application_stops_no_repair_of_a_release_without_older_pods() {
    let mut world = teams("auto", "");
    world.crash("auth", "");
    world.wait(20);
    release_bad(&mut world, "web");
    world.drop_older_pods("web");
    world.wait(10);
    assert_eq!(world.git.pushes(), ["main"], "{:#?}", web(&world).steps);
}
