//! Faults of every phase and size, as rates over a window show them.

mod young;

use super::*;
use crate::tests::noise::Noise;
use ImpactStage::{Beginning, Confirmed, Ending, Lasting};
use regraft_model::Ratio;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage};
use regraft_model::measure::SCRAPES;
use std::ops::Range;

const HOUR_S: i64 = 3600;
const DAY_S: i64 = 24 * HOUR_S;
const OLD: &str = "web-5d4f9";
const NEW: &str = "web-7c6b8";

/// What happens in one second.
#[derive(Clone, Copy)]
struct Second {
    requests: f64,
    /// The share that fails.
    errors: f64,
    latency_s: f64,
}

const WELL: Second = Second {
    requests: 50.0,
    errors: 0.001,
    latency_s: 0.2,
};
const SLOW: Second = Second {
    latency_s: 0.9,
    ..WELL
};
const IDLE: Second = Second {
    requests: 0.0,
    ..WELL
};

fn failing(errors: f64) -> Second {
    Second { errors, ..WELL }
}

/// A service, its faults, and a monitor that reads its rates.
#[derive(Clone)]
struct Shop {
    monitor: Monitor,
    workload: Workload,
    now_s: i64,
    usual: Second,
    faults: Vec<(Range<i64>, Second)>,
    /// Prometheus takes a rate between the first and the last scrape of a window.
    scrape_s: i64,
    /// Each controller, and whether the faults hit its pods.
    controllers: Vec<(&'static str, bool)>,
    /// The metrics that have no series.
    missing: Vec<Metric>,
}

impl Shop {
    fn new(usual: Second) -> Self {
        Self {
            monitor: Monitor::default(),
            workload: two_pods(),
            now_s: 0,
            usual,
            faults: Vec::new(),
            scrape_s: 0,
            controllers: vec![(OLD, true)],
            missing: Vec::new(),
        }
    }

    /// Ten minutes old.
    fn young(usual: Second) -> Self {
        let mut shop = Self::new(usual);
        shop.run(600);
        shop
    }

    fn known(usual: Second) -> Self {
        let mut shop = Self::new(usual);
        shop.read_history(3 * DAY_S);
        shop.run(600);
        shop
    }

    /// A copy with a fault that begins in a number of seconds.
    fn with(&self, in_s: i64, lasts_s: i64, fault: Second) -> Self {
        let mut shop = self.clone();
        let start = self.now_s + in_s;
        shop.faults.push((start..start + lasts_s, fault));
        shop
    }

    fn applied(mut self) -> Self {
        self.workload.impact.applied_at = Some(Timestamp(self.now_s * 1000));
        self
    }

    fn series(&self, window_s: i64) -> Vec<Series> {
        let at = Timestamp(self.now_s * 1000);
        let one = |controller: &str, metric, value| Series {
            namespace: "shop".to_owned(),
            controller: controller.to_owned(),
            metric,
            values: vec![(at, value)],
        };
        let mut series = vec![one("neighbour-5d4f9", Metric::Requests, 1.0)];
        for &(controller, is_hit) in &self.controllers {
            let span = self.now_s - window_s + self.scrape_s..self.now_s;
            let length = (span.end - span.start) as f64;
            let (mut requests, mut errors, mut slow) = (0.0, 0.0, Vec::new());
            for second in span {
                let fault = self
                    .faults
                    .iter()
                    .rfind(|(when, _)| is_hit && when.contains(&second));
                let second = fault.map_or(self.usual, |(_, fault)| *fault);
                requests += second.requests / length;
                errors += second.requests * second.errors / length;
                slow.extend(Some(second.latency_s).filter(|it| *it > self.usual.latency_s));
            }
            let is_slow = slow.len() as f64 > 0.05 * length;
            let values = [
                (Metric::Requests, requests),
                (Metric::Errors, errors),
                (
                    Metric::Latency,
                    if is_slow {
                        slow[0]
                    } else {
                        self.usual.latency_s
                    },
                ),
                (Metric::Pods, 2.0),
                (Metric::RequestsWithoutPath, requests - errors),
            ];
            let exists = |(metric, value): &(Metric, f64)| {
                !self.missing.contains(metric) && (*metric != Metric::Errors || *value > 0.0)
            };
            let values = values.into_iter().filter(exists);
            series.extend(values.map(|(metric, value)| one(controller, metric, value)));
        }
        series
    }

