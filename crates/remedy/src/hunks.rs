//! Differences between versions of a file, and their three-way merge.
//!
//! ```text
//! before the suspect   {web: 1,   api: 1}
//! after the suspect    {web: bad, api: 1}      merged: {web: 1, api: 2}
//! tip                  {web: bad, api: 2}
//! ```
//!
//! Git's merge fails on adjacent lines, and on two changes in one line. This one compares words, so only changes of the same
//! words conflict. It reads no syntax, because templates are no YAML: a trial build judges the result.
//!
//! Guarantees: a [`Text`] knows the blob of each of its bytes, so a plan holds ranges and no content.

use regraft_model::SourceFile;
use regraft_model::plan::Part;
use similar::{Algorithm, DiffTag, capture_diff_slices};
use std::collections::BTreeSet;
use std::ops::Range;

/// Most work for one diff, as tokens times differing tokens. Beyond it, all that differs is one hunk.
const MAX_DIFF_STEPS: usize = 20_000_000;
/// The characters of flow style that end a word.
const PUNCTUATION: &[u8] = b",{}[]";

/// The bytes of a file, and the parts that they come from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Text {
    pub(crate) bytes: Vec<u8>,
    pub(crate) parts: Vec<Part>,
}

/// One difference: bytes of the old version, and the bytes of the new version in their place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hunk {
    pub(crate) old: Range<usize>,
    pub(crate) new: Range<usize>,
}

impl Text {
    /// A whole blob.
    pub(crate) fn of(file: &SourceFile) -> Self {
        let mut parts = Vec::new();
        crate::splice::push(&mut parts, file, 0..file.bytes.len());
        Self {
            bytes: file.bytes.clone(),
            parts,
        }
    }

    /// This text with some of the [`hunks`] that lead to `new`, in their order.
    pub(crate) fn with<'h>(&self, new: &Self, hunks: impl IntoIterator<Item = &'h Hunk>) -> Self {
        let (mut result, mut copied) = (Self::default(), 0);
        for hunk in hunks {
            result.append(self, copied..hunk.old.start);
            result.append(new, hunk.new.clone());
            copied = hunk.old.end;
        }
        result.append(self, copied..self.bytes.len());
        result
    }

    /// This text, a later version of `old`, with the changes from `old` to `new`. Where both changed the same words, this
    /// text wins.
    pub(crate) fn merge(&self, old: &Self, new: &Self) -> Self {
        let later = word_hunks(&old.bytes, &self.bytes);
        let mut applied = Vec::new();
        for hunk in hunks(&old.bytes, &new.bytes) {
            let is_same = |other: &Hunk| {
                other.old == hunk.old
                    && self.bytes[other.new.clone()] == new.bytes[hunk.new.clone()]
            };
            if later
                .iter()
                .any(|other| other.overlaps(&hunk) || is_same(other))
            {
                continue;
            }
            let previous = later.iter().rfind(|other| other.old.end <= hunk.old.start);
            let start = previous.map_or(hunk.old.start, |other| {
                other.new.end + (hunk.old.start - other.old.end)
            });
            let moved = Hunk {
                old: start..start + hunk.old.len(),
                new: hunk.new,
            };
            if later
                .iter()
                .any(|other| other.old == (hunk.old.end..hunk.old.end))
            {
                applied.extend(moved.without_parents(&self.bytes));
            } else {
                applied.push(moved);
            }
        }
        self.with(new, &applied)
    }

    fn append(&mut self, source: &Self, range: Range<usize>) {
        self.bytes.extend_from_slice(&source.bytes[range.clone()]);
        let mut offset = 0;
        for part in &source.parts {
            let from = range.start.saturating_sub(offset);
            let to = range.end.saturating_sub(offset).min(part.size());
            match part {
                _ if from >= to => {}
                Part::Held { blob, start, .. } => self.parts.push(Part::Held {
                    blob: blob.clone(),
                    start: start + from,
                    end: start + to,
                }),
                Part::New { text } => self.parts.push(Part::New {
                    text: String::from_utf8_lossy(&text.as_bytes()[from..to]).into_owned(),
                }),
            }
            offset += part.size();
        }
    }
}

