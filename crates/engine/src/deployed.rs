//! The seam between deploying and everything that follows it.
//!
//! A deployer hands a [`SyncResult`] and a [`Rollout`] to the assessment, which puts them into the target's replicated status.
//! Healing may run on another member, and reads them back from there as [`Deployed`].

use crate::{MemberState, Rendered};
use regraft_model::Timestamp;
use regraft_model::deployer::DeployerStatus;
use regraft_model::finding::{
    AppliedInputs, Holdup, PendingDeletion, SyncState, SyncStatus, TargetStatus,
};
use regraft_model::order::Occasion;
use regraft_model::plan::{Adjustment, Footprint};
use regraft_model::{Incident, ObjectKey, Phase, Plan, Revision, Seconds, SyncReason, TreeId};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A person who restores a value within this time vetoes its change. Later, it is an ordinary edit.
pub(crate) const VETO_WINDOW: Seconds = Seconds(24 * 3600);

/// The result of one sync.
pub(crate) struct SyncResult {
    pub(crate) sync: SyncStatus,
    pub(crate) pending_deletion: Option<PendingDeletion>,
    /// The tree that is applied right now: in full, unless `unfinished` is set.
    pub(crate) in_sync_with: Option<(Revision, TreeId)>,
    /// Later waves wait.
    pub(crate) unfinished: Option<Occasion>,
    /// Present if another tool made the sync.
    pub(crate) observed: Option<Observed>,
    /// The objects and pods that the sync leaves in the way of a revert.
    pub(crate) holdups: BTreeMap<String, Holdup>,
    /// The other installations that have its objects.
    pub(crate) held_by: BTreeSet<String>,
    /// Present if the status of the other tool is no evidence now.
    pub(crate) deployer_loss: Option<crate::sight::Loss>,
}

/// What regraft saw of another tool's sync.
#[derive(Default)]
pub(crate) struct Observed {
    pub(crate) status: DeployerStatus,
    /// When the files began to run.
    pub(crate) at: Timestamp,
    /// The files before them, and the newest revision that had those.
    pub(crate) replaced: Option<(Revision, TreeId)>,
    /// For the first verification: since when the files ran well before regraft saw them.
    pub(crate) well_since: Option<Timestamp>,
    /// At the first reading of the repository: the commit that stays verified.
    pub(crate) verified_without_git: Option<Revision>,
    /// Present if the status lacks it.
    pub(crate) verified: Option<VerifiedBuild>,
}

/// The digests of the verified revision.
pub(crate) struct VerifiedBuild {
    pub(crate) tree: TreeId,
    pub(crate) inputs: BTreeMap<String, String>,
}

/// The part of a sync that has not reached the cluster yet.
#[derive(Clone, Copy)]
pub(crate) struct Rollout<'a> {
    /// Objects that still run on older inputs.
    pub(crate) unsent: &'a BTreeSet<ObjectKey>,
    pub(crate) is_applying: bool,
    /// When and why Helm went back to the previous release.
    pub(crate) rolled_back: Option<&'a (Timestamp, String)>,
    pub(crate) hook: Option<&'a StuckHook>,
    /// regraft is looking for a release to go back to.
    pub(crate) awaits_history: bool,
    /// Another tool has begun the release, and has not changed a workload yet.
    pub(crate) awaits_write: bool,
}

/// A hook of another tool's release that has not succeeded.
#[derive(Debug)]
pub(crate) struct StuckHook {
    /// As Git names it.
    pub(crate) key: ObjectKey,
    pub(crate) live: ObjectKey,
    pub(crate) state: HookState,
    /// Empty while it runs, and the deployer waits for it.
    pub(crate) cause: String,
    pub(crate) since: Timestamp,
    /// When it first failed in this release.
    pub(crate) failed_at: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HookState {
    Running,
    CannotStart,
    Failed,
}

/// The deployed state of one target.
pub(crate) struct Deployed<'a> {
    /// The revision and the tree that were applied last, and when.
    pub(crate) inputs: Option<&'a AppliedInputs>,
    pub(crate) phase: DeployPhase<'a>,
    /// Deletions wait for a person's confirmation.
    pub(crate) awaits_pruning: bool,
    /// regraft cannot watch the cluster or its pods.
    pub(crate) is_lost: bool,
}

