//! Workloads with a day and a night, and what happens to them.

mod ahead;
mod custom;
mod impact;
mod io;
mod memory;
mod regression;
mod root_cause;
mod stored;

use super::*;
use crate::metrics::Learning;
use regraft_model::SignalClass;
use regraft_model::config::Detector;
use std::collections::BTreeSet;

const MINUTE_MS: i64 = 60_000;
const DAY: i64 = 1440;
const PATIENCE: Seconds = Seconds(180);

/// A workload and its metrics by the minute.
struct World {
    monitor: Monitor,
    workload: Workload,
    minute: i64,
    controller: &'static str,
}

impl World {
    /// A Deployment of two pods that is known for three days; its pods get up to 50 requests a second each.
    fn known() -> Self {
        Self::carrying(1.0)
    }

    /// The same with a multiple of that load.
    fn carrying(times: f64) -> Self {
        Self::of_days(3, times)
    }

    fn of_days(days: i64, times: f64) -> Self {
        let mut world = Self {
            monitor: Monitor::default(),
            workload: two_pods(),
            minute: 0,
            controller: "web-5d4f9",
        };
        for _ in 0..days * DAY / 5 {
            world.minute += 5;
            let usual = times * usual(world.minute);
            world.measure(Moment::Past, usual, usual / 100.0);
        }
        world
    }

    fn measure(&mut self, moment: Moment, requests: f64, cpu: f64) {
        self.measure_with(moment, &[(Metric::Requests, requests), (Metric::Cpu, cpu)]);
    }

    fn measure_with(&mut self, moment: Moment, values: &[(Metric, f64)]) {
        let at = Timestamp(self.minute * MINUTE_MS);
        let pods = (Metric::Pods, f64::from(self.workload.replicas));
        let values = values.iter().chain([&pods]);
        let series = values.map(|(metric, value)| Series {
            namespace: "shop".to_owned(),
            controller: self.controller.to_owned(),
            metric: *metric,
            values: vec![(at, *value)],
        });
        let series: Vec<_> = series.collect();
        let workloads = BTreeMap::from([(web(), self.workload.clone())]);
        self.monitor.take(&series, moment, PATIENCE, &workloads);
    }

    /// The next minute, with these values.
    fn next(&mut self, values: &[(Metric, f64)]) {
        self.minute += 1;
        self.measure_with(Moment::Now, values);
    }

    /// So many minutes at a multiple of the usual load, with the processors that it takes.
    fn live(&mut self, minutes: i64, times: f64) {
        for _ in 0..minutes {
            self.minute += 1;
            let requests = times * usual(self.minute);
            self.measure(Moment::Now, requests, requests / 100.0);
        }
    }

    fn said(&self) -> Option<Vec<(SignalClass, u32)>> {
        let now = Timestamp(self.minute * MINUTE_MS);
        let (_, signals) = self.monitor.signals(&web(), now, PATIENCE)?;
        Some(signals.iter().map(|it| (it.class, it.replicas)).collect())
    }
}

/// 60 to 100 requests a second, most at noon.
fn usual(minute: i64) -> f64 {
    let phase = (minute % DAY) as f64 / DAY as f64 * std::f64::consts::TAU;
    80.0 - 20.0 * phase.cos()
}

fn web() -> ObjectKey {
    ObjectKey {
        group: "apps".to_owned(),
        kind: "Deployment".to_owned(),
        namespace: "shop".to_owned(),
        name: "web".to_owned(),
    }
}

/// A Deployment whose pods Git counts.
fn two_pods() -> Workload {
    Workload {
        replicas: 2,
        raised_from: None,
        scaler: Scaler::Git,
        floor: None,
        version: String::new(),
        version_since: None,
        learning: Learning::On,
        is_tested: false,
        thresholds: super::Thresholds::default(),
        detector: Detector::Seasonal,
        impact: ImpactContext::default(),
    }
}

