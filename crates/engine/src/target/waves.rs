//! The status of a target between its first wave and its last.

use super::{Look, sync};
use crate::Engine;
use crate::observed::ObservedCluster;
use crate::source::Rendered;
use regraft_diff::waves::Unfinished;
use regraft_model::finding::{AppliedInputs, SyncState, TargetStatus};
use regraft_model::order::Occasion;
use regraft_model::{Object, TargetKey};
use regraft_state::command::TROUBLE_FORMAT;

/// Reason of a target whose hook needs a person.
pub(super) const HOOK_FAILED: &str = "HookFailed";
/// The current release and two before it. A return to an older one is a new release.
const MAX_RELEASES: usize = 3;

impl Engine {
    /// The occasion for which hooks run. There is none for drift, and none on the way back to a recent release: as in
    /// `helm rollback`, an old migration must not run against a newer database.
    pub(super) fn occasion(&self, target: &TargetKey, rendered: &Rendered) -> Option<Occasion> {
        let status = self.view.statuses.get(target);
        let Some(status) = status.filter(|it| it.applied.is_some()) else {
            return Some(Occasion::Install);
        };
        let is_this = |inputs: &Option<AppliedInputs>| {
            inputs.as_ref().is_some_and(|it| it.tree == rendered.tree)
        };
        let is_known = rendered.release.as_ref().is_some_and(|it| status.releases.contains(it))
            || (is_this(&status.verified) && !is_this(&status.applied))
            // Members before format 3 record no releases.
            || (status.releases.is_empty() && self.has_applied(target, &rendered.tree));
        (!is_known).then_some(status.unfinished.unwrap_or(Occasion::Upgrade))
    }

    /// Records that a target has completed the release in Git.
    pub(super) fn note_release(&self, status: &mut TargetStatus) {
        let rendered = self.rendered.get(&status.key.application);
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
        target: &TargetKey,
        rendered: &Rendered,
        unfinished: &Unfinished,
        look: &mut Look,
    ) {
        look.unfinished = self.occasion(target, rendered);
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
