//! Pods that are there before the load: a workload whose waves are larger than what a person counted on.

use super::*;

const HOUR: i64 = 60;

/// Two pods, and an autoscaler or none; six are needed at noon, fewer than two at night.
struct Waves(World);

impl Waves {
    /// For ten days regraft was not asked to look ahead, and somebody gave it pods by hand as the load came.
    fn known(scaler: Scaler) -> Self {
        let mut world = World {
            monitor: Monitor::default(),
            workload: Workload {
                scaler,
                floor: Some(floor(2, None)),
                ..two_pods()
            },
            minute: 4 * DAY,
            controller: "web-5d4f9",
        };
        for _ in 0..10 * DAY / 5 {
            world.minute += 5;
            let requests = wave(world.minute);
            world.workload.replicas = (requests / 40.0).ceil().max(2.0) as u32;
            world.measure(Moment::Past, requests, requests / 100.0);
        }
        world.workload.replicas = 2;
        Self(world)
    }

    /// Until that minute of the day, with so many pods.
    fn until(&mut self, minute: i64, pods: u32) {
        let world = &mut self.0;
        loop {
            world.minute += 1;
            let requests = wave(world.minute);
            world.workload.replicas = pods;
            world.measure(Moment::Now, requests, requests / 100.0);
            if world.minute % DAY == minute {
                break;
            }
        }
    }

    fn told(&self) -> Vec<(SignalClass, u32, String)> {
        let now = Timestamp(self.0.minute * MINUTE_MS);
        let (_, signals) = self.0.monitor.signals(&web(), now, PATIENCE).unwrap();
        let told = signals.iter();
        told.map(|it| (it.class, it.replicas, it.evidence.clone()))
            .collect()
    }

    fn raise(&mut self, replicas: u32) {
        self.0.workload.floor = Some(floor(replicas, Some(2)));
        if self.0.workload.scaler == Scaler::Git {
            self.0.workload.raised_from = Some(2);
        }
    }
}

fn floor(replicas: u32, raised_from: Option<u32>) -> Floor {
    Floor {
        ahead: Seconds(1800),
        step: Seconds(300),
        replicas,
        raised_from,
        most: 8,
    }
}

/// 20 requests a second at night, 240 from nine to eight, with an hour of lunch; less noise than in life.
fn wave(minute: i64) -> f64 {
    let time = minute % DAY;
    let up = ((time - 7 * HOUR) as f64 / 120.0).clamp(0.0, 1.0);
    let down = ((22 * HOUR - time) as f64 / 120.0).clamp(0.0, 1.0);
    let lunch = if (12 * HOUR..13 * HOUR).contains(&time) {
        0.5
    } else {
        1.0
    };
    let noise = 1.0 + 0.02 * ((minute * 7919 % 101) as f64 / 50.0 - 1.0);
    (20.0 + 220.0 * up.min(down) * lunch) * noise
}

fn autoscaler() -> Scaler {
    Scaler::Autoscaler {
        key: ObjectKey {
            group: "autoscaling".to_owned(),
            kind: "HorizontalPodAutoscaler".to_owned(),
            ..web()
        },
        is_at_maximum: false,
    }
}

#[test]
fn pods_for_the_whole_wave_are_asked_for_before_it_comes_and_kept_until_it_is_over() {
    let mut waves = Waves::known(Scaler::Git);
    waves.until(6 * HOUR, 2);
    assert_eq!(waves.told(), []);
    // Two pods are enough until 07:30.
    waves.until(7 * HOUR + 20, 2);
    let told = waves.told();
    let [(SignalClass::LoadAhead, replicas @ 6..=7, evidence)] = told.as_slice() else {
        panic!("{told:?}");
    };
    insta::assert_snapshot!(evidence, @"245 requests a second are expected at 14:24 UTC, because the last 5 weekdays had 237 to 245 requests a second at that time; one pod has served at most 40 a second in the last 10 days");
    let replicas = *replicas;
    waves.raise(replicas);
    for hour in [8, 12, 13, 17, 20] {
        waves.until(hour * HOUR + 30, replicas);
        assert_eq!(waves.told(), [], "at {hour}:30");
    }
    waves.until(23 * HOUR, replicas);
    let told = waves.told();
    assert!(
        matches!(told.as_slice(), [(SignalClass::SurgeOver, 2, _)]),
        "{told:?}"
    );
}

#[test]
fn the_minimum_of_an_autoscaler_rises_and_falls_with_the_wave() {
    let mut waves = Waves::known(autoscaler());
    waves.until(6 * HOUR, 2);
    assert_eq!(waves.told(), []);
    waves.until(7 * HOUR + 20, 2);
    let told = waves.told();
    assert!(
        matches!(told.as_slice(), [(SignalClass::LoadAhead, 6..=7, _)]),
        "{told:?}"
    );
    waves.raise(6);
    waves.until(12 * HOUR + 30, 6);
    assert_eq!(waves.told(), []);
    waves.until(23 * HOUR, 6);
    let told = waves.told();
    let [(SignalClass::AheadOver, 2, evidence)] = told.as_slice() else {
        panic!("{told:?}");
    };
    insta::assert_snapshot!(evidence, @"the load is 120 requests a second, and no more than 120 are expected in the next 4h; one pod has served at most 40 a second in the last 10 days");
}

#[test]
fn nothing_is_said_of_load_that_comes_before_it_can_be_told_or_where_nobody_asks() {
    let mut waves = Waves::known(Scaler::Git);
    waves.0.monitor = Monitor::default();
    waves.until(7 * HOUR + 20, 2);
    waves.until(7 * HOUR + 20, 2);
    let now = Timestamp(waves.0.minute * MINUTE_MS);
    let told = waves.0.monitor.no_forecast(&web(), now);
    assert_eq!(told, Some("there are too few days of request metrics"));

    let mut waves = Waves::known(Scaler::Git);
    waves.0.workload.floor = None;
    waves.until(7 * HOUR + 20, 2);
    assert_eq!(waves.told(), []);
    let now = Timestamp(waves.0.minute * MINUTE_MS);
    assert_eq!(
        waves.0.monitor.no_forecast(&web(), now),
        Some("no requests are measured")
    );
}

#[test]
fn the_next_hours_are_drawn_as_they_are_forecast() {
    let mut waves = Waves::known(Scaler::Git);
    waves.until(6 * HOUR, 2);
    let course = waves.0.monitor.course(&web());
    let (_, points) = course
        .iter()
        .find(|(it, _)| *it == Metric::Requests)
        .unwrap();
    let now = points.iter().rposition(|it| it.value.is_some()).unwrap();
    let ahead = &points[now + 1..];
    assert_eq!(ahead.len(), 24);
    for point in ahead {
        let band = point.usual.unwrap();
        let comes = wave(point.at.0 / MINUTE_MS);
        assert!(
            (band.middle - comes).abs() < 0.1 * comes && band.low <= band.high,
            "{comes} at {}: {band:?}",
            point.at
        );
    }
}
