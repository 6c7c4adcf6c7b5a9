//! The decisions of the mirror. `tests/people/mirror` runs it against real clusters.

use super::collection::{Collection, Goal, Knowledge, Wanted, Write};
use super::duty::{Duty, Me};
use super::picture::{ENDED_MAX, Facts, Links, Picture};
use super::text::Audience;
use regraft_model::config::{Application, ClusterSpec, Fleet, Mode};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::health::Health;
use regraft_model::id::{ClusterName, Fence, MemberId, TargetKey};
use regraft_model::incident::{Incident, OutcomeKind};
use regraft_model::problem::Location;
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use regraft_state::record::{Assignment, ClusterIdentity, Configuration};
use regraft_state::view::View;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const OWN: &str = "0a0a";
const LABEL: &str = "mirror.regraft.dev/installation";
const NOW: Timestamp = Timestamp(1_800_000_000_000);

fn application(name: &str, clusters: &[&str]) -> Application {
    Application {
        overrides: std::collections::BTreeMap::new(),
        name: name.into(),
        repository: "fleet".into(),
        location: Location {
            file: ".regraft/fleet.yaml".to_owned(),
            line: 1,
            column: 1,
        },
        path: name.to_owned(),
        clusters: clusters.iter().map(|it| (*it).into()).collect(),
        namespace: name.to_owned(),
        mode: Mode::Auto,
        prune: Default::default(),
        conflicts: Default::default(),
        suspend: false,
        deletion: Default::default(),
        policy: Default::default(),
        hands_off: Default::default(),
        deployer: None,
        access: Default::default(),
        order: Default::default(),
        build: Default::default(),
        links: Vec::new(),
    }
}

/// `shop` runs in east (member 2) and west (member 1), `cart` in east (member 3).
fn world() -> View {
    let mut view = View {
        installation: Some(OWN.to_owned()),
        ..View::default()
    };
    let mut fleet = Fleet::default();
    for it in [
        application("shop", &["east", "west"]),
        application("cart", &["east"]),
    ] {
        fleet.applications.insert(it.name.clone(), it);
    }
    for name in ["east", "west"] {
        fleet.clusters.insert(name.into(), ClusterSpec::default());
        let identity = ClusterIdentity {
            cluster: name.into(),
            uid: format!("uid-{name}"),
            since: NOW,
        };
        view.clusters.insert(name.into(), identity);
    }
    for (application, cluster, member) in [
        ("shop", "east", 2),
        ("shop", "west", 1),
        ("cart", "east", 3),
    ] {
        let target = TargetKey::new(&application.into(), &cluster.into());
        let assignment = Assignment {
            target: target.clone(),
            member: MemberId(member),
            fence: Fence(1),
        };
        view.assignments.insert(target, assignment);
    }
    let configuration = Configuration {
        repository: "fleet".into(),
        branch: "main".into(),
        revision: Revision("a".repeat(40)),
        fleet,
    };
    view.configurations.insert("fleet".into(), configuration);
    view
}

/// An escalated incident of `shop` that began in west, and that east joined a second later.
fn incident(number: i64, at: Timestamp) -> Incident {
    let workload =
        json!({"group": "apps", "kind": "Deployment", "namespace": "shop", "name": "web"});
    let findings = |text: &str| {
        let evidence = json!([{"object": workload, "at": at, "field": "status", "text": text}]);
        let symptom = json!({"workload": workload, "class": "ImagePull", "template": "newest", "evidence": evidence});
        json!([{"symptom": symptom, "since": at, "change": "changed"}])
    };
    let step = |at: i64, reason: &str, message: &str| json!({"at": at, "actor": "member/1", "reason": reason, "message": message});
    serde_json::from_value(json!({
        "id": format!("shop-{number}"), "application": "shop", "repository": "fleet", "branch": "main", "class": "ImagePull",
        "seenAt": "a".repeat(40), "suspectTree": "b".repeat(40), "openedAt": at, "executor": 1, "executorFence": 1,
        "targets": {"east": findings("seen-here \u{1b}[2J"), "west": findings("seen-elsewhere `x`")},
        "phase": "Ended", "phaseSince": at, "deadline": at, "waitsFor": "", "guards": [], "rejected": [], "endedAt": at.0 + 2000,
        "steps": [step(at.0, "Opened", "west: seen-elsewhere"), step(at.0 + 1000, "ClusterJoined", "east: web ImagePull")],
        "outcome": {"kind": "Escalated", "message": "seen-elsewhere `x`; it still fails in west: later-elsewhere"},
    }))
    .unwrap()
}

