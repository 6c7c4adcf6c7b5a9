//! Describes what a release changed, from its manifests and those of the release before.
//!
//! Guarantees: no text value appears except resource quantities, images, and settings that are a short number or a switch.
//! Of a Secret or a decrypted object only the name appears.

use regraft_model::text::{counted, one_line, redact_value};
use regraft_model::version::Version;
use regraft_model::{Object, ObjectKey};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Most fields of one object that are listed; the rest are counted.
const MAX_FIELDS: usize = 3;
/// Most digits of a setting that is shown. That is enough for a port; a longer number could be an account or a key.
const MAX_SETTING_DIGITS: usize = 5;
/// The units that may follow the number of a setting.
const UNITS: [&str; 9] = ["", "%", "ms", "s", "m", "h", "Ki", "Mi", "Gi"];
/// Parts of a name under which even a short number may be a secret, beyond those that `redact_value` knows.
const SECRET_NUMBERS: [&str; 8] = ["pin", "key", "code", "otp", "cvv", "salt", "seed", "auth"];

/// A field that differs. An element of a list is in the path by its name, or else by its index.
struct Difference<'a> {
    path: Vec<String>,
    before: &'a Value,
    after: &'a Value,
}

/// One entry for each object that differs: `Deployment web: replicas 2 → 4`, `added ConfigMap flags`.
///
/// An image is left out if the release lists it as a new version. Changes of labels and annotations come last.
#[must_use]
pub fn changed_objects(before: &[Object], after: &[Object]) -> Vec<String> {
    let (before, after) = (by_key(before), by_key(after));
    let keys: BTreeSet<&ObjectKey> = before.keys().chain(after.keys()).collect();
    let (mut changes, mut minor) = (Vec::new(), Vec::new());
    for key in keys {
        let name = one_line(&format!("{} {}", key.kind, key.name));
        match (before.get(key), after.get(key)) {
            (None, _) => changes.push(format!("added {name}")),
            (_, None) => changes.push(format!("deleted {name}")),
            (Some(old), Some(new)) if old == new => {}
            (Some(old), Some(new)) if is_secret(old) || is_secret(new) => {
                changes.push(format!("changed {name}"))
            }
            (Some(old), Some(new)) => {
                let mut differences = differences(old, new);
                differences.retain(|difference| !difference.is_new_version());
                let text = format!("{name}: {}", fields(&differences));
                match differences.first() {
                    Some(first) if first.is_metadata() => minor.push(text),
                    Some(_) => changes.push(text),
                    None => {}
                }
            }
        }
    }
    changes.extend(minor);
    changes
}

/// The fields in which two versions of an object differ, images included: `replicas 2 → 4, image web:1 → web:2`. None for a
/// secret object, or if they are equal.
#[must_use]
pub fn changed_fields(before: &Object, after: &Object) -> Option<String> {
    if before == after || is_secret(before) || is_secret(after) {
        return None;
    }
    Some(fields(&differences(before, after)))
}

/// Changes of labels and annotations come last.
fn differences<'a>(before: &'a Object, after: &'a Object) -> Vec<Difference<'a>> {
    let mut differences = Vec::new();
    compare(&mut Vec::new(), (&before.0, &after.0), &mut differences);
    differences.sort_by_key(Difference::is_metadata);
    differences
}

fn by_key(objects: &[Object]) -> BTreeMap<ObjectKey, &Object> {
    objects
        .iter()
        .map(|object| (object.key(), object))
        .collect()
}

fn is_secret(object: &Object) -> bool {
    object.kind() == "Secret" || object.is_confidential()
}

fn compare<'a>(
    path: &mut Vec<String>,
    (before, after): (&'a Value, &'a Value),
    differences: &mut Vec<Difference<'a>>,
) {
    if before == after {
        return;
    }
    let count = differences.len();
    let (old, new) = (children(before), children(after));
    // An added container or probe is one change, but an added limit or variable needs its name.
    let is_whole = (before.is_null() || after.is_null())
        && !path.iter().any(|step| step == "resources")
        && path.last().is_none_or(|step| step != "env");
    if !is_whole {
        for step in old.keys().chain(new.keys()).collect::<BTreeSet<_>>() {
            let [old, new] = [&old, &new].map(|all| all.get(step).copied().unwrap_or(&Value::Null));
            path.push(step.clone());
            compare(path, (old, new), differences);
            path.pop();
        }
    }
    if differences.len() == count {
        differences.push(Difference {
            path: path.clone(),
            before,
            after,
        });
    }
}

