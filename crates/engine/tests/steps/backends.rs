//! A route with weights, one of whose backends fails.

use crate::named_alerts::{POLICY, fire, poll};
use crate::scenarios::services::{Services, server};
use crate::world::objects::foreign;
use regraft_model::incident::OutcomeKind;
use regraft_model::{Class, Incident, Phase, SignalClass};
use regraft_state::command::Command;
use serde_json::json;

fn site(green: u32, weights: [u32; 2]) -> [(&'static str, String); 1] {
    let route = format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: site}}
spec:
  rules:
    - backendRefs:
        - {{name: blue, weight: {}}}
        - {{name: green, weight: {}}}
",
        weights[0], weights[1]
    );
    [(
        "site",
        [server("blue", 1, ""), server("green", green, ""), route].join("---\n"),
    )]
}

fn start() -> Services {
    Services::with(
        "auto",
        ", scaleBackAfter: 60s, cooldown: 0s",
        &site(1, [70, 30]),
    )
}

fn of_class(world: &Services, class: SignalClass) -> Vec<Incident> {
    let mut all = world.incidents();
    all.retain(|incident| incident.class == Class::Signal(class));
    all
}

/// Green has failed, and a person has just approved the shift.
fn approved() -> Services {
    let mut world = start();
    world.crash("green", "disk error");
    approve_shift(&mut world);
    world
}

fn approve_shift(world: &mut Services) {
    world.wait(30);
    let proposed = of_class(world, SignalClass::FailingBackend).pop().unwrap();
    assert_eq!(proposed.phase, Phase::Proposed, "{proposed:#?}");
    world.replicate(&Command::Approve {
        incident: proposed.id.clone(),
        diff_hash: proposed.plan.clone().unwrap().diff_hash,
    });
}

fn outcome_of_shift(world: &Services) -> Option<OutcomeKind> {
    let shift = of_class(world, SignalClass::FailingBackend).remove(0);
    shift.outcome.map(|outcome| outcome.kind)
}

fn shifted() -> Services {
    let mut world = approved();
    world.wait(120);
    assert_eq!(world.file("site"), site(1, [100, 0])[0].1);
    assert_eq!(outcome_of_shift(&world), Some(OutcomeKind::Verified));
    assert!(of_class(&world, SignalClass::BackendRecovered).is_empty());
    world
}

#[test]
fn the_weight_comes_back_once_and_later_weights_are_a_persons() {
    let mut world = shifted();
    world.settle("green");
    world.wait(50);
    assert_eq!(world.file("site"), site(1, [100, 0])[0].1);
    world.wait(90);
    assert_eq!(
        world.file("site"),
        site(1, [70, 30])[0].1,
        "{:#?}",
        world.incidents()
    );
    assert!(world.view().vetoes.is_empty());

    world.push(&site(1, [100, 0]));
    world.wait(300);
    assert_eq!(of_class(&world, SignalClass::BackendRecovered).len(), 1);
}

#[test]
fn a_proposal_outlasts_a_restart_and_a_moment_in_which_the_backend_is_ready() {
    let mut world = start();
    world.crash("green", "disk error");
    world.wait(30);
    world.restart();
    world.wait(30);
    world.settle("green");
    world.wait(2);
    world.crash("green", "disk error");
    world.wait(30);
    let all = of_class(&world, SignalClass::FailingBackend);
    let phases = Vec::from_iter(all.iter().map(|incident| incident.phase));
    assert_eq!(phases, [Phase::Proposed], "{all:#?}");
}

#[test]
fn a_restart_opens_no_incident_for_a_shift_that_a_person_has_vetoed() {
    let mut world = start();
    world.crash("green", "disk error");
    world.wait(30);
    let proposed = of_class(&world, SignalClass::FailingBackend).remove(0);
    world.replicate(&Command::Veto {
        fingerprint: proposed.plan.as_ref().map(regraft_remedy::identity),
        incident: proposed.id,
        reason: "blue cannot take it all".to_owned(),
    });
    world.wait(30);
    world.restart();
    world.wait(60);
    let all = of_class(&world, SignalClass::FailingBackend);
    assert_eq!(all.len(), 1, "{all:#?}");
}