/// Member 1 leads.
fn pictures(view: &View, member: u64) -> BTreeMap<ClusterName, Picture> {
    let me = Me {
        id: MemberId(member),
        leads: member == 1,
    };
    let mirrored = ["east", "west", "idle"].map(ClusterName::from);
    Facts::of(view, me, &mirrored.into()).pictures(&BTreeMap::new(), NOW)
}

fn east(view: &View, member: u64) -> Picture {
    pictures(view, member).remove(&"east".into()).unwrap()
}

fn writers(view: &View) -> [String; 3] {
    [1, 2, 3].map(|member| {
        let names = pictures(view, member).into_keys().map(|it| it.0);
        names.collect::<Vec<_>>().join(" ")
    })
}

#[test]
fn one_member_that_reaches_a_cluster_writes_for_it() {
    let mut view = world();
    assert_eq!(writers(&view), ["idle west", "east", ""]);
    let mut status = TargetStatus::default();
    status.sync.state = SyncState::Unreachable;
    let target = TargetKey::new(&"shop".into(), &"east".into());
    view.statuses.insert(target, status);
    assert_eq!(writers(&view), ["idle west", "", "east"]);
}

#[test]
fn a_cluster_gets_no_second_writer_under_another_name() {
    let mut view = world();
    view.clusters.get_mut(&"west".into()).unwrap().uid = "uid-east".to_owned();
    assert_eq!(writers(&view), ["idle", "east", ""]);
    let idle = pictures(&view, 1).remove(&"idle".into()).unwrap();
    assert!(matches!(idle.duty, Duty::Clear { .. }));
    assert!(idle.duty.fits("uid-idle") && !idle.duty.fits("uid-east"));
    assert!(!east(&view, 2).duty.fits("uid-of-a-new-cluster"));
}

#[test]
fn another_writer_draws_the_same_picture() {
    let mut view = world();
    view.incidents.insert("shop-1".into(), incident(1, NOW));
    let before = east(&view, 2);
    for assignment in view.assignments.values_mut() {
        assignment.member = MemberId(3);
    }
    assert_eq!(east(&view, 3), before);
}

#[test]
fn a_moment_of_unknown_health_causes_no_write() {
    let mut view = world();
    let mut collection = Collection::default();
    for name in ["cart", "shop"] {
        let (labels, status) = east(&view, 2).applications[name].parts();
        collection.see(live(name, 1, labels, status));
    }
    let target = TargetKey::new(&"shop".into(), &"east".into());
    for (ago_ms, expected) in [(1000, 0), (60_000, 1)] {
        let status = TargetStatus {
            health_since: Timestamp(NOW.0 - ago_ms),
            ..TargetStatus::default()
        };
        view.statuses.insert(target.clone(), status);
        let picture = east(&view, 2);
        assert_eq!(
            writes(&collection, goal(&picture.applications)).len(),
            expected
        );
        assert_eq!(picture.expires_at.is_some(), expected == 0);
    }
}

#[test]
fn failing_requests_show_in_the_condition_working_and_leave_ready_as_it_is() {
    use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
    let mut view = world();
    let key = TargetKey::new(&"shop".into(), &"east".into());
    let mut status = TargetStatus {
        key: key.clone(),
        fence: Fence(1),
        health: Health::Healthy,
        ..TargetStatus::default()
    };
    status.sync.state = SyncState::Synced;
    let errors = Impact::new(
        ImpactKind::Errors,
        ImpactStage::Confirmed,
        NOW,
        String::new(),
    );
    for (impact, working, reason) in [
        (None, "True", "Healthy"),
        (Some(errors), "False", "Failing"),
    ] {
        status.traffic.services = vec![ServiceStatus {
            impact,
            ..ServiceStatus::default()
        }];
        view.statuses.insert(key.clone(), status.clone());
        let (_, shown) = east(&view, 2).applications["shop"].parts();
        assert_eq!(shown["conditions"][0]["status"], "True");
        let expected = json!({"type": "Working", "status": working, "reason": reason});
        assert_eq!(shown["conditions"][4], expected);
    }
}

#[test]
fn a_change_of_member_causes_no_write() {
    let mut view = world();
    let key = TargetKey::new(&"shop".into(), &"east".into());
    let mut status = TargetStatus {
        key: key.clone(),
        fence: Fence(1),
        health: Health::Healthy,
        ..TargetStatus::default()
    };
    status.sync.state = SyncState::Synced;
    view.statuses.insert(key.clone(), status);
    let mut collection = Collection::default();
    for name in ["cart", "shop"] {
        let (labels, status) = east(&view, 2).applications[name].parts();
        collection.see(live(name, 1, labels, status));
    }
    view.assignments.get_mut(&key).unwrap().fence = Fence(2);
    let picture = east(&view, 2);
    assert_eq!(writes(&collection, goal(&picture.applications)).len(), 0);
}

