//! The files that configure bots. They can be anywhere in the repository.

use super::authors::bot_behind;
use super::versions::{Version, versions_in};
use crate::history::objects_of;
use crate::message::REVERTS_TRAILER;
use regraft_model::git::History;
use regraft_model::source::is_manifest_name;
use regraft_model::{Application, Commit, Location};
use regraft_render::{manifests, values};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// Renovate reads the first of these that exists.
pub(super) const RENOVATE_FILES: [&str; 19] = [
    "renovate.json",
    "renovate.jsonc",
    "renovate.json5",
    ".github/renovate.json",
    ".github/renovate.jsonc",
    ".github/renovate.json5",
    ".gitlab/renovate.json",
    ".gitlab/renovate.jsonc",
    ".gitlab/renovate.json5",
    ".gitea/renovate.json",
    ".gitea/renovate.jsonc",
    ".gitea/renovate.json5",
    ".forgejo/renovate.json",
    ".forgejo/renovate.jsonc",
    ".forgejo/renovate.json5",
    ".renovaterc",
    ".renovaterc.json",
    ".renovaterc.jsonc",
    ".renovaterc.json5",
];

/// Selects the [`regraft_model::SourceTree::bot_files`] for the tip of a history.
#[derive(Clone, Debug)]
pub struct BotSearch(
    /// The changed versions; none if stand-ins hide them.
    Option<BTreeSet<Version>>,
);

impl BotSearch {
    /// None if no decision on this history needs such files.
    #[must_use]
    pub fn of(application: &Application, history: &History) -> Option<Self> {
        let matters = |commit: &Commit| {
            bot_behind(commit, &application.policy).is_some()
                || commit.trailer(REVERTS_TRAILER).is_some()
        };
        history.commits.iter().any(matters).then(|| {
            let [tip, base] = [&history.tip, &history.base].map(|tree| {
                versions_in(objects_of(&manifests(application, tree)).map(|object| &object.0))
            });
            Self(history.tip.why_not_built().is_none().then(|| &tip ^ &base))
        })
    }

    /// Whether a file is worth reading.
    #[must_use]
    pub fn reads(path: &str) -> bool {
        is_manifest_name(path) || RENOVATE_FILES.contains(&path)
    }

    /// Whether a file may configure a bot for a changed image, or use that image.
    #[must_use]
    pub fn keeps(&self, path: &str, bytes: &[u8]) -> bool {
        let text = str::from_utf8(bytes).unwrap_or_default();
        let configures = text.contains("ImageRepository") || text.contains("argocd-image-updater");
        let concerns = |image: &Version| {
            let is_named = text.contains(image.name.rsplit('/').next().unwrap_or_default());
            (is_named && (configures || image.mentions(text) > 0))
                || image_policies(image, text).next().is_some()
        };
        let may_concern =
            || configures || text.contains("$imagepolicy") || path.contains(".argocd-source");
        RENOVATE_FILES.contains(&path)
            || self
                .0
                .as_ref()
                .map_or_else(may_concern, |changed| changed.iter().any(concerns))
    }
}

/// The namespace and name of each ImagePolicy whose marker stands behind a version.
pub(super) fn image_policies<'t>(
    version: &Version,
    text: &'t str,
) -> impl Iterator<Item = (&'t str, &'t str)> {
    text.lines().filter_map(move |line| {
        let (value, marker) = line.split_once("\"$imagepolicy\"")?;
        let mut names = marker.split('"').nth(1)?.split(':');
        names
            .next()
            .zip(names.next())
            .filter(|_| version.mentions(value) > 0)
    })
}

/// The documents of a file.
pub(super) fn documents(path: &str, bytes: &[u8]) -> Vec<(Location, Value)> {
    let name = if RENOVATE_FILES.contains(&path) {
        RENOVATE_FILES[0]
    } else {
        path
    };
    values(name, &parsable(path, bytes))
}

/// The bytes of a file with spaces for the comments of JSON5. The YAML parser reads the rest, and each value keeps its offset.
pub(super) fn parsable<'b>(path: &str, bytes: &'b [u8]) -> Cow<'b, [u8]> {
    if !RENOVATE_FILES.contains(&path) {
        return Cow::Borrowed(bytes);
    }
    let (mut text, mut at, mut quote) = (bytes.to_vec(), 0, None);
    while let Some(rest @ [first, ..]) = bytes.get(at..) {
        let mut length = 1;
        match (quote, rest) {
            (Some(_), [b'\\', ..]) => length = 2,
            (Some(open), _) if open == first => quote = None,
            (None, [b'"' | b'\'', ..]) => quote = Some(first),
            (None, [b'/', kind @ (b'/' | b'*'), comment @ ..]) => {
                let end: &[u8] = if *kind == b'/' { b"\n" } else { b"*/" };
                let found = comment.windows(end.len()).position(|window| window == end);
                length = found.map_or(rest.len(), |found| 2 + found + end.len());
                for byte in text[at..at + length]
                    .iter_mut()
                    .filter(|byte| !byte.is_ascii_whitespace())
                {
                    *byte = b' ';
                }
            }
            _ => {}
        }
        at += length;
    }
    Cow::Owned(text)
}
