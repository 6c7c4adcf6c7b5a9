//! A service without a history: its old pods, its last hour and its probes are all that there is to compare with.

use super::*;
use regraft_model::impact::Contrast;
use regraft_model::probes::ProbeRates;

#[test]
fn on_the_first_day_old_pods_tell_whether_a_version_is_to_blame() {
    for (are_old_pods_hit, contrast) in [(false, Contrast::Unknown), (true, Contrast::OldPodsToo)] {
        let mut shop = Shop::young(WELL).with(0, HOUR_S, failing(0.4));
        shop.controllers = vec![(OLD, are_old_pods_hit), (NEW, true)];
        let (_, impact) = shop.run(300).pop().unwrap();
        assert_eq!((impact.stage, impact.contrast), (Confirmed, contrast));
        assert_eq!(shop.monitor.worse(&web()).is_some(), !are_old_pods_hit);
    }
}

#[test]
fn on_the_first_day_a_version_is_compared_with_the_last_hour() {
    for (in_s, is_worse) in [(600, true), (0, false)] {
        let mut shop = Shop::young(WELL).with(in_s, HOUR_S, failing(0.4));
        shop.run(600);
        shop.controllers = vec![(NEW, true)];
        assert!(shop.confirms(300));
        assert_eq!(shop.monitor.worse(&web()).is_some(), is_worse);
    }
}

#[test]
fn new_pods_get_time_to_warm_up() {
    let mut shop = Shop::known(WELL);
    shop.controllers = vec![(NEW, true)];
    assert!(!shop.with(0, 300, SLOW).confirms(1200));
    assert!(shop.with(0, HOUR_S, SLOW).confirms(720));
}

/// Probes explain 48 of its 50 requests a second.
fn probed(usual: Second) -> Shop {
    let mut shop = Shop::young(usual);
    shop.workload.impact.probes = ProbeRates {
        usual_per_hour: 48 * 3600,
        ..ProbeRates::default()
    };
    shop
}

#[test]
fn probes_do_not_dilute_the_errors_of_users() {
    let fault = failing(0.02);
    assert!(!Shop::young(WELL).with(0, HOUR_S, fault).confirms(600));
    let mut shop = probed(WELL).with(0, 600, fault);
    assert!(shop.confirms(600));
    shop.run(600);
    assert_eq!(shop.report().impacts, []);
}

#[test]
fn neither_steady_errors_nor_those_of_starting_pods_grow_by_subtracting_probes() {
    assert_eq!(probed(failing(0.02)).run(HOUR_S), []);
    let mut shop = probed(WELL).with(0, HOUR_S, failing(0.02));
    shop.workload.impact.has_unready_pod = true;
    assert_eq!(shop.run(600), []);
}
