//! Records a folder's build method for the inventory, so that deletions need a confirmation after the method changes.

use regraft_model::SourceTree;
use regraft_model::source::is_manifest_name;
use regraft_model::source::links::is_within;
use std::collections::BTreeSet;

/// Marks a built folder. No path in a repository begins with a slash.
pub(crate) const BUILT_MARK: &str = "/built";
/// Marks a folder whose kustomization regraft generates.
const GENERATED_MARK: &str = "/built/generated";
/// The file names of a kustomization, in order of precedence.
pub const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Records the method of a build among the folders of its tree. Inventories store the name, so it must not change.
pub fn note_build_method(tree: &mut SourceTree, method: &str) {
    tree.beyond.folders.insert(format!("{BUILT_MARK}/{method}"));
}

/// The method of the folder at `path`. Below a generated kustomization, each folder has its own: `/built/METHOD/FOLDER`.
pub(crate) fn method_of(tree: &SourceTree, path: &str) -> BTreeSet<String> {
    let folders = tree.beyond.folders.iter();
    let mut methods: BTreeSet<String> = folders
        .filter(|folder| folder.starts_with(BUILT_MARK))
        .cloned()
        .collect();
    if methods.contains(GENERATED_MARK) {
        methods.extend(nested_methods(tree, path));
    }
    methods
}

fn nested_methods(tree: &SourceTree, path: &str) -> BTreeSet<String> {
    let has_kustomization = |folder: &str| {
        let mut names = KUSTOMIZATIONS.iter();
        names.any(|name| tree.files.contains_key(&format!("{folder}/{name}")))
    };
    let files = tree.files.keys().filter(|file| is_within(file, path));
    let mut methods = BTreeSet::new();
    for file in files.filter(|file| is_manifest_name(file) || file.ends_with("/Kustomization")) {
        for (end, _) in file.match_indices('/').filter(|(end, _)| *end > path.len()) {
            let folder = &file[..end];
            let below = folder[path.len()..].trim_start_matches('/');
            if has_kustomization(folder) {
                // It names its files itself, so its build fails if one of them is missing.
                methods.insert(format!("{BUILT_MARK}/kustomization/{below}"));
                break;
            }
            methods.insert(format!("{GENERATED_MARK}/{below}"));
        }
    }
    methods
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::source::FileMode;
    use regraft_model::{BlobId, SourceFile};

    #[track_caller]
    fn check(method: &str, path: &str, files: &[&str], expected: &[&str]) {
        let mut tree = SourceTree::default();
        note_build_method(&mut tree, method);
        for name in files {
            let file = SourceFile {
                blob: BlobId(String::new()),
                mode: FileMode::Regular,
                bytes: Vec::new(),
            };
            tree.files.insert((*name).to_owned(), file);
        }
        assert_eq!(Vec::from_iter(method_of(&tree, path)), expected);
    }

    #[test]
    fn each_folder_below_a_generated_kustomization_has_its_own_method() {
        let files = [
            "a/map.yaml",
            "a/docs/README.md",
            "a/db/parts/db.yaml",
            "a/db/kustomization.yaml",
        ];
        check(
            "generated",
            "a",
            &files,
            &["/built/generated", "/built/kustomization/db"],
        );
        check(
            "generated",
            "a",
            &files[..3],
            &[
                "/built/generated",
                "/built/generated/db",
                "/built/generated/db/parts",
            ],
        );
        check(
            "generated",
            "",
            &files,
            &[
                "/built/generated",
                "/built/generated/a",
                "/built/kustomization/a/db",
            ],
        );
        check("kustomization", "a", &files, &["/built/kustomization"]);
    }
}
