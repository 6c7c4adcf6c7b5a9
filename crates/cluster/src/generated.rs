//! Keeps a password that a chart generated from replacing another one.
//!
//! A database still expects the old password after Helm's release is taken over, or after a new seed or chart version.
//! Guarantees: a generated value is applied only if the field is empty, has that value, or got that value from regraft
//! before. `conflicts: Force` does not override this.
//! Errors: `GeneratedValueDiffers`, or the failure to read the live object.

use crate::classify::failure;
use crate::connection::Connection;
use regraft_model::Object;
use regraft_model::apply::{ApplyFailure, Retry};
use regraft_model::confidential::GENERATED_ANNOTATION;
use serde_json::Value;
use std::collections::BTreeMap;

/// Reads the object from the server: no watch shows an object before regraft takes it over.
pub(crate) async fn check(
    connection: &Connection,
    path: &str,
    desired: &Object,
) -> Result<(), ApplyFailure> {
    if desired.annotation(GENERATED_ANNOTATION).is_none() {
        return Ok(());
    }
    let key = desired.key();
    let fields = match connection.get(path, &key.to_string()).await {
        Ok(live) => replaced(desired, &Object(live)),
        Err(error) if error.is_not_found() => Vec::new(),
        Err(error) => return Err(failure(Some(key), &error)),
    };
    if fields.is_empty() {
        return Ok(());
    }
    Err(ApplyFailure {
        key: Some(key),
        retry: Retry::Waiting,
        reason: "GeneratedValueDiffers".to_owned(),
        message: format!(
            "the chart would replace {} with a newly generated value; set the current value in the chart's values, or delete the object to accept the new one",
            fields.join(", ")
        ),
    })
}

fn replaced(desired: &Object, live: &Object) -> Vec<String> {
    let (mut fields, applied) = (fingerprints(desired), fingerprints(live));
    fields.retain(|field, fingerprint| {
        let current = text_at(live, field).filter(|it| !it.is_empty());
        current.is_some()
            && current != text_at(desired, field)
            && applied.get(field) != Some(&*fingerprint)
    });
    fields.into_keys().collect()
}

fn fingerprints(object: &Object) -> BTreeMap<String, String> {
    let written = object.annotation(GENERATED_ANNOTATION).unwrap_or_default();
    serde_json::from_str(written).unwrap_or_default()
}

/// Follows a JSON pointer in which an item of a list may go by its `name`.
fn text_at<'a>(object: &'a Object, pointer: &str) -> Option<&'a str> {
    let mut value = &object.0;
    for step in pointer.split('/').skip(1) {
        let step = step.replace("~1", "/").replace("~0", "~");
        value = match value {
            Value::Array(items) => {
                let named = items.iter().find(|it| it["name"] == step);
                named.or_else(|| items.get(step.parse::<usize>().ok()?))?
            }
            other => other.get(&step)?,
        };
    }
    value.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn pod(password: &str, fingerprint: Option<&str>) -> Object {
        let marks = fingerprint.map(|it| json!({"/env/a~1b/value": it}).to_string());
        Object(json!({
            "metadata": {"annotations": {(GENERATED_ANNOTATION): marks}},
            "env": [{"name": "other", "value": "x"}, {"name": "a/b", "value": password}],
        }))
    }

    #[test]
    fn a_generated_value_replaces_only_itself() {
        for (case, live, is_refused) in [
            ("Helm generated another", pod("old", None), true),
            ("another seed generated it", pod("old", Some("1")), true),
            ("somebody edited ours", pod("edited", Some("2")), false),
            ("it is the same", pod("new", None), false),
            ("there is none", pod("", None), false),
        ] {
            let fields = replaced(&pod("new", Some("2")), &live);
            assert_eq!(!fields.is_empty(), is_refused, "{case}");
        }
    }
}