impl Hunk {
    fn overlaps(&self, other: &Self) -> bool {
        self.old.start < other.old.end && other.old.start < self.old.end
    }

    /// Splits a hunk that removes lines, so that it leaves the parents of the next line. A suspect may have added `images:`
    /// with one entry, and a later commit a second one.
    fn without_parents(self, text: &[u8]) -> Vec<Self> {
        let is_line_start = |at: usize| at == 0 || text[at - 1] == b'\n';
        let next = lines(&text[self.old.end..]).into_iter().find_map(depth);
        let next = next.filter(|_| is_line_start(self.old.start) && is_line_start(self.old.end));
        let Some(mut child_depth) = next else {
            return vec![self];
        };
        let mut removed = Vec::new();
        let (mut line_end, mut removed_end) = (self.old.end, self.old.end);
        for line in lines(&text[self.old.clone()]).into_iter().rev() {
            let line_start = line_end - line.len();
            if let Some(depth) = depth(line).filter(|depth| *depth < child_depth) {
                removed.push(Self {
                    old: line_end..removed_end,
                    new: 0..0,
                });
                (child_depth, removed_end) = (depth, line_start);
            }
            line_end = line_start;
        }
        // A first line that stays takes the place of its old form, such as `images: []`.
        if removed.is_empty() || removed_end > self.old.start {
            removed.push(Self {
                old: self.old.start..removed_end,
                new: self.new,
            });
        }
        removed.reverse();
        removed
    }
}

/// The smallest changes that make sense alone: an entry of a line, or a block that gains or loses lines.
pub(crate) fn hunks(old: &[u8], new: &[u8]) -> Vec<Hunk> {
    let mut found: Vec<Hunk> = Vec::new();
    for block in line_hunks(old, new) {
        let line_counts =
            [&old[block.old.clone()], &new[block.new.clone()]].map(|text| lines(text).len());
        if line_counts != [1, 1] {
            found.push(block);
            continue;
        }
        let first = found.len();
        for word in diff(old, new, &block, words) {
            let same_entry = found[first..].last_mut();
            match same_entry.filter(|last| !old[last.old.end..word.old.start].contains(&b',')) {
                Some(last) => (last.old.end, last.new.end) = (word.old.end, word.new.end),
                None => found.push(word),
            }
        }
    }
    found
}

/// Finer than [`hunks`]: a line that keeps its key is a hunk of its own, even beside added or removed lines.
pub(crate) fn keyed_hunks(old: &[u8], new: &[u8]) -> Vec<Hunk> {
    let mut found = Vec::new();
    for block in hunks(old, new) {
        let sides = [&old[block.old.clone()], &new[block.new.clone()]].map(lines);
        let [old_keys, new_keys] = sides.each_ref().map(|lines| {
            Vec::from_iter(
                lines
                    .iter()
                    .map(|line| line.split(|byte| *byte == b':').next()),
            )
        });
        if old_keys.len().saturating_mul(new_keys.len()) > MAX_DIFF_STEPS {
            found.push(block);
            continue;
        }
        let (old_offsets, new_offsets) = (
            offsets(block.old.start, &sides[0]),
            offsets(block.new.start, &sides[1]),
        );
        let (mut old_at, mut new_at) = (0, 0);
        for operation in capture_diff_slices(Algorithm::Myers, &old_keys, &new_keys) {
            let (tag, old_range, new_range) = operation.as_tag_tuple();
            let sizes = match tag {
                DiffTag::Equal => vec![(1, 1); old_range.len()],
                _ => vec![(old_range.len(), new_range.len())],
            };
            for (old_lines, new_lines) in sizes {
                found.push(Hunk {
                    old: old_offsets[old_at]..old_offsets[old_at + old_lines],
                    new: new_offsets[new_at]..new_offsets[new_at + new_lines],
                });
                (old_at, new_at) = (old_at + old_lines, new_at + new_lines);
            }
        }
    }
    found
}

/// The changed words, also within blocks.
fn word_hunks(old: &[u8], new: &[u8]) -> Vec<Hunk> {
    let blocks = line_hunks(old, new).into_iter();
    blocks
        .flat_map(|block| diff(old, new, &block, words))
        .collect()
}

