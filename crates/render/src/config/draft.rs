//! The kind and the name of each object, before its `spec` is read.

use crate::closest::{closest, did_you_mean};
use crate::fields::{Fields, Reader, excerpt};
use crate::reference::{KINDS, names};
use crate::spec;
use crate::yaml::{Content, Node, Position, problem};
use regraft_model::config::{CONFIG_API_VERSION, CONFIG_FOLDER, Mode, Policy};
use regraft_model::{Location, Problem};
use std::collections::BTreeMap;

/// Longest name: it becomes the value of a label.
const MAX_NAME_CHARS: usize = 63;
/// Most known names that an error lists. Each of thousands of errors may have that list.
const MAX_LISTED_NAMES: usize = 50;

/// An object of the configuration whose kind is known and whose spec is not read yet.
pub(super) struct Draft<'a> {
    /// Whether it has no problem so far. The spec of an invalid object is read only to find more problems.
    is_good: bool,
    pub(super) file: &'a str,
    at: Position,
    pub(super) kind: &'a str,
    /// Whether somebody misspelt the kind.
    pub(super) is_meant: bool,
    pub(super) name: &'a str,
    name_at: Position,
    spec: Option<&'a Node>,
}

impl Draft<'_> {
    pub(super) fn location(&self) -> Location {
        self.at.of(self.file)
    }

    /// The parsed spec, unless it has problems.
    pub(super) fn read<T>(
        &self,
        problems: &mut Vec<Problem>,
        parse: impl FnOnce(&mut Reader<'_>, Fields<'_>) -> T,
    ) -> Option<T> {
        let mut reader = Reader::new(self.file);
        // Without a spec, the defaults apply and the required fields are missing.
        let empty = Node {
            at: self.at,
            content: Content::Map(Vec::new()),
        };
        let value = reader
            .fields(self.spec.unwrap_or(&empty), "spec", names(self.kind))
            .map(|fields| parse(&mut reader, fields));
        let good = self.is_good && reader.problems.is_empty();
        reader.report_to(problems);
        value.filter(|_| good)
    }
}

pub(super) fn draft<'n>(
    reader: &mut Reader<'_>,
    file: &'n str,
    node: &'n Node,
) -> Option<Draft<'n>> {
    let fields = reader.fields(node, "", spec::Object::NAMES)?;
    if let Some((version, at)) = reader.required(fields, "apiVersion")
        && version != CONFIG_API_VERSION
    {
        reader.fail(
            at,
            "WrongApiVersion",
            format!("`apiVersion` is `{}`", excerpt(version)),
            format!("write `apiVersion: {CONFIG_API_VERSION}`"),
        );
    }
    let kind = reader.required(fields, "kind");
    if let Some((kind, at)) = kind
        && !KINDS.iter().any(|known| known.name == kind)
    {
        reader.fail(
            at,
            "UnknownKind",
            format!(
                "`{}` is not a known kind{}",
                excerpt(kind),
                did_you_mean(kind, KINDS.iter().map(|known| known.name))
            ),
            format!("known kinds in {CONFIG_FOLDER}: {}", known_kinds()),
        );
    }
    let (name, name_at) = name(reader, fields).unwrap_or(("", fields.at()));
    Some(Draft {
        is_good: reader.problems.is_empty(),
        file,
        at: fields.at(),
        kind: kind.map(|(kind, _)| meant(kind))?,
        is_meant: kind.is_some_and(|(kind, _)| meant(kind) != kind),
        name,
        name_at,
        spec: fields.get("spec"),
    })
}

/// Corrects a misspelled kind, so that references to the object are not reported as unknown.
fn meant(kind: &str) -> &str {
    let names = KINDS.iter().map(|known| known.name);
    let exact = names.clone().find(|name| *name == kind);
    exact.or_else(|| closest(kind, names)).unwrap_or(kind)
}

fn known_kinds() -> String {
    let names: Vec<_> = KINDS.iter().map(|known| known.name).collect();
    names.join(", ")
}

fn name<'n>(reader: &mut Reader<'_>, fields: Fields<'n>) -> Option<(&'n str, Position)> {
    let Some(metadata) = fields.get("metadata") else {
        reader.missing(fields, "metadata.name");
        return None;
    };
    let metadata = reader.fields(metadata, "metadata", spec::Metadata::NAMES)?;
    let (name, at) = reader.required(metadata, "name")?;
    // The name of an operation may be that of its plan: an application, the incident's number, a dot and the attempt.
    let is_operation = fields.get("kind").and_then(Node::text) == Some("Operation");
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    let plan = name
        .rsplit_once('.')
        .filter(|(_, attempt)| is_operation && is_number(attempt));
    let incident = plan.and_then(|(incident, _)| incident.rsplit_once('-'));
    let incident = incident.filter(|(_, number)| is_number(number));
    let label = incident.map_or(name, |(application, _)| application);
    check_name(reader, "metadata.name", label, at);
    Some((name, at))
}

/// Names taken so far, and the policies that could be read.
#[derive(Default)]
pub(super) struct Names<'a> {
    pub(super) taken: BTreeMap<(&'a str, &'a str), Location>,
    pub(super) policies: BTreeMap<&'a str, (Policy, Option<Mode>)>,
}

impl<'a> Names<'a> {
    pub(super) fn claim(&mut self, draft: &Draft<'a>, problems: &mut Vec<Problem>) -> bool {
        if draft.name.is_empty() {
            return true;
        }
        if let Some(first) = self.taken.get(&(draft.kind, draft.name)) {
            problems.push(problem(
                draft.name_at.of(draft.file),
                "DuplicateName",
                format!("{} `{}` already exists in {first}", draft.kind, draft.name),
                "rename or remove one of the two",
            ));
            return false;
        }
        self.taken
            .insert((draft.kind, draft.name), draft.location());
        true
    }

    /// Reports a reference to an unknown object.
    pub(super) fn unknown(&self, reader: &mut Reader<'_>, kind: &str, name: &str, at: Position) {
        if let Some(place) = self.taken.get(&(kind, name)) {
            reader.fail(
                at,
                "BrokenReference",
                format!("the {kind} `{name}` in {place} is invalid"),
                format!("correct the {kind} `{name}`"),
            );
            return;
        }
        let known: Vec<_> = self
            .taken
            .keys()
            .filter(|(other, _)| *other == kind)
            .map(|(_, name)| *name)
            .collect();
        let listed = if known.is_empty() {
            "there are none".to_owned()
        } else if known.len() > MAX_LISTED_NAMES {
            format!("there are {}", known.len())
        } else {
            format!("known: {}", known.join(", "))
        };
        reader.fail(
            at,
            "UnknownReference",
            format!(
                "there is no {kind} `{}`{}",
                excerpt(name),
                did_you_mean(name, known.iter().copied())
            ),
            format!("add it to {CONFIG_FOLDER}, or correct the name; {listed}"),
        );
    }
}

/// RFC 1123 label: it becomes part of labels, branches and file names.
pub(super) fn check_name(reader: &mut Reader<'_>, field: &str, name: &str, at: Position) {
    let inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let good = name.len() <= MAX_NAME_CHARS
        && name.chars().all(inner)
        && !name.starts_with('-')
        && !name.ends_with('-')
        && !name.is_empty();
    if !good {
        reader.fail(
            at,
            "InvalidName",
            format!("`{field}` is `{}`", excerpt(name)),
            format!(
                "use at most {MAX_NAME_CHARS} lower-case letters, digits and `-`, with no `-` at either end"
            ),
        );
    }
}
