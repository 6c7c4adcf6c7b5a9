//! Commits, trees and blobs, content-addressed.

use super::given::is_sound;
use super::source::mode;
use crate::content::Content;
use data_encoding::HEXLOWER;
use regraft_model::git::{History, HistoryError, Relation};
use regraft_model::operation::OPERATIONS_FOLDER;
use regraft_model::plan::{Edit, assemble};
use regraft_model::source::{BlobId, Commit, Revision, TreeId};
use regraft_model::time::Timestamp;
use regraft_remedy::blob_id;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Most commits one history may have.
pub(super) const MAX_HISTORY_COMMITS: usize = 500;

pub(crate) type Tree = BTreeMap<String, BlobId>;

#[derive(Clone, Debug)]
pub(crate) struct StoredCommit {
    pub(crate) revision: Revision,
    pub(crate) parent: Option<Revision>,
    pub(crate) files: Rc<Tree>,
    /// Directories and their trees.
    pub(crate) trees: Rc<BTreeMap<String, TreeId>>,
    pub(crate) author: Author,
    pub(crate) message: String,
    pub(crate) at: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Author {
    Person,
    Regraft,
}

/// A blob and what it means.
#[derive(Clone, Debug)]
pub(crate) struct Blob {
    pub(crate) content: Content,
    pub(crate) bytes: Vec<u8>,
}

/// Every object that was ever made; nothing is collected.
#[derive(Clone, Debug, Default)]
pub(crate) struct Store {
    pub(crate) commits: BTreeMap<Revision, StoredCommit>,
    pub(crate) blobs: BTreeMap<BlobId, Blob>,
    made: u64,
}

impl StoredCommit {
    pub(crate) fn trailers(&self) -> Vec<(String, String)> {
        let last = self.message.trim_end().rsplit("\n\n").next().unwrap_or("");
        last.lines()
            .filter_map(|line| line.split_once(": "))
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    }

    pub(crate) fn trailer(&self, key: &str) -> Option<String> {
        self.trailers()
            .into_iter()
            .find(|(name, _)| name == key)
            .map(|(_, value)| value)
    }
}

impl Store {
    pub(crate) fn blob(&mut self, content: Content) -> BlobId {
        let bytes = content.text().into_bytes();
        let id = blob_id(&bytes);
        self.blobs.insert(id.clone(), Blob { content, bytes });
        id
    }

    pub(crate) fn content(&self, id: &BlobId) -> Option<&Content> {
        self.blobs.get(id).map(|blob| &blob.content)
    }

    /// Makes a commit; it is on no branch yet.
    pub(crate) fn commit(
        &mut self,
        parent: Option<Revision>,
        files: Tree,
        author: Author,
        message: String,
        at: i64,
    ) -> Revision {
        self.made += 1;
        let trees = Rc::new(self.trees_of(&files));
        let root = trees.get("").map_or("", |tree| tree.0.as_str());
        let parent_text = parent.as_ref().map_or("", |parent| parent.0.as_str());
        let number = self.made.to_string();
        let revision = Revision(hash(&[
            parent_text.as_bytes(),
            root.as_bytes(),
            message.as_bytes(),
            number.as_bytes(),
        ]));
        self.commits.insert(
            revision.clone(),
            StoredCommit {
                revision: revision.clone(),
                parent,
                files: Rc::new(files),
                trees,
                author,
                message,
                at,
            },
        );
        revision
    }

    pub(crate) fn get(&self, revision: &Revision) -> Option<&StoredCommit> {
        self.commits.get(revision)
    }

    /// The commit and its ancestors, newest first.
    pub(crate) fn line(&self, from: &Revision) -> impl Iterator<Item = &StoredCommit> {
        std::iter::successors(self.commits.get(from), |commit| {
            commit
                .parent
                .as_ref()
                .and_then(|parent| self.commits.get(parent))
        })
    }

    pub(crate) fn descends(&self, revision: &Revision, ancestor: &Revision) -> bool {
        self.line(revision)
            .any(|commit| commit.revision == *ancestor)
    }

    pub(crate) fn relation(&self, tip: &Revision, known: &Revision) -> Relation {
        if tip == known {
            Relation::Same
        } else if self.descends(tip, known) {
            Relation::Descends
        } else {
            Relation::Rewritten
        }
    }

    /// Keeps the files that edits put together from parts, as a push brings them; or says what does not fit.
    pub(crate) fn receive(&mut self, edits: &[Edit]) -> Result<(), String> {
        for edit in edits.iter().filter(|edit| !edit.parts.is_empty()) {
            let held = |blob: &BlobId| self.blobs.get(blob).map(|it| it.bytes.as_slice());
            let bytes = assemble(&edit.parts, held).map_err(|problem| problem.to_string())?;
            // A partial revert may lead to a version that a commit has held.
            let made = blob_id(&bytes);
            if edit.after.as_ref() == Some(&made) && self.blobs.contains_key(&made) {
                continue;
            }
            let before = edit.before.as_ref().and_then(|blob| self.content(blob));
            let content = match edit.path.starts_with(OPERATIONS_FOLDER) {
                true => String::from_utf8(bytes).ok().map(Content::Operation),
                false => before.and_then(|before| before.adjusted(&bytes)),
            };
            let content =
                content.ok_or_else(|| format!("{} is no version of its object", edit.path))?;
            let made = self.blob(content);
            if edit.after.as_ref() != Some(&made) {
                return Err(format!("the parts of {} make {}", edit.path, made.0));
            }
        }
        Ok(())
    }

