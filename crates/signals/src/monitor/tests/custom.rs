//! Metrics of a person's own.

use super::*;
use regraft_model::config::{Hurts, OwnQuery};

fn queue() -> Vec<OwnQuery> {
    vec![OwnQuery {
        name: "queue".to_owned(),
        query: "queue_length".to_owned(),
        hurts: Hurts::High,
    }]
}

/// What is said of a queue that had 40 to 49 entries for some hours in the fuller of two versions, and has so many for two
/// minutes now.
fn said(now: f64) -> OwnReading {
    let mut world = World::known();
    let workloads = [(web(), two_pods())].into();
    for minute in 0..402 {
        let fuller = match minute {
            ..400 => 40.0 + (minute * 7 % 10) as f64,
            _ => now,
        };
        let series = |controller: &str, value: f64| Series {
            namespace: "shop".to_owned(),
            controller: controller.to_owned(),
            metric: "queue".to_owned(),
            values: vec![(Timestamp((world.minute + minute) * MINUTE_MS), value)],
        };
        let series = [series("web-5d4f9", fuller), series("web-7c6b8", 0.0)];
        world.monitor.take_own(&queue(), &series, &workloads);
    }
    let last = Timestamp((world.minute + 401) * MINUTE_MS);
    assert!(
        world
            .monitor
            .own(&web(), last.plus(Seconds(3600)), PATIENCE)
            .is_empty()
    );
    let [reading] = &world.monitor.own(&web(), last, PATIENCE)[..] else {
        panic!("one metric is measured");
    };
    reading.clone()
}

#[test]
fn a_metric_of_a_persons_own_is_strange_only_where_it_hurts() {
    assert!(!said(45.0).hurts);
    let full = said(400.0);
    assert!(full.hurts && full.usual.unwrap().high < 100.0, "{full:?}");
    let empty = said(0.0);
    assert!(!empty.hurts && empty.value == 0.0, "{empty:?}");
}
