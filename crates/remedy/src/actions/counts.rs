//! The replica counts of one cluster, and their changes.
//!
//! regraft's own applications get a floor in their `overrides`. That needs no build, is no release, and reaches a cluster whose
//! rollout is paused. Flux and Argo CD know no such floors, so their applications get an edit of the manifests.

use crate::case::{Case, Stop};
use crate::set::can_set_floor;
use regraft_model::overrides::bounds_of;
use regraft_model::plan::{Action, Count, FloorChange, Rescale, Scale};
use regraft_model::{Application, ClusterName, Object, Signal, TargetKey};
use std::borrow::Cow;
use std::collections::BTreeSet;

/// An object with the counts that a cluster gets.
#[must_use]
pub fn in_cluster<'a>(
    application: &Application,
    cluster: &ClusterName,
    object: &'a Object,
) -> Cow<'a, Object> {
    let counts = application.overrides.get(cluster);
    let changed = counts.and_then(|counts| counts.applied_to(object));
    changed.map_or(Cow::Borrowed(object), Cow::Owned)
}

/// Whether a cluster has a floor for the workload of a signal. Such pods go without the word of other clusters.
#[must_use]
pub fn has_floor(application: &Application, cluster: &ClusterName, signal: &Signal) -> bool {
    let object = signal.autoscaler.as_ref().unwrap_or(&signal.workload);
    application.overrides.get(cluster).is_some_and(|counts| {
        let mut bounds = bounds_of(object).iter();
        bounds.any(|bound| counts.at_least.get(object, *bound).is_some())
    })
}

/// Whether regraft answers a signal about replicas in its cluster alone.
///
/// If it cannot edit the Application, it edits the manifests. With `overrides` it pages instead, because those may hide that edit.
pub(crate) fn is_scaled_alone(case: &Case<'_>, cluster: &ClusterName, signal: &Signal) -> bool {
    let application = case.application;
    if signal.class.is_over() {
        return case.definition.is_some() && has_floor(application, cluster, signal);
    }
    let object = signal.autoscaler.as_ref().unwrap_or(&signal.workload);
    signal.replicas > 0
        && application.scales_each_cluster()
        && (!application.overrides.is_empty() || can_set_floor(case, cluster, object))
}

/// A scaling in one cluster. `object` is the one in the manifests. The result is never below the count that a person has set.
pub(crate) fn count(
    case: &Case<'_>,
    cluster: &ClusterName,
    object: &Object,
    mut scale: Scale,
) -> Count {
    let application = case.application;
    let target = TargetKey::new(&application.name, cluster);
    let floor = application.deployer.is_none().then(|| {
        let counts = application
            .overrides
            .get(cluster)
            .cloned()
            .unwrap_or_default();
        let chosen = counts.without_floor(object, scale.bound);
        // A person may have lowered their number meanwhile. The old one must not stay as a floor.
        if !scale.is_raise() && had_no_floor(case, &target, &scale) {
            scale.to = chosen;
        }
        scale.to = scale.to.max(chosen);
        FloorChange {
            from: counts.at_least.get(scale.object(), scale.bound),
            to: Some(scale.to).filter(|to| *to > chosen),
        }
    });
    Count {
        target,
        scale,
        floor,
    }
}

/// Whether a scaling returns to a count that regraft once raised by adding the first floor.
fn had_no_floor(case: &Case<'_>, target: &TargetKey, back: &Scale) -> bool {
    let repairs = case
        .incidents
        .iter()
        .flat_map(|incident| incident.repairs());
    let mut counts = repairs.flat_map(|repair| repair.plan.action.counts());
    counts.any(
        |Count {
             target: raised_in,
             scale,
             floor,
         }| {
            (raised_in, scale.object(), scale.bound, scale.from)
                == (target, back.object(), back.bound, back.to)
                && floor.is_some_and(|floor| floor.from.is_none())
        },
    )
}

/// The action of those counts that change something. Without any, it is the first obstacle.
pub(crate) fn rescale(
    case: &Case<'_>,
    drafts: impl IntoIterator<Item = Result<Count, Stop>>,
    lost: BTreeSet<ClusterName>,
) -> Result<Action, Stop> {
    let (mut counts, mut obstacle) = (Vec::new(), None);
    for draft in drafts {
        match draft {
            Ok(count) if count.floor.is_some_and(|floor| floor.from == floor.to) => {}
            Ok(count) => counts.push(count),
            Err(stop) => obstacle = obstacle.or(Some(stop)),
        }
    }
    if counts.is_empty() {
        return Err(obstacle
            .unwrap_or_else(|| Stop::superseded(case, "Git already specifies these replicas")));
    }
    Ok(Action::Rescale(Rescale { counts, lost }))
}

/// The action that restores the floors from before a rescaling, unless a person has changed one since.
pub(crate) fn undone(case: &Case<'_>, done: &Rescale) -> Result<Action, Stop> {
    let undo = |count: &Count| {
        let Count {
            target,
            scale,
            floor,
        } = count.clone();
        let floor = floor.filter(|floor| floor_of(case.application, count) == floor.to);
        let changed = || {
            Stop::superseded(
                case,
                &format!("someone has scaled {} since", scale.workload),
            )
        };
        let FloorChange { from, to } = floor.ok_or_else(changed)?;
        Ok(Count {
            target,
            floor: Some(FloorChange { from: to, to: from }),
            scale: Scale {
                from: scale.to,
                to: scale.from,
                ..scale
            },
        })
    };
    rescale(case, done.counts.iter().map(undo), BTreeSet::new())
}

/// The entry of `atLeast` that an application has now in the place of a count.
#[must_use]
pub fn floor_of(application: &Application, Count { target, scale, .. }: &Count) -> Option<u32> {
    let counts = application.overrides.get(&target.cluster)?;
    counts.at_least.get(scale.object(), scale.bound)
}
