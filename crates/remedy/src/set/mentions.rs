//! Places where the files of a build hold a value. It searches text, so it also finds values in templates, inline patches,
//! env files and the defaults of variables.

use super::built::{Guess, unquoted};
use super::splice::Splice;
use crate::options;
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::plan::Adjustment;
use regraft_model::source::links::is_within;
use regraft_model::{Application, SourceTree};
use std::ops::Range;

/// Parts of the names that people give to the values that regraft changes, in lower case.
const HINTS: [&str; 10] = [
    "replica", "count", "pods", "mem", "limit", "restart", "cpu", "size", "storage", "window",
];

/// Each mention of the old value, replaced by the new one. Likely names come first, then the application's own files, then
/// mentions that closely follow the object's name.
pub(super) fn guesses<'a>(
    application: &Application,
    tip: &'a SourceTree,
    change: &Adjustment,
) -> Vec<Guess<'a>> {
    if change.from.is_null() || change.to.is_null() {
        return Vec::new();
    }
    let mut searched: Vec<(&str, &[u8], Range<usize>, bool)> = Vec::new();
    if let Some(definition) = &tip.definition {
        let (path, bytes) = (
            definition.location.file.as_str(),
            definition.file.bytes.as_slice(),
        );
        searched.extend(
            options::ranges(definition)
                .into_iter()
                .map(|range| (path, bytes, range, true)),
        );
    }
    for (path, file) in &tip.files {
        if !is_within(path, CONFIG_FOLDER) && !path.ends_with(".md") {
            searched.push((
                path,
                &file.bytes,
                0..file.bytes.len(),
                is_within(path, &application.path),
            ));
        }
    }
    let (old, name) = (unquoted(&change.from), short_name(change));
    let mut ranked = Vec::new();
    for (path, bytes, range, is_own) in searched {
        let text = str::from_utf8(&bytes[range.clone()]).unwrap_or_default();
        let (mut offset, mut above) = (range.start, "");
        let mut named_at = path.contains(name).then_some(0);
        for (number, line) in text.split_inclusive('\n').enumerate() {
            if line.contains(name) {
                named_at = Some(number);
            }
            for (at, _) in line
                .match_indices(&old)
                .filter(|(at, _)| is_value(line, *at..at + old.len()))
            {
                let distance = named_at.map_or(usize::MAX, |named| number - named);
                // A JSON patch names the field one line above its value.
                let rank = (!is_hinted(line) && !is_hinted(above), !is_own, distance);
                let at = offset + at..offset + at + old.len();
                ranked.push((
                    rank,
                    (
                        path,
                        Splice {
                            at,
                            text: unquoted(&change.to),
                        },
                    ),
                ));
            }
            (offset, above) = (offset + line.len(), line);
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, guess)| guess).collect()
}

/// The object's name without the prefixes of releases and overlays.
pub(super) fn short_name(change: &Adjustment) -> &str {
    change.object.name.rsplit('-').next().unwrap_or_default()
}

/// Whether a text has a name for a value that regraft changes.
pub(super) fn is_hinted(text: &str) -> bool {
    let text = text.to_lowercase();
    HINTS.iter().any(|hint| text.contains(hint))
}

/// Whether these bytes of a line are a whole word outside a comment.
fn is_value(line: &str, at: Range<usize>) -> bool {
    let is_word_char = |c: char| c.is_alphanumeric() || "._-/%".contains(c);
    let (before, after) = (&line[..at.start], &line[at.end..]);
    // `${replicas:-2}` has a default.
    (!before.ends_with(is_word_char) || before.ends_with(":-"))
        && !after.starts_with(is_word_char)
        && !before.starts_with('#')
        && !before.contains(" #")
}
