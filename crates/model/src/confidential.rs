//! Marks on objects that hold decrypted or generated values, and how to show such objects.

use crate::object::Object;
use serde_json::Value;

/// Annotation on every object that depends on a decrypted value. Its value is a secret salt: nobody can test a guessed
/// password against a digest of the object without it.
pub const CONFIDENTIAL_ANNOTATION: &str = "regraft.dev/confidential";
/// Annotation on objects with passwords or keys that a chart generated: a JSON map from each field to a fingerprint.
pub const GENERATED_ANNOTATION: &str = "regraft.dev/generated";
/// Annotation on live objects: a JSON list of pointers to the fields that keep a generated value which is not that of the
/// chart's seed, or derive from one.
pub const KEPT_ANNOTATION: &str = "regraft.dev/kept";

/// Fields that identify an object. Statuses show them, too.
const IDENTITY: [&str; 4] = [
    "/apiVersion",
    "/kind",
    "/metadata/name",
    "/metadata/namespace",
];

impl Object {
    /// Whether any of its fields may hold a decrypted value.
    #[must_use]
    pub fn is_confidential(&self) -> bool {
        self.annotation(CONFIDENTIAL_ANNOTATION).is_some()
    }
}

/// An object with its identity and the names of its fields. Each value says only whether it differs from `before`.
#[must_use]
pub fn hidden(object: &Value, before: Option<&Value>) -> Value {
    let mut shown = without_values(object, before);
    for pointer in IDENTITY {
        if let Some((to, from)) = shown.pointer_mut(pointer).zip(object.pointer(pointer)) {
            to.clone_from(from);
        }
    }
    shown
}

fn without_values(value: &Value, before: Option<&Value>) -> Value {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| {
                (
                    name.clone(),
                    without_values(field, before.and_then(|was| was.get(name))),
                )
            })
            .collect(),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(index, item)| without_values(item, before.and_then(|was| was.get(index))))
            .collect(),
        _ if before.is_some_and(|was| was != value) => "(hidden, differs)".into(),
        _ => "(hidden)".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_hidden_object_shows_its_identity_and_which_values_differ() {
        let pod = |flag: &str, password: &str| json!({"kind": "Pod", "metadata": {"name": "web"}, "spec": {"args": [flag, password]}});
        assert_eq!(
            hidden(&pod("-p", "new"), Some(&pod("-p", "old"))),
            pod("(hidden)", "(hidden, differs)")
        );
    }
}