/// The changed lines. A block that keeps its number of lines gives one hunk for each.
fn line_hunks(old: &[u8], new: &[u8]) -> Vec<Hunk> {
    let whole = Hunk {
        old: 0..old.len(),
        new: 0..new.len(),
    };
    let mut found = Vec::new();
    for block in diff(old, new, &whole, lines) {
        let old_lines = offsets(block.old.start, &lines(&old[block.old.clone()]));
        let new_lines = offsets(block.new.start, &lines(&new[block.new.clone()]));
        if old_lines.len() != new_lines.len() {
            found.push(block);
            continue;
        }
        let pairs = old_lines.windows(2).zip(new_lines.windows(2));
        found.extend(pairs.map(|(old, new)| Hunk {
            old: old[0]..old[1],
            new: new[0]..new[1],
        }));
    }
    found
}

/// The differences within a hunk, by the tokens that `split` makes.
fn diff(old: &[u8], new: &[u8], within: &Hunk, split: fn(&[u8]) -> Vec<&[u8]>) -> Vec<Hunk> {
    let old_tokens = split(&old[within.old.clone()]);
    let new_tokens = split(&new[within.new.clone()]);
    let [old_set, new_set] = [&old_tokens, &new_tokens].map(BTreeSet::from_iter);
    let differing = old_set.symmetric_difference(&new_set).count();
    if differing.saturating_mul(old_tokens.len() + new_tokens.len()) > MAX_DIFF_STEPS {
        return vec![within.clone()];
    }
    let old_offsets = offsets(within.old.start, &old_tokens);
    let new_offsets = offsets(within.new.start, &new_tokens);
    let mut found: Vec<Hunk> = Vec::new();
    // It counts tokens itself: the library gives an insertion no reliable position in the other version.
    let (mut old_at, mut new_at) = (0, 0);
    for operation in capture_diff_slices(Algorithm::Myers, &old_tokens, &new_tokens) {
        let (tag, old_range, new_range) = operation.as_tag_tuple();
        let hunk = Hunk {
            old: old_offsets[old_at]..old_offsets[old_at + old_range.len()],
            new: new_offsets[new_at]..new_offsets[new_at + new_range.len()],
        };
        (old_at, new_at) = (old_at + old_range.len(), new_at + new_range.len());
        match found.last_mut() {
            _ if tag == DiffTag::Equal => {}
            Some(last) if last.old.end == hunk.old.start => {
                (last.old.end, last.new.end) = (hunk.old.end, hunk.new.end);
            }
            _ => found.push(hunk),
        }
    }
    found
}

/// The start of each token, and the end of the last.
fn offsets(start: usize, tokens: &[&[u8]]) -> Vec<usize> {
    let ends = tokens.iter().scan(start, |end, token| {
        *end += token.len();
        Some(*end)
    });
    [start].into_iter().chain(ends).collect()
}

fn lines(text: &[u8]) -> Vec<&[u8]> {
    text.split_inclusive(|byte| *byte == b'\n').collect()
}

/// Words, runs of spaces, and single line breaks and punctuation marks.
fn words(text: &[u8]) -> Vec<&[u8]> {
    let is_letter = |byte: &u8| !byte.is_ascii_whitespace() && !PUNCTUATION.contains(byte);
    text.chunk_by(|one, next| (is_letter(one) && is_letter(next)) || [*one, *next] == *b"  ")
        .collect()
}

