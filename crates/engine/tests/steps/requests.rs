//! What people ask for: a rollback, a plan that regraft only observed, and another try.

use crate::scenarios::services::{Services, server};
use crate::world::{REPOSITORY, assert_contains};
use regraft_model::incident::{OutcomeKind, Phase};
use regraft_model::{Incident, MemberId, Revision, TargetKey, Timestamp};
use regraft_state::command::{Command, RollbackRequest};

/// Version 2 of `web` runs well. Also gives the revision of version 1.
fn released(mode: &str, policy: &str) -> (Services, Revision) {
    let mut world = Services::with(mode, policy, &[("web", server("web", 1, ""))]);
    let first = world.git.tip().revision.clone();
    world.push(&[("web", server("web", 2, ""))]);
    (world, first)
}

fn deadline(world: &Services) -> Timestamp {
    Timestamp(world.now + 600_000)
}

fn ask_for_rollback(world: &mut Services, to: &Revision, diff_hash: Option<String>) {
    let command = rollback_of(world, "web", to, diff_hash);
    world.replicate(&command);
}

pub(crate) fn rollback_of(
    world: &Services,
    name: &str,
    to: &Revision,
    diff_hash: Option<String>,
) -> Command {
    let head = world.view().heads[&REPOSITORY.into()].clone();
    let status = &world.view().statuses[&TargetKey::new(&name.into(), &"eu".into())];
    let request = RollbackRequest {
        application: name.into(),
        repository: REPOSITORY.into(),
        branch: head.branch,
        head: head.revision,
        tree: status.applied.clone().unwrap().tree,
        clusters: vec!["eu".into()],
        to: to.clone(),
        reason: "wrong sums".to_owned(),
        diff_hash,
        member: MemberId(1),
        deadline: deadline(world),
    };
    Command::RequestRollback(request)
}

fn planned(world: &mut Services) -> Incident {
    world.until(|world| {
        world
            .incidents()
            .last()
            .is_some_and(|incident| incident.plan.is_some())
    });
    world.newest_incident()
}

fn ended(world: &mut Services) -> Incident {
    world.until(|world| {
        world
            .incidents()
            .last()
            .is_some_and(|incident| !incident.is_open())
    });
    world.newest_incident()
}

fn approve_and_see_it_verified(world: &mut Services, incident: Incident) {
    assert_eq!(world.file("web"), server("web", 2, ""));
    world.replicate(&Command::Approve {
        incident: incident.id,
        diff_hash: incident.plan.unwrap().diff_hash,
    });
    see_it_verified(world);
}

fn see_it_verified(world: &mut Services) {
    world.until(|world| world.newest_incident().phase == Phase::Committed);
    assert_eq!(world.file("web"), server("web", 1, ""));
    world.wait(5);
    world.settle("web");
    assert_eq!(ended(world).outcome.unwrap().kind, OutcomeKind::Verified);
}

#[test]
fn a_requested_rollback_is_committed_in_the_mode_observe_and_verified() {
    let (mut world, first) = released("observe", "");
    world.settle("web");
    world.wait(30);
    ask_for_rollback(&mut world, &first, None);
    let incident = planned(&mut world);
    approve_and_see_it_verified(&mut world, incident);
    assert_contains(&world.git.tip().message, "wrong sums");
    insta::assert_snapshot!(world.git.tip().message);
}

#[test]
fn a_requested_rollback_of_another_diff_commits_nothing() {
    let (mut world, first) = released("auto", "");
    world.settle("web");
    ask_for_rollback(&mut world, &first, Some("0".repeat(64)));
    assert_contains(
        &ended(&mut world).outcome.unwrap().message,
        "ask for the rollback again",
    );
    assert_eq!(world.file("web"), server("web", 2, ""));
}

#[test]
fn a_person_has_an_observed_plan_done_now() {
    let (mut world, _) = released("observe", "");
    world.crash("web", "panic");
    let incident = planned(&mut world);
    assert!(incident.is_observed());
    approve_and_see_it_verified(&mut world, incident);
}

#[test]
fn an_escalated_incident_is_tried_again_once() {
    let (mut world, _) = released("propose", ", approvalTimeout: 1m");
    world.crash("web", "panic");
    let escalated = ended(&mut world);
    assert!(escalated.can_be_retried(), "{escalated:?}");
    let retry = Command::Retry {
        incident: escalated.id,
        diff_hash: Some(escalated.plan.unwrap().diff_hash),
        member: MemberId(1),
        deadline: deadline(&world),
    };
    world.replicate(&retry);
    see_it_verified(&mut world);
    assert!(!world.incidents()[0].can_be_retried());
    assert_eq!(world.incidents().len(), 2);
}

#[test]
fn a_rollback_beyond_the_rights_is_a_proposal_that_no_timeout_approves() {
    let (mut world, first) = released(
        "observe",
        ", approvalTimeout: 1m, onApprovalTimeout: Proceed",
    );
    world.settle("web");
    world.wait(30);
    ask_for_rollback(&mut world, &first, None);
    let diff_hash = planned(&mut world).plan.unwrap().diff_hash;
    let command = Box::new(rollback_of(&world, "web", &first, Some(diff_hash)));
    world.replicate(&Command::OnBehalfOf {
        applications: ["cart".into()].into(),
        command,
    });
    world.until(|world| world.newest_incident().phase == Phase::Proposed);
    assert_eq!(world.newest_incident().awaited_applications(), ["web"]);
    assert_contains(
        &ended(&mut world).outcome.unwrap().message,
        "a timeout cannot replace that approval",
    );
    assert_eq!(world.file("web"), server("web", 2, ""));
}
