//! The status of a target between its first wave and its last.

use crate::deployed::{SyncResult, sync_status};
use crate::{Feature, ObservedCluster, Target};
use regraft_diff::waves::Unfinished;
use regraft_model::finding::SyncState;
use regraft_model::order::Occasion;
use regraft_model::{Object, SyncReason};

/// Reports that later waves wait. The earlier ones count as applied: regraft blames and heals their failures.
pub(super) fn between_waves(
    target: Target<'_>,
    occasion: Option<Occasion>,
    unfinished: &Unfinished,
    result: &mut SyncResult,
) {
    result.unfinished = occasion;
    if !target.state.supports(Feature::Waves) {
        result.in_sync_with = None;
    }
    if result.sync.state == SyncState::Synced {
        result.sync = if unfinished.is_stuck {
            sync_status(
                SyncState::Blocked,
                SyncReason::HookFailed,
                &unfinished.message,
            )
        } else {
            sync_status(SyncState::OutOfSync, "WaitingForWave", &unfinished.message)
        };
    }
}

/// Whether a container of a hook runs, also an init container.
pub(super) fn has_running_container(observed: &ObservedCluster, hook: &Object) -> bool {
    let mut pods = observed.view_of(hook).pods;
    pods.push(hook);
    let lists = ["/status/initContainerStatuses", "/status/containerStatuses"];
    let mut containers = pods
        .iter()
        .flat_map(|pod| lists.iter().flat_map(|list| pod.list(list)));
    containers.any(|container| container["state"]["running"].is_object())
}
