//! The one state of a target: failing beats not seen, and not seen is never healthy.

use super::{add_incident, break_shop, fleet};
use regraft_api::{
    Board, TargetFilter, TargetState, Window, application_state, target_state, targets_of,
};
use regraft_model::finding::{Change, SyncState, TargetStatus, Template};
use regraft_model::health::Health;
use regraft_model::id::{Fence, MemberId, TargetKey};
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::sight::{BlindSpot, EvidenceSource, SourceFault};
use regraft_model::time::Timestamp;
use regraft_model::workload::DEPLOYMENT;
use regraft_model::{Class, Ratio, SignalClass};
use regraft_state::record::Assignment;
use regraft_state::view::View;
use serde_json::{Value, json};

fn shop() -> TargetKey {
    TargetKey::new(&"shop".into(), &"a".into())
}

fn impact(kind: ImpactKind, stage: ImpactStage) -> Impact {
    Impact {
        size: Ratio(Ratio::ONE.0 / 2),
        ..Impact::new(kind, stage, Timestamp(1), String::new())
    }
}

/// `shop@a` is healthy and synced, and its service `web` has this impact.
fn fleet_with(impact: Option<Impact>) -> View {
    let mut view = fleet();
    let status = status_of_shop(&mut view);
    status.workloads = 1;
    status.traffic.services.push(ServiceStatus {
        workload: DEPLOYMENT.key("shop", "web"),
        watched: [ImpactKind::Errors].into(),
        impact,
        ..ServiceStatus::default()
    });
    view
}

fn status_of_shop(view: &mut View) -> &mut TargetStatus {
    view.statuses.get_mut(&shop()).unwrap()
}

fn errors() -> Impact {
    impact(ImpactKind::Errors, ImpactStage::Confirmed)
}

fn finding(class: &str, evidence: &str) -> Value {
    let web = DEPLOYMENT.key("shop", "web");
    let evidence = json!([{"object": web, "at": 1, "field": "status", "text": evidence}]);
    json!({
        "symptom": {"workload": web, "class": class, "template": Template::Newest, "evidence": evidence},
        "since": 1, "change": Change::Unchanged})
}

/// An incident about the errors of `shop@a`. Its id begins with the application that it suspects.
fn add_outage(view: &mut View, id: &str, outcome: Option<&str>) {
    add_incident(view, id, outcome.map_or("Open", |_| "Ended"), outcome);
    let mut finding = finding("HighErrorRate", "");
    finding["outage"] =
        json!({"application": "shop", "origin": DEPLOYMENT.key("shop", "web"), "impact": errors()});
    let incident = view.incidents.get_mut(&id.into()).unwrap();
    incident.targets = serde_json::from_value(json!({"a": [finding]})).unwrap();
}

fn lose_metrics(view: &mut View) {
    status_of_shop(view).blind_spots.push(BlindSpot {
        source: EvidenceSource::Metrics,
        fault: SourceFault::Failing,
        since: Timestamp(7),
        message: "run `reboot`".to_owned(),
        workloads: Vec::new(),
    });
}

fn lose_majority(view: &mut View) {
    view.is_stale = true;
}

fn lose_member(view: &mut View) {
    let assignment = Assignment {
        target: shop(),
        member: MemberId(2),
        fence: Fence(9),
    };
    view.assignments.insert(shop(), assignment);
}

