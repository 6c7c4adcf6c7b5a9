//! YAML as Helm and Argo CD read it: of a repeated key, the last one wins.

use regraft_model::{Location, Problem};
use regraft_render::values_of;
use serde_json::{Map, Value};

/// Each repeated key costs one more parse of the text.
const MAX_REPEATED_KEYS: usize = 1_000;
/// A character for private use. With a number behind it, it makes a repeated key distinct.
const MARK: char = '\u{e000}';

/// The documents of a text. Only the parser of manifests types values as Helm does, and it refuses repeated keys, so
/// this renames them before it parses again.
pub(super) fn documents(file: &str, text: &str) -> Result<Vec<Value>, Problem> {
    let (mut text, mut renamed) = (text.trim_start_matches('\u{feff}').to_owned(), 0);
    loop {
        let (values, problems) = values_of(file, text.as_bytes());
        let Some(problem) = problems.into_iter().next() else {
            return Ok(values.into_iter().map(keep_last).collect());
        };
        let is_repeated = problem.reason == "DuplicateField" && renamed < MAX_REPEATED_KEYS;
        match key_start(&text, &problem.location).filter(|_| is_repeated) {
            Some(start) => text.insert_str(start, &format!("{MARK}{renamed:04}{MARK}")),
            None => return Err(problem),
        }
        renamed += 1;
    }
}

/// The first byte of a key's text. An alias has none.
fn key_start(text: &str, key: &Location) -> Option<usize> {
    let lines_before = usize::try_from(key.line).ok()?.checked_sub(1)?;
    let lines = text.split_inclusive('\n').take(lines_before);
    let line_start: usize = lines.map(str::len).sum();
    let column = usize::try_from(key.column).ok()?.checked_sub(1)?;
    match text[line_start..].char_indices().nth(column)? {
        (_, '*' | '|' | '>') => None,
        (offset, '"' | '\'') => Some(line_start + offset + 1),
        (offset, _) => Some(line_start + offset),
    }
}

fn keep_last(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(keep_last).collect(),
        Value::Object(entries) => {
            let mut entries: Vec<(String, Value)> = entries.into_iter().collect();
            entries.sort_by_key(|(key, _)| key.starts_with(MARK));
            let mut kept = Map::new();
            for (key, value) in entries {
                let renamed = key.strip_prefix(MARK).and_then(|it| it.split_once(MARK));
                let name = renamed.map_or(key.as_str(), |(_, name)| name);
                kept.insert(name.to_owned(), keep_last(value));
            }
            Value::Object(kept)
        }
        scalar => scalar,
    }
}
