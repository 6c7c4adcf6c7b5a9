//! Which value a field gets when Git and another writer both set it.
//!
//! Expected flow: `cluster` names the fields that controllers wrote ([`ControllerField`]). [`merge`] keeps their values, unless
//! Git has changed the field since the last apply. The engine compares the result with the live object, and `cluster` applies it.
//! Guarantees: the object itself holds all the state, in two annotations. So every member decides alike, also after a restart.
//! Assumptions: a manager owns a field in `managedFields` only while the field has the value that this manager wrote.

mod clients;
mod fingerprints;
mod left;
#[cfg(test)]
mod tests;

pub use left::{carry_left_fields, left_fields};

use crate::field::{FieldPath, Step};
use crate::object::{MARKS_DOMAIN, Object};
pub use clients::is_client;
use fingerprints::{Fingerprints, Place};
use serde_json::Value;
use std::collections::BTreeSet;

/// Annotation with a short fingerprint of each field as Git set it at the last apply.
pub const APPLIED_FIELDS_ANNOTATION: &str = "regraft.dev/applied-fields";
/// Annotation with the fields that stay as they are, whoever owns them: a JSON map from each path to a fingerprint of Git's value.
pub const LEFT_FIELDS_ANNOTATION: &str = "regraft.dev/left-fields";
/// Key in the cached `metadata.managedFields` entries of a watched object: the paths that a controller wrote.
pub const WRITTEN: &str = "written";

/// A field whose live value comes from a controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerField {
    /// The controller's field manager.
    pub manager: String,
    /// The field. The API server owns some maps and lists as one field, such as the selector of a Service.
    pub path: FieldPath,
}

/// A field that keeps its live value instead of Git's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftField {
    /// The field.
    pub path: FieldPath,
    /// The controller that wrote it; none if only [`LEFT_FIELDS_ANNOTATION`] names it.
    pub manager: Option<String>,
}

/// An object of Git with the values that other writers keep.
#[derive(Clone, Debug, PartialEq)]
pub struct Merged {
    /// The object.
    pub object: Object,
    /// The fields in which it differs from Git.
    pub left: Vec<LeftField>,
    /// Left fields that `managedFields` may not attribute to their writer after an apply.
    lasting: Vec<FieldPath>,
}

/// The fields that controllers wrote into a watched object.
#[must_use]
pub fn controller_fields(live: &Object) -> Vec<ControllerField> {
    let mut fields = Vec::new();
    for entry in live.list("/metadata/managedFields") {
        let paths = entry[WRITTEN].as_array().into_iter().flatten();
        let paths = paths.filter_map(|path| FieldPath::parse(path.as_str()?).ok());
        fields.extend(paths.map(|path| ControllerField {
            manager: entry["manager"].as_str().unwrap_or_default().to_owned(),
            path,
        }));
    }
    fields
}

/// Merges Git's object with the live one. `leave` names the fields that Git does not control.
#[must_use]
pub fn merge(
    desired: &Object,
    live: &Object,
    written: &[ControllerField],
    leave: &[FieldPath],
) -> Merged {
    let mut merger = Merger {
        desired,
        leave,
        now: Fingerprints::of(desired, leave),
        before: Fingerprints::stored_in(live),
        left: Vec::new(),
        lasting: Vec::new(),
    };
    let mut object = desired.clone();
    for field in written {
        merger.merge_field(&mut object, live, field);
    }
    for path in left_fields(desired) {
        left::copy(&path, live, &mut object);
        let differs = path.value_in(&live.0) != path.value_in(&desired.0);
        if differs && merger.left.iter().all(|field| field.path != path) {
            let manager = None;
            merger.left.push(LeftField { path, manager });
        }
    }
    merger.merge_ports(&mut object, live);
    Merged {
        object,
        left: merger.left,
        lasting: merger.lasting,
    }
}

/// The object to apply: Git's, merged with the live one if that is given, and with the annotations for the next merge.
#[must_use]
pub fn to_apply(
    desired: &Object,
    live: Option<(&Object, &[ControllerField])>,
    leave: &[FieldPath],
) -> Object {
    let mut object = desired.clone();
    if let Some((live, written)) = live {
        carry_left_fields(&mut object, live, &[]);
        let merged = merge(&object, live, written, leave);
        carry_left_fields(&mut object, live, &merged.lasting);
        let annotation = object.annotation(LEFT_FIELDS_ANNOTATION).map(str::to_owned);
        object = merged.object;
        annotate(&mut object, LEFT_FIELDS_ANNOTATION, annotation);
    }
    let fingerprints = Fingerprints::of(desired, leave);
    let annotation = fingerprints.map(|fingerprints| fingerprints.to_string());
    annotate(&mut object, APPLIED_FIELDS_ANNOTATION, annotation);
    object
}

/// Removes [`APPLIED_FIELDS_ANNOTATION`]. An object that differs only in it needs no write.
pub fn remove_fingerprints(object: &mut Value) {
    if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations.remove(APPLIED_FIELDS_ANNOTATION);
    }
}

struct Merger<'a> {
    desired: &'a Object,
    leave: &'a [FieldPath],
    /// None if the object has too many fields.
    now: Option<Fingerprints>,
    /// None also if regraft has not applied the object with fingerprints yet.
    before: Option<Fingerprints>,
    left: Vec<LeftField>,
    lasting: Vec<FieldPath>,
}

