//! An application and the files of its repository.

use regraft_model::config::{Application, HandsOff, Mode, Policy};
use regraft_model::source::{FileMode, SourceFile};
use regraft_model::{Location, SourceTree};
use regraft_render::{Rendered, manifests};

pub(crate) fn application() -> Application {
    Application {
        overrides: std::collections::BTreeMap::new(),
        name: "shop".into(),
        repository: "fleet".into(),
        location: Location {
            file: ".regraft/shop.yaml".to_owned(),
            line: 1,
            column: 1,
        },
        path: "apps/shop".to_owned(),
        clusters: vec!["east".into()],
        namespace: "shop".to_owned(),
        mode: Mode::Observe,
        prune: Default::default(),
        conflicts: Default::default(),
        suspend: false,
        deletion: Default::default(),
        policy: Policy::default(),
        hands_off: HandsOff::default(),
        deployer: None,
        access: Default::default(),
        order: Default::default(),
        build: Default::default(),
        links: Vec::new(),
    }
}

pub(crate) fn file(bytes: &[u8], mode: FileMode) -> SourceFile {
    SourceFile {
        blob: Default::default(),
        mode,
        bytes: bytes.to_vec(),
    }
}

/// Files by their path from the repository's root; `-> target` is a link. A file outside the application and the
/// configuration is there because a link leads to it.
pub(crate) fn tree(files: &[(&str, &str)]) -> SourceTree {
    let mut tree = SourceTree::default();
    for (path, text) in files {
        let file = match text.strip_prefix("-> ") {
            Some(target) => file(target.as_bytes(), FileMode::Link),
            None => file(text.as_bytes(), FileMode::Regular),
        };
        let mut own = ["apps/shop", ".regraft"].iter();
        let files = match own.any(|folder| path.starts_with(folder)) {
            true => &mut tree.files,
            false => &mut tree.beyond.files,
        };
        files.insert((*path).to_owned(), file);
    }
    tree
}

/// The objects and problems of the application whose files these are.
pub(crate) fn render(files: &[(&str, &str)]) -> Rendered {
    manifests(&application(), &tree(files))
}

pub(crate) fn map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n")
}
