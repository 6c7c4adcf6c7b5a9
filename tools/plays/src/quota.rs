//! Counts the recordings of each label and deployer, so that a play which nobody needs ends early.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::Result;
use regraft_plays::Label;

use crate::locked;

pub(crate) const LABELS: [Label; 3] = [Label::Harmful, Label::Harmless, Label::Outside];

pub(crate) struct Quota {
    pub(crate) folder: PathBuf,
    count: usize,
    /// The groups of the plays under way.
    claimed: Mutex<Vec<String>>,
}

/// A place for a play under way. Dropping it frees the place.
pub(crate) struct Claim<'a>(&'a Quota, String);

impl Quota {
    pub(crate) fn new(folder: &Path, count: usize) -> Result<Self> {
        std::fs::create_dir_all(folder)?;
        Ok(Self {
            folder: folder.to_owned(),
            count,
            claimed: Mutex::default(),
        })
    }

    pub(crate) fn claim(&self, label: Label, beside_argo_cd: bool) -> Option<Claim<'_>> {
        let group = label.group(beside_argo_cd);
        let mut claimed = locked(&self.claimed);
        let files = std::fs::read_dir(&self.folder)
            .into_iter()
            .flatten()
            .flatten();
        let names = files.map(|file| file.file_name().to_string_lossy().into_owned());
        let names = names.chain(claimed.iter().cloned());
        let wanted = self
            .count
            .div_ceil(if label == Label::Outside { 10 } else { 5 });
        if names.filter(|name| name.starts_with(&group)).count() >= wanted {
            return None;
        }
        claimed.push(group.clone());
        Some(Claim(self, group))
    }

    pub(crate) fn wants(&self, labels: &[Label], beside_argo_cd: bool) -> bool {
        labels
            .iter()
            .any(|label| self.claim(*label, beside_argo_cd).is_some())
    }

    pub(crate) fn is_met(&self) -> bool {
        !self.wants(&LABELS, true) && !self.wants(&LABELS, false)
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let mut claimed = locked(&self.0.claimed);
        if let Some(place) = claimed.iter().position(|group| *group == self.1) {
            claimed.swap_remove(place);
        }
    }
}
