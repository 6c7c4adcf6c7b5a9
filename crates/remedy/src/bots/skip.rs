//! Edits a bot's configuration so that it skips the failed versions.
//!
//! Guarantees: an edit only inserts bytes. Flux and Image Updater move every user of a skipped version back, so regraft leaves
//! their configuration alone while another file has that version.

use super::check::only_skips;
use super::files::{RENOVATE_FILES, documents, image_policies, parsable};
use super::rules::{self, SkipRule};
use super::versions::{Version, in_file};
use crate::case::Case;
use crate::guards::is_protected;
use crate::message::quote;
use crate::partial::text_after;
use crate::revert::Revert;
use crate::set::{extend, joined};
use crate::splice::{assemble, blob_id};
use regraft_model::plan::{MAX_NEW_BYTES, Part};
use regraft_model::{Edit, Object, ObjectKey, SourceFile};
use std::collections::{BTreeMap, BTreeSet};

/// Most fields that change for one version: plans are replicated, and people review them.
const MAX_PLACES: usize = 16;
/// Most lines that a page asks for.
const MAX_ADVICE: usize = 3;

/// The bots' files, as the revert and the edits so far leave them.
struct BotFiles {
    files: BTreeMap<String, SourceFile>,
    /// The revert of these files, and the skips on top of it.
    edits: Vec<Edit>,
    changed: BTreeSet<String>,
}

/// A rule, and the document that it is for.
struct SkipPlace {
    path: String,
    document: usize,
    object: ObjectKey,
    rule: SkipRule,
}

/// The edits, and what is left to a person.
pub(super) fn edits_and_advice(
    case: &Case<'_>,
    revert: &Revert<'_>,
    author: &str,
    versions: &BTreeSet<Version>,
) -> (Vec<Edit>, Option<String>) {
    if versions.is_empty() {
        return (
            Vec::new(),
            Some("pause the bot, or publish a fixed version".to_owned()),
        );
    }
    let author = author.to_lowercase();
    let (mut files, mut advice) = (BotFiles::after(case, revert), Vec::new());
    for version in versions {
        let (places, other_user) = if author.contains("renovate") {
            (Vec::from_iter(files.of_renovate(version)), None)
        } else if author.contains("dependabot") {
            (Vec::new(), None)
        } else {
            files.of_controllers(case, revert, version)
        };
        if places.is_empty() {
            advice.push(rules::advice(&author, version));
        }
        for place in places.iter().filter(|place| place.rule.value.is_some()) {
            let may_edit = other_user.is_none()
                && places.len() <= MAX_PLACES
                && !is_protected(case, &place.path, &place.object);
            if !may_edit || files.add(place, version).is_none() {
                let SkipRule { field, entry, .. } = &place.rule;
                let effect = other_user
                    .as_ref()
                    .map(|path| format!(", which also moves {} back", quote(path)));
                let (field, path) = (quote(&field.to_string()), quote(&place.path));
                advice.push(format!(
                    "add `{entry}` to `{field}` in {path}{}",
                    effect.unwrap_or_default()
                ));
            }
        }
    }
    advice.truncate(MAX_ADVICE);
    files
        .edits
        .retain(|edit| files.changed.contains(&edit.path));
    (files.edits, (!advice.is_empty()).then(|| advice.join("; ")))
}

impl BotFiles {
    fn after(case: &Case<'_>, revert: &Revert<'_>) -> Self {
        let (mut files, mut edits) = (case.history.tip.bot_files.clone(), Vec::new());
        for edit in &revert.edits {
            if let Some(text) = files
                .remove(&edit.path)
                .and_then(|_| text_after(case.history, edit))
            {
                let (blob, mode, bytes) = (blob_id(&text.bytes), edit.mode, text.bytes);
                files.insert(edit.path.clone(), SourceFile { blob, mode, bytes });
                edits.push(Edit {
                    parts: text.parts,
                    ..edit.clone()
                });
            }
        }
        Self {
            files,
            edits,
            changed: BTreeSet::new(),
        }
    }

