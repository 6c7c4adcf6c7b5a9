//! Keeps a commit from a cluster until its window is open, its dependencies are ready, and it is the cluster's turn.
//!
//! Guarantees: every member decides alike, from the recorded head and the replicated statuses. A missing or old status holds
//! the commit (I7). Nothing holds the way back to the verified revision, or a repair for a cluster that needs it.

use super::rollout::{runs, turn};
use super::{Look, TargetMemory};
use crate::Engine;
use crate::source::Rendered;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::{Dependency, Hold, WindowKind};
use regraft_model::{Application, Health, Incident, Object, Seconds, TargetKey, Timestamp};
use regraft_render::closed;

/// Pause before a target looks again at the targets that it waits for.
const ASK_AGAIN: Seconds = Seconds(2);
/// How long `regraft sync` overrides a window: a forgotten request must not open it hours later.
const MANUAL_SYNC: Seconds = Seconds(300);

impl Engine {
    /// Why a target does not get these inputs now.
    pub(super) fn held(
        &self,
        now: Timestamp,
        target: &TargetKey,
        rendered: &Rendered,
        memory: &mut TargetMemory,
    ) -> Option<Look> {
        let application = &*rendered.application;
        let status = self.view.statuses.get(target);
        if application.order.is_nothing()
            || memory.is_applying(&rendered.tree)
            || status.is_some_and(|status| self.passes(status, rendered))
        {
            return None;
        }
        let fleet = &self.effective.get(&application.repository)?.fleet;
        let mut dependencies = application.order.depends_on.iter();
        let (hold, message) = self
            .outside_window(now, target, application)
            .or_else(|| dependencies.find_map(|it| self.unready(target, it)))
            .or_else(|| turn(now, fleet, &self.view.statuses, target, rendered))?;
        if matches!(hold, Hold::Dependency | Hold::Turn) {
            memory.wake = memory.wake.min(now.plus(ASK_AGAIN));
        }
        memory.unsent = rendered.objects.iter().map(Object::key).collect();
        Some(Look::of(SyncState::OutOfSync, hold.as_str(), message))
    }

    /// Whether the target has begun with the inputs, goes back to them, or runs what regraft has just repaired.
    fn passes(&self, status: &TargetStatus, rendered: &Rendered) -> bool {
        let mut known = status.applied.iter().chain(&status.verified);
        let runs = status.applied.as_ref().map(|it| &it.tree);
        let mut incidents = self.view.open_incidents(&status.key.application);
        let head = self.view.heads.get(&rendered.application.repository);
        // A commit after the repair waits like any other.
        let is_its_commit = |incident: &Incident| {
            let committed = incident.committed.as_ref();
            committed.is_some_and(|it| {
                *it == rendered.revision || head.is_some_and(|head| head.revision == *it)
            })
        };
        known.any(|it| it.tree == rendered.tree)
            || incidents.any(|it| is_its_commit(it) && runs == Some(&it.suspect_tree))
            || self
                .rollback_of(rendered)
                .is_some_and(|(incident, restored)| {
                    is_its_commit(incident)
                        && restored.keys().any(|it| status.troubles.contains_key(it))
                })
    }

    fn outside_window(
        &self,
        now: Timestamp,
        target: &TargetKey,
        application: &Application,
    ) -> Option<(Hold, String)> {
        let closed = closed(&application.order.windows, &target.cluster, now)?;
        let answered = self.view.statuses.get(target).map(|it| it.answered_sync);
        let request = self.view.syncs.get(&target.application);
        let is_requested = request.is_some_and(|it| {
            it.asked && Some(it.fence) > answered && now < it.at.plus(MANUAL_SYNC)
        });
        if closed.manual_sync && is_requested {
            return None;
        }
        let until = closed
            .until
            .map_or("an unknown time".to_owned(), Timestamp::to_rfc3339);
        let why = match closed.by {
            WindowKind::Deny => "a sync window denies commits until",
            WindowKind::Allow => "the next sync window opens at",
        };
        let way = match closed.manual_sync {
            true => format!("run `regraft sync {}`", application.name),
            false => format!("change `syncWindows` in {}", application.location),
        };
        Some((
            Hold::Window,
            format!("{why} {until}; to apply the commit now, {way}"),
        ))
    }

    fn unready(&self, target: &TargetKey, dependency: &Dependency) -> Option<(Hold, String)> {
        let name = &dependency.name;
        let cluster = dependency.cluster.as_ref().unwrap_or(&target.cluster);
        let tree = self
            .application(name)
            .and_then(|it| self.read_head(&it.repository)?.tree(it));
        let status = self.view.statuses.get(&TargetKey::new(name, cluster));
        let state = match status.zip(tree).filter(|(status, tree)| runs(status, tree)) {
            None => "is not synced".to_owned(),
            Some((status, _)) if status.health > Health::Suspended => {
                format!("is {}", status.health)
            }
            Some((status, _)) if !status.findings.is_empty() => "fails".to_owned(),
            Some(_) => return None,
        };
        let message =
            format!("{name} {state} in {cluster}; see `regraft describe application {name}`");
        Some((Hold::Dependency, message))
    }
}
