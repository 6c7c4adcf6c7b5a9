//! The parts from which a plan assembles a file that Git does not have yet.

use crate::source::BlobId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Most bytes of new text in one edit: a value with the lines that it needs. Plans are replicated, and hold no files.
pub const MAX_NEW_BYTES: usize = 4096;
/// Most bytes of new text in one file, when a commit joins the edits of many applications.
const MAX_JOINED_BYTES: usize = 16 * MAX_NEW_BYTES;

/// Some bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Part {
    /// Bytes of a blob that Git holds.
    Held {
        /// The blob.
        blob: BlobId,
        /// First byte.
        start: usize,
        /// The byte after the last.
        end: usize,
    },
    /// Bytes that Git does not hold, at most [`MAX_NEW_BYTES`] for each edit.
    New {
        /// The bytes.
        text: String,
    },
}

impl Part {
    /// Its size in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        match self {
            Part::Held { start, end, .. } => end.saturating_sub(*start),
            Part::New { text } => text.len(),
        }
    }

    /// The bytes of new text among some parts.
    #[must_use]
    pub fn new_bytes(parts: &[Part]) -> usize {
        let new = parts.iter().filter(|part| matches!(part, Part::New { .. }));
        new.map(Part::size).fold(0, usize::saturating_add)
    }
}

/// Why a file cannot be assembled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unmade {
    /// A blob is not there.
    Missing(BlobId),
    /// A range lies outside its blob.
    Short(BlobId),
    /// The file has too much new text.
    TooMuchText(usize),
}

impl fmt::Display for Unmade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unmade::Missing(blob) => write!(f, "blob {} is missing", blob.0),
            Unmade::Short(blob) => write!(f, "blob {} is shorter than the plan says", blob.0),
            Unmade::TooMuchText(bytes) => {
                write!(
                    f,
                    "the plan adds {bytes} bytes of new text; the limit is {MAX_JOINED_BYTES}"
                )
            }
        }
    }
}

impl std::error::Error for Unmade {}

/// Concatenates the parts. `held` returns the bytes of a blob.
///
/// # Errors
/// A blob is not there or too short, or there is too much new text.
pub fn assemble<'b>(
    parts: &[Part],
    held: impl Fn(&BlobId) -> Option<&'b [u8]>,
) -> Result<Vec<u8>, Unmade> {
    let new = Part::new_bytes(parts);
    if new > MAX_JOINED_BYTES {
        return Err(Unmade::TooMuchText(new));
    }
    let mut bytes = Vec::new();
    for part in parts {
        match part {
            Part::Held { blob, start, end } => {
                let whole = held(blob).ok_or_else(|| Unmade::Missing(blob.clone()))?;
                let range = whole.get(*start..*end);
                bytes.extend_from_slice(range.ok_or_else(|| Unmade::Short(blob.clone()))?);
            }
            Part::New { text } => bytes.extend_from_slice(text.as_bytes()),
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn held(start: usize, end: usize) -> Part {
        Part::Held {
            blob: BlobId("b1".to_owned()),
            start,
            end,
        }
    }

    fn new(text: &str) -> Part {
        Part::New {
            text: text.to_owned(),
        }
    }

    #[test]
    fn a_part_is_stored_as_a_range_of_a_blob_or_as_text() {
        for (part, stored) in [
            (held(0, 9), json!({"blob": "b1", "start": 0, "end": 9})),
            (new("3"), json!({"text": "3"})),
        ] {
            assert_eq!(serde_json::to_value(&part).unwrap(), stored);
            assert_eq!(serde_json::from_value::<Part>(stored).unwrap(), part);
        }
    }

    #[test]
    fn parts_make_a_file_of_what_git_holds_and_of_new_text() {
        let git = |blob: &BlobId| (blob.0 == "b1").then_some(&b"replicas: 2 # two\n"[..]);
        let made = assemble(&[held(0, 10), new("3"), held(11, 18)], git);
        assert_eq!(made.unwrap(), b"replicas: 3 # two\n");
        let short = Unmade::Short(BlobId("b1".to_owned()));
        assert_eq!(assemble(&[held(0, 19)], git), Err(short.clone()));
        assert_eq!(assemble(&[held(2, 1)], git), Err(short));
        let missing = Unmade::Missing(BlobId("b1".to_owned()));
        assert_eq!(assemble(&[held(0, 1)], |_| None), Err(missing));
    }

    #[test]
    fn a_file_gets_only_a_limited_amount_of_new_text() {
        let half = "x".repeat(MAX_JOINED_BYTES / 2);
        let made = |parts: &[Part]| assemble(parts, |_| None).map(|bytes| bytes.len());
        assert_eq!(made(&[new(&half), new(&half)]), Ok(MAX_JOINED_BYTES));
        let more = made(&[new(&half), new(&half), new("y")]);
        assert_eq!(more, Err(Unmade::TooMuchText(MAX_JOINED_BYTES + 1)));
    }
}
