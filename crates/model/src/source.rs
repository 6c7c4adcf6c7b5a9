//! Revisions, commits, trees and files as plain data, without Git itself.

pub mod links;

use self::links::Node;
use crate::build_options::Options;
use crate::config::Application;
use crate::object::Object;
use crate::problem::{Location, Problem};
use crate::release::ChartReads;
use crate::time::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// A commit's object id in hex (40 characters for SHA-1).
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(transparent)]
pub struct Revision(pub String);

impl Revision {
    /// The first eight characters, as people quote it.
    pub fn short(&self) -> &str {
        self.0.get(..8).unwrap_or(&self.0)
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<&str> for Revision {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

/// A blob's object id in hex.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BlobId(pub String);

/// Identifies an application's inputs, and changes whenever they do. It is the tree's object id in hex. If links lead
/// out of the path, it is a digest of that id and their targets. For a built folder, it is a digest of every file
/// that the tool read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TreeId(pub String);

/// One file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceFile {
    /// Object id of the bytes.
    pub blob: BlobId,
    /// How Git stores it.
    pub mode: FileMode,
    /// The content, or a link's target. Empty for files that are not read: see [`is_manifest_name`].
    pub bytes: Vec<u8>,
}

/// How Git stores a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FileMode {
    /// 100644.
    #[default]
    Regular,
    /// 100755.
    Executable,
    /// 120000: the bytes are the link's text.
    Link,
}

/// Files below a path of one revision, keyed by their path from the repository's root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceTree {
    /// The revision these files belong to.
    pub revision: Revision,
    /// The newest commit that changed them, if one poll brought several commits.
    pub changed_by: Option<Revision>,
    /// The id of the content at the path; empty if the folder does not exist.
    pub id: TreeId,
    /// Path from the repository's root to file. Links are here as they are stored. The history of a built application
    /// lists the files that its builds read, wherever they are.
    pub files: BTreeMap<String, SourceFile>,
    /// Link targets outside the path. regraft reads them, but never edits them.
    pub beyond: Beyond,
    /// Files of the whole repository that configure bots, or use a changed image; only at the tip of a history.
    pub bot_files: BTreeMap<String, SourceFile>,
    /// Entries that exist but were not read, by path. Their objects are unknown.
    pub unread: BTreeMap<String, Unread>,
    /// The output of kustomize or Helm; absent for plain manifests.
    pub built: Option<Arc<Built>>,
    /// The parts of the release and cluster context that the chart reads.
    pub reads: ChartReads,
    /// The objects in plain manifests that SOPS encrypted, by blob. The files keep their ciphertext, so that no edit can
    /// commit a plaintext.
    pub decrypted: BTreeMap<BlobId, Arc<Built>>,
    /// The images and the chart labels in `built` and `decrypted` that depend on a decrypted value.
    pub secret_references: BTreeSet<String>,
    /// The Application at this revision; only in the history of a built application.
    pub definition: Option<Arc<Definition>>,
    /// The Application as it was built, if its chart has a seed. The edge builds it again before a write.
    pub seeded_chart: Option<Arc<Application>>,
    /// The values of each chart that another tool deploys from these files; only at the tip of a history.
    pub chart_values: Vec<crate::deployer::ChartValues>,
    /// The charts and images that its definition names. The objects may not show them.
    pub versions: Vec<crate::version::Version>,
}

/// The document in `.regraft/` that holds an application's build options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// Where the document begins.
    pub location: Location,
    /// Its file, which may configure other things too.
    pub file: SourceFile,
    /// Its build options.
    pub options: Options,
}

/// The output of a build.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Built {
    /// The objects, each with its source location.
    pub objects: Vec<(Object, Location)>,
    /// The problems in the files. After an error, objects are missing.
    pub problems: Vec<Problem>,
}

/// Files outside the requested path that links or the build tool refer to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Beyond {
    /// Path from the repository's root to file.
    pub files: BTreeMap<String, SourceFile>,
    /// Folders that are included in full.
    pub folders: BTreeSet<String>,
}

/// Why a tree entry was not read. An unread file is still listed among the files, without its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unread {
    /// It is a submodule: a commit of another repository.
    Submodule,
    /// It exceeds the file size limit. Its first bytes are among the files.
    TooLarge {
        /// Its blob.
        blob: BlobId,
        /// Its size.
        bytes: usize,
    },
    /// Its name is not UTF-8, so it has no path and is not among the files.
    NameNotText,
    /// A folder was expected at its path.
    NotAFolder,
}