#[test]
fn four_times_the_load_needs_as_many_pods_as_carry_it() {
    let mut world = World::known();
    world.live(DAY / 2, 1.0);
    assert_eq!(world.said(), Some(vec![]));
    world.live(1, 4.0);
    assert_eq!(world.said(), Some(vec![(SignalClass::Surge, 8)]));
    let now = Timestamp(world.minute * MINUTE_MS);
    let (_, signals) = world.monitor.signals(&web(), now, PATIENCE).unwrap();
    insta::assert_snapshot!(signals[0].evidence, @"400 requests a second, 200 for each of 2 pods; before this, a pod's peak was 50 a second in the last 3 days");
}

#[test]
fn a_surge_that_has_clearly_shrunk_asks_for_fewer_pods() {
    let mut world = World::known();
    world.live(DAY / 2, 1.0);
    for (load, replicas) in [(4.0, 8), (3.5, 8), (2.0, 4)] {
        world.live(1, load);
        assert_eq!(world.said(), Some(vec![(SignalClass::Surge, replicas)]));
    }
}

#[test]
fn load_that_rises_over_hours_is_a_surge_as_well() {
    let mut world = World::known();
    for step in 0..240 {
        world.live(1, 1.0 + f64::from(step) / 80.0);
    }
    assert!(matches!(
        world.said().as_deref(),
        Some([(SignalClass::Surge, _)])
    ));
}