    fn of_renovate(&self, version: &Version) -> Option<SkipPlace> {
        let (path, file) = RENOVATE_FILES
            .iter()
            .find_map(|path| self.files.get_key_value(*path))?;
        let configuration = Object(documents(path, &file.bytes).into_iter().next()?.1);
        // To YAML, `key:value` of JSON5 is one word.
        let is_misread = configuration
            .0
            .as_object()?
            .keys()
            .any(|key| key.contains(':'));
        (!is_misread).then(|| SkipPlace {
            path: path.clone(),
            document: 0,
            object: configuration.key(),
            rule: rules::of_renovate(&configuration, version),
        })
    }

    /// The places for Flux and Image Updater, and a file of somebody else that they would move back.
    fn of_controllers(
        &self,
        case: &Case<'_>,
        revert: &Revert<'_>,
        version: &Version,
    ) -> (Vec<SkipPlace>, Option<String>) {
        let mut places = Vec::new();
        for (path, file) in &self.files {
            for (document, (_, value)) in documents(path, &file.bytes).into_iter().enumerate() {
                let object = Object(value);
                places.extend(rules::of_object(&object, version).into_iter().map(|rule| {
                    SkipPlace {
                        path: path.clone(),
                        document,
                        object: object.key(),
                        rule,
                    }
                }));
            }
        }
        let is_own = |place: &SkipPlace| place.rule.applications == case.application.name.as_str();
        if places.iter().any(is_own) {
            places.retain(is_own);
            return (places, None);
        }
        (places, self.other_user(case, revert, version))
    }

    /// A file that still has the version after the revert.
    fn other_user(
        &self,
        case: &Case<'_>,
        revert: &Revert<'_>,
        version: &Version,
    ) -> Option<String> {
        let reverted = revert
            .edits
            .iter()
            .filter_map(|edit| case.history.tip.bot_files.get(&edit.path));
        let policies =
            BTreeSet::from_iter(reverted.flat_map(|file| image_policies(version, text(file))));
        let found = self.files.iter().find(|(path, file)| {
            image_policies(version, text(file)).any(|policy| policies.contains(&policy))
                || (path.contains(".argocd-source") && version.mentions(text(file)) > 0)
                || in_file(path, &file.bytes)
                    .iter()
                    .any(|other| other.tag == version.tag && version.is_of(&other.name))
        });
        found.map(|(path, _)| path.clone())
    }

    /// Changes one field; none if that would change anything else.
    fn add(&mut self, place: &SkipPlace, version: &Version) -> Option<()> {
        let SkipPlace { path, rule, .. } = place;
        let (file, value) = (self.files.get_mut(path)?, rule.value.as_ref()?);
        let document = documents(path, &file.bytes)
            .into_iter()
            .nth(place.document)?;
        let edit = extend(
            (path, file),
            &parsable(path, &file.bytes),
            &document,
            &rule.field,
            value,
        )?;
        let bytes = assemble(&edit.parts, &[file])?;
        let (_, after) = documents(path, &bytes).into_iter().nth(place.document)?;
        let versions = BTreeSet::from([version.to_string()]);
        if rule.field.value_in(&after) != Some(value)
            || !only_skips(path, &file.bytes, &bytes, &versions)
        {
            return None;
        }
        let edits = joined(&self.edits, edit);
        if !edits.iter().all(fits_a_plan) {
            return None;
        }
        (file.blob, file.bytes, self.edits) = (blob_id(&bytes), bytes, edits);
        self.changed.insert(path.clone());
        Some(())
    }
}

fn fits_a_plan(edit: &Edit) -> bool {
    Part::new_bytes(&edit.parts) <= MAX_NEW_BYTES
}

fn text(file: &SourceFile) -> &str {
    str::from_utf8(&file.bytes).unwrap_or_default()
}
