//! Reads commits and trees from the clone, without a checkout.

use crate::connection::said;
use crate::default_config::DefaultConfig;
use crate::error::Error;
use crate::folders::{Folders, Outlines};
use crate::handles::Handle;
use crate::links::Links;
use git2::{DiffFile, DiffFormat, DiffLineType, DiffOptions, ErrorClass, ErrorCode, Oid};
use regraft_model::git::{Relation, Snapshot};
use regraft_model::source::Unread;
use regraft_model::source::links::Node;
use regraft_model::{Edit, RepositoryName, Revision, SourceTree, TreeId};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, RwLockReadGuard};

/// Folder of a repository's configuration.
pub(crate) const CONFIG_FOLDER: &str = ".regraft";

/// Folders of one revision; a snapshot holds about 150 bytes for each.
pub(crate) const MAX_DIRECTORIES: usize = 100_000;

/// Folders within folders; beyond this somebody is attacking.
pub(crate) const MAX_DEPTH: usize = 64;

/// Bytes of a diff for people.
pub(crate) const MAX_DIFF_BYTES: usize = 256 * 1024;

/// Stands for the lines of a file that are not for everybody.
const HIDDEN: &str = "(hidden: the file holds a Secret, or cannot be read; see it in Git)\n";

/// The clone, opened for one operation.
pub(crate) struct View<'a> {
    pub(crate) repository: &'a RepositoryName,
    pub(crate) folder: &'a Path,
    pub(crate) git: Handle,
    pub(crate) folders: Arc<Folders>,
    /// Keeps the folder in its place.
    pub(crate) _held: Option<RwLockReadGuard<'a, ()>>,
}

