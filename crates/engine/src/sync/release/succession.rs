//! Derives a target's next release from the last one and from the cause of the change.

use super::full_name;
use crate::deployed::{has_effect, runs_on};
use crate::{Rendered, Target};
use regraft_model::order::Occasion;
use regraft_model::plan::Action;
use regraft_model::release::{EarlierRelease, Release, ReleaseValues};
use regraft_model::{Incident, Phase, Plan, PlanId, Revision, Seconds, Timestamp};

/// The cause of a change in an application's inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// A person, or any tool but regraft: a release that runs hooks.
    Person,
    /// regraft rolled a release back: a release without hooks, as `helm rollback` makes.
    Rollback(PlanId),
    /// regraft scaled or restarted a workload, set a limit, or reverted a part of an unfinished release: no new release.
    Adjustment(PlanId),
}

/// The release that the cluster has, if this application installed it under its current name.
pub(super) fn last_release(
    target: Target<'_>,
    base: &Rendered,
    seen_at: Timestamp,
) -> Option<Release> {
    let inventory = target.inventory()?;
    let name = full_name(&base.application);
    if let Some(stored) = inventory.notes.release.as_deref() {
        return (stored.name == name).then(|| stored.clone());
    }
    // An earlier version applied it, or it had no hooks then. Its templates saw the default context.
    let status = target.reported()?;
    let applied = status.applied.as_ref();
    let applied = applied.filter(|_| !inventory.entries.is_empty())?;
    // A blocked object keeps the status at older inputs, although hooks have run for the newest.
    let mut notes = inventory.notes.ran.values();
    let has_begun = notes.any(|note| Some(note) == base.shape.as_ref())
        && status.releases.last() != base.shape.as_ref();
    let (tree, shape, hooks) = if applied.tree == base.tree {
        (&base.tree, base.shape.clone(), status.unfinished)
    } else if has_begun {
        let hooks = status.unfinished.or(Some(Occasion::Upgrade));
        (&base.tree, base.shape.clone(), hooks)
    } else {
        let shape = status.releases.last().cloned();
        (&applied.tree, shape, status.unfinished)
    };
    let shape = shape.unwrap_or_default();
    Some(Release {
        name,
        number: 1,
        id: shape.clone(),
        tree: tree.clone(),
        seen_at: applied.at.min(seen_at),
        shape,
        hooks,
        is_finished: hooks.is_none(),
        ..Release::default()
    })
}

/// The cause of the change since the last release. In doubt it is a person: a skipped migration does more harm than a
/// repeated one.
pub(super) fn cause_of_change(target: Target<'_>, base: &Rendered, last: &Release) -> Cause {
    let incidents = target.state.incidents.values();
    let incidents = incidents.filter(|incident| incident.repository == base.application.repository);
    for incident in incidents {
        let repairs = incident
            .repairs()
            .filter(|repair| repair.at >= last.seen_at);
        let committed = repairs.map(|repair| (repair.plan, Some(repair.committed)));
        // The head may show a commit before its incident does.
        let is_under_way = matches!(incident.phase, Phase::Locked | Phase::Proposed);
        let under_way = incident.plan.iter().filter(|_| is_under_way);
        for (plan, commit) in committed.chain(under_way.map(|plan| (plan, None))) {
            if last.repair.as_ref() == Some(&plan.id) || !has_repair(base, plan, commit) {
                continue;
            }
            let is_rollback = matches!(plan.action, Action::Rollback(_));
            let is_known = base.shape.as_ref() == Some(&last.shape)
                || (is_rollback && has_run(target, base, last));
            if !is_known && !is_only_change(incident, commit, base, last) {
                continue;
            }
            // After a partial rollback, the rest of an unfinished release still needs its hooks.
            return if is_rollback && (is_known || last.due().is_none()) {
                Cause::Rollback(plan.id.clone())
            } else {
                Cause::Adjustment(plan.id.clone())
            };
        }
    }
    Cause::Person
}

/// Whether a cluster has run these inputs before. A cluster that missed them still needs their hooks.
fn has_run(target: Target<'_>, base: &Rendered, last: &Release) -> bool {
    let status = target.reported();
    let verified = status.and_then(|status| status.verified.as_ref());
    let reported = status.iter().flat_map(|status| &status.releases);
    let mut shapes = last
        .earlier
        .iter()
        .map(|earlier| &earlier.shape)
        .chain(reported);
    verified.is_some_and(|verified| verified.tree == base.tree)
        || shapes.any(|shape| Some(shape) == base.shape.as_ref())
}

/// Whether the inputs contain a plan's change.
fn has_repair(base: &Rendered, plan: &Plan, commit: Option<&Revision>) -> bool {
    let (name, rollback) = (&base.application.name, plan.undoes());
    if plan.action.operation().is_some() {
        false
    } else if commit == Some(&base.revision) {
        true
    } else if plan.application == *name {
        has_effect(plan, base)
    } else {
        let restored = rollback.also_restores.get(name);
        restored.is_some_and(|restored| runs_on(restored, base))
    }
}

/// Whether the commit of an incident is the only change since the last release.
fn is_only_change(
    incident: &Incident,
    commit: Option<&Revision>,
    base: &Rendered,
    last: &Release,
) -> bool {
    incident.suspect_tree == last.tree
        && commit.map_or(incident.phase == Phase::Locked, |commit| {
            *commit == base.revision
        })
}

/// The release after `last`. The caller adds its objects and, for a person, the cluster's capabilities.
pub(super) fn successor(
    last: Option<&Release>,
    cause: &Cause,
    base: &Rendered,
    seen_at: Timestamp,
) -> Release {
    let mut next = last.cloned().unwrap_or_default();
    next.name = full_name(&base.application);
    next.seen_at = seen_at;
    if let Cause::Rollback(plan) | Cause::Adjustment(plan) = cause {
        next.repair = Some(plan.clone());
    }
    if let Cause::Adjustment(_) = cause {
        return next;
    }
    let is_install = last.is_none_or(|last| last.due() == Some(Occasion::Install));
    next.number = next.number.saturating_add(1);
    next.id = format!("{}-{}", next.number, seen_at.0);
    next.is_finished = false;
    // Templates often print whole seconds.
    let time = seen_at.max(next.context.release.time.plus(Seconds(1)));
    let (occasion, revision) = if is_install {
        (Occasion::Install, 1)
    } else {
        (Occasion::Upgrade, next.number)
    };
    let fresh = ReleaseValues {
        occasion,
        revision,
        time,
    };
    if *cause == Cause::Person {
        next.hooks = Some(occasion);
        (next.context.release, next.context.cluster) = (fresh, None);
    } else {
        // The pods that still run the restored release stay.
        let mut earlier = next.earlier.iter().rev();
        let restored = earlier.find(|earlier| Some(&earlier.shape) == base.shape.as_ref());
        next.context.release = restored.map_or(fresh, |earlier| earlier.values);
        // An install that has not finished still needs its hooks.
        next.hooks = is_install.then_some(Occasion::Install);
    }
    if let Some(last) = last.filter(|last| last.is_finished && !last.shape.is_empty()) {
        next.earlier.retain(|earlier| earlier.shape != last.shape);
        next.earlier.push(EarlierRelease {
            shape: last.shape.clone(),
            values: last.context.release,
        });
        let excess = next.earlier.len().saturating_sub(Release::MAX_EARLIER);
        next.earlier.drain(..excess);
    }
    next
}
