//! Sets and removes the entries of `atLeast` in an Application's `overrides`.
//!
//! Guarantees: no other value of the file changes.

use super::join::joined;
use super::overrides::Document;
use super::{field_mut, generated, removal};
use crate::case::{Case, Stop};
use crate::splice::assemble;
use regraft_model::field::Step;
use regraft_model::overrides::Counts;
use regraft_model::plan::{Bound, Count};
use regraft_model::{ClusterName, Edit, Location, ObjectKey, SourceFile};
use regraft_render::values;
use serde_json::Value;

/// The edit of the Application's file that makes these changes.
pub(crate) fn set_floors(case: &Case<'_>, counts: &[Count]) -> Result<Vec<Edit>, Stop> {
    let location = &case.application.location;
    let (mut file, mut edits) = (case.definition.cloned(), Vec::new());
    for count in counts {
        let steps = steps_of(
            &count.target.cluster,
            count.scale.object(),
            count.scale.bound,
        );
        let value = count.floor.and_then(|floor| floor.to);
        let edited = file.and_then(|file| edited(location, &file, &steps, value));
        let (edit, after) = edited.ok_or_else(|| refusal(location, &steps, value))?;
        (edits, file) = (joined(&edits, edit), Some(after));
    }
    Ok(edits)
}

/// Whether regraft can write a floor for an object into the Application's file.
pub(crate) fn can_set_floor(case: &Case<'_>, cluster: &ClusterName, object: &ObjectKey) -> bool {
    let (location, steps) = (
        &case.application.location,
        steps_of(cluster, object, Bound::Most),
    );
    case.definition
        .is_some_and(|file| edited(location, file, &steps, Some(u32::MAX)).is_some())
}

fn steps_of(cluster: &ClusterName, object: &ObjectKey, bound: Bound) -> [Step; 6] {
    let (cluster, field) = (cluster.as_str(), Counts::field(object, bound));
    ["spec", "overrides", cluster, "atLeast", field, &object.name]
        .map(|name| Step::Field(name.to_owned()))
}

/// The edit of one entry, and the file after it. Without a value, the edit removes the entry.
fn edited(
    location: &Location,
    file: &SourceFile,
    steps: &[Step],
    value: Option<u32>,
) -> Option<(Edit, SourceFile)> {
    let (path, text) = (&location.file, str::from_utf8(&file.bytes).ok()?);
    if generated::mark(text.trim_start_matches('\u{feff}'), location.line).is_some() {
        return None;
    }
    let mut documents = values(path, &file.bytes);
    let own = documents
        .iter()
        .rposition(|(at, _)| at.line <= location.line)?;
    let document = Document::of(path, &file.bytes, documents[own].clone())?;
    let wanted = &mut documents[own].1;
    let (_, splice) = match value.map(Value::from) {
        Some(value) => {
            let guess = document.set(steps, &value)?;
            *field_mut(wanted, steps)? = value;
            guess
        }
        None => {
            *wanted = removal::without(wanted, steps)?;
            document.remove(steps)?
        }
    };
    let edit = splice.edit(path, file)?;
    let after = SourceFile {
        blob: edit.after.clone()?,
        mode: file.mode,
        bytes: assemble(&edit.parts, &[file])?,
    };
    let read = values(path, &after.bytes)
        .into_iter()
        .map(|(_, value)| value);
    read.eq(documents.into_iter().map(|(_, value)| value))
        .then_some((edit, after))
}

fn refusal(location: &Location, steps: &[Step], value: Option<u32>) -> Stop {
    let field = Vec::from_iter(steps.iter().filter_map(Step::field)).join(".");
    let action = value.map_or_else(
        || format!("remove `{field}`"),
        |value| format!("set `{field}` to {value}"),
    );
    let message = format!(
        "{location}: regraft cannot edit this Application, because its file is generated, is not in Git, or shares the value through a YAML anchor; {action} by hand"
    );
    Stop::escalate("CannotEdit", message)
}