#[derive(PartialEq, Eq)]
pub(crate) enum DeployPhase<'a> {
    /// All desired objects are applied.
    Complete,
    /// Only a person can remove this obstacle.
    Blocked(&'a str),
    Suspended,
    /// Under way, or unknown.
    Pending,
}

impl<'a> Deployed<'a> {
    pub(crate) fn of(status: &'a TargetStatus) -> Self {
        let (sync, is_unjudged) = (&status.sync, !status.is_judged());
        let (phase, is_lost) = match sync.state {
            SyncState::Synced => (DeployPhase::Complete, is_unjudged),
            SyncState::OutOfSync => (DeployPhase::Pending, is_unjudged),
            SyncState::Blocked => (DeployPhase::Blocked(&sync.message), is_unjudged),
            // No decision rests on a suspended cluster.
            SyncState::Suspended => (DeployPhase::Suspended, false),
            // A read or a list ends by itself, but a missing permission does not.
            SyncState::Unknown => (DeployPhase::Pending, sync.is(SyncReason::KindUnseen)),
            SyncState::Unreachable => (DeployPhase::Pending, true),
        };
        Self {
            inputs: status.applied.as_ref(),
            phase,
            awaits_pruning: sync.is(SyncReason::DeleteNeedsConfirmation),
            is_lost,
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.phase == DeployPhase::Complete
    }
}

impl SyncResult {
    pub(crate) fn of(state: SyncState, reason: impl ToString, message: impl Into<String>) -> Self {
        sync_status(state, reason, message).into()
    }
}

impl From<SyncStatus> for SyncResult {
    fn from(sync: SyncStatus) -> Self {
        Self {
            sync,
            pending_deletion: None,
            in_sync_with: None,
            unfinished: None,
            observed: None,
            holdups: BTreeMap::new(),
            held_by: BTreeSet::new(),
            deployer_loss: None,
        }
    }
}

pub(crate) fn sync_status(
    state: SyncState,
    reason: impl ToString,
    message: impl Into<String>,
) -> SyncStatus {
    SyncStatus {
        state,
        reason: reason.to_string(),
        message: message.into(),
    }
}

/// Whether the application's objects have what a plan gave them.
pub(crate) fn has_effect(plan: &Plan, rendered: &Rendered) -> bool {
    match plan.action.footprint() {
        Footprint::Files(rollback) => runs_on(&rollback.restored_inputs, rendered),
        Footprint::Value(change) => value_of(rendered, &change) == Some(change.to),
        Footprint::Operation(_) | Footprint::Counts(_) => false,
    }
}

/// Whether the repaired workloads run on the inputs that the plan restored.
pub(crate) fn runs_on(restored: &BTreeMap<String, String>, rendered: &Rendered) -> bool {
    let now: BTreeMap<String, &String> = rendered
        .digests
        .iter()
        .chain(rendered.inputs.iter())
        .map(|(workload, digest)| (workload.to_string(), digest))
        .collect();
    !restored.is_empty()
        && restored.iter().all(|(workload, digest)| {
            now.get(workload).copied().or(rendered.shape.as_ref()) == Some(digest)
        })
}

/// The committed rollback that gave an application these inputs, with the digests of the workloads that it repairs. After
/// a bad commit to shared files, that may be the incident of another application.
pub(crate) fn rollback_of<'a>(
    state: &'a MemberState,
    rendered: &Rendered,
) -> Option<(&'a Incident, &'a BTreeMap<String, String>)> {
    let name = &rendered.application.name;
    let incidents = state.incidents.values();
    incidents
        .filter(|incident| incident.phase == Phase::Committed)
        .find_map(|incident| {
            let plan = incident.plan.as_ref()?;
            let rollback = match plan.action.footprint() {
                // The pods that a harmful rollback broke may hold up its take-back.
                Footprint::Files(files) if incident.was_made_worse() => files,
                _ => plan.undoes(),
            };
            let restored = if incident.application == *name {
                &rollback.restored_inputs
            } else {
                rollback.also_restores.get(name)?
            };
            runs_on(restored, rendered).then_some((incident, restored))
        })
}

/// The value in Git of the field that a plan changes; none if Git lacks the object.
pub(crate) fn value_of(rendered: &Rendered, change: &Adjustment) -> Option<Value> {
    let mut objects = rendered.objects.iter();
    let found = objects.find(|object| object.key() == change.object)?;
    Some(change.value_in(found))
}
