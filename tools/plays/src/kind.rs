//! The kinds of plays, and the kind of each seed.

use serde::{Deserialize, Serialize};

use crate::Label;

/// Lower seeds know only three kinds. Their scripts must not change, because live plays draw them again.
const FIRST_SEED_OF_ALL_KINDS: u64 = 7000;

/// What the main step of a play is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "camelCase")]
#[value(rename_all = "camelCase")]
pub enum Kind {
    /// A commit changes a random value, or drops a key or an object.
    Mutation,
    /// A mutation, and then a person's fix that does not help.
    AttemptedFix,
    /// A mutation that its author marks as intended.
    Marked,
    /// A person scales a workload to zero.
    SwitchesOff,
    /// A person denies some requests.
    Denies,
    /// A person makes a mistake that no mutation can make.
    Harms,
    /// A harmful release migrates its data.
    Migrates,
    /// A good release, whose caller keeps the address of the old pod.
    KeepsAddress,
    /// An everyday commit.
    Routine,
    /// A failure outside Git.
    Accident,
    /// A mistake in a service, and one in its caller after regraft's revert. It needs a live play.
    TwoFaults,
}

impl Kind {
    /// The kind that the recorder plays for a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        if seed < FIRST_SEED_OF_ALL_KINDS {
            return match seed % 12 {
                0 | 6 => Self::Accident,
                3 => Self::Routine,
                _ => Self::Mutation,
            };
        }
        // Most mutations are harmless, so they need the most turns.
        match seed % 24 {
            0 | 8 | 16 => Self::Accident,
            1 | 13 => Self::Harms,
            3 | 15 => Self::AttemptedFix,
            4 | 18 => Self::Migrates,
            6 | 19 => Self::KeepsAddress,
            7 | 21 => Self::Marked,
            10 => Self::Denies,
            12 => Self::Routine,
            22 => Self::SwitchesOff,
            _ => Self::Mutation,
        }
    }

    /// The labels that its plays can get. If there are two, the first one is for a play in which visitors fail.
    #[must_use]
    pub fn labels(self) -> &'static [Label] {
        match self {
            Self::Mutation | Self::AttemptedFix => &[Label::Harmful, Label::Harmless],
            Self::Marked => &[Label::Meant, Label::Harmless],
            Self::SwitchesOff | Self::Denies => &[Label::Meant],
            Self::Harms | Self::Migrates | Self::TwoFaults => &[Label::Harmful],
            Self::KeepsAddress | Self::Accident => &[Label::Outside],
            Self::Routine => &[Label::Harmless],
        }
    }

    /// Whether its commit is an entry of `tests/stacks/changes.yaml`.
    #[must_use]
    pub fn has_entries(self) -> bool {
        matches!(
            self,
            Self::Denies | Self::Harms | Self::Migrates | Self::KeepsAddress
        )
    }
}
