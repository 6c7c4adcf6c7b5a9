//! Generated values that a cluster keeps, although the chart's seed gives others.
//!
//! The engine knows only the objects of the seed. Right before a write, the edge builds the chart again with the live
//! passwords, and [`keep_generated`] puts the differences into the request. An annotation on the object lists these fields,
//! so a later comparison does not count them as drift.

use crate::stamp::mark;
use crate::waves::is_passing;
use regraft_model::apply::StagedObject;
use regraft_model::confidential::{GENERATED_ANNOTATION, KEPT_ANNOTATION};
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::release::{HOOK_ANNOTATIONS, HOOK_RELEASE_ANNOTATION};
use regraft_model::workload::WorkloadKind;
use regraft_model::{Object, ObjectKey};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// Gives a staged object the strings in which `kept` differs from `seeded`. All three are stamped. The digest stays that of
/// the seed.
pub fn keep_generated(staged: &mut StagedObject, seeded: &Object, kept: &Object) {
    let mut changes = Vec::new();
    changed_strings(&seeded.0, &kept.0, "", &mut changes);
    let digest = format!("/metadata/annotations/{}", escaped(DIGEST_ANNOTATION));
    changes.retain(|(pointer, _)| *pointer != digest);
    let mut pointers = Vec::new();
    for (pointer, value) in changes {
        let Some(field) = staged.object.0.pointer_mut(&pointer) else {
            continue;
        };
        // A field that is left to others has its live value already.
        if staged.leave.is_empty() || seeded.0.pointer(&pointer) == Some(&*field) {
            field.clone_from(value);
            pointers.push(pointer);
        }
    }
    if !pointers.is_empty() {
        let listed = Value::from(pointers).to_string();
        mark(&mut staged.object, "annotations", KEPT_ANNOTATION, &listed);
    }
}

fn changed_strings<'a>(
    seeded: &Value,
    kept: &'a Value,
    pointer: &str,
    changes: &mut Vec<(String, &'a Value)>,
) {
    match (seeded, kept) {
        _ if seeded == kept => {}
        (Value::String(_), Value::String(_)) => changes.push((pointer.to_owned(), kept)),
        (Value::Object(fields), Value::Object(others)) => {
            for (name, field) in fields {
                if let Some(other) = others.get(name) {
                    let pointer = format!("{pointer}/{}", escaped(name));
                    changed_strings(field, other, &pointer, changes);
                }
            }
        }
        (Value::Array(items), Value::Array(others)) => {
            for (index, (item, other)) in items.iter().zip(others).enumerate() {
                changed_strings(item, other, &format!("{pointer}/{index}"), changes);
            }
        }
        _ => {}
    }
}

fn escaped(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

/// The desired object with the live values of its kept fields. A kept field that is gone or empty is drift.
pub(crate) fn with_kept_values<'a>(desired: &'a Object, live: &Object) -> Cow<'a, Object> {
    let is_applied = || live.annotation(DIGEST_ANNOTATION) == desired.annotation(DIGEST_ANNOTATION);
    let Some(listed) = live.annotation(KEPT_ANNOTATION).filter(|_| is_applied()) else {
        return Cow::Borrowed(desired);
    };
    let mut desired = desired.clone();
    for pointer in serde_json::from_str::<Vec<String>>(listed).unwrap_or_default() {
        let value = live.0.pointer(&pointer).filter(|value| **value != "");
        if let Some((field, value)) = desired.0.pointer_mut(&pointer).zip(value) {
            field.clone_from(value);
        }
    }
    Cow::Owned(desired)
}

/// A write that depends on the seed may change a generated value, as when it renews an authority. Then the `derived` objects
/// need a dry run too, although Git has not changed them.
pub(crate) fn add_derived(
    staged: &mut Vec<StagedObject>,
    mut derived: Vec<StagedObject>,
    deleted: &[(ObjectKey, String)],
) {
    if derived.is_empty() || !staged.iter().any(|staged| staged.object.is_confidential()) {
        return;
    }
    let written = staged.iter().map(|staged| staged.object.key());
    let deleted = deleted.iter().map(|(key, _)| key.clone());
    let taken: BTreeSet<ObjectKey> = written.chain(deleted).collect();
    derived.retain(|staged| !taken.contains(&staged.object.key()));
    staged.append(&mut derived);
}

pub(crate) fn is_generated(object: &Object) -> bool {
    object.annotation(GENERATED_ANNOTATION).is_some()
}

/// Whether an object may derive from a generated value, and can be applied again at any time. A hook that belongs to one
/// release cannot.
pub(crate) fn may_derive(object: &Object, live: &Object) -> bool {
    let is_hook = || {
        let mut keys = HOOK_ANNOTATIONS.iter();
        keys.any(|key| object.annotation(key).is_some())
    };
    object.is_confidential()
        && !WorkloadKind::named(object.kind()).runs_once()
        && live.annotation(HOOK_RELEASE_ANNOTATION).is_none()
        && (!is_hook() || is_generated(object) && !is_passing(object))
}