#[test]
fn no_surge_is_told_where_more_pods_would_not_help_or_nobody_can_tell() {
    // The same requests cost more.
    let mut world = World::known();
    world.minute += 1;
    world.measure(Moment::Now, 80.0, 8.0);
    assert_eq!(world.said(), Some(vec![]));
    // More requests cost nothing, as when all are refused at once.
    world.minute += 1;
    world.measure(Moment::Now, 400.0, 0.8);
    assert_eq!(world.said(), Some(vec![]));
    // An autoscaler looks after it.
    world.workload.scaler = Scaler::Other;
    world.live(1, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    // Metrics are old.
    world.workload.scaler = Scaler::Git;
    world.live(1, 4.0);
    world.minute += 4;
    assert_eq!(world.said(), None);
    // Nothing is known of the days before.
    let mut new = World {
        monitor: Monitor::default(),
        ..World::known()
    };
    new.live(60, 4.0);
    assert_eq!(new.said(), None);
}

#[test]
fn a_surge_is_over_when_as_many_pods_as_before_carry_the_load() {
    let mut world = World::known();
    world.live(5, 4.0);
    (world.workload.replicas, world.workload.raised_from) = (8, Some(2));
    world.live(5, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    world.live(5, 1.0);
    assert_eq!(world.said(), Some(vec![(SignalClass::SurgeOver, 2)]));
}

#[test]
fn the_idle_cpu_of_added_pods_does_not_keep_them_but_heavier_requests_do() {
    // A pod's peak is half a core.
    let after_surge = |(idle, per_request): (f64, f64), per_request_after: f64| {
        let mut world = World::known();
        (world.workload.replicas, world.workload.raised_from) = (8, Some(2));
        for (requests, per_request) in [(400.0, per_request), (90.0, per_request_after)] {
            let cpu = 8.0 * idle + requests * per_request;
            for _ in 0..5 {
                world.next(&[(Metric::Requests, requests), (Metric::Cpu, cpu)]);
            }
        }
        world.said()
    };
    assert_eq!(
        after_surge((0.2, 0.006), 0.006),
        Some(vec![(SignalClass::SurgeOver, 2)])
    );
    assert_eq!(after_surge((0.3, 0.001), 0.001), Some(vec![]));
    assert_eq!(after_surge((0.0, 0.03), 0.03), Some(vec![]));
    assert_eq!(after_surge((0.0, 0.01), 0.04), Some(vec![]));
}

#[test]
fn an_autoscaler_is_left_alone_until_it_is_at_its_maximum() {
    let autoscaler = |is_at_maximum| Scaler::Autoscaler {
        key: ObjectKey {
            group: "autoscaling".to_owned(),
            kind: "HorizontalPodAutoscaler".to_owned(),
            ..web()
        },
        is_at_maximum,
    };
    let mut world = World::known();
    world.workload.scaler = autoscaler(false);
    world.live(DAY / 2, 1.0);
    world.live(5, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    let maximum_since = Timestamp((world.minute + 1) * MINUTE_MS);
    world.workload.scaler = autoscaler(true);
    world.live(5, 4.0);
    let now = Timestamp(world.minute * MINUTE_MS);
    let (_, signals) = world.monitor.signals(&web(), now, PATIENCE).unwrap();
    insta::assert_snapshot!(signals[0].evidence, @"400 requests a second, 200 for each of 2 pods (HorizontalPodAutoscaler web is at its maximum); before this, a pod's peak was 50 a second in the last 3 days");
    assert_eq!(
        (signals[0].class, signals[0].since, signals[0].replicas),
        (SignalClass::AtMaximum, maximum_since, 8)
    );
    // A higher maximum is all that it needed; the load's end gives the old one back.
    (world.workload.replicas, world.workload.raised_from) = (8, Some(2));
    world.workload.scaler = autoscaler(false);
    world.live(5, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    world.live(5, 1.0);
    assert_eq!(world.said(), Some(vec![(SignalClass::SurgeOver, 2)]));
    // At its maximum under a usual load it has another reason to want more.
    let mut world = World::known();
    world.workload.scaler = autoscaler(true);
    world.live(DAY / 2, 1.0);
    assert_eq!(world.said(), Some(vec![]));
}

#[test]
fn what_pods_get_while_an_autoscaler_brings_more_does_not_become_usual() {
    let autoscaler = |is_at_maximum| Scaler::Autoscaler {
        key: web(),
        is_at_maximum,
    };
    let mut world = World::known();
    for _ in 0..2 {
        world.workload.scaler = autoscaler(false);
        world.live(DAY / 2, 1.0);
        world.live(30, 4.0);
        assert_eq!(world.said(), Some(vec![]));
        world.live(DAY / 2 - 30, 1.0);
    }
    world.live(DAY / 2, 1.0);
    world.workload.scaler = autoscaler(true);
    world.live(5, 4.0);
    assert_eq!(world.said(), Some(vec![(SignalClass::AtMaximum, 8)]));
}

#[test]
fn a_workload_whose_pods_have_cut_names_is_found() {
    let mut world = World::known();
    let name = "a".repeat(50);
    let key = ObjectKey {
        name: name.clone(),
        ..web()
    };
    let workloads = BTreeMap::from([(key.clone(), two_pods())]);
    let series = |controller: &str| Series {
        namespace: "shop".to_owned(),
        controller: controller.to_owned(),
        metric: Metric::Requests,
        values: vec![(Timestamp(MINUTE_MS), 1.0)],
    };
    for (controller, is_known) in [(name.as_str(), true), ("web", false)] {
        world.monitor = Monitor::default();
        world
            .monitor
            .take(&[series(controller)], Moment::Now, PATIENCE, &workloads);
        assert_eq!(world.monitor.knows(&key), is_known);
    }
}

#[test]
fn a_new_version_is_a_rollout_and_what_is_usual_is_told_with_each_metric() {
    let mut world = World::known();
    world.live(10, 1.0);
    world.controller = "web-7c6b8";
    world.live(1, 1.0);
    let reading = world.monitor.reading(&web()).unwrap();
    let metrics: Vec<Metric> = reading.metrics.iter().map(|it| it.0).collect();
    assert_eq!(metrics, [Metric::Requests, Metric::Cpu]);
    let (_, value, band) = &reading.metrics[0];
    let band = band.as_ref().unwrap();
    assert!(band.low <= *value && *value <= band.high, "{reading:?}");
}

#[test]
fn a_surge_is_no_usual_load_though_it_began_before_anybody_looked() {
    let mut world = World::known();
    let since = world.minute + 5;
    for _ in 0..DAY / 10 {
        world.minute += 5;
        let requests = 4.0 * usual(world.minute);
        world.measure(Moment::Past, requests, requests / 100.0);
    }
    assert_eq!(world.said(), None);
    world.live(1, 3.0);
    let now = Timestamp(world.minute * MINUTE_MS);
    let (_, signals) = world.monitor.signals(&web(), now, PATIENCE).unwrap();
    assert_eq!(signals[0].since, Timestamp(since * MINUTE_MS));
    // What it needed at noon is history as well.
    let requests = 3.0 * usual(world.minute);
    assert_eq!(signals[0].replicas, (requests / 50.0 / 1.05).ceil() as u32);
}

#[test]
fn history_is_learned_whatever_goes_on_today() {
    let mut new = World {
        monitor: Monitor::default(),
        ..World::known()
    };
    new.workload.learning = Learning::Frozen;
    for _ in 0..3 * DAY / 5 {
        new.minute += 5;
        new.measure(Moment::Past, usual(new.minute), usual(new.minute) / 100.0);
    }
    new.live(5, 1.0);
    assert_eq!(new.said(), Some(vec![]));
}

#[test]
fn nothing_lasts_while_nobody_looks() {
    let mut world = World::known();
    world.live(5, 4.0);
    assert!(
        !world
            .monitor
            .has_lost(&web(), Timestamp(world.minute * MINUTE_MS), PATIENCE)
    );
    world.minute += 30;
    let now = Timestamp(world.minute * MINUTE_MS);
    assert!(world.monitor.has_lost(&web(), now, PATIENCE));
    world.live(1, 4.0);
    let now = Timestamp(world.minute * MINUTE_MS);
    let (_, signals) = world.monitor.signals(&web(), now, PATIENCE).unwrap();
    assert_eq!(signals[0].since, now);
    // A clock that was set back makes nothing new.
    let earlier = Timestamp(now.0 - 3_600_000);
    assert_eq!(world.monitor.signals(&web(), earlier, PATIENCE), None);
}

#[test]
fn pods_of_a_replica_set_that_no_deployment_made_are_nobodys() {
    let mut world = World::known();
    world.live(1, 1.0);
    world.controller = "web-blue";
    world.live(1, 4.0);
    assert_eq!(world.said(), Some(vec![]));
}

#[test]
fn a_surge_is_not_over_while_its_requests_cost_more_than_before() {
    let mut world = World::known();
    (world.workload.replicas, world.workload.raised_from) = (8, Some(2));
    world.minute += 1;
    world.measure(Moment::Now, 80.0, 8.0);
    assert_eq!(world.said(), Some(vec![]));
}

/// A workload of a new cluster after some minutes, its pods with as much load as in the cluster that is known.
fn begun(minutes: i64) -> World {
    let mut world = World {
        monitor: Monitor::default(),
        ..World::known()
    };
    world.live(minutes, 1.0);
    world
}

fn told(world: &World) -> Summary {
    let (_, summary) = world.monitor.summary(&web()).unwrap();
    let entries = summary.entries();
    let entries = entries.iter().map(|(name, it)| (*name, it.as_slice()));
    let (read, problems) = Summary::read(entries);
    assert_eq!((&read, problems), (&summary, vec![]));
    read
}

#[test]
fn a_surge_is_told_within_the_first_hour_with_what_another_cluster_knows() {
    let mut known = World::known();
    known.live(1, 1.0);
    let peers = [told(&known)];
    let mut new = begun(10);
    assert!(!new.monitor.wants_peers(&web()));
    new.live(15, 1.0);
    assert!(new.monitor.wants_peers(&web()));
    assert_eq!(new.said(), None);
    new.monitor.start_from(&web(), &Summary::default(), &peers);
    assert!(!new.monitor.wants_peers(&web()));
    new.live(5, 1.0);
    assert_eq!(new.said(), Some(vec![]));
    let reading = new.monitor.reading(&web()).unwrap();
    assert_eq!(reading.experience, Experience::Peers);
    assert!(reading.metrics[0].2.is_some(), "{reading:?}");
    new.live(5, 4.0);
    assert_eq!(new.said(), Some(vec![(SignalClass::Surge, 5)]));
    let now = Timestamp(new.minute * MINUTE_MS);
    let (_, signals) = new.monitor.signals(&web(), now, PATIENCE).unwrap();
    let before = "before this, a pod's peak was 50 a second in the last 3 days in other clusters";
    assert!(signals[0].evidence.ends_with(before), "{signals:?}");
    // Nobody passes on what he was told.
    let days = told(&new).carried.unwrap().days;
    assert_eq!(days.len(), 1);
}

#[test]
fn what_pods_carry_here_already_is_no_surge_however_little_they_carry_elsewhere() {
    let mut small = World::known();
    small.live(1, 1.0);
    let mut new = World {
        monitor: Monitor::default(),
        ..World::known()
    };
    new.live(25, 3.0);
    new.monitor
        .start_from(&web(), &Summary::default(), &[told(&small)]);
    new.live(30, 3.0);
    assert_eq!(new.said(), Some(vec![]));
    new.live(5, 9.0);
    assert!(matches!(
        new.said().as_deref(),
        Some([(SignalClass::Surge, _)])
    ));
}

#[test]
fn one_evening_is_no_day_and_own_days_replace_what_others_said() {
    let mut new = begun(25);
    // It begins in the evening, and says nothing the next morning.
    new.live(DAY + DAY / 2, 1.0);
    assert_eq!(new.said(), None);
    new.live(DAY, 1.0);
    assert_eq!(new.said(), Some(vec![]));

    let mut strong = World::carrying(10.0);
    strong.live(1, 10.0);
    let begin = || {
        let mut new = begun(25);
        new.monitor
            .start_from(&web(), &Summary::default(), &[told(&strong)]);
        new
    };
    let mut new = begin();
    new.live(5, 4.0);
    assert_eq!(new.said(), Some(vec![]));
    let mut new = begin();
    new.live(8 * DAY, 1.0);
    new.live(5, 4.0);
    assert_eq!(new.said(), Some(vec![(SignalClass::Surge, 5)]));
    let reading = new.monitor.reading(&web()).unwrap();
    assert_eq!(reading.experience, Experience::Own);
}

#[test]
fn who_takes_a_workload_over_goes_on_from_what_its_cluster_told() {
    let mut known = World::known();
    known.live(DAY / 4, 1.0);
    let own = told(&known);
    // The next one finds no history.
    known.monitor = Monitor::default();
    known.live(25, 1.0);
    known.monitor.start_from(&web(), &own, &[]);
    assert!(!known.monitor.wants_peers(&web()));
    known.live(5, 1.0);
    assert_eq!(known.said(), Some(vec![]));
    let reading = known.monitor.reading(&web()).unwrap();
    assert_eq!(reading.experience, Experience::Own);
    let days = |it: &Summary| it.carried.clone().unwrap().days.len();
    assert_eq!(days(&told(&known)), days(&own));
}

#[test]
fn pods_at_their_cpu_limit_are_too_few_though_they_cannot_show_by_how_much() {
    let values = |requests, throttling| {
        [
            (Metric::Requests, requests),
            (Metric::Cpu, 1.1),
            (Metric::Throttling, throttling),
        ]
    };
    let mut world = World::of_days(8, 1.0);
    world.next(&values(130.0, 0.0));
    assert_eq!(world.said(), Some(vec![]));
    world.next(&values(130.0, 0.4));
    assert_eq!(world.said(), Some(vec![(SignalClass::Surge, 4)]));
    let now = Timestamp(world.minute * MINUTE_MS);
    let (_, signals) = world.monitor.signals(&web(), now, PATIENCE).unwrap();
    insta::assert_snapshot!(signals[0].evidence, @"130 requests a second, 65 for each of 2 pods; before this, a pod's peak was 50 a second in the last 8 days; their CPU is throttled 40% of the time");
    let since = signals[0].since;
    world.next(&values(130.0, 0.2));
    let (_, signals) = world
        .monitor
        .signals(&web(), since.plus(Seconds(60)), PATIENCE)
        .unwrap();
    assert_eq!(signals[0].since, since);
    // Under a usual load the limit is too low, not the number of pods.
    world.next(&values(80.0, 0.8));
    assert_eq!(world.said(), Some(vec![]));
    // Of three days nobody knows whether this comes each week.
    let mut world = World::known();
    world.next(&values(130.0, 0.8));
    assert_eq!(world.said(), Some(vec![]));
    world.next(&values(250.0, 0.8));
    assert_eq!(world.said(), Some(vec![(SignalClass::Surge, 5)]));
}

#[test]
fn a_surge_that_rises_and_falls_slowly_is_told_each_day() {
    let mut world = World::known();
    for day in 0..5 {
        for step in 0..120 {
            world.live(1, 1.0 + f64::from(step) / 40.0);
        }
        assert!(!world.said().unwrap().is_empty(), "{day}");
        for step in 0..120 {
            world.live(1, 4.0 - f64::from(step) / 40.0);
        }
        world.live(DAY - 240, 1.0);
        assert_eq!(world.said(), Some(vec![]));
    }
}

#[test]
fn a_surge_that_a_person_answered_is_told_again_once_the_pods_are_gone() {
    let mut world = World::known();
    world.live(5, 4.0);
    world.workload.replicas = 16;
    world.live(DAY / 4, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    world.workload.replicas = 2;
    world.live(DAY / 2, 1.0);
    assert_eq!(world.said(), Some(vec![]));
    world.live(5, 4.0);
    assert!(!world.said().unwrap().is_empty());
}

#[test]
fn who_runs_fewer_pods_under_the_same_load_is_not_overruled() {
    let mut world = World::known();
    world.workload.replicas = 8;
    world.live(3 * DAY, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    // They are larger ones.
    world.workload.replicas = 2;
    for _ in 0..3 {
        world.live(DAY, 4.0);
        assert_eq!(world.said(), Some(vec![]));
    }
    world.live(5, 16.0);
    assert_eq!(world.said(), Some(vec![(SignalClass::Surge, 5)]));
}

#[test]
fn a_load_that_stays_becomes_usual() {
    let mut world = World::known();
    world.live(DAY, 4.0);
    assert!(!world.said().unwrap().is_empty());
    world.live(2 * DAY, 4.0);
    assert_eq!(world.said(), Some(vec![]));
    // And is no news to who reads of it in the history.
    let mut world = World::known();
    for _ in 0..3 * DAY / 5 {
        world.minute += 5;
        let requests = 4.0 * usual(world.minute);
        world.measure(Moment::Past, requests, requests / 100.0);
    }
    world.live(5, 4.0);
    assert_eq!(world.said(), Some(vec![]));
}

#[test]
fn no_surge_is_told_of_idle_pods_or_where_most_requests_fail() {
    let mut world = World::carrying(0.02);
    world.live(DAY / 2, 0.02);
    world.live(5, 0.08);
    assert_eq!(world.said(), Some(vec![]));
    for (errors, expected) in [(260.0, 0), (40.0, 1)] {
        let mut world = World::known();
        world.next(&[
            (Metric::Requests, 400.0),
            (Metric::Errors, errors),
            (Metric::Cpu, 4.0),
        ]);
        assert_eq!(world.said().unwrap().len(), expected, "{errors}");
    }
    // Pods that drown in a surge need help all the more.
    let mut world = World::known();
    world.live(5, 4.0);
    world.next(&[
        (Metric::Requests, 600.0),
        (Metric::Errors, 400.0),
        (Metric::Cpu, 6.0),
    ]);
    assert!(!world.said().unwrap().is_empty());
}
