//! Health checks that people wrote in Git.

use crate::world::{CONFIGURATION, World, target};
use regraft_model::health::Health;

const HEALTH_CHECK: &str = "
---
apiVersion: regraft.dev/v1alpha1
kind: HealthCheck
metadata: {name: settings}
spec: {apiVersion: v1, kind: ConfigMap, failed: data.a == '1', current: 'true'}
";

#[test]
fn health_checks_judge_at_once_and_are_recorded_once_every_member_can_read_them() {
    let mut world = World::new();
    world.configuration = format!("{CONFIGURATION}{HEALTH_CHECK}");
    world.start();
    world.apply_succeeds();
    world.wait(1);
    let status = &world.view().statuses[&target()];
    assert_eq!(status.health, Health::Degraded, "{}", status.health_message);
    let recorded = |world: &World| {
        let configurations = &world.view().configurations;
        let fleets = configurations.values().map(|it| &it.fleet);
        fleets.map(|fleet| fleet.health_checks.len()).sum::<usize>()
    };
    assert_eq!(recorded(&world), 0, "a member of before would forget them");
    world.raise_format();
    world.wait(1);
    assert_eq!(recorded(&world), 1);
}
