//! Disks and the network.

use super::*;

impl World {
    /// So many minutes of the usual load, with this pressure on the disk.
    fn press(&mut self, minutes: i64, pressure: f64) {
        for _ in 0..minutes {
            let requests = usual(self.minute);
            self.next(&[
                (Metric::Requests, requests),
                (Metric::Cpu, requests / 100.0),
                (Metric::DiskPressure, pressure),
            ]);
        }
    }

    fn troubled(&self) -> Vec<Metric> {
        let anomalies =
            self.monitor
                .io_anomalies(&web(), Timestamp(self.minute * MINUTE_MS), PATIENCE);
        anomalies
            .into_iter()
            .map(|anomaly| anomaly.metric)
            .collect()
    }
}

fn with_a_calm_disk() -> World {
    let mut world = World::known();
    world.press(DAY, 0.01);
    world
}

#[test]
fn a_slow_disk_is_an_anomaly_from_a_harmful_size_and_no_alarm() {
    let mut world = with_a_calm_disk();
    world.press(1, 0.08);
    assert_eq!(world.troubled(), []);
    world.press(10, 0.6);
    assert_eq!(world.troubled(), [Metric::DiskPressure]);
    assert_eq!(world.monitor.alarms().count(), 0);
    let plots = world.monitor.course(&web());
    assert!(
        plots
            .iter()
            .any(|(metric, points)| *metric == Metric::DiskPressure && !points.is_empty())
    );
    world.minute += 10;
    assert_eq!(world.troubled(), []);
}

#[test]
fn a_restarted_member_and_a_new_cluster_know_the_usual_pressure() {
    let mut known = with_a_calm_disk();
    let mut new = begun(0);
    new.press(25, 0.01);
    new.monitor
        .start_from(&web(), &Summary::default(), &[told(&known)]);
    known.monitor = Monitor::from_bytes(&known.monitor.to_bytes()).unwrap();
    let mut alone = begun(0);
    alone.press(25, 0.01);
    for (world, expected) in [(&mut known, 1), (&mut new, 1), (&mut alone, 0)] {
        world.press(1, 0.6);
        assert_eq!(world.troubled().len(), expected);
    }
}
