//! Lists the files of a folder, following symbolic links.

use regraft_model::source::links::{Lead, Lost, Node, follow, is_within};
use regraft_model::source::{Built, FileMode, Unread};
use regraft_model::{SourceFile, SourceTree};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

/// The entries below a folder, by their path through it.
#[derive(Default)]
pub(crate) struct Files<'a> {
    /// The readable files.
    pub(crate) found: BTreeMap<String, Found<'a>>,
    /// The unreadable entries.
    pub(crate) missed: BTreeMap<String, Missed>,
}

/// A file.
#[derive(Clone, Copy)]
pub(crate) struct Found<'a> {
    /// Its real path, after links.
    pub(crate) at: &'a str,
    pub(crate) file: &'a SourceFile,
    /// Its size, when only its beginning was read.
    pub(crate) cut: Option<usize>,
    /// Its objects, if SOPS encrypted it.
    pub(crate) decrypted: Option<&'a Built>,
}

/// Why an entry cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Missed {
    Link(Lost),
    Submodule,
    NameNotText,
    NotAFolder,
}

/// Walks a folder of a tree, or the folder that a link of this name leads to. Visits every folder once, even with cycles.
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
        // A hidden folder may be visible through a link.
        let shows =
            |known: &String| is_within(&folder, known) && !is_hidden(&folder[known.len()..]);
        if seen.iter().any(shows) {
            continue;
        }
        let named = |at: &str| format!("{name}{}", at.get(folder.len()..).unwrap_or_default());
        for (at, unread) in below(&tree.unread, &folder) {
            let missed = match unread {
                // Only an assembled tree has both: no commit could.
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

/// Whether a segment of a path begins with a dot: such files are skipped.
pub(crate) fn is_hidden(path: &str) -> bool {
    path.split('/').any(|name| name.starts_with('.'))
}

fn found<'a>(tree: &'a SourceTree, at: &'a str, file: &'a SourceFile) -> Found<'a> {
    let cut = match tree.unread.get(at) {
        Some(Unread::TooLarge { blob, bytes }) if *blob == file.blob => Some(*bytes),
        _ => None,
    };
    let decrypted = tree.decrypted.get(&file.blob).map(|built| &**built);
    Found {
        at,
        file,
        cut,
        decrypted,
    }
}

/// Resolves a link within the files that were read. A partly read folder counts as missing: its other files would seem
/// deleted.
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

/// The entries below a folder, the folder itself included.
fn below<'a, T>(
    entries: &'a BTreeMap<String, T>,
    folder: &str,
) -> impl Iterator<Item = (&'a str, &'a T)> {
    let from = entries.range(folder.to_owned()..);
    let near = from.take_while(move |(at, _)| at.starts_with(folder));
    near.filter(move |(at, _)| is_within(at, folder))
        .map(|(at, entry)| (at.as_str(), entry))
}
