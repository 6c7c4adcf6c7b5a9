//! Parser events to located nodes, with aliases and merges resolved and everything bounded.

use super::budget::{Excess, Size, YamlBudget};
use super::hint::{QUOTE_OR_FILL, hint, is_template};
use super::scalar::plain;
use super::{Content, Key, Node, Position, problem};
use regraft_model::Problem;
use serde_saphyr::granit_parser::{
    ErrorKind, Event, Parser, ScalarStyle, ScanError, Span, Tag, options,
};
use std::collections::{BTreeMap, BTreeSet};

/// Deepest nesting, aliases expanded. The deepest CRD schemas in use stay below 60.
const MAX_DEPTH: usize = 100;

/// Builds nodes from the events of one chunk.
pub(super) struct Builder<'a> {
    file: &'a str,
    first_line: u32,
    stack: Vec<Open>,
    anchors: BTreeMap<usize, Anchored>,
    budget: &'a mut YamlBudget,
    documents: Vec<Node>,
}

/// A collection that is not closed yet.
struct Open {
    at: Position,
    anchor: usize,
    size: Size,
    height: usize,
    holds: Holds,
}

enum Holds {
    List(Vec<Node>),
    Map {
        entries: Vec<(Key, Node)>,
        key: Option<(Key, ScalarStyle)>,
        merges: Vec<Node>,
    },
}

/// A node that aliases may repeat, with its cost.
struct Anchored {
    node: Node,
    size: Size,
    height: usize,
}

type Outcome<T> = Result<T, Box<Problem>>;

/// The parser's events for a text.
pub(super) fn events(text: &str) -> impl Iterator<Item = Result<(Event<'_>, Span), ScanError>> {
    let limits = options! {
        emit_comments: false,
        block_nesting_limit: MAX_DEPTH,
        flow_nesting_limit: MAX_DEPTH,
    };
    Parser::new_from_str_with_options(text, limits)
}

impl<'a> Builder<'a> {
    pub(super) fn new(file: &'a str, first_line: u32, budget: &'a mut YamlBudget) -> Self {
        Self {
            file,
            first_line,
            stack: Vec::new(),
            anchors: BTreeMap::new(),
            budget,
            documents: Vec::new(),
        }
    }

    pub(super) fn read(&mut self, text: &str) -> Outcome<Vec<Node>> {
        if let Some(excess) = self.budget.end() {
            return Err(self.over_budget(excess, self.position(1, 0)));
        }
        for event in events(text) {
            let (event, span) =
                event.map_err(|error| Box::new(self.syntax_problem(text, &error)))?;
            let taken = self.take(event, &span);
            taken.map_err(|problem| {
                if problem.reason == "KeyNotText" {
                    self.template(text, span.start.line()).unwrap_or(problem)
                } else {
                    problem
                }
            })?;
        }
        Ok(std::mem::take(&mut self.documents))
    }

    /// The problem for a parser error: a hint at the mistake, or else the parser's message.
    fn syntax_problem(&self, text: &str, error: &ScanError) -> Problem {
        let (line, column) = (error.marker().line(), error.marker().col());
        if matches!(error.kind(), ErrorKind::RecursionLimitExceeded) {
            return *self.too_deep(self.position(line, column));
        }
        let invalid = |why: &str| format!("is not valid YAML: {why}");
        if let Some(hint) = hint(text, line) {
            let at = self.position(hint.line, hint.column.saturating_sub(1));
            return problem(
                at.of(self.file),
                "Syntax",
                invalid(&hint.message),
                hint.action,
            );
        }
        let action = if is_about_tabs(error.kind()) {
            "indent with spaces, not with tabs"
        } else {
            "correct the syntax; regraft accepts the same YAML as kubectl"
        };
        let at = self.position(line, column);
        problem(at.of(self.file), "Syntax", invalid(&error.info()), action)
    }

    /// The problem for a template line that was parsed as YAML.
    fn template(&self, text: &str, line: usize) -> Option<Box<Problem>> {
        let found = text.lines().nth(line.checked_sub(1)?)?;
        let message = "is a template, which regraft does not render";
        let at = self.position(line, 0);
        let error = problem(at.of(self.file), "NotPlain", message, QUOTE_OR_FILL);
        is_template(found).then(|| Box::new(error))
    }

