//! Carries a repair out to the end: pods that it cannot reach by itself are made anew.
//!
//! A ConfigMap that goes back changes no template, so crashing pods wait for kubelet's back-off and others never read it.
//! A StatefulSet waits for its broken pod to become ready before it goes on, for ever, as Kubernetes documents.
//! Guarantees: only pods of workloads that our commit repaired, that were there before it was applied, are not ready, and
//! are replaced by nobody else; each is asked for by its UID.

use super::Syncer;
use super::apply::Work;
use crate::deployed::SyncResult;
use crate::{Outbox, Target};
use regraft_model::apply::{ApplyRequest, PodToReplace};
use regraft_model::finding::SyncState;

impl Syncer {
    /// Has the pods deleted that hold a repair up, once everything else is as Git says.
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
