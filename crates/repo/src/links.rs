//! What links lead to outside of the folder that they are in: a change there is a change of what the folder gives.

use crate::error::Error;
use crate::source::{Entry, Kind};
use crate::view::View;
use git2::{ObjectType, Oid};
use regraft_model::TreeId;
use regraft_model::source::links::{Lead, Node, follow, is_within};
use regraft_model::source::{FileMode, is_manifest_name};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Git's mode bits of a symbolic link.
pub(crate) const MODE_LINK: i32 = 0o120_000;

/// What is read at a path: the same inputs give the same files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Inputs {
    /// The tree at the path, or the link that leads to one.
    own: Oid,
    /// What links go through or lead to outside of the path; none where nothing is.
    beyond: BTreeMap<String, Option<Oid>>,
}

impl Inputs {
    pub(crate) fn id(&self) -> Result<TreeId, git2::Error> {
        if self.beyond.is_empty() {
            return Ok(TreeId(self.own.to_string()));
        }
        let mut text = format!("{}\n", self.own);
        for (path, object) in &self.beyond {
            let object = object.unwrap_or(Oid::ZERO_SHA1);
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{object} {path}");
        }
        let id = Oid::hash_object(ObjectType::Blob, text.as_bytes())?;
        Ok(TreeId(id.to_string()))
    }
}

impl View<'_> {
    /// What is read at a path of a commit. `known` is that of another one: most commits change none of it.
    pub(crate) fn inputs(
        &self,
        commit: &git2::Commit<'_>,
        path: &str,
        known: Option<&Inputs>,
    ) -> Result<Option<Inputs>, Error> {
        let mut links = Links::new(self, commit.tree_id());
        match known {
            Some(known) if links.are_still(path, known)? => Ok(Some(known.clone())),
            _ => Ok(links.inputs(path)?.map(|(inputs, _)| inputs)),
        }
    }
}

/// What links lead to from a folder.
#[derive(Default)]
pub(crate) struct Reach {
    /// Links, files and folders outside of it; none where nothing is.
    pub(crate) beyond: BTreeMap<String, Option<Oid>>,
    /// Those that are folders: everything in them is read.
    pub(crate) folders: BTreeSet<String>,
    /// Files that a link calls manifests, whatever their own name is.
    pub(crate) named: BTreeSet<String>,
}

/// Follows the links of one revision, each of them once.
pub(crate) struct Links<'v, 'r> {
    view: &'v View<'r>,
    root: Oid,
    /// All links of the revision, where somebody has looked for them already.
    all: Option<BTreeSet<String>>,
    trails: BTreeMap<String, Trail>,
}

/// Where one link leads, and what has to stay as it is for that.
#[derive(Clone)]
struct Trail {
    lead: Lead,
    over: Vec<(String, Option<Oid>)>,
}

impl<'v, 'r> Links<'v, 'r> {
    pub(crate) fn new(view: &'v View<'r>, root: Oid) -> Self {
        Self {
            view,
            root,
            all: None,
            trails: BTreeMap::new(),
        }
    }

    pub(crate) fn knowing(self, all: BTreeSet<String>) -> Self {
        Self {
            all: Some(all),
            ..self
        }
    }

    /// What is read at a path: a folder's tree, or a link that leads to a folder. None where there is neither.
    pub(crate) fn inputs(&mut self, path: &str) -> Result<Option<(Inputs, Reach)>, Error> {
        let (node, own) = self.look(path)?;
        let Some(own) = own else {
            return Ok(None);
        };
        let links = match node {
            Node::Folder => self.below(path, own)?,
            Node::Link(_) => vec![path.to_owned()],
            Node::File | Node::Submodule | Node::Nothing => return Ok(None),
        };
        let reach = self.reach(path, links)?;
        if node != Node::Folder && reach.folders.is_empty() {
            return Ok(None);
        }
        let beyond = reach.beyond.clone();
        Ok(Some((Inputs { own, beyond }, reach)))
    }

    /// Whether a path has these inputs here, too.
    fn are_still(&self, path: &str, known: &Inputs) -> Result<bool, Error> {
        let mut objects = vec![(path, Some(known.own))];
        let beyond = known.beyond.iter();
        objects.extend(beyond.map(|(path, object)| (path.as_str(), *object)));
        for (path, object) in objects {
            if self.look(path)?.1 != object {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Everything that links lead to outside of a folder, also from what they lead to.
    fn reach(&mut self, folder: &str, links: Vec<String>) -> Result<Reach, Error> {
        let mut reach = Reach::default();
        let mut waiting = links;
        let mut seen = BTreeSet::new();
        while let Some(link) = waiting.pop() {
            if !seen.insert(link.clone()) {
                continue;
            }
            let Trail { lead, over } = self.trail(&link)?;
            let outside = over.into_iter().filter(|(at, _)| !is_within(at, folder));
            reach.beyond.extend(outside);
            match lead {
                Lead::File(to) if is_manifest_name(&link) => {
                    reach.named.insert(to);
                }
                Lead::Folder(to) => {
                    let is_read = |folder: &str| is_within(&to, folder);
                    if is_read(folder) || reach.folders.iter().any(|it| is_read(it)) {
                        continue;
                    }
                    if let (_, Some(tree)) = self.look(&to)? {
                        waiting.extend(self.below(&to, tree)?);
                        reach.beyond.insert(to.clone(), Some(tree));
                        reach.folders.insert(to);
                    }
                }
                Lead::File(_) | Lead::Nowhere(_) => {}
            }
        }
        Ok(reach)
    }

    fn trail(&mut self, link: &str) -> Result<Trail, Error> {
        if let Some(known) = self.trails.get(link) {
            return Ok(known.clone());
        }
        let mut over = Vec::new();
        let lead = follow(link, |at| {
            let (node, object) = self.look(at)?;
            if node != Node::Folder {
                over.push((at.to_owned(), object));
            }
            Ok(node)
        })?;
        let trail = Trail { lead, over };
        self.trails.insert(link.to_owned(), trail.clone());
        Ok(trail)
    }

    /// The links below a folder.
    fn below(&self, folder: &str, tree: Oid) -> Result<Vec<String>, Error> {
        if let Some(all) = &self.all {
            let from = match folder {
                "" => String::new(),
                folder => format!("{folder}/"),
            };
            let links = all.range(from.clone()..);
            let links = links.take_while(|link| link.starts_with(&from));
            return Ok(links.cloned().collect());
        }
        let entries = self.view.entries(folder, tree)?.into_iter();
        let is_link = |entry: &Entry| matches!(entry.kind, Kind::File(FileMode::Link));
        Ok(entries.filter(is_link).map(|entry| entry.path).collect())
    }

    /// What stands at a path of the revision.
    pub(crate) fn look(&self, path: &str) -> Result<(Node, Option<Oid>), Error> {
        let Some(entry) = self.view.listed(self.root, path)? else {
            return Ok((Node::Nothing, None));
        };
        let node = match entry.kind {
            Some(ObjectType::Tree) => Node::Folder,
            Some(ObjectType::Blob) if entry.mode == MODE_LINK => {
                let text = self.view.blob(entry.id)?.content().to_vec();
                Node::Link(String::from_utf8(text).ok())
            }
            Some(ObjectType::Blob) => Node::File,
            _ => Node::Submodule,
        };
        Ok((node, Some(entry.id)))
    }
}
