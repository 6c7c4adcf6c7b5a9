//! Redacts the fields of an object. The name of a field, of a variable, or the flag before an argument tells a secret.

use super::secret_values::NAMING_FIELDS;
use super::{REDACTED, SecretValues, is_flag, is_sensitive, redact_value};
use serde_json::Value;

/// Redacts each value of an object by the patterns, and by the values that are known to be secret. Its shape stays.
pub fn redact_fields(object: &mut Value, secrets: &SecretValues) {
    redact_field("", object, secrets);
}

fn redact_field(name: &str, value: &mut Value, secrets: &SecretValues) {
    match value {
        Value::String(text) if NAMING_FIELDS.contains(&name) => *text = redact_value(name, text),
        Value::String(text) => *text = redact_value(name, &secrets.redact(text)),
        Value::Number(_) if is_sensitive(name) => *value = REDACTED.into(),
        Value::Array(items) => {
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
}
