//! Reverts of workloads that were parked at the revision to restore.
//!
//! Guarantees: regraft pushes no revert by itself that switches a failing workload off. Without pods, that workload would look
//! repaired.

use crate::case::{Case, Stop};
use crate::guards::status;
use crate::history::{self, objects_of};
use crate::hooks::without_hooks;
use crate::partial::{build, parts_of};
use crate::revert::{Revert, touch, touched_objects};
use regraft_model::parked::Parking;
use regraft_model::{ObjectKey, Seconds};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// A release that has run for this long is no longer undone unasked for the sake of a workload that has just started.
const ESTABLISHED_AFTER: Seconds = Seconds(24 * 3600);

/// The same revert without the hunk that takes the replicas of a failing workload away. If no such part restores the verified
/// inputs, the whole revert stays, and [`dangers`] asks a person.
pub(crate) fn keep_replicas<'a>(case: &Case<'a>, whole: Revert<'a>) -> Result<Revert<'a>, Stop> {
    if !switched_off(&whole).any(|(_, parking)| parking == Parking::ScaledToZero) {
        return Ok(whole);
    }
    let tip = manifests(case.application, &case.history.tip);
    for edits in parts_of(case, &whole.edits) {
        let Some(after) = build(case, &edits)? else {
            continue;
        };
        if history::inputs(&after, &whole.failing) != whole.restored_inputs {
            continue;
        }
        let objects = without_hooks(case.application, touched_objects(&tip, &after));
        let part = Revert {
            edits,
            is_partial: true,
            touched: objects.iter().map(touch).collect(),
            objects,
            ..whole.clone()
        };
        if switched_off(&part).next().is_none() {
            return Ok(part);
        }
    }
    Ok(whole)
}

/// Whether one of these workloads has no replicas at the revision to restore.
pub(crate) fn was_scaled_to_zero(case: &Case<'_>, workloads: &BTreeSet<ObjectKey>) -> bool {
    let base = manifests(case.application, &case.history.base);
    objects_of(&base).any(|object| {
        Parking::in_spec(object) == Some(Parking::ScaledToZero) && workloads.contains(&object.key())
    })
}

/// What a person has to approve in such a revert, as clauses that follow "it".
pub(crate) fn dangers(case: &Case<'_>, revert: &Revert<'_>) -> Vec<String> {
    if case.incident.request.is_some() {
        return Vec::new();
    }
    let stopped = switched_off(revert).map(|(key, _)| format!("switches {key} off"));
    let undone = established(case, revert).map(|key| format!("undoes a verified release of {key}"));
    stopped.chain(undone).collect()
}

/// The failing workloads that run now, and that the revert would park.
fn switched_off<'r>(revert: &'r Revert<'_>) -> impl Iterator<Item = (&'r ObjectKey, Parking)> {
    let (failing, objects) = (&revert.failing, &revert.objects);
    failing.iter().filter_map(move |key| {
        let (now, after) = objects.get(key)?;
        if Parking::in_spec(now.as_ref()?).is_some() {
            return None;
        }
        Some((key, Parking::in_spec(after.as_ref()?)?))
    })
}

/// The last good inputs of a parked workload may be many releases old. Finds a running workload that would go back with them.
fn established<'r>(case: &Case<'_>, revert: &'r Revert<'_>) -> Option<&'r ObjectKey> {
    case.incident.targets.keys().find_map(|cluster| {
        let status = status(case, cluster)?;
        let untried = |key: &ObjectKey| status.untried.get(&key.to_string());
        let good = revert
            .failing
            .iter()
            .find_map(|key| untried(key)?.last_good.as_ref())?;
        let is_far = status.verified.as_ref()?.at > good.verified.at
            && (revert.suspects.len() > 1 || case.now >= good.until.plus(ESTABLISHED_AFTER));
        let mut touched = revert.objects.keys();
        touched
            .find(|key| is_far && key.workload_kind().is_healed_service() && untried(key).is_none())
    })
}