#[test]
fn a_cluster_sees_only_its_own_targets_and_evidence() {
    let mut view = world();
    view.incidents.insert("shop-1".into(), incident(1, NOW));
    let mut elsewhere = incident(2, NOW);
    elsewhere.targets.remove(&"east".into());
    view.incidents.insert("shop-2".into(), elsewhere);
    let picture = east(&view, 2);
    assert_eq!(Vec::from_iter(picture.incidents.keys()), ["shop-1"]);
    let all = format!("{picture:?}");
    assert!(all.contains(r"seen-here \\\\u001b[2J"), "{all}");
    assert!(!all.contains("-elsewhere"), "{all}");
    let west = pictures(&view, 1).remove(&"west".into()).unwrap();
    assert_eq!(Vec::from_iter(west.applications.keys()), ["shop"]);
}

#[test]
fn a_vetoed_incident_stays_unresolved_and_in_its_row_until_the_service_is_well() {
    let mut view = world();
    let mut vetoed = incident(1, NOW);
    vetoed.outcome.as_mut().unwrap().kind = OutcomeKind::Vetoed;
    view.incidents.insert("shop-1".into(), vetoed);
    let key = TargetKey::new(&"shop".into(), &"east".into());
    for (health, row, resolved) in [
        (Health::Degraded, json!("shop-1"), "False"),
        (Health::Healthy, Value::Null, "True"),
    ] {
        let status = TargetStatus {
            key: key.clone(),
            health,
            ..TargetStatus::default()
        };
        view.statuses.insert(key.clone(), status);
        let picture = east(&view, 2);
        assert_eq!(picture.applications["shop"].parts().1["incident"], row);
        let (_, status) = picture.incidents["shop-1"].parts();
        let expected = json!({"type": "Resolved", "status": resolved});
        assert_eq!(status["conditions"][4], expected);
    }
}

#[test]
fn evidence_that_begins_like_other_evidence_is_withheld_whole() {
    let mut view = world();
    let mut incident = incident(1, NOW);
    let west = incident.targets.get_mut(&"west".into()).unwrap();
    let mut shorter = west[0].clone();
    shorter.symptom.evidence[0].text = "seen-".to_owned();
    west.push(shorter);
    view.incidents.insert("shop-1".into(), incident);
    let all = format!("{:?}", east(&view, 2));
    assert!(!all.contains("elsewhere"), "{all}");
}

#[test]
fn an_incident_links_to_its_pull_request() {
    let mut view = world();
    view.incidents.insert("shop-1".into(), incident(1, NOW));
    let url = "https://git.example.com/acme/fleet/pulls/7";
    let links = Links {
        dashboard: None,
        pull_request: Some(url.to_owned()),
    };
    let me = Me {
        id: MemberId(2),
        leads: false,
    };
    let facts = Facts::of(&view, me, &["east".into()].into());
    let pictures = facts.pictures(&[("shop-1".into(), links)].into(), NOW);
    let (_, status) = pictures[&"east".into()].incidents["shop-1"].parts();
    assert_eq!(
        status["links"],
        json!({"command": "regraft describe incident shop-1", "pullRequest": url})
    );
}

#[test]
fn a_message_ends_at_the_name_of_another_cluster() {
    let fleet = BTreeSet::from(["east", "west", "eu.1"].map(ClusterName::from));
    let audience = Audience {
        installation: OWN,
        cluster: &"east".into(),
        fleet: &fleet,
        withheld: &[],
    };
    for (text, expected) in [
        ("fails in east: no image", "fails in east: no image"),
        ("shop@west: größer", "shop@west […]"),
        ("it fails in eu.1. Why", "it fails in eu.1 […]"),
        ("é waits for west", "é waits for west"),
        ("west/web in\nwest-2 fails", "west/web in west-2 fails"),
    ] {
        assert_eq!(audience.message(text), expected);
    }
    assert!(audience.message(&"x".repeat(10_000)).len() < 1000);
}

