//! Standard output and error. A reader that went away is no error: `regraft get ... | head` ends well.
//!
//! Guarantees: all that a command writes passes through here, and no text can drive the terminal. JSON and YAML keep their values.

use super::{Exit, Failure, Format};
use regraft_api::for_people;
use regraft_model::text::{is_unprintable, printable};
use serde::{Serialize, Serializer};
use serde_json::Value;
use serde_saphyr::DoubleQuoted;
use std::io::{ErrorKind, Write as _};

/// Writes to standard output.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    print_after("", text)
}

/// The same behind a control sequence of regraft's own, in one piece.
pub(super) fn print_after(control: &'static str, text: &str) -> Result<(), Failure> {
    let text = format!("{control}{}", printable(text));
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(Failure::of(
            Exit::Failed,
            "CannotPrint",
            &error,
            "is the disk behind standard output full?",
        )),
        _ => Ok(()),
    }
}

/// Writes to standard error; when even that fails nobody is left to be told.
pub(crate) fn complain(text: &str) {
    complain_after("", text);
}

/// The same behind a control sequence of regraft's own.
pub(super) fn complain_after(control: &'static str, text: &str) {
    let text = format!("{control}{}", printable(text));
    let _ = std::io::stderr().lock().write_all(text.as_bytes());
}

/// A document as JSON or YAML, or by `table` as a table.
pub(super) fn render(
    document: &Value,
    format: Format,
    table: impl FnOnce(&Value) -> Result<String, Failure>,
) -> Result<String, Failure> {
    match format {
        Format::Table => table(document),
        Format::Json => json(document),
        Format::Yaml => yaml(document),
    }
}

/// A document for programs; as JSON where nothing else is asked for.
pub(super) fn written(document: &impl Serialize, format: Format) -> Result<String, Failure> {
    let document = serde_json::to_value(document).map_err(|error| broken(&error))?;
    match format {
        Format::Table | Format::Json => json(&document),
        Format::Yaml => yaml(&document),
    }
}

/// A document as JSON.
pub(super) fn json(document: &Value) -> Result<String, Failure> {
    plain_json(&for_people(document.clone()))
}

/// A document as YAML.
pub(super) fn yaml(document: &Value) -> Result<String, Failure> {
    plain_yaml(&for_people(document.clone()))
}

/// What is no document of ours, as JSON.
pub(super) fn plain_json(value: &Value) -> Result<String, Failure> {
    let text = serde_json::to_string_pretty(value);
    Ok(text.map_err(|error| broken(&error))? + "\n")
}

/// What is no document of ours, as YAML.
pub(super) fn plain_yaml(value: &Value) -> Result<String, Failure> {
    if has_unprintable_key(value) {
        // The serializer cannot put a key in double quotes, and JSON is YAML too.
        return plain_json(value);
    }
    serde_saphyr::to_string(&Yaml(value)).map_err(|error| broken(&error))
}

/// A value whose unprintable strings stand in double quotes. Only there does YAML read their escapes.
struct Yaml<'a>(&'a Value);

impl Serialize for Yaml<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::String(text) if text.contains(is_unprintable) => {
                DoubleQuoted(text).serialize(serializer)
            }
            Value::Array(items) => serializer.collect_seq(items.iter().map(Yaml)),
            Value::Object(map) => {
                serializer.collect_map(map.iter().map(|(key, value)| (key, Yaml(value))))
            }
            other => other.serialize(serializer),
        }
    }
}

fn has_unprintable_key(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_unprintable_key),
        Value::Object(map) => map
            .iter()
            .any(|(key, value)| key.contains(is_unprintable) || has_unprintable_key(value)),
        _ => false,
    }
}

fn broken(error: &dyn std::error::Error) -> Failure {
    Failure::of(
        Exit::Failed,
        "CannotPrint",
        error,
        "please report this with the command you ran",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn printed_yaml_and_json_are_safe_and_keep_their_values() {
        let in_values =
            json!({"reasons": ["a\u{1b}[2J", "b\u{202e}c", "it's\n\u{9b}two\u{200f}\r\n"]});
        for document in [in_values, json!([{"k\u{202e}": 1}])] {
            for text in [plain_yaml(&document), plain_json(&document)] {
                let printed = printable(&text.unwrap()).into_owned();
                assert!(!printed.contains(is_unprintable), "{printed}");
                let parsed: Value = serde_saphyr::from_str(&printed).unwrap();
                assert_eq!(parsed, document, "{printed}");
            }
        }
    }
}
