//! Holds a commit back until the sync window is open, the dependencies are ready, and it is the cluster's turn. A Policy may also
//! hold a version that has failed before.
//!
//! Guarantees: every member decides alike, from the recorded head and the replicated statuses. A missing or stale status
//! holds the commit (I7). A return to the verified revision is never held, nor is a repair for a cluster that needs it.

use super::Syncer;
use super::rollout::{runs, turn};
use crate::deployed::{SyncResult, rollback_of};
use crate::{Outbox, Rendered, Target};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::{Dependency, Hold, WindowKind};
use regraft_model::sight::Sight;
use regraft_model::version::Version;
use regraft_model::{Application, Incident, Object, Seconds, TargetKey, Timestamp};
use regraft_remedy::identity;
use regraft_render::closed;

/// Pause before a target checks the targets that it waits for again.
const RECHECK_AFTER: Seconds = Seconds(2);
/// How long `regraft sync` overrides a window: a forgotten request must not open it hours later.
const MANUAL_SYNC: Seconds = Seconds(300);

impl Syncer {
    /// Why these inputs are held back from a target.
    pub(super) fn held(
        &mut self,
        target: Target<'_>,
        rendered: &Rendered,
        out: &mut Outbox,
    ) -> Option<SyncResult> {
        let application = &*rendered.application;
        let status = target.reported();
        if (application.order.is_nothing() && !application.policy.hold_bad_versions)
            || self.is_applying(&rendered.tree)
            || status.is_some_and(|status| is_exempt(target, status, rendered))
        {
            return None;
        }
        let fleet = &target.sources.effective.get(&application.repository)?.fleet;
        let mut dependencies = application.order.depends_on.iter();
        let (hold, message) = bad_version(target, application)
            .or_else(|| outside_window(target, application))
            .or_else(|| dependencies.find_map(|dependency| unready_dependency(target, dependency)))
            .or_else(|| {
                turn(
                    target.now,
                    fleet,
                    &target.state.statuses,
                    target.key,
                    rendered,
                )
            })?;
        if matches!(hold, Hold::Dependency | Hold::Turn) {
            out.queue.add_at(target.key, target.now.plus(RECHECK_AFTER));
        }
        self.unsent = rendered.objects.iter().map(Object::key).collect();
        Some(SyncResult::of(SyncState::OutOfSync, hold.as_str(), message))
    }
}

/// Whether the target has begun to apply the inputs, returns to them, or runs the inputs that regraft has just repaired.
fn is_exempt(target: Target<'_>, status: &TargetStatus, rendered: &Rendered) -> bool {
    let mut known = status.applied.iter().chain(&status.verified);
    let runs = status.applied.as_ref().map(|applied| &applied.tree);
    // A floor reaches the cluster without the manifests, so its commit is no reason to deploy those.
    let sets_floors = |incident: &Incident| {
        let mut counts = incident.plan.iter().flat_map(|plan| plan.action.counts());
        counts.any(|count| count.floor.is_some())
    };
    let mut incidents = target
        .open_incidents()
        .filter(|incident| !sets_floors(incident));
    let head = target.state.heads.get(&rendered.application.repository);
    // A commit after the repair waits like any other.
    let is_its_commit = |incident: &Incident| {
        let committed = incident.committed.as_ref();
        committed.is_some_and(|commit| {
            *commit == rendered.revision || head.is_some_and(|head| head.revision == *commit)
        })
    };
    known.any(|inputs| inputs.tree == rendered.tree)
        || incidents.any(|incident| is_its_commit(incident) && runs == Some(&incident.suspect_tree))
        || rollback_of(target.state, rendered).is_some_and(|(incident, restored)| {
            is_its_commit(incident) && restored.keys().any(|key| status.troubles.contains_key(key))
        })
}

/// Whether a person has just run `regraft sync`.
fn is_requested(target: Target<'_>) -> bool {
    let answered = target.reported().map(|status| status.answered_sync);
    let request = target.state.syncs.get(&target.key.application);
    request.is_some_and(|request| {
        request.asked && Some(request.fence) > answered && target.now < request.at.plus(MANUAL_SYNC)
    })
}

/// A version that already runs here holds nothing.
fn bad_version(target: Target<'_>, application: &Application) -> Option<(Hold, String)> {
    if !application.policy.hold_bad_versions
        || target.state.bad_versions.is_empty()
        || is_requested(target)
    {
        return None;
    }
    let running = target.reported().and_then(|status| status.release.as_ref());
    let mut new = target
        .versions()
        .into_iter()
        .filter(|version| running.is_none_or(|release| !release.versions.contains(version)));
    // A person's revert of a repair must arrive where the repair did (I9).
    let is_vetoed = |version: &Version| {
        let mut plans = target
            .incidents()
            .filter_map(|incident| incident.plan.as_ref());
        plans.any(|plan| {
            plan.undoes()
                .versions
                .iter()
                .any(|change| change.to == *version)
                && target.state.vetoes.contains_key(&identity(plan))
        })
    };
    let mark = new
        .find_map(|version| {
            target
                .state
                .bad_version(&version)
                .filter(|_| !is_vetoed(&version))
        })?
        .for_anybody();
    Some((
        Hold::BadVersion,
        format!(
            "{mark}; commit another version (`regraft history {}` shows the failure)",
            application.name
        ),
    ))
}

fn outside_window(target: Target<'_>, application: &Application) -> Option<(Hold, String)> {
    let closed = closed(&application.order.windows, &target.key.cluster, target.now)?;
    if closed.manual_sync && is_requested(target) {
        return None;
    }
    let until = closed
        .until
        .map_or("an unknown time".to_owned(), Timestamp::to_rfc3339);
    let why = match closed.by {
        WindowKind::Deny => "a sync window blocks new commits until",
        WindowKind::Allow => "the next sync window opens at",
    };
    let way = if closed.manual_sync {
        format!("run `regraft sync {}`", application.name)
    } else {
        format!("change `syncWindows` in {}", application.location)
    };
    Some((
        Hold::Window,
        format!("{why} {until}; to apply the commit now, {way}"),
    ))
}

fn unready_dependency(target: Target<'_>, dependency: &Dependency) -> Option<(Hold, String)> {
    let name = &dependency.name;
    let cluster = dependency.cluster.as_ref().unwrap_or(&target.key.cluster);
    let tree = target
        .sources
        .application(name)
        .and_then(|application| target.at_head(&application.repository)?.tree(application));
    let status = target.state.statuses.get(&TargetKey::new(name, cluster));
    let state = match status.zip(tree).filter(|(status, tree)| runs(status, tree)) {
        None => "is not synced".to_owned(),
        Some((status, _)) if !status.health.is_healthy_or_suspended() => {
            format!("is {}", status.health)
        }
        Some((status, _)) if !status.findings.is_empty() => "fails".to_owned(),
        Some((status, _)) => match status.sight() {
            // A verified dependency has proved itself before its source was lost.
            Sight::NotSeen(Some(spot)) if status.verified != status.applied => {
                let message = format!(
                    "regraft cannot tell whether {name} is healthy in {cluster}, because regraft cannot see {}; see `regraft doctor`",
                    spot.source.noun()
                );
                return Some((Hold::Dependency, message));
            }
            Sight::Well(_) | Sight::Failing | Sight::NotSeen(_) => return None,
        },
    };
    let message = format!("{name} {state} in {cluster}; see `regraft describe application {name}`");
    Some((Hold::Dependency, message))
}
