//! Boundaries: allow-lists, caps and critical services.

use super::{Scene, boundary, object, outcome, said};
use crate::load::{commit, land, learned, minutes, scaled};
use crate::proposals::failing_at;
use crate::scenarios::monitored::{MANIFEST, MonitoredShop, Vitals, WELL};
use crate::scenarios::node_pool::{KEEPER, NodePool, pod};
use crate::scenarios::shop::{Shop, manifest};
use crate::world::objects::with;
use crate::world::{
    CONFIGURATION, FOURTH, SECOND, THIRD, TREE, World, assert_contains, configured_with,
};
use regraft_model::incident::Phase;
use regraft_model::plan::{Action, Answer};
use regraft_model::{Guard, GuardResult};
use serde_json::json;

/// Two pods that need eight, within a boundary.
fn surge(spec: &str) -> Shop {
    let mut shop = learned(", mode: auto");
    shop.configuration += &boundary(spec);
    shop.move_on(THIRD, &[("apps/web", "scaled")]);
    minutes(&mut shop, 3, 40.0, 2.0);
    minutes(&mut shop, 3, 160.0, 2.0);
    shop
}

/// What becomes of the pressure on a node with a pod of the namespace `others`.
fn pressure(objects: &str) -> NodePool {
    let mut world = NodePool::configured(3, KEEPER, "", objects);
    world.see(pod("api-1", "n1", "1Gi"));
    world.press("n1", "MemoryPressure");
    world
}

#[test]
fn a_rollback_is_refused_only_where_all_lists_of_a_boundary_match() {
    for (lists, is_covered) in [
        ("", true),
        (
            ", applications: [web], clusters: [e*], namespaces: [shop], workloads: [web]",
            true,
        ),
        (", applications: [web], namespaces: [billing]", false),
        (", clusters: [us-*]", false),
        (", workloads: [we]", false),
        (", applications: [data*]", false),
    ] {
        let limit = boundary(&format!("allow: [scale_horizontal]{lists}"));
        let scene = Scene::new("auto", "", &limit).crashes();
        assert_eq!(scene.has_pushed(), !is_covered, "{lists}");
        if is_covered {
            assert_eq!(
                outcome(&scene.incident()),
                "Escalated: Boundaries: boundary b does not allow rollback_deployment, only scale_horizontal"
            );
            let suspects = scene.incident().suspects().to_vec();
            assert_eq!(
                Vec::from_iter(suspects.iter().map(|commit| commit.short())),
                ["22222222"]
            );
        }
    }
}

#[test]
fn a_critical_service_needs_a_person_also_if_only_its_settings_go_back() {
    let limit = boundary("workloads: [web], critical: true");
    let scene = Scene::new("auto", "", &limit).crashes_with(&manifest(1, 2), "1");
    let incident = scene.incident();
    assert_eq!(said(&incident, Guard::Boundaries).0, Answer::Propose);
    assert_eq!(
        (incident.phase, scene.has_pushed()),
        (Phase::Proposed, false)
    );
}

#[test]
fn a_broken_boundary_holds_repairs_back_and_says_where() {
    let scene = Scene::new("auto", "", &boundary("critcal: true")).crashes();
    assert_contains(
        &scene.incident().waits_for,
        "this Boundary has problems, so regraft repairs nothing in this repository",
    );
    assert_eq!(scene.shop.git.pushes(), [""; 0]);
}

#[test]
fn a_boundary_holds_while_another_mistake_hides_its_file() {
    let mut scene = Scene::new("auto", "", "");
    let valid = scene.shop.configuration.clone();
    scene.shop.configuration += &boundary("allow: []");
    scene.shop.move_on(THIRD, &[("apps/web", "s")]);
    scene.shop.configuration = valid + "---\n{unreadable";
    let scene = scene.crashes();
    assert_eq!(
        outcome(&scene.incident()),
        "Escalated: Boundaries: boundary b allows no action"
    );
}

