//! Verifies the applied revision, which makes it the target of rollbacks.

use super::changes::verify_changes;
use super::regression::measured_for;
use super::traffic::lag;
use super::unsettled::left_unverified;
use crate::deployed::Observed;
use crate::{Feature, Target, planted};
use regraft_model::finding::{AppliedInputs, EarlierInputs, SyncState, TargetStatus};
use regraft_model::impact::{ImpactKind, MOUNT_DELAY, VerifiedBy};
use regraft_model::sight::Sight;
use regraft_model::{Phase, Policy, Seconds, Timestamp, TreeId};
use std::collections::BTreeMap;

/// A revision that an outage keeps from being verified is checked again after this.
const RECHECK_AFTER: Seconds = Seconds(5);

/// Marks the applied inputs as verified once regraft has seen them healthy for the policy's window without a break. Returns when to
/// requeue while the window still runs. It begins at `well_before` if that is earlier, and lasts at least until `proof_due`.
pub(super) fn verify_revision(
    target: Target<'_>,
    status: &mut TargetStatus,
    well_before: Option<Timestamp>,
    proof_due: Option<Timestamp>,
) -> Option<Timestamp> {
    let unsettled = &status.unsettled;
    let failing = status.findings.iter();
    let failing = failing.map(|finding| finding.symptom.workload.to_string());
    // Metrics may show a regression that Kubernetes does not see.
    let mut failing = failing.chain(status.troubles.keys().cloned());
    let is_steady = (status.sync.state == SyncState::Synced
        || status.sync.is(regraft_model::SyncReason::Behind))
        && failing.all(|workload| unsettled.workloads.contains(&workload));
    let well = status.is_well_since().or(unsettled.others_well_since);
    let well = well.filter(|_| is_steady);
    let well_since = match status.sight_by(planted::needed_sources(target.state), well) {
        Sight::Well(since) => since,
        Sight::Failing | Sight::NotSeen(_) => return None,
    };
    let applied = status.applied.clone()?;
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
    let measured_for = measured_for(target, status, rendered, &application.policy)
        .max(watched_for(target, status, &application.policy));
    let seen_since = well_since.max(applied.at);
    let until = well_before
        .filter(|_| status.metrics_gap().is_none())
        .map_or(seen_since, |before| before.min(seen_since))
        .plus(verify_for.max(measured_for))
        .max(proof_due.unwrap_or_default())
        .max(gap_judged_at(target, status));
    if target.now < until {
        return Some(until);
    }
    if is_in_doubt(target, status)
        || is_up_for_revert(target, &applied)
        || super::checks::await_pass(target, status, seen_since)
    {
        return Some(target.now.plus(RECHECK_AFTER));
    }
    if let Some(until) = super::missed::hold(target, status) {
        return Some(until);
    }
    let unverified = left_unverified(target.now, rendered, target.state, status)?;
    let mut inputs = rendered.verified_inputs();
    inputs.retain(|key, _| !unverified.contains(key));
    if target.state.supports(Feature::Troubles) {
        keep_earlier(status, &inputs, &applied);
    }
    if target.state.supports(Feature::Onsets) {
        status.verified_by = Some(evidence(target, status));
    }
    status.verified_inputs = inputs;
    status.unsettled.unverified = unverified;
    verify_changes(target, status);
    if status.verified.replace(applied).is_some()
        && let Some(record) = &mut status.sight_record
    {
        record.verified_at = Some(target.now);
    }
    None
}

/// When every member has read the history of the last blind spot, and has reported what it shows.
fn gap_judged_at(target: Target<'_>, status: &TargetStatus) -> Timestamp {
    let back_at = status
        .sight_record
        .as_ref()
        .and_then(|record| record.back_at);
    back_at.map_or(Timestamp::default(), |at| {
        at.plus(target.interval()).plus(RECHECK_AFTER)
    })
}

/// Gives verified files the digests of this release of regraft. An older one may have counted fewer inputs.
pub(super) fn renew_digests(target: Target<'_>, status: &mut TargetStatus) {
    let verified = status.verified.as_ref().map(|verified| &verified.tree);
    let Some(files) = target
        .rendered()
        .filter(|files| verified == Some(&files.tree))
    else {
        return;
    };
    for (key, digest) in files.inputs.iter() {
        if let Some(known) = status.verified_inputs.get_mut(&key.to_string()) {
            known.clone_from(digest);
        }
    }
}

