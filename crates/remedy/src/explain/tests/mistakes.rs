//! The evidence that tells a mistake from an accident beside a good release, and from what a person meant.

use super::onsets::at;
use super::*;
use regraft_model::impact::Trend;

impl Fleet {
    fn change(&mut self, application: &str) -> &mut ObjectChange {
        let changes = &mut self.status("eu", application).traffic.changes;
        changes.last_mut().unwrap()
    }

    fn impact(&mut self, name: &str) -> &mut Impact {
        self.service("eu", name).impact.as_mut().unwrap()
    }
}

#[test]
fn the_longer_a_callee_has_served_well_the_less_it_is_blamed() {
    for (ready, expected) in [
        (-16, "web: revert api"),
        (-20, "web: propose api"),
        (-30, "web: page"),
    ] {
        let fleet = shop().counted("web");
        let fleet = fleet.rolled_out("api", [ready - 9, ready, ready]);
        fleet.check(&[expected]);
    }
}

#[test]
fn a_good_release_before_the_cause_stays_or_else_a_person_decides() {
    let mut fleet = shop().counted("api").rolled_out("api", [-70, -60, -60]);
    fleet = fleet.rolled_out("api", [-20, -15, -15]);
    let cause = fleet.change("api");
    (cause.revision, cause.previous) = ("second".into(), Some("api".into()));
    fleet.check(&["api: revert api"]);
    let restores = fleet.outage().prime_suspect().unwrap().restores.clone();
    assert_eq!(restores.unwrap().revision.0, "api");

    // Nothing shows that the first release has worked.
    fleet.status("eu", "api").traffic.changes[0].in_effect = None;
    fleet.check(&["api: propose api"]);
}

#[test]
fn pods_that_get_no_request_are_to_blame_if_they_have_lost_their_port() {
    let mut fleet = shop().counted("api").rolled_out("api", [-40, -30, -30]);
    fleet.impact("api").is_unreached = true;
    assert!(
        !fleet
            .outage()
            .accusation()
            .is_some_and(|it| it.is_certain())
    );
    fleet.change("api").drops_port = true;
    fleet.check(&["api: revert api"]);
}

#[test]
fn a_stalled_worker_was_not_paused_if_it_logs_new_errors() {
    let mut fleet = shop().counted("cart").rolled_out("cart", [-9, -5, -5]);
    fleet.impact("cart").kind = ImpactKind::StalledWork;
    fleet.check(&["cart: propose cart"]);
    fleet.impact("cart").has_error_lines = true;
    fleet.check(&["cart: revert cart"]);
}

#[test]
fn traffic_was_not_moved_if_a_route_still_leads_to_the_removed_service() {
    let mut service = key("", "Service", "shop");
    service.name = "web".to_owned();
    let mut fleet = Fleet::default().with("eu", "web").counted("web");
    fleet.impact("web").kind = ImpactKind::LostTraffic;
    fleet = fleet.changed("eu", "web", service, -5);
    fleet.change("web").cuts_off = true;
    fleet.check(&["web: propose web"]);
    fleet.routed("web").check(&["web: revert web"]);
}

#[test]
fn a_removed_route_was_not_retired_if_its_users_keep_asking() {
    let route = key("traefik.io", "IngressRoute", "edge");
    let fleet = Fleet::default().with("eu", "web").counted("web");
    let mut fleet = fleet.routed("web").changed("eu", "routes", route, -5);
    fleet.change("routes").cuts_off = true;
    fleet.impact("web").is_unrouted = true;
    fleet.check(&["web: revert routes"]);
    fleet.impact("web").kind = ImpactKind::LostTraffic;
    fleet.check(&["web: propose routes"]);
}

#[test]
fn the_errors_of_an_earlier_restart_do_not_date_an_outage() {
    let mut fleet = shop()
        .counted("web api")
        .rolled_out("cart", [-60, -60, -48]);
    let restart = fleet.impact("api");
    (restart.not_before, restart.since) = (Some(at(-65)), at(-50));
    fleet.check(&["api+web: revert cart"]);
    fleet.impact("api").stage = ImpactStage::Beginning;
    let mut all = outages(&fleet.0, [].iter());
    all.retain(Outage::is_confirmed);
    assert!(
        all.len() == 1 && all[0].prime_suspect().is_none(),
        "{all:#?}"
    );
}

