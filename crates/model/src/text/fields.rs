//! Redacts the fields of an object. The name of a field, of a variable, or the flag before an argument tells a secret.

use super::secret_values::NAMING_FIELDS;
use super::{REDACTED, SecretValues, is_flag, is_sensitive, logins, redact, redact_value};
use serde_json::Value;
use std::collections::BTreeSet;

/// Redacts each value of an object by the patterns, and by the values that are known to be secret. Its shape stays.
pub fn redact_fields(object: &mut Value, secrets: &SecretValues) {
    redact_field("", object, secrets);
}

/// The texts that [`redact_fields`] hides in a document. With them, the text of its file can be redacted in any layout.
pub(super) fn secrets_in(document: &Value) -> Vec<String> {
    let mut shown = document.clone();
    redact_fields(&mut shown, &SecretValues::default());
    let mut secrets = Vec::new();
    collect_hidden(document, &shown, &mut secrets);
    secrets
}

fn collect_hidden(value: &Value, shown: &Value, secrets: &mut Vec<String>) {
    match (value, shown) {
        (Value::Array(items), Value::Array(shown)) => {
            for (item, shown) in items.iter().zip(shown) {
                collect_hidden(item, shown, secrets);
            }
        }
        (Value::Object(fields), Value::Object(shown)) => {
            for (field, shown) in fields.values().zip(shown.values()) {
                collect_hidden(field, shown, secrets);
            }
        }
        (Value::Number(number), Value::String(_)) => secrets.push(number.to_string()),
        (Value::String(text), Value::String(shown)) if text != shown => {
            if !text.contains('\n') {
                return secrets.extend(hidden_parts(text, shown));
            }
            let kept = BTreeSet::from_iter(shown.lines().map(str::trim));
            let lines = text.lines().map(str::trim);
            let changed = lines.filter(|line| !kept.contains(line));
            secrets.extend(changed.flat_map(|line| hidden_parts(line, &redact(line))));
        }
        _ => {}
    }
}

/// The parts of a line that `shown` has replaced; the whole line if it does not tell.
fn hidden_parts(line: &str, shown: &str) -> Vec<String> {
    let aligned = || {
        let (shown, end) = shown.rsplit_once(REDACTED)?;
        let mut kept = shown.split(REDACTED);
        let mut rest = line.strip_prefix(kept.next()?)?.strip_suffix(end)?;
        let mut parts = Vec::new();
        for piece in kept {
            let (part, after) = rest.split_once(piece)?;
            parts.push(part.to_owned());
            rest = after;
        }
        parts.push(rest.to_owned());
        Some(parts)
    };
    aligned().unwrap_or_else(|| vec![line.to_owned()])
}

fn hide_logins(arguments: &mut [Value]) {
    for index in 0..arguments.len() {
        let earlier = arguments[..index].iter().rev().map_while(Value::as_str);
        let word = arguments[index].as_str();
        if let Some(login) = word.and_then(|word| logins::hidden(word, earlier)) {
            arguments[index] = login.into();
        }
    }
}

fn redact_field(name: &str, value: &mut Value, secrets: &SecretValues) {
    match value {
        Value::String(text) if NAMING_FIELDS.contains(&name) => *text = redact_value(name, text),
        Value::String(text) => *text = redact_value(name, &secrets.redact(text)),
        Value::Number(_) if is_sensitive(name) => *value = REDACTED.into(),
        Value::Array(items) => {
            hide_logins(items);
            let mut owner = name.to_owned();
            for item in items {
                let text = item.as_str().unwrap_or_default();
                // A password may begin with one dash. Two dashes begin the next flag.
                let is_value = owner != name && is_sensitive(&owner) && !text.starts_with("--");
                if is_flag(text) && !is_value {
                    text.clone_into(&mut owner);
                    redact_field("", item, secrets);
                } else {
                    redact_field(&owner, item, secrets);
                    name.clone_into(&mut owner);
                }
            }
        }
        Value::Object(fields) => {
            let variable = fields.get("name").and_then(Value::as_str);
            let variable = variable.unwrap_or_default().to_owned();
            for (field, value) in fields {
                let name = match field.as_str() {
                    "value" => variable.as_str(),
                    // It refers to a Secret, and holds none.
                    "secretName" => "name",
                    field => field,
                };
                redact_field(name, value, secrets);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_object_loses_its_secrets_and_keeps_its_versions() {
        let id = "0123456789abcdef0123456789abcdef01234567";
        let container = |[first, second, third]: [&str; 3]| {
            json!({
                "image": format!("token-service:{id}"),
                "args": ["--password", first, "--token", second, "--no-password", "--port", "80", third],
                "env": [{"name": "DB_PASSWORD", "value": first}, {"name": "GIT_COMMIT", "value": id}],
                "secretName": "db",
            })
        };
        let mut shown = container(["hunter2", "-dashed", "marmalade"]);
        redact_fields(&mut shown, &SecretValues::from_values(["marmalade"]));
        assert_eq!(shown, container([REDACTED; 3]));
    }

    #[test]
    fn the_secrets_of_a_document_are_exactly_what_its_redaction_hides() {
        let document = json!({
            "args": ["--password", "first", "-u", "admin:second", "-pthird", "--port", "80"],
            "env": [{"name": "DB_PASSWORD", "value": "fourth"}, {"name": "MODE", "value": "fast"}],
            "file": "host=db\npassword=fifth\n",
            "url": "postgres://app:sixth@db/app; migrate --token seventh --all",
        });
        let expected = [
            "first",
            "second",
            "third",
            "fourth",
            "fifth",
            "app:sixth",
            "seventh",
        ];
        assert_eq!(secrets_in(&document), expected);
    }
}
