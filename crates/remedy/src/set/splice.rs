//! The new text for a value and its position, in the style of the surrounding YAML.
//!
//! Guarantees: only a value is ever replaced. Assumptions: the caller parses the file again and compares.

use super::place::Place;
use crate::splice::{edit_of, push};
use regraft_model::plan::{MAX_NEW_BYTES, Part};
use regraft_model::{Edit, SourceFile};
use regraft_render::{Entry, Form, Layout, Style, Written, spelled};
use serde_json::Value;
use std::ops::Range;

/// Indentation where a file shows none of its own, in spaces.
const STEP: usize = 2;

/// New text in place of some bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Splice {
    pub(super) at: Range<usize>,
    pub(super) text: String,
}

impl Splice {
    /// The edit that makes it in a file; none if it has too much text.
    pub(super) fn edit(self, path: &str, file: &SourceFile) -> Option<Edit> {
        let mut parts = Vec::new();
        push(&mut parts, file, 0..self.at.start);
        parts.push(Part::New { text: self.text });
        push(&mut parts, file, self.at.end..file.bytes.len());
        edit_of(path, &[file], parts).filter(|edit| Part::new_bytes(&edit.parts) <= MAX_NEW_BYTES)
    }
}

/// A file that gets a value.
#[derive(Clone, Copy)]
pub(super) struct Text<'f> {
    pub(super) bytes: &'f [u8],
    pub(super) is_json: bool,
    /// Spaces by which the file indents.
    pub(super) step: usize,
}

impl<'f> Text<'f> {
    /// The file in which an object is written.
    pub(super) fn new(bytes: &'f [u8], is_json: bool, object: &Written) -> Self {
        let step = STEP;
        let mut text = Self {
            bytes,
            is_json,
            step,
        };
        let Form::Map(_, entries) = &object.form else {
            return text;
        };
        let steps = entries.iter().filter_map(|entry| match &entry.value.form {
            Form::Map(Layout::Block, within) => {
                let within = text.indentation(within.first()?.key.bytes.start);
                within.checked_sub(text.indentation(entry.key.bytes.start))
            }
            _ => None,
        });
        text.step = steps.filter(|step| *step > 0).min().unwrap_or(STEP);
        text
    }

    /// The splice that puts a value in its place; none if more would have to change.
    pub(super) fn splice(self, place: &Place<'_>, value: &Value) -> Option<Splice> {
        match place {
            Place::Over { owner, value: old } => {
                let style = match old.form {
                    Form::Scalar(Style::Lines) => return None,
                    Form::Scalar(_) if old.bytes.is_empty() => default_style(value),
                    Form::Scalar(style) => style,
                    _ => return None,
                };
                self.over(*owner, old, &self.spelled(value, style))
            }
            Place::Into { owner, map, names } => match (&map.form, owner) {
                (Form::Map(Layout::Flow, entries), _) => {
                    Some(self.into_flow(map, entries, names, value))
                }
                (Form::Map(Layout::Block, entries), owner) => {
                    self.into_block(owner.map(|(owner, _)| owner), entries, names, value)
                }
                (_, Some((owner, Layout::Block))) if map.bytes.is_empty() => {
                    let indent = self.indentation(owner.key.bytes.start) + self.step;
                    let lines = self.lines(indent, &[], names, value);
                    Some(self.below(owner.key.bytes.end, &lines))
                }
                (_, owner) => {
                    let new = format!("{{{}}}", self.in_brackets(&[], names, value));
                    self.over(owner.map(|(owner, _)| owner), map, &new)
                }
            },
        }
    }