#[test]
fn a_release_behind_a_headless_service_may_only_have_moved() {
    let mut fleet = shop().counted("web").rolled_out("api", [-9, -5, -5]);
    fleet.check(&["web: revert api"]);
    fleet.service("eu", "api").headless = ["shop/api".to_owned()].into();
    fleet.check(&["web: propose api"]);
    fleet.service("eu", "api").has_lost_callers = true;
    fleet.check(&["web: page"]);
    let page = fleet.outage().describe();
    assert!(page.contains("restart its callers"), "{page}");
    fleet.service("eu", "web").failing_calls = ["shop/api".to_owned()].into();
    let outage = fleet.outage();
    assert!(outage.broken_callees.contains("shop/api"));
    assert_eq!(outage.clues_without_suspect(), []);
}

#[test]
fn a_release_behind_a_headless_service_is_not_pushed_back_for_looking_slow() {
    let fleet = shop().counted("web").rolled_out("api", [-9, -5, -5]);
    let mut fleet = fleet.hit("eu", "api", ImpactKind::Latency, at(0));
    fleet.check(&["api+web: revert api"]);
    fleet.service("eu", "api").headless = ["shop/api".to_owned()].into();
    fleet.check(&["api+web: propose api"]);
}

#[test]
fn a_slow_restart_is_to_blame_if_the_calls_of_another_service_to_it_fail() {
    let fleet = Fleet::default()
        .with("eu", "web>db worker>db")
        .counted("web");
    let mut fleet = fleet.rolled_out("db", [-9, -9, 30]);
    fleet.check(&["web: propose db"]);
    fleet.service("eu", "worker").failing_calls = ["shop/db".to_owned()].into();
    fleet.check(&["web: revert db"]);
}

#[test]
fn a_slow_restart_with_new_settings_is_to_blame() {
    let fleet = Fleet::default().with("eu", "web>db").counted("web");
    let mut fleet = fleet.rolled_out("db", [-9, -9, 30]);
    fleet.check(&["web: propose db"]);
    fleet.change("db").has_new_settings = true;
    fleet.check(&["web: revert db"]);
    fleet.change("db").has_new_settings = false;
    let changes = &mut fleet.status("eu", "db").traffic.changes;
    changes.push(ObjectChange {
        object: key("", "ConfigMap", "shop"),
        ..changes[0].clone()
    });
    fleet.service("eu", "db").reads = ["ConfigMap/x".to_owned()].into();
    fleet.check(&["web: revert db"]);
}

#[test]
fn a_cache_has_hidden_a_fault_whose_failures_cost_the_origin_no_successes() {
    for (successes, expected) in [(100, "api+web: revert api"), (80, "api+web: propose api")] {
        let mut fleet = shop()
            .counted("web api")
            .rolled_out("api", [-130, -120, -120]);
        for (name, requests, successes) in [("web", 100, 80), ("api", 120, successes)] {
            let impact = fleet.impact(name);
            impact.size = Ratio::percent(20);
            impact.trend = Some(Trend {
                requests: Ratio::percent(requests),
                successes: Ratio::percent(successes),
            });
        }
        fleet.check(&[expected]);
    }
}

#[test]
fn an_outage_waits_for_a_restart_below_it_but_not_for_ever() {
    let mut fleet = shop().counted("web").rolled_out("api", [-9, -9, 15]);
    assert_eq!(fleet.outage().restarting(at(30)), None);
    for (settles, last_wait) in [(90, 89), (900, 194)] {
        fleet.service("eu", "api").settles_at = Some(at(settles));
        let outage = fleet.outage();
        assert_eq!(outage.restarting(at(last_wait)), Some("shop/api"));
        assert_eq!(outage.restarting(at(last_wait + 1)), None);
    }
    fleet.change("api").cuts_off = true;
    assert_eq!(fleet.outage().restarting(at(30)), None);
}

#[test]
fn a_doubtful_suspect_waits_for_slow_evidence_and_a_clear_one_does_not() {
    let clear = shop().counted("api").rolled_out("api", [-9, -5, -5]);
    assert!(!clear.outage().awaits_evidence(at(30)));
    let doubtful = shop().counted("api").rolled_out("api", [-70, -60, -60]);
    assert!(doubtful.outage().awaits_evidence(at(119)));
    assert!(!doubtful.outage().awaits_evidence(at(120)));
}

#[test]
fn a_service_that_fails_with_its_release_stays_in_doubt_beside_a_certain_cause() {
    let mut fleet = shop().counted("api").rolled_out("api", [-9, -5, -5]);
    fleet = fleet.rolled_out("web", [-9, -5, -5]);
    let release = fleet.change("web").clone();
    assert!(!fleet.outage().is_unexplained_after(&release));
    fleet = fleet.counted("web");
    fleet.check(&["api+web: revert api"]);
    assert!(fleet.outage().is_unexplained_after(&release));
}
