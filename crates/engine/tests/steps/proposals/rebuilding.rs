//! An approved proposal for a branch that takes only pull requests that are up to date.

use crate::scenarios::services::{Services, server};
use crate::world::World;
use crate::world::git::Remote;
use regraft_model::incident::Phase;
use regraft_model::waiting::is_approval_blocked;
use regraft_state::command::Command;
use regraft_state::memo::MemoWrite;
use serde_json::{Value, json};

fn record(world: &mut World, memo: &Value) {
    let key = format!("forge/pull/{}", world.newest_incident().id);
    let write = MemoWrite {
        expected: world.state.memo_revision(&key),
        text: Some(memo.to_string()),
        key,
    };
    world.replicate(&Command::WriteMemo(write));
}

/// The leader may merge the approved proposal.
fn approved() -> Services {
    let mut world = Services::with("propose", "", &[("web", server("web", 1, ""))]);
    world.git.remote = Remote::Protected;
    world.push(&[("web", server("web", 2, ""))]);
    world.crash("web", "");
    world.until(|world| !world.git.requests.is_empty());
    world.until(|world| world.newest_incident().phase == Phase::Proposed);
    record(&mut world, &json!({"number": 7}));
    let incident = world.newest_incident();
    world.replicate(&Command::Approve {
        incident: incident.id,
        diff_hash: incident.plan.unwrap().diff_hash,
    });
    world.until(|world| world.newest_incident().commit_to_merge().is_some());
    world
}

/// The leader finds the pull request behind before regraft has fetched the new head. Waits until it may merge again.
fn fall_behind(world: &mut World) {
    let since = world.newest_incident().phase_since;
    let refusal = (since, "its branch is behind main");
    record(
        world,
        &json!({"number": 7, "mergeRefusal": refusal, "needsRebuild": true}),
    );
    world.wait(2);
    commit_elsewhere(world);
    world.until(|world| {
        let incident = world.newest_incident();
        incident.commit_to_merge().is_some() && incident.phase_since > since
    });
}

fn commit_elsewhere(world: &mut World) {
    let text = world.now.to_string();
    world.commit(|files| {
        files.insert("README.md".to_owned(), text);
    });
}

#[test]
fn a_proposal_that_is_behind_is_rebuilt_on_the_head_and_stays_approved() {
    let mut world = approved();
    let before = world.newest_incident();
    fall_behind(&mut world);
    let after = world.newest_incident();
    assert_eq!(after.approval, before.approval);
    assert!(!is_approval_blocked(&after), "{:?}", after.steps);
    let rebuilt = world.git.proposals().pop().unwrap();
    assert_eq!(rebuilt.parent, world.git.tip().revision);
    assert_eq!(rebuilt.edits, before.plan.unwrap().commit_edits());
}

#[test]
fn a_proposal_that_the_git_host_can_merge_keeps_its_commit_and_its_checks() {
    let mut world = approved();
    fall_behind(&mut world);
    // The memo still has the refusal of the earlier commit.
    let pushes = world.git.requests.len();
    commit_elsewhere(&mut world);
    world.wait(20);
    assert_eq!(world.git.requests.len(), pushes);
    assert!(world.newest_incident().commit_to_merge().is_some());
}

#[test]
fn required_checks_and_a_rebuild_page_only_ten_minutes_after_the_approval() {
    let mut world = approved();
    record(&mut world, &json!({"number": 7, "hasChecks": true}));
    world.wait(100);
    fall_behind(&mut world);
    world.wait(100);
    let incident = world.newest_incident();
    assert!(!is_approval_blocked(&incident), "{:?}", incident.steps);
    world.wait(410);
    assert!(is_approval_blocked(&world.newest_incident()));
}

#[test]
fn a_failed_check_pages_at_once() {
    let mut world = approved();
    let refusal = (world.newest_incident().phase_since, "a check has failed");
    record(
        &mut world,
        &json!({"number": 7, "hasChecks": true, "mergeRefusal": refusal}),
    );
    world.wait(2);
    assert!(is_approval_blocked(&world.newest_incident()));
}
