//! The files that outlive a member's death: one for each input that it is reading, and its earlier deaths.
//!
//! Nothing is synced. The kernel keeps what a killed process wrote, and a machine that crashes proves nothing against an input.
//! A failed write is only logged: a member without this guard is better than one that reads nothing.

use super::deaths::{Deaths, GitInput};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Below the data folder, among the clones. No repository's name begins with a dot.
const FOLDER: &str = "git/.inputs";
const DEATHS_FILE: &str = "deaths.json";
const MARK_PREFIX: &str = "reading-";

pub(super) struct Journal(PathBuf);

impl Journal {
    pub(super) fn open(data_dir: &Path) -> Self {
        let journal = Self(data_dir.join(FOLDER));
        log_failure(fs::create_dir_all(&journal.0));
        journal
    }

    /// Removes the marks that the previous process left, and returns their inputs.
    pub(super) fn take_marks(&self) -> BTreeSet<GitInput> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let marks =
            entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(MARK_PREFIX));
        let mut inputs = BTreeSet::new();
        for path in marks.map(|entry| entry.path()) {
            inputs.extend(read::<GitInput>(&path));
            log_failure(fs::remove_file(&path));
        }
        inputs
    }

    pub(super) fn mark(&self, number: u64, input: &GitInput) {
        log_failure(write(&self.mark_path(number), input));
    }

    pub(super) fn unmark(&self, number: u64) {
        log_failure(fs::remove_file(self.mark_path(number)));
    }

    pub(super) fn deaths(&self) -> Vec<Deaths> {
        read(&self.0.join(DEATHS_FILE)).unwrap_or_default()
    }

    pub(super) fn keep_deaths(&self, deaths: &[Deaths]) {
        let (path, new) = (self.0.join(DEATHS_FILE), self.0.join("deaths.new"));
        log_failure(write(&new, &deaths).and_then(|()| fs::rename(&new, &path)));
    }

    fn mark_path(&self, number: u64) -> PathBuf {
        self.0.join(format!("{MARK_PREFIX}{number}"))
    }
}

/// None for a file that is missing, or that a crash has cut off.
fn read<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

fn write(path: &Path, value: &impl Serialize) -> io::Result<()> {
    fs::write(path, serde_json::to_vec(value)?)
}

/// A full disk has a page of its own, and this would repeat it for every read.
fn log_failure(outcome: io::Result<()>) {
    if let Err(error) = outcome {
        tracing::debug!(%error, "cannot record on disk which commit this member is reading, so regraft could not trace a crash to that commit");
    }
}
