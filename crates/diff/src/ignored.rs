//! Fields that other managers own: Git sets them only when the object is created.

use crate::compare::Notice;
use crate::scaled::wanted;
use regraft_model::config::Application;
use regraft_model::field::FieldPath;
use regraft_model::object::ADDED;
use regraft_model::ownership::{
    LEFT_FIELDS_ANNOTATION, LeftField, carry_left_fields, controller_fields, left_fields, merge,
};
use regraft_model::text::counted;
use regraft_model::{Object, ObjectKey};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The field that an autoscaler writes.
const REPLICAS: &str = ".spec.replicas";

/// Reason of a target in which fields keep the values of other writers.
const LEFT_TO_OTHERS: &str = "LeftToOthers";

/// The object to apply, and the fields in which Git is ignored: those that the application lists, those ceded now (`ceded`)
/// or earlier, and the replicas of `scaled` workloads. An annotation lists the ceded fields; `cluster` fills in their live
/// values.
pub fn object_to_apply<'a>(
    application: &Application,
    object: &'a Object,
    live: Option<&Object>,
    scaled: &BTreeSet<ObjectKey>,
    ceded: &BTreeMap<ObjectKey, BTreeSet<FieldPath>>,
) -> (Cow<'a, Object>, Vec<FieldPath>) {
    let key = object.key();
    let named = application.hands_off.differences.iter();
    let named = named
        .filter(|rule| rule.is_about(&key))
        .flat_map(|rule| &rule.fields);
    let mut leave: Vec<FieldPath> = named.cloned().collect();
    let mut object = with_live_values(wanted(object, live, scaled), live, &leave);
    let ceded: Vec<FieldPath> = ceded.get(&key).into_iter().flatten().cloned().collect();
    if let Some(live) = live
        && (!ceded.is_empty() || live.annotation(LEFT_FIELDS_ANNOTATION).is_some())
    {
        carry_left_fields(object.to_mut(), live, &ceded);
        leave.extend(left_fields(&object));
    }
    if scaled.contains(&key) {
        leave.extend(FieldPath::parse(REPLICAS));
    }
    (object, leave)
}

/// The object that an apply would send, and the fields in which it has another writer's value.
pub(crate) fn merged<'a>(
    desired: &'a Object,
    live: Option<&Object>,
    leave: &[FieldPath],
) -> (Cow<'a, Object>, Vec<LeftField>) {
    let written = live.map(controller_fields).unwrap_or_default();
    let is_shared = !written.is_empty() || desired.annotation(LEFT_FIELDS_ANNOTATION).is_some();
    let Some(live) = live.filter(|_| is_shared) else {
        return (Cow::Borrowed(desired), Vec::new());
    };
    let merged = merge(desired, live, &written, leave);
    (Cow::Owned(merged.object), merged.left)
}

/// One notice for all fields of a target that are left to others.
pub(crate) fn notice(left: &[(ObjectKey, LeftField)]) -> Option<Notice> {
    let ((key, field), rest) = left.split_first()?;
    let writer = field.manager.as_deref().filter(|name| !name.is_empty());
    let more = match rest.len() {
        0 => String::new(),
        more => format!("; the same applies to {}", counted(more, "more field")),
    };
    Some(Notice {
        reason: LEFT_TO_OTHERS,
        message: format!(
            "{key}: regraft leaves {} to {}, and does not reset that field until it changes in Git{more}",
            field.path,
            writer.unwrap_or("another writer")
        ),
        is_final: false,
    })
}

/// The desired object with the live values of its ignored fields.
fn with_live_values<'a>(
    object: Cow<'a, Object>,
    live: Option<&Object>,
    left: &[FieldPath],
) -> Cow<'a, Object> {
    let Some(live) = live.filter(|_| !left.is_empty()) else {
        return object;
    };
    let mut object = object.into_owned();
    for path in left {
        path.repeat(&live.0, &mut object.0);
    }
    Cow::Owned(object)
}

/// Fields that a person's client added to an object and that Git does not set, as the edge found them.
pub(crate) fn added(live: &Object) -> impl Iterator<Item = &str> {
    let entries = live.list("/metadata/managedFields").iter();
    let paths = entries.filter_map(|entry| entry.get(ADDED)?.as_array());
    paths.flatten().filter_map(|path| path.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_field_that_is_left_to_others_has_its_first_value_from_git_and_then_the_live_one() {
        let left = [FieldPath::parse(".spec.size").unwrap()];
        let widget = |size: i32| Object(json!({"kind": "Widget", "spec": {"size": size}}));
        let git = widget(1);
        let wanted = |live| with_live_values(Cow::Borrowed(&git), live, &left).into_owned();
        assert_eq!(wanted(None), widget(1));
        assert_eq!(wanted(Some(&widget(9))), widget(9));
    }
}
