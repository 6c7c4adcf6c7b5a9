//! Candidate edits for a caller that has a working copy, and builds each candidate itself.

use super::built::{edit, is_exact};
use super::{mentions, overrides};
use regraft_model::plan::{Adjustment, assemble};
use regraft_model::{Application, SourceTree};
use regraft_render::{Rendered, RenderedObject};
use serde_json::json;

/// Most places tried that hold the old value, and most that may override it. Each costs a build.
const MAX_CANDIDATES: usize = 12;

/// Paths of files with the new bytes that may give a field its value, the likeliest first. No candidate edits a generated or
/// encrypted file.
#[must_use]
pub fn candidates(
    application: &Application,
    files: &SourceTree,
    change: &Adjustment,
    found: &RenderedObject,
) -> Vec<(String, Vec<u8>)> {
    // Kustomizations and values files often hold an image's tag apart from its name.
    let tag = |image: &serde_json::Value| Some(json!(image.as_str()?.rsplit_once(':')?.1));
    let of_tag = tag(&change.from)
        .zip(tag(&change.to))
        .map(|(from, to)| Adjustment {
            from,
            to,
            ..change.clone()
        });
    let guesses = [
        overrides::guesses(application, files, change, found),
        mentions::guesses(application, files, change),
        of_tag
            .map(|change| mentions::guesses(application, files, &change))
            .unwrap_or_default(),
    ];
    let guesses = guesses
        .into_iter()
        .flat_map(|group| group.into_iter().take(MAX_CANDIDATES));
    let candidates = guesses.filter_map(|guess| {
        let edit = edit(files, guess)?;
        let before = &files.file(&edit.path)?.bytes;
        let after = assemble(&edit.parts, |_| Some(before.as_slice())).ok()?;
        Some((edit.path, after))
    });
    candidates.collect()
}

/// Whether two builds differ in the wanted value and in nothing else.
#[must_use]
pub fn differs_only_in(change: &Adjustment, before: &Rendered, after: &Rendered) -> bool {
    is_exact(change, before, after)
}
