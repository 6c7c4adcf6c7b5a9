//! What synthetic checks add to a status: the impact of failing ones, and a wait for passing ones.
//!
//! Guarantees: a passing check is never evidence of traffic, and neither are the requests that it causes.

use super::changes::ready_since;
use super::figures::figures;
use crate::metrics::workloads;
use crate::{Feature, Target};
use regraft_detect::checks::{CheckTimes, CheckVerdict};
use regraft_detect::{is_live, is_ready};
use regraft_model::finding::TargetStatus;
use regraft_model::history::Release;
use regraft_model::impact::{Impact, ImpactKind, MOUNT_DELAY, ServiceStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::sight::EvidenceSource;
use regraft_model::{Incident, ObjectKey, Timestamp};
use regraft_remedy::Graph;
use std::collections::BTreeSet;

/// The requests that one known run may cause: a check follows a redirect, and a second Prometheus runs it too.
const REQUESTS_A_RUN: u64 = 4;

pub(super) fn observe(target: Target<'_>, service: &mut ServiceStatus) {
    let (Some(measured), Some(application)) = (target.measured, target.application()) else {
        return;
    };
    let key = &service.workload;
    let is_load_tested = target
        .observed
        .is_some_and(|observed| observed.load_test(target.now, key).is_some());
    if is_load_tested || !target.state.supports(Feature::Checks) {
        return;
    }
    let times = CheckTimes {
        now: target.now,
        patience: target.patience(),
        confirm_for: application.policy.confirm_for,
    };
    let verdict = measured
        .checks
        .judge(&key.qualified_name(), times, || serves_since(target, key));
    match verdict {
        CheckVerdict::Failing(impact) => service.add_impact(*impact),
        CheckVerdict::Passing => {
            service.watched.insert(ImpactKind::FailedChecks);
        }
        CheckVerdict::NeverPassed(first_at) => {
            if let Some(impact) = unresolved_before(target, &service.workload, first_at) {
                service.add_impact(impact);
            }
        }
        CheckVerdict::Unknown => {}
    }
}

/// Since when a workload has had one of its ready pods.
fn serves_since(target: Target<'_>, key: &ObjectKey) -> Option<Timestamp> {
    let observed = target.observed?;
    let pods = observed.view_of(observed.live.get(key)?).pods;
    let ready = pods.into_iter().filter(|pod| is_live(pod) && is_ready(pod));
    ready.filter_map(ready_since).min()
}

/// A member that starts reads only the recent runs. An incident remembers that the checks passed before those.
fn unresolved_before(target: Target<'_>, key: &ObjectKey, first_at: Timestamp) -> Option<Impact> {
    let unresolved = target.state.incidents.values().filter(|incident| {
        let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
        !matches!(
            outcome,
            Some(OutcomeKind::Verified | OutcomeKind::Recovered)
        )
    });
    let blames = unresolved
        .flat_map(Incident::outages)
        .filter(|(cluster, blame)| **cluster == target.key.cluster && blame.origin == *key);
    blames
        .map(|(_, blame)| &blame.impact)
        .filter(|impact| impact.kind == ImpactKind::FailedChecks && impact.since <= first_at)
        .max_by_key(|impact| impact.since)
        .cloned()
}

/// Whether a check has yet to pass on a revision that has been healthy since a time. It may run less often than `verifyFor`.
pub(super) fn await_pass(
    target: Target<'_>,
    status: &TargetStatus,
    healthy_since: Timestamp,
) -> bool {
    let (Some(measured), Some(rendered)) = (target.measured, target.rendered()) else {
        return false;
    };
    let has_new_settings = status
        .traffic
        .unverified()
        .any(|change| change.object.holds_settings());
    let after = if has_new_settings {
        healthy_since.plus(MOUNT_DELAY)
    } else {
        healthy_since
    };
    let record = status.sight_record.as_ref();
    let are_retired = record.is_some_and(|record| record.retired.contains(&EvidenceSource::Checks));
    target.state.supports(Feature::Checks)
        && !are_retired
        && workloads(rendered).any(|key| {
            measured
                .checks
                .await_pass(&key.qualified_name(), after, target.now)
        })
}

/// Whether checks may have caused so many of the requests behind a release that fewer than `needed` others are left.
pub(super) fn explain_traffic(target: Target<'_>, release: &Release, needed: u64) -> bool {
    let (Some(measured), Some(rendered)) = (target.measured, target.rendered()) else {
        return false;
    };
    let checked = Vec::from_iter(measured.checks.runs_after(release.at, target.now));
    if checked.is_empty() {
        return false;
    }
    let graph = Graph::of(target.state.statuses_in(&target.key.cluster));
    let checked = Vec::from_iter(
        checked
            .into_iter()
            .map(|(name, runs)| (downstream(&graph, name), runs)),
    );
    let caused = |name: &String| {
        let reaching = checked.iter().filter(|(reached, _)| reached.contains(name));
        REQUESTS_A_RUN * reaching.map(|(_, runs)| *runs).sum::<u64>()
    };
    let own = release.figures.iter().filter_map(|comparison| {
        Some(
            comparison
                .after
                .requests?
                .saturating_sub(caused(&comparison.workload)),
        )
    });
    if let Some(others) = own.reduce(u64::saturating_add) {
        return others < needed;
    }
    // Without counts of its own, a release is judged by the requests of its measured callers.
    let released = BTreeSet::from_iter(workloads(rendered).map(ObjectKey::qualified_name));
    let statuses = target.state.statuses_in(&target.key.cluster);
    let mut callers = statuses
        .flat_map(|status| &status.traffic.services)
        .filter(|service| {
            service.watched.contains(&ImpactKind::Errors)
                && !downstream(&graph, &service.workload.qualified_name()).is_disjoint(&released)
        });
    released.iter().any(|name| caused(name) > 0)
        && callers.all(|caller| {
            let caused = caused(&caller.workload.qualified_name());
            let requests = figures(target, &caller.workload, release.at).requests;
            caused > 0 && requests.is_some_and(|requests| requests < caused + needed)
        })
}

/// A workload, and all that it calls directly or through others.
fn downstream(graph: &Graph<'_>, workload: &str) -> BTreeSet<String> {
    let mut reached = BTreeSet::new();
    let mut open = vec![workload.to_owned()];
    while let Some(name) = open.pop() {
        if !reached.contains(&name) {
            open.extend(graph.callees(&name));
            reached.insert(name);
        }
    }
    reached
}
