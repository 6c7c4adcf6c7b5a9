//! The order, the counts and the pages of a fleet.

#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

mod failed_versions;
mod grid;
mod path;
mod state;

use regraft_api::{
    AuditFilter, Board, ConnectionState, IncidentFilter, IncidentRow, IncidentState, Search,
    Standing, TargetFilter, TargetState, Unresolved, Window,
};
use regraft_model::config::{Application, Fleet, Mode};
use regraft_model::finding::{AppliedInputs, Change, SyncState, TargetStatus, Template, Trouble};
use regraft_model::health::Health;
use regraft_model::id::{MemberId, TargetKey};
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::problem::Location;
use regraft_model::source::{Revision, TreeId};
use regraft_model::time::Timestamp;
use regraft_model::{Class, SignalClass};
use regraft_state::record::Configuration;
use regraft_state::view::View;
use serde_json::json;

/// `cart` and `shop` in the clusters `a` to `d`. Nobody has reported `shop@d`.
fn fleet() -> View {
    let applications = ["cart", "shop"].map(|name| (name.into(), application(name)));
    let configuration = Configuration {
        repository: "fleet".into(),
        branch: "main".into(),
        revision: Revision("a".repeat(40)),
        fleet: Fleet {
            applications: applications.into(),
            ..Fleet::default()
        },
    };
    let mut view = View::default();
    view.configurations.insert("fleet".into(), configuration);
    for (application, cluster, health, sync) in [
        ("cart", "a", Health::Healthy, SyncState::Synced),
        ("cart", "b", Health::Healthy, SyncState::Suspended),
        ("cart", "c", Health::Healthy, SyncState::OutOfSync),
        ("cart", "d", Health::Healthy, SyncState::Blocked),
        ("shop", "a", Health::Healthy, SyncState::Synced),
        ("shop", "b", Health::Degraded, SyncState::Unreachable),
        ("shop", "c", Health::Degraded, SyncState::Suspended),
    ] {
        let key = TargetKey::new(&application.into(), &cluster.into());
        let mut status = TargetStatus::default();
        (status.key, status.health, status.sync.state) = (key.clone(), health, sync);
        view.statuses.insert(key, status);
    }
    view
}

