//! Finds an unverified release that worked until a bad one replaced it. A return to the verified revision would undo both.

use super::attempted_fix::do_earlier_pods_fail;
use regraft_model::Finding;
use regraft_model::finding::{AppliedInputs, TargetStatus};
use regraft_model::impact::{Impact, InEffect, ObjectChange};

/// The revision to go back to for a finding, if it is not the verified one.
#[must_use]
pub fn last_working(status: Option<&TargetStatus>, finding: &Finding) -> Option<AppliedInputs> {
    if let Some(previous) = status.and_then(|status| status.deployer.as_ref()?.previous.as_ref()) {
        return Some(AppliedInputs {
            revision: previous.revision.clone(),
            tree: Default::default(),
            at: Default::default(),
        });
    }
    let workload = finding.symptom.workload.to_string();
    if let Some(untried) = status.and_then(|status| status.untried.get(&workload)) {
        // The verified revision, and any release since, may have inputs that never ran.
        return Some(untried.last_good.as_ref()?.verified.clone());
    }
    match &finding.outage {
        Some(blame) => blame.restores.clone(),
        None if finding.symptom.class.is_measured() => None,
        None => before_failing_pods(status?, finding),
    }
}

/// Counts have to show that the earlier releases served well, and that the impact began with this change.
pub(super) fn before_impact(
    status: &TargetStatus,
    change: &ObjectChange,
    onset: &Impact,
) -> Option<AppliedInputs> {
    let release = before(status, change, |earlier, effect| {
        Some(effect.until) < onset.not_before && !earlier.coincides_with(onset)
    });
    let is_at_onset = change.coincides_with(onset) || change.is_just_before(onset);
    release.filter(|_| onset.has_dated_errors() && is_at_onset)
}

/// The earlier releases must have been ready for longer than the newest one took to fail. Otherwise they may have the
/// same fault, and only lacked the time to show it.
fn before_failing_pods(status: &TargetStatus, finding: &Finding) -> Option<AppliedInputs> {
    let (workload, trouble) = (&finding.symptom.workload, finding.trouble.as_ref()?);
    let changes = status.traffic.unverified();
    let change = changes
        .filter(|change| change.object == *workload && change.at <= trouble.since)
        .last()?;
    let lasted_ms = trouble
        .since
        .millis_since(change.in_effect.map_or(change.at, |effect| effect.from));
    let impact = status
        .traffic
        .service(workload)
        .and_then(|service| service.impact.as_ref());
    let is_only_newest = !do_earlier_pods_fail(Some(status), finding)
        && impact.is_none_or(|impact| change.precedes(impact));
    let release = before(status, change, |_, effect| {
        change.at.millis_since(effect.until) > lasted_ms.max(0)
    });
    release.filter(|_| is_only_newest)
}

/// The release before a change, if all since the verified one have worked. The timeline knows no trees, so it has none.
fn before(
    status: &TargetStatus,
    change: &ObjectChange,
    has_worked: impl Fn(&ObjectChange, InEffect) -> bool,
) -> Option<AppliedInputs> {
    let earlier = || {
        status
            .traffic
            .unverified()
            .filter(|other| other.at < change.at)
    };
    let newest = earlier().max_by_key(|other| other.at)?;
    let have_worked = earlier().all(|other| {
        !other.cuts_off
            && other.revision != change.revision
            && other
                .in_effect
                .is_some_and(|effect| has_worked(other, effect))
    });
    have_worked.then(|| AppliedInputs {
        revision: change.previous.as_ref().unwrap_or(&newest.revision).clone(),
        tree: Default::default(),
        at: newest.at,
    })
}
