//! The exact bytes of each value in a file, for edits that change one value and nothing else.
//!
//! Guarantees: every range lies within the file, its byte-order mark counted. A file that is not UTF-8 gives nothing.

use super::builder::events;
use super::{Chunk, YamlBudget, chunks, is_json, needs_escape, text_of};
use regraft_model::Location;
use serde_json::Value;
use serde_saphyr::granit_parser::{Event, ScalarStyle, Span, StructureStyle};
use std::borrow::Cow;
use std::ops::Range;

/// A value as its author wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// Its bytes, with quotes and brackets; empty for an omitted value. A collection in block style ends where the next item
    /// begins.
    pub bytes: Range<usize>,
    /// Whether it has an anchor: aliases may repeat it.
    pub is_anchored: bool,
    /// How it is written.
    pub form: Form,
    at: (u32, u32),
}

/// How a value is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Form {
    /// `*name`: the value is defined elsewhere.
    Alias,
    /// One value.
    Scalar(Style),
    /// A list.
    List(Vec<Written>),
    /// A map.
    Map(Layout, Vec<Entry>),
}

/// How one value is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Unquoted.
    Plain,
    /// Between `'`.
    SingleQuoted,
    /// Between `"`.
    DoubleQuoted,
    /// Below `|` or `>`.
    Lines,
}

/// How a collection is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// By indentation.
    Block,
    /// Between brackets.
    Flow,
}

/// A key and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key's text; none for `<<`, which is no key of the map.
    pub name: Option<String>,
    /// The key.
    pub key: Written,
    /// The value.
    pub value: Written,
}

/// The map that begins at a place of a file, as [`crate::RenderedObject`] names it.
#[must_use]
pub fn written(bytes: &[u8], location: &Location) -> Option<Written> {
    let Ok(Cow::Borrowed(text)) = text_of(bytes) else {
        return None;
    };
    let mark = bytes.len() - text.len();
    let json;
    let text = if is_json(&location.file) {
        json = yaml_of_same_size(text);
        json.as_str()
    } else {
        text
    };
    let at = (location.line, location.column);
    let chunks = chunks(text);
    let chunk = chunks
        .iter()
        .rfind(|chunk| chunk.first_line <= location.line)?;
    let mut documents = read(chunk, mark)?.into_iter();
    documents.find_map(|document| document.map_at(at))
}

/// The readable documents of a file, each with the place that [`written`] finds it at.
#[must_use]
pub fn values(file: &str, bytes: &[u8]) -> Vec<(Location, Value)> {
    YamlBudget::default().values(file, bytes).0
}

impl Written {
    /// The entry of a map with this key.
    #[must_use]
    pub fn entry(&self, name: &str) -> Option<&Entry> {
        match &self.form {
            Form::Map(_, entries) => entries
                .iter()
                .find(|entry| entry.name.as_deref() == Some(name)),
            _ => None,
        }
    }

    /// The map that begins at a line and a column: this one or one within it.
    fn map_at(self, at: (u32, u32)) -> Option<Written> {
        match self.form {
            Form::Map(..) if self.at == at => Some(self),
            Form::Map(_, entries) => entries.into_iter().find_map(|entry| entry.value.map_at(at)),
            Form::List(items) => items.into_iter().find_map(|item| item.map_at(at)),
            Form::Alias | Form::Scalar(_) => None,
        }
    }
}

/// Like `yaml_of_json`, but keeps byte offsets instead of values.
fn yaml_of_same_size(json: &str) -> String {
    let mut yaml = String::with_capacity(json.len());
    for c in json.chars() {
        match c {
            '\t' => yaml.push(' '),
            c if needs_escape(c) => yaml.extend(std::iter::repeat_n('_', c.len_utf8())),
            c => yaml.push(c),
        }
    }
    yaml
}

/// A collection that is not closed yet.
struct Open {
    value: Written,
    key: Option<(Option<String>, Written)>,
}