    /// The splice that adds values to the end of a list, laid out as its last item.
    pub(super) fn append(self, list: &Written, values: &[Value]) -> Option<Splice> {
        let Form::List(items) = &list.form else {
            return None;
        };
        let values = values
            .iter()
            .map(|value| self.spelled(value, Style::DoubleQuoted));
        let insert = |at: usize, text| Some(Splice { at: at..at, text });
        let Some(Range { start, end }) = items.last().map(|last| last.bytes.clone()) else {
            return insert(list.bytes.start + 1, Vec::from_iter(values).join(", "));
        };
        let before = String::from_utf8_lossy(&self.bytes[self.line(start).start..start]);
        let gap = match before.trim() {
            "-" => {
                let lines = values.map(|value| format!("{before}{value}"));
                return Some(self.below(end, &Vec::from_iter(lines)));
            }
            "" => format!(",{}{before}", self.line_break(start)),
            _ => ", ".to_owned(),
        };
        insert(end, values.map(|value| gap.clone() + &value).collect())
    }

    fn over(self, owner: Option<&Entry>, old: &Written, new: &str) -> Option<Splice> {
        if !old.bytes.is_empty() {
            return Some(Splice {
                at: old.bytes.clone(),
                text: new.to_owned(),
            });
        }
        // `replicas:` and nothing else.
        let key = owner?.key.bytes.end;
        let mut rest = self.bytes.get(key..)?.iter();
        let colon = rest.position(|byte| !matches!(byte, b' ' | b'\t'))? + key;
        (self.bytes[colon] == b':').then(|| Splice {
            at: colon + 1..colon + 1,
            text: format!(" {new}"),
        })
    }

    /// Inserts the first entry of a flow map, with the same whitespace as the old first entry.
    fn into_flow(
        self,
        map: &Written,
        entries: &[Entry],
        names: &[String],
        value: &Value,
    ) -> Splice {
        let mut text = self.in_brackets(entries, names, value);
        let inside = map.bytes.start + 1;
        let Some(first) = entries.first() else {
            return Splice {
                at: inside..inside,
                text,
            };
        };
        let start = first.key.bytes.start;
        let gap = String::from_utf8_lossy(&self.bytes[inside..start]);
        text.push(',');
        match gap.rfind('\n') {
            Some(at) if gap[..at].ends_with('\r') => text.push_str(&gap[at - 1..]),
            Some(at) => text.push_str(&gap[at..]),
            None if self.is_dense(first) => {}
            None => text.push(' '),
        }
        Splice {
            at: start..start,
            text,
        }
    }

    /// Inserts lines into a block map. A single value goes right below the map's key, so that no comment gets another subject.
    /// Nested keys go after the last one-line value.
    fn into_block(
        self,
        owner: Option<&Entry>,
        entries: &[Entry],
        names: &[String],
        value: &Value,
    ) -> Option<Splice> {
        let first = entries.first()?.key.bytes.start;
        let indent = self.indentation(first);
        let lines = self.lines(indent, entries, names, value);
        let above = owner.map(|owner| owner.key.bytes.end);
        let above = above.filter(|end| *end < self.line(first).start);
        let is_short = |entry: &&Entry| {
            matches!(entry.value.form, Form::Scalar(style) if style != Style::Lines)
                && !self.bytes[entry.value.bytes.clone()].contains(&b'\n')
        };
        let short = entries.iter().rfind(is_short);
        let short = short.map(|entry| entry.value.bytes.end);
        let after = match names.len() {
            1 => above.or(short),
            _ => short.or(above),
        };
        let Some(after) = after else {
            let line_break = self.line_break(first);
            let next = format!("{line_break}{}", " ".repeat(indent));
            let text = lines.join(line_break).trim_start().to_owned() + &next;
            return Some(Splice {
                at: first..first,
                text,
            });
        };
        Some(self.below(after, &lines))
    }

    /// Inserts lines after the line that contains a byte.
    fn below(self, at: usize, lines: &[String]) -> Splice {
        let end = self.line(at).end;
        let line_break = self.line_break(at);
        let is_ended = self.bytes[..end].ends_with(b"\n");
        let lines = lines.iter().map(|line| {
            if is_ended {
                format!("{line}{line_break}")
            } else {
                // The file has no final line break; keep it that way.
                format!("{line_break}{line}")
            }
        });
        Splice {
            at: end..end,
            text: lines.collect(),
        }
    }

