//! Fields that people's clients wrote into an object become ours, so that what Git does not say goes away.
//!
//! Server-side apply takes out a field only when nobody else owns it. `kubectl apply`, `kubectl edit` and Helm leave their
//! names in `metadata.managedFields`, and with it all they ever wrote: an env variable by hand, a port that left Git.
//! Expected flow: `added` decides from a watched object or from a dry run whether there is such a field; `patch` makes
//! these fields ours, without a change of any value; the apply after it takes out what Git does not say.
//! Guarantees: only entries of people's clients are touched, and at a takeover with `conflicts: Force` those of Flux and Argo CD
//! ([`predecessor`]). Controllers and the server keep their fields; an unknown name counts as a controller's.

use crate::managed::Entry;
use crate::predecessor;
use regraft_model::config::Conflicts;
use regraft_model::field::{FieldPath, Step};
use regraft_model::object::{DIGEST_ANNOTATION, FIELD_MANAGER, MARKS_DOMAIN, RESTARTED_AT};
pub(crate) use regraft_model::ownership::is_client;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

/// Whether the fields of a manager are looked at. An unknown one may turn out to be one of them.
pub(crate) fn is_read(manager: &str) -> bool {
    manager.is_empty()
        || manager == FIELD_MANAGER
        || is_client(manager)
        || predecessor::is_manager(manager)
}

/// Whether regraft has applied the object, and shares it with controllers at most. No later apply needs an adoption then.
pub(crate) fn is_complete(entries: &[Entry]) -> bool {
    let is_kept = |entry: &Entry| entry.is_ours() || !is_read(&entry.manager);
    entries.iter().any(Entry::is_ours) && entries.iter().all(is_kept)
}

/// The application's say in an adoption.
#[derive(Clone, Copy, Default)]
pub(crate) struct Terms<'a> {
    /// Fields that are left to others.
    pub(crate) leave: &'a [FieldPath],
    pub(crate) conflicts: Conflicts,
}

impl Terms<'_> {
    /// The same terms, but Flux and Argo CD keep their fields.
    pub(crate) fn for_clients(self) -> Self {
        Self {
            conflicts: Conflicts::Refuse,
            ..self
        }
    }

    /// Whether the fields of an entry are to be ours: a client's, a predecessor's, or ours that no apply wrote.
    fn adopts(self, entry: &Entry, version: &str) -> bool {
        let written_by_us = entry.manager == FIELD_MANAGER && entry.operation != "Apply";
        // Fields of another version have other names.
        (written_by_us || is_client(&entry.manager) || self.succeeds(&entry.manager))
            && entry.subresource.is_empty()
            && entry.api_version == version
    }

    fn succeeds(self, manager: &str) -> bool {
        self.conflicts == Conflicts::Force && predecessor::is_manager(manager)
    }

    fn fate(self, entry: &Entry, path: &FieldPath) -> Fate {
        if stays(path, self.leave) {
            Fate::Stays
        } else if self.succeeds(&entry.manager) {
            predecessor::fate(&entry.api_version, path)
        } else {
            Fate::Taken
        }
    }
}

/// Whether the answer to a dry run shows fields to adopt. A predecessor also loses the fields that it shares with us.
pub(crate) fn is_needed(object: &Value, terms: Terms<'_>) -> bool {
    let entries = object["metadata"]["managedFields"].as_array();
    let mut managers = entries
        .into_iter()
        .flatten()
        .filter_map(|it| it["manager"].as_str());
    match managers.any(|manager| terms.succeeds(manager)) {
        true => patch(object, terms, &[]).is_some(),
        false => !added_to(object, terms).is_empty(),
    }
}

/// What clients own alone in an object that we applied, by manager; nothing in others.
pub(crate) fn added<'a>(entries: &'a [Entry], terms: Terms<'_>) -> Vec<(&'a str, Vec<FieldPath>)> {
    let Some(ours) = entries.iter().find(|entry| entry.is_ours()) else {
        return Vec::new();
    };
    let theirs = entries
        .iter()
        .filter(|entry| terms.adopts(entry, &ours.api_version));
    let added = theirs.map(|entry| {
        let mut paths = Vec::new();
        let alone = minus(&entry.fields, &ours.fields);
        gather(&alone, &mut Vec::new(), &mut paths);
        paths.retain(|path| terms.fate(entry, path) == Fate::Taken);
        (entry.manager.as_str(), paths)
    });
    added.filter(|(_, paths)| !paths.is_empty()).collect()
}

