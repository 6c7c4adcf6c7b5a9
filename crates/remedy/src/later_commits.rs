//! Sorts the commits that changed a workload after it began to fail into those that go back with the cause, and those that stay.
//!
//! ```text
//! verified ── image: 2 ──┬── memory: 1Gi ── image: 3        reverted to {image: 1, memory: 1Gi}
//!                     failure
//! ```
//!
//! Guarantees: a commit stays only if it came after the failure had begun in every cluster, and changed no field of the cause.
//! Assumptions: `explain` says whether those commits have had their time to help.

use crate::case::Case;
use crate::check::{Values, flatten};
use crate::explain::blamed;
use crate::history::{self, InputHistory, find_object, is_broken, objects_of};
use crate::settings_fields::settings_of;
use crate::version_marks::without_version_marks;
use regraft_model::{FailureClass, Object, ObjectKey};
use regraft_render::{Rendered, manifests, references};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Their entries are independent of each other. In anything else, such as a probe, a field makes no sense without the rest.
const COLLECTIONS: [&str; 12] = [
    "annotations",
    "data",
    "env",
    "labels",
    "limits",
    "nodeSelector",
    "ports",
    "requests",
    "resources",
    "stringData",
    "volumeMounts",
    "volumes",
];
/// kustomize ends the name of a generated object in so many of these characters.
const HASH_CHARS: usize = 10;
const HASH_ALPHABET: &str = "2456789bcdfghkmt";

/// An object, and a path in it.
type Field = (ObjectKey, String);

/// The same history, without the suspects that stay.
pub(crate) fn narrowed<'a>(case: &Case<'_>, states: &InputHistory<'a>) -> InputHistory<'a> {
    InputHistory {
        kept: staying(case, states).unwrap_or_default(),
        ..states.clone()
    }
}

/// Whether objects give the failing workloads the values of the base, with the changes of the kept commits and no others.
pub(crate) fn has_only_kept_changes(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    after: &Rendered,
) -> bool {
    let values = values_by_state(case, states);
    let mut expected = values[0].clone();
    for &index in &states.kept {
        for field in changed(&values[index], &values[index + 1]) {
            match values[index + 1].get(field) {
                Some(value) => expected.insert(field.clone(), value.clone()),
                None => expected.remove(field),
            };
        }
    }
    let failing = states.base.inputs.keys().cloned().collect();
    input_values(after, &failing) == expected
}

/// How many commits came before the failure, in the cluster where it began last. None if that is unknown anywhere.
pub(crate) fn count_before_failure(case: &Case<'_>, states: &InputHistory<'_>) -> Option<usize> {
    let counts = blamed(case).map(|(_, finding)| {
        states.count_before(&finding.symptom.workload, finding.trouble.as_ref()?)
    });
    counts.collect::<Option<Vec<_>>>()?.into_iter().max()
}

/// The indices of the suspects that stay; none if nothing tells the cause from later commits.
fn staying(case: &Case<'_>, states: &InputHistory<'_>) -> Option<BTreeSet<usize>> {
    let count = count_before_failure(case, states)?;
    let (causes, later): (Vec<usize>, Vec<usize>) = states
        .suspects()
        .into_iter()
        .partition(|index| *index < count);
    // Older members can neither commit a part of a file, nor verify other inputs than the verified ones.
    if causes.is_empty() || later.is_empty() || !case.knows_troubles {
        return None;
    }
    let values = values_by_state(case, states);
    let (good, bad) = (&values[0], &values[count]);
    let cause = changed(good, bad);
    if cause.is_empty() {
        return None;
    }
    // An image that cannot be pulled is no good release, whatever failed before it.
    let lacks_image =
        blamed(case).any(|(_, finding)| finding.symptom.class == FailureClass::ImagePull);
    let is_of_cause = |field: &Field| {
        cause.contains(field)
            || is_in_added_part(field, good, bad)
            || (lacks_image && field.1.ends_with("/image"))
    };
    let mut kept = BTreeSet::new();
    let mut stays = false;
    for index in later.into_iter().rev() {
        // A commit that did not build shares the fate of the one that fixed the build.
        if !is_broken(states.after[index].files) {
            let fields = changed(&values[index], &values[index + 1]);
            stays = !fields.into_iter().any(is_of_cause);
        }
        if stays {
            kept.insert(index);
        }
    }
    Some(kept)
}

