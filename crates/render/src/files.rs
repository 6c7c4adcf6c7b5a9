//! The files of a folder as somebody sees them who goes through its links.

use regraft_model::source::links::{Lead, Lost, Node, follow, is_within};
use regraft_model::source::{Built, FileMode, Unread};
use regraft_model::{SourceFile, SourceTree};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

/// Everything below a folder, by the path under which it is found there.
#[derive(Default)]
pub(crate) struct Files<'a> {
    /// Files, each where it is itself.
    pub(crate) found: BTreeMap<String, Found<'a>>,
    /// What is there and cannot be read.
    pub(crate) missed: BTreeMap<String, Missed>,
}

/// A file.
#[derive(Clone, Copy)]
pub(crate) struct Found<'a> {
    /// Where it is: elsewhere than it is found, when a link leads to it.
    pub(crate) at: &'a str,
    pub(crate) file: &'a SourceFile,
    /// Its size, when only its beginning was read.
    pub(crate) cut: Option<usize>,
    /// Its objects, if SOPS encrypted it.
    pub(crate) decrypted: Option<&'a Built>,
}

/// Why something gives nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Missed {
    Link(Lost),
    Submodule,
    NameNotText,
    NotAFolder,
}

/// Goes through a folder of a tree, or the folder that a link of this name leads to. Every folder is gone through once,
/// wherever links lead.
pub(crate) fn files<'a>(tree: &'a SourceTree, root: &str) -> Files<'a> {
    let mut files = Files::default();
    let mut waiting = vec![(root.to_owned(), root.to_owned())];
    if let Node::Link(_) = tree.node(root) {
        waiting.clear();
        match lead(tree, root, root) {
            Lead::Folder(to) => waiting.push((root.to_owned(), to)),
            Lead::File(_) => drop(files.missed.insert(root.to_owned(), Missed::NotAFolder)),
            Lead::Nowhere(lost) => {
                files.missed.insert(root.to_owned(), Missed::Link(lost));
            }
        }
    }
    let mut seen = BTreeSet::new();
    while let Some((name, folder)) = waiting.pop() {
        // What is left alone under its own name may be shown under another one.
        let shows =
            |known: &String| is_within(&folder, known) && !is_hidden(&folder[known.len()..]);
        if seen.iter().any(shows) {
            continue;
        }
        let named = |at: &str| format!("{name}{}", at.get(folder.len()..).unwrap_or_default());
        for (at, unread) in below(&tree.unread, &folder) {
            let missed = match unread {
                // As in files that were put together: no commit could hold both.
                Unread::Submodule if below(&tree.files, at).next().is_some() => Missed::NotAFolder,
                Unread::Submodule => Missed::Submodule,
                Unread::NameNotText => Missed::NameNotText,
                Unread::NotAFolder => Missed::NotAFolder,
                // It is among the files.
                Unread::TooLarge { .. } => continue,
            };
            files.missed.insert(named(at), missed);
        }
        let own = below(&tree.files, &folder);
        for (at, file) in own.chain(below(&tree.beyond.files, &folder)) {
            if file.mode != FileMode::Link {
                files.found.insert(named(at), found(tree, at, file));
                continue;
            }
            match lead(tree, root, at) {
                Lead::File(to) => {
                    let file = tree.files.get_key_value(&to);
                    let file = file.or_else(|| tree.beyond.files.get_key_value(&to));
                    if let Some((to, file)) = file {
                        files.found.insert(named(at), found(tree, to, file));
                    }
                }
                Lead::Folder(to) => waiting.push((named(at), to)),
                Lead::Nowhere(lost) => drop(files.missed.insert(named(at), Missed::Link(lost))),
            }
        }
        seen.insert(folder);
    }
    files
}

/// Whether a name of a path begins with a dot: such files are left alone.
pub(crate) fn is_hidden(path: &str) -> bool {
    path.split('/').any(|name| name.starts_with('.'))
}

fn found<'a>(tree: &'a SourceTree, at: &'a str, file: &'a SourceFile) -> Found<'a> {
    let cut = match tree.unread.get(at) {
        Some(Unread::TooLarge { blob, bytes }) if *blob == file.blob => Some(*bytes),
        _ => None,
    };
    let decrypted = tree.decrypted.get(&file.blob).map(|it| &**it);
    Found {
        at,
        file,
        cut,
        decrypted,
    }
}

/// Where a link leads, among what was read. A folder of which only some files are known is none: its others would seem
/// to be gone.
fn lead(tree: &SourceTree, root: &str, link: &str) -> Lead {
    let lead = match follow(link, |at| Ok::<_, Infallible>(tree.node(at))) {
        Ok(lead) => lead,
        Err(never) => match never {},
    };
    match lead {
        Lead::Folder(to)
            if !is_within(&to, root)
                && !tree
                    .beyond
                    .folders
                    .iter()
                    .any(|known| is_within(&to, known)) =>
        {
            Lead::Nowhere(Lost::Nothing(to))
        }
        lead => lead,
    }
}

/// What is below a folder, the folder itself included.
fn below<'a, T>(
    entries: &'a BTreeMap<String, T>,
    folder: &str,
) -> impl Iterator<Item = (&'a str, &'a T)> {
    let from = entries.range(folder.to_owned()..);
    let near = from.take_while(move |(at, _)| at.starts_with(folder));
    near.filter(move |(at, _)| is_within(at, folder))
        .map(|(at, entry)| (at.as_str(), entry))
}
