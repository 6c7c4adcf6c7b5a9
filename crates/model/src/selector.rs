//! Label selectors, as Kubernetes evaluates them.

use crate::Object;
use serde_json::Value;

/// Whether a selector matches an object. An empty one matches every object.
#[must_use]
pub fn selects(selector: &Value, object: &Object) -> bool {
    let mut labels = selector["matchLabels"].as_object().into_iter().flatten();
    let mut expressions = selector["matchExpressions"]
        .as_array()
        .into_iter()
        .flatten();
    labels.all(|(key, value)| object.label(key) == value.as_str())
        && expressions.all(|expression| holds(expression, object))
}

/// Whether a selector asks for anything.
#[must_use]
pub fn is_narrow(selector: &Value) -> bool {
    let labels = selector["matchLabels"].as_object();
    let expressions = selector["matchExpressions"].as_array();
    labels.is_some_and(|labels| !labels.is_empty())
        || expressions.is_some_and(|expressions| !expressions.is_empty())
}

fn holds(expression: &Value, object: &Object) -> bool {
    let label = expression["key"].as_str().and_then(|key| object.label(key));
    let mut values = expression["values"].as_array().into_iter().flatten();
    let is_among = label.is_some() && values.any(|value| value.as_str() == label);
    match expression["operator"].as_str() {
        Some("In") => is_among,
        Some("NotIn") => !is_among,
        Some("Exists") => label.is_some(),
        Some("DoesNotExist") => label.is_none(),
        _ => false,
    }
}