fn changed<'v>(before: &'v Values, after: &'v Values) -> BTreeSet<&'v Field> {
    let fields = before.keys().chain(after.keys());
    fields
        .filter(|field| before.get(*field) != after.get(*field))
        .collect()
}

/// Whether a field lies in something that the cause has added, and that is more than a collection.
fn is_in_added_part((object, path): &Field, good: &Values, bad: &Values) -> bool {
    path.match_indices('/').any(|(at, _)| {
        let prefix = &path[..=at];
        let exists_in = |values: &Values| {
            let first = values.range((object.clone(), prefix.to_owned())..).next();
            first.is_some_and(|((key, path), _)| key == object && path.starts_with(prefix))
        };
        let name = path[..at].rsplit('/').next().unwrap_or_default();
        !COLLECTIONS.contains(&name) && exists_in(bad) && !exists_in(good)
    })
}

/// The values of the failing workloads' inputs at the base, and after each commit.
fn values_by_state(case: &Case<'_>, states: &InputHistory<'_>) -> Vec<Values> {
    let failing: BTreeSet<ObjectKey> = states.base.inputs.keys().cloned().collect();
    let base = manifests(case.application, states.base.files);
    let mut all = vec![input_values(&base, &failing)];
    for (index, state) in states.after.iter().enumerate() {
        let values = if state.inputs == states.before(index).inputs {
            all[index].clone()
        } else {
            input_values(&manifests(case.application, state.files), &failing)
        };
        all.push(values);
    }
    all
}

/// The single values that the inputs of objects consist of. Checksums, chart versions and the hashes in generated names are left
/// out, because they change with any other field.
fn input_values(rendered: &Rendered, failing: &BTreeSet<ObjectKey>) -> Values {
    let rendered = without_version_marks(rendered);
    let stems: BTreeMap<&str, &str> = objects_of(&rendered)
        .filter(|object| object.key().holds_settings())
        .filter_map(|object| Some((object.name(), without_hash(object.name())?)))
        .collect();
    let mut values = Values::new();
    for (key, digest) in history::inputs(&rendered, failing) {
        let Some(own) = find_object(&rendered, &key) else {
            // Replicas have a key of their own, and no object.
            if let Some(digest) = digest {
                values.insert((key, String::new()), Value::String(digest));
            }
            continue;
        };
        let wanted = references(own);
        let read = objects_of(&rendered).filter(|object| {
            object.group().is_empty()
                && object.namespace() == own.namespace()
                && wanted.contains(&(object.kind(), object.name()))
        });
        for object in read.chain([own]) {
            let mut object = Object::clone(object);
            rename(&mut object.0, &stems);
            flatten(&mut values, &object.key(), "", &object.0);
        }
        let replicas = key.workload_kind().replicas.to_owned();
        values.remove(&(key, replicas));
    }
    split_into_settings(values)
}

fn split_into_settings(values: Values) -> Values {
    let mut split = Values::new();
    for ((object, path), value) in values {
        let Some(settings) = settings_of(&value) else {
            split.insert((object, path), value);
            continue;
        };
        for (name, texts) in settings {
            split.insert((object.clone(), format!("{path}{name}")), texts.into());
        }
    }
    split
}

fn without_hash(name: &str) -> Option<&str> {
    let (stem, hash) = name.rsplit_once('-')?;
    let is_hash = hash.len() == HASH_CHARS && hash.chars().all(|c| HASH_ALPHABET.contains(c));
    is_hash.then_some(stem)
}

fn rename(value: &mut Value, names: &BTreeMap<&str, &str>) {
    match value {
        Value::String(text) => {
            if let Some(name) = names.get(text.as_str()) {
                *text = (*name).to_owned();
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| rename(item, names)),
        Value::Object(fields) => fields.values_mut().for_each(|field| rename(field, names)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
