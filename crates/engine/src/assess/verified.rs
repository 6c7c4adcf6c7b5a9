//! Verifies the applied revision, which makes it the target of rollbacks.

use super::regression::measured_for;
use super::unsettled::left_unverified;
use crate::{Feature, Target};
use regraft_model::Timestamp;
use regraft_model::finding::{AppliedInputs, EarlierInputs, SyncState, TargetStatus};
use std::collections::BTreeMap;

/// Marks the applied inputs as verified once they were healthy for the policy's window without a break. Returns when to requeue
/// while the window still runs.
pub(super) fn verify_revision(target: Target<'_>, status: &mut TargetStatus) -> Option<Timestamp> {
    let unsettled = &status.unsettled;
    let failing = status.findings.iter();
    let failing = failing.map(|finding| finding.symptom.workload.to_string());
    // Metrics may show a regression that Kubernetes does not see.
    let mut failing = failing.chain(status.troubles.keys().cloned());
    let is_steady = status.sync.state == SyncState::Synced
        && failing.all(|workload| unsettled.workloads.contains(&workload));
    let well = status.is_well_since().or(unsettled.others_well_since);
    let well = well.filter(|_| is_steady);
    let (Some(well_since), Some(applied)) = (well, status.applied.clone()) else {
        return None;
    };
    // Files that are applied again, as after a revert, are verified again: the failure may have had another cause.
    let has_newly_settled = !unsettled.unverified.is_subset(&unsettled.workloads);
    if status.verified.as_ref() == Some(&applied) && !has_newly_settled {
        return None;
    }
    let application = target.application()?;
    let rendered = target.rendered()?;
    if rendered.tree != applied.tree {
        return None;
    }
    let verify_for = application.policy.verify_for;
    let measured_for = measured_for(target, status, rendered, &application.policy);
    let until = well_since
        .max(applied.at)
        .plus(verify_for.max(measured_for));
    if target.now < until {
        return Some(until);
    }
    let unverified = left_unverified(target.now, rendered, target.state, status)?;
    let inputs = rendered
        .inputs
        .iter()
        .map(|(key, digest)| (key.to_string(), digest.clone()))
        .filter(|(key, _)| !unverified.contains(key))
        .collect();
    if target.state.supports(Feature::Troubles) {
        keep_earlier(status, &inputs, &applied);
    }
    status.verified_inputs = inputs;
    status.unsettled.unverified = unverified;
    status.verified = Some(applied);
    None
}

/// Keeps the verified inputs of workloads before newer ones replace them.
fn keep_earlier(
    status: &mut TargetStatus,
    inputs: &BTreeMap<String, String>,
    applied: &AppliedInputs,
) {
    status.earlier.retain(|key, _| inputs.contains_key(key));
    let Some(verified) = &status.verified else {
        return;
    };
    for (key, before) in &status.verified_inputs {
        if inputs.get(key).is_some_and(|now| now != before) {
            let earlier = EarlierInputs {
                inputs: before.clone(),
                verified: verified.clone(),
                until: applied.at,
            };
            status.earlier.insert(key.clone(), earlier);
        }
    }
}
