//! The hosts outside the cluster that a failing service cannot reach. They are failing calls, like those to a Service.
//!
//! Guarantees: a host counts only if its errors began after the service's release had worked. A host that fails from the start
//! may be one that the commit has introduced or misspelt.

use super::error_lines::errors_since;
use crate::Target;
use regraft_detect::logs::{START_UP, failing_hosts};
use regraft_detect::{Census, WorkloadView};
use regraft_model::impact::{ObjectChange, ServiceStatus};
use regraft_model::{Object, Timestamp};

/// Most hosts of one service. They are replicated, and a program may call any host that its users name.
const MAX_HOSTS: usize = 4;

pub(super) fn observe(
    target: Target<'_>,
    view: &WorkloadView<'_>,
    census: &Census,
    service: &mut ServiceStatus,
) {
    let (Some(impact), Some(rendered), Some(reported)) =
        (&service.impact, target.rendered(), target.reported())
    else {
        return;
    };
    let (workload, onset) = (&service.workload, impact.since);
    let is_public = |object: &&Object| {
        (object.kind() == "ConfigMap" || object.key() == *workload) && !object.is_confidential()
    };
    let public: Vec<&Object> = rendered.objects.iter().filter(is_public).collect();
    let since = errors_since(target, onset);
    let mut hosts = failing_hosts(view, census, &public, since, target.now);
    let known = reported.traffic.service(workload);
    hosts.retain(|host, first_line| {
        let began = onset.min(*first_line);
        let mut changes = reported.traffic.unverified();
        // A commit that follows the failure, such as an attempted fix, has not brought the host.
        known.is_some_and(|known| known.failing_calls.contains(host))
            || changes.all(|change| change.object != *workload || has_worked_by(change, began))
    });
    // They stay out of `calls`, which keeps a callee after its failure has ended.
    service
        .failing_calls
        .extend(hosts.into_keys().take(MAX_HOSTS));
}

fn has_worked_by(change: &ObjectChange, at: Timestamp) -> bool {
    change
        .in_effect
        .is_some_and(|effect| effect.until.plus(START_UP) < at)
}
