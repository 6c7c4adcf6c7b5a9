//! Replaces the pods that a repair does not reach by itself.
//!
//! A reverted ConfigMap changes no template, so crashing pods wait for the kubelet's backoff and others never read it. A
//! StatefulSet waits for ever for its broken pod to become ready, as Kubernetes documents.
//! Guarantees: a pod is deleted by its UID, and only if our commit repaired its workload, it predates the apply, it is not
//! ready, and no controller replaces it.

use super::Syncer;
use super::apply::Work;
use crate::deployed::SyncResult;
use crate::{Outbox, Target};
use regraft_model::apply::{ApplyRequest, PodToReplace};
use regraft_model::finding::SyncState;

impl Syncer {
    /// Deletes the pods that block a repair, once the target is in sync.
    pub(crate) fn replace_left_behind(
        &mut self,
        target: Target<'_>,
        replace: Vec<PodToReplace>,
        mut result: SyncResult,
        out: &mut Outbox,
    ) -> SyncResult {
        let Some((revision, _)) = &result.in_sync_with else {
            return result;
        };

        if replace.is_empty() || result.sync.state != SyncState::Synced {
            return result;
        }
        let inventory = target.inventory_or_empty();
        let request = ApplyRequest {
            target: target.key.clone(),
            revision: revision.clone(),
            replace,
            inventory_before: inventory.clone(),
            inventory,
            ..ApplyRequest::default()
        };
        result.sync = self.apply(target, false, Work::new(request, vec![]), out);
        result
    }
}
