//! How people bring the files back that they had arranged otherwise: some of it while things go wrong, and in the end so
//! much that every application has all its files.

use super::arrange::home_of;
use crate::content::Content;
use crate::git::{Tree, entries};
use crate::world::World;
use regraft_model::object::Object;
use regraft_model::source::BlobId;
use std::collections::BTreeSet;

/// Times that people look again for what leads nowhere: putting one thing back may take another one's end away.
const MAX_LOOKS: usize = 4;

type Edits = Vec<(String, Option<BlobId>)>;

impl World {
    /// What moved to another application comes back where it is wanted there.
    pub(super) fn bring_home(&mut self, is_wanted: impl Fn(&str) -> bool) {
        let files = self.remote.tip_files();
        let mut edits = Edits::new();
        for application in self.application_names() {
            let given = self
                .remote
                .store
                .given(&files, &format!("apps/{application}"));
            for found in given.files {
                let name = found.named.rsplit('/').next().unwrap_or_default();
                let Some((home, old)) = home_of(name) else {
                    continue;
                };
                let is_entry = files.contains_key(&found.named);
                let from = if is_entry { &found.named } else { &found.at };
                let to = format!("apps/{home}/{old}");
                let Some(to) = self.remote.store.written_at(&files, &to) else {
                    continue;
                };
                if !files.contains_key(&to) && is_wanted(home) {
                    let application = format!(".regraft/{home}.yaml");
                    if !files.contains_key(&application) {
                        let content = self.application_file(home);
                        edits.push((application, Some(self.remote.store.blob(content))));
                    }
                    edits.push((from.clone(), None));
                    edits.push((to, files.get(from).cloned()));
                }
            }
        }
        self.change("Bring home what moved", edits);
    }

    /// Makes files again of some links and submodules, as many as `share` in percent.
    pub(super) fn straighten(&mut self, share: u32) {
        let files = self.remote.tip_files();
        for (path, blob) in &files {
            let is_other = self.remote.store.content(blob).is_some_and(is_no_file);
            if is_other && self.rng.chance(share) {
                let files = self.remote.tip_files();
                let edits = match self.remote.store.target_of(&files, path) {
                    Some(target) => moved(&files, &target, path),
                    None => self.as_it_was(path),
                };
                self.change(&format!("Straighten {path}"), edits);
            }
        }
    }

    /// Before the quiet: what leads nowhere is put back or goes, every application has a workload, and no object is
    /// there twice.
    pub(super) fn put_in_order(&mut self) {
        let is_arranged = |blob: &BlobId| self.remote.store.content(blob).is_some_and(is_no_file);
        let files = self.remote.tip_files();
        let has_moved = files.keys().any(|path| path.contains("/from-"));
        if has_moved || files.values().any(is_arranged) {
            self.unravel();
        }
        self.drop_doubles();
    }

    fn unravel(&mut self) {
        self.straighten(40);
        for look in 1..=MAX_LOOKS {
            self.make_readable();
            self.mend_ends(look == MAX_LOOKS);
        }
        let lacks_all: Vec<_> = self.application_names();
        let lacks_all = lacks_all.into_iter().filter(|name| {
            let contents = self.tip_contents(name);
            let mut contents = contents.iter();
            !contents
                .any(|(_, it)| matches!(it, Content::Deployment(own) if own.namespace == *name))
        });
        let lacks_all: Vec<_> = lacks_all.collect();
        let all = self.rng.chance(50);
        self.bring_home(|home| all || lacks_all.iter().any(|name| name == home));
    }

    /// Puts back what links that lead nowhere took the place of; submodules of settings may stay.
    fn mend_ends(&mut self, is_last: bool) {
        let files = self.remote.tip_files();
        for (path, blob) in &files {
            let may_stay = match self.remote.store.content(blob) {
                Some(Content::Link { .. }) => false,
                Some(Content::Submodule { .. }) => path.ends_with("/settings"),
                _ => continue,
            };
            if may_stay || self.remote.store.target_of(&files, path).is_some() {
                continue;
            }
            let edits = match is_last {
                true => vec![(path.clone(), None)],
                false => self.as_it_was(path),
            };
            self.change(&format!("Correct {path}"), edits);
        }
    }

    /// The newest files that were at a path, instead of what is there now.
    fn as_it_was(&self, path: &str) -> Edits {
        let store = &self.remote.store;
        let is_file = |blob: &BlobId| {
            let content = store.content(blob);
            content.is_some_and(|it| !is_no_file(it) && !matches!(it, Content::Unreadable { .. }))
        };
        let tip = self.remote.tip();
        let mut line = tip.into_iter().flat_map(|tip| store.line(tip));
        let before = line.find_map(|commit| {
            let found = entries(&commit.files, path).filter(|(_, blob)| is_file(blob));
            let found: Edits = found
                .map(|(at, blob)| (at.clone(), Some(blob.clone())))
                .collect();
            (!found.is_empty()).then_some(found)
        });
        let mut edits = vec![(path.to_owned(), None)];
        edits.extend(before.into_iter().flatten());
        edits
    }

    /// An object that several files give stays where it belongs.
    fn drop_doubles(&mut self) {
        let files = self.remote.tip_files();
        let mut found = Vec::new();
        for application in self.application_names() {
            let given = self
                .remote
                .store
                .given(&files, &format!("apps/{application}"));
            for it in given.files {
                let content = self.remote.store.content(&it.blob);
                if let Some(object) = content.and_then(Content::object).map(Object) {
                    let is_home = object.namespace() == application;
                    found.push((!is_home, object.key(), it));
                }
            }
        }
        found.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
        let mut kept = BTreeSet::new();
        let mut edits = Edits::new();
        for (_, key, it) in found {
            if !kept.insert(key) {
                let is_entry = files.contains_key(&it.named);
                edits.push((if is_entry { it.named } else { it.at }, None));
            }
        }
        self.change("Keep one of each", edits);
    }
}

fn is_no_file(content: &Content) -> bool {
    matches!(content, Content::Link { .. } | Content::Submodule { .. })
}

/// What is at `from` goes to `to`, in the place of the link there.
fn moved(files: &Tree, from: &str, to: &str) -> Edits {
    let mut edits = vec![(to.to_owned(), None)];
    for (path, blob) in entries(files, from) {
        let there = format!("{to}{}", &path[from.len()..]);
        edits.extend([(path.clone(), None), (there, Some(blob.clone()))]);
    }
    edits
}