/// The documents of a chunk; nothing where one cannot be read.
fn read(chunk: &Chunk<'_>, mark: usize) -> Option<Vec<Written>> {
    let (mut documents, mut stack) = (Vec::new(), Vec::<Open>::new());
    for event in events(chunk.text) {
        let (event, span) = event.ok()?;
        let value = |form, anchor: usize| {
            let line = u32::try_from(span.start.line()).ok()?;
            let column = u32::try_from(span.start.col()).ok()?;
            Some(Written {
                bytes: range(&span, chunk.start + mark)?,
                is_anchored: anchor != 0,
                form,
                at: (line + chunk.first_line - 1, column + 1),
            })
        };
        let (done, name) = match event {
            Event::Scalar(text, style, anchor, _) => {
                let is_merge = text == "<<" && style == ScalarStyle::Plain;
                let name = (!is_merge).then(|| text.into_owned());
                (value(Form::Scalar(style.into()), anchor)?, name)
            }
            Event::Alias(_) => (value(Form::Alias, 0)?, None),
            Event::SequenceStart(_, anchor, _) => {
                let value = value(Form::List(Vec::new()), anchor)?;
                stack.push(Open { value, key: None });
                continue;
            }
            Event::MappingStart(style, anchor, _) => {
                let value = value(Form::Map(style.into(), Vec::new()), anchor)?;
                stack.push(Open { value, key: None });
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let mut closed = stack.pop()?.value;
                closed.bytes.end = range(&span, chunk.start + mark)?.end;
                (closed, None)
            }
            _ => continue,
        };
        match stack.last_mut() {
            Some(open) => open.take(done, name),
            None => documents.push(done),
        }
    }
    Some(documents)
}

impl Open {
    fn take(&mut self, done: Written, name: Option<String>) {
        match (&mut self.value.form, self.key.take()) {
            (Form::List(items), _) => items.push(done),
            (Form::Map(_, entries), Some((name, key))) => entries.push(Entry {
                name,
                key,
                value: done,
            }),
            _ => self.key = Some((name, done)),
        }
    }
}

fn range(span: &Span, offset: usize) -> Option<Range<usize>> {
    Some(span.start.byte_offset()? + offset..span.end.byte_offset()? + offset)
}

impl From<ScalarStyle> for Style {
    fn from(style: ScalarStyle) -> Self {
        match style {
            ScalarStyle::Plain => Style::Plain,
            ScalarStyle::SingleQuoted => Style::SingleQuoted,
            ScalarStyle::DoubleQuoted => Style::DoubleQuoted,
            ScalarStyle::Literal | ScalarStyle::Folded => Style::Lines,
        }
    }
}

impl From<StructureStyle> for Layout {
    fn from(style: StructureStyle) -> Self {
        match style {
            StructureStyle::Block => Layout::Block,
            StructureStyle::Flow => Layout::Flow,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text of the value at `.spec.a` of the map that begins at a line.
    #[track_caller]
    fn check(file: &str, text: &str, line: u32, column: u32, expected: &str) {
        let location = Location {
            file: file.to_owned(),
            line,
            column,
        };
        let field = |map: &Written, name: &str| {
            let Form::Map(_, entries) = &map.form else {
                panic!("no map: {map:?}");
            };
            let mut entries = entries.iter();
            let found = entries.find(|entry| entry.name.as_deref() == Some(name));
            found.expect("it has the field").value.clone()
        };
        let object = written(text.as_bytes(), &location).expect("a map begins there");
        let value = field(&field(&object, "spec"), "a");
        assert_eq!(&text[value.bytes], expected, "{text}");
    }

    #[test]
    fn a_value_is_found_by_its_bytes_in_every_document_and_list() {
        let text = "\u{feff}# grün ☂\nspec: {a: '1 '}\n---\nkind: List\nitems:\n- spec:\n    a: 2 # two\n- spec: {\"a\" : \"3\"}\n";
        check("a.yaml", text, 2, 1, "'1 '");
        check("a.yaml", text, 6, 3, "2");
        check("a.yaml", text, 8, 3, "\"3\"");
        check("a.yaml", &text.replace('\n', "\r\n"), 6, 3, "2");
    }

    #[test]
    fn json_may_have_tabs_and_characters_that_yaml_wants_escaped() {
        let text = "{\n\t\"note\": \"\u{7f}\u{2028}\u{85}\",\n\t\"spec\": {\"a\":\t2}}\n";
        check("a.json", text, 1, 1, "2");
    }

    #[test]
    fn what_is_no_utf_8_or_no_map_gives_nothing() {
        let at = |line| Location {
            file: "a.yaml".to_owned(),
            line,
            column: 1,
        };
        assert_eq!(written(b"\xff\xfea\0:\0", &at(1)), None);
        assert_eq!(written(b"a: [\n", &at(1)), None);
        assert_eq!(written(b"a: 1\n", &at(2)), None);
    }
}
