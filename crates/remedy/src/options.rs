//! Restores the build options of one Application, in a file that may configure much else.
//!
//! Guarantees: only the bytes of those fields change. Assumptions: a trial reads the configuration again and compares.

use crate::splice::{edit_of, push};
use regraft_model::Edit;
use regraft_model::plan::Part;
use regraft_model::source::Definition;
use regraft_render::{Entry, Form, Layout, written};
use std::ops::Range;

/// The fields of an Application's `spec` that say how it is built.
const FIELDS: [&str; 6] = [
    "source",
    "extraSources",
    "submodules",
    "helm",
    "kustomize",
    "postBuild",
];

/// The `spec` of an Application as it is written.
struct Spec {
    layout: Layout,
    /// Name and bytes of each field, in order.
    fields: Vec<(String, Range<usize>)>,
}

/// The edit that gives the Application at the tip the options of the base; none if the two are laid out differently.
pub(crate) fn restore(tip: &Definition, base: &Definition) -> Option<Edit> {
    let (now, good) = (Spec::of(tip)?, Spec::of(base)?);
    let bytes = &tip.file.bytes;
    let first = now.fields.first()?.1.start;
    let separator = match (now.layout, good.layout) {
        (Layout::Flow, Layout::Flow) => ", ".to_owned(),
        (Layout::Block, Layout::Block) => {
            format!("{}{}", line_break(bytes), " ".repeat(column(bytes, first)))
        }
        _ => return None,
    };
    let held = |range: &Range<usize>| Part::Held {
        blob: base.file.blob.clone(),
        start: range.start,
        end: range.end,
    };
    let mut changes: Vec<(Range<usize>, Vec<Part>)> = Vec::new();
    let mut follows_kept = false;
    for (index, (name, range)) in now.fields.iter().enumerate() {
        match good.field(name) {
            _ if !is_option(name) => {}
            Some(old) => changes.push((range.clone(), vec![held(old)])),
            None => {
                let gone = match now.layout {
                    Layout::Block => range.start.checked_sub(separator.len())?..range.end,
                    Layout::Flow if follows_kept => now.fields[index - 1].1.end..range.end,
                    Layout::Flow => range.start..now.fields.get(index + 1)?.1.start,
                };
                changes.push((gone, Vec::new()));
                continue;
            }
        }
        follows_kept = true;
    }
    // A field that comes back follows the one that it followed before.
    let mut end = now.fields.last()?.1.end;
    for (name, range) in &good.fields {
        if let Some(there) = now.field(name) {
            end = there.end;
        } else if is_option(name) {
            let text = separator.clone();
            changes.push((end..end, vec![Part::New { text }, held(range)]));
        }
    }
    changes.sort_by_key(|(range, _)| (range.start, range.end));
    let (mut parts, mut from) = (Vec::new(), 0);
    for (range, new) in changes {
        push(&mut parts, &tip.file, from..range.start);
        parts.extend(new);
        from = range.end;
    }
    push(&mut parts, &tip.file, from..bytes.len());
    edit_of(&tip.location.file, &[&tip.file, &base.file], parts)
}

/// The bytes of an Application's file that hold its build options.
pub(crate) fn ranges(definition: &Definition) -> Vec<Range<usize>> {
    let fields = Spec::of(definition)
        .into_iter()
        .flat_map(|spec| spec.fields);
    fields
        .filter(|(name, _)| is_option(name))
        .map(|(_, range)| range)
        .collect()
}

fn is_option(name: &str) -> bool {
    FIELDS.contains(&name)
}

impl Spec {
    fn of(definition: &Definition) -> Option<Self> {
        let bytes = &definition.file.bytes;
        let document = written(bytes, &definition.location)?;
        let Form::Map(layout, entries) = &document.entry("spec")?.value.form else {
            return None;
        };
        let fields = entries.iter().map(|entry| {
            let end = match layout {
                Layout::Flow => entry.value.bytes.end,
                Layout::Block => end_in_block(bytes, entry),
            };
            (
                entry.name.clone().unwrap_or_default(),
                entry.key.bytes.start..end,
            )
        });
        Some(Self {
            layout: *layout,
            fields: fields.collect(),
        })
    }

    fn field(&self, name: &str) -> Option<&Range<usize>> {
        self.fields
            .iter()
            .find(|(field, _)| field == name)
            .map(|(_, range)| range)
    }
}

/// The end of the last line of an entry in a block map, before its line break.
pub(crate) fn end_in_block(bytes: &[u8], entry: &Entry) -> usize {
    let start = entry.key.bytes.start;
    let own = column(bytes, start);
    let (mut offset, mut end) = (start, start);
    for line in bytes[start..].split_inclusive(|byte| *byte == b'\n') {
        let text = line.trim_ascii();
        let indent = line.len() - line.trim_ascii_start().len();
        let continues =
            indent == own && matches!(text, [b'-'] | [b'-', b' ', ..] | [b']' | b'}', ..]);
        if offset == start || (!text.is_empty() && (indent > own || continues)) {
            let line = line.strip_suffix(b"\n").unwrap_or(line);
            end = offset + line.strip_suffix(b"\r").unwrap_or(line).len();
        } else if !text.is_empty() && !text.starts_with(b"#") {
            break;
        }
        offset += line.len();
    }
    end
}

/// The number of spaces that begin the line of a byte.
pub(crate) fn column(bytes: &[u8], at: usize) -> usize {
    let line = bytes[..at].rsplit(|byte| *byte == b'\n').next();
    line.unwrap_or_default()
        .iter()
        .take_while(|byte| **byte == b' ')
        .count()
}

/// The line break of a file.
pub(crate) fn line_break(bytes: &[u8]) -> &'static str {
    if bytes.windows(2).any(|pair| pair == b"\r\n") {
        "\r\n"
    } else {
        "\n"
    }
}
