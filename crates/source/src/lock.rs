//! The lock file of an application.

use crate::chart::is_digest;
use crate::error::problem;
use crate::upstream::Upstream;
use regraft_model::sources::{Source, is_commit_id};
use regraft_model::{Location, Problem};
use regraft_render::{YamlBudget, text_of};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// Bytes of a lock file: thousands of pins, where an application may have 64 remote inputs.
const MAX_LOCK_BYTES: usize = 1024 * 1024;

const HEADING: &str =
    "# Written by `regraft lock`. Members apply only the content that this file pins.\n";

/// Pins by the text of their [`Upstream`]: another URL, name or range needs another pin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lock(pub(crate) BTreeMap<String, Pin>);

/// The content that a source had when somebody locked it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Pin {
    /// For people: the version, tag or branch.
    pub(crate) version: String,
    /// Of a chart: where its archive is. So members never read an index.
    pub(crate) url: String,
    /// Of a chart's archive, or of a file.
    pub(crate) digest: String,
    /// Of a Git repository.
    pub(crate) commit: String,
}

impl Lock {
    pub(crate) fn parse(file: &str, bytes: &[u8]) -> Result<Self, Problem> {
        let invalid = |line: u64| {
            let location = Location {
                file: file.to_owned(),
                line: u32::try_from(line).unwrap_or_default(),
                column: 1,
            };
            let action = "restore it, or write it again with `regraft lock --update`";
            problem(location, "InvalidLock", "is not a valid lock file", action)
        };
        if bytes.len() > MAX_LOCK_BYTES {
            return Err(invalid(0));
        }
        let text = text_of(bytes).map_err(|_| invalid(0))?;
        if let Some(refusal) = YamlBudget::default().refusal(file, bytes) {
            return Err(invalid(refusal.location.line.into()));
        }
        let pins = serde_saphyr::from_str(&text).map(Self);
        pins.map_err(|error| invalid(error.location().map_or(0, |it| it.line())))
    }

    /// The pin of a source, if it is whole. Its digest or commit becomes a file name.
    pub(crate) fn pin(&self, source: &Upstream) -> Option<&Pin> {
        self.0.get(&source.to_string()).filter(|pin| match source {
            Upstream::Source(Source::Chart { .. }) | Upstream::File(_) => is_digest(&pin.digest),
            Upstream::Source(Source::Git { .. }) => is_commit_id(&pin.commit),
        })
    }

    pub(crate) fn text(&self) -> String {
        let mut text = HEADING.to_owned();
        for (source, pin) in &self.0 {
            text += &format!("{}:\n", json!(source));
            let fields = [
                ("version", &pin.version),
                ("url", &pin.url),
                ("digest", &pin.digest),
                ("commit", &pin.commit),
            ];
            for (name, value) in fields.iter().filter(|(_, value)| !value.is_empty()) {
                text += &format!("  {name}: {}\n", json!(value));
            }
        }
        text
    }
}

/// The version, and the first characters of the content's id.
impl std::fmt::Display for Pin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let id = self.digest.strip_prefix("sha256:").unwrap_or(&self.commit);
        write!(f, "{} ({id:.8})", self.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_file_whose_aliases_repeat_megabytes_is_refused() {
        let with_copies = |count: usize| {
            let mut text = format!("first: &pin {{url: {}}}\n", "x".repeat(500_000));
            text.extend((0..count).map(|number| format!("copy-{number}: *pin\n")));
            Lock::parse("shop.lock", text.as_bytes())
        };
        assert_eq!(with_copies(1).unwrap().0.len(), 2);
        assert_eq!(with_copies(50).err().unwrap().location.file, "shop.lock");
    }
}
