//! Finds the value that a person set before regraft raised it.

use crate::ladder::left_standing;
use regraft_model::field::{FieldPath, Step};
use regraft_model::plan::{Action, Adjustment, Bound, Count, Plan, Purpose};
use regraft_model::{ApplicationName, ClusterName, Incident, ObjectKey, TargetKey, Timestamp};
use serde_json::Value;
use std::cmp::Reverse;

/// A repair that raised a value.
#[derive(Clone, Debug)]
pub(crate) struct Raise<'a> {
    /// Its plan.
    pub(crate) plan: &'a Plan,
    /// When it was committed.
    at: Timestamp,
    /// The value before it.
    pub(crate) before: Value,
}

/// The chain of repairs that led a field to its current value in the manifests, newest first. A person set the value before the last
/// one. Empty if a person set the current value.
pub(crate) fn raises<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    application: &ApplicationName,
    object: &ObjectKey,
    field: &FieldPath,
    current: Value,
) -> Vec<Raise<'a>> {
    chain(incidents, (application, None), (object, field), current)
}

/// An application, and the cluster whose floors count too.
type Place<'p> = (&'p ApplicationName, Option<&'p ClusterName>);

fn chain<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    place: Place<'_>,
    field: (&ObjectKey, &FieldPath),
    current: Value,
) -> Vec<Raise<'a>> {
    let own = incidents.filter(|incident| incident.concerns(place.0));
    let changes = own.filter_map(|incident| {
        let (plan, at) = lasting(incident)?;
        let mut changes = changes_in(plan, place).into_iter();
        Some((
            at,
            plan,
            changes.find(|change| (&change.object, &change.field) == field)?,
        ))
    });
    let mut changes: Vec<_> = changes.collect();
    changes.sort_by_key(|(at, ..)| Reverse(*at));
    let mut value = current;
    let raises = changes.into_iter().map_while(|(at, plan, change)| {
        if change.to != value {
            return None;
        }
        value.clone_from(&change.from);
        let before = change.from;
        Some(Raise { plan, at, before })
    });
    raises.collect()
}

fn changes_in(plan: &Plan, (application, cluster): Place<'_>) -> Vec<Adjustment> {
    let Action::Rescale(rescale) = &plan.action else {
        return Vec::from_iter(plan.action.adjustment());
    };
    let own = rescale.counts.iter().filter(|count| {
        count.target.application == *application
            && (count.floor.is_none() || cluster == Some(&count.target.cluster))
    });
    own.map(Count::adjustment).collect()
}

/// The plan that an incident committed and has not reverted. If a person vetoed the revert, the value counts as theirs.
fn lasting(incident: &Incident) -> Option<(&Plan, Timestamp)> {
    if let Some(attempt) = left_standing(incident) {
        return (!incident.is_vetoed()).then_some((&attempt.plan, attempt.committed_at));
    }
    let plan = incident.plan.as_ref();
    let plan = plan.filter(|plan| {
        !incident.takes_back_rung(plan) && !matches!(plan.action, Action::TakeBack(_))
    });
    plan.zip(incident.committed_at)
}

/// The replicas that regraft raised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Raised {
    /// The count that a person set.
    pub from: u32,
    /// The purpose of the newest raise.
    pub purpose: Purpose,
    /// When the newest raise was committed.
    pub at: Timestamp,
}

/// How regraft raised an object's replicas to `current`, the count in the manifests; none if it did not.
pub fn raised<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    application: &ApplicationName,
    object: &ObjectKey,
    bound: Bound,
    current: u32,
) -> Option<Raised> {
    summary(
        &count_raises(incidents, (application, None), object, bound, current),
        current,
    )
}

/// The same for the count that one cluster gets.
pub fn raised_in<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    target: &TargetKey,
    object: &ObjectKey,
    bound: Bound,
    current: u32,
) -> Option<Raised> {
    let place = (&target.application, Some(&target.cluster));
    summary(
        &count_raises(incidents, place, object, bound, current),
        current,
    )
}

/// The count that a cluster had before failovers raised it to `current`; none if they did not.
pub fn before_failover<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    target: &TargetKey,
    object: &ObjectKey,
    bound: Bound,
    current: u32,
) -> Option<u32> {
    let place = (&target.application, Some(&target.cluster));
    let raises = count_raises(incidents, place, object, bound, current);
    let failovers = raises
        .iter()
        .take_while(|raise| raise.plan.action.is_failover());
    lower_count(failovers.last()?, current)
}

/// The chain of a count, without the failovers that were taken back.
fn count_raises<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    place: Place<'_>,
    object: &ObjectKey,
    bound: Bound,
    current: u32,
) -> Vec<Raise<'a>> {
    let field = ["spec", bound.field(object)].map(|name| Step::Field(name.to_owned()));
    let field = FieldPath::new(field.to_vec());
    let mut is_taken_back = false;
    let mut raises = chain(incidents, place, (object, &field), current.into());
    raises.retain(|Raise { plan, .. }| {
        is_taken_back =
            plan.action.is_failover() && (is_taken_back || plan.action.remedy().is_none());
        !is_taken_back
    });
    raises
}

fn summary(raises: &[Raise<'_>], current: u32) -> Option<Raised> {
    let newest = raises.first()?;
    Some(Raised {
        from: lower_count(raises.last()?, current)?,
        purpose: newest.plan.action.scale()?.purpose,
        at: newest.at,
    })
}

fn lower_count(raise: &Raise<'_>, current: u32) -> Option<u32> {
    let before = u32::try_from(raise.before.as_u64()?).ok();
    before.filter(|before| *before < current)
}