    fn take(&mut self, series: &[Series], moment: Moment) {
        let workloads = BTreeMap::from([(web(), self.workload.clone())]);
        self.monitor.take(series, moment, PATIENCE, &workloads);
    }

    fn read_history(&mut self, seconds: i64) {
        for _ in 0..seconds / 300 {
            self.now_s += 300;
            self.take(&self.series(300), Moment::Past);
        }
    }

    fn report(&self) -> ImpactReport {
        self.monitor
            .impact(&web(), Timestamp(self.now_s * 1000), PATIENCE)
    }

    /// Reads for a number of seconds. Returns each impact with the seconds since the call.
    fn run(&mut self, seconds: i64) -> Vec<(i64, Impact)> {
        let (start, interval) = (self.now_s, self.workload.impact.interval.0);
        let mut seen = Vec::new();
        while self.now_s < start + seconds {
            self.now_s += interval as i64;
            self.take(&self.series((SCRAPES * interval) as i64), Moment::Now);
            let impacts = self.report().impacts.into_iter();
            seen.extend(impacts.map(|impact| (self.now_s - start, impact)));
        }
        seen
    }

    fn stages(&mut self, seconds: i64) -> Vec<ImpactStage> {
        self.run(seconds)
            .iter()
            .map(|(_, impact)| impact.stage)
            .collect()
    }

