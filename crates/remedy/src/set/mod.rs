//! Sets fields of objects, one after the other, in hand-written files.
//!
//! ```text
//! object ──render──> file and line ──written──> bytes of its values ──place──> where it goes ──splice──> Edit
//!                                                          rendered again: only this field differs ──┘
//! ```
//!
//! Guarantees: no other byte of the file changes, and no other field of any object of the application. Otherwise the change is
//! refused, with advice for a person. Assumptions: the guards check for other readers of the file.

mod built;
mod by_hand;
mod chart_values;
mod extend;
mod floors;
mod generated;
mod join;
mod mentions;
mod overrides;
mod place;
mod refusal;
mod removal;
mod splice;

use crate::edit::restored;
pub(crate) use built::{set_built, unquoted};
pub use by_hand::{candidates, differs_only_in};

pub(crate) use extend::extend;
pub(crate) use floors::{can_set_floor, set_floors};
pub(crate) use join::{combined, joined};
use place::{NoPlace, find};
pub use refusal::{Obstacle, Refusal};
use regraft_model::field::Step;
use regraft_model::plan::{Adjustment, MAX_NEW_BYTES};
use regraft_model::source::links::is_within;
use regraft_model::text::{one_line, truncate};
use regraft_model::{Application, Edit, FieldPath, Location, ObjectKey, SourceFile, SourceTree};
use regraft_render::{Rendered, RenderedObject, Written, is_json, manifests, text_of, written};
use serde_json::{Map, Value};
use splice::{Splice, Text};
use std::borrow::Cow;

/// Longest comment that a message quotes, in bytes.
const MAX_COMMENT_BYTES: usize = 120;

/// The edits that make all changes, one for each file. A change to null removes its field.
///
/// # Errors
/// The first change that cannot be made.
pub fn set_all(
    application: &Application,
    tip: &SourceTree,
    changes: &[Adjustment],
) -> Result<Vec<Edit>, Refusal> {
    let (mut files, mut edits) = (Cow::Borrowed(tip), Vec::new());
    for Adjustment {
        object, field, to, ..
    } in changes
    {
        let value = Some(to).filter(|value| !value.is_null());
        let edit = change(application, &files, object, field, value)?;
        files = Cow::Owned(restored(
            &files,
            &SourceTree::default(),
            std::slice::from_ref(&edit),
        ));
        edits = joined(&edits, edit);
    }
    Ok(edits)
}

/// The edit that gives a field of an object a value: text, a number or a boolean. The file is the one that holds the object
/// at the tip; a field that it does not have yet is added.
///
/// # Errors
/// The obstacle, its location, and advice for a person.
pub fn set(
    application: &Application,
    tip: &SourceTree,
    object: &ObjectKey,
    field: &FieldPath,
    value: &Value,
) -> Result<Edit, Refusal> {
    change(application, tip, object, field, Some(value))
}

/// The same; without a value, it removes the field.
fn change(
    application: &Application,
    tip: &SourceTree,
    object: &ObjectKey,
    field: &FieldPath,
    value: Option<&Value>,
) -> Result<Edit, Refusal> {
    let (removes, value) = (value.is_none(), value.unwrap_or(&Value::Null));
    let before = manifests(application, tip);
    let mut objects = before.objects.iter();
    let found = objects.find(|manifest| manifest.object.key() == *object);
    let found = found.ok_or_else(|| Refusal {
        location: application.location.clone(),
        obstacle: Obstacle::NotInFiles,
        message: format!("no file in `{}` has {object}", application.path),
        action: format!("set `{field}` to {value} in the file or tool that defines the object"),
    })?;
    let request = FieldChange {
        found,
        object,
        field,
        value,
        removes,
    };
    if tip.built.is_some() {
        return Err(Refusal {
            action: format!("set it to {value} in the source files that the object is built from"),
            ..request.refused(Obstacle::Generated, "is produced by a build")
        });
    }
    let file = request.file(application, tip)?;
    let edit = request
        .splice(file)?
        .edit(&found.location.file, file)
        .ok_or_else(|| {
            request.not_spliced(format!(
                "cannot be edited, because the edit would add more than {MAX_NEW_BYTES} bytes"
            ))
        })?;
    let files = restored(tip, &SourceTree::default(), std::slice::from_ref(&edit));
    if request.is_only_difference(&before, &manifests(application, &files)) {
        Ok(edit)
    } else {
        Err(request.not_spliced("cannot be edited without also changing other fields or objects"))
    }
}

