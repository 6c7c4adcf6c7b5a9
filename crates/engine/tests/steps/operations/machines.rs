//! Nodes of Karpenter that stay down.

use crate::scenarios::operations::{CONFIGURATION, Operations, node};
use crate::world::objects::with;
use crate::world::{World, assert_contains};
use regraft_model::incident::OutcomeKind;
use regraft_model::{Incident, MemberId, Phase, Timestamp};
use regraft_state::command::Command;
use serde_json::{Value, json};

fn start() -> Operations {
    let configuration =
        CONFIGURATION.replace("duties:", "nodeDownFor: 5s, rolloutWait: 60s, duties:");
    let mut world =
        Operations::configured(&configuration.replace("scaleBackAfter: 1m", "scaleBackAfter: 1h"));
    for node in ["a", "b", "c", "d"] {
        world.put(node_of_karpenter(node));
    }
    world
}

fn node_of_karpenter(name: &str) -> Value {
    let marks = json!({"labels": {"karpenter.sh/nodepool": "default"}, "finalizers": ["karpenter.sh/termination"]});
    with(node(name), json!({"metadata": marks}))
}

fn take_down(world: &mut Operations, node: &str) {
    let now = Timestamp(world.now).to_rfc3339();
    let down = json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": now});
    world.patch(node, &json!({"status": {"conditions": [down]}}));
}

fn newest(world: &World) -> Option<Incident> {
    world.incidents().pop()
}

/// Approves the replacement, and waits until the node is gone.
fn replace(world: &mut Operations, node: &str) {
    world.until(|world| newest(world).is_some_and(|it| it.phase == Phase::Proposed));
    let proposed = newest(world).unwrap();
    assert!(world.cluster.is_cordoned(node));
    world.replicate(&Command::Approve {
        incident: proposed.id.clone(),
        diff_hash: proposed.plan.unwrap().diff_hash,
    });
    world.until(|world| !world.view().incidents[&proposed.id].is_open());
    assert!(world.cluster.object(node).is_none());
}

#[test]
fn a_replaced_node_does_not_block_the_next_one() {
    let mut world = start();
    for node in ["b", "c"] {
        take_down(&mut world, node);
        replace(&mut world, node);
    }
}

#[test]
fn a_node_that_fails_during_the_review_of_another_is_paged() {
    let mut world = start();
    for node in ["e", "f", "g", "h", "i", "j", "k", "l"] {
        world.put(node_of_karpenter(node));
    }
    take_down(&mut world, "b");
    world.until(|world| newest(world).is_some_and(|it| it.phase == Phase::Proposed));
    let proposed = newest(&world).unwrap().id;
    take_down(&mut world, "c");
    world.wait(20);
    let outcome = world.view().incidents[&proposed].outcome.clone().unwrap();
    assert_eq!(outcome.kind, OutcomeKind::Escalated);
    assert_contains(&outcome.message, "node c in eu fails too");
    replace(&mut world, "b");
    replace(&mut world, "c");
}

#[test]
fn the_replacement_follows_a_cordon_that_a_person_has_retried() {
    let mut world = start();
    let pool = |name| json!({"metadata": {"labels": {"karpenter.sh/nodepool": name}}});
    world.patch("b", &pool("small"));
    take_down(&mut world, "b");
    world.wait(20);
    let escalated = newest(&world).unwrap();
    assert_contains(&escalated.outcome.unwrap().message, "no other healthy node");
    world.patch("c", &pool("small"));
    world.wait(5);
    let deadline = Timestamp(world.now + 600_000);
    world.replicate(&Command::Retry {
        incident: escalated.id,
        diff_hash: None,
        member: MemberId(1),
        deadline,
    });
    replace(&mut world, "b");
}

#[test]
fn a_merge_after_the_node_has_recovered_deletes_nothing() {
    let mut world = start();
    take_down(&mut world, "b");
    world.until(|world| newest(world).is_some_and(|it| it.phase == Phase::Proposed));
    let ready = json!({"type": "Ready", "status": "True"});
    world.patch("b", &json!({"status": {"conditions": [ready]}}));
    world.until(|world| world.incidents().iter().all(|it| !it.is_open()));
    let proposal = world.git.proposals().pop().unwrap();
    world.merge(&proposal);
    world.wait(30);
    assert!(world.cluster.object("b").is_some());
}
