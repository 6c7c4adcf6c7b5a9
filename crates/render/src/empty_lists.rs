//! Points out lists that have a key and no entries, which is what commenting out the last entry leaves.
//!
//! Both parsers of configuration read such a key as an empty list, and never as an absent one. So a list that grants permission
//! grants nothing, although its absence would grant everything.

use crate::yaml::{Content, Node, Position, YamlBudget, documents, problem};
use regraft_model::{Problem, Severity};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// Reason of the warning about a list without entries.
pub const EMPTY_LIST: &str = "EmptyList";
/// Most warnings about one document; nobody reads more.
const MAX_WARNINGS: usize = 100;

/// The paths of all lists in one kind of document, such as `teams[].clusters`. Most files never need them.
pub struct Lists(LazyLock<BTreeSet<String>>);

/// A key without entries.
pub struct EmptyKey<'a> {
    /// Its path, with `[]` for each list on the way.
    pub path: &'a str,
    /// Its position in each of those lists.
    pub indexes: &'a [usize],
    /// Whether it has no value at all. `[]` and `{}` are more often written on purpose.
    pub is_null: bool,
}

/// What an empty list does, if that is more than listing nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenEmpty {
    /// It grants permission, and its absence would grant everything.
    GrantsNothing,
    /// It narrows a restriction or a route, which then applies everywhere.
    MatchesAll,
}

type Meaning<'a> = &'a dyn Fn(&EmptyKey<'_>) -> Option<WhenEmpty>;

/// A search through one document.
struct Search<'a> {
    lists: &'a Lists,
    file: &'a str,
    meaning: Meaning<'a>,
    path: String,
    indexes: Vec<usize>,
    warnings: Vec<Problem>,
}

impl Lists {
    /// Takes them from the type's JSON Schema, so that no new list is forgotten.
    #[must_use]
    pub const fn in_schema_of<T: JsonSchema>() -> Self {
        Self(LazyLock::new(list_paths::<T>))
    }

    /// The warnings for a file. A key with a `meaning` gets one in any form, and any other list gets one if it is null.
    #[must_use]
    pub fn warnings(
        &self,
        file: &str,
        bytes: &[u8],
        meaning: impl Fn(&EmptyKey<'_>) -> Option<WhenEmpty>,
    ) -> Vec<Problem> {
        let (nodes, _) = documents(file, bytes, &mut YamlBudget::default());
        let warnings = nodes
            .iter()
            .flat_map(|node| self.warnings_in(file, node, &meaning));
        warnings.collect()
    }

    pub(crate) fn warnings_in(
        &self,
        file: &str,
        document: &Node,
        meaning: Meaning<'_>,
    ) -> Vec<Problem> {
        let mut search = Search {
            lists: self,
            file,
            meaning,
            path: String::new(),
            indexes: Vec::new(),
            warnings: Vec::new(),
        };
        search.visit(document);
        search.warnings
    }
}

fn list_paths<T: JsonSchema>() -> BTreeSet<String> {
    let settings = SchemaSettings::draft07().with(|settings| settings.inline_subschemas = true);
    let schema = settings.into_generator().into_root_schema_for::<T>();
    let mut paths = BTreeSet::new();
    add_paths(&mut paths, schema.as_value(), "");
    paths
}

fn add_paths(paths: &mut BTreeSet<String>, schema: &Value, path: &str) {
    let types = &schema["type"];
    let mut several = types.as_array().into_iter().flatten();
    if types == "array" || several.any(|name| name == "array") {
        paths.insert(path.to_owned());
        add_paths(paths, &schema["items"], &format!("{path}[]"));
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let dot = if path.is_empty() { "" } else { "." };
        add_paths(paths, field, &format!("{path}{dot}{name}"));
    }
    let choices = ["allOf", "anyOf", "oneOf"].into_iter();
    let cases = choices
        .filter_map(|keyword| schema[keyword].as_array())
        .flatten();
    for case in cases.chain(schema.get("then")) {
        add_paths(paths, case, path);
    }
}

impl Search<'_> {
    fn visit(&mut self, node: &Node) {
        let length = self.path.len();
        match &node.content {
            Content::List(items) => {
                self.path.push_str("[]");
                for (index, item) in items.iter().enumerate() {
                    self.indexes.push(index);
                    self.visit(item);
                    self.indexes.pop();
                }
                self.path.truncate(length);
            }
            Content::Map(entries) => {
                for (key, value) in entries {
                    if length > 0 {
                        self.path.push('.');
                    }
                    self.path.push_str(&key.text);
                    if !is_empty(value) {
                        self.visit(value);
                    } else if self.warnings.len() < MAX_WARNINGS {
                        let warning = self.warning(value, key.at);
                        self.warnings.extend(warning);
                    }
                    self.path.truncate(length);
                }
            }
            Content::Null | Content::Bool(_) | Content::Number(_) | Content::Text(_) => {}
        }
    }

    fn warning(&self, value: &Node, at: Position) -> Option<Problem> {
        let key = EmptyKey {
            path: &self.path,
            indexes: &self.indexes,
            is_null: value.content == Content::Null,
        };
        let (effect, action) = match (self.meaning)(&key) {
            Some(WhenEmpty::GrantsNothing) => (
                "it grants nothing",
                "list what it should allow, or remove the key to allow everything",
            ),
            Some(WhenEmpty::MatchesAll) => (
                "it matches everything",
                "list what it should match, or remove the key if you mean everything",
            ),
            None if key.is_null && self.lists.0.contains(key.path) => (
                "regraft treats the key as not set",
                "add the entries, or remove the key",
            ),
            None => return None,
        };
        let message = format!("`{}` has no entries, so {effect}", key.path);
        Some(Problem {
            severity: Severity::Warning,
            ..problem(at.of(self.file), EMPTY_LIST, message, action)
        })
    }
}

fn is_empty(node: &Node) -> bool {
    match &node.content {
        Content::Null => true,
        Content::List(items) => items.is_empty(),
        Content::Map(entries) => entries.is_empty(),
        Content::Bool(_) | Content::Number(_) | Content::Text(_) => false,
    }
}
