//! Finds the value that a person set before regraft raised it.

use crate::ladder::left_standing;
use regraft_model::field::{FieldPath, Step};
use regraft_model::plan::{Action, Bound, Plan, Purpose};
use regraft_model::{ApplicationName, Incident, ObjectKey, Timestamp};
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

/// The chain of repairs that led a field to its current value in Git, newest first. A person set the value before the last one.
/// Empty if a person set the current value.
pub(crate) fn raises<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    application: &ApplicationName,
    object: &ObjectKey,
    field: &FieldPath,
    current: Value,
) -> Vec<Raise<'a>> {
    let own = incidents.filter(|incident| incident.application == *application);
    let changes = own.filter_map(|incident| {
        let (plan, at) = lasting(incident)?;
        let change = plan.action.adjustment()?;
        let is_same_field = change.object == *object && change.field == *field;
        is_same_field.then_some((at, plan, change))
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

/// The plan that an incident committed and has not reverted. If a person vetoed the revert, the value counts as theirs.
fn lasting(incident: &Incident) -> Option<(&Plan, Timestamp)> {
    if let Some(attempt) = left_standing(incident) {
        return (!incident.is_vetoed()).then_some((&attempt.plan, attempt.committed_at));
    }
    let plan = incident.plan.as_ref();
    let plan = plan.filter(|plan| !matches!(plan.action, Action::TakeBack(_)));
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

/// How regraft raised an object's replicas to `current`, the count in Git; none if it did not.
pub fn raised<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    application: &ApplicationName,
    object: &ObjectKey,
    bound: Bound,
    current: u32,
) -> Option<Raised> {
    let field = ["spec", bound.field(object)].map(|name| Step::Field(name.to_owned()));
    let field = FieldPath::new(field.to_vec());
    let raises = raises(incidents, application, object, &field, current.into());
    let newest = raises.first()?;
    let original = raises.last()?.before.as_u64()?;
    Some(Raised {
        from: u32::try_from(original)
            .ok()
            .filter(|original| *original < current)?,
        purpose: newest.plan.action.scale()?.purpose,
        at: newest.at,
    })
}