/// The same of an object as the server answered it, but for what is left to others.
pub(crate) fn added_to(object: &Value, terms: Terms<'_>) -> Vec<FieldPath> {
    let entries = Vec::<Entry>::deserialize(&object["metadata"]["managedFields"]);
    let entries = entries.unwrap_or_default();
    let added = added(&entries, terms).into_iter();
    added.flat_map(|(_, paths)| paths).collect()
}

/// The fields that we own in an object, but for elements of lists and what is left to others.
pub(crate) fn own(object: &Value, leave: &[FieldPath]) -> Vec<FieldPath> {
    let entries = Vec::<Entry>::deserialize(&object["metadata"]["managedFields"]);
    let entries = entries.unwrap_or_default();
    let mut paths = Vec::new();
    for ours in entries.iter().filter(|entry| entry.is_ours()) {
        gather(&ours.fields, &mut Vec::new(), &mut paths);
    }
    let is_plain = |path: &FieldPath| path.steps().iter().all(|it| matches!(it, Step::Field(_)));
    paths.retain(|path| is_plain(path) && !stays(path, leave));
    paths
}

/// The merge patch that makes the fields of clients ours in the object as it is; none where there are no such fields.
/// Nobody owns what is `fixed` after it: it cannot be taken out, and stays as it is.
pub(crate) fn patch(live: &Value, terms: Terms<'_>, fixed: &[FieldPath]) -> Option<Value> {
    let managed = live["metadata"]["managedFields"].as_array()?;
    let entries = managed.iter().map(Entry::deserialize);
    let entries: Vec<Entry> = entries.collect::<Result<_, _>>().ok()?;
    let ours = entries.iter().position(Entry::is_ours);
    let first = entries
        .iter()
        .find(|entry| terms.adopts(entry, &entry.api_version));
    let version = ours.map(|at| &entries[at]).or(first)?.api_version.as_str();
    let mut owned = ours.map_or_else(|| json!({}), |at| entries[at].fields.clone());
    let (mut after, mut has_taken) = (Vec::new(), false);
    for (entry, whole) in entries.iter().zip(managed) {
        if entry.is_ours() {
            continue;
        }
        if !terms.adopts(entry, version) {
            after.push(whole.clone());
            continue;
        }
        let parts = part(&entry.fields, &mut Vec::new(), &|path| match fixed
            .iter()
            .any(|it| it.covers(path))
        {
            true => Fate::Free,
            false => terms.fate(entry, path),
        });
        has_taken |= parts.stays != entry.fields;
        join(&mut owned, parts.taken);
        if parts.stays.as_object().is_some_and(|it| !it.is_empty()) {
            let mut rest = whole.clone();
            rest["fieldsV1"] = parts.stays;
            after.push(rest);
        }
    }
    after.push(
        json!({"manager": FIELD_MANAGER, "operation": "Apply", "apiVersion": version,
        "fieldsType": "FieldsV1", "fieldsV1": owned}),
    );
    let mut metadata =
        json!({"resourceVersion": live["metadata"]["resourceVersion"], "managedFields": after});
    if live["metadata"]["annotations"]
        .get(DIGEST_ANNOTATION)
        .is_some()
    {
        // Whoever comes back to it after a crash sees that it is not applied yet.
        metadata["annotations"] = json!({(DIGEST_ANNOTATION): null});
    }
    has_taken.then(|| json!({"metadata": metadata}))
}

/// What clients write and what stays all the same: protections of ours, a restart that is done, and what is left to
/// others.
fn stays(path: &FieldPath, leave: &[FieldPath]) -> bool {
    let is_mark = |name: &str| name.starts_with(MARKS_DOMAIN) || name == RESTARTED_AT;
    let is_mark = |step: &Step| matches!(step, Step::Field(name) if is_mark(name));
    path.steps().first() == Some(&Step::Field("status".to_owned()))
        || path.steps().last().is_some_and(is_mark)
        || leave.iter().any(|it| it.covers(path))
}

