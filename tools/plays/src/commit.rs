//! The commits that people push in a play, before they are pushed.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use anyhow::{Context, Result, ensure};
use rand::Rng;
use rand::seq::{IteratorRandom, SliceRandom};
use regex::Regex;

use crate::catalogue::{Catalogue, Edit, Entry, INGRESS, Routine, application_of};
use crate::mutation::{Mutation, pattern};

/// The mark outlasts every play and every replay.
const INTENDED_TRAILER: &str = "Regraft-Intended: 1h";
const SWITCH_OFF_MESSAGES: [&str; 4] = [
    "Stop APPLICATION for the planned backup",
    "Take APPLICATION down while its volume is copied",
    "Scale APPLICATION to zero until the audit is over",
    "APPLICATION: maintenance window",
];

static REPLICAS: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?m)^(  replicas|replicaCount): [0-9]+$"));
static MEMORY: LazyLock<Regex> = LazyLock::new(|| pattern("memory: ([0-9]+)Mi"));

/// The text of each file, by its path.
pub(crate) type Files = BTreeMap<String, String>;

pub(crate) struct Commit {
    /// The file that matters most.
    pub(crate) file: String,
    /// All files that it changes.
    pub(crate) files: Files,
    pub(crate) message: String,
    pub(crate) author: Option<String>,
    /// For the reader of a play.
    pub(crate) summary: String,
}

impl Commit {
    /// A change of one file. All such messages look alike.
    fn update(file: &str, text: String, summary: String) -> Self {
        Self {
            file: file.to_owned(),
            files: [(file.to_owned(), text)].into(),
            message: format!("Update {}", application_of(file)),
            author: None,
            summary,
        }
    }

    pub(crate) fn from_mutation(change: &Mutation) -> Self {
        Self::update(&change.file, change.text.clone(), change.summary.clone())
    }

    pub(crate) fn from_routine(routine: &Routine, files: &Files) -> Result<Self> {
        let text = read(files, &routine.file)?;
        let [from, to] = routine.direction(text);
        let summary = format!("routine in {}: {}", routine.file, to.trim());
        Ok(Self {
            author: routine.author.clone(),
            ..Self::update(&routine.file, text.replace(&from, &to), summary)
        })
    }

    /// The main commit of an entry.
    pub(crate) fn from_entry(
        entry: &Entry,
        catalogue: &Catalogue,
        files: &Files,
        namespace: &str,
    ) -> Result<Self> {
        let mut changed = edited(&entry.edits, files, namespace)?;
        for file in &entry.routines {
            let mut routines = catalogue.routines.iter();
            let routine = routines.find(|routine| routine.file == *file);
            let routine = routine.with_context(|| format!("{file} has no routine"))?;
            // An edit may add a line with either end, so the old text decides.
            let old = read(files, file)?;
            let [from, to] = routine.direction(old);
            let text = changed.entry(file.clone()).or_insert_with(|| old.clone());
            *text = text.replace(&from, &to);
        }
        let edited_files = entry.edits.iter().map(|edit| &edit.file);
        let file = entry.routines.iter().chain(edited_files).next();
        Ok(Self {
            file: file.context("an entry changes nothing")?.clone(),
            files: changed,
            message: entry.message.clone(),
            author: None,
            summary: entry.message.clone(),
        })
    }

    /// The commit that an entry needs before the calm, if any.
    pub(crate) fn preparing(entry: &Entry, files: &Files, namespace: &str) -> Result<Option<Self>> {
        let Some(first) = entry.prepare.first() else {
            return Ok(None);
        };
        Ok(Some(Self {
            files: edited(&entry.prepare, files, namespace)?,
            ..Self::update(&first.file, String::new(), String::new())
        }))
    }

    /// Scales one workload behind the ingress controller to zero.
    pub(crate) fn switching_off(files: &Files, random: &mut impl Rng) -> Option<Self> {
        let (file, text) = files
            .iter()
            .filter(|(file, text)| application_of(file) != INGRESS && REPLICAS.is_match(text))
            .choose(random)?;
        let message = SWITCH_OFF_MESSAGES.choose(random)?;
        let message = message.replace("APPLICATION", application_of(file));
        let text = REPLICAS.replace(text, "${1}: 0").into_owned();
        Some(Self {
            message: message.clone(),
            ..Self::update(file, text, message)
        })
    }

    /// Doubles the largest amount of memory in an application: its limit if it has one, or else its request.
    pub(crate) fn doubling_memory(application: &str, files: &Files) -> Option<Self> {
        let own = files
            .iter()
            .filter(|(file, _)| application_of(file) == application);
        let amounts = own.flat_map(|(file, text)| {
            MEMORY.captures_iter(text).filter_map(move |amount| {
                let mebibytes: u64 = amount[1].parse().ok()?;
                Some((mebibytes, file, text))
            })
        });
        let (mebibytes, file, text) = amounts.max()?;
        let [from, to] = [mebibytes, mebibytes * 2].map(|amount| format!("memory: {amount}Mi"));
        let summary = format!("{file}: `{from}` becomes `{to}`");
        Some(Self::update(file, text.replacen(&from, &to, 1), summary))
    }

    pub(crate) fn marked_as_intended(self) -> Self {
        Self {
            message: format!("{}\n\n{INTENDED_TRAILER}", self.message),
            summary: format!("marked as intended: {}", self.summary),
            ..self
        }
    }
}

/// The files that the edits change.
fn edited(edits: &[Edit], files: &Files, namespace: &str) -> Result<Files> {
    let mut changed = Files::new();
    for Edit { file, from, to } in edits {
        let old = read(files, file)?;
        let text = changed.entry(file.clone()).or_insert_with(|| old.clone());
        let [from, to] = [from, to].map(|part| part.replace("NAMESPACE", namespace));
        ensure!(text.contains(&from), "{file} lacks {from:?}");
        *text = text.replacen(&from, &to, 1);
    }
    Ok(changed)
}

fn read<'a>(files: &'a Files, file: &str) -> Result<&'a String> {
    files
        .get(file)
        .with_context(|| format!("the stack has no file {file}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::catalogue;

    /// Plays leave routine commits behind, so an entry must fit both sides of each.
    #[test]
    fn every_entry_belongs_to_a_stack_and_its_edits_apply() -> Result<()> {
        let mut played = BTreeSet::new();
        for name in catalogue::stack_names()? {
            let catalogue = Catalogue::read(&name)?;
            for entry in &catalogue.entries {
                assert!(entry.kind.has_entries(), "{}", entry.message);
                let mut files = Files::new();
                for file in entry.files() {
                    let path = catalogue::folder().join("applications").join(file);
                    files.insert(file.clone(), std::fs::read_to_string(path)?);
                }
                check(entry, &catalogue, files.clone())?;
                for routine in &catalogue.routines {
                    if files.contains_key(&routine.file) {
                        let flipped = Commit::from_routine(routine, &files)?;
                        files.extend(flipped.files);
                    }
                }
                check(entry, &catalogue, files)?;
                played.insert(entry.message.clone());
            }
        }
        for entry in catalogue::entries()? {
            assert!(played.contains(&entry.message), "{}", entry.message);
        }
        Ok(())
    }

    fn check(entry: &Entry, catalogue: &Catalogue, mut files: Files) -> Result<()> {
        if let Some(prepare) = Commit::preparing(entry, &files, "NAMESPACE")? {
            files.extend(prepare.files);
        }
        for (file, text) in Commit::from_entry(entry, catalogue, &files, "NAMESPACE")?.files {
            assert_ne!(files[&file], text, "{}", entry.message);
        }
        Ok(())
    }
}
