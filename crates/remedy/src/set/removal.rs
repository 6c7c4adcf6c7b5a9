//! Removes a field from a file, together with the maps that held nothing else.
//!
//! Assumptions: the caller renders the file again and compares.

use super::splice::Splice;
use regraft_model::field::Step;
use regraft_render::{Entry, Form, Layout, Written};
use serde_json::Value;
use std::ops::Range;

/// The splice that removes a field; none if the document does not write it as an entry of its own.
pub(super) fn splice(
    bytes: &[u8],
    document: &Written,
    read: &Value,
    steps: &[Step],
) -> Option<Splice> {
    let (last, above) = outermost(read, steps)?.split_last()?;
    let (mut written, mut read) = (document, read);
    for step in above {
        (written, read) = match &written.form {
            Form::List(items) => {
                let at = position(read, step)?;
                (items.get(at)?, &read[at])
            }
            _ => {
                let name = step.field()?;
                (&written.entry(&name)?.value, read.get(&*name)?)
            }
        };
    }
    let entry = written.entry(&last.field()?)?;
    let entry = entry.key.bytes.start..end_of(entry)?;
    let at = match written.form {
        Form::Map(Layout::Block, _) => whole_lines(bytes, entry)?,
        _ => with_comma(bytes, entry),
    };
    let text = String::new();
    Some(Splice { at, text })
}

/// An object without a field, and without the maps that held nothing else.
pub(super) fn without(object: &Value, steps: &[Step]) -> Option<Value> {
    let (last, above) = outermost(object, steps)?.split_last()?;
    let mut object = object.clone();
    let map = super::field_mut(&mut object, above)?.as_object_mut()?;
    map.remove(&*last.field()?)?;
    Some(object)
}

/// The path of the outermost entry that holds only this field. The object's own fields, such as `spec`, stay.
fn outermost<'s>(object: &Value, steps: &'s [Step]) -> Option<&'s [Step]> {
    let (mut value, mut length) = (object, steps.len());
    let mut is_in_list = false;
    for (index, step) in steps.iter().enumerate() {
        let is_alone = value.as_object().is_some_and(|map| map.len() == 1);
        if !is_alone || is_in_list || index < 2 {
            length = index + 1;
        }
        is_in_list = value.is_array();
        value = if is_in_list {
            &value[position(value, step)?]
        } else {
            value.get(&*step.field()?)?
        };
    }
    steps.get(..length)
}

fn position(list: &Value, step: &Step) -> Option<usize> {
    let mut items = list.as_array()?.iter().enumerate();
    items.position(|(at, item)| step.names(at, item))
}

/// The byte after the last value of an entry.
fn end_of(entry: &Entry) -> Option<usize> {
    match &entry.value.form {
        Form::Map(Layout::Block, entries) => end_of(entries.last()?),
        _ => Some(entry.value.bytes.end),
    }
}

/// The lines of an entry; none if it shares its first line with a list's dash.
fn whole_lines(bytes: &[u8], entry: Range<usize>) -> Option<Range<usize>> {
    let is_break = |byte: &u8| *byte == b'\n';
    let before = bytes.get(..entry.start)?.iter().rposition(is_break)?;
    if !bytes[before..entry.start].trim_ascii().is_empty() {
        return None;
    }
    Some(match bytes.get(entry.end..)?.iter().position(is_break) {
        Some(end) => before + 1..entry.end + end + 1,
        // The file has no final line break; keep it that way.
        None => before - usize::from(bytes[..before].ends_with(b"\r"))..bytes.len(),
    })
}

/// An entry in flow style, with the comma that separates it from a neighbour.
fn with_comma(bytes: &[u8], entry: Range<usize>) -> Range<usize> {
    if let Some(rest) = bytes[entry.end..].trim_ascii_start().strip_prefix(b",") {
        return entry.start..bytes.len() - rest.trim_ascii_start().len();
    }
    let before = bytes[..entry.start].trim_ascii_end().strip_suffix(b",");
    before.map_or(entry.start, <[u8]>::len)..entry.end
}
