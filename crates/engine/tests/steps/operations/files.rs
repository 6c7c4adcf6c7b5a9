//! The files of regraft's own operations: their text, and when they leave Git.

use super::incidents::{helped, outcome, pressed, vetoes};
use crate::scenarios::operations::{CONFIGURATION, Operations};
use crate::world::git::{FLEET, Remote, file};
use crate::world::metrics;
use regraft_engine::Moment;
use regraft_model::incident::OutcomeKind;
use regraft_model::measure::Metric;
use regraft_model::operation::{Incarnation, Operation, Stage, Task};
use regraft_model::{Object, Seconds, SourceTree, Timestamp};
use serde_json::json;

const PLAYBOOK: &str = "---\n{apiVersion: regraft.dev/v1alpha1, kind: Playbook, metadata: {name: default}, \
                        spec: {rules: [{issue: node_pressure, action: evict_low_priority, confidence: 0.5}]}}";

/// A shop in this mode that answers pressure by evicting `web-1`.
fn evicting(mode: &str) -> Operations {
    let mut world = Operations::configured(&format!(
        "{}{PLAYBOOK}",
        CONFIGURATION.replace("auto", mode)
    ));
    world.patch("web-2", &json!({"spec": {"priority": 1000}}));
    pressed(world)
}

#[test]
fn the_file_of_an_eviction_leaves_git_after_a_day_without_a_page() {
    let mut world = helped(evicting("auto"));
    world.skip(23);
    assert_eq!(world.git.commits.len(), 2);
    world.skip(1);
    assert_eq!(outcome(&mut world, 1), OutcomeKind::Verified);
    assert_eq!(world.git.tip().files.len(), 2);
    world.revert();
    world.wait(120);
    world.skip(25);
    assert_eq!((world.git.commits.len(), world.pages.len()), (4, 0));
    assert_eq!(world.cluster.writes, ["evict web-1"]);
}

#[test]
fn a_spent_file_is_never_a_proposal_and_a_person_may_delete_it_without_a_veto() {
    let mut world = helped(evicting("auto"));
    world.commit(|files| {
        let text = files.get_mut(FLEET).unwrap();
        *text = text.replace("auto", "propose");
    });
    world.skip(25);
    assert_eq!(
        (world.git.proposals().len(), world.incidents().len()),
        (0, 1)
    );
    world.commit(|files| files.retain(|path, _| !path.contains("operations")));
    world.wait(30);
    assert_eq!(vetoes(&world), 0);
}

#[test]
fn a_spent_file_stays_quietly_on_a_protected_branch() {
    let mut world = helped(evicting("auto"));
    world.git.remote = Remote::Protected;
    world.skip(25);
    assert_eq!(outcome(&mut world, 1), OutcomeKind::Expired);
    world.skip(25);
    let counts = (
        world.git.proposals().len(),
        world.pages.len(),
        world.incidents().len(),
    );
    assert_eq!(counts, (0, 0, 2));
}

/// Git has an operation of regraft whose incident is forgotten.
fn inherited(task: &str) -> Operations {
    let mut world = Operations::new();
    world.operate("web-1.1", task);
    world.commit(|files| {
        let text = files.remove(".regraft/web-1.1.yaml").unwrap();
        files.insert(Operation::path("web-1.1"), text);
    });
    world.reaches("web-1.1", Stage::Done);
    world
}

#[test]
fn an_operation_whose_incident_a_restore_has_lost_evicts_nothing() {
    let mut world = inherited("drain: {node: {name: a, uid: uid-a}}");
    let pods = "pods: [{name: web-1, uid: web-1}]";
    world.operate(
        "web-2.1",
        &format!("evict: {{node: {{name: a, uid: uid-a}}, {pods}}}"),
    );
    world.reaches("web-2.1", Stage::Expired);
    assert_eq!(world.cluster.writes, ["cordon a"]);
}

