//! The replicas that the remaining clusters get for a lost one, and what may hold them back.

use super::scale::load;
use super::scenario::{Scenario, WEB, put};
use crate::splice::assemble;
use crate::{Decision, Part, join};
use regraft_model::boundary::Boundary;
use regraft_model::plan::Delivery;
use regraft_model::{Guard, Mode, Plan, SignalClass, SourceTree, facts};
use std::collections::BTreeSet;

const FILE: &str = ".regraft/shop.yaml";
const CLUSTERS: &str =
    "{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu-west}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: us-east}}
";
const BLOCK: &str = "apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: storefront}
spec:
  path: apps/storefront # the shop
  namespace: shop
  mode: auto
  clusters: [eu-west, us-east]
";
const FLOW: &str = "{apiVersion: regraft.dev/v1alpha1, kind: Application, metadata: {name: storefront}, \
                    spec: {path: apps/storefront, namespace: shop, mode: auto, clusters: [eu-west, us-east]}}\n";

fn configuration(text: &str) -> SourceTree {
    let mut files = SourceTree::default();
    put(&mut files, ".regraft/clusters.yaml", Some(CLUSTERS));
    put(&mut files, FILE, Some(text));
    files
}

/// Both clusters of an application in this file have 3 replicas, and need 5.
fn loss(text: &str, application: &str) -> Scenario {
    let (mut scenario, files) = (load(SignalClass::Failover, None, 5), configuration(text));
    scenario.fleet = regraft_render::configuration(&"shop".into(), &files).0;
    scenario.application = scenario.fleet.applications[&application.into()].clone();
    scenario.incident.application = application.into();
    scenario.definition = files.file(FILE).cloned();
    for signal in scenario.incident.signals.values_mut().flatten() {
        facts::LOST.set(signal, vec!["ap-south".to_owned()]);
    }
    let statuses = std::mem::take(&mut scenario.statuses).into_values();
    for mut status in statuses {
        status.key.application = application.into();
        status.notices = scenario.incident.signals[&status.key.cluster].clone();
        status.signals = Some(Vec::new());
        scenario.statuses.insert(status.key.clone(), status);
    }
    scenario
}

/// The one plan for these applications.
fn joined(scenarios: &[Scenario]) -> Plan {
    let parts = scenarios.iter().map(|scenario| Part {
        application: &scenario.application.name,
        decision: scenario.decide(),
        files: &scenario.history.tip,
        definition: scenario.definition.as_ref(),
    });
    let parts = Vec::from_iter(parts);
    let Decision::Act(plan) = scenarios[0].with(|case| join(case, &parts)) else {
        panic!("no plan");
    };
    *plan
}

/// The floors of `web` that the edited file gives, as `application@cluster=count`.
fn floors_after(scenario: &Scenario, plan: &Plan) -> Vec<String> {
    let [edit] = plan.edits.as_slice() else {
        panic!("not one edit: {:?}", plan.edits);
    };
    let bytes = assemble(&edit.parts, &[scenario.definition.as_ref().unwrap()]).unwrap();
    let files = configuration(&String::from_utf8(bytes).unwrap());
    let (fleet, problems) = regraft_render::configuration(&"shop".into(), &files);
    assert_eq!(problems, []);
    let all = fleet.applications.values().flat_map(|application| {
        let counts = application.overrides.iter();
        counts.map(move |(cluster, counts)| {
            format!(
                "{}@{cluster}={}",
                application.name, counts.at_least.replicas["web"]
            )
        })
    });
    all.collect()
}

#[test]
fn an_application_gets_its_floors_however_people_saved_its_file() {
    let windows = format!("\u{feff}{}", BLOCK.replace('\n', "\r\n"));
    let indented = BLOCK.replace("\n  ", "\n    ");
    let with_own = format!("{BLOCK}  overrides:\n    us-east: {{replicas: {{web: 4}}}}\n");
    let empty = format!("{BLOCK}  overrides: {{}}\n");
    for text in [
        BLOCK,
        &windows,
        BLOCK.trim_end(),
        &indented,
        FLOW,
        &with_own,
        &empty,
    ] {
        let scenario = loss(text, "storefront");
        let floors = floors_after(&scenario, &scenario.plan());
        assert_eq!(
            floors,
            ["storefront@eu-west=5", "storefront@us-east=5"],
            "{text}"
        );
    }
}

#[test]
fn one_plan_scales_a_hundred_applications_of_one_file() {
    let names = Vec::from_iter((100..200).map(|number| format!("shop-{number}")));
    let documents = names
        .iter()
        .map(|name| BLOCK.replace("name: storefront", &format!("name: {name}")));
    let text = Vec::from_iter(documents).join("---\n");
    let scenarios = Vec::from_iter(names.iter().map(|name| loss(&text, name)));
    let plan = joined(&scenarios);
    assert_eq!(plan.delivery, Delivery::Push);
    assert_eq!(floors_after(&scenarios[0], &plan).len(), 200);
}

