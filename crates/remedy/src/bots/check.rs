//! The checker's rules for edits of a bot's configuration. They compare the files, and know nothing of how an edit was made.

use super::authors::bot_behind;
use super::files::documents;
use super::rules::{FLUX_DEFAULT, MAX_EXCLUSIONS, UPDATER};
use crate::case::Case;
use crate::check::Violation;
use crate::partial::{text_after, version};
use crate::splice::blob_id;
use regraft_model::plan::assemble;
use regraft_model::{BlobId, Edit, Plan};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(crate) fn check_bot_release(plan: &Plan, case: &Case<'_>, found: &mut Vec<Violation>) {
    let Some(release) = plan.action.bot_release() else {
        return;
    };
    for commit in &case.history.commits {
        if plan.undoes().suspects.contains(&commit.revision)
            && bot_behind(commit, &case.application.policy).is_none()
        {
            found.push(Violation::NotByBot(commit.revision.clone()));
        }
    }
    for edit in &release.edits {
        let sides = without_and_with(plan, case, edit);
        if !sides.is_some_and(|(old, new)| only_skips(&edit.path, &old, &new, &release.versions)) {
            found.push(Violation::NotOnlySkips(edit.path.clone()));
        }
    }
}

/// A file after the revert alone, and after the edit; none if the edit does not fit the tip.
fn without_and_with(plan: &Plan, case: &Case<'_>, edit: &Edit) -> Option<(Vec<u8>, Vec<u8>)> {
    let tip = case.history.tip.bot_files.get(&edit.path)?;
    let (old, mode) = match plan.edits.iter().find(|revert| revert.path == edit.path) {
        Some(revert) => (text_after(case.history, revert)?.bytes, revert.mode),
        None => (tip.bytes.clone(), tip.mode),
    };
    let held = |blob: &BlobId| {
        let file = version(case.history, &edit.path, blob).or((tip.blob == *blob).then_some(tip));
        file.map(|file| file.bytes.as_slice())
    };
    let new = assemble(&edit.parts, held).ok()?;
    let fits = edit.before.as_ref() == Some(&tip.blob)
        && edit.after == Some(blob_id(&new))
        && edit.mode == mode;
    fits.then_some((old, new))
}

/// Whether `new` has every byte of `old`, and differs only by entries that skip these versions.
pub(super) fn only_skips(path: &str, old: &[u8], new: &[u8], versions: &BTreeSet<String>) -> bool {
    let mut rest = new.iter();
    let keeps_bytes = old.iter().all(|byte| rest.any(|other| other == byte));
    let [old, new] = [old, new]
        .map(|bytes| Value::from_iter(documents(path, bytes).into_iter().map(|(_, value)| value)));
    let versions = Vec::from_iter(
        versions
            .iter()
            .filter_map(|version| version.rsplit_once(':')),
    );
    keeps_bytes && old != new && differs_by_skips(&old, &new, &[], &versions)
}

/// `inherited` has the tags that Image Updater ignores by an outer setting.
fn differs_by_skips(
    old: &Value,
    new: &Value,
    inherited: &[Value],
    versions: &[(&str, &str)],
) -> bool {
    let fields = match (old, new) {
        _ if old == new => return true,
        (Value::Array(old), Value::Array(new)) => {
            let mut pairs = old.iter().zip(new);
            return old.len() == new.len()
                && pairs.all(|(old, new)| differs_by_skips(old, new, inherited, versions));
        }
        (Value::Object(old), Value::Object(new)) if old.keys().all(|key| new.contains_key(key)) => {
            new
        }
        (Value::Null, Value::Object(new)) if !new.is_empty() => new,
        _ => return false,
    };
    let outer = entries(&old["commonUpdateSettings"]["ignoreTags"])
        .or_else(|| entries(&old[format!("{UPDATER}/ignore-tags")]));
    let inherited = outer.as_deref().unwrap_or(inherited);
    fields
        .iter()
        .filter(|(key, new)| old.get(key) != Some(new))
        .all(|(key, new)| {
            let (own, list) = (entries(&old[key]), entries(new).unwrap_or_default());
            let kept = match key.as_str() {
                "exclusionList" if list.len() > MAX_EXCLUSIONS => return false,
                "exclusionList" => own
                    .filter(|own| !own.is_empty())
                    .unwrap_or_else(|| vec![json!(FLUX_DEFAULT)]),
                "packageRules" => own.unwrap_or_default(),
                _ if key == "ignoreTags"
                    || (key.starts_with(UPDATER) && key.ends_with(".ignore-tags")) =>
                {
                    own.unwrap_or_else(|| inherited.to_vec())
                }
                _ => {
                    return !new.is_null() && differs_by_skips(&old[key], new, inherited, versions);
                }
            };
            let is_skip = |entry: &Value| {
                versions
                    .iter()
                    .any(|(name, tag)| skips(key, entry, name, tag))
            };
            list.strip_prefix(kept.as_slice())
                .is_some_and(|added| added.iter().all(is_skip))
        })
}

/// The items of a list, or of a text with commas.
fn entries(value: &Value) -> Option<Vec<Value>> {
    value.as_array().cloned().or_else(|| {
        let items = value.as_str()?.split(',').map(str::trim);
        Some(
            items
                .filter(|item| !item.is_empty())
                .map(Value::from)
                .collect(),
        )
    })
}

/// Whether an entry of the list `key` names exactly one version.
fn skips(key: &str, entry: &Value, name: &str, tag: &str) -> bool {
    let literal = String::from_iter(tag.chars().map(|c| match c {
        '.' | '+' => format!("[{c}]"),
        _ => c.to_string(),
    }));
    match key {
        "exclusionList" => *entry == format!("^{literal}$"),
        "packageRules" => ["matchPackageNames", "matchDepNames"].into_iter().any(|matcher| {
            *entry == json!({matcher: [name], "matchNewValue": format!("/^{literal}$/"), "enabled": false})
        }),
        _ => entry == tag,
    }
}