fn application(name: &str) -> Application {
    Application {
        overrides: std::collections::BTreeMap::new(),
        name: name.into(),
        repository: "fleet".into(),
        location: Location {
            file: ".regraft/fleet.yaml".to_owned(),
            line: 1,
            column: 1,
        },
        path: format!("apps/{name}"),
        clusters: ["d", "c", "b", "a"].map(Into::into).into(),
        namespace: "shop".to_owned(),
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

fn add_incident(view: &mut View, id: &str, phase: &str, outcome: Option<&str>) {
    let (application, at) = id.split_once('-').unwrap();
    let at: i64 = at.parse().unwrap();
    let incident = json!({
        "id": id, "application": application, "repository": "fleet", "branch": "main", "class": "ImagePull",
        "seenAt": "b".repeat(40), "suspectTree": "t", "openedAt": at, "executor": 1, "executorFence": 1,
        "targets": {"a": []}, "phase": phase, "phaseSince": at, "deadline": 90, "waitsFor": "", "guards": [],
        "rejected": [], "steps": [], "endedAt": outcome.map(|_| at),
        "outcome": outcome.map(|kind| json!({"kind": kind, "message": ""}))});
    let incident = serde_json::from_value(incident).unwrap();
    view.incidents.insert(id.into(), incident);
}

/// `shop@a` fails since this time.
fn break_shop(view: &mut View, since: i64) -> &mut TargetStatus {
    let key = TargetKey::new(&"shop".into(), &"a".into());
    let status = view.statuses.get_mut(&key).unwrap();
    (status.health, status.health_since) = (Health::Degraded, Timestamp(since));
    let trouble = Trouble {
        since: Timestamp(since),
        inputs: String::new(),
        applied: None,
    };
    status.troubles = [("web".to_owned(), trouble)].into();
    status
}

/// How each incident stands, newest first, and the incident in the row of `shop@a`.
fn unresolved(view: &View) -> (Vec<Option<Unresolved>>, Option<String>) {
    let listed = regraft_api::listed_incidents(view);
    let row = regraft_api::targets_of(view, &"shop".into()).remove(0);
    let states = listed.iter().map(|row| row.unresolved).collect();
    (states, row.unresolved_incident.map(|id| id.to_string()))
}

#[test]
fn an_incident_is_unresolved_until_its_service_is_well_however_it_ended() {
    let row = Some("shop-5".to_owned());
    for outcome in ["Vetoed", "Escalated", "Expired", "Superseded"] {
        let mut view = fleet();
        add_incident(&mut view, "shop-5", "Ended", Some(outcome));
        break_shop(&mut view, 1);
        assert_eq!(
            unresolved(&view),
            (vec![Some(Unresolved::Failing)], row.clone())
        );
        let overview = Board::of(&view).overview(&view);
        assert_eq!(ids(&overview.needs_person), "shop-5");
        // The cluster is lost, or a crashing pod is ready for a moment.
        for health in [Health::Unknown, Health::Healthy] {
            break_shop(&mut view, 1).health = health;
            assert_eq!(
                unresolved(&view),
                (vec![Some(Unresolved::Unknown)], row.clone())
            );
        }
        view.statuses = fleet().statuses;
        assert_eq!(unresolved(&view), (vec![None], None), "{outcome}");
    }
}

#[test]
fn a_page_for_an_outage_outlasts_a_dip_of_its_impact() {
    use ImpactKind::{Errors, Latency};
    use ImpactStage::{Beginning, Confirmed, Ending};
    let web = regraft_model::workload::DEPLOYMENT.key("shop", "web");
    let impact = |kind, stage, since| Impact::new(kind, stage, Timestamp(since), String::new());
    let check = |now: Option<Impact>, verified_at: i64, expected: Option<Unresolved>| {
        let mut view = fleet();
        add_incident(&mut view, "shop-5", "Ended", Some("Escalated"));
        let finding = json!({
            "symptom": {"workload": web, "class": "HighErrorRate", "template": Template::Newest, "evidence": []},
            "since": 1, "change": Change::Unchanged, "inputs": "",
            "outage": {"application": "shop", "origin": web, "impact": impact(Errors, Confirmed, 1)}});
        let incident = view.incidents.values_mut().next().unwrap();
        incident.targets = serde_json::from_value(json!({"a": [finding]})).unwrap();
        let key = TargetKey::new(&"shop".into(), &"a".into());
        let status = view.statuses.get_mut(&key).unwrap();
        status.verified = Some(AppliedInputs {
            revision: "r".into(),
            tree: TreeId("t".to_owned()),
            at: Timestamp(verified_at),
        });
        status.traffic.services.push(ServiceStatus {
            workload: web.clone(),
            watched: [Errors].into(),
            impact: now,
            ..ServiceStatus::default()
        });
        assert_eq!(unresolved(&view).0, [expected]);
    };
    check(
        Some(impact(Errors, Confirmed, 1)),
        0,
        Some(Unresolved::Failing),
    );
    check(
        Some(impact(Errors, Ending, 1)),
        6,
        Some(Unresolved::Unknown),
    );
    check(
        Some(impact(Latency, Beginning, 9)),
        0,
        Some(Unresolved::Unknown),
    );
    check(Some(impact(Errors, Confirmed, 9)), 0, None);
    check(None, 0, None);
}

#[test]
fn an_unsettled_workload_keeps_its_own_incident_unresolved_and_no_verified_one() {
    for (outcome, expected) in [("Verified", None), ("Escalated", Some(Unresolved::Failing))] {
        let mut view = fleet();
        add_incident(&mut view, "shop-5", "Ended", Some(outcome));
        break_shop(&mut view, 1).unsettled.workloads = ["web".to_owned()].into();
        assert_eq!(unresolved(&view).0, [expected], "{outcome}");
    }
}

#[test]
fn a_release_beside_a_fault_does_not_resolve_it_while_regraft_sees_nothing() {
    for is_about_node in [false, true] {
        let mut view = fleet();
        add_incident(&mut view, "shop-5", "Ended", Some("Escalated"));
        let status = break_shop(&mut view, 1);
        status.health = Health::Unknown;
        status.verified = Some(AppliedInputs {
            revision: "r".into(),
            tree: TreeId("t".to_owned()),
            at: Timestamp(6),
        });
        if is_about_node {
            status.troubles.clear();
            let incident = view.incidents.values_mut().next().unwrap();
            incident.class = Class::Signal(SignalClass::NodeNotReady);
        }
        assert_eq!(unresolved(&view).0, [Some(Unresolved::Unknown)]);
    }
}

#[test]
fn a_later_fault_reopens_no_incident_whose_service_was_well() {
    let mut view = fleet();
    add_incident(&mut view, "shop-5", "Ended", Some("Verified"));
    break_shop(&mut view, 9);
    assert_eq!(unresolved(&view), (vec![None], None));

    add_incident(&mut view, "shop-5", "Ended", Some("Vetoed"));
    break_shop(&mut view, 9).verified = Some(AppliedInputs {
        revision: Revision("c".repeat(40)),
        tree: TreeId("fixed".to_owned()),
        at: Timestamp(6),
    });
    assert_eq!(unresolved(&view), (vec![None], None));

    break_shop(&mut view, 9).verified = None;
    add_incident(&mut view, "shop-10", "Open", None);
    assert_eq!(unresolved(&view), (vec![None, None], None));
}

fn ids(rows: &[IncidentRow]) -> String {
    let ids: Vec<&str> = rows.iter().map(|it| it.id.as_str()).collect();
    ids.join(" ")
}

#[track_caller]
fn check(filter: &TargetFilter, (offset, limit): (usize, usize), expected: &str) {
    let view = fleet();
    let page = Board::of(&view).targets(&view, filter, Window { offset, limit });
    let rows = page.items.iter();
    let rows = rows.map(|it| format!("{}@{} {}, ", it.target.name, it.target.cluster, it.state));
    assert_eq!(
        format!("{}of {}", rows.collect::<String>(), page.total),
        expected
    );
}

#[test]
fn targets_come_worst_first_and_then_by_name() {
    let all = TargetFilter::default();
    let worst = "shop@c failing, cart@d blocked, shop@b unreachable, shop@d unknown, of 8";
    check(&all, (0, 4), worst);
    let best = "cart@c progressing, cart@b suspended, cart@a healthy, shop@a healthy, of 8";
    check(&all, (4, 50), best);
    check(&all, (usize::MAX, 50), "of 8");
}

#[test]
fn filters_and_all_words_of_a_search_must_hold_together() {
    let mut filter = TargetFilter {
        search: Search::new(" SHO  b "),
        ..TargetFilter::default()
    };
    check(&filter, (0, 9), "shop@b unreachable, of 1");
    (filter.search, filter.state) = (Search::default(), Some(TargetState::Healthy));
    check(&filter, (0, 1), "cart@a healthy, of 2");
    filter.application = Some("shop".into());
    check(&filter, (0, 9), "shop@a healthy, of 1");
    filter.clusters = ["b".into()].into();
    check(&filter, (0, 9), "of 0");
}

#[test]
fn a_person_is_needed_for_a_proposal_and_for_the_newest_escalation_while_it_hurts() {
    let mut view = fleet();
    break_shop(&mut view, 1);
    add_incident(&mut view, "cart-1", "Proposed", None);
    add_incident(&mut view, "shop-2", "Ended", Some("Escalated"));
    add_incident(&mut view, "cart-3", "Open", None);
    add_incident(&mut view, "shop-4", "Ended", Some("Escalated"));
    add_incident(&mut view, "cart-5", "Ended", Some("Escalated"));
    let board = Board::of(&view);
    let overview = board.overview(&view);
    assert_eq!(ids(&overview.needs_person), "cart-1 shop-4");
    assert_eq!(
        (ids(&overview.open), overview.open_count),
        ("cart-3".to_owned(), 2)
    );
    assert_eq!(ids(&overview.ended), "cart-5 shop-2");
    assert_eq!(overview.counts.states[&TargetState::Healthy], 1);
    assert_eq!(overview.counts.health["Degraded"], 3);
    assert_eq!(
        (overview.counts.applications, overview.counts.clusters),
        (2, 4)
    );
    for (state, search, expected) in [
        (None, "", "cart-3 cart-1 shop-4 cart-5 shop-2"),
        (Some(IncidentState::Open), "", "cart-3 cart-1"),
        (Some(IncidentState::NeedsPerson), "escalated", "shop-4"),
        (Some(IncidentState::Ended), "cart imagepull", "cart-5"),
    ] {
        let filter = IncidentFilter {
            state,
            search: Search::new(search),
            ..IncidentFilter::default()
        };
        let page = board.incidents(&view, &filter, Window::first(9));
        assert_eq!(ids(&page.items), expected);
    }
}

#[test]
fn the_history_of_an_application_has_nothing_of_its_namesakes() {
    let filter = AuditFilter {
        application: Some("a".into()),
        ..AuditFilter::default()
    };
    for (reason, subject, is_wanted) in [
        ("IncidentOpened", "a-41", true),
        ("DriftCorrected", "a@eu", true),
        ("SyncRequested", "a", true),
        ("Suspended", "application/a", true),
        ("Suspended", "all", true),
        ("IncidentOpened", "a-2-41", false),
        ("DriftCorrected", "ab@eu", false),
        ("SyncRequested", "a-2", false),
        ("ClusterRegistered", "a-2", false),
        ("HeadRecorded", "a", false),
        ("Suspended", "application/ab", false),
    ] {
        let entry = json!({"number": 1, "index": 1, "at": 1, "actor": "", "reason": reason, "subject": subject,
            "message": "", "previous": "", "hash": ""});
        let entry = serde_json::from_value(entry).unwrap();
        assert_eq!(filter.wants(&entry), is_wanted, "{reason} {subject}");
    }
}

#[test]
fn a_cluster_counts_its_applications_and_says_that_it_was_made_anew() {
    let mut view = fleet();
    let key = TargetKey::new(&"shop".into(), &"b".into());
    let sync = &mut view.statuses.get_mut(&key).unwrap().sync;
    (sync.reason, sync.message) = ("ClusterChanged".to_owned(), "another UID".to_owned());
    let ready = Standing {
        state: ConnectionState::Ready,
        ..Standing::default()
    };
    let standings = ["a", "b", "e"].map(|name| (name.into(), ready.clone()));
    let rows = regraft_api::clusters(&view, MemberId(1), &standings.into());
    let rows = rows.iter().map(|it| (it.applications, it.message.as_str()));
    assert_eq!(
        rows.collect::<Vec<_>>(),
        [(2, ""), (2, "another UID"), (0, "")]
    );
}