/// Whether measured requests pass through a target's workloads or routes.
fn evidence(target: Target<'_>, status: &TargetStatus) -> VerifiedBy {
    let is_reached = |name: &String| {
        target
            .measured
            .is_some_and(|measured| measured.reaches(name))
    };
    let mut routed = status
        .traffic
        .routes
        .iter()
        .flat_map(|route| route.backends.values().flatten());
    let mut services = status.traffic.services.iter();
    if routed.any(is_reached)
        || services.any(|service| {
            service.watched.contains(&ImpactKind::Errors)
                || is_reached(&service.workload.qualified_name())
        })
    {
        VerifiedBy::Requests
    } else {
        VerifiedBy::ReadyPods
    }
}

/// Takes over the report on another tool's sync. Revisions and digests hold only within one repository.
pub(super) fn follow_deployer(
    target: Target<'_>,
    before: &TargetStatus,
    mut observed: Option<Observed>,
    status: &mut TargetStatus,
) {
    let is_followed = target
        .application()
        .is_some_and(|application| application.deployer.is_some());
    let built = observed
        .as_mut()
        .and_then(|observed| observed.verified.take());
    let kept = observed
        .as_mut()
        .and_then(|observed| observed.verified_without_git.take());
    let (now, replaced) = observed
        .map(|observed| (Box::new(observed.status), observed.replaced))
        .unzip();
    status.deployer = now.or_else(|| before.deployer.clone().filter(|_| is_followed));
    let [known, now] =
        [&before.deployer, &status.deployer].map(|deployer| Some(&deployer.as_ref()?.repository));
    if known != now {
        let turned = before
            .deployer
            .as_ref()
            .and_then(|known| Some(known.changed_side.clone()?.1));
        let turned = turned.filter(|_| now.is_some_and(Option::is_some));
        status.verified =
            status
                .verified
                .take()
                .zip(turned.or(kept))
                .map(|(verified, revision)| AppliedInputs {
                    revision,
                    tree: TreeId::default(),
                    at: verified.at,
                });
        (status.applied, status.verified_inputs, status.earlier) = Default::default();
    } else if let Some((verified, (revision, tree))) =
        status.verified.as_mut().zip(replaced.flatten())
        && verified.tree == tree
    {
        // A history from here is short, however many commits the repository has had since the verification.
        verified.revision = revision;
    }
    if let Some((verified, built)) = status.verified.as_mut().zip(built) {
        (verified.tree, status.verified_inputs) = (built.tree, built.inputs);
    }
}

/// How long changes must run until the metrics of any caller would show their harm; zero in a cluster without request rates.
fn watched_for(target: Target<'_>, status: &TargetStatus, policy: &Policy) -> Seconds {
    let changes = Vec::from_iter(status.traffic.unverified());
    if changes.is_empty() || !target.state.is_measured(&status.key.cluster) {
        return Seconds(0);
    }
    let is_mounted = changes.iter().any(|change| change.object.holds_settings());
    Seconds(lag(policy, target.interval()).0 + if is_mounted { MOUNT_DELAY.0 } else { 0 })
}

/// Whether a target's users suffer, or those of a service that its changes may have broken.
fn is_in_doubt(target: Target<'_>, status: &TargetStatus) -> bool {
    let key = &status.key;
    let changes = || status.traffic.unverified();
    // A first revision and regraft's own commits have no recorded changes.
    let [verified, applied] =
        [&status.verified, &status.applied].map(|inputs| inputs.as_ref().map(|it| &it.tree));
    let is_new = verified != applied || changes().next().is_some();
    let outages = target.state.outages.iter();
    outages
        .filter(|outage| is_new && outage.cluster == key.cluster)
        .any(|outage| {
            outage.casts_doubt_on(&key.application)
                || changes().any(|change| outage.is_unexplained_after(change))
        })
}

/// Whether a revert of these files waits for a person. The evidence for it may have faded, which clears nothing.
fn is_up_for_revert(target: Target<'_>, applied: &AppliedInputs) -> bool {
    target.open_incidents().any(|incident| {
        let mut blames = incident.outages();
        incident.phase == Phase::Proposed
            && incident.suspect_tree == applied.tree
            && blames
                .any(|(cluster, blame)| *cluster == target.key.cluster && !blame.objects.is_empty())
    })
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