/// How deep a line is nested; none for a blank line or a comment. A list may stand in the column of its key.
fn depth(line: &[u8]) -> Option<usize> {
    let text = line.trim_ascii_start();
    let indent = line.len() - text.len();
    match text {
        [] | [b'#', ..] => None,
        [b'-', b' ' | b'\r' | b'\n', ..] => Some(2 * indent + 1),
        _ => Some(2 * indent),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::splice::{assemble, blob_id};
    use proptest::prelude::*;

    /// The tip without the change from `good` to `bad`.
    fn reverted(good: &str, bad: &str, tip: &str) -> String {
        let files = [good, bad, tip].map(|text| SourceFile {
            blob: blob_id(text.as_bytes()),
            mode: Default::default(),
            bytes: text.into(),
        });
        let [good, bad, tip] = files.each_ref().map(Text::of);
        let merged = tip.merge(&bad, &good);
        assert_eq!(
            assemble(&merged.parts, &files.each_ref()).as_ref(),
            Some(&merged.bytes)
        );
        String::from_utf8(merged.bytes).unwrap()
    }

    #[test]
    fn a_changed_line_is_apart_from_the_added_lines_around_it() {
        let (old, new) = (
            "a: 1\nbefore: x\nimage: 2\nuser:\n  root: no\n",
            "a: 1\nimage: 1\n",
        );
        let found = keyed_hunks(old.as_bytes(), new.as_bytes()).into_iter();
        assert_eq!(
            Vec::from_iter(found.map(|hunk| (&old[hunk.old], &new[hunk.new]))),
            [
                ("before: x\n", ""),
                ("image: 2\n", "image: 1\n"),
                ("user:\n  root: no\n", "")
            ]
        );
    }

    #[test]
    fn a_later_change_stays_however_close_it_is() {
        for [good, bad, tip, expected] in [
            [
                "a: 1\nb: 1\n",
                "a: x\nb: 1\n",
                "a: x\nb: 2\n",
                "a: 1\nb: 2\n",
            ],
            [
                "a: 1\r\nb: 1",
                "a: 1\r\nb: x",
                "a: 1\r\nb: x\r\nc: 2",
                "a: 1\r\nb: 1\r\nc: 2",
            ],
            [
                "{a: 1, b: 1}",
                "{a: x, b: 1}",
                "{a: x, b: x}",
                "{a: 1, b: x}",
            ],
            [
                "{a: 1}",
                "{a: 1, x: 1}",
                "{a: 1, x: 1, b: 2}",
                "{a: 1, b: 2}",
            ],
            [
                r#"{"a":"1","b":"1"}"#,
                r#"{"a":"1","b":"x"}"#,
                r#"{"a":"2","b":"x"}"#,
                r#"{"a":"2","b":"1"}"#,
            ],
            ["a: 1\n", "a: x\n", "a: x # why\n", "a: 1 # why\n"],
            [
                "m:\n  a: 1\n",
                "m:\n  a: x\n",
                "m:\n    a: x\n",
                "m:\n    a: 1\n",
            ],
            ["a: 1\nb: 1\n", "b: 1\n", "b: 2\n", "a: 1\nb: 2\n"],
            [
                "a: 1\n",
                "a: 1\nx: 1\n",
                "a: 1\nx: 1\nb: 2\n",
                "a: 1\nb: 2\n",
            ],
        ] {
            assert_eq!(reverted(good, bad, tip), expected);
        }
    }

    #[test]
    fn a_key_that_the_suspect_added_stays_for_a_later_entry() {
        let bad = "images:\n- name: a\n  newTag: x\n";
        let entry = "- name: b\n  newTag: y\n";
        for good in ["", "images: []\n"] {
            let merged = reverted(good, bad, &format!("{bad}{entry}"));
            assert_eq!(merged, format!("images:\n{entry}"));
        }
    }

    #[test]
    fn the_later_of_two_changes_of_the_same_words_wins() {
        assert_eq!(
            reverted("a: 1\nb: 1\n", "a: x\nb: x\n", "a: x\nb: 3\n"),
            "a: 1\nb: 3\n"
        );
        assert_eq!(
            reverted("run a b\n", "run c d e\n", "run c f e\n"),
            "run c f e\n"
        );
        assert_eq!(reverted("a\nb\n", "b\n", "a\nb\n"), "a\nb\n");
    }

    proptest! {
        #[test]
        fn any_three_texts_merge_and_one_that_did_not_change_has_no_say(
            texts in proptest::array::uniform3("(a|b|ä|: |- |,|\\{| |\n|\n){0,24}"),
        ) {
            let [good, bad, tip] = &texts;
            reverted(good, bad, tip);
            prop_assert_eq!(&reverted(good, bad, bad), good);
            prop_assert_eq!(&reverted(bad, bad, tip), tip);
        }
    }
}
