//! The status of a target between its first wave and its last.

use super::{Look, sync};
use crate::Engine;
use crate::observed::ObservedCluster;
use regraft_diff::waves::Unfinished;
use regraft_model::Object;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::Occasion;
use regraft_state::command::TROUBLE_FORMAT;

/// Reason of a target whose hook needs a person.
pub(super) const HOOK_FAILED: &str = "HookFailed";
/// The current release and two before it.
const MAX_RELEASES: usize = 3;

impl Engine {
    /// Records that a target has completed the release in Git.
    pub(super) fn note_release(&self, status: &mut TargetStatus) {
        let rendered = self.rendered.of(&status.key);
        if let Some(release) = rendered.and_then(|it| it.release.as_ref())
            && self.view.format >= TROUBLE_FORMAT
        {
            status.releases.retain(|it| it != release);
            status.releases.push(release.clone());
            status
                .releases
                .drain(..status.releases.len().saturating_sub(MAX_RELEASES));
        }
    }

    /// Reports that later waves wait. The earlier ones count as applied: regraft blames and heals their failures.
    pub(super) fn between_waves(
        &self,
        occasion: Option<Occasion>,
        unfinished: &Unfinished,
        look: &mut Look,
    ) {
        look.unfinished = occasion;
        if self.view.format < TROUBLE_FORMAT {
            look.in_sync_with = None;
        }
        if look.sync.state == SyncState::Synced {
            look.sync = match unfinished.is_stuck {
                true => sync(SyncState::Blocked, HOOK_FAILED, &unfinished.message),
                false => sync(SyncState::OutOfSync, "WaitingForWave", &unfinished.message),
            };
        }
    }
}

/// Whether a container of a hook runs, also an init container.
pub(super) fn is_at_work(observed: &ObservedCluster, hook: &Object) -> bool {
    let mut pods = observed.view_of(hook).pods;
    pods.push(hook);
    let lists = ["/status/initContainerStatuses", "/status/containerStatuses"];
    let mut containers = pods
        .iter()
        .flat_map(|pod| lists.iter().flat_map(|list| pod.list(list)));
    containers.any(|it| it["state"]["running"].is_object())
}
