//! Recognises a storm: many workloads that begin to fail together, without a cause of their own. regraft repairs nothing
//! during one (I10).
//!
//! Guarantees: `stormWorkloads` and `stormPercent` are the only thresholds. A workload counts once, however many clusters
//! and applications run it. A failure is as old as its trouble, whichever class it has now.

use crate::explain::{Graph, external_cause_in, outside};
use regraft_model::finding::{Change, FailureClass, TargetStatus, Template};
use regraft_model::{
    ApplicationName, Cause, ClusterName, Finding, Health, Incident, ObjectKey, Policy, StepReason,
    TargetKey, Timestamp, Trouble, restart,
};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// Most workloads that a storm's reason names: it is replicated, and has to fit a page.
const MAX_NAMED: usize = 10;

/// Too many failures without a cause of their own.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Storm {
    /// Why it counts as one, with the figures and the failing workloads.
    pub reason: String,
    /// Clusters with such failures.
    pub clusters: BTreeSet<ClusterName>,
    /// Different workloads with such failures.
    pub failing: u32,
    /// Different workloads of the fleet.
    pub total: u32,
}

/// A finding, and the target that reports it.
type Failure<'a> = (&'a TargetStatus, &'a Finding);

/// Looks for a storm in the whole fleet.
///
/// A failure has a cause of its own if a release of its workload or of a callee explains it, or if it has a cause outside Git
/// that no other workload shares. All others count for `stormWindow` from their beginning.
pub fn storm(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    policy: &Policy,
    now: Timestamp,
) -> Option<Storm> {
    storm_without(statuses, policy, now, |_, _| false)
}

/// The same as [`storm`]: releases never count, so it does not matter which applications share a commit.
#[doc(hidden)]
pub fn storm_beside(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    policy: &Policy,
    now: Timestamp,
    _together: &BTreeSet<&ApplicationName>,
) -> Option<Storm> {
    storm(statuses, policy, now)
}

/// Whether a recent failure is unobserved or not confirmed again yet, as after a restart. The storm may then still last.
#[must_use]
pub fn storm_may_last(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    policy: &Policy,
    now: Timestamp,
) -> bool {
    let is_recent = |trouble: &Trouble| now <= trouble.since.plus(policy.storm_window);
    statuses.values().any(|status| {
        // Unready pods take longest to be confirmed, and their report has `confirmFor` to arrive.
        let confirmed_by = status
            .health_since
            .plus(restart::start_time(policy.confirm_for));
        let reported_by = confirmed_by.plus(policy.confirm_for);
        status.findings.is_empty()
            && status.well_since.is_none()
            && (status.health == Health::Unknown || now <= reported_by)
            && status.troubles.values().any(is_recent)
    })
}

/// When the storm that held an incident ended.
pub(crate) fn storm_ended_at(incident: &Incident) -> Option<Timestamp> {
    let over = incident.step_in_force(StepReason::StormOver, StepReason::StormHold);
    over.map(|step| step.at)
}

/// When a workload began to fail. [`Finding::since`] starts again with each class.
pub(crate) fn failing_since(finding: &Finding) -> Timestamp {
    let trouble = finding.trouble.as_ref();
    trouble.map_or(finding.since, |trouble| trouble.since.min(finding.since))
}

/// Looks for a storm among the failures that the caller cannot explain.
pub(crate) fn storm_without(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    policy: &Policy,
    now: Timestamp,
    is_explained: impl Fn(&TargetStatus, &Finding) -> bool,
) -> Option<Storm> {
    let graph = LazyCell::new(|| Graph::of_findings(statuses));
    let failures = statuses
        .values()
        .flat_map(|status| status.findings.iter().map(move |finding| (status, finding)))
        .filter(|&failure| now.millis_since(began(failure)) <= policy.storm_window.as_millis())
        .filter(|&(status, finding)| !is_explained(status, finding) && !never_ran(finding))
        .filter(|&(_, finding)| {
            let is_release = finding.change == Change::Changed
                && finding.symptom.template == Template::Newest
                && external_cause_in(&graph, finding).is_none();
            !is_release && !graph.is_victim(finding)
        });
    let failures = without_single_causes(failures.collect());
    let workloads: BTreeSet<&ObjectKey> = failures
        .iter()
        .map(|(_, finding)| &finding.symptom.workload)
        .collect();
    let failing = count(workloads.len());
    if failing < policy.storm_workloads {
        return None;
    }
    let total = total_workloads(statuses).max(failing);
    if u64::from(failing) * 100 <= u64::from(total) * u64::from(policy.storm_percent) {
        return None;
    }
    Some(Storm {
        reason: format!(
            "{failing} of {total} workloads (more than {}%) began to fail within {}, and regraft knows no cause: {}",
            policy.storm_percent,
            policy.storm_window,
            named(&workloads)
        ),
        clusters: failures
            .iter()
            .map(|(status, _)| status.key.cluster.clone())
            .collect(),
        failing,
        total,
    })
}

/// Whether the first rollout of a workload has timed out. It has been stuck for minutes, so the failure is not new.
fn never_ran(finding: &Finding) -> bool {
    finding.change == Change::Unknown
        && finding.symptom.class == FailureClass::ProgressDeadlineExceeded
}

/// When the workload of a failure began to fail in its cluster, in any way.
fn began((status, finding): Failure<'_>) -> Timestamp {
    let findings = status.findings.iter();
    let same = findings.filter(|other| other.symptom.workload == finding.symptom.workload);
    same.map(failing_since).fold(finding.since, Timestamp::min)
}

/// Drops the failures whose cause outside Git hits no other workload, such as its own certificate.
fn without_single_causes(mut failures: Vec<Failure<'_>>) -> Vec<Failure<'_>> {
    fn cause(finding: &Finding) -> Option<(Cause, &str)> {
        outside(finding).map(|clue| (clue.cause, clue.subject.as_str()))
    }
    let mut victims: BTreeMap<_, BTreeSet<&ObjectKey>> = BTreeMap::new();
    for &(_, finding) in &failures {
        let hit = victims.entry(cause(finding)).or_default();
        hit.insert(&finding.symptom.workload);
    }
    failures.retain(|&(_, finding)| {
        let cause = cause(finding);
        cause.is_none() || victims.get(&cause).is_some_and(|hit| hit.len() > 1)
    });
    failures
}

/// The number of different workloads. A status names only the verified ones, so any other counts once for each application.
fn total_workloads(statuses: &BTreeMap<TargetKey, TargetStatus>) -> u32 {
    let mut applications: BTreeMap<&ApplicationName, (u32, BTreeSet<&str>)> = BTreeMap::new();
    for status in statuses.values() {
        let (most, verified) = applications.entry(&status.key.application).or_default();
        *most = status.workloads.max(*most);
        let keys = status.verified_inputs.keys().map(String::as_str);
        // Services have verified inputs too.
        verified.extend(keys.filter(|key| !key.starts_with("Service ")));
    }
    let mut seen = BTreeSet::new();
    let mut total = 0u32;
    for (most, verified) in applications.into_values() {
        let repeated = verified.into_iter().filter(|key| !seen.insert(*key));
        total = total.saturating_add(most.saturating_sub(count(repeated.count())));
    }
    total
}

fn named(workloads: &BTreeSet<&ObjectKey>) -> String {
    let first = workloads.iter().take(MAX_NAMED);
    let names: Vec<String> = first
        .map(|workload| format!("{}/{}", workload.namespace, workload.name))
        .collect();
    match workloads.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

pub(crate) fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