#[test]
fn a_cordon_without_a_known_reason_stays_until_its_node_is_gone() {
    let mut world = inherited("cordon: {node: {name: b, uid: uid-b}}");
    world.skip(48);
    assert!(world.cluster.is_cordoned("b"));
    world.delete("b");
    assert_eq!(outcome(&mut world, 0), OutcomeKind::Verified);
    assert_eq!(world.git.tip().files.len(), 2);
}

/// Metrics of the last minutes.
fn answers_well(world: &mut Operations, moment: Moment, minutes: i64) {
    let times = (0..minutes)
        .rev()
        .map(|it| Timestamp(world.now - it * 60_000));
    let values = [
        (Metric::Requests, 50.0),
        (Metric::Latency, 0.1),
        (Metric::Pods, 2.0),
    ];
    let series = values.map(|(metric, value)| {
        metrics::series(
            "web-5d4f9",
            metric,
            times.clone().map(|at| (at, value)).collect(),
        )
    });
    world.measure(moment, Ok(series.into()));
}

#[test]
fn a_circuit_breaker_goes_once_metrics_show_good_answers_and_an_isolation_never_does() {
    for (task, kind, stays) in [
        (
            "breakCircuit",
            "networking.istio.io/v1, kind: DestinationRule",
            false,
        ),
        ("isolate", "networking.k8s.io/v1, kind: NetworkPolicy", true),
    ] {
        let object = format!("{{apiVersion: {kind}, metadata: {{name: wall}}}}");
        let mut world = inherited(&format!(
            "{task}: {{workload: {{name: web}}, object: {object}}}"
        ));
        world.skip(1);
        assert!(
            world.cluster.object("wall").is_some(),
            "nobody can tell without metrics"
        );
        answers_well(&mut world, Moment::Past, 26 * 60);
        for _ in 0..6 {
            world.wait(60);
            answers_well(&mut world, Moment::Now, 1);
        }
        assert_eq!(world.cluster.object("wall").is_some(), stays, "{task}");
    }
}

#[test]
fn the_parser_reads_back_every_file_that_regraft_writes() {
    let named = |namespace: &str, name: &str| Incarnation {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        uid: "1e3".to_owned(),
    };
    let (node, pod) = (named("", "no"), named("shop", "007"));
    let object = |version: &str, kind: &str| {
        let spec =
            json!({"a": [{"b": [1, "2"], "on": {}}, [], [[true]], "x: #y"], "long": "two\nlines"});
        Object(
            json!({"apiVersion": version, "kind": kind, "metadata": {"name": "wall", "namespace": "shop"}, "spec": spec}),
        )
    };
    let workload = object("apps/v1", "Deployment").key();
    let tasks = [
        Task::Cordon { node: node.clone() },
        Task::Drain { node: node.clone() },
        Task::Evict {
            node,
            pods: vec![pod.clone(); Task::MAX_PODS],
        },
        Task::ReplacePod {
            workload: workload.clone(),
            pod,
        },
        Task::BreakCircuit {
            workload,
            object: object("networking.istio.io/v1", "DestinationRule"),
        },
        Task::Isolate {
            workload: object("argoproj.io/v1alpha1", "Rollout").key(),
            object: object("networking.k8s.io/v1", "NetworkPolicy"),
        },
    ];
    for task in tasks {
        let operation = Operation {
            name: "web-7.1".to_owned(),
            application: "web".into(),
            clusters: vec!["eu".into()],
            expires_at: Timestamp(1_700_000_000_123),
            timeout: Some(Seconds(5430)),
            task,
        };
        let text = format!(
            "{CONFIGURATION}---\n{}",
            regraft_remedy::operation::text(&operation)
        );
        let files = SourceTree {
            files: [(FLEET.to_owned(), file(&text))].into(),
            ..SourceTree::default()
        };
        let (fleet, problems) = regraft_render::configuration(&"fleet".into(), &files);
        assert_eq!(problems, [], "{text}");
        assert_eq!(fleet.operations["web-7.1"], operation);
    }
}