/// A requested change to one field of an object.
struct FieldChange<'a> {
    found: &'a RenderedObject,
    object: &'a ObjectKey,
    field: &'a FieldPath,
    value: &'a Value,
    /// Whether to remove the field.
    removes: bool,
}

impl<'a> FieldChange<'a> {
    /// The object's file, if it is the application's own and not generated.
    fn file<'t>(
        &self,
        application: &Application,
        tip: &'t SourceTree,
    ) -> Result<&'t SourceFile, Refusal> {
        let location = &self.found.location;
        let own = tip.files.get(&location.file);
        let own = own.filter(|_| is_within(&location.file, &application.path));
        let file = own.ok_or_else(|| {
            let message = format!(
                "is in a symlinked file outside `{}`, which other applications may use",
                application.path
            );
            self.refused(Obstacle::Linked, message)
        })?;
        let Ok(Cow::Borrowed(text)) = text_of(&file.bytes) else {
            return Err(Refusal {
                action: "save the file as UTF-8".to_owned(),
                ..self.not_spliced("is in a file that is not UTF-8")
            });
        };
        if generated::is_encrypted(text) {
            return Err(self.refused(Obstacle::Generated, "is in a file that SOPS encrypted"));
        }
        match generated::mark(text, location.line) {
            None => Ok(file),
            Some((line, comment)) => Err(Refusal {
                location: Location {
                    line,
                    column: 1,
                    ..location.clone()
                },
                obstacle: Obstacle::Generated,
                message: format!(
                    "regraft does not edit generated files, and this one has the comment `{}`",
                    excerpt(comment)
                ),
                action: format!(
                    "set `{}` of {} to {} in the source that this file is generated from",
                    self.field, self.object, self.value
                ),
            }),
        }
    }

    /// The new text, and where it goes.
    fn splice(&self, file: &SourceFile) -> Result<Splice, Refusal> {
        let location = &self.found.location;
        let object = written(&file.bytes, location).ok_or_else(|| {
            self.not_spliced(
                "cannot be edited, because regraft cannot locate the object in the file's text",
            )
        })?;
        if self.removes {
            let (read, steps) = (&self.found.object.0, self.field.steps());
            let splice = removal::splice(&file.bytes, &object, read, steps);
            return splice.ok_or_else(|| {
                self.not_spliced(
                    "cannot be removed, because the file does not have it as a separate YAML entry",
                )
            });
        }
        if self.value.is_null() || self.value.is_array() || self.value.is_object() {
            let problem = "can only be set to a string, a number or a boolean";
            return Err(self.refused(Obstacle::NotOneValue, problem));
        }
        let place = find(&object, &self.found.object.0, self.field.steps());
        let place = place.map_err(|why| self.no_place(file, &why))?;
        if self.after().as_ref() == Some(&self.found.object.0) {
            return Err(Refusal {
                action: "no edit is needed".to_owned(),
                ..self.refused(Obstacle::Unchanged, format!("is {} already", self.value))
            });
        }
        let text = Text::new(&file.bytes, is_json(&location.file), &object);
        let splice = text.splice(&place, self.value);
        splice.ok_or_else(|| {
            self.not_spliced("is written in a style that regraft cannot edit in place")
        })
    }

    fn no_place(&self, file: &SourceFile, why: &NoPlace<'_>) -> Refusal {
        let (at, problem) = match why {
            NoPlace::NotOne => {
                return self.refused(
                    Obstacle::NotOneValue,
                    "is not a single value, or cannot be located in the object",
                );
            }
            NoPlace::Anchored(at) => (
                at,
                "is part of a YAML anchor (`&`), so an edit could change other fields too",
            ),
            NoPlace::Alias(at) => (
                at,
                "comes from a YAML alias (`*`), so an edit could change other fields too",
            ),
            NoPlace::Merged(at) => (
                at,
                "comes from a YAML merge key (`<<`), so an edit could change other fields too",
            ),
        };
        Refusal {
            location: place_of(at, file, &self.found.location),
            ..self.refused(Obstacle::Shared, problem)
        }
    }

    /// The object with its new value.
    fn after(&self) -> Option<Value> {
        if self.removes {
            return removal::without(&self.found.object.0, self.field.steps());
        }
        let mut object = self.found.object.0.clone();
        *field_mut(&mut object, self.field.steps())? = self.value.clone();
        Some(object)
    }

    /// Whether two renderings differ in exactly this change.
    fn is_only_difference(&self, before: &Rendered, after: &Rendered) -> bool {
        let Some(wanted) = self.after() else {
            return false;
        };
        let problems = |rendered: &Rendered| {
            let problems = rendered.problems.iter();
            let problems =
                problems.map(|problem| (problem.location.file.clone(), problem.reason.clone()));
            problems.collect::<Vec<_>>()
        };
        let is_as_wanted = |(old, new): (&RenderedObject, &RenderedObject)| {
            let wanted = if std::ptr::eq(old, self.found) {
                &wanted
            } else {
                &old.object.0
            };
            old.location.file == new.location.file
                && old.object.key() == new.object.key()
                && new.object.0 == *wanted
        };
        before.objects.len() == after.objects.len()
            && before.objects.iter().zip(&after.objects).all(is_as_wanted)
            && problems(before) == problems(after)
    }

    fn not_spliced(&self, problem: impl Into<String>) -> Refusal {
        self.refused(Obstacle::NotSpliced, problem)
    }

    fn refused(&self, obstacle: Obstacle, problem: impl Into<String>) -> Refusal {
        Refusal {
            location: self.found.location.clone(),
            obstacle,
            message: format!("`{}` of {} {}", self.field, self.object, problem.into()),
            action: if self.removes {
                "remove it by hand".to_owned()
            } else {
                format!("set it to {} by hand", self.value)
            },
        }
    }
}