    /// The files that an edit list makes of a parent, or what does not fit.
    pub(crate) fn edited(&self, parent: &Revision, edits: &[Edit]) -> Result<Tree, String> {
        let commit = self.get(parent).ok_or("no such parent")?;
        let mut files = (*commit.files).clone();
        for edit in edits {
            if files.get(&edit.path) != edit.before.as_ref() {
                return Err(format!("{} is not what the edit expects", edit.path));
            }
            match &edit.after {
                Some(blob) => {
                    let content = self.content(blob);
                    let content = content.ok_or_else(|| format!("no blob {}", blob.0))?;
                    if mode(content) != edit.mode {
                        return Err(format!("{} would be a {:?}", edit.path, edit.mode));
                    }
                    files.insert(edit.path.clone(), blob.clone());
                }
                None => {
                    files.remove(&edit.path);
                }
            }
        }
        match is_sound(&files) {
            true => Ok(files),
            false => Err("a path would be a file and a folder at once".to_owned()),
        }
    }

    pub(crate) fn history(
        &self,
        from: &Revision,
        to: &Revision,
        path: &str,
    ) -> Result<History, HistoryError> {
        let unreadable = |revision: &Revision| {
            HistoryError::Unreadable(format!("no commit {}", revision.short()))
        };
        let base = self.get(from).ok_or_else(|| unreadable(from))?;
        let tip = self.get(to).ok_or_else(|| unreadable(to))?;
        if !self.descends(to, from) {
            return Err(HistoryError::Rewritten);
        }
        let mut commits = Vec::new();
        for commit in self.line(to).take_while(|commit| commit.revision != *from) {
            let before = commit
                .parent
                .as_ref()
                .and_then(|parent| self.get(parent))
                .and_then(|parent| parent.trees.get(path));
            if before != commit.trees.get(path) {
                commits.push(self.told(commit, path));
            }
        }
        if commits.len() > MAX_HISTORY_COMMITS {
            return Err(HistoryError::TooLong {
                limit: MAX_HISTORY_COMMITS,
            });
        }
        commits.reverse();
        Ok(History {
            from: from.clone(),
            to: to.clone(),
            base: self.source(base, path),
            commits,
            tip: self.source(tip, path),
        })
    }

    pub(super) fn told(&self, commit: &StoredCommit, path: &str) -> Commit {
        let author = match commit.author {
            Author::Person => "Ada <ada@example.org>",
            Author::Regraft => "regraft <regraft@example.org>",
        };
        Commit {
            revision: commit.revision.clone(),
            parent: commit.parent.clone(),
            author: author.to_owned(),
            committer: author.to_owned(),
            branch_author: None,
            committed_at: Timestamp(commit.at),
            message: commit.message.clone(),
            trailers: commit.trailers(),
            tree: self.source(commit, path),
        }
    }
}

/// Forty hex characters, like a SHA-1.
pub(super) fn hash(parts: &[&[u8]]) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part.len().to_le_bytes());
        hasher.update(part);
    }
    HEXLOWER.encode(&hasher.finalize()[..20])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::content::{Flavour, Image, Workload};
    use regraft_model::plan::Part;
    use regraft_model::source::FileMode;

    #[test]
    fn a_push_brings_a_workload_with_another_number_of_replicas_and_nothing_else() {
        let workload = |replicas| {
            Content::Deployment(Workload {
                namespace: "a".to_owned(),
                name: "a".to_owned(),
                image: Image {
                    version: 1,
                    flavour: Flavour::Good,
                },
                replicas,
                note: 0,
                restarted: None,
                strategy: Default::default(),
                calls: None,
            })
        };
        let mut store = Store::default();
        let before = store.blob(workload(2));
        let text = workload(2).text();
        let edit = |at: usize, text: &str, after: &[u8]| {
            let held = |start, end| Part::Held {
                blob: before.clone(),
                start,
                end,
            };
            let new = Part::New {
                text: text.to_owned(),
            };
            let size = workload(2).text().len();
            Edit {
                path: "apps/a/a.yaml".to_owned(),
                before: Some(before.clone()),
                after: Some(blob_id(after)),
                mode: FileMode::Regular,
                parts: vec![held(0, at), new, held(at + 1, size)],
            }
        };
        let at = text.find("replicas: ").unwrap() + "replicas: ".len();
        let scaled = edit(at, "3", workload(3).text().as_bytes());
        store.receive(std::slice::from_ref(&scaled)).unwrap();
        let found = scaled.after.as_ref().and_then(|blob| store.content(blob));
        assert_eq!(found, Some(&workload(3)));
        for wrong in [
            edit(at, "3", b"something else"),
            edit(0, "b", workload(3).text().as_bytes()),
        ] {
            assert!(store.receive(&[wrong]).is_err());
        }
    }
}