    /// `a:` and `  b: value` below it.
    fn lines(
        self,
        indent: usize,
        beside: &[Entry],
        names: &[String],
        value: &Value,
    ) -> Vec<String> {
        let (key_style, value_style) = styles(beside, value);
        let lines = names.iter().enumerate().map(|(depth, name)| {
            let key = self.spelled(&Value::String(name.clone()), key_style);
            let indent = " ".repeat(indent + depth * self.step);
            if depth + 1 == names.len() {
                format!("{indent}{key}: {}", self.spelled(value, value_style))
            } else {
                format!("{indent}{key}:")
            }
        });
        lines.collect()
    }

    /// `a: {b: value}`.
    fn in_brackets(self, beside: &[Entry], names: &[String], value: &Value) -> String {
        let (key_style, value_style) = styles(beside, value);
        let colon = match beside.first() {
            Some(first) if self.is_dense(first) => ":",
            _ => ": ",
        };
        let value = self.spelled(value, value_style);
        let whole = names.iter().rev().fold(value, |within, name| {
            let key = self.spelled(&Value::String(name.clone()), key_style);
            format!("{{{key}{colon}{within}}}")
        });
        // Without the outermost brackets, which are there.
        whole[1..whole.len() - 1].to_owned()
    }

    fn spelled(self, value: &Value, style: Style) -> String {
        if self.is_json {
            spelled(value, Style::DoubleQuoted)
        } else {
            spelled(value, style)
        }
    }

    /// Whether a value follows its colon at once.
    fn is_dense(self, entry: &Entry) -> bool {
        let between = entry.key.bytes.end..entry.value.bytes.start;
        self.bytes.get(between) == Some(b":")
    }

    /// The line that contains a byte, with its line break.
    fn line(self, at: usize) -> Range<usize> {
        let is_end = |byte: &u8| *byte == b'\n';
        let start = self.bytes[..at].iter().rposition(is_end);
        let end = self.bytes[at..].iter().position(is_end);
        start.map_or(0, |start| start + 1)..end.map_or(self.bytes.len(), |end| at + end + 1)
    }

    /// The number of characters before a key on its line.
    fn indentation(self, key: usize) -> usize {
        let before = &self.bytes[self.line(key).start..key];
        before.strip_prefix(b"\xef\xbb\xbf").unwrap_or(before).len()
    }

    /// The line break of the line that contains a byte, or else of the line before.
    fn line_break(self, at: usize) -> &'static str {
        let end = self.line(at).end;
        let end = self.bytes[..end].iter().rposition(|byte| *byte == b'\n');
        match end {
            Some(end) if self.bytes[..end].ends_with(b"\r") => "\r\n",
            _ => "\n",
        }
    }
}

/// How a new key and its value are written beside others.
fn styles(beside: &[Entry], value: &Value) -> (Style, Style) {
    let style = |written: &Written| match written.form {
        Form::Scalar(style @ (Style::SingleQuoted | Style::DoubleQuoted)) => Some(style),
        _ => None,
    };
    let key = beside.first().and_then(|entry| style(&entry.key));
    let quoted = beside.iter().find_map(|entry| style(&entry.value));
    (
        key.unwrap_or(Style::Plain),
        quoted.unwrap_or_else(|| default_style(value)),
    )
}

/// The style of a value without neighbours to copy. Other parsers would read an unquoted date or time as one.
fn default_style(value: &Value) -> Style {
    let is_date =
        |text: &str| text.starts_with(|c: char| c.is_ascii_digit()) && text.contains(['-', ':']);
    if value.as_str().is_some_and(is_date) {
        Style::DoubleQuoted
    } else {
        Style::Plain
    }
}
