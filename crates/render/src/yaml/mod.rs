//! Parses YAML and JSON into values with their positions.
//!
//! Values are typed as `kubectl` types them, so that the same bytes mean the same here and there (go-yaml behind
//! `sigs.k8s.io/yaml`, that is YAML 1.1 in the places where it differs): plain `yes`, `on`, `y` are booleans, `0644`
//! and `0o644` are octal, `1_000` is a number, `<<` merges; timestamps stay text; anything quoted stays text.
//!
//! Guarantees: never panics; depth, memory (aliases expanded) and errors are bounded; one broken document of a file
//! leaves the others readable.

mod budget;
mod builder;
mod hint;
mod line;
mod scalar;
mod spell;
mod text;
mod written;

pub(crate) use budget::{Excess, MAX_ERRORS};
pub use budget::{YamlBudget, is_over_budget, memory_bytes};
use builder::Builder;
pub use hint::{Hint, hint};
pub(crate) use hint::{OUTPUT_OF_HELM, is_template};
use regraft_model::{Location, Problem, Severity};
use serde_json::{Map, Number, Value};
pub use spell::spelled;
pub use text::text_of;
pub use written::{Entry, Form, Layout, Style, Written, values, written};

/// Largest file read, in bytes. The API server takes requests of 3 MiB; a file may hold several objects.
pub(crate) const MAX_FILE_BYTES: usize = 4 * 1024 * 1024;
/// A line and a column, from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) line: u32,
    pub(crate) column: u32,
}

impl Position {
    pub(crate) fn of(self, file: &str) -> Location {
        Location {
            file: file.to_owned(),
            line: self.line,
            column: self.column,
        }
    }
}

/// A value with its position.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Node {
    pub(crate) at: Position,
    pub(crate) content: Content,
}

/// The value of a [`Node`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Content {
    Null,
    Bool(bool),
    Number(Number),
    Text(String),
    List(Vec<Node>),
    Map(Vec<(Key, Node)>),
}

/// A key with its position.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Key {
    pub(crate) at: Position,
    pub(crate) text: String,
}

impl Node {
    /// The entry of a map.
    pub(crate) fn get(&self, key: &str) -> Option<&Node> {
        match &self.content {
            Content::Map(entries) => entries
                .iter()
                .find(|(name, _)| name.text == key)
                .map(|(_, node)| node),
            _ => None,
        }
    }

    /// The text, if it is one.
    pub(crate) fn text(&self) -> Option<&str> {
        match &self.content {
            Content::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The name of its type, for messages.
    pub(crate) fn type_name(&self) -> &'static str {
        match self.content {
            Content::Null => "nothing",
            Content::Bool(_) => "a boolean",
            Content::Number(_) => "a number",
            Content::Text(_) => "text",
            Content::List(_) => "a list",
            Content::Map(_) => "a map",
        }
    }

    /// Gives a value and all its children the same position.
    pub(crate) fn of(value: Value, at: Position) -> Self {
        let of = |value| Self::of(value, at);
        let content = match value {
            Value::Null => Content::Null,
            Value::Bool(flag) => Content::Bool(flag),
            Value::Number(number) => Content::Number(number),
            Value::String(text) => Content::Text(text),
            Value::Array(items) => Content::List(items.into_iter().map(of).collect()),
            Value::Object(entries) => {
                let entries = entries.into_iter();
                Content::Map(
                    entries
                        .map(|(text, item)| (Key { at, text }, of(item)))
                        .collect(),
                )
            }
        };
        Self { at, content }
    }

    /// Drops the positions.
    pub(crate) fn into_value(self) -> Value {
        match self.content {
            Content::Null => Value::Null,
            Content::Bool(flag) => Value::Bool(flag),
            Content::Number(number) => Value::Number(number),
            Content::Text(text) => Value::String(text),
            Content::List(items) => Value::Array(items.into_iter().map(Node::into_value).collect()),
            Content::Map(entries) => Value::Object(
                entries
                    .into_iter()
                    .map(|(key, node)| (key.text, node.into_value()))
                    .collect::<Map<_, _>>(),
            ),
        }
    }
}

/// A document that cannot be parsed.
pub(crate) struct Broken {
    pub(crate) problem: Problem,
    /// Its text, as far as it can be decoded.
    pub(crate) text: String,
}

/// The readable documents of a file, and the problems of the others. Files that are read together share a `budget`.
pub(crate) fn documents(
    file: &str,
    bytes: &[u8],
    budget: &mut YamlBudget,
) -> (Vec<Node>, Vec<Broken>) {
    let whole = |reason: &str, message: String, action: &str| {
        let broken = Broken {
            problem: problem(Position::default().of(file), reason, message, action),
            text: String::from_utf8_lossy(bytes).replace('\0', ""),
        };
        (Vec::new(), vec![broken])
    };
    if bytes.len() > MAX_FILE_BYTES {
        return whole(
            "FileTooLarge",
            format!("has {} bytes, more than {MAX_FILE_BYTES}", bytes.len()),
            "split it",
        );
    }
    let text = match text_of(bytes) {
        Ok(text) => text,
        Err(why) => return whole("NotText", why.to_owned(), "save it as UTF-8"),
    };
    let json;
    let text = if is_json(file) {
        if let Some(line) = comment_in_json(&text) {
            let message = format!("line {line} has a comment, which JSON does not allow");
            return whole("Syntax", message, "remove it");
        }
        json = yaml_of_json(&text);
        json.as_str()
    } else {
        &*text
    };
    let (mut nodes, mut broken) = (Vec::new(), Vec::new());
    for chunk in chunks(text) {
        let read = Builder::new(file, chunk.first_line, budget).read(chunk.text);
        match read {
            Ok(read) => nodes.extend(read),
            // One problem stands for the rest of the file.
            Err(found) if is_over_budget(&found) && budget.end().is_some() => {
                broken.push(Broken {
                    problem: *found,
                    text: text[chunk.start..].to_owned(),
                });
                break;
            }
            Err(found) => {
                budget.note_errors(1);
                broken.push(Broken {
                    problem: *found,
                    text: chunk.text.to_owned(),
                });
            }
        }
    }
    (nodes, broken)
}

impl YamlBudget {
    /// The readable documents of a file with their places, and the problems of the others.
    pub fn values(&mut self, file: &str, bytes: &[u8]) -> (Vec<(Location, Value)>, Vec<Problem>) {
        let (nodes, broken) = documents(file, bytes, self);
        let values = nodes
            .into_iter()
            .map(|node| (node.at.of(file), node.into_value()));
        let problems = broken.into_iter().map(|document| document.problem);
        (values.collect(), problems.collect())
    }