fn children(value: &Value) -> BTreeMap<String, &Value> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(key, child)| (key.clone(), child))
            .collect(),
        Value::Array(items) => {
            let step = |(index, item): (usize, &Value)| {
                item["name"]
                    .as_str()
                    .map_or_else(|| index.to_string(), str::to_owned)
            };
            items.iter().enumerate().map(step).zip(items).collect()
        }
        _ => BTreeMap::new(),
    }
}

fn fields(differences: &[Difference<'_>]) -> String {
    let mut fields: Vec<String> = differences.iter().map(Difference::describe).collect();
    fields.dedup();
    let more = fields.split_off(fields.len().min(MAX_FIELDS)).len();
    let named = one_line(&fields.join(", "));
    match more {
        0 => named,
        more => format!("{named} and {}", counted(more, "more field")),
    }
}

impl Difference<'_> {
    /// The steps below the container, or else below the pod or the object's `spec`.
    fn steps(&self) -> Vec<&str> {
        let steps: Vec<&str> = self.path.iter().map(String::as_str).collect();
        let container = steps
            .iter()
            .position(|step| ["containers", "initContainers"].contains(step));
        let start = match container {
            Some(list) if list + 2 < steps.len() => Some(list + 2),
            _ => steps
                .iter()
                .rposition(|step| *step == "spec")
                .map(|spec| spec + 1),
        };
        steps[start.filter(|start| *start < steps.len()).unwrap_or(0)..].to_vec()
    }

    fn is_image(&self) -> bool {
        self.steps() == ["image"] && self.path.iter().any(|step| step.ends_with("ontainers"))
    }

    /// A moving tag such as `latest` is no version, and neither is a new digest behind the same tag.
    fn is_new_version(&self) -> bool {
        let [before, after] =
            [self.before, self.after].map(|image| image.as_str().and_then(Version::of_image));
        self.is_image() && after.is_some() && after != before
    }

    fn is_metadata(&self) -> bool {
        self.path.iter().any(|step| step == "metadata")
    }

    fn describe(&self) -> String {
        let steps = self.steps();
        let is_number = |value: &Value| value.is_number() || value.is_boolean();
        let name = match steps[..] {
            ["resources", "limits", resource] => format!("{resource} limit"),
            ["resources", "requests", resource] => format!("{resource} request"),
            ["env", variable] => return self.with_verb(&format!("env {variable}")),
            ["env", variable, "value"] => return self.setting(&format!("env {variable}")),
            ["env", variable, ..] => return format!("changed env {variable}"),
            ["data", key] if self.before.is_string() && self.after.is_string() => {
                return self.setting(key);
            }
            ["data" | "binaryData", key] => return self.with_verb(key),
            [list @ ("args" | "command"), _, ..] => return format!("changed {list}"),
            _ if self.is_image() => return self.image(),
            _ if is_number(self.before) || is_number(self.after) => steps.join("."),
            _ => return self.with_verb(&steps.join(".")),
        };
        let [before, after] = [self.before, self.after].map(|value| match value {
            Value::Null => "unset".to_owned(),
            Value::String(quantity) if steps[0] == "resources" => redact_value(&name, quantity),
            value if is_number(value) => redact_value(&name, &value.to_string()),
            _ => "another value".to_owned(),
        });
        format!("{name} {before} → {after}")
    }

    fn with_verb(&self, name: &str) -> String {
        match (self.before, self.after) {
            (Value::Null, _) => format!("added {name}"),
            (_, Value::Null) => format!("removed {name}"),
            _ => format!("changed {name}"),
        }
    }

    /// A variable or a key of a `ConfigMap`, with its values only if neither can be a secret.
    fn setting(&self, name: &str) -> String {
        match (self.before.as_str(), self.after.as_str()) {
            (Some(before), Some(after))
                if is_harmless(name, before) && is_harmless(name, after) =>
            {
                format!("{name} {before} → {after}")
            }
            _ => format!("changed {name}"),
        }
    }

    fn image(&self) -> String {
        let images = [self.before, self.after]
            .map(|image| image.as_str().map(|text| redact_value("image", text)));
        match images {
            [Some(before), Some(after)] if before != after => format!("image {before} → {after}"),
            _ => self.with_verb("image"),
        }
    }
}

