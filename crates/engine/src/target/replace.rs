//! Carries a repair out to the end: pods that it cannot reach by itself are made anew.
//!
//! A ConfigMap that goes back changes no template, so crashing pods wait for kubelet's back-off and others never read it.
//! A StatefulSet waits for its broken pod to become ready before it goes on, for ever, as Kubernetes documents.
//! Guarantees: only pods of workloads that our commit repaired, that were there before it was applied, are not ready, and
//! are replaced by nobody else; each is asked for by its UID.

use super::apply::Work;
use super::{Look, TargetMemory};
use crate::Engine;
use crate::effect::Effect;
use regraft_model::apply::{ApplyRequest, PodToReplace};
use regraft_model::finding::SyncState;
use regraft_model::id::TargetKey;
use regraft_model::object::Object;
use regraft_model::time::Timestamp;

impl Engine {
    /// Has the pods deleted that hold a repair up, once everything else is as Git says.
    pub(super) fn replace_left_behind(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        memory: &mut TargetMemory,
        mut look: Look,
        effects: &mut Vec<Effect>,
    ) -> Look {
        let Some((revision, _)) = &look.in_sync_with else {
            return look;
        };
        let replace = self.left_behind(now, target, memory);
        if replace.is_empty() || look.sync.state != SyncState::Synced {
            return look;
        }
        let inventory = self.inventory_of(target);
        let request = ApplyRequest {
            target: target.clone(),
            revision: revision.clone(),
            replace,
            inventory_before: inventory.clone(),
            inventory,
            ..ApplyRequest::default()
        };
        look.sync = self.apply(now, memory, false, Work::new(request, vec![]), effects);
        look
    }

    fn left_behind(
        &self,
        now: Timestamp,
        target: &TargetKey,
        memory: &TargetMemory,
    ) -> Vec<PodToReplace> {
        let parts = (self.rendered.of(target), self.observed.get(&target.cluster));
        let (Some(rendered), Some(observed)) = parts else {
            return Vec::new();
        };
        let Some((repair, restored)) = self.rollback_of(rendered) else {
            return Vec::new();
        };
        let committed_at = repair.committed_at;
        let repaired = rendered
            .inputs
            .keys()
            .filter(|key| restored.contains_key(&key.to_string()));
        let mut pods = Vec::new();
        for key in repaired {
            let (Some(workload), Some((runs, is_exact))) =
                (observed.live.get(key), memory.workloads.runs_before(key))
            else {
                continue;
            };
            let view = observed.view_of(workload);
            let is_older = |pod: &&Object| {
                let created = Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp"));
                is_exact || created.is_some_and(|created| Some(created) < committed_at)
            };
            let left = runs.left_behind(&view, now).into_iter().filter(is_older);
            pods.extend(left.map(|pod| PodToReplace {
                namespace: pod.namespace().to_owned(),
                name: pod.name().to_owned(),
                uid: pod.uid().to_owned(),
                version: pod.resource_version().to_owned(),
            }));
        }
        pods
    }
}
