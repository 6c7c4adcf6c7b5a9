//! Merges the values of a chart, as Helm does.

use serde_json::{Value, json};

/// Deepest path of a single value. Helm has the same limit.
const MAX_PATH_DEPTH: usize = 30;

pub(crate) fn merge_yaml(values: &mut Value, yaml: &str) -> Result<(), String> {
    let (documents, problems) = regraft_render::values_of("values.yaml", yaml.as_bytes());
    if !problems.is_empty() {
        return Err("regraft cannot read its values".to_owned());
    }
    for document in documents.into_iter().filter(Value::is_object) {
        merge(values, document);
    }
    Ok(())
}

/// Sets one value, as `helm --set` does.
pub(crate) fn set_value(values: &mut Value, path: &str, value: Value) -> Result<(), String> {
    if path.contains(['[', '\\']) || path.split('.').count() > MAX_PATH_DEPTH {
        return Err("a parameter has an index or an escape in its name".to_owned());
    }
    merge(
        values,
        path.rsplit('.')
            .fold(value, |inner, name| json!({name: inner})),
    );
    Ok(())
}

pub(crate) fn merge(values: &mut Value, later: Value) {
    match (values, later) {
        (Value::Object(fields), Value::Object(later)) => {
            for (name, value) in later {
                merge(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (values, later) => *values = later,
    }
}
