//! JSON and YAML that keep their values when a command escapes unprintable characters.

use crate::failure::{Exit, Failure};
use regraft_model::text::is_unprintable;
use serde::{Serialize, Serializer};
use serde_json::Value;
use serde_saphyr::DoubleQuoted;

/// Any value as JSON.
pub fn plain_json(value: &Value) -> Result<String, Failure> {
    let text = serde_json::to_string_pretty(value);
    Ok(text.map_err(|error| broken(&error))? + "\n")
}

/// Any value as YAML.
pub fn plain_yaml(value: &Value) -> Result<String, Failure> {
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

/// The failure of a serializer.
pub fn broken(error: &dyn std::error::Error) -> Failure {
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
    use regraft_model::text::printable;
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
