//! Tells inventories how a folder is built, so that deletions wait for a person after a change of the method.

use regraft_model::SourceTree;
use std::collections::BTreeSet;

/// Marks a built folder. No path in a repository begins with a slash.
pub(crate) const BUILT_MARK: &str = "/built";

/// Records the method of a build among the folders of its tree. Inventories store the name, so it must not change.
pub fn note_build_method(tree: &mut SourceTree, method: &str) {
    tree.beyond.folders.insert(format!("{BUILT_MARK}/{method}"));
}

pub(crate) fn method_of(tree: &SourceTree) -> BTreeSet<String> {
    let folders = tree.beyond.folders.iter();
    folders
        .filter(|it| it.starts_with(BUILT_MARK))
        .cloned()
        .collect()
}
