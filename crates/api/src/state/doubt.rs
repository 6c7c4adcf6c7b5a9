//! Why regraft cannot say that a target is well, although it sees no failure there.

use super::harm::{findings_about, own_harmful, owner};
use super::{Reason, TargetState};
use crate::situation::in_present_tense;
use crate::unresolved::{Unresolved, unresolved_in};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::impact::{ImpactKind, ImpactStage};
use regraft_model::sight::BlindSpot;
use regraft_model::text::quoted;
use regraft_model::{Finding, Health, Incident, TargetKey, Timestamp, WorkloadKind};
use regraft_remedy::account::listed;
use regraft_remedy::{Recovery, recovery};
use regraft_state::view::View;

/// Whether the status of a target is that of a member which no longer has it. The leader takes the targets of a silent member
/// away within seconds, so this also tells a status that nobody renews.
#[must_use]
pub fn is_changing_member(view: &View, key: &TargetKey) -> bool {
    match (view.statuses.get(key), view.assignments.get(key)) {
        (Some(status), Some(assignment)) => status.fence != assignment.fence,
        _ => false,
    }
}

/// Everything that regraft should see of a target, and does not.
pub(super) fn lacks_of_sight(view: &View, status: &TargetStatus) -> Vec<Reason> {
    let undated = Timestamp::default();
    let mut reasons = Vec::new();
    if view.is_stale {
        let text = "this member cannot reach a majority of the members, so its data may be stale";
        reasons.push(Reason::new(text, undated));
    }
    if is_changing_member(view, &status.key) {
        let text = format!(
            "this status is from member {}; another member now manages the application, and has not reported yet",
            status.member
        );
        reasons.push(Reason::new(text, undated));
    }
    reasons.extend(status.blind_spots.iter().map(of_blind_spot));
    if has_lost_workloads(status) {
        let text = "regraft finds none of the workloads that the application had when it was last verified";
        reasons.push(Reason::new(text, undated));
    }
    reasons
}

/// Why a target with healthy objects is not known to have recovered from an incident, and the state that follows.
pub(super) fn unconfirmed_recovery(
    view: &View,
    incidents: &[&Incident],
    status: &TargetStatus,
) -> Option<(TargetState, Reason)> {
    if status.health != Health::Healthy {
        return None;
    }
    let open = incidents.iter().filter(|incident| incident.is_open());
    let open = open.filter_map(|incident| {
        let findings = findings_about(incident, &status.key);
        let states = findings.filter_map(|finding| of_finding(view, incident, finding, status));
        Some((states.min()?, *incident))
    });
    let ended = own_harmful(incidents, &status.key.application)
        .filter(|incident| unresolved_in(view, incident, status) == Some(Unresolved::Unknown))
        .map(|incident| (TargetState::Unknown, incident));
    let (state, incident) = open.chain(ended).min_by_key(|(state, _)| *state)?;
    // "Progressing" must not hide that a target is blocked or suspended.
    if state == TargetState::Progressing && status.sync.state != SyncState::Synced {
        return None;
    }
    let text = format!(
        "regraft has not confirmed the recovery from incident {}",
        incident.id
    );
    let since = incident.ended_at.unwrap_or(incident.phase_since);
    Some((state, Reason::new(text, since)))
}

/// After a blind spot, a failure needs several readings to show. A release that was hidden is not healthy until it is verified.
pub(super) fn unjudged_release(status: &TargetStatus) -> Option<(TargetState, Reason)> {
    let back_at = status.sight_record.as_ref()?.back_at?;
    let is_green =
        TargetState::of_objects(status.sync.state, status.health) == TargetState::Healthy;
    let was_hidden = status.applied.as_ref()?.at <= back_at && status.verified != status.applied;
    let text = status
        .missed_failure()
        .unwrap_or("regraft is still verifying the release, because it had no metrics for a while");
    (is_green && was_hidden).then(|| (TargetState::Progressing, Reason::new(quoted(text), back_at)))
}

/// Requests have begun to fail, and it is too early to tell that from a blip.
pub(super) fn beginning_harm(status: &TargetStatus) -> Option<(TargetState, Reason)> {
    if TargetState::of_objects(status.sync.state, status.health) != TargetState::Healthy {
        return None;
    }
    status.traffic.services.iter().find_map(|service| {
        let impact = service.impact.as_ref()?;
        let is_new = impact.stage == ImpactStage::Beginning && impact.kind == ImpactKind::Errors;
        is_new.then(|| {
            let (name, harm) = (&service.workload.name, in_present_tense(impact));
            let text = quoted(&format!("{name}, not confirmed yet: {harm}"));
            (TargetState::Progressing, Reason::new(text, impact.since))
        })
    })
}

/// A pod that crashes in a loop is ready now and then, which makes its objects healthy before any incident has opened.
pub(super) fn unconfirmed_failure(status: &TargetStatus) -> Option<(TargetState, Reason)> {
    let is_green =
        TargetState::of_objects(status.sync.state, status.health) == TargetState::Healthy;
    if !is_green || status.well_since.is_some() {
        return None;
    }
    let (workload, trouble) = status.troubles.first_key_value()?;
    let text = format!("{workload} is ready now, but has failed a moment ago");
    Some((
        TargetState::Progressing,
        Reason::new(quoted(&text), trouble.since),
    ))
}

/// Progressing while the failure fades, and Unknown if nothing measures it any more. None once it is over.
fn of_finding(
    view: &View,
    incident: &Incident,
    finding: &Finding,
    status: &TargetStatus,
) -> Option<TargetState> {
    let (cluster, workload) = (&status.key.cluster, finding.failing());
    let origin = view
        .statuses
        .get(&TargetKey::new(owner(incident, finding), cluster));
    // A crashing pod is ready now and then.
    let has_trouble =
        origin.is_some_and(|origin| origin.troubles.contains_key(&workload.to_string()));
    let service = origin.and_then(|origin| origin.traffic.service(workload));
    if has_trouble || service.is_some_and(|service| service.impact.is_some()) {
        return Some(TargetState::Progressing);
    }
    let blame = finding.outage.as_deref()?;
    (recovery(&view.statuses, cluster, blame) != Recovery::Over).then_some(TargetState::Unknown)
}

/// Its message names the source.
fn of_blind_spot(spot: &BlindSpot) -> Reason {
    let text = if spot.workloads.is_empty() {
        format!("not seen: {}", spot.message)
    } else {
        let names = spot.workloads.iter().map(|workload| workload.name.clone());
        format!("{} not seen: {}", listed(names), spot.message)
    };
    Reason::new(quoted(&text), spot.since)
}

/// No object is unhealthy where there is none, but the pods may still run and fail: a deployer may have lost its list of them.
/// Once a revision without workloads is verified, that is the application's normal shape.
fn has_lost_workloads(status: &TargetStatus) -> bool {
    // The keys are object keys as text, `Deployment.apps shop/web`. They include Services and hooks.
    let is_workload = |key: &String| {
        let kind = key.split(['.', ' ']).next().unwrap_or_default();
        WorkloadKind::find(kind).is_some_and(WorkloadKind::is_long_running)
    };
    status.workloads == 0 && status.verified_inputs.keys().any(is_workload)
}