/// Whether a setting is a switch or a short number, under a name that suggests no secret.
fn is_harmless(name: &str, value: &str) -> bool {
    let unit = value.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let digits = value.len() - unit.len();
    let is_number = (1..=MAX_SETTING_DIGITS).contains(&digits) && UNITS.contains(&unit);
    let lower = name.to_ascii_lowercase();
    (is_number || matches!(value, "true" | "false" | "on" | "off"))
        && !SECRET_NUMBERS.iter().any(|part| lower.contains(part))
        && redact_value(name, value) == value
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn web(replicas: u32, container: Value) -> Value {
        let mut all = json!({"name": "web", "image": "web:1"});
        for (key, value) in container.as_object().unwrap() {
            all[key] = value.clone();
        }
        json!({"kind": "Deployment", "metadata": {"name": "web"},
            "spec": {"replicas": replicas, "template": {"spec": {"containers": [all]}}}})
    }

    fn data(kind: &str, value: &str) -> Value {
        json!({"kind": kind, "metadata": {"name": "settings"}, "data": {"POOL": value}})
    }

    #[track_caller]
    fn check(before: &[Value], after: &[Value], expected: &str) {
        let objects = |all: &[Value]| all.iter().cloned().map(Object).collect::<Vec<_>>();
        let changes = changed_objects(&objects(before), &objects(after));
        assert_eq!(changes.join("; "), expected);
    }

    #[test]
    fn the_fields_of_one_object_name_each_image_once() {
        let before = Object(web(1, json!({})));
        for image in ["web:2", "web:latest"] {
            let after = Object(web(2, json!({"image": image})));
            let expected = format!("replicas 1 → 2, image web:1 → {image}");
            assert_eq!(changed_fields(&before, &after), Some(expected));
        }
    }

    #[test]
    fn a_changed_field_is_named_with_its_numbers() {
        let limit = |memory| json!({"resources": {"limits": {"memory": memory}}});
        let probe = |port| json!({"readinessProbe": {"httpGet": {"port": port}}});
        for (before, after, expected) in [
            (web(2, json!({})), web(4, json!({})), "replicas 2 → 4"),
            (
                web(2, limit("1Gi")),
                web(2, limit("64Mi")),
                "memory limit 1Gi → 64Mi",
            ),
            (
                web(2, json!({})),
                web(2, limit("64Mi")),
                "memory limit unset → 64Mi",
            ),
            (
                web(2, probe(80)),
                web(2, probe(81)),
                "readinessProbe.httpGet.port 80 → 81",
            ),
            (web(2, json!({})), web(2, probe(81)), "added readinessProbe"),
        ] {
            check(&[before], &[after], &format!("Deployment web: {expected}"));
        }
    }

    #[test]
    fn a_new_image_hides_no_other_change() {
        check(
            &[web(2, json!({})), data("ConfigMap", "1")],
            &[web(2, json!({"image": "web:2"})), data("ConfigMap", "2")],
            "ConfigMap settings: POOL 1 → 2",
        );
        check(
            &[data("ConfigMap", "1")],
            &[web(2, json!({}))],
            "deleted ConfigMap settings; added Deployment web",
        );
    }

    #[test]
    fn an_image_that_is_no_version_is_listed() {
        check(
            &[web(2, json!({}))],
            &[web(4, json!({"image": "web:latest"}))],
            "Deployment web: replicas 2 → 4, image web:1 → web:latest",
        );
    }

    #[test]
    fn a_setting_has_its_values_unless_they_may_be_secret() {
        for (name, before, after, expected) in [
            ("POOL", "20", "2", "env POOL 20 → 2"),
            ("TIMEOUT", "1.5s", "200ms", "env TIMEOUT 1.5s → 200ms"),
            ("CACHE", "true", "false", "env CACHE true → false"),
            ("DB", "20", "hunter2", "changed env DB"),
            ("ACCOUNT", "123456", "2", "changed env ACCOUNT"),
            ("DB_PASSWORD", "1234", "4321", "changed env DB_PASSWORD"),
            ("ADMIN_PIN", "1234", "4321", "changed env ADMIN_PIN"),
        ] {
            let with = |value: &str| web(2, json!({"env": [{"name": name, "value": value}]}));
            check(
                &[with(before)],
                &[with(after)],
                &format!("Deployment web: {expected}"),
            );
        }
    }

    #[test]
    fn no_text_value_is_shown() {
        check(
            &[data("ConfigMap", "a")],
            &[data("ConfigMap", "b")],
            "ConfigMap settings: changed POOL",
        );
        check(
            &[data("Secret", "1")],
            &[data("Secret", "2")],
            "changed Secret settings",
        );
        check(
            &[data("Secret", "a")],
            &[data("Secret", "b")],
            "changed Secret settings",
        );
        let settings = json!({"env": [{"name": "DB", "value": "hunter2"}], "args": ["hunter2"]});
        check(
            &[web(2, json!({}))],
            &[web(2, settings)],
            "Deployment web: added args, added env DB",
        );
    }
}