/// The value at a path. Missing map entries are created.
fn field_mut<'v>(value: &'v mut Value, steps: &[Step]) -> Option<&'v mut Value> {
    steps.iter().try_fold(value, |value, step| {
        if value.is_null() {
            *value = Value::Object(Map::new());
        }
        match value {
            Value::Object(fields) => Some(fields.entry(step.field()?).or_insert(Value::Null)),
            Value::Array(items) => {
                let at = (0..items.len()).find(|at| step.names(*at, &items[*at]))?;
                items.get_mut(at)
            }
            _ => None,
        }
    })
}

/// The line and the column of a value.
fn place_of(value: &Written, file: &SourceFile, object: &Location) -> Location {
    let before = &file.bytes[..value.bytes.start.min(file.bytes.len())];
    let line_start = before.iter().rposition(|byte| *byte == b'\n');
    let line_start = line_start.map_or(0, |end| end + 1);
    let lines = before.iter().filter(|byte| **byte == b'\n').count();
    let column = String::from_utf8_lossy(&before[line_start..]);
    let column = column.trim_start_matches('\u{feff}').chars().count();
    let number = |count: usize| u32::try_from(count + 1).unwrap_or(u32::MAX);
    Location {
        file: object.file.clone(),
        line: number(lines),
        column: number(column),
    }
}

/// The part of a comment that a message quotes.
fn excerpt(comment: &str) -> String {
    truncate(&one_line(comment), MAX_COMMENT_BYTES)
}
