//! Dry runs before a plan is pushed, proposed or reported.

use super::{Scene, object, outcome, said};
use crate::scenarios::node_pool::{NodePool, pod};
use crate::world::assert_contains;
use regraft_model::Guard;
use regraft_model::admission::{AdmissionRequest, Ground, Objection};
use regraft_model::apply::Act;
use regraft_model::plan::Answer;
use regraft_state::command::Command;

type Admission = fn(&AdmissionRequest) -> Option<Vec<Objection>>;

const ACCEPTS: Admission = |_| Some(Vec::new());
const DENIES: Admission = |_| Some(objection(Ground::Denied, "no\n  token=hunter2 here"));
const IS_DOWN: Admission = |_| Some(objection(Ground::Unanswered, "failed calling webhook"));

fn objection(ground: Ground, words: &str) -> Vec<Objection> {
    vec![Objection::new(ground, &"eu".into(), words)]
}

fn scene(mode: &str, policy: &str, admission: Admission) -> Scene {
    let mut scene = Scene::new(mode, policy, "");
    scene.shop.cluster.admission = admission;
    scene
}

#[test]
fn a_rollback_is_tried_once_with_only_the_objects_that_it_changes() {
    let scene = scene("auto", "", ACCEPTS).crashes();
    assert!(scene.has_pushed());
    assert_eq!(scene.shop.cluster.dry_runs.len(), 1);
    let objects = &scene.shop.cluster.dry_runs[0].rehearsals[0].objects;
    let image = "/spec/template/spec/containers/0/image";
    assert_eq!(
        Vec::from_iter(objects.iter().map(|it| it.text(image))),
        ["web:1"]
    );
    assert_eq!(
        said(&scene.incident(), Guard::Admission),
        (Answer::Passed, "the dry run succeeds in 1 cluster")
    );
}

#[test]
fn a_denied_rollback_is_neither_pushed_nor_proposed_nor_reported() {
    for mode in ["auto", "propose", "observe"] {
        let scene = scene(mode, "", DENIES).crashes();
        let incident = scene.incident();
        assert_eq!(
            outcome(&incident),
            "Escalated: Admission: the dry run is refused in eu: no token=[redacted] here"
        );
        assert_eq!(
            (incident.plan, scene.shop.git.pushes().len()),
            (None, 0),
            "{mode}"
        );
    }
}

#[test]
fn a_plan_that_is_only_reported_is_not_tried_again_and_again() {
    let mut scene = scene("observe", "", ACCEPTS).crashes();
    scene.shop.wait(300);
    assert_contains(&scene.incident().waits_for, "would revert");
    assert_eq!(scene.shop.cluster.dry_runs.len(), 1);
}

#[test]
fn a_refusal_by_no_policy_stops_a_rollback_and_a_new_value_alike() {
    let unfit: Admission = |_| Some(objection(Ground::Unfit, "exceeded quota"));
    for scene in [
        scene("auto", "", unfit).crashes(),
        scene("propose", "", unfit).crashes(),
        scene("auto", "", unfit).runs_out_of_memory(),
    ] {
        let incident = scene.incident();
        assert_contains(
            &outcome(&incident),
            "the dry run is refused in eu: exceeded quota",
        );
        assert_eq!((incident.plan, scene.shop.git.pushes().len()), (None, 0));
    }
}

#[test]
fn a_lost_answer_is_asked_for_again() {
    let mut scene = scene("auto", "", |_| None).crashes();
    scene.shop.wait(20);
    assert_eq!(
        (scene.shop.cluster.dry_runs.len(), scene.has_pushed()),
        (1, false)
    );
    scene.shop.cluster.admission = ACCEPTS;
    scene.shop.wait(20);
    assert_eq!(
        (scene.shop.cluster.dry_runs.len(), scene.has_pushed()),
        (2, true)
    );
}

#[test]
fn a_webhook_that_is_down_holds_a_new_value_until_it_answers_or_a_person_is_paged() {
    let waiting = || {
        let mut scene = scene("auto", "rolloutWait: 1m, ", IS_DOWN).runs_out_of_memory();
        let steps = scene.incident().steps.len();
        scene.shop.wait(30);
        let incident = scene.incident();
        assert_contains(
            &incident.waits_for,
            "the dry run got no response in eu: failed calling webhook",
        );
        assert_eq!((incident.steps.len(), scene.has_pushed()), (steps, false));
        scene
    };
    let mut back = waiting();
    back.shop.cluster.admission = ACCEPTS;
    back.shop.wait(7);
    assert!(back.has_pushed());
    let mut gone = waiting();
    gone.shop.wait(30);
    assert_contains(
        &outcome(&gone.incident()),
        "Escalated: Admission: the dry run got no response",
    );
}