    fn take(&mut self, event: Event<'_>, span: &Span) -> Outcome<()> {
        let at = self.position(span.start.line(), span.start.col());
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                self.scalar(&text, style, anchor, tag.as_deref(), at)
            }
            Event::SequenceStart(_, anchor, tag) => {
                self.expect_tag(tag.as_deref(), "seq", at)?;
                self.open(at, anchor, Size::LIST, Holds::List(Vec::new()))
            }
            Event::MappingStart(_, anchor, tag) => {
                self.expect_tag(tag.as_deref(), "map", at)?;
                let (entries, merges) = (Vec::new(), Vec::new());
                self.open(
                    at,
                    anchor,
                    Size::MAP,
                    Holds::Map {
                        entries,
                        key: None,
                        merges,
                    },
                )
            }
            Event::SequenceEnd | Event::MappingEnd => self.close(),
            Event::Alias(id) => self.alias(id, at),
            // An implicit document ends where a second one without a marker would begin: a syntax error to the parser.
            _ => Ok(()),
        }
    }

    fn scalar(
        &mut self,
        text: &str,
        style: ScalarStyle,
        anchor: usize,
        tag: Option<&Tag>,
        at: Position,
    ) -> Outcome<()> {
        let size = Size::of_scalar(text);
        self.write(size, at)?;
        let content = match (tag.map(|tag| tag.core_suffix()), style) {
            (None, ScalarStyle::Plain) => self.plain(text, at)?,
            (None, _) | (Some(Some("str")), _) => Content::Text(text.to_owned()),
            (Some(Some("int" | "float" | "bool" | "null")), _) => self.plain(text, at)?,
            _ => return Err(self.unknown_tag(tag, at)),
        };
        let node = Node { at, content };
        self.remember(anchor, &node, size, 0)?;
        self.add(node, size, 0, Some((text, style)))
    }

    fn plain(&self, text: &str, at: Position) -> Outcome<Content> {
        plain(text).ok_or_else(|| {
            Box::new(problem(
                at.of(self.file),
                "NotRepresentable",
                format!("`{text}` is a number that JSON cannot represent"),
                "quote it if it is text",
            ))
        })
    }

    fn expect_tag(&self, tag: Option<&Tag>, expected: &str, at: Position) -> Outcome<()> {
        match tag.map(|found| found.core_suffix()) {
            None => Ok(()),
            Some(Some(suffix)) if suffix == expected => Ok(()),
            Some(_) => Err(self.unknown_tag(tag, at)),
        }
    }

    fn unknown_tag(&self, tag: Option<&Tag>, at: Position) -> Box<Problem> {
        let written = tag.map(Tag::original).unwrap_or_default();
        Box::new(problem(
            at.of(self.file),
            "UnknownTag",
            format!("the tag `{written}` is not supported"),
            "remove the tag",
        ))
    }

    fn open(&mut self, at: Position, anchor: usize, size: Size, holds: Holds) -> Outcome<()> {
        if self.stack.len() >= MAX_DEPTH {
            return Err(self.too_deep(at));
        }
        self.write(size, at)?;
        self.stack.push(Open {
            at,
            anchor,
            size,
            height: 0,
            holds,
        });
        Ok(())
    }

    fn close(&mut self) -> Outcome<()> {
        let Some(open) = self.stack.pop() else {
            return Ok(());
        };
        // A vector has room for four items from its first one on, which the budget does not cover.
        let content = match open.holds {
            Holds::List(mut items) => {
                items.shrink_to_fit();
                Content::List(items)
            }
            Holds::Map {
                mut entries,
                merges,
                ..
            } => {
                self.merge(&mut entries, merges)?;
                self.expect_distinct(&entries)?;
                entries.shrink_to_fit();
                Content::Map(entries)
            }
        };
        let node = Node {
            at: open.at,
            content,
        };
        self.remember(open.anchor, &node, open.size, open.height + 1)?;
        self.add(node, open.size, open.height + 1, None)
    }

    fn alias(&mut self, id: usize, at: Position) -> Outcome<()> {
        let Some(anchored) = self.anchors.get(&id) else {
            return Err(Box::new(problem(
                at.of(self.file),
                "RecursiveAlias",
                "this YAML alias refers to itself",
                "write the value out",
            )));
        };
        let (size, height) = (anchored.size, anchored.height);
        if let Err(excess) = self.budget.repeat(size) {
            return Err(self.over_budget(excess, at));
        }
        if self.stack.len() + height > MAX_DEPTH {
            return Err(self.too_deep(at));
        }
        let node = anchored.node.clone();
        self.add(node, size, height, None)
    }

    /// Keeps a copy for aliases. It is charged too: nested anchors multiply a value without any alias.
    fn remember(&mut self, anchor: usize, node: &Node, size: Size, height: usize) -> Outcome<()> {
        if anchor == 0 {
            return Ok(());
        }
        if let Err(excess) = self.budget.repeat(Size { values: 0, ..size }) {
            return Err(self.over_budget(excess, node.at));
        }
        let node = node.clone();
        self.anchors.insert(anchor, Anchored { node, size, height });
        Ok(())
    }

    fn write(&mut self, size: Size, at: Position) -> Outcome<()> {
        let charged = self.budget.write(size);
        charged.map_err(|excess| self.over_budget(excess, at))
    }

    /// Adds a finished node to its parent. `written` is the text of a scalar, which may be a key.
    fn add(
        &mut self,
        node: Node,
        size: Size,
        height: usize,
        written: Option<(&str, ScalarStyle)>,
    ) -> Outcome<()> {
        let (file, at) = (self.file, node.at);
        let Some(open) = self.stack.last_mut() else {
            self.documents.push(node);
            return Ok(());
        };
        open.height = open.height.max(height);
        open.size += size;
        match &mut open.holds {
            Holds::List(items) => items.push(node),
            Holds::Map {
                entries,
                key,
                merges,
            } => match (key.take(), written) {
                (Some((name, ScalarStyle::Plain)), _) if name.text == "<<" => merges.push(node),
                (Some((name, _)), _) => entries.push((name, node)),
                (None, Some((text, style))) => {
                    *key = Some((
                        Key {
                            at,
                            text: text.to_owned(),
                        },
                        style,
                    ));
                }
                (None, None) => match node.content {
                    Content::Text(text) => {
                        *key = Some((Key { at, text }, ScalarStyle::DoubleQuoted))
                    }
                    _ => {
                        return Err(Box::new(problem(
                            at.of(file),
                            "KeyNotText",
                            format!("a key must be text, but this one is {}", node.type_name()),
                            "quote it if it is text (`\"{{ value }}\"`)",
                        )));
                    }
                },
            },
        }
        Ok(())
    }

    fn expect_distinct(&self, entries: &[(Key, Node)]) -> Outcome<()> {
        let mut first = BTreeMap::new();
        for (key, _) in entries {
            if let Some(first) = first.insert(key.text.as_str(), key) {
                return Err(Box::new(duplicate(self.file, key, first, entries)));
            }
        }
        Ok(())
    }

    /// `<<: *defaults`: entries that the map does not have itself.
    fn merge(&self, entries: &mut Vec<(Key, Node)>, merges: Vec<Node>) -> Outcome<()> {
        if merges.is_empty() {
            return Ok(());
        }
        let mut known: BTreeSet<String> = entries.iter().map(|(own, _)| own.text.clone()).collect();
        for merged in merges {
            let at = merged.at;
            let sources = match merged.content {
                Content::List(items) => items,
                _ => vec![merged],
            };
            for source in sources {
                let Content::Map(inherited) = source.content else {
                    return Err(Box::new(problem(
                        at.of(self.file),
                        "WrongType",
                        "`<<` merges maps only",
                        "point it at a map",
                    )));
                };
                for (key, node) in inherited {
                    if known.insert(key.text.clone()) {
                        entries.push((key, node));
                    }
                }
            }
        }
        Ok(())
    }

    fn too_deep(&self, at: Position) -> Box<Problem> {
        Box::new(problem(
            at.of(self.file),
            "TooDeep",
            format!("is nested deeper than {MAX_DEPTH} levels"),
            "flatten it",
        ))
    }

    fn over_budget(&self, excess: Excess, at: Position) -> Box<Problem> {
        Box::new(excess.at(at.of(self.file)))
    }

    fn position(&self, line: usize, column: usize) -> Position {
        let line = u32::try_from(line.max(1)).unwrap_or(u32::MAX);
        Position {
            line: line.saturating_add(self.first_line - 1),
            column: u32::try_from(column.saturating_add(1)).unwrap_or(u32::MAX),
        }
    }
}

