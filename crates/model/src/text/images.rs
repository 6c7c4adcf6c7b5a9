//! Tells the commit ids and digests of images from keys, which have the same shape. People need them to know what runs.

use super::is_delimiter;
use crate::sources::is_commit_id;

/// Parts of the name of a field or a variable whose commit id is a version.
const VERSION_NAMES: [&str; 5] = ["tag", "version", "revision", "commit", "sha"];
/// Bytes before a run that are searched for its image. A registry allows names of 255.
const MAX_CONTEXT_BYTES: usize = 300;

/// Whether a field holds an image, or a commit id as a version.
pub(super) fn is_version_field(name: &str, value: &str) -> bool {
    if name == "image" {
        let reference = value.split_once("@sha256:").map_or(value, |(name, _)| name);
        return reference.chars().all(is_reference_char) && !value.contains("://");
    }
    is_commit_id(value) && {
        let name = name.to_ascii_lowercase();
        let mut words = name.split(['-', '_', '.', '/']);
        words.any(|word| VERSION_NAMES.iter().any(|part| word.ends_with(part)))
    }
}

/// Whether a word is an image with a path, pinned by a commit id or a digest. The name of its container may precede it.
pub(super) fn is_pinned(word: &str) -> bool {
    let image = word.split_once('=').map_or(word, |(_, image)| image);
    let Some((name, pin)) = image.trim_end_matches(':').rsplit_once(':') else {
        return false;
    };
    let (name, is_pin) = match name.strip_suffix("@sha256") {
        Some(name) => (name, is_hex(pin)),
        None => (name, has_commit_id(pin)),
    };
    is_pin && name.contains('/') && !name.starts_with('/') && name.chars().all(is_reference_char)
}

/// Whether a run between two texts is a digest, or the tag of an image with a commit id in it.
pub(super) fn is_tag_or_digest(before: &str, run: &str, after: &str) -> bool {
    let Some(before) = before.strip_suffix(':') else {
        return false;
    };
    if before.ends_with("sha256") || before.ends_with("sha512") {
        return is_hex(run);
    }
    let mut start = before.len().saturating_sub(MAX_CONTEXT_BYTES);
    while !before.is_char_boundary(start) {
        start += 1;
    }
    let mut words = before[start..].rsplit(is_delimiter);
    let name = words.next().unwrap_or_default();
    // Some Git hosts issue tokens of 40 hexadecimal digits: `key:TOKEN`, `-u bot:TOKEN`, `bot:TOKEN@host`.
    let is_login = matches!(words.find(|word| !word.is_empty()), Some("-u" | "--user"))
        || name.starts_with("--user=")
        || (after.starts_with('@') && !after.starts_with("@sha256:"));
    let is_key = !name.contains('/') && (name.ends_with("key") || name.ends_with("auth"));
    let is_name = name.ends_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit());
    is_name && !is_login && !is_key && has_commit_id(run)
}

fn has_commit_id(tag: &str) -> bool {
    !tag.contains(['/', '=', '+']) && tag.split(['-', '.', '_']).any(is_commit_id)
}

/// A full stop may end the sentence.
fn is_hex(run: &str) -> bool {
    let digits = run.trim_end_matches('.');
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn is_reference_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '/' | ':' | '.' | '-' | '_')
}
