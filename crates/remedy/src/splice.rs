//! Restores single documents of a file, and keeps the others.
//!
//! ```text
//! tip:  web 2 --- api 2      base: web 1 --- api 1      web fails: web 1 --- api 2
//! ```
//!
//! Guarantees: every byte comes from a file in Git, and documents that no failing workload uses stay as they are at the tip. If
//! documents cannot be matched, as in a `List` or after one was added or removed, the result is none, and the whole file is
//! restored.

use data_encoding::HEXLOWER;
use regraft_model::plan::{self, Part};
use regraft_model::{BlobId, Edit, ObjectKey, SourceFile};
use regraft_render::Rendered;
use sha1::{Digest, Sha1};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A file at the tip and at the base, each with its rendered objects.
pub(crate) struct Sides<'a> {
    pub(crate) path: &'a str,
    pub(crate) tip: (&'a SourceFile, &'a Rendered),
    pub(crate) base: (&'a SourceFile, &'a Rendered),
}

/// One document of a file.
#[derive(Debug)]
struct Document {
    /// Its bytes, without the markers around it.
    bytes: Range<usize>,
    objects: Vec<ObjectKey>,
}

impl Sides<'_> {
    /// The objects of the file that differ between the two states.
    pub(crate) fn changed(&self) -> BTreeSet<ObjectKey> {
        let objects = |rendered: &Rendered| -> BTreeMap<ObjectKey, regraft_model::Object> {
            let own = rendered.objects.iter();
            own.filter(|manifest| manifest.location.file == self.path)
                .map(|manifest| (manifest.object.key(), manifest.object.clone()))
                .collect()
        };
        let (tip, base) = (objects(self.tip.1), objects(self.base.1));
        let all: BTreeSet<&ObjectKey> = tip.keys().chain(base.keys()).collect();
        let differs = |key: &&ObjectKey| tip.get(*key) != base.get(*key);
        all.into_iter().filter(differs).cloned().collect()
    }

    /// The parts of the tip's file with these objects restored from the base; none if that is impossible.
    pub(crate) fn with_restored(&self, back: &BTreeSet<ObjectKey>) -> Option<Vec<Part>> {
        let tip = documents(self.path, self.tip)?;
        let base = documents(self.path, self.base)?;
        let mut parts = Vec::new();
        let mut restored = 0;
        let mut from = 0;
        for (index, document) in tip.iter().enumerate() {
            if !document.objects.iter().any(|key| back.contains(key)) {
                continue;
            }
            let [key] = document.objects.as_slice() else {
                return None;
            };
            let before = base.iter().find(|other| other.objects == [key.clone()])?;
            let is_last = index + 1 == tip.len();
            let ends_its_line = self.base.0.bytes[..before.bytes.end].ends_with(b"\n");
            if !is_last && !ends_its_line {
                return None;
            }
            push(&mut parts, self.tip.0, from..document.bytes.start);
            push(&mut parts, self.base.0, before.bytes.clone());
            from = document.bytes.end;
            restored += 1;
        }
        push(&mut parts, self.tip.0, from..self.tip.0.bytes.len());
        (restored == back.len()).then_some(parts)
    }
}

/// Assembles parts of these files and new text; none if a file is missing.
pub(crate) fn assemble(parts: &[Part], files: &[&SourceFile]) -> Option<Vec<u8>> {
    let held = |blob: &BlobId| {
        let file = files.iter().find(|file| file.blob == *blob);
        file.map(|file| file.bytes.as_slice())
    };
    plan::assemble(parts, held).ok()
}

/// The edit that rebuilds the first of these files from parts; none if they cannot be assembled.
pub(crate) fn edit_of(path: &str, files: &[&SourceFile], parts: Vec<Part>) -> Option<Edit> {
    let file = files.first()?;
    Some(Edit {
        path: path.to_owned(),
        before: Some(file.blob.clone()),
        after: Some(blob_id(&assemble(&parts, files)?)),
        mode: file.mode,
        parts,
    })
}

/// The id that Git gives to a file with these bytes.
pub fn blob_id(bytes: &[u8]) -> BlobId {
    let mut hasher = Sha1::new();
    hasher.update(format!("blob {}\0", bytes.len()));
    hasher.update(bytes);
    BlobId(HEXLOWER.encode(&hasher.finalize()))
}

/// Appends a byte range of a file to the parts.
pub(crate) fn push(parts: &mut Vec<Part>, file: &SourceFile, range: Range<usize>) {
    if !range.is_empty() {
        parts.push(Part::Held {
            blob: file.blob.clone(),
            start: range.start,
            end: range.end,
        });
    }
}

/// The documents of a YAML file with their objects. A line that begins with `---` always begins a document, in texts too.
fn documents(path: &str, (file, rendered): (&SourceFile, &Rendered)) -> Option<Vec<Document>> {
    if std::str::from_utf8(&file.bytes).is_err() || path.to_lowercase().ends_with(".json") {
        return None;
    }
    let mut documents = vec![(
        0,
        Document {
            bytes: 0..0,
            objects: vec![],
        },
    )];
    let mut offset = 0;
    for (line, text) in file
        .bytes
        .split_inclusive(|byte| *byte == b'\n')
        .enumerate()
    {
        if is_marker(text) {
            let start = offset + text.len();
            let next = Document {
                bytes: start..start,
                objects: vec![],
            };
            documents.push((line + 1, next));
        }
        offset += text.len();
        if let Some((_, document)) = documents.last_mut()
            && !is_marker(text)
        {
            document.bytes.end = offset;
        }
    }
    for manifest in rendered
        .objects
        .iter()
        .filter(|manifest| manifest.location.file == path)
    {
        let line = usize::try_from(manifest.location.line)
            .ok()?
            .checked_sub(1)?;
        let (_, document) = documents.iter_mut().rfind(|(first, _)| *first <= line)?;
        document.objects.push(manifest.object.key());
    }
    Some(
        documents
            .into_iter()
            .map(|(_, document)| document)
            .collect(),
    )
}

/// `---` alone on its line; one that carries content keeps the file whole.
fn is_marker(line: &[u8]) -> bool {
    line.trim_ascii_end() == b"---"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_has_the_id_that_git_gives_it() {
        let id = blob_id(b"hello\n");
        assert_eq!(id.0, "ce013625030ba8dba906f756967f9e9ca394464a");
    }
}
