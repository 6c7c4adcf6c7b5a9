//! The annotation that keeps fields left to other writers until Git changes them.

use super::fingerprints::fingerprint;
use super::{LEFT_FIELDS_ANNOTATION, annotate, is_guarded, is_placeholder};
use crate::confidential::GENERATED_ANNOTATION;
use crate::field::{FieldPath, Step};
use crate::object::{DIGEST_ANNOTATION, Object};
use serde_json::Value;
use std::collections::BTreeMap;

/// Most fields in the annotation of one object: a few KiB.
const MAX_LEFT_FIELDS: usize = 100;

/// The fields that an object's annotation names.
#[must_use]
pub fn left_fields(object: &Object) -> Vec<FieldPath> {
    entries(object).into_keys().collect()
}

/// Annotates Git's object with `more` fields, and with the left fields of the live object that Git has not changed.
pub fn carry_left_fields(desired: &mut Object, live: &Object, more: &[FieldPath]) {
    let mut left = entries(live);
    left.extend(entries(desired));
    left.retain(|path, known| *known == fingerprint_in(desired, path));
    for path in more {
        if left.len() < MAX_LEFT_FIELDS {
            left.insert(path.clone(), fingerprint_in(desired, path));
        }
    }
    let text = serde_json::to_string(&left).ok();
    let text = text.filter(|_| !left.is_empty());
    annotate(desired, LEFT_FIELDS_ANNOTATION, text);
}

/// Gives a field its live value, also where Git's map lacks the key.
pub(super) fn copy(path: &FieldPath, live: &Object, object: &mut Object) {
    let names = path.steps().iter().map(|step| match step {
        Step::Field(name) => Some(name),
        _ => None,
    });
    let names: Vec<&String> = names.collect::<Option<_>>().unwrap_or_default();
    let Some((name, parents)) = names.split_last() else {
        return path.repeat(&live.0, &mut object.0);
    };
    let mut parents = parents.iter();
    let parent = parents.try_fold(&mut object.0, |value, name| value.get_mut(*name));
    if let Some(Value::Object(parent)) = parent {
        match path.value_in(&live.0) {
            Some(value) => parent.insert((*name).clone(), value.clone()),
            None => parent.remove(*name),
        };
    }
}

/// A damaged annotation names no fields.
fn entries(object: &Object) -> BTreeMap<FieldPath, String> {
    let text = object.annotation(LEFT_FIELDS_ANNOTATION);
    let entries = text.and_then(|text| serde_json::from_str(text).ok());
    entries.unwrap_or_default()
}

fn fingerprint_in(desired: &Object, path: &FieldPath) -> String {
    let value = path.value_in(&desired.0).unwrap_or(&Value::Null);
    let has_secrets =
        desired.is_confidential() || desired.annotation(GENERATED_ANNOTATION).is_some();
    if desired.kind() == "Secret"
        && has_secrets
        && is_guarded(desired, path)
        && !is_placeholder(value)
    {
        // A reader could test guesses against a hash of the value. The object's digest reveals nothing new.
        return fingerprint(&desired.annotation(DIGEST_ANNOTATION).into());
    }
    fingerprint(value)
}