#[test]
fn members_of_an_older_format_record_no_rules() {
    let mut world = World::new();
    let rule = "rules: [{issue: crash_loop, action: notify_oncall, confidence: 0}]";
    world.configuration = [
        CONFIGURATION.to_owned(),
        boundary("critical: true"),
        object("Playbook", "default", rule),
        object("Policy", "default", "duties: [nodes], approvalTimeout: 1h"),
    ]
    .concat();
    world.start();
    let recorded = |world: &World| {
        let known = world.view().configurations.values().next().unwrap();
        let text = serde_json::to_string(&known.fleet).unwrap();
        ["boundaries", "playbook", "duties", "review"].map(|it| text.contains(it))
    };
    assert_eq!(recorded(&world), [false; 4]);
    world.raise_format();
    world.move_on(SECOND, &[("apps/web", TREE)]);
    assert_eq!(recorded(&world), [true; 4]);
}

#[test]
fn members_of_format_4_record_a_page_in_place_of_a_newer_action() {
    let mut world = World::new();
    world.raise_format_to(4);
    let rules = "rules: [{issue: failing_backend, action: shift_traffic, confidence: 0}, \
                 {issue: bad_node, action: replace_node, confidence: 0}]";
    world.configuration = CONFIGURATION.to_owned() + &object("Playbook", "default", rules);
    world.start();
    let recorded = |world: &World| {
        let known = world.view().configurations.values().next().unwrap();
        let policy = &known.fleet.applications.values().next().unwrap().policy;
        let rules = policy.playbook.rules.iter();
        Vec::from_iter(rules.map(|rule| format!("{} {}", rule.issue, rule.action)))
    };
    assert_eq!(recorded(&world), ["bad_node notify_oncall"]);
    world.raise_format();
    world.move_on(SECOND, &[("apps/web", TREE)]);
    assert_eq!(
        recorded(&world),
        ["failing_backend shift_traffic", "bad_node replace_node"]
    );
}

#[test]
fn among_older_members_a_critical_boundary_speaks_as_guard_mode() {
    let mut world = World::new();
    world.configuration = configured_with("mode: propose") + &boundary("critical: true");
    let (world, id, _) = failing_at(world, |_| {});
    let incident = &world.view().incidents[&id];
    assert!(incident.guards.iter().all(|it| it.guard < Guard::Playbook));
    let is_critical =
        |it: &GuardResult| it.answer == Answer::Propose && it.message.contains("critical");
    assert!(
        incident.guards.iter().any(is_critical),
        "{:?}",
        incident.steps
    );
    assert!(incident.is_open());
}

#[test]
fn replicas_are_cut_to_the_cap_and_go_back_whatever_the_boundary_says() {
    let mut shop = surge("maxReplicas: 5, maxActionsPerDay: 1");
    let raise = commit(&mut shop, &scaled(2)).unwrap();
    assert_contains(&raise.message, "web from 2 to 5 replicas");
    assert_eq!(
        said(&shop.newest_incident(), Guard::Boundaries).1,
        "boundary b allows it, up to 5 (maxReplicas)"
    );
    let configuration = &mut shop.configuration;
    *configuration = configuration.replace("maxReplicas: 5", "allow: [], critical: true");
    land(&mut shop, raise, FOURTH, &scaled(5));
    minutes(&mut shop, 45, 40.0, 5.0);
    let back = commit(&mut shop, &scaled(5)).unwrap();
    assert_contains(&back.message, "web from 5 to 2 replicas");
    assert_eq!(back.push_to, back.branch);
}

#[test]
fn a_cap_that_leaves_no_room_escalates() {
    let mut shop = surge("maxReplicas: 2");
    assert_eq!(commit(&mut shop, &scaled(2)), None);
    assert_contains(
        &outcome(&shop.newest_incident()),
        "Escalated: Boundaries: boundary b allows at most 2 (maxReplicas), and Deployment.apps shop/web needs 8",
    );
}