/// Fields of one set that are not in another.
pub(crate) fn minus(theirs: &Value, ours: &Value) -> Value {
    let (Value::Object(theirs), Value::Object(ours)) = (theirs, ours) else {
        return theirs.clone();
    };
    let alone = theirs
        .iter()
        .filter(|(name, _)| *name != ".")
        .filter_map(|(name, within)| {
            let Some(both) = ours.get(name) else {
                return Some((name.clone(), within.clone()));
            };
            let rest = minus(within, both);
            let is_left = rest.as_object().is_some_and(|rest| !rest.is_empty());
            is_left.then(|| (name.clone(), rest))
        });
    Value::Object(alone.collect())
}

/// The places that a set names: its leaves, and elements of lists as a whole.
pub(crate) fn gather(fields: &Value, at: &mut Vec<Step>, paths: &mut Vec<FieldPath>) {
    let Some(fields) = fields.as_object() else {
        return;
    };
    for (name, within) in fields.iter().filter(|(name, _)| *name != ".") {
        let Some(step) = step(name) else {
            continue;
        };
        let is_element = !matches!(step, Step::Field(_)) && within.get(".").is_some();
        let is_leaf = within
            .as_object()
            .is_none_or(|it| it.keys().all(|name| name == "."));
        at.push(step);
        match is_element || is_leaf {
            true => paths.push(FieldPath::new(at.clone())),
            false => gather(within, at, paths),
        }
        at.pop();
    }
}

/// `f:spec`, `k:{"name":"web"}`, `v:"a"`, `i:0`.
pub(crate) fn step(name: &str) -> Option<Step> {
    let (kind, text) = name.split_once(':')?;
    match kind {
        "f" => Some(Step::Field(text.to_owned())),
        "i" => text.parse().ok().map(Step::At),
        "v" => serde_json::from_str(text)
            .ok()
            .map(|value| Step::Value(plain(&value))),
        "k" => {
            let keys: Map<String, Value> = serde_json::from_str(text).ok()?;
            let keys = keys.into_iter().map(|(key, value)| (key, plain(&value)));
            Some(Step::Element(keys.collect()))
        }
        _ => None,
    }
}

fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// What becomes of a field that a client owns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Taken,
    Stays,
    /// Nobody owns it.
    Free,
}

struct Parts {
    taken: Value,
    stays: Value,
}

/// Parts a set of fields by what becomes of each.
fn part(fields: &Value, at: &mut Vec<Step>, fate: &dyn Fn(&FieldPath) -> Fate) -> Parts {
    let (mut taken, mut stays) = (Map::new(), Map::new());
    for (name, within) in fields.as_object().into_iter().flatten() {
        let Some(step) = step(name) else {
            // The field itself (`.`): whoever owns what is within keeps that.
            taken.insert(name.clone(), within.clone());
            continue;
        };
        at.push(step);
        let is_leaf = within.as_object().is_none_or(Map::is_empty);
        match fate(&FieldPath::new(at.clone())) {
            Fate::Free => {}
            Fate::Stays => drop(stays.insert(name.clone(), within.clone())),
            Fate::Taken if is_leaf => drop(taken.insert(name.clone(), within.clone())),
            Fate::Taken => {
                let parts = part(within, at, fate);
                for (side, part) in [(&mut taken, parts.taken), (&mut stays, parts.stays)] {
                    if part.as_object().is_some_and(|it| !it.is_empty()) {
                        side.insert(name.clone(), part);
                    }
                }
            }
        }
        at.pop();
    }
    Parts {
        taken: Value::Object(taken),
        stays: Value::Object(stays),
    }
}

fn join(one: &mut Value, other: Value) {
    match (one, other) {
        (Value::Object(one), Value::Object(other)) => {
            for (name, within) in other {
                join(one.entry(name).or_insert_with(|| json!({})), within);
            }
        }
        (one, other) => *one = other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_of_which_a_client_keeps_all_it_owns_is_not_written() {
        let live = |fields: Value| {
            json!({"metadata": {"resourceVersion": "7", "managedFields": [
                {"manager": "kubectl-edit", "operation": "Update", "apiVersion": "v1", "fieldsV1": fields}]}})
        };
        let protection = json!({"f:metadata": {"f:annotations": {"f:regraft.dev/prune": {}}}});
        assert_eq!(patch(&live(protection), Terms::default(), &[]), None);
        let data = json!({"f:data": {"f:a": {}}});
        assert!(patch(&live(data), Terms::default(), &[]).is_some());
    }
}
