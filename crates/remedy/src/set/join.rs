//! Joins edits into one edit for each file.
//!
//! Guarantees: the joined edit names only blobs that Git holds, and carries no text but the new values.

use super::splice::Splice;
use crate::splice::{edit_of, push};
use regraft_model::plan::Part;
use regraft_model::{Edit, SourceFile};
use std::ops::Range;

/// The earlier edits and one more, which was made for their result. They are sorted by path.
pub(crate) fn joined(earlier: &[Edit], next: Edit) -> Vec<Edit> {
    let mut edits = earlier.to_vec();
    match edits.iter_mut().find(|edit| edit.path == next.path) {
        None => edits.push(next),
        Some(edit) => {
            let parts = next.parts.into_iter().flat_map(|part| match part {
                Part::Held { start, end, .. } => slice(&edit.parts, start..end),
                new @ Part::New { .. } => vec![new],
            });
            edit.parts = parts.collect();
            edit.after = next.after;
        }
    }
    edits.sort();
    edits
}

/// The parts that make these bytes of a file.
fn slice(parts: &[Part], bytes: Range<usize>) -> Vec<Part> {
    let mut offset = 0;
    let within = parts.iter().filter_map(|part| {
        let from = bytes.start.saturating_sub(offset);
        let to = bytes.end.saturating_sub(offset).min(part.size());
        offset += part.size();
        if from >= to {
            return None;
        }
        Some(match part {
            Part::Held { blob, start, .. } => Part::Held {
                blob: blob.clone(),
                start: start + from,
                end: start + to,
            },
            Part::New { text } => Part::New {
                text: text.get(from..to)?.to_owned(),
            },
        })
    });
    within.collect()
}

/// One edit with the changes of two that were made for the same file; none if they touch the same bytes differently.
pub(crate) fn combined(one: &Edit, other: &Edit, file: &SourceFile) -> Option<Edit> {
    let mut changes = splices(one, file)?;
    changes.extend(splices(other, file)?);
    changes.sort_by_key(|splice| (splice.at.start, splice.at.end));
    changes.dedup();
    let (mut parts, mut held_from) = (Vec::new(), None);
    for Splice { at, text } in changes {
        if held_from.is_some_and(|from| at.start <= from) {
            return None;
        }
        push(&mut parts, file, held_from.unwrap_or(0)..at.start);
        parts.push(Part::New { text });
        held_from = Some(at.end);
    }
    push(&mut parts, file, held_from.unwrap_or(0)..file.bytes.len());
    edit_of(&one.path, &[file], parts)
}

/// The places where an edit departs from its file; none if it takes bytes from elsewhere.
fn splices(edit: &Edit, file: &SourceFile) -> Option<Vec<Splice>> {
    let (mut splices, mut held_to, mut text) = (Vec::new(), 0, String::new());
    let end = Part::Held {
        blob: file.blob.clone(),
        start: file.bytes.len(),
        end: file.bytes.len(),
    };
    for part in edit.parts.iter().chain([&end]) {
        match part {
            Part::New { text: new } => text.push_str(new),
            Part::Held { blob, start, end } if *blob == file.blob && held_to <= *start => {
                if held_to < *start || !text.is_empty() {
                    splices.push(Splice {
                        at: held_to..*start,
                        text: std::mem::take(&mut text),
                    });
                }
                held_to = *end;
            }
            Part::Held { .. } => return None,
        }
    }
    (!edit.parts.is_empty()).then_some(splices)
}
