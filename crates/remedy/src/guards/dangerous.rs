//! The guard DangerousObjects: some changes always need a person.

use super::metadata::differ_only_in_description;
use super::{passed, propose};
use crate::case::Case;
use crate::pipeline::Change;
use crate::revert::{Changes, Revert};
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::deployer::SECRET_VALUES;
use regraft_model::plan::{Action, Answer, Footprint};
use regraft_model::workload::Pods;
use regraft_model::{Guard, GuardResult, Object, ObjectKey};

/// Most objects and files that the result names.
const MAX_NAMED: usize = 5;
/// Length of the hash that kustomize appends to a generated name, in characters.
const HASH_CHARS: usize = 10;
/// The danger of a partial rollback where hooks or waves order a release.
pub(super) const MIXES_RELEASES: &str =
    "lets hooks and later sync waves run with an untested mix of old and new objects";

/// A person decides about a revert of dangerous objects, and about any change with a risk.
pub(super) fn of_change(case: &Case<'_>, change: &Change<'_>) -> GuardResult {
    let result = match change.revert {
        Some((_, revert)) => of_revert(case, revert),
        None if matches!(change.action.footprint(), Footprint::Files(_)) => passed(
            Guard::DangerousObjects,
            "the repair only restores what a user committed",
        ),
        None => passed(Guard::DangerousObjects, changed_fields(&change.action)),
    };
    match &change.risk {
        Some(risk) if result.answer == Answer::Passed => propose(Guard::DangerousObjects, risk),
        Some(risk) => propose(
            Guard::DangerousObjects,
            format!("{}; {risk}", result.message),
        ),
        None => result,
    }
}

fn changed_fields(action: &Action) -> String {
    let changes = action.adjustments();
    let fields: Vec<String> = changes
        .iter()
        .map(|change| format!("`{}`", change.field))
        .collect();
    match fields.len() {
        0 => "no manifest changes".to_owned(),
        1 => format!("only {} changes", fields.join(", ")),
        _ => format!("only {} change", fields.join(", ")),
    }
}

/// A person has to approve deletions, changes to objects that hold data, access or other objects, and changes to regraft's own
/// configuration.
fn of_revert(case: &Case<'_>, revert: &Revert<'_>) -> GuardResult {
    let mut dangers = dangers(&revert.objects);
    dangers.extend(crate::parked::dangers(case, revert));
    if revert.mixes_releases {
        dangers.insert(0, MIXES_RELEASES.to_owned());
    }
    // Build options and lock files belong to a release, though they are in the configuration's folder.
    let is_release = case.is_built()
        && case
            .trial(&revert.edits)
            .is_ok_and(|trial| !trial.reconfigures);
    dangers.extend(
        revert
            .edits
            .iter()
            .filter(|edit| !is_release && is_configuration(&edit.path))
            .map(|edit| format!("changes {}", edit.path)),
    );
    if dangers.is_empty() {
        return passed(
            Guard::DangerousObjects,
            format!(
                "the repair changes {}, and touches nothing that requires approval",
                regraft_model::text::counted(revert.touched.len(), "object")
            ),
        );
    }
    let more = dangers.len().saturating_sub(MAX_NAMED);
    dangers.truncate(MAX_NAMED);
    let mut reason = format!("it {}", dangers.join(", "));
    if more > 0 {
        reason.push_str(&format!(" and {more} more"));
    }
    propose(Guard::DangerousObjects, reason)
}

/// The changes of objects that need a person. Each object comes as it is before and after the change.
#[must_use]
pub fn dangers(changes: &Changes) -> Vec<String> {
    changes
        .keys()
        .filter_map(|key| danger(changes, key))
        .collect()
}

fn danger(changes: &Changes, key: &ObjectKey) -> Option<String> {
    let verb = match changes.get(key)? {
        (_, None) if is_regenerated(changes, key) => return None,
        (_, None) => return Some(format!("deletes {key}")),
        (None, _) => "creates",
        (Some(before), Some(after)) if secret_values(before) != secret_values(after) => {
            return Some(format!("changes the Secret with the values of {key}"));
        }
        (Some(before), Some(after)) if differ_only_in_description(before, after) => return None,
        _ => "changes",
    };
    let is_sensitive = match (key.group.as_str(), key.kind.as_str()) {
        ("", "Secret" | "Namespace" | "PersistentVolumeClaim" | "PersistentVolume") => true,
        ("apiextensions.k8s.io", "CustomResourceDefinition") => true,
        ("rbac.authorization.k8s.io", _) => true,
        _ => key.workload_kind().pods == Pods::Ordinal && volume_templates_differ(changes, key),
    };
    is_sensitive.then(|| format!("{verb} {key}"))
}

fn secret_values(workload: &Object) -> Option<&str> {
    workload.0["spec"]["template"]["metadata"]["annotations"][SECRET_VALUES].as_str()
}

/// Whether a ConfigMap only gets another hash in its name: that is how kustomize changes a generated one.
fn is_regenerated(changes: &Changes, key: &ObjectKey) -> bool {
    let stem = |key: &ObjectKey| {
        let (name, hash) = key.name.rsplit_once('-')?;
        let is_hash =
            hash.len() == HASH_CHARS && hash.chars().all(|c| "2456789bcdfghkmt".contains(c));
        (is_hash && key.group.is_empty() && key.kind == "ConfigMap")
            .then(|| (key.namespace.clone(), name.to_owned()))
    };
    let mut created = changes.iter().filter(|(_, (before, _))| before.is_none());
    stem(key).is_some() && created.any(|(other, _)| stem(other) == stem(key))
}

fn volume_templates_differ(changes: &Changes, key: &ObjectKey) -> bool {
    let Some((before, after)) = changes.get(key) else {
        return false;
    };
    let templates = |object: &Option<Object>| {
        object
            .as_ref()
            .map(|o| o.list("/spec/volumeClaimTemplates").to_vec())
    };
    before.is_some() && templates(before) != templates(after)
}

fn is_configuration(path: &str) -> bool {
    path.split('/').next() == Some(CONFIG_FOLDER)
}
