//! The file behind a configuration, so that a running member can tell what a newer version changes.

use super::{MemberConfig, parse};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The keys that a running member reloads, besides the addresses in `peers`.
const RELOADED: [&str; 2] = ["clusters", "kubeconfigDir"];
const PEERS: &str = "peers";

/// The file that a configuration was read from.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// Its path.
    pub path: PathBuf,
    /// Its top-level keys, as written.
    sections: BTreeMap<String, Value>,
}

impl Origin {
    /// `text` has passed the checks, so it is a map.
    pub(super) fn new(path: &Path, text: &str) -> Self {
        Self {
            path: path.to_owned(),
            sections: parse::parse_as("", text).unwrap_or_default(),
        }
    }
}

impl MemberConfig {
    /// The top-level keys that `newer` changes, and that a member which runs with this configuration does not reload.
    #[must_use]
    pub fn keys_needing_restart(&self, newer: &Self) -> Vec<String> {
        let (old, new) = (&self.origin.sections, &newer.origin.sections);
        let ids = |config: &Self| Vec::from_iter(config.members.iter().map(|peer| peer.id));
        let needs_restart = |key: &&String| match key.as_str() {
            PEERS => ids(self) != ids(newer),
            key => !RELOADED.contains(&key) && old.get(key) != new.get(key),
        };
        let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
        keys.into_iter().filter(needs_restart).cloned().collect()
    }
}