#[test]
fn old_incidents_bring_no_events_and_only_the_newest_are_shown() {
    let mut view = world();
    for number in 0..100 {
        let incident = incident(number, Timestamp(NOW.0 - number * 3_600_000));
        view.incidents.insert(incident.id.clone(), incident);
    }
    let picture = east(&view, 2);
    assert_eq!(picture.incidents.len(), ENDED_MAX);
    assert!(picture.incidents.contains_key("shop-0"));
    let notices = picture
        .notices
        .iter()
        .map(|it| (it.reason, it.at.0 - NOW.0));
    let expected = [("IncidentOpened", 1000), ("IncidentEscalated", 2000)];
    assert_eq!(Vec::from_iter(notices), expected);
}

fn wanted(status: Value) -> BTreeMap<String, Wanted> {
    BTreeMap::from([("shop".to_owned(), Wanted::new(json!({LABEL: OWN}), status))])
}

fn goal(objects: &BTreeMap<String, Wanted>) -> Goal<'_> {
    Goal {
        installation: OWN,
        objects,
    }
}

fn live(name: &str, version: u64, labels: Value, status: Value) -> Value {
    json!({"metadata": {"name": name, "resourceVersion": version.to_string(), "labels": labels}, "status": status})
}

fn writes(collection: &Collection, goal: Goal<'_>) -> Vec<String> {
    let told = |name: String| match collection.write(goal, &name).unwrap() {
        Write::Create { .. } => format!("create {name}"),
        Write::Replace { .. } => format!("replace {name}"),
        Write::Delete { .. } => format!("delete {name}"),
    };
    collection.due(goal).into_iter().map(told).collect()
}

#[test]
fn only_own_objects_are_changed_or_deleted() {
    let objects = wanted(json!({"sync": "Synced", "message": ""}));
    let check = |found: &[(&str, Value)], expected: &[&str]| {
        let mut collection = Collection::default();
        for (name, owner) in found {
            collection.see(live(
                name,
                1,
                json!({LABEL: owner}),
                json!({"sync": "Synced"}),
            ));
        }
        assert_eq!(writes(&collection, goal(&objects)), expected);
    };
    let (own, other) = (json!(OWN), json!("ffff"));
    check(&[], &["create shop"]);
    check(&[("shop", own.clone())], &[]);
    check(
        &[("shop", Value::Null), ("by-hand", Value::Null)],
        &["replace shop"],
    );
    check(
        &[
            ("shop", own.clone()),
            ("old", own.clone()),
            ("theirs", other.clone()),
        ],
        &["delete old"],
    );
    check(&[("shop", other.clone())], &["create shop.0a0a"]);
    check(&[("shop", other), ("shop.0a0a", own.clone())], &[]);
    check(&[("shop.0a0a", own)], &["create shop", "delete shop.0a0a"]);
}

#[test]
fn a_replacement_keeps_the_labels_of_others() {
    let objects = wanted(json!({"sync": "Synced"}));
    let mut collection = Collection::default();
    let labels = json!({"team": "a", "mirror.regraft.dev/phase": "forged"});
    collection.see(live("shop", 7, labels, json!({})));
    let expected = Write::Replace {
        metadata: json!({"name": "shop", "resourceVersion": "7", "labels": {"team": "a", LABEL: OWN}}),
        status: json!({"sync": "Synced"}),
    };
    assert_eq!(collection.write(goal(&objects), "shop"), Some(expected));
}

#[test]
fn neither_a_pruned_answer_nor_a_late_watch_causes_another_write() {
    let objects = wanted(json!({"sync": "Synced", "newField": "x"}));
    let stored = |version| {
        live(
            "shop",
            version,
            json!({LABEL: OWN}),
            json!({"sync": "Synced"}),
        )
    };
    let mut collection = Collection::default();
    collection.wrote(goal(&objects), stored(5));
    collection.lose(stored(4));
    collection.see(stored(5));
    assert!(writes(&collection, goal(&objects)).is_empty());
    collection.lose(stored(6));
    assert_eq!(writes(&collection, goal(&objects)), ["create shop"]);
}

#[test]
fn a_member_without_the_suspects_keeps_the_words_of_one_that_had_them() {
    let mut collection = Collection::default();
    let status = json!({"phase": "Committed", "why": "commit abc by alice"});
    collection.see(live("shop", 1, json!({LABEL: OWN}), status));
    for (phase, expected) in [("Committed", 0), ("Ended", 1)] {
        let mut objects = wanted(json!({"phase": phase, "why": "commit abc"}));
        assert_eq!(writes(&collection, goal(&objects)).len(), 1);
        objects
            .values_mut()
            .for_each(|it| *it = it.clone().knowing(Knowledge::WithoutGit));
        assert_eq!(writes(&collection, goal(&objects)).len(), expected);
    }
}