impl SourceTree {
    /// A file, also one that only a link leads to, or that holds the Application.
    #[must_use]
    pub fn file(&self, path: &str) -> Option<&SourceFile> {
        let own = self.files.get(path);
        own.or_else(|| self.beyond.files.get(path)).or_else(|| {
            let definition = self.definition.as_deref()?;
            (definition.location.file == path).then_some(&definition.file)
        })
    }

    /// The kind of entry at a path, as far as the tree was read.
    #[must_use]
    pub fn node(&self, path: &str) -> Node {
        if let Some(file) = self.file(path) {
            return match file.mode {
                FileMode::Link => Node::Link(String::from_utf8(file.bytes.clone()).ok()),
                FileMode::Regular | FileMode::Executable => Node::File,
            };
        }
        if self.unread.get(path) == Some(&Unread::Submodule) {
            return Node::Submodule;
        }
        if has_entry_below(&self.files, path)
            || has_entry_below(&self.beyond.files, path)
            || has_entry_below(&self.unread, path)
        {
            Node::Folder
        } else {
            Node::Nothing
        }
    }
}

/// Whether an entry is below a folder.
fn has_entry_below<T>(entries: &BTreeMap<String, T>, folder: &str) -> bool {
    let prefix = format!("{folder}/");
    let mut from = entries.range(prefix.clone()..);
    from.next()
        .is_some_and(|(path, _)| path.starts_with(&prefix))
}

/// Whether a file is read for manifests, by its name: YAML and JSON, in upper or lower case.
#[must_use]
pub fn is_manifest_name(path: &str) -> bool {
    let extension = path
        .rsplit('/')
        .next()
        .and_then(|name| name.rsplit_once('.'));
    extension.is_some_and(|(_, extension)| {
        ["yaml", "yml", "json"]
            .iter()
            .any(|known| extension.eq_ignore_ascii_case(known))
    })
}

/// One commit of a history, with the files below the path that was asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// Its id.
    pub revision: Revision,
    /// First parent, absent for a root commit.
    pub parent: Option<Revision>,
    /// `Name <mail>` of the author.
    pub author: String,
    /// `Name <mail>` of the committer.
    pub committer: String,
    /// `Name <mail>` of the author who began the branch that it merges; only in a history.
    pub branch_author: Option<String>,
    /// When it was committed, by the committer's clock: shown to people, never used to decide.
    pub committed_at: Timestamp,
    /// The whole message.
    pub message: String,
    /// Trailers (`Key: value` lines of the last paragraph), in order. In a history, a merge also has its branch's mark as intended.
    pub trailers: Vec<(String, String)>,
    /// Files below the path asked for, as of this commit.
    pub tree: SourceTree,
}

impl Commit {
    /// First line of the message.
    pub fn subject(&self) -> &str {
        self.message.lines().next().unwrap_or_default()
    }

    /// The same with short commit ids. Redaction would take a full one for a token.
    #[must_use]
    pub fn short_subject(&self) -> String {
        let words = self.subject().split(|c: char| !c.is_ascii_alphanumeric());
        let ids = words.filter(|word| crate::sources::is_commit_id(word));
        ids.fold(self.subject().to_owned(), |text, id| {
            text.replace(id, Revision::from(id).short())
        })
    }

    /// The value of the first trailer with this key. Keys are case-insensitive, as in Git.
    pub fn trailer(&self, key: &str) -> Option<&str> {
        self.trailers
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(key))
            .map(|(_, value)| value.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifests_are_known_by_their_ending_in_any_case() {
        for name in ["a.yaml", "b/a.YAML", "a.b.Yml", "a.JSON", ".yaml"] {
            assert!(is_manifest_name(name), "{name}");
        }
        for name in ["yaml", "a.yaml/b", "a.yaml.bak", "a.png", ""] {
            assert!(!is_manifest_name(name), "{name}");
        }
    }

    #[test]
    fn a_folder_is_there_while_anything_is_in_it() {
        let mut tree = SourceTree::default();
        tree.unread.insert("a/b/c".to_owned(), Unread::Submodule);
        assert_eq!(tree.node("a"), Node::Folder);
        assert_eq!(tree.node("a/b"), Node::Folder);
        assert_eq!(tree.node("a/b/c"), Node::Submodule);
        assert_eq!(tree.node("a/b-c"), Node::Nothing);
    }
}
