//! New entries that may set a field which the application's own files do not mention: in its kustomization, among its values,
//! or among the patches of its Application.

use super::built::Guess;
use super::chart_values::among_values;
use super::place::{Place, find};
use super::removal;
use super::splice::{Splice, Text};
use crate::options::{column, end_in_block, line_break};
use regraft_model::field::Step;
use regraft_model::plan::Adjustment;
use regraft_model::source::links::is_within;
use regraft_model::source::links::resolved;
use regraft_model::{Application, Location, SourceTree};
use regraft_render::{
    Form, KUSTOMIZATIONS, Layout, RenderedObject, Style, Written, is_json, spelled, values, written,
};
use serde_json::{Value, json};

/// One document of a file at the tip.
pub(super) struct Document<'a> {
    pub(super) path: &'a str,
    bytes: &'a [u8],
    written: Written,
    pub(super) value: Value,
    /// Where `bytes` begin in the file.
    offset: usize,
}

/// The entries to try, the likeliest first.
pub(super) fn guesses<'a>(
    application: &Application,
    tip: &'a SourceTree,
    change: &Adjustment,
    found: &'a RenderedObject,
) -> Vec<Guess<'a>> {
    if change.to.is_null() {
        let origin = Document::at(tip, &found.location);
        return Vec::from_iter(origin.and_then(|document| document.remove(change.field.steps())));
    }
    let own = |name: &str| Document::first(tip, &resolved(&application.path, name));
    let kustomization = KUSTOMIZATIONS.into_iter().find_map(own);
    let is_from_chart = !tip.chart_values.is_empty() && found.location.file.contains("/templates/");
    if is_from_chart || (kustomization.is_none() && own("Chart.yaml").is_some()) {
        return among_values(application, tip, change);
    }
    let origin = Document::at(tip, &found.location);
    let in_place = origin
        .as_ref()
        .and_then(|document| document.set(change.field.steps(), &change.to));
    let Some(kustomization) = kustomization else {
        // A generated kustomization has no file to extend, and a remote chart has no manifest here.
        return in_place.map_or_else(
            || among_values(application, tip, change),
            |guess| vec![guess],
        );
    };
    // A kustomization patches objects before it renames them.
    let name = origin.as_ref().and_then(Document::name);
    let name = name.unwrap_or(&change.object.name);
    let entry = if change.object.group == "apps" && change.field.to_string() == ".spec.replicas" {
        kustomization.append(
            &["replicas"],
            &[("name", json!(name)), ("count", change.to.clone())],
        )
    } else {
        kustomization.append(&["patches"], &patch_entry(found, name, change))
    };
    let guesses = if is_within(&found.location.file, &application.path) {
        [in_place, entry]
    } else {
        [entry, in_place]
    };
    guesses.into_iter().flatten().collect()
}

/// A patch in the Application: the one place that no other application reads.
pub(super) fn in_application<'a>(
    tip: &'a SourceTree,
    change: &Adjustment,
    found: &'a RenderedObject,
) -> Vec<Guess<'a>> {
    let definition = tip.definition.as_ref().filter(|_| !change.to.is_null());
    let Some(document) = definition.and_then(|definition| Document::at(tip, &definition.location))
    else {
        return Vec::new();
    };
    // A patch sees a chart's object by its final name, and a kustomization's by the name in its file.
    let origin = Document::at(tip, &found.location);
    let written = origin.as_ref().and_then(Document::name);
    let written = written.filter(|name| *name != change.object.name);
    let names = [change.object.name.as_str()].into_iter().chain(written);
    let append = |name| {
        let entry = patch_entry(found, name, change);
        document.append(&["spec", "kustomize", "patches"], &entry)
    };
    names.filter_map(append).collect()
}

