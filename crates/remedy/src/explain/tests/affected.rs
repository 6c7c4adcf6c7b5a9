//! The services whose requests fail with a workload.

use super::{Fleet, ONSET};
use crate::explain::affected_by;
use regraft_model::impact::ImpactKind;
use regraft_model::workload::DEPLOYMENT;

fn affected(fleet: &Fleet, name: &str) -> Vec<String> {
    let workload = DEPLOYMENT.key("shop", name);
    let found = affected_by(&fleet.0, &"eu".into(), &[&workload]);
    found
        .into_iter()
        .map(|failing| failing.workload.name)
        .collect()
}

#[test]
fn a_service_that_only_logs_errors_affects_its_failing_callers_and_no_other_service() {
    let fleet = Fleet::default()
        .with("eu", "front>api blog")
        .hit("eu", "api", ImpactKind::ErrorLines, ONSET)
        .failing("eu", "front blog");
    assert_eq!(affected(&fleet, "api"), ["front"]);
    assert_eq!(affected(&fleet, "blog"), ["blog"]);
}

#[test]
fn a_caller_is_not_credited_with_the_errors_of_its_callee() {
    let fleet = Fleet::default()
        .with("eu", "front>api")
        .failing("eu", "front api");
    assert_eq!(affected(&fleet, "front"), ["front"]);
    assert_eq!(affected(&fleet, "api"), ["api", "front"]);
}
