//! Formats values as text that parses back to the same value.

use super::written::Style;
use super::{Content, documents, needs_escape, yaml_of_json};
use serde_json::Value;

/// Formats one value as YAML, in this style if possible, or else in double quotes. Lists and maps become JSON, which is
/// valid YAML.
#[must_use]
pub fn spelled(value: &Value, style: Style) -> String {
    let Value::String(text) = value else {
        return value.to_string();
    };
    match style {
        Style::Plain if round_trips(text) => text.clone(),
        Style::SingleQuoted if !text.contains(char::is_control) => {
            format!("'{}'", text.replace('\'', "''"))
        }
        _ => yaml_of_json(&value.to_string()),
    }
}

/// Whether a text parses back unchanged without quotes, also between brackets.
fn round_trips(text: &str) -> bool {
    if text.contains(|c: char| c.is_control() || needs_escape(c)) {
        return false;
    }
    let written = format!("- {text}\n- [{text}, a]\n");
    let (found, broken) = documents("", written.as_bytes(), &mut super::YamlBudget::default());
    let [found] = found.as_slice() else {
        return false;
    };
    let is_same = |content: &Content| *content == Content::Text(text.to_owned());
    let Content::List(items) = &found.content else {
        return false;
    };
    match items.as_slice() {
        [alone, within] => {
            let is_within = matches!(&within.content, Content::List(items)
                if items.len() == 2 && is_same(&items[0].content));
            broken.is_empty() && is_same(&alone.content) && is_within
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_value_keeps_the_style_that_can_hold_it() {
        for (value, style, expected) in [
            (json!(3), Style::Plain, "3"),
            (json!(3), Style::DoubleQuoted, "3"),
            (json!("512Mi"), Style::Plain, "512Mi"),
            (json!("512Mi"), Style::SingleQuoted, "'512Mi'"),
            (json!("512Mi"), Style::DoubleQuoted, "\"512Mi\""),
            (json!("it's"), Style::SingleQuoted, "'it''s'"),
            (json!("a\nb"), Style::SingleQuoted, "\"a\\nb\""),
            (json!("2"), Style::Plain, "\"2\""),
            (json!("no"), Style::Plain, "\"no\""),
            (json!(""), Style::Plain, "\"\""),
            (json!("a, b"), Style::Plain, "\"a, b\""),
            (json!("a: b"), Style::Plain, "\"a: b\""),
            (json!("a #b"), Style::Plain, "\"a #b\""),
            (json!(" a"), Style::Plain, "\" a\""),
            (json!("\u{85}"), Style::Plain, "\"\\u0085\""),
        ] {
            assert_eq!(spelled(&value, style), expected, "{value} {style:?}");
        }
    }
}