impl View<'_> {
    /// A commit by its full id.
    pub(crate) fn commit(&self, revision: &Revision) -> Result<git2::Commit<'_>, Error> {
        let missing = || Error::RevisionMissing {
            repository: self.repository.clone(),
            revision: revision.clone(),
        };
        // A shorter text would be taken for an id padded with zeros.
        let id = Oid::from_str(&revision.0)
            .ok()
            .filter(|_| revision.0.len() == 40)
            .ok_or_else(missing)?;
        self.git
            .find_commit(id)
            .map_err(|error| match error.code() {
                ErrorCode::NotFound => missing(),
                _ => self.damaged(&error),
            })
    }

    pub(crate) fn relation(&self, from: &Revision, to: &Revision) -> Result<Relation, Error> {
        let to = self.commit(to)?.id();
        let from = match self.commit(from) {
            Ok(commit) => commit.id(),
            Err(Error::RevisionMissing { .. }) => return Ok(Relation::Rewritten),
            Err(error) => return Err(error),
        };
        if from == to {
            return Ok(Relation::Same);
        }
        match self.git.graph_descendant_of(to, from) {
            Ok(true) => Ok(Relation::Descends),
            Ok(false) => Ok(Relation::Rewritten),
            Err(error) => Err(self.damaged(&error)),
        }
    }

    pub(crate) fn snapshot(
        &self,
        at: &Revision,
        default: &DefaultConfig,
    ) -> Result<Snapshot, Error> {
        let commit = self.commit(at)?;
        let root = commit.tree_id();
        let (mut trees, mut links) = (Vec::new(), BTreeSet::new());
        let (known, mut outlines) = (self.folders.outlines(), Outlines::new());
        let mut waiting = vec![(String::new(), root, 0)];
        while let Some((path, id, depth)) = waiting.pop() {
            bound(depth, MAX_DEPTH, || format!("the depth of folder {path}"))?;
            bound(trees.len() + 1, MAX_DIRECTORIES, || {
                format!("the number of folders at {}", at.short())
            })?;
            let outline = known.get(&id).cloned();
            let outline = outline.map_or_else(|| self.outline(id), Ok)?;
            for (name, folder) in &outline {
                match folder {
                    Some(id) => waiting.push((join(&path, name), *id, depth + 1)),
                    None => drop(links.insert(join(&path, name))),
                }
            }
            outlines.insert(id, outline);
            trees.push((path, TreeId(id.to_string())));
        }
        self.folders.keep(outlines);
        let mut trees = BTreeMap::from_iter(trees);
        self.follow_links(root, links, &mut trees)?;
        Ok(Snapshot {
            revision: at.clone(),
            config: self.configuration(&commit, default)?,
            has_default_config: self.configured_root(&commit, default)? != root,
            trees,
            ..Snapshot::default()
        })
    }

    /// Folders with links that lead out of them get the id that tells of a change there, too; links to folders get one
    /// as if they were the folders.
    fn follow_links(
        &self,
        root: Oid,
        links: BTreeSet<String>,
        trees: &mut BTreeMap<String, TreeId>,
    ) -> Result<(), Error> {
        let mut concerned = links.clone();
        for link in &links {
            let mut folder = link.as_str();
            while let Some((above, _)) = folder.rsplit_once('/') {
                concerned.insert(above.to_owned());
                folder = above;
            }
        }
        let mut links = Links::new(self, root).knowing(links);
        for path in concerned {
            if let Some((inputs, _)) = links.inputs(&path)? {
                let id = inputs.id().map_err(|error| self.damaged(&error))?;
                trees.insert(path, id);
            }
        }
        Ok(())
    }

    /// The files of the configuration. What stands in the place of its folder and is none is there as well: a
    /// configuration that cannot be read is not an empty one.
    pub(crate) fn configuration(
        &self,
        commit: &git2::Commit<'_>,
        default: &DefaultConfig,
    ) -> Result<SourceTree, Error> {
        let root = self.configured_root(commit, default)?;
        if let Some(tree) = self.source_below(root, commit, CONFIG_FOLDER)? {
            return Ok(tree);
        }
        let mut tree = SourceTree {
            revision: Revision(commit.id().to_string()),
            ..SourceTree::default()
        };
        let found = self.tree(commit.tree_id())?;
        if found.get_name(CONFIG_FOLDER).is_some() {
            let unread = Unread::NotAFolder;
            tree.unread.insert(CONFIG_FOLDER.to_owned(), unread);
        }
        Ok(tree)
    }

    /// The root tree of a commit, with the default configuration if the commit has none.
    pub(crate) fn configured_root(
        &self,
        commit: &git2::Commit<'_>,
        default: &DefaultConfig,
    ) -> Result<Oid, Error> {
        let root = default.add_to(&self.git, commit.tree_id());
        root.map_err(|error| self.damaged(&error))
    }

    pub(crate) fn read(&self, at: &Revision, path: &str) -> Result<(TreeId, SourceTree), Error> {
        let path = normal(path);
        let commit = self.commit(at)?;
        if let Some(source) = self.source(&commit, path)? {
            return Ok((source.id.clone(), source));
        }
        let (revision, path) = (at.clone(), path.to_owned());
        let what = match Links::new(self, commit.tree_id()).look(&path)?.0 {
            Node::File => "a file",
            Node::Submodule => "a submodule",
            Node::Link(_) => "a link that does not point to a folder",
            Node::Folder | Node::Nothing => return Err(Error::PathMissing { revision, path }),
        };
        Err(Error::NotAFolder {
            revision,
            path,
            what,
        })
    }

    pub(crate) fn diff_text(
        &self,
        parent: &Revision,
        edits: &[Edit],
        hides: &dyn Fn(&[u8]) -> bool,
    ) -> Result<String, Error> {
        let commit = self.commit(parent)?;
        let before = self.tree(commit.tree_id())?;
        let after = self.tree(self.edited(&commit, edits)?)?;
        let mut options = DiffOptions::new();
        options.context_lines(3).id_abbrev(8).indent_heuristic(true);
        let diff = self
            .git
            .diff_tree_to_tree(Some(&before), Some(&after), Some(&mut options))
            .map_err(|error| self.damaged(&error))?;
        let mut text = Vec::new();
        let mut is_hidden = true;
        let printed = diff.print(DiffFormat::Patch, |file, _, line| {
            match line.origin_value() {
                DiffLineType::FileHeader => {
                    text.extend_from_slice(line.content());
                    let sides = [file.old_file(), file.new_file()];
                    is_hidden = sides.iter().any(|side| self.hides(side, hides));
                    if is_hidden {
                        text.extend_from_slice(HIDDEN.as_bytes());
                    }
                }
                _ if is_hidden => {}
                _ => {
                    if matches!(line.origin(), '+' | '-' | ' ') {
                        text.push(line.origin() as u8);
                    }
                    text.extend_from_slice(line.content());
                }
            }
            text.len() <= MAX_DIFF_BYTES
        });
        match printed {
            Ok(()) => Ok(String::from_utf8_lossy(&text).into_owned()),
            Err(_) if text.len() > MAX_DIFF_BYTES => {
                text.truncate(MAX_DIFF_BYTES);
                let mut text = String::from_utf8_lossy(&text).into_owned();
                text.push_str(&format!("\n... cut after {MAX_DIFF_BYTES} bytes\n"));
                Ok(text)
            }
            Err(error) => Err(self.damaged(&error)),
        }
    }

    /// Whether one side of a change is not for everybody; also when it cannot be read. No file hides nothing.
    fn hides(&self, side: &DiffFile<'_>, hides: &dyn Fn(&[u8]) -> bool) -> bool {
        let blob = self.git.find_blob(side.id());
        !side.id().is_zero() && blob.map_or(true, |blob| hides(blob.content()))
    }

    /// A tree that must be there, since something names it.
    pub(crate) fn tree(&self, id: Oid) -> Result<git2::Tree<'_>, Error> {
        self.git.find_tree(id).map_err(|error| self.damaged(&error))
    }

    /// An object that must be there is not, or cannot be read.
    pub(crate) fn damaged(&self, error: &git2::Error) -> Error {
        let detail = said(error);
        match error.class() {
            ErrorClass::Os | ErrorClass::Filesystem | ErrorClass::NoMemory => Error::Folder {
                folder: self.folder.to_owned(),
                source: std::io::Error::other(detail),
            },
            _ => Error::Corrupt {
                folder: self.folder.to_owned(),
                detail,
            },
        }
    }
}

/// A path from the root without slashes at its ends; `.` is the root.
pub(crate) fn normal(path: &str) -> &str {
    match path.strip_prefix("./").unwrap_or(path).trim_matches('/') {
        "." => "",
        path => path,
    }
}

pub(crate) fn join(folder: &str, name: &str) -> String {
    match folder {
        "" => name.to_owned(),
        folder => format!("{folder}/{name}"),
    }
}

/// Like [`bound`], for a limit of whole mebibytes.
pub(crate) fn bound_bytes(
    bytes: usize,
    limit: usize,
    what: impl FnOnce() -> String,
) -> Result<(), Error> {
    if bytes <= limit {
        return Ok(());
    }
    Err(Error::TooLarge {
        what: what(),
        limit: format!("{} MiB", limit >> 20),
    })
}

pub(crate) fn bound(
    value: usize,
    limit: usize,
    what: impl FnOnce() -> String,
) -> Result<(), Error> {
    match value > limit {
        true => Err(Error::TooLarge {
            what: what(),
            limit: limit.to_string(),
        }),
        false => Ok(()),
    }
}