    fn confirms(&mut self, seconds: i64) -> bool {
        self.stages(seconds).contains(&Confirmed)
    }
}

fn first(seen: &[(i64, Impact)], stages: &[ImpactStage]) -> i64 {
    let found = seen
        .iter()
        .find(|(_, impact)| stages.contains(&impact.stage));
    found.map_or(i64::MAX, |(after_s, _)| *after_s)
}

#[test]
fn a_fault_lasts_within_three_minutes_and_is_confirmed_within_five() {
    let spotless = failing(0.0);
    for shop in [
        Shop::known(WELL),
        Shop::young(WELL),
        Shop::known(spotless),
        Shop::young(spotless),
    ] {
        for fault in [failing(0.05), failing(0.33), failing(1.0), SLOW, IDLE] {
            for start_s in [0, 10, 20, 30] {
                let seen = shop.with(start_s, HOUR_S, fault).applied().run(600);
                assert!(
                    first(&seen, &[Lasting, Confirmed]) - start_s <= 180,
                    "{seen:?}"
                );
                assert!(first(&seen, &[Confirmed]) - start_s <= 300, "{seen:?}");
                let (after_s, last) = seen.last().unwrap();
                assert_eq!((*after_s, last.stage), (600, Confirmed));
                assert_eq!(last.since.0 / 1000, shop.now_s + 60, "{seen:?}");
            }
        }
    }
}

#[test]
fn errors_last_from_their_second_sample_on_if_readings_are_a_minute_apart() {
    for start_s in (0..60).step_by(10) {
        let seen = Shop::known(WELL)
            .with(start_s, HOUR_S, failing(0.33))
            .run(600);
        assert_eq!(first(&seen, &[Lasting]), 120, "{seen:?}");
    }
}

#[test]
fn the_evidence_has_both_values_with_units() {
    let shop = Shop::known(WELL);
    let evidence = [failing(0.33), SLOW, IDLE].map(|fault| {
        let (_, impact) = shop.with(0, HOUR_S, fault).run(600).pop().unwrap();
        format!("{} {}: {}", impact.kind, impact.size, impact.evidence)
    });
    insta::assert_snapshot!(evidence.join("\n"), @"
    errors 0.33: 33% of requests fail, usually 0.1%
    latency 4.5: the 95th percentile of latency is 900ms, usually 200ms
    lostTraffic 1: 0 requests a second arrive, usually 50
    ");
}

#[test]
fn a_blip_is_never_confirmed_and_a_fault_always() {
    let mut shop = Shop::known(WELL).applied();
    for scrape_s in [0, 15, 30, 60] {
        shop.scrape_s = scrape_s;
        for start_s in (0..60).step_by(5) {
            for fault in [failing(0.4), failing(1.0), SLOW, IDLE] {
                for lasts_s in [10, 25, 40] {
                    let stages = shop.with(start_s, lasts_s, fault).stages(600);
                    assert!(
                        !stages.contains(&Confirmed),
                        "{start_s} {lasts_s} {stages:?}"
                    );
                    let opens = stages.contains(&Lasting) && fault.latency_s == WELL.latency_s;
                    let spans_reading = start_s + lasts_s > 60;
                    assert!(!opens || spans_reading, "{start_s} {lasts_s} {stages:?}");
                }
                assert!(shop.with(start_s, HOUR_S, fault).confirms(360));
            }
        }
    }
}

#[test]
fn an_end_shows_at_once_and_the_impact_is_soon_gone() {
    let shop = Shop::known(WELL).applied();
    for fault in [failing(0.33), SLOW, IDLE] {
        for end_s in [600, 620, 640] {
            let seen = shop.with(0, end_s, fault).run(1500);
            let (last_s, last) = seen.last().unwrap();
            assert!(
                last.stage == Ending && last_s + 60 - end_s <= 300,
                "{seen:?}"
            );
            let is_rate = last.kind != ImpactKind::Latency;
            assert!(!is_rate || first(&seen, &[Ending]) - end_s < 90, "{seen:?}");
        }
    }
}

#[test]
fn a_fault_that_shrinks_is_confirmed_again() {
    let mut shop = Shop::known(WELL)
        .with(0, HOUR_S, failing(0.2))
        .with(0, 360, failing(0.6));
    let stages = [
        Beginning, Lasting, Lasting, Confirmed, Confirmed, Confirmed, Ending, Ending, Ending,
    ];
    assert_eq!(shop.stages(540), stages);
    let (_, impact) = shop.run(60).pop().unwrap();
    assert_eq!(
        (impact.stage, impact.size, impact.peak),
        (Confirmed, Ratio(200), Ratio(600))
    );
}

#[test]
fn a_slow_decline_is_not_an_end_for_long() {
    let mut shop = Shop::known(WELL).with(0, 600, failing(1.0));
    for minute in 1..14 {
        shop = shop.with(540 + 60 * minute, 60, failing(0.8_f64.powi(minute as i32)));
    }
    let stages = shop.stages(1320);
    assert_eq!(stages.iter().filter(|stage| **stage == Ending).count(), 4);
    assert_eq!(stages.last(), Some(&Confirmed));
}

#[test]
fn short_intervals_give_short_times() {
    let mut shop = Shop::new(WELL);
    (
        shop.workload.impact.interval,
        shop.workload.impact.confirm_for,
    ) = (Seconds(5), Seconds(3));
    shop.run(10);
    let seen = shop.with(0, 60, failing(0.33)).run(120);
    let times = [Lasting, Confirmed, Ending].map(|stage| first(&seen, &[stage]));
    assert_eq!((times, seen.last().unwrap().0), ([15, 20, 65], 70));
    assert!(!shop.with(3, 4, failing(1.0)).confirms(60));
}

#[test]
fn a_longer_confirm_for_takes_longer() {
    let mut shop = Shop::known(WELL);
    shop.workload.impact.confirm_for = Seconds(600);
    assert!(!shop.with(0, 540, failing(0.5)).confirms(1200));
    assert!(shop.with(0, 780, failing(0.5)).confirms(780));
}

#[test]
fn harm_below_the_floor_is_no_impact() {
    let fast = |latency_s| Second { latency_s, ..WELL };
    let half = Second {
        requests: 25.0,
        ..WELL
    };
    for (usual, fault) in [
        (WELL, failing(0.03)),
        (WELL, fast(0.38)),
        (fast(0.01), fast(0.05)),
        (WELL, half),
    ] {
        assert_eq!(
            Shop::known(usual)
                .with(0, HOUR_S, fault)
                .applied()
                .stages(900),
            []
        );
    }
    let mut shop = Shop::known(WELL).with(0, HOUR_S, fast(0.38));
    shop.workload.thresholds.latency = Ratio::percent(150);
    assert!(shop.confirms(300));
}

#[test]
fn a_quiet_service_needs_enough_failed_requests() {
    let quiet = |errors| Second {
        requests: 0.1,
        errors,
        ..WELL
    };
    let shop = Shop::known(quiet(0.0));
    // Three requests.
    assert_eq!(shop.with(0, 30, quiet(1.0)).stages(600), []);
    assert!(shop.with(0, HOUR_S, quiet(1.0)).confirms(300));
    assert!(shop.with(0, HOUR_S, quiet(0.1)).confirms(1200));
}

#[test]
fn chronic_errors_are_normal_until_more_requests_fail() {
    for mut shop in [Shop::known(failing(0.08)), Shop::young(failing(0.08))] {
        assert_eq!(shop.stages(HOUR_S), []);
        assert!(shop.report().watched.contains(&ImpactKind::Errors));
        assert!(shop.with(0, HOUR_S, failing(0.13)).confirms(360));
    }
}

#[test]
fn the_detector_knows_how_much_errors_vary() {
    let confirms = |detector, deviation: f64, fault| {
        let (mut shop, mut noise) = (Shop::new(failing(0.08)), Noise::new(1));
        shop.workload.detector = detector;
        for _ in 0..4 * DAY_S / 300 {
            shop.usual = failing(0.08 + deviation * (2.0 * noise.even() - 1.0));
            shop.read_history(300);
        }
        shop.usual = failing(0.08);
        shop.run(2 * HOUR_S);
        shop.with(0, HOUR_S, failing(fault)).confirms(1200)
    };
    assert!(confirms(Detector::Seasonal, 0.005, 0.135));
    assert!(!confirms(Detector::Seasonal, 0.06, 0.135));
    assert!(confirms(Detector::Forest, 0.005, 0.135));
    assert!(confirms(Detector::Forest, 0.06, 0.2));
}

#[test]
fn errors_that_creep_up_do_not_raise_their_own_baseline() {
    let mut shop = Shop::known(WELL);
    for step in 0..36 {
        shop = shop.with(600 * step, 600, failing(0.002 * step as f64));
    }
    assert!(shop.confirms(6 * HOUR_S));
}

#[test]
fn a_nightly_job_and_a_quiet_night_are_normal_at_their_time() {
    for (job, lasts_s) in [(failing(0.2), 1800), (SLOW, 1800), (IDLE, 6 * HOUR_S)] {
        let mut shop = Shop::new(WELL);
        for day in 0..9 {
            shop = shop.with(day * DAY_S + 3 * HOUR_S, lasts_s, job);
        }
        shop.read_history(3 * DAY_S);
        shop.run(60);
        // The member restarts, and reads a day again.
        shop.monitor = Monitor::from_bytes(&shop.monitor.to_bytes()).unwrap();
        shop.now_s -= 26 * HOUR_S;
        shop.read_history(26 * HOUR_S);
        assert!(
            shop.with(3 * HOUR_S, 1800, failing(0.9))
                .confirms(4 * HOUR_S)
        );
        assert!(shop.with(15 * HOUR_S, 1800, job).confirms(16 * HOUR_S));
        assert_eq!(shop.stages(5 * DAY_S), []);
    }
}

#[test]
fn a_new_cluster_knows_the_daily_errors_from_its_peers() {
    // 2 % fail at night, and 18 % at noon.
    let live = |shop: &mut Shop, seconds: i64, moment| {
        let mut stages = Vec::new();
        for _ in 0..seconds / 300 {
            shop.usual = failing(0.02 + 0.16 * (usual(shop.now_s / 60) / 40.0 - 1.5).powi(4));
            match moment {
                Moment::Past => shop.read_history(300),
                _ => stages.extend(shop.stages(300)),
            }
        }
        stages
    };
    let mut peer = Shop::new(WELL);
    live(&mut peer, 14 * DAY_S, Moment::Past);
    peer.run(60);
    let (_, summary) = peer.monitor.summary(&web()).unwrap();
    let mut new = Shop::new(WELL);
    new.now_s = 4 * HOUR_S;
    live(&mut new, 1800, Moment::Now);
    assert!(live(&mut new.clone(), 8 * HOUR_S, Moment::Now).contains(&Confirmed));
    new.monitor
        .start_from(&web(), &Summary::default(), &[summary]);
    assert_eq!(live(&mut new, 8 * HOUR_S, Moment::Now), []);
}

#[test]
fn latency_is_watched_only_where_it_is_measured() {
    let mut shop = Shop::young(WELL);
    assert!(shop.report().watched.contains(&ImpactKind::Latency));
    shop.missing = vec![Metric::Latency];
    shop.run(1200);
    assert_eq!(
        shop.report().watched,
        [ImpactKind::Errors, ImpactKind::LostTraffic]
    );
}

#[test]
fn a_monday_may_be_as_slow_as_the_last_weekday() {
    let weekday = |latency_s| Second {
        requests: 150.0,
        latency_s,
        ..WELL
    };
    let mut shop = Shop::new(weekday(0.6));
    shop.read_history(2 * DAY_S);
    shop.usual = WELL;
    shop.read_history(2 * DAY_S);
    shop.run(60);
    assert_eq!(shop.with(0, HOUR_S, weekday(0.6)).stages(900), []);
    assert!(shop.with(0, HOUR_S, weekday(2.0)).confirms(300));
}

#[test]
fn files_of_the_release_are_read() {
    let shop = Shop::known(WELL);
    let bytes = shop.monitor.to_bytes();
    let (impacts, watches) = (BTreeMap::from([(web(), [0_u8; 3])]), 0_u8);
    let added = postcard::to_extend(&(impacts, watches), Vec::new()).unwrap();
    let released = bytes.strip_suffix(added.as_slice()).unwrap();
    assert_eq!(Monitor::from_bytes(released).unwrap().to_bytes(), bytes);
}

#[test]
fn the_end_of_a_surge_is_no_lost_traffic_unless_the_usual_requests_end_too() {
    let surge = Second {
        requests: 4.0 * WELL.requests,
        ..WELL
    };
    for shop in [Shop::young(WELL), Shop::known(WELL)] {
        for lasts_s in [600, 3 * HOUR_S / 4] {
            let mut shop = shop.with(0, lasts_s, surge);
            shop.run(lasts_s);
            assert!(shop.with(0, HOUR_S, IDLE).confirms(600));
            assert_eq!(shop.stages(HOUR_S), []);
        }
    }
}

#[test]
fn traffic_that_comes_and_goes_is_not_watched() {
    let mut shop = Shop::young(WELL);
    for hour in 0..6 {
        shop = shop.with(hour * HOUR_S, 1200, IDLE);
    }
    assert!(shop.report().watched.contains(&ImpactKind::LostTraffic));
    assert!(shop.confirms(2 * HOUR_S));
    assert_eq!(shop.stages(4 * HOUR_S), []);
    assert!(!shop.report().watched.contains(&ImpactKind::LostTraffic));
}

#[test]
fn an_impact_is_not_learned_until_it_is_a_day_old() {
    let mut shop = Shop::known(WELL).with(0, 9 * DAY_S, failing(0.33));
    shop.run(300);
    let summary = shop.monitor.summary(&web());
    let (_, impact) = shop.run(23 * HOUR_S).pop().unwrap();
    assert_eq!(impact.evidence, "33% of requests fail, usually 0.1%");
    assert_eq!(shop.monitor.summary(&web()), summary);
    shop.run(HOUR_S);
    assert_eq!(shop.stages(HOUR_S), []);
    assert!(shop.with(0, HOUR_S, failing(0.9)).confirms(300));
}

#[test]
fn a_member_that_starts_during_an_outage_finds_its_beginning_in_the_history() {
    for fault in [failing(0.1), SLOW, IDLE] {
        let mut shop = Shop::new(WELL).with(2 * DAY_S, DAY_S, fault);
        shop.read_history(2 * DAY_S + 5 * HOUR_S);
        assert_eq!(shop.report(), ImpactReport::default());
        shop.now_s += 240;
        let (_, impact) = shop.run(60).pop().unwrap();
        assert_eq!(
            (impact.stage, impact.since.0 / 1000),
            (Confirmed, 2 * DAY_S + 300)
        );
    }
}

#[test]
fn without_history_an_incident_or_many_errors_show_an_outage() {
    let (_, impact) = Shop::new(failing(0.33)).run(300).pop().unwrap();
    assert_eq!(
        (impact.stage, &*impact.evidence),
        (Confirmed, "33% of requests fail")
    );
    let mut shop = Shop::new(failing(0.1));
    assert!(!shop.clone().confirms(600));
    shop.workload.learning = Learning::Frozen;
    assert!(shop.confirms(300));
}

#[test]
fn series_that_vanish_are_lost_traffic_only_if_the_cluster_explains_them() {
    let requests = [Metric::Requests, Metric::Errors, Metric::Latency];
    let check = |mut shop: Shop, missing: &[Metric], is_lost: bool| {
        shop.missing = missing.to_vec();
        let since = Timestamp((shop.now_s + 60) * 1000);
        let last = shop.run(300).pop();
        let last = last.map(|(_, impact)| (impact.kind, impact.stage, impact.since));
        assert_eq!(
            last,
            is_lost.then_some((ImpactKind::LostTraffic, Confirmed, since))
        );
        assert_eq!(shop.report().watched.is_empty(), !is_lost);
        shop.missing.clear();
        shop.run(120);
        assert_eq!(shop.report().impacts, []);
    };
    let mut shop = Shop::known(WELL);
    check(shop.clone(), &requests, false);
    check(shop.clone().applied(), &requests, true);
    check(shop.clone().applied(), Metric::ALL, false);
    shop.workload.impact.is_unreachable = true;
    check(shop.clone(), Metric::ALL, true);
    // Prometheus is down, or knows nothing.
    shop.now_s += 600;
    shop.take(&[], Moment::Now);
    assert_eq!(shop.report(), ImpactReport::default());
}

#[test]
fn rates_that_fall_around_a_gap_in_the_scrapes_are_no_impact() {
    for gap_s in (60..600).step_by(20) {
        let mut shop = Shop::young(WELL).with(10, gap_s, IDLE);
        for _ in 0..20 {
            shop.now_s += 60;
            let mut series = shop.series(180);
            // A rate needs two scrapes.
            series.retain(|one| one.metric != Metric::Requests || one.values[0].1 > 0.0);
            shop.take(&series, Moment::Now);
            assert_eq!(shop.report().impacts, [], "{gap_s}");
        }
    }
}

#[test]
fn a_load_test_is_no_impact_and_neither_is_its_end() {
    let test = Second {
        requests: 2000.0,
        errors: 0.4,
        latency_s: 3.0,
    };
    let mut shop = Shop::known(WELL).with(0, 1800, test);
    shop.workload.is_tested = true;
    assert_eq!(shop.stages(1800), []);
    assert_eq!(shop.report().watched, []);
    shop.workload.is_tested = false;
    assert!(!shop.confirms(1800));
}

#[test]
fn far_more_requests_are_an_overload() {
    for shop in [Shop::known(WELL), Shop::young(WELL)] {
        let is_overloaded = |requests| {
            let fault = Second {
                requests,
                ..failing(0.3)
            };
            shop.with(0, HOUR_S, fault)
                .run(600)
                .pop()
                .unwrap()
                .1
                .is_overloaded
        };
        assert_eq!([55.0, 200.0].map(is_overloaded), [false, true]);
    }
}