fn is_about_tabs(kind: &ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::TabNotAllowed
            | ErrorKind::TabInBlockIndentation
            | ErrorKind::TabInIndentation
            | ErrorKind::TabInPlainScalar
            | ErrorKind::TabAtBlockScalarStart
    )
}

/// If two or more of these keys repeat, a second object has begun.
const OBJECT_KEYS: [&str; 3] = ["apiVersion", "kind", "metadata"];

fn duplicate(file: &str, key: &Key, first: &Key, entries: &[(Key, Node)]) -> Problem {
    let repeats = |name: &&&str| {
        entries
            .iter()
            .filter(|(other, _)| other.text == **name)
            .count()
            > 1
    };
    if key.at.column == 1 && OBJECT_KEYS.iter().filter(repeats).count() > 1 {
        return problem(
            key.at.of(file),
            "DuplicateField",
            "a second object begins here, without a separator from the one above",
            "put `---` on a line before it",
        );
    }
    problem(
        key.at.of(file),
        "DuplicateField",
        format!("`{}` is already set in line {}", key.text, first.at.line),
        "keep one of the two",
    )
}

#[cfg(test)]
mod tests {
    use crate::yaml::values_of;

    #[test]
    fn deep_nesting_is_refused_as_too_deep_in_every_style() {
        let styles = |levels: usize| {
            let nested =
                |open: &str, close: &str| open.repeat(levels) + "1" + &close.repeat(levels);
            let block = (0..levels).map(|level| " ".repeat(level) + "a:\n");
            [
                ("a.json", nested("{\"a\":", "}")),
                ("a.json", nested("{\n \"a\": ", "\n}")),
                ("a.json", nested("[", "]")),
                ("a.yaml", nested("{a: ", "}")),
                ("a.yaml", nested("- ", "")),
                ("a.yaml", block.collect()),
            ]
        };
        for (levels, expected) in [(100, None), (101, Some("TooDeep")), (900, Some("TooDeep"))] {
            for (file, text) in styles(levels) {
                let (_, problems) = values_of(file, text.as_bytes());
                let reason = problems.first().map(|problem| problem.reason.as_str());
                assert_eq!(reason, expected, "{levels} levels of {}", &text[..12]);
            }
        }
    }
}
