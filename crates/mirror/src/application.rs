//! An application in one cluster, as a mirrored `Application`.
//!
//! It leaves out the head, the member and all times. They change without the application, and each change would be a write.

use super::collection::Wanted;
use super::text::{Audience, line, lines, truth};
use regraft_api::{ApplicationDocument, TargetState};
use regraft_model::finding::SyncState;
use regraft_model::health::Health;
use regraft_model::id::IncidentId;
use regraft_model::impact::VerifiedBy;
use regraft_model::text::{one_line, quoted};
use regraft_model::time::{Seconds, Timestamp};
use serde_json::{Value, json};

/// A member that takes a target over reports unknown health until it has listed the cluster. That takes less than this.
const PENDING_FOR: Seconds = Seconds(15);

/// The time until which unknown health replaces no known one.
pub(super) fn pending_until(target: &ApplicationDocument) -> Option<Timestamp> {
    (target.health == Health::Unknown).then(|| target.since.plus(PENDING_FOR))
}

pub(super) fn object(
    target: &ApplicationDocument,
    incident: Option<&IncidentId>,
    audience: Audience<'_>,
) -> Wanted {
    // The message of a synced target comes from its objects and pods.
    let message = match target.sync {
        _ if target.is_corrected() => target.state_message.clone(),
        SyncState::Synced => quoted(&one_line(&target.message)),
        _ => target.message.clone(),
    };
    let status = json!({
        "cluster": target.cluster,
        "repository": target.repository,
        "path": line(&target.path),
        "mode": target.mode.as_str(),
        "sync": target.sync,
        "health": target.health,
        "message": audience.message(&message),
        "revision": target.revision,
        "shortRevision": target.revision.as_ref().map(|it| it.short()),
        "verifiedRevision": target.verified,
        "failures": lines(target.failures.iter().cloned()),
        "incident": incident.or(target.unresolved_incident.as_ref()),
        "suspended": target.suspended.as_deref().map(line),
        "conditions": conditions(target),
    });
    let labels = audience.labels(&[("application", target.name.as_str())]);
    Wanted::new(labels, status)
}

fn conditions(target: &ApplicationDocument) -> Value {
    let synced = match target.sync {
        SyncState::Unknown | SyncState::Unreachable => "Unknown",
        sync => truth(sync == SyncState::Synced),
    };
    let healthy = match target.health {
        Health::Unknown => "Unknown",
        health => truth(health == Health::Healthy),
    };
    let sync_reason = match target.reason.as_str() {
        "" => target.sync.as_str(),
        reason => reason,
    };
    let (ready, ready_reason) = match target.sync {
        SyncState::Synced => (healthy, target.health.as_str()),
        _ => (synced, sync_reason),
    };
    let is_verified = target.verified.is_some() && target.verified == target.revision;
    let mut verified = json!({"type": "Verified", "status": truth(is_verified)});
    if is_verified && target.verified_by == Some(VerifiedBy::ReadyPods) {
        verified["reason"] = json!("ReadyPodsOnly");
    }
    // A condition needs no new field, so it also works with the definitions of an earlier version.
    let state = target.state();
    let working = match state {
        TargetState::Unknown | TargetState::Unreachable => "Unknown",
        state => truth(state == TargetState::Healthy),
    };
    json!([
        {"type": "Ready", "status": ready, "reason": ready_reason},
        {"type": "Synced", "status": synced, "reason": sync_reason},
        {"type": "Healthy", "status": healthy, "reason": target.health},
        verified,
        {"type": "Working", "status": working, "reason": state.title()},
    ])
}
