//! Reads and edits the value at a path.

use super::{FieldPath, Step};
use serde_json::Value;

impl FieldPath {
    /// The value at this path, if any.
    #[must_use]
    pub fn value_in<'v>(&self, object: &'v Value) -> Option<&'v Value> {
        self.0.iter().try_fold(object, |value, step| match value {
            Value::Object(fields) => fields.get(&*step.field()?),
            Value::Array(items) => {
                let mut items = items.iter().enumerate();
                items.find_map(|(at, item)| step.names(at, item).then_some(item))
            }
            _ => None,
        })
    }

    /// Removes the value at this path, and any map that becomes empty.
    pub fn remove(&self, object: &mut Value) {
        edit(object, None, &self.0);
    }

    /// Copies the value at this path from `other` to `object`, or removes it if `other` has none. A field that `object`
    /// does not set stays unset.
    pub fn repeat(&self, other: &Value, object: &mut Value) {
        edit(object, Some(other), &self.0);
    }
}

fn edit(value: &mut Value, other: Option<&Value>, steps: &[Step]) {
    let [step, rest @ ..] = steps else {
        return;
    };
    match value {
        Value::Object(fields) => {
            let name = step.field().unwrap_or_default();
            let replacement = other.and_then(|map| map.get(&*name));
            let Some(child) = fields.get_mut(&*name) else {
                return;
            };
            match (rest.is_empty(), replacement) {
                (true, Some(replacement)) => *child = replacement.clone(),
                (true, None) => *child = Value::Null,
                (false, _) => edit(child, replacement, rest),
            }
            if is_empty(child) {
                fields.remove(&*name);
            }
        }
        Value::Array(items) => {
            for (at, item) in items.iter_mut().enumerate() {
                if !step.names(at, item) {
                    continue;
                }
                let replacement = other.and_then(|list| matching_item(list, at, item));
                match (rest.is_empty(), replacement) {
                    (true, Some(replacement)) => *item = replacement.clone(),
                    (true, None) => *item = Value::Null,
                    (false, _) => edit(item, replacement, rest),
                }
            }
            items.retain(|item| !item.is_null());
        }
        _ => {}
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    }
}

/// The matching element of another list: by name if the item has one, else by index.
fn matching_item<'a>(list: &'a Value, at: usize, item: &Value) -> Option<&'a Value> {
    let name = item.get("name").filter(|name| name.is_string());
    match name {
        Some(name) => list
            .as_array()?
            .iter()
            .find(|candidate| candidate.get("name") == Some(name)),
        None => list.get(at),
    }
}

impl Step {
    /// Whether it selects this element of a list.
    #[must_use]
    pub fn names(&self, at: usize, item: &Value) -> bool {
        let plain = |value: &Value| {
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned)
        };
        match self {
            Step::Field(_) => false,
            Step::Every => true,
            Step::At(wanted) => *wanted == at,
            Step::Value(wanted) => plain(item) == *wanted,
            Step::Element(keys) => keys
                .iter()
                .all(|(key, wanted)| item.get(key).is_some_and(|value| plain(value) == *wanted)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn path(text: &str) -> FieldPath {
        FieldPath::parse(text).unwrap()
    }

    #[test]
    fn removal_leaves_no_empty_map() {
        let object = json!({"a": {"b": {"c": 1}}, "l": [{"name": "x", "v": 1}, {"name": "y", "v": 2}], "s": ["p", "q"]});
        for (at, expected) in [
            (".a.b.c", json!({"l": object["l"], "s": object["s"]})),
            (
                ".l[name=x]",
                json!({"a": object["a"], "l": [{"name": "y", "v": 2}], "s": object["s"]}),
            ),
            (
                ".l[*].v",
                json!({"a": object["a"], "l": [{"name": "x"}, {"name": "y"}], "s": object["s"]}),
            ),
            (
                "/l/1/v",
                json!({"a": object["a"], "l": [{"name": "x", "v": 1}, {"name": "y"}], "s": object["s"]}),
            ),
            (
                ".s[=p]",
                json!({"a": object["a"], "l": object["l"], "s": ["q"]}),
            ),
            (".nowhere.b", object.clone()),
            ("/l/9", object.clone()),
        ] {
            let mut edited = object.clone();
            path(at).remove(&mut edited);
            assert_eq!(edited, expected, "{at}");
        }
    }

    #[test]
    fn repeat_copies_only_fields_that_the_object_sets() {
        let live = json!({"spec": {"replicas": 7, "c": [{"name": "side"}, {"name": "web", "image": "new"}]}});
        let git = json!({"spec": {"replicas": 2, "paused": true, "c": [{"name": "web", "image": "old"}]}});
        let mut edited = git.clone();
        for at in [
            ".spec.replicas",
            ".spec.c[name=web].image",
            ".spec.paused",
            ".spec.other",
        ] {
            path(at).repeat(&live, &mut edited);
        }
        let expected = json!({"spec": {"replicas": 7, "c": [{"name": "web", "image": "new"}]}});
        assert_eq!(edited, expected);
        let mut ports = json!({"data": {"8080": "web:80"}});
        path("/data/8080").repeat(&json!({"data": {"8080": "web:81"}}), &mut ports);
        assert_eq!(ports, json!({"data": {"8080": "web:81"}}));
    }
}
