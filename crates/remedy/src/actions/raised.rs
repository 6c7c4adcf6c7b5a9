//! What a person asked for, where regraft has raised a value since.

use crate::ladder::left_standing;
use regraft_model::field::{FieldPath, Step};
use regraft_model::plan::{Action, Bound, Plan, Purpose};
use regraft_model::{ApplicationName, Incident, ObjectKey, Timestamp};
use serde_json::Value;
use std::cmp::Reverse;

/// A repair of ours that raised a value.
#[derive(Clone, Debug)]
pub(crate) struct Raise<'a> {
    /// Its plan.
    pub(crate) plan: &'a Plan,
    /// When it was committed.
    at: Timestamp,
    /// The value before it.
    pub(crate) before: Value,
}

/// The repairs of ours that led a field of an object to the value that Git has now, the newest first: the value before the last
/// of them is a person's. None where a person wrote what is there.
pub(crate) fn raises<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    application: &ApplicationName,
    object: &ObjectKey,
    field: &FieldPath,
    now: Value,
) -> Vec<Raise<'a>> {
    let own = incidents.filter(|incident| incident.application == *application);
    let changes = own.filter_map(|incident| {
        let (plan, at) = lasting(incident)?;
        let change = plan.action.adjustment()?;
        let is_it = change.object == *object && change.field == *field;
        is_it.then_some((at, plan, change))
    });
    let mut changes: Vec<_> = changes.collect();
    changes.sort_by_key(|(at, ..)| Reverse(*at));
    let mut value = now;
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

/// The commit of an incident that it has not taken back. A value whose take-back a person forbade is that person's.
fn lasting(incident: &Incident) -> Option<(&Plan, Timestamp)> {
    if let Some(attempt) = left_standing(incident) {
        return (!incident.is_vetoed()).then_some((&attempt.plan, attempt.committed_at));
    }
    let plan = incident.plan.as_ref();
    let plan = plan.filter(|it| !matches!(it.action, Action::TakeBack(_)));
    plan.zip(incident.committed_at)
}

/// The replicas that regraft raised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Raised {
    /// Those that a person asked for.
    pub from: u32,
    /// What the newest of them are for.
    pub purpose: Purpose,
    /// When they were committed.
    pub at: Timestamp,
}

/// What regraft made of the replicas that a person asked for in an object; none where nothing: `now` are those in Git.
pub fn raised<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    application: &ApplicationName,
    object: &ObjectKey,
    bound: Bound,
    now: u32,
) -> Option<Raised> {
    let field = ["spec", bound.field(object)].map(|it| Step::Field(it.to_owned()));
    let field = FieldPath::new(field.to_vec());
    let raises = raises(incidents, application, object, &field, now.into());
    let newest = raises.first()?;
    let asked = raises.last()?.before.as_u64()?;
    Some(Raised {
        from: u32::try_from(asked).ok().filter(|asked| *asked < now)?,
        purpose: newest.plan.action.scale()?.purpose,
        at: newest.at,
    })
}
