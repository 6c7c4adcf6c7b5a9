//! Reads typed fields from maps with positions, and collects the problems.

use crate::closest::did_you_mean;
use crate::spec::Word;
use crate::yaml::{Content, Key, MAX_ERRORS, Node, Position, problem};
use regraft_model::{Problem, Seconds};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// Longest excerpt of a person's value in a message, in characters.
const MAX_EXCERPT_CHARS: usize = 60;
/// Most problems of one object. A problem takes far more memory than the field that causes it.
const MAX_PROBLEMS: usize = 1_000;

/// Reads one file's objects.
pub(crate) struct Reader<'a> {
    pub(crate) file: &'a str,
    pub(crate) problems: Vec<Problem>,
}

/// A map whose fields are known.
#[derive(Clone, Copy)]
pub(crate) struct Fields<'a> {
    /// Its path in messages: `spec`.
    path: &'a str,
    at: Position,
    entries: &'a [(Key, Node)],
}

impl<'a> Reader<'a> {
    pub(crate) fn new(file: &'a str) -> Self {
        Self {
            file,
            problems: Vec::new(),
        }
    }

    pub(crate) fn fail(
        &mut self,
        at: Position,
        reason: &str,
        message: impl Into<String>,
        action: impl Into<String>,
    ) {
        if self.problems.len() < MAX_PROBLEMS {
            self.problems
                .push(problem(at.of(self.file), reason, message, action));
        }
    }

    /// Adds its problems to those of the other objects. Beyond [`MAX_ERRORS`], one for each object has to do.
    pub(crate) fn report_to(mut self, problems: &mut Vec<Problem>) {
        let room = MAX_ERRORS.saturating_sub(problems.len());
        self.problems.truncate(room.max(1));
        problems.append(&mut self.problems);
    }