/// An element of `patches`.
fn patch_entry(
    found: &RenderedObject,
    name: &str,
    change: &Adjustment,
) -> [(&'static str, Value); 2] {
    [
        ("target", json!({"kind": change.object.kind, "name": name})),
        ("patch", json!(patch(found, name, change))),
    ]
}

/// A strategic merge patch of one field.
fn patch(found: &RenderedObject, name: &str, change: &Adjustment) -> String {
    let plain = |text: &str| spelled(&json!(text), Style::Plain);
    let (version, kind) = (found.object.text("/apiVersion"), found.object.kind());
    let mut text = format!(
        "apiVersion: {version}\nkind: {kind}\nmetadata:\n  name: {}",
        plain(name)
    );
    for (depth, step) in change.field.steps().iter().enumerate() {
        let line = match step {
            Step::Element(keys) => keys
                .first()
                .map(|(key, value)| format!("- {key}: {}", plain(value))),
            step => step.field().map(|name| format!("{name}:")),
        };
        text.push_str(&format!(
            "\n{}{}",
            "  ".repeat(depth),
            line.unwrap_or_default()
        ));
    }
    format!("{text} {}", spelled(&change.to, Style::DoubleQuoted))
}

impl<'a> Document<'a> {
    pub(super) fn first(tip: &'a SourceTree, path: &str) -> Option<Self> {
        let (path, file) = tip.files.get_key_value(path)?;
        let found = values(path, &file.bytes)
            .into_iter()
            .find(|(_, value)| value.is_object())?;
        Self::of(path, &file.bytes, found)
    }

    /// The document that has a line.
    pub(super) fn at(tip: &'a SourceTree, location: &'a Location) -> Option<Self> {
        let (path, file) = (&location.file, tip.file(&location.file)?);
        let found = values(path, &file.bytes)
            .into_iter()
            .rfind(|(at, _)| at.line <= location.line)?;
        Self::of(path, &file.bytes, found)
    }

    pub(super) fn of(
        path: &'a str,
        bytes: &'a [u8],
        (location, value): (Location, Value),
    ) -> Option<Self> {
        let written = written(bytes, &location)?;
        Some(Self {
            path,
            bytes,
            written,
            value,
            offset: 0,
        })
    }

    /// The document in a text below `|`.
    pub(super) fn embedded(&self, steps: &[Step]) -> Option<Self> {
        let Ok(Place::Over {
            owner: Some(entry),
            value,
        }) = find(&self.written, &self.value, steps)
        else {
            return None;
        };
        let key = entry.key.bytes.start;
        let start = key + self.bytes[key..].iter().position(|byte| *byte == b'\n')? + 1;
        let bytes = self
            .bytes
            .get(start..value.bytes.end)
            .filter(|_| value.form == Form::Scalar(Style::Lines))?;
        let found = values(self.path, bytes)
            .into_iter()
            .find(|(_, value)| value.is_object())?;
        Some(Self {
            offset: self.offset + start,
            ..Self::of(self.path, bytes, found)?
        })
    }

    pub(super) fn set(&self, steps: &[Step], value: &Value) -> Option<Guess<'a>> {
        let place = find(&self.written, &self.value, steps).ok()?;
        let text = Text::new(self.bytes, is_json(self.path), &self.written);
        let Splice { at, text } = text.splice(&place, value)?;
        Some((
            self.path,
            Splice {
                at: at.start + self.offset..at.end + self.offset,
                text,
            },
        ))
    }

    pub(super) fn remove(&self, steps: &[Step]) -> Option<Guess<'a>> {
        let splice = removal::splice(self.bytes, &self.written, &self.value, steps);
        Some((self.path, splice?))
    }

    pub(super) fn name(&self) -> Option<&str> {
        self.value["metadata"]["name"].as_str()
    }

    /// Adds a map to the end of the list at a path, where it wins over the others.
    fn append(&self, path: &[&str], fields: &[(&str, Value)]) -> Option<Guess<'a>> {
        let (at, text) = appended(self.bytes, &self.written, path, fields)?;
        let text = text.replace('\n', line_break(self.bytes));
        Some((self.path, Splice { at: at..at, text }))
    }
}

/// The position and the text of a new element of a list below a map. Missing keys go to the end of their map.
fn appended(
    bytes: &[u8],
    map: &Written,
    path: &[&str],
    fields: &[(&str, Value)],
) -> Option<(usize, String)> {
    let (Form::Map(layout, entries), [name, below @ ..]) = (&map.form, path) else {
        return None;
    };
    let last = entries.last()?;
    let indent = column(bytes, last.key.bytes.start);
    let Some(entry) = map.entry(name) else {
        if *layout == Layout::Flow {
            let list = format!("[{}]", flow_item(fields));
            let nest = |inner, key: &&str| format!("{{{key}: {inner}}}");
            let value = below.iter().rev().fold(list, nest);
            return Some((last.value.bytes.end, format!(", {name}: {value}")));
        }
        let keys = path.iter().enumerate();
        let keys = keys.map(|(depth, key)| format!("\n{}{key}:", " ".repeat(indent + 2 * depth)));
        let text = keys.chain([item(fields, indent + 2 * path.len())]);
        return Some((end_in_block(bytes, last), text.collect()));
    };
    let start = entry.value.bytes.start;
    Some(match &entry.value.form {
        _ if !below.is_empty() => appended(bytes, &entry.value, below, fields)?,
        Form::List(items) if bytes.get(start) == Some(&b'[') => match items.last() {
            Some(last) => (last.bytes.end, format!(", {}", flow_item(fields))),
            None => (start + 1, flow_item(fields)),
        },
        Form::List(items) => (
            end_in_block(bytes, entry),
            item(fields, column(bytes, items.first()?.bytes.start)),
        ),
        _ => (end_in_block(bytes, entry), item(fields, indent + 2)),
    })
}

/// A map as an element of a flow list.
fn flow_item(fields: &[(&str, Value)]) -> String {
    let fields = fields
        .iter()
        .map(|(name, value)| format!("{name}: {value}"));
    format!("{{{}}}", Vec::from_iter(fields).join(", "))
}

/// A map as an element of a block list. Each line begins with a line break.
fn item(fields: &[(&str, Value)], indent: usize) -> String {
    let mut text = String::new();
    for (name, value) in fields {
        let value = match value {
            Value::Object(within) => {
                let within = within
                    .iter()
                    .map(|(name, value)| format!("\n{name}: {}", spelled(value, Style::Plain)));
                within.collect::<Vec<_>>().concat()
            }
            Value::String(lines) if lines.contains('\n') => format!(" |-\n{lines}"),
            value => format!(" {}", spelled(value, Style::Plain)),
        };
        let dash = if text.is_empty() { '-' } else { ' ' };
        text.push_str(&format!(
            "\n{dash} {name}:{}",
            value.replace('\n', "\n    ")
        ));
    }
    text.replace('\n', &format!("\n{}", " ".repeat(indent)))
}