#[test]
fn a_shift_that_breaks_the_other_backend_is_not_verified() {
    let mut world = approved();
    world.wait(5);
    assert_eq!(world.file("site"), site(1, [100, 0])[0].1);
    world.crash("blue", "out of connections");
    world.wait(60);
    assert_ne!(outcome_of_shift(&world), Some(OutcomeKind::Verified));
}

#[test]
fn after_another_commit_the_way_back_is_only_proposed_and_outlasts_a_restart() {
    let mut world = shifted();
    world.push(&site(2, [100, 0]));
    world.settle("green");
    world.wait(120);
    world.restart();
    world.wait(120);
    let phases = Vec::from_iter(
        of_class(&world, SignalClass::BackendRecovered)
            .iter()
            .map(|incident| incident.phase),
    );
    assert_eq!(phases, [Phase::Proposed]);
}

#[test]
fn no_weight_moves_for_a_bad_release_or_without_a_well_backend() {
    let mut released = start();
    released.push(&site(2, [70, 30]));
    released.drop_older_pods("green");
    released.crash("green", "no such table");
    let mut both = start();
    both.crash("blue", "disk error");
    both.crash("green", "disk error");
    for world in [&mut released, &mut both] {
        world.wait(12);
        assert!(!world.incidents().is_empty());
        assert!(
            of_class(world, SignalClass::FailingBackend).is_empty(),
            "{:#?}",
            world.incidents()
        );
    }
}

#[test]
fn two_shifts_in_a_row_go_back_to_the_weights_of_the_person() {
    let mut world = shifted();
    world.settle("green");
    world.crash("blue", "disk error");
    approve_shift(&mut world);
    world.wait(120);
    assert_eq!(world.file("site"), site(1, [0, 100])[0].1);
    world.settle("blue");
    world.wait(140);
    assert_eq!(
        world.file("site"),
        site(1, [70, 30])[0].1,
        "{:#?}",
        world.incidents()
    );
    assert!(world.view().vetoes.is_empty());
}

#[test]
fn flagger_keeps_the_route_of_its_target_and_that_with_its_name() {
    for target in ["blue", "site"] {
        let mut world = start();
        world.cluster_event(foreign(json!({"apiVersion": "flagger.app/v1beta1", "kind": "Canary",
            "metadata": {"name": "canary", "namespace": "shop"}, "status": {"phase": "Succeeded"},
            "spec": {"targetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}}})));
        world.crash("green", "disk error");
        world.wait(30);
        assert!(
            of_class(&world, SignalClass::FailingBackend).is_empty(),
            "{target}"
        );
    }
}

/// `policy` begins with a comma.
fn with_red(policy: &str) -> Services {
    let [(name, two)] = site(1, [40, 30]);
    let three = format!(
        "{two}        - {{name: red, weight: 30}}\n---\n{}",
        server("red", 1, "")
    );
    Services::with("auto", policy, &[(name, three)])
}

#[test]
fn the_way_back_is_only_proposed_if_one_drained_backend_failed_with_ready_pods() {
    let mut world = with_red(&format!("{POLICY}, scaleBackAfter: 60s, cooldown: 0s"));
    poll(&mut world, vec![], vec![]);
    world.crash("green", "disk error");
    fire(&mut world, "service=red");
    approve_shift(&mut world);
    world.wait(120);
    let shifted = world.file("site").to_owned();
    assert!(shifted.contains("{name: blue, weight: 100}"), "{shifted}");
    world.settle("green");
    poll(&mut world, vec![], vec![]);
    world.wait(300);
    let back = of_class(&world, SignalClass::BackendRecovered).pop();
    let phase = back.map(|incident| incident.phase);
    assert_eq!(phase, Some(Phase::Proposed), "{:#?}", world.incidents());
    assert_eq!(world.file("site"), shifted);
}

#[test]
fn a_proposal_follows_a_second_backend_that_fails() {
    let mut world = with_red("");
    world.crash("green", "disk error");
    world.wait(30);
    world.crash("red", "disk error");
    world.wait(60);
    let proposal = world.git.proposals().pop().unwrap();
    world.merge(&proposal);
    assert!(
        world.file("site").contains("{name: blue, weight: 100}"),
        "{}",
        world.file("site")
    );
}