    /// The fields of a map. Unknown ones are problems at once.
    pub(crate) fn fields<'n>(
        &mut self,
        node: &'n Node,
        path: &'n str,
        known: &[&str],
    ) -> Option<Fields<'n>> {
        let fields = self.any_fields(node, path)?;
        for (key, _) in fields
            .entries
            .iter()
            .filter(|(key, _)| !known.contains(&key.text.as_str()))
            .take(MAX_PROBLEMS)
        {
            let full = join(path, &key.text);
            self.fail(
                key.at,
                "UnknownField",
                format!(
                    "`{full}` is not a known field{}",
                    did_you_mean(&key.text, known.iter().copied())
                ),
                format!("known fields: {}", known.join(", ")),
            );
        }
        Some(fields)
    }

    /// The fields of a map whose keys people choose.
    pub(crate) fn any_fields<'n>(&mut self, node: &'n Node, path: &'n str) -> Option<Fields<'n>> {
        let Content::Map(entries) = &node.content else {
            self.wrong_type(node, path, "a map");
            return None;
        };
        Some(Fields {
            path,
            at: node.at,
            entries,
        })
    }

    /// Text; an empty one counts as missing.
    pub(crate) fn text<'n>(
        &mut self,
        fields: Fields<'n>,
        name: &str,
    ) -> Option<(&'n str, Position)> {
        let node = fields.get(name)?;
        match node.text() {
            Some(text) => Some((text, node.at)),
            None => {
                self.wrong_type(node, &join(fields.path, name), "text");
                None
            }
        }
    }

    /// Text that has to be there.
    pub(crate) fn required<'n>(
        &mut self,
        fields: Fields<'n>,
        name: &str,
    ) -> Option<(&'n str, Position)> {
        let missing = match fields.get(name) {
            None => true,
            Some(node) => matches!(&node.content, Content::Text(text) if text.is_empty()),
        };
        if missing {
            self.missing(fields, name);
            return None;
        }
        self.text(fields, name)
    }

    pub(crate) fn missing(&mut self, fields: Fields<'_>, name: &str) {
        let full = join(fields.path, name);
        self.fail(
            fields.at,
            "MissingField",
            format!("`{full}` is missing"),
            format!("add `{full}`"),
        );
    }

    pub(crate) fn flag(&mut self, fields: Fields<'_>, name: &str) -> Option<bool> {
        let node = fields.get(name)?;
        match node.content {
            Content::Bool(flag) => Some(flag),
            _ => {
                self.wrong_type(node, &join(fields.path, name), "true or false");
                None
            }
        }
    }

    pub(crate) fn number(
        &mut self,
        fields: Fields<'_>,
        name: &str,
        range: RangeInclusive<u32>,
    ) -> Option<u32> {
        let node = fields.get(name)?;
        let full = join(fields.path, name);
        let wanted = match *range.end() {
            u32::MAX => format!("at least {}", range.start()),
            end => format!("from {} to {end}", range.start()),
        };
        let Content::Number(number) = &node.content else {
            self.wrong_type(node, &full, &format!("a whole number {wanted}"));
            return None;
        };
        let value = number.as_u64().and_then(|value| u32::try_from(value).ok());
        if let Some(value) = value.filter(|value| range.contains(value)) {
            return Some(value);
        }
        self.fail(
            node.at,
            "OutOfRange",
            format!("`{full}` is {number}"),
            format!("write a whole number {wanted}"),
        );
        None
    }

    pub(crate) fn duration(
        &mut self,
        fields: Fields<'_>,
        name: &str,
        range: RangeInclusive<Seconds>,
    ) -> Option<Seconds> {
        let node = fields.get(name)?;
        let full = join(fields.path, name);
        let Some(text) = node.text() else {
            self.wrong_type(node, &full, "a duration such as 90s, 2m or 1h30m");
            return None;
        };
        let Some(span) = Seconds::parse(text) else {
            self.fail(
                node.at,
                "NotADuration",
                format!("`{full}` is `{}`, which is not a duration", excerpt(text)),
                "write it as 90s, 2m or 1h30m",
            );
            return None;
        };
        if range.contains(&span) {
            return Some(span);
        }
        self.fail(
            node.at,
            "OutOfRange",
            format!("`{full}` is {span}"),
            format!("write a duration from {} to {}", range.start(), range.end()),
        );
        None
    }

    /// One of some words, in any case.
    pub(crate) fn word<T: Word>(&mut self, fields: Fields<'_>, name: &str) -> Option<T> {
        let node = fields.get(name)?;
        let full = join(fields.path, name);
        let known = T::words();
        let Some(text) = node.text() else {
            self.fail(
                node.at,
                "WrongType",
                format!(
                    "`{full}` must be a single word, but is {}",
                    node.type_name()
                ),
                format!("write one of: {}", known.join(", ")),
            );
            return None;
        };
        if let Some(value) = T::named(text) {
            return Some(value);
        }
        self.fail(
            node.at,
            "UnknownValue",
            format!(
                "`{full}` is `{}`{}",
                excerpt(text),
                did_you_mean(text, known.iter().copied())
            ),
            format!("write one of: {}", known.join(", ")),
        );
        None
    }

    /// A list of words, in any case.
    pub(crate) fn words<T: Word + Ord>(
        &mut self,
        fields: Fields<'_>,
        name: &str,
    ) -> Option<BTreeSet<T>> {
        let (full, known) = (join(fields.path, name), T::words());
        let mut values = BTreeSet::new();
        for (text, at) in self.texts(fields, name)? {
            if let Some(value) = T::named(text) {
                values.insert(value);
                continue;
            }
            let meant = did_you_mean(text, known.iter().copied());
            let message = format!("`{full}` has `{}`{meant}", excerpt(text));
            let action = format!("use any of: {}", known.join(", "));
            self.fail(at, "UnknownValue", message, action);
        }
        Some(values)
    }

    /// A list of at most `max` entries; an empty one after a problem.
    pub(crate) fn list<'n>(&mut self, fields: Fields<'n>, name: &str, max: usize) -> &'n [Node] {
        let Some(node) = fields.get(name) else {
            return &[];
        };
        let full = join(fields.path, name);
        match &node.content {
            Content::List(items) if items.len() <= max => return items,
            Content::List(items) => self.fail(
                node.at,
                "TooMany",
                format!("`{full}` has {} entries", items.len()),
                format!("write at most {max}"),
            ),
            _ => self.wrong_type(node, &full, "a list"),
        }
        &[]
    }

    /// A list of texts. A key without a value is an empty list, not an absent one: absent may mean "allow everything".
    pub(crate) fn texts<'n>(
        &mut self,
        fields: Fields<'n>,
        name: &str,
    ) -> Option<Vec<(&'n str, Position)>> {
        let Some(node) = fields.get(name) else {
            return fields.has_key(name).then(Vec::new);
        };
        let full = join(fields.path, name);
        if let Some(one) = node.text() {
            let message = format!("`{full}` must be a list of names, but is text");
            let action = format!("write `[{}]`", excerpt(one));
            self.fail(node.at, "WrongType", message, action);
            return None;
        }
        let Content::List(items) = &node.content else {
            self.wrong_type(node, &full, "a list of names");
            return None;
        };
        let mut texts = Vec::new();
        for item in items {
            match item.text() {
                Some(text) => texts.push((text, item.at)),
                None => self.wrong_type(item, &format!("{full}[]"), "text"),
            }
        }
        Some(texts)
    }

    pub(crate) fn wrong_type(&mut self, node: &Node, path: &str, wanted: &str) {
        let hint = match (&node.content, wanted) {
            (Content::Bool(_) | Content::Number(_), "text") => "quote it",
            (Content::Text(text), _) if text.contains(":\u{a0}") => {
                "replace the no-break space after the colon with a normal space"
            }
            (Content::Text(_), "a map") => {
                "write `name: value` in it, with a space after the colon"
            }
            (Content::Text(text), "a number") if text.parse::<i64>().is_ok() => "remove the quotes",
            (Content::Text(text), "true or false") if text.parse::<bool>().is_ok() => {
                "remove the quotes"
            }
            _ => "correct the value",
        };
        let path = if path.is_empty() {
            "the document"
        } else {
            path
        };
        self.fail(
            node.at,
            "WrongType",
            format!("`{path}` must be {wanted}, but is {}", node.type_name()),
            hint,
        );
    }
}

impl<'a> Fields<'a> {
    /// The value, when it is there and not null.
    pub(crate) fn get(&self, name: &str) -> Option<&'a Node> {
        self.entries
            .iter()
            .find(|(key, _)| key.text == name)
            .map(|(_, node)| node)
            .filter(|node| node.content != Content::Null)
    }

    /// The keys, each with its position.
    pub(crate) fn keys(&self) -> impl ExactSizeIterator<Item = (&'a str, Position)> + use<'a> {
        self.entries
            .iter()
            .map(|(key, _)| (key.text.as_str(), key.at))
    }

    /// Whether the key is written, with a value or without.
    fn has_key(&self, name: &str) -> bool {
        self.entries.iter().any(|(key, _)| key.text == name)
    }

    pub(crate) fn at(&self) -> Position {
        self.at
    }
}

/// A kind with its article.
pub(crate) fn one(kind: &str) -> String {
    if kind.starts_with(['A', 'E', 'I', 'O']) {
        format!("an {kind}")
    } else {
        format!("a {kind}")
    }
}

/// A person's value, cut so that a message stays a line.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(MAX_EXCERPT_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
    .replace(['\n', '\r'], " ")
}

fn join(path: &str, name: &str) -> String {
    match path {
        "" => name.to_owned(),
        path => format!("{path}.{name}"),
    }
}