#[test]
fn a_rollback_waits_for_a_webhook_that_is_down_and_then_pages() {
    let mut scene = scene("auto", "rolloutWait: 1m, ", IS_DOWN).crashes();
    scene.shop.wait(40);
    assert_contains(
        &scene.incident().waits_for,
        "the dry run got no response in eu",
    );
    scene.shop.wait(30);
    assert_contains(
        &outcome(&scene.incident()),
        "Escalated: Admission: the dry run got no response",
    );
    assert!(!scene.has_pushed());
}

#[test]
fn a_rollback_that_nobody_can_try_goes_on_and_has_not_passed_admission() {
    let closed: Admission = |_| Some(objection(Ground::Unasked, "connection refused"));
    let scene = scene("auto", "", closed).crashes();
    assert!(scene.has_pushed(), "{:#?}", scene.incident().steps);
    let plan = scene.incident().plan.unwrap();
    assert!(
        plan.guards
            .iter()
            .all(|result| result.guard != Guard::Admission)
    );
    assert_eq!(
        plan.rejected[0].message,
        "regraft could not do a dry run in eu: connection refused"
    );
}

#[test]
fn an_approved_plan_waits_for_a_policy_that_came_during_the_review() {
    let mut scene = scene("propose", "", ACCEPTS).crashes();
    scene.shop.wait(60);
    scene.shop.cluster.admission = DENIES;
    let incident = scene.incident();
    scene.shop.replicate(&Command::Approve {
        incident: incident.id,
        diff_hash: incident.plan.unwrap().diff_hash,
    });
    scene.shop.wait(5);
    let incident = scene.incident();
    assert_contains(&incident.waits_for, "Admission: the dry run is refused");
    assert!(incident.is_open() && regraft_engine::is_blocked(&incident));
    assert!(!scene.has_pushed());
    scene.shop.cluster.admission = ACCEPTS;
    scene.shop.wait(40);
    assert!(scene.has_pushed(), "{:#?}", scene.incident().steps);
}

#[test]
fn a_denied_rule_is_a_rejected_alternative_and_the_next_one_follows() {
    let rules = "rules: [{issue: high_memory_usage, action: increase_memory_limit, confidence: 0}, \
                 {issue: high_memory_usage, action: restart_deployment, confidence: 0}]";
    let mut scene = Scene::new("auto", "", &object("Playbook", "default", rules));
    scene.shop.cluster.admission = |request| {
        let is_larger = request.rehearsals[0].objects[0]
            .0
            .to_string()
            .contains("768Mi");
        Some(match is_larger {
            true => objection(Ground::Denied, "512Mi at most"),
            false => Vec::new(),
        })
    };
    let scene = scene.runs_out_of_memory();
    let plan = scene.incident().plan.unwrap();
    assert_eq!(
        (plan.action.as_str(), scene.has_pushed()),
        ("restart", true)
    );
    assert_eq!(plan.rejected[0].alternative, "increase_memory_limit");
    assert_eq!(
        plan.rejected[0].message,
        "the dry run is refused in eu: 512Mi at most"
    );
}

#[test]
fn a_drain_tries_its_cordon_in_the_cluster_of_the_node() {
    let mut world = NodePool::of(3);
    world.cluster.admission = |request| {
        let rehearsal = &request.rehearsals[0];
        assert_eq!(rehearsal.clusters, ["eu".into()]);
        Some(match rehearsal.acts[0] {
            Act::Cordon { .. } => objection(Ground::Denied, "nobody cordons"),
            _ => Vec::new(),
        })
    };
    world.see(pod("api-1", "n1", "1Gi"));
    world.press("n1", "MemoryPressure");
    let incident = world.incident();
    assert_eq!(incident.rejected[0].alternative, "drain_and_cordon");
    assert_contains(&incident.rejected[0].message, "nobody cordons");
}
