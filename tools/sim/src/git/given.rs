//! What a folder gives to somebody who goes through its links: the ground truth, found without the product's own way.

use super::source::entries;
use super::store::{Store, Tree};
use crate::content::Content;
use regraft_model::object::{Object, ObjectKey};
use regraft_model::source::BlobId;
use std::collections::BTreeSet;

/// Links that are gone through for one folder of a path.
const MAX_HOPS: usize = 8;

/// The files of a folder, and what stands there and gives nobody knows what.
#[derive(Clone, Debug, Default)]
pub(crate) struct Given {
    pub(crate) files: Vec<Found>,
    /// Submodules and links that lead nowhere, by the path under which they are found.
    pub(crate) unread: Vec<String>,
}

/// A file.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    /// The path under which it is found.
    pub(crate) named: String,
    /// Where it is.
    pub(crate) at: String,
    pub(crate) blob: BlobId,
}

impl Store {
    /// What a folder gives, each file once.
    pub(crate) fn given(&self, files: &Tree, folder: &str) -> Given {
        let mut given = Given::default();
        self.visit(files, folder, folder, &mut BTreeSet::new(), &mut given);
        given
    }

    /// Where a folder gives an object.
    pub(crate) fn place_of(&self, given: &Given, key: &ObjectKey) -> Option<String> {
        let gives = |found: &&Found| {
            let object = self.content(&found.blob).and_then(Content::object);
            object.is_some_and(|object| Object(object).key() == *key)
        };
        given.files.iter().find(gives).map(|it| it.named.clone())
    }

    /// What the link at a path leads to, where something is there.
    pub(crate) fn target_of(&self, files: &Tree, path: &str) -> Option<String> {
        let Some(Content::Link { to }) = self.content(files.get(path)?) else {
            return None;
        };
        beside(path, to).filter(|to| entries(files, to).next().is_some())
    }

    fn visit(
        &self,
        files: &Tree,
        named: &str,
        at: &str,
        seen: &mut BTreeSet<String>,
        given: &mut Given,
    ) {
        if !seen.insert(at.to_owned()) {
            return;
        }
        let mut is_there = false;
        for (path, blob) in entries(files, at) {
            is_there = true;
            let name = format!("{named}{}", &path[at.len()..]);
            match self.content(blob) {
                Some(Content::Link { to }) => match beside(path, to) {
                    Some(to) => self.visit(files, &name, &to, seen, given),
                    None => given.unread.push(name),
                },
                Some(Content::Submodule { .. }) | None => given.unread.push(name),
                Some(_) if path == at || seen.insert(path.clone()) => given.files.push(Found {
                    named: name,
                    at: path.clone(),
                    blob: blob.clone(),
                }),
                Some(_) => {}
            }
        }
        if !is_there && named != at {
            given.unread.push(named.to_owned());
        }
    }

    /// Where a file is written that somebody puts at a path: through the links of its folders. None where one of them is
    /// no folder.
    pub(crate) fn written_at(&self, files: &Tree, path: &str) -> Option<String> {
        let (folders, name) = path.rsplit_once('/')?;
        let mut here = String::new();
        for folder in folders.split('/') {
            here = match here.as_str() {
                "" => folder.to_owned(),
                above => format!("{above}/{folder}"),
            };
            for _ in 0..MAX_HOPS {
                if !files.contains_key(&here) {
                    break;
                }
                here = self.target_of(files, &here)?;
            }
        }
        Some(format!("{here}/{name}"))
    }
}

/// Whether no path is a file and a folder at once.
pub(crate) fn is_sound(files: &Tree) -> bool {
    let is_folder = |path: &&String| entries(files, path).nth(1).is_some();
    !files.keys().any(|path| is_folder(&path))
}

/// Where a link leads, by its text alone; none when that is out of the repository.
fn beside(link: &str, text: &str) -> Option<String> {
    if text.starts_with('/') {
        return None;
    }
    let mut names: Vec<&str> = link.split('/').collect();
    names.pop();
    for name in text.split('/') {
        match name {
            ".." => drop(names.pop()?),
            name => names.push(name),
        }
    }
    Some(names.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_gone_through_and_what_leads_nowhere_is_named() {
        let mut store = Store::default();
        let link = |to: &str| Content::Link { to: to.to_owned() };
        let file = |mark| Content::Unreadable { mark };
        let contents = [
            ("apps/a/one.yaml", file(1)),
            ("apps/a/two.yaml", link("../../common/two.yaml")),
            ("apps/a/more", link("../../common/more")),
            ("apps/a/gone.yaml", link("../gone.yaml")),
            ("apps/a/out", link("/srv")),
            ("apps/a/module", Content::Submodule { commit: 1 }),
            ("apps/b", link("a")),
            ("common/two.yaml", file(2)),
            ("common/more/three.yaml", file(3)),
        ];
        let files: Tree = contents
            .into_iter()
            .map(|(path, content)| (path.to_owned(), store.blob(content)))
            .collect();
        assert!(is_sound(&files));
        let given = store.given(&files, "apps/a");
        let named: Vec<_> = given.files.iter().map(|it| it.named.as_str()).collect();
        assert_eq!(
            named,
            [
                "apps/a/more/three.yaml",
                "apps/a/one.yaml",
                "apps/a/two.yaml"
            ]
        );
        assert_eq!(given.files[0].at, "common/more/three.yaml");
        assert_eq!(
            given.unread,
            ["apps/a/gone.yaml", "apps/a/module", "apps/a/out"]
        );
        assert_eq!(store.given(&files, "apps/b").files.len(), 3);
        let written = |path| store.written_at(&files, path);
        assert_eq!(
            written("apps/b/new.yaml").as_deref(),
            Some("apps/a/new.yaml")
        );
        assert_eq!(written("apps/a/module/new.yaml"), None);
    }
}