impl Merger<'_> {
    fn merge_field(&mut self, object: &mut Object, live: &Object, field: &ControllerField) {
        let Some(live_value) = field.path.value_in(&live.0) else {
            return;
        };
        let Some((value, place)) = Place::find(&mut object.0, &field.path) else {
            return;
        };
        let mut kept = Vec::new();
        self.merge_value(value, live_value, &place, &mut kept);
        // Git changed another key of the same field, so the apply makes regraft its only owner.
        let takes_over = value != live_value;
        for path in kept {
            let is_added = path.value_in(&self.desired.0).is_none();
            if takes_over || is_added || self.now.is_none() {
                self.lasting.push(path.clone());
            }
            let manager = Some(field.manager.clone());
            self.left.push(LeftField { path, manager });
        }
    }

    /// Merges maps key by key, and everything else as a whole.
    fn merge_value(&self, git: &mut Value, live: &Value, place: &Place, kept: &mut Vec<FieldPath>) {
        if git == live {
            return;
        }
        let (Value::Object(git_map), Value::Object(live_map)) = (&mut *git, live) else {
            if self.keeps(place, Some(git)) {
                git.clone_from(live);
                kept.push(place.path());
            }
            return;
        };
        let keys: BTreeSet<String> = git_map.keys().chain(live_map.keys()).cloned().collect();
        for key in keys {
            let place = place.field(&key);
            if let (Some(git), Some(live)) = (git_map.get_mut(&key), live_map.get(&key)) {
                self.merge_value(git, live, &place, kept);
            } else if self.keeps(&place, git_map.get(&key)) {
                match live_map.get(&key) {
                    Some(live) => git_map.insert(key, live.clone()),
                    None => git_map.remove(&key),
                };
                kept.push(place.path());
            }
        }
    }

    /// Whether a controller's value stays where Git has this one.
    fn keeps(&self, place: &Place, git: Option<&Value>) -> bool {
        let path = place.path();
        if self.leave.iter().any(|left| left.covers(&path)) {
            return true;
        }
        if is_guarded(self.desired, &path) {
            return git.is_some_and(is_placeholder);
        }
        match (&self.before, &self.now) {
            (Some(before), Some(now)) => before.at(place) == now.at(place),
            _ => true,
        }
    }

    /// A controller that points a Service at other pods also decides on its ports. Ownership cannot show that, because nobody
    /// owns a removed port.
    fn merge_ports(&mut self, object: &mut Object, live: &Object) {
        let spec = |name: &str| {
            let steps = ["spec", name].map(|step| Step::Field(step.to_owned()));
            FieldPath::new(steps.to_vec())
        };
        let (selector, ports, git) = (spec("selector"), spec("ports"), &self.desired.0);
        let redirects =
            |field: &&LeftField| selector.covers(&field.path) && field.path.value_in(git).is_some();
        let Some(redirect) = self.left.iter().find(redirects) else {
            return;
        };
        let is_service = (object.group(), object.kind()) == ("", "Service");
        if is_service && !has_all(ports.value_in(&live.0), ports.value_in(&object.0)) {
            let field = ControllerField {
                manager: redirect.manager.clone().unwrap_or_default(),
                path: ports,
            };
            self.merge_field(object, live, &field);
        }
    }
}

/// Whether a field controls code or permissions. A script with an unknown name looks like a controller, so one write
/// does not take these from Git.
fn is_guarded(object: &Object, path: &FieldPath) -> bool {
    let names = path.steps().iter().map(|step| match step {
        Step::Field(name) => name.as_str(),
        _ => "",
    });
    let names: Vec<&str> = names.collect();
    if names.iter().any(|name| name.starts_with(MARKS_DOMAIN)) {
        return true;
    }
    // A DaemonSet scales by its node selector.
    let in_pod_spec =
        |steps: &[&str]| matches!(steps, ["template", "spec", field] if *field != "nodeSelector");
    match (object.group(), object.kind()) {
        _ if names.first() == Some(&"metadata") => false,
        ("", "ConfigMap" | "Secret" | "Pod")
        | ("rbac.authorization.k8s.io", _)
        | ("networking.k8s.io", "NetworkPolicy") => true,
        _ => names.windows(3).any(in_pod_spec),
    }
}

/// Whether Git only reserves the field. `Cg==` and `IA==` are a line break and a space in base64.
fn is_placeholder(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => matches!(text.trim(), "" | "Cg==" | "IA=="),
        Value::Array(items) => items.is_empty(),
        _ => false,
    }
}

/// Whether a live value contains the desired one. The server adds defaults.
fn has_all(live: Option<&Value>, desired: Option<&Value>) -> bool {
    match (live, desired) {
        (_, None | Some(Value::Null)) => true,
        (Some(live), Some(Value::Object(fields))) => fields
            .iter()
            .all(|(name, value)| has_all(live.get(name), Some(value))),
        (Some(Value::Array(found)), Some(Value::Array(items))) => items
            .iter()
            .all(|item| found.iter().any(|live| has_all(Some(live), Some(item)))),
        (live, desired) => live == desired,
    }
}

fn annotate(object: &mut Object, name: &str, text: Option<String>) {
    let Some(Value::Object(metadata)) = object.0.get_mut("metadata") else {
        return;
    };
    match (text, metadata.get_mut("annotations")) {
        (Some(text), Some(Value::Object(all))) => drop(all.insert(name.to_owned(), text.into())),
        (Some(text), _) => {
            let all = serde_json::json!({ name: text });
            metadata.insert("annotations".to_owned(), all);
        }
        (None, Some(Value::Object(all))) => drop(all.remove(name)),
        (None, _) => {}
    }
}