    /// Charges a file that another parser will read, and returns the problem if it does not fit. Other mistakes are left to that
    /// parser.
    pub fn refusal(&mut self, file: &str, bytes: &[u8]) -> Option<Problem> {
        let (_, broken) = documents(file, bytes, self);
        let mut problems = broken.into_iter().map(|document| document.problem);
        problems.find(is_over_budget)
    }
}

/// Whether a file is JSON, by its name.
pub fn is_json(file: &str) -> bool {
    file.to_ascii_lowercase().ends_with(".json")
}

/// The readable documents of a file as plain values, and the problems of the others.
#[must_use]
pub fn values_of(file: &str, bytes: &[u8]) -> (Vec<Value>, Vec<Problem>) {
    let (values, problems) = YamlBudget::default().values(file, bytes);
    let values = values.into_iter().map(|(_, value)| value);
    (values.filter(|value| !value.is_null()).collect(), problems)
}

/// The first comment line, which YAML would read as the start of a key. No JSON string spans lines.
fn comment_in_json(text: &str) -> Option<usize> {
    let is_comment = |line: &str| {
        ["//", "/*"]
            .iter()
            .any(|start| line.trim_start().starts_with(start))
    };
    text.lines().position(is_comment).map(|index| index + 1)
}

/// JSON is YAML, except for tabs between values and characters that YAML must escape. Replacing them keeps the meaning.
fn yaml_of_json(text: &str) -> String {
    text.chars()
        .fold(String::with_capacity(text.len()), |mut yaml, c| {
            match c {
                '\t' => yaml.push(' '),
                c if needs_escape(c) => yaml.push_str(&format!("\\u{:04x}", u32::from(c))),
                other => yaml.push(other),
            }
            yaml
        })
}

/// Whether JSON allows a character unescaped, and YAML does not.
fn needs_escape(c: char) -> bool {
    matches!(
        c,
        '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
    )
}

/// An error with its next action.
pub(crate) fn problem(
    location: Location,
    reason: &str,
    message: impl Into<String>,
    action: impl Into<String>,
) -> Problem {
    Problem {
        location,
        severity: Severity::Error,
        reason: reason.to_owned(),
        message: message.into(),
        action: action.into(),
    }
}

/// Part of a file that begins at a document marker.
struct Chunk<'a> {
    text: &'a str,
    /// Its first byte in the file's text.
    start: usize,
    first_line: u32,
}

/// Splits at `---` in the first column, which no document may contain. So a syntax error affects only its chunk.
fn chunks(text: &str) -> Vec<Chunk<'_>> {
    let (mut chunks, mut start, mut start_line, mut offset) = (Vec::new(), 0, 1, 0);
    for (index, line) in text.split_inclusive('\n').enumerate() {
        let marker = line
            .strip_prefix("---")
            .is_some_and(|rest| rest.is_empty() || rest.starts_with([' ', '\t', '\r', '\n']));
        let line_number = u32::try_from(index + 1).unwrap_or(u32::MAX);
        if marker && offset > start && !only_directives(&text[start..offset]) {
            chunks.push(Chunk {
                text: &text[start..offset],
                start,
                first_line: start_line,
            });
        }
        if marker {
            (start, start_line) = (offset, line_number);
        }
        offset += line.len();
    }
    chunks.push(Chunk {
        text: &text[start..],
        start,
        first_line: start_line,
    });
    chunks
}

fn only_directives(text: &str) -> bool {
    text.lines().all(|line| {
        let line = line.trim();
        line.is_empty() || line.starts_with(['#', '%'])
    })
}
