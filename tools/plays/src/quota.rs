//! Counts the recordings of each label, deployer and kind, so that a play which nobody needs does not start, or ends early.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::Result;
use regraft_plays::{Kind, Label};

use crate::locked;

const LABELS: [Label; 4] = [
    Label::Harmful,
    Label::Harmless,
    Label::Meant,
    Label::Outside,
];

pub(crate) struct Quota {
    pub(crate) folder: PathBuf,
    count: usize,
    /// The only kinds to record, without a limit for each. Empty for the usual mix.
    kinds: Vec<Kind>,
    /// The places of the plays under way.
    claimed: Mutex<Vec<Place>>,
}

#[derive(Clone, PartialEq, Eq)]
struct Place {
    /// See [`Label::group`].
    group: String,
    kind: Kind,
}

/// A place for a play under way. Dropping it frees the place.
pub(crate) struct Claim<'a>(&'a Quota, Place);

impl Quota {
    pub(crate) fn new(folder: &Path, count: usize, kinds: &[Kind]) -> Result<Self> {
        std::fs::create_dir_all(folder)?;
        Ok(Self {
            folder: folder.to_owned(),
            count,
            kinds: kinds.to_vec(),
            claimed: Mutex::default(),
        })
    }

    pub(crate) fn claim(
        &self,
        kind: Kind,
        label: Label,
        beside_argo_cd: bool,
    ) -> Option<Claim<'_>> {
        let place = Place {
            group: label.group(beside_argo_cd),
            kind,
        };
        let mut claimed = locked(&self.claimed);
        let mut taken = self.recorded();
        taken.extend(claimed.iter().cloned());
        taken.retain(|other| other.group == place.group);
        let wanted = self.wanted(label);
        let of_kind = taken.iter().filter(|other| other.kind == kind).count();
        if taken.len() >= wanted || of_kind >= (wanted * self.max_percent(kind)).div_ceil(100) {
            return None;
        }
        claimed.push(place.clone());
        Some(Claim(self, place))
    }

    pub(crate) fn wants(&self, kind: Kind, beside_argo_cd: bool) -> bool {
        let mut labels = kind.labels().iter();
        labels.any(|label| self.claim(kind, *label, beside_argo_cd).is_some())
    }

    /// Whether the recordings and the plays under way fill all places of a deployer.
    pub(crate) fn is_met(&self, beside_argo_cd: bool) -> bool {
        if !self.kinds.is_empty() {
            return !(self.kinds.iter()).any(|kind| self.wants(*kind, beside_argo_cd));
        }
        // Mutations have no limit of their own.
        let is_full = |label: &Label| self.claim(Kind::Mutation, *label, beside_argo_cd).is_none();
        LABELS.iter().all(is_full)
    }

    /// The most that a kind may have of its label.
    fn max_percent(&self, kind: Kind) -> usize {
        if !self.kinds.is_empty() {
            return 100 * usize::from(self.kinds.contains(&kind));
        }
        // These kinds get their label nearly always, and would crowd out the others.
        match kind {
            Kind::Migrates => 10,
            Kind::Harms => 16,
            Kind::KeepsAddress => 23,
            Kind::Denies | Kind::SwitchesOff => 33,
            _ => 100,
        }
    }

    /// For each of the two deployers.
    fn wanted(&self, label: Label) -> usize {
        let per_mille = match label {
            Label::Harmful => 500,
            Label::Harmless | Label::Meant => 145,
            Label::Outside => 210,
        };
        (self.count * per_mille).div_ceil(2000)
    }

    /// A file's name is `LABEL-DEPLOYER-STACK-SEED.json.xz`.
    fn recorded(&self) -> Vec<Place> {
        let place = |file: &PathBuf| {
            let name = file.file_name()?.to_str()?.strip_suffix(".json.xz")?;
            let parts: Vec<_> = name.split('-').collect();
            Some(Place {
                group: parts.get(..2)?.join("-"),
                kind: Kind::from_seed(parts.last()?.parse().ok()?),
            })
        };
        let files = regraft_plays::recordings(&self.folder).unwrap_or_default();
        files.iter().filter_map(place).collect()
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let mut claimed = locked(&self.0.claimed);
        if let Some(index) = claimed.iter().position(|place| *place == self.1) {
            claimed.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use regraft_testbed::TestDir;

    use super::*;

    #[test]
    fn recordings_and_claims_fill_the_places_of_their_label_and_kind() -> Result<()> {
        let dir = TestDir::new("quota")?;
        let quota = Quota::new(dir.path(), 120, &[])?;
        let free = |kind, label| {
            let claims: Vec<_> = std::iter::from_fn(|| quota.claim(kind, label, false)).collect();
            claims.len()
        };
        assert_eq!(
            LABELS.map(|label| free(Kind::Mutation, label)),
            [30, 9, 9, 13]
        );
        assert_eq!(free(Kind::Migrates, Label::Harmful), 3);
        // This seed migrates.
        std::fs::write(dir.path().join("harmful-own-forge-7012.json.xz"), "")?;
        assert_eq!(free(Kind::Migrates, Label::Harmful), 2);
        assert_eq!(free(Kind::Mutation, Label::Harmful), 29);

        let chosen = Quota::new(dir.path(), 4, &[Kind::Harms])?;
        assert!(chosen.is_met(false) && !chosen.is_met(true));
        assert!(!chosen.wants(Kind::Mutation, true));
        Ok(())
    }
}
