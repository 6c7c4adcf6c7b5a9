//! Targets whose pods are ready while their users suffer.

use super::{add_incident, fleet};
use regraft_api::{Board, TargetFilter, TargetState, Window, harms};
use regraft_model::Ratio;
use regraft_model::finding::{Change, SyncState, Template};
use regraft_model::health::Health;
use regraft_model::id::TargetKey;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::time::Timestamp;
use regraft_model::workload::DEPLOYMENT;
use regraft_state::view::View;
use serde_json::json;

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
    let status = view.statuses.get_mut(&shop()).unwrap();
    status.traffic.services.push(ServiceStatus {
        workload: DEPLOYMENT.key("shop", "web"),
        impact,
        ..ServiceStatus::default()
    });
    view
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
    assert!(harms(&view).is_empty());
}

#[test]
fn a_doubtful_impact_counts_only_with_an_incident_and_a_fading_one_never() {
    use ImpactKind::{Errors, LostTraffic};
    use ImpactStage::{Beginning, Confirmed, Ending};
    let web = DEPLOYMENT.key("shop", "web");
    for (now, counts_with_incident) in [
        (Some(impact(Errors, Beginning)), true),
        (Some(impact(LostTraffic, Confirmed)), true),
        (Some(impact(Errors, Ending)), false),
        (None, false),
    ] {
        let mut view = fleet_with(now);
        assert!(harms(&view).is_empty());
        add_incident(&mut view, "shop-5", "Open", None);
        let finding = json!({
            "symptom": {"workload": web, "class": "HighErrorRate", "template": Template::Newest, "evidence": []},
            "since": 1, "change": Change::Unchanged, "inputs": "",
            "outage": {"application": "shop", "origin": web, "impact": impact(Errors, Confirmed)}});
        let incident = view.incidents.values_mut().next().unwrap();
        incident.targets = serde_json::from_value(json!({"a": [finding]})).unwrap();
        assert_eq!(harms(&view).contains_key(&shop()), counts_with_incident);
    }
}