/// Checks `shop@a` in the function and in each document that shows it.
#[track_caller]
fn check(view: &View, state: TargetState, words: &str) {
    let explained = target_state(view, &shop());
    assert_eq!(explained.state, state, "{explained:?}");
    assert!(explained.message.contains(words), "{explained:?}");
    let document = targets_of(view, &"shop".into()).remove(0);
    assert_eq!(
        (document.state(), document.state_message),
        (state, explained.message)
    );
    let filter = TargetFilter {
        application: Some("shop".into()),
        clusters: ["a".into()].into(),
        state: Some(state),
        ..TargetFilter::default()
    };
    let page = Board::of(view).targets(view, &filter, Window::first(1));
    let row = serde_json::to_string(&page.items[0]).unwrap();
    assert_eq!(
        row.matches(&format!(r#""state":"{state}""#)).count(),
        1,
        "{row}"
    );
    let clusters = regraft_api::clusters(
        view,
        MemberId(1),
        &[("a".into(), Default::default())].into(),
    );
    assert!(clusters[0].states.contains_key(&state));
}

#[test]
fn a_target_whose_requests_fail_is_failing_and_comes_first() {
    let mut view = fleet_with(Some(impact(ImpactKind::Errors, ImpactStage::Confirmed)));
    let cart = TargetKey::new(&"cart".into(), &"a".into());
    view.statuses.get_mut(&cart).unwrap().health = Health::Degraded;
    let board = Board::of(&view);
    let window = Window::first(1);
    let page = board.targets(&view, &TargetFilter::default(), window);
    let first = &page.items[0];
    assert_eq!(
        first.harm.as_deref(),
        Some("web: 50% of its requests fail.")
    );
    assert_eq!(first.state, TargetState::Failing);
    assert_eq!(first.target.health, Health::Healthy);
    let counts = board.overview(&view).counts;
    assert_eq!(counts.states[&TargetState::Failing], 3);
    assert_eq!(counts.states[&TargetState::Healthy], 0);

    view.statuses.get_mut(&shop()).unwrap().sync.state = SyncState::Unreachable;
    assert_eq!(target_state(&view, &shop()).harm, None);
    check(&view, TargetState::Unreachable, "");
}

#[test]
fn a_doubtful_impact_is_a_failure_only_with_an_incident_and_a_fading_one_never() {
    use ImpactKind::{Errors, LostTraffic};
    use ImpactStage::{Beginning, Confirmed, Ending};
    use TargetState::{Failing, Healthy, Progressing};
    for (now, alone, with_incident) in [
        (Some(impact(Errors, Beginning)), Progressing, Failing),
        (Some(impact(LostTraffic, Confirmed)), Healthy, Failing),
        (Some(impact(Errors, Ending)), Healthy, Progressing),
        (None, Healthy, Healthy),
    ] {
        let mut view = fleet_with(now);
        check(&view, alone, "");
        add_outage(&mut view, "shop-5", None);
        check(&view, with_incident, "");
    }
}

#[test]
fn what_regraft_cannot_see_is_never_healthy_and_a_known_failure_stays_one() {
    let losses = [
        (lose_metrics as fn(&mut View), "not seen: run 'reboot'"),
        (lose_majority, "cannot reach a majority"),
        (lose_member, "has not reported yet"),
    ];
    for (lose, words) in losses {
        for sync in [SyncState::Synced, SyncState::Blocked, SyncState::Suspended] {
            let mut view = fleet_with(None);
            status_of_shop(&mut view).sync.state = sync;
            lose(&mut view);
            check(&view, TargetState::Unknown, words);
            let document = targets_of(&view, &"shop".into()).remove(0);
            assert_eq!(
                (document.health, document.health_word()),
                (Health::Healthy, "Unknown")
            );
        }
        let mut view = fleet_with(Some(errors()));
        lose(&mut view);
        check(&view, TargetState::Failing, "50% of its requests fail; ");
    }
}

#[test]
fn an_outage_whose_metrics_stop_is_not_over() {
    for outcome in [None, Some("Escalated")] {
        let mut view = fleet_with(None);
        add_outage(&mut view, "shop-5", outcome);
        check(&view, TargetState::Healthy, "");
        status_of_shop(&mut view).traffic.services[0]
            .watched
            .clear();
        check(
            &view,
            TargetState::Unknown,
            "the recovery from incident shop-5",
        );
    }
}

#[test]
fn an_ended_incident_counts_while_its_failure_goes_on_unless_it_only_warns() {
    let mut view = fleet_with(None);
    add_incident(&mut view, "shop-5", "Ended", Some("Vetoed"));
    break_shop(&mut view, 1).health = Health::Progressing;
    check(
        &view,
        TargetState::Failing,
        "incident shop-5 has ended, but",
    );
    // A crashing pod is ready for a moment.
    break_shop(&mut view, 1).health = Health::Healthy;
    check(&view, TargetState::Unknown, "shop-5");
    view.incidents.values_mut().next().unwrap().class = Class::Signal(SignalClass::Leak);
    status_of_shop(&mut view).well_since = Some(Timestamp(2));
    check(&view, TargetState::Healthy, "");
}

#[test]
fn a_resolved_incident_about_pods_says_how_many_requests_failed() {
    let mut view = fleet_with(None);
    add_incident(&mut view, "shop-1", "Ended", Some("Recovered"));
    let failing = json!({
        "application": "shop", "cluster": "a", "workload": finding("ImagePull", "")["symptom"]["workload"],
        "share": "62%", "size": Ratio::percent(62), "since": 0});
    let mut incident = view.incidents.values().next().unwrap().clone();
    incident.details = serde_json::from_value(json!({"failingRequests": failing})).unwrap();

    let story = regraft_api::Story::of(&regraft_api::incident(&view, &incident, String::new()));
    assert_eq!(story.account.symptom, "62% of requests to web were failing");
}

#[test]
fn a_release_that_lost_metrics_hid_is_not_healthy_until_it_is_verified() {
    let mut view = fleet_with(None);
    let status = status_of_shop(&mut view);
    status.sight_record.get_or_insert_default().back_at = Some(Timestamp(5));
    status.applied = Some(regraft_model::finding::AppliedInputs {
        revision: "2".into(),
        tree: regraft_model::TreeId("2".to_owned()),
        at: Timestamp(4),
    });
    check(&view, TargetState::Progressing, "still verifying");
    let status = status_of_shop(&mut view);
    status.verified.clone_from(&status.applied);
    check(&view, TargetState::Healthy, "");
}

#[test]
fn a_crashing_pod_that_is_ready_for_a_moment_is_not_healthy_before_its_incident() {
    let mut view = fleet_with(None);
    break_shop(&mut view, 1).health = Health::Healthy;
    check(&view, TargetState::Progressing, "has failed a moment ago");
    status_of_shop(&mut view).well_since = Some(Timestamp(2));
    check(&view, TargetState::Healthy, "");
}

#[test]
fn an_application_without_workloads_fails_with_the_outage_that_it_is_suspected_of() {
    let cart = TargetKey::new(&"cart".into(), &"a".into());
    for outcome in [None, Some("Escalated")] {
        let mut view = fleet_with(Some(errors()));
        let before = target_state(&view, &cart);
        assert_eq!(before.state, TargetState::Healthy);
        assert!(before.message.contains("it has no workloads"), "{before:?}");
        add_outage(&mut view, "cart-5", outcome);
        let suspect = target_state(&view, &cart);
        assert_eq!(suspect.state, TargetState::Failing);
        let words = "a change to this application is a suspect in incident cart-5; web: 50% of its requests fail";
        assert!(suspect.message.starts_with(words), "{suspect:?}");
    }
}

#[test]
fn an_application_whose_verified_workloads_are_out_of_sight_is_not_healthy() {
    for (verified, state) in [
        ("Service shop/web", TargetState::Healthy),
        ("Job.batch shop/migrate", TargetState::Healthy),
        ("Deployment.apps shop/web", TargetState::Unknown),
    ] {
        let mut view = fleet();
        status_of_shop(&mut view).verified_inputs = [(verified.to_owned(), String::new())].into();
        check(&view, state, "workloads");
    }
}

#[test]
fn an_out_of_memory_kill_is_called_by_its_name_and_the_failures_keep_their_class() {
    let mut view = fleet_with(None);
    let killed = finding("CrashLoopBackOff", "exit code 137: OOMKilled");
    let status = status_of_shop(&mut view);
    status.findings = vec![serde_json::from_value(killed).unwrap()];
    (status.health, status.health_message) = (Health::Degraded, "CrashLoopBackOff".to_owned());
    let document = targets_of(&view, &"shop".into()).remove(0);
    assert_eq!(
        document.state_message,
        "Deployment.apps shop/web: OOMKilled: its pods are running out of memory"
    );
    assert_eq!(
        document.failures,
        ["Deployment.apps shop/web: CrashLoopBackOff"]
    );
}

#[test]
fn an_application_has_the_state_of_its_worst_target() {
    let states = ["shop", "cart", "gone"].map(|name| application_state(&fleet(), &name.into()));
    assert_eq!(
        states,
        [
            TargetState::Failing,
            TargetState::Blocked,
            TargetState::Unknown
        ]
    );
}