#[test]
fn a_staged_application_that_regraft_cannot_edit_is_scaled_in_its_manifests() {
    let staged =
        format!("{BLOCK}  rollout: {{partitions: [{{clusters: [eu-west], pause: 1h}}]}}\n");
    let edited = |text: &str, is_in_git: bool| {
        let (mut scenario, files) = (load(SignalClass::Surge, None, 5), configuration(text));
        scenario.fleet = regraft_render::configuration(&"shop".into(), &files).0;
        scenario.application = scenario.fleet.applications[&"storefront".into()].clone();
        scenario.definition = files.file(FILE).cloned().filter(|_| is_in_git);
        match scenario.decide() {
            Decision::Act(plan) => plan.edits[0].path.clone(),
            Decision::Escalate { reason, .. } => reason,
            other => panic!("{other:?}"),
        }
    };
    let generated = format!("# Generated by jsonnet\n{staged}");
    assert_eq!(edited(&staged, true), FILE);
    assert_eq!(edited(&staged, false), WEB);
    assert_eq!(edited(&generated, true), WEB);
    let with_own = format!("{generated}  overrides: {{us-east: {{replicas: {{web: 4}}}}}}\n");
    assert_eq!(edited(&with_own, true), "CannotEdit");
}

#[test]
fn a_misspelt_cluster_of_a_failover_gets_a_warning() {
    let policy = "{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: default}, \
                  spec: {failover: {clusters: [eu-west, us-esat, 'ap-*']}}}";
    let files = configuration(&format!("{BLOCK}---\n{policy}"));
    let (fleet, problems) = regraft_render::configuration(&"shop".into(), &files);
    let messages = Vec::from_iter(problems.iter().map(|problem| &problem.message));
    assert!(
        matches!(messages[..], [message] if message.contains("`us-esat`") && message.contains("`us-east`")),
        "{messages:?}"
    );
    assert_eq!(fleet.applications.len(), 1);
}

#[test]
fn modes_boundaries_and_the_kill_switch_apply() {
    let outcome = |change: &dyn Fn(&mut Scenario)| {
        let mut scenario = loss(BLOCK, "storefront");
        change(&mut scenario);
        match scenario.decide() {
            Decision::Act(plan) => Some((plan.delivery, plan.action.scale()?.to)),
            _ => None,
        }
    };
    let in_mode = |mode| outcome(&|scenario| scenario.application.mode = mode);
    assert_eq!(in_mode(Mode::Auto), Some((Delivery::Push, 5)));
    assert_eq!(in_mode(Mode::Propose), Some((Delivery::Propose, 5)));
    assert_eq!(in_mode(Mode::Observe), Some((Delivery::Observe, 5)));
    let within = |boundary: Boundary| {
        outcome(&|scenario| {
            scenario.fleet.boundaries = [("all".to_owned(), boundary.clone())].into()
        })
    };
    assert_eq!(
        within(Boundary {
            max_replicas: Some(4),
            ..Boundary::default()
        }),
        Some((Delivery::Push, 4))
    );
    assert_eq!(
        within(Boundary {
            allow: Some(BTreeSet::new()),
            ..Boundary::default()
        }),
        None
    );
    assert_eq!(
        outcome(
            &|scenario| scenario.suspended = Some("a person has suspended all repairs".to_owned())
        ),
        None
    );
}

#[test]
fn a_joined_plan_names_the_boundary_that_caps_one_of_its_applications() {
    let text = format!(
        "{BLOCK}---\n{}",
        BLOCK.replace("name: storefront", "name: cart")
    );
    let boundary = Boundary {
        applications: ["storefront".into()].into(),
        max_replicas: Some(4),
        ..Boundary::default()
    };
    let scenarios = ["cart", "storefront"].map(|name| {
        let mut scenario = loss(&text, name);
        scenario.fleet.boundaries = [("small".to_owned(), boundary.clone())].into();
        scenario.knows_troubles = true;
        scenario
    });
    let plan = joined(&scenarios);
    let result = plan.guards.iter().find(|it| it.guard == Guard::Boundaries);
    assert_eq!(
        result.unwrap().message,
        "boundary small allows it, up to 4 (maxReplicas)"
    );
}

#[test]
fn an_unverified_release_and_another_repair_do_not_delay_it() {
    let mut scenario = loss(BLOCK, "storefront");
    let other = Scenario::bad_release();
    let mut rollback = other.incident.clone();
    rollback.id.0 = "storefront-3".to_owned();
    (rollback.plan, rollback.phase) = (Some(other.plan()), regraft_model::Phase::Committed);
    (rollback.committed, rollback.committed_at) =
        (Some(super::scenario::revision('b')), Some(scenario.now));
    scenario.others.push(rollback);
    scenario
        .statuses
        .values_mut()
        .for_each(|status| status.verified = None);
    assert_eq!(scenario.plan().delivery, Delivery::Push);
}

#[test]
fn the_commits_for_one_loss_count_as_one_repair() {
    // Each earlier commit answered the loss that began so many minutes before the present one.
    let is_pushed = |losses: [i64; 3]| {
        let mut scenario = loss(BLOCK, "storefront");
        let plan = scenario.plan();
        for (number, minutes) in (1..).zip(losses) {
            let mut earlier = scenario.incident.clone();
            (earlier.id.0, earlier.application) = (format!("cart-{number}"), "cart".into());
            (earlier.plan, earlier.phase) = (Some(plan.clone()), regraft_model::Phase::Ended);
            earlier.committed = Some(super::scenario::revision('b'));
            earlier.committed_at = Some(regraft_model::Timestamp(scenario.now.0 - number));
            for signal in earlier.signals.values_mut().flatten() {
                signal.since.0 -= minutes * 60_000;
            }
            scenario.others.push(earlier);
        }
        scenario.application.policy.max_same_action_per_day = 10;
        matches!(scenario.decide(), Decision::Act(plan) if plan.delivery == Delivery::Push)
    };
    assert!(is_pushed([0, 0, 0]));
    assert!(is_pushed([10, 10, 10]));
    assert!(!is_pushed([10, 20, 30]));
}
