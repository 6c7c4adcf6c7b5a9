//! Proposals that nobody answers.

use super::{Scene, boundary, outcome};
use crate::world::assert_contains;
use crate::world::objects::running;
use regraft_model::incident::Phase;
use regraft_state::command::Command;
use regraft_state::memo::MemoWrite;
use serde_json::json;

const ESCALATES: &str = "approvalTimeout: 1m, ";
const PROCEEDS: &str = "approvalTimeout: 1m, onApprovalTimeout: Proceed, ";

/// A rollback that has been proposed for a little less than a minute.
fn proposed(mode: &str, policy: &str, objects: &str) -> Scene {
    let mut scene = Scene::new(mode, policy, objects).crashes();
    let until = scene.incident().phase_since.0 + 59_000;
    let seconds = (until - scene.shop.now) / 1000;
    scene.shop.wait(seconds);
    assert_eq!(
        (scene.incident().phase, scene.has_pushed()),
        (Phase::Proposed, false)
    );
    scene
}

#[test]
fn a_proposal_escalates_after_its_timeout() {
    let mut scene = proposed("propose", ESCALATES, "");
    scene.shop.wait(3);
    assert_eq!(
        outcome(&scene.incident()),
        "Escalated: nobody approved the proposal in time (approvalTimeout of policy quick)"
    );
    assert!(!scene.has_pushed());
}

#[test]
fn proceed_commits_it_after_a_new_dry_run_and_counts_as_no_person() {
    let mut scene = proposed("propose", PROCEEDS, "");
    scene.shop.wait(3);
    let incident = scene.incident();
    assert_eq!((incident.phase, scene.has_pushed()), (Phase::Locked, true));
    assert_eq!(
        (incident.is_approved(), incident.has_timed_out()),
        (false, true)
    );
    assert_eq!(scene.shop.cluster.dry_runs.len(), 2);
    let message = incident.plan.unwrap().message;
    assert_contains(
        &message,
        "Nobody answered the proposal in time, so the policy approved it",
    );
    assert!(!message.contains("Approved by"), "{message}");
}

/// The leader records the pull request, and when the forge last showed it unanswered.
fn record_pull_request(scene: &mut Scene, unanswered_at: Option<i64>) {
    let key = format!("forge/pull/{}", scene.incident().id);
    let write = MemoWrite {
        expected: scene.shop.state.memo_revision(&key),
        text: Some(json!({"number": 7, "unansweredAt": unanswered_at}).to_string()),
        key,
    };
    scene.shop.replicate(&Command::WriteMemo(write));
}

#[test]
fn proceed_waits_until_the_forge_shows_the_pull_request_open_after_the_deadline() {
    let mut scene = proposed("propose", PROCEEDS, "");
    let deadline = scene.incident().deadline.0;
    record_pull_request(&mut scene, Some(deadline - 1));
    scene.shop.wait(30);
    assert_contains(&scene.incident().waits_for, "pull request 7 is still open");
    assert!(!scene.has_pushed());
    record_pull_request(&mut scene, Some(deadline + 29_000));
    scene.shop.wait(3);
    assert!(scene.has_pushed(), "{:#?}", scene.incident().steps);
}

#[test]
fn proceed_never_commits_a_pull_request_whose_closing_stays_unresolved() {
    let mut scene = proposed("propose", PROCEEDS, "");
    record_pull_request(&mut scene, None);
    scene.shop.wait(605);
    assert_contains(
        &outcome(&scene.incident()),
        "it cannot proceed without approval: the Git host has not confirmed that pull request 7 is still open",
    );
    assert!(!scene.has_pushed());
}

#[test]
fn proceed_never_settles_a_critical_boundary() {
    for mode in ["propose", "auto"] {
        let mut scene = proposed(mode, PROCEEDS, &boundary("critical: true"));
        scene.shop.wait(3);
        assert_contains(
            &outcome(&scene.incident()),
            "it cannot proceed without approval: boundary b is critical",
        );
        assert!(!scene.has_pushed());
    }
}

#[test]
fn proceed_commits_nothing_for_a_service_that_works_again() {
    let mut scene = proposed("propose", PROCEEDS, "");
    scene.shop.restarts = 0;
    scene.shop.pod("2", running(), true);
    scene.shop.wait(120);
    assert!(!scene.has_pushed(), "{:#?}", scene.incident().steps);
}

#[test]
fn an_approval_in_the_last_second_has_time_for_its_push() {
    let mut scene = proposed("propose", ESCALATES, "");
    let incident = scene.incident();
    scene.shop.replicate(&Command::Approve {
        incident: incident.id,
        diff_hash: incident.plan.unwrap().diff_hash,
    });
    scene.shop.wait(10);
    assert_eq!(
        (scene.incident().phase, scene.has_pushed()),
        (Phase::Locked, true)
    );
}