#[test]
fn a_boundary_counts_its_repairs_of_the_day() {
    let mut shop = surge("maxReplicas: 3, maxActionsPerDay: 1");
    let raise = commit(&mut shop, &scaled(2)).unwrap();
    let configuration = &mut shop.configuration;
    *configuration = configuration.replace("maxReplicas: 3, ", "");
    land(&mut shop, raise, FOURTH, &scaled(3));
    minutes(&mut shop, 15, 160.0, 3.0);
    assert_eq!(commit(&mut shop, &scaled(3)), None);
    assert_contains(
        &outcome(&shop.newest_incident()),
        "1 in the last 24h (maxActionsPerDay is 1)",
    );
}

#[test]
fn a_schedule_beyond_a_boundary_pages_nobody() {
    let mut shop = Shop::verified_with(
        ", mode: auto, scaleSchedule: [{workload: web, timezone: UTC, start: 30 22 * * *, end: 0 1 * * *, desiredReplicas: 6}]",
    );
    shop.configuration += &boundary("maxReplicas: 2");
    shop.push(SECOND, "scaled", &scaled(2));
    shop.wait(1000);
    assert_eq!(commit(&mut shop, &scaled(2)), None);
    assert_contains(&outcome(&shop.newest_incident()), "Superseded");
    shop.wait(300);
    assert_eq!(shop.incidents().len(), 1);
}

#[test]
fn a_memory_limit_is_cut_to_the_lowest_cap() {
    let caps = boundary("maxMemory: 700Mi") + &object("Boundary", "c", "maxMemory: 0.6Gi");
    let scene = Scene::new("auto", "", &caps).runs_out_of_memory();
    let action = scene.incident().plan.unwrap().action;
    assert!(
        matches!(&action, Action::MemoryLimit(it) if it.to == "0.6Gi"),
        "{action:?}"
    );
    assert!(scene.has_pushed());
}

#[test]
fn a_drain_answers_to_the_boundaries_of_the_pods_that_it_evicts() {
    let elsewhere = pressure(&boundary("namespaces: [billing], critical: true"));
    assert_eq!(elsewhere.operation(), "drain n1");
    let other = object(
        "Application",
        "api",
        "path: apps/api, clusters: [eu], namespace: others",
    );
    for lists in ["namespaces: [others]", "applications: [api]"] {
        let world = pressure(&(boundary(&format!("{lists}, critical: true")) + &other));
        assert_eq!(
            said(&world.incident(), Guard::Boundaries).0,
            Answer::Propose
        );
        assert!(world.git.requests.iter().all(|it| it.push_to != it.branch));
    }
}

#[test]
fn an_eviction_answers_to_the_boundary_of_the_workload_of_its_pod() {
    let rule = "rules: [{issue: node_pressure, action: evict_low_priority, confidence: 0}]";
    for (workload, answer) in [
        ("batch", Answer::Propose),
        ("api", Answer::Passed),
        ("bat", Answer::Passed),
    ] {
        let objects = boundary(&format!("workloads: [{workload}], critical: true"))
            + &object("Playbook", "default", rule);
        let mut world = NodePool::configured(3, KEEPER, "", &objects);
        for (name, priority) in [("api-1", 1000), ("batch-1", -10)] {
            world.see(with(
                pod(name, "n1", "1Gi"),
                json!({"spec": {"priority": priority}}),
            ));
        }
        world.press("n1", "MemoryPressure");
        assert_eq!(
            said(&world.incident(), Guard::Boundaries).0,
            answer,
            "{workload}"
        );
    }
}

#[test]
fn a_cpu_limit_is_cut_to_the_cap() {
    let mut shop = MonitoredShop::new(&MANIFEST.replace("cpu: 1,", "cpu: 2,"), "");
    shop.configuration += &format!("\n{}", boundary("maxCpu: 1200m"));
    shop.push(MANIFEST, "Add a boundary\n");
    shop.advance(3_600_000);
    shop.remember(72, WELL).play(2, |_| WELL);
    shop.play(20, |now| match now.text == MANIFEST {
        true => Vitals {
            throttling: 0.6,
            latency: 0.4,
            ..WELL
        },
        false => WELL,
    });
    assert_eq!(shop.text(), MANIFEST.replace("cpu: 1,", "cpu: 1200m,"));
}
