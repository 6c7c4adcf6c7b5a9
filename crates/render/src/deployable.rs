//! Finds the folders of a repository that an Application could deploy.
//!
//! A chart or a kustomization counts unless another one builds on it. A folder of plain manifests counts unless a
//! kustomization uses its files. It includes its subfolders, except those that are alternatives to each other.

use crate::build_method::KUSTOMIZATIONS;
use crate::files::is_hidden;
use crate::foreign::may_be_manifest;
use crate::sources::{dependencies, kustomization};
use crate::yaml::{Content, Node, YamlBudget, documents};
use regraft_model::SourceTree;
use regraft_model::source::is_manifest_name;
use regraft_model::source::links::{is_within, resolved};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

const CHART: &str = "Chart.yaml";
/// Folders that hold other people's files, or the input of unit tests.
const SKIPPED_FOLDERS: [&str; 3] = ["node_modules", "testdata", "vendor"];
/// Tools whose configuration looks like a Kubernetes object, but which no cluster accepts.
const TOOL_GROUPS: [&str; 12] = [
    "backstage.io",
    "chainsaw.kyverno.io",
    "cli.kyverno.io",
    "deploy.cloud.google.com",
    "eksctl.io",
    "k3d.io",
    "kind.x-k8s.io",
    "kpt.dev",
    "kubeadm.k8s.io",
    "kustomize.config.k8s.io",
    "kuttl.dev",
    "skaffold",
];

/// A folder that an Application could deploy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deployable {
    /// From the repository's root, which is the empty path.
    pub path: String,
    /// How it is built.
    pub folder_type: FolderType,
    /// The Application's `exclude`: the YAML and JSON files below the folder that do not belong to it.
    pub exclude: Vec<String>,
}

/// How a folder is built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FolderType {
    /// Its files are applied as they are.
    Yaml,
    /// kustomize builds it.
    Kustomization,
    /// Helm builds it.
    Chart,
}

/// The deployable folders among all files of a repository, in the order of their paths.
#[must_use]
pub fn deployable_folders(tree: &SourceTree) -> Vec<Deployable> {
    let layout = Layout::read(tree, "");
    let built = layout
        .built
        .iter()
        .filter(|(path, _)| !layout.bases.contains(**path));
    let mut folders = Vec::from_iter(built.map(|(path, folder_type)| Deployable {
        path: (*path).to_owned(),
        folder_type: *folder_type,
        exclude: Vec::new(),
    }));
    let plain = BTreeSet::from_iter(layout.manifests.keys().map(|file| folder_of(file)));
    let mut covered = BTreeSet::new();
    // A folder sorts before its subfolders.
    for path in plain {
        if ancestors(path).any(|above| covered.contains(above)) {
            continue;
        }
        let has_alternatives = layout.defines_an_object_twice(path);
        if !has_alternatives {
            covered.insert(path);
        }
        folders.push(layout.plain(path, |file| !has_alternatives || folder_of(file) == path));
    }
    folders.sort_by(|one, other| one.path.cmp(&other.path));
    folders
}

/// The charts and kustomizations that [`deployable_folders`] leaves out because others build on them.
#[must_use]
pub fn base_folders(tree: &SourceTree) -> Vec<String> {
    let Layout { built, bases, .. } = Layout::read(tree, "");
    bases
        .into_iter()
        .filter(|path| built.contains_key(path.as_str()))
        .collect()
}

/// The folder that a user named, among the files below it. None if it has no manifest.
#[must_use]
pub fn deployable_at(tree: &SourceTree, path: &str) -> Option<Deployable> {
    let layout = Layout::read(tree, path);
    if let Some(folder_type) = layout.built.get(path) {
        return Some(Deployable {
            path: path.to_owned(),
            folder_type: *folder_type,
            exclude: Vec::new(),
        });
    }
    let has_own_files = layout.manifests.keys().any(|file| folder_of(file) == path);
    let has_alternatives = has_own_files && layout.defines_an_object_twice(path);
    let has_manifests = !layout.manifests.is_empty();
    has_manifests.then(|| layout.plain(path, |file| !has_alternatives || folder_of(file) == path))
}

/// The role of each file below a folder.
#[derive(Default)]
struct Layout<'a> {
    /// All visible YAML and JSON files.
    files: BTreeSet<&'a str>,
    /// The folders of charts and kustomizations.
    built: BTreeMap<&'a str, FolderType>,
    /// The files and folders that charts and kustomizations build on, and those that cannot be built alone.
    bases: BTreeSet<String>,
    /// The manifests that no tool uses, with the kind, namespace and name of their objects.
    manifests: BTreeMap<&'a str, BTreeSet<[String; 3]>>,
}

impl<'a> Layout<'a> {
    fn read(tree: &'a SourceTree, root: &str) -> Self {
        let mut layout = Self::default();
        let mut contents = BTreeMap::new();
        for (path, file) in &tree.files {
            let below = path.get(root.len()..).unwrap_or_default();
            if !is_within(path, root) || is_hidden(below) {
                continue;
            }
            if is_manifest_name(path) {
                layout.files.insert(path);
            }
            if !below.split('/').any(|name| SKIPPED_FOLDERS.contains(&name)) {
                contents.insert(path.as_str(), file.bytes.as_slice());
            }
        }
        let charts = contents.keys().filter(|path| name_of(path) == CHART);
        let charts = BTreeSet::from_iter(charts.map(|path| folder_of(path)));
        let is_in_chart = |folder: &str| ancestors(folder).any(|above| charts.contains(above));
        for (path, bytes) in &contents {
            if is_in_chart(folder_of(path)) {
                continue;
            }
            if KUSTOMIZATIONS.contains(&name_of(path)) {
                layout.add_kustomization(path, bytes);
            } else if name_of(path) == CHART {
                layout.add_chart(path, bytes);
            }
        }
        for (path, bytes) in contents {
            let is_used = is_in_chart(path)
                || layout.built.contains_key(folder_of(path))
                || layout.bases.contains(path)
                || ancestors(path).any(|above| layout.bases.contains(above));
            if is_manifest_name(path)
                && !is_used
                && let Some(objects) = objects_of(path, bytes)
            {
                layout.manifests.insert(path, objects);
            }
        }
        layout
    }

    fn add_kustomization(&mut self, file: &'a str, bytes: &[u8]) {
        let folder = folder_of(file);
        // kustomize wins in a folder that also has a chart.
        self.built.insert(folder, FolderType::Kustomization);
        let read = kustomization(file, bytes);
        let bases = read.bases.iter().map(|(path, _)| resolved(folder, path));
        let home = resolved(folder, &read.chart_home);
        let charts = read.charts.iter().map(|chart| resolved(&home, &chart.name));
        self.bases.extend(bases.chain(charts));
        for node in parsed(file, bytes) {
            if text_at(&node, "kind") == "Component" {
                self.bases.insert(folder.to_owned());
            }
            // Patches and generators name files in many fields, also as `key=file`.
            for text in texts(&node) {
                let named = resolved(folder, text.rsplit('=').next().unwrap_or(text));
                if self.files.contains(named.as_str()) {
                    self.bases.insert(named);
                }
            }
        }
    }

    fn add_chart(&mut self, file: &'a str, bytes: &[u8]) {
        let folder = folder_of(file);
        self.built.entry(folder).or_insert(FolderType::Chart);
        for dependency in dependencies(file, bytes) {
            if let Some(path) = dependency.repository.strip_prefix("file://") {
                self.bases.insert(resolved(folder, path));
            }
        }
        if parsed(file, bytes)
            .iter()
            .any(|node| text_at(node, "type") == "library")
        {
            self.bases.insert(folder.to_owned());
        }
    }

    fn manifests_below(
        &self,
        folder: &str,
    ) -> impl Iterator<Item = (&&'a str, &BTreeSet<[String; 3]>)> {
        let from = self
            .manifests
            .range::<str, _>((Bound::Included(folder), Bound::Unbounded));
        from.take_while(move |(file, _)| file.starts_with(folder))
            .filter(move |(file, _)| is_within(file, folder))
    }

    /// Whether two folders below this one have the same object, as `dev` and `prod` do.
    fn defines_an_object_twice(&self, folder: &str) -> bool {
        let mut first_folders = BTreeMap::new();
        self.manifests_below(folder).any(|(file, objects)| {
            let here = folder_of(file);
            let mut objects = objects.iter();
            objects.any(|object| *first_folders.entry(object).or_insert(here) != here)
        })
    }

    /// A folder of plain manifests. It excludes every other file, by the largest folder that holds none of its own.
    fn plain(&self, path: &str, is_own: impl Fn(&str) -> bool) -> Deployable {
        let own = self.manifests_below(path).map(|(file, _)| *file);
        let own = own.filter(|file| is_own(file));
        let kept = BTreeSet::from_iter(own.flat_map(|file| ancestors(file).chain([file])));
        let from = self
            .files
            .range::<str, _>((Bound::Included(path), Bound::Unbounded));
        let below = from.take_while(|file| file.starts_with(path));
        let others = below.filter(|file| is_within(file, path) && !kept.contains(**file));
        let excluded = others.map(|file| {
            let largest = ancestors(file)
                .take_while(|above| !kept.contains(above))
                .last();
            let below = largest.unwrap_or(file)[path.len()..].trim_start_matches('/');
            format!("/{}", globset::escape(below))
        });
        Deployable {
            path: path.to_owned(),
            folder_type: FolderType::Yaml,
            exclude: Vec::from_iter(excluded.collect::<BTreeSet<_>>()),
        }
    }
}

/// The objects of a file; none if it is no manifest. A manifest with a mistake counts, so that the user hears of it.
fn objects_of(file: &str, bytes: &[u8]) -> Option<BTreeSet<[String; 3]>> {
    let (nodes, broken) = documents(file, bytes, &mut YamlBudget::default());
    let is_object = |node: &&Node| {
        let version = text_at(node, "apiVersion");
        let group = version.split('/').next().unwrap_or_default();
        !version.is_empty() && !text_at(node, "kind").is_empty() && !TOOL_GROUPS.contains(&group)
    };
    let objects = BTreeSet::from_iter(nodes.iter().filter(is_object).map(|node| {
        let metadata = |field| node.get("metadata").map_or("", |map| text_at(map, field));
        [
            text_at(node, "kind"),
            metadata("namespace"),
            metadata("name"),
        ]
        .map(str::to_owned)
    }));
    let is_broken = broken
        .iter()
        .any(|document| may_be_manifest(&document.text));
    (is_broken || !objects.is_empty()).then_some(objects)
}

fn parsed(file: &str, bytes: &[u8]) -> Vec<Node> {
    documents(file, bytes, &mut YamlBudget::default()).0
}

fn text_at<'a>(node: &'a Node, field: &str) -> &'a str {
    node.get(field).and_then(Node::text).unwrap_or_default()
}

/// All text values of a document.
fn texts(document: &Node) -> Vec<&str> {
    let (mut texts, mut nodes) = (Vec::new(), vec![document]);
    while let Some(node) = nodes.pop() {
        match &node.content {
            Content::Text(text) => texts.push(text.as_str()),
            Content::List(items) => nodes.extend(items),
            Content::Map(entries) => nodes.extend(entries.iter().map(|(_, value)| value)),
            Content::Null | Content::Bool(_) | Content::Number(_) => {}
        }
    }
    texts
}

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

fn name_of(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

/// The folders that hold a path, from the nearest to the root.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    let parent = |path| {
        Some(path)
            .filter(|path: &&str| !path.is_empty())
            .map(folder_of)
    };
    std::iter::successors(parent(path), move |path| parent(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::SourceFile;

    const WEB: &str = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\n";
    const DB: &str = "apiVersion: v1\nkind: Service\nmetadata: {name: db}\n";

    fn tree(files: &[(&str, &str)]) -> SourceTree {
        let file = |text: &str| SourceFile {
            bytes: text.into(),
            blob: Default::default(),
            mode: Default::default(),
        };
        SourceTree {
            files: files
                .iter()
                .map(|(path, text)| ((*path).to_owned(), file(text)))
                .collect(),
            ..SourceTree::default()
        }
    }

    fn shown(folder: &Deployable) -> String {
        let Deployable {
            path,
            folder_type,
            exclude,
        } = folder;
        format!("{folder_type:?} {path} {}", exclude.join(" "))
            .trim()
            .to_owned()
    }

    #[track_caller]
    fn check(files: &[(&str, &str)], expected: &[&str]) {
        let found = deployable_folders(&tree(files));
        assert_eq!(Vec::from_iter(found.iter().map(shown)), expected);
    }

    #[test]
    fn overlays_count_but_not_their_bases_components_and_patches() {
        let overlay = "resources: [../../base]\npatches: [{path: patches/web.yaml}]\n";
        let files = [
            (
                "base/kustomization.yaml",
                "resources: [web.yaml, ../common/db.yaml]",
            ),
            ("base/web.yaml", WEB),
            ("common/db.yaml", DB),
            ("tls/kustomization.yml", "kind: Component"),
            ("overlays/prod/kustomization.yaml", overlay),
            ("overlays/prod/patches/web.yaml", WEB),
        ];
        check(&files, &["Kustomization overlays/prod"]);
    }

    #[test]
    fn charts_count_but_not_their_templates_subcharts_and_libraries() {
        let files = [
            (
                "shop/Chart.yaml",
                "dependencies: [{name: db, repository: 'file://../db'}]",
            ),
            ("shop/crds/web.yaml", WEB),
            ("shop/charts/cache/Chart.yaml", "name: cache"),
            ("db/Chart.yaml", "name: db"),
            ("lib/Chart.yaml", "type: library"),
        ];
        check(&files, &["Chart shop"]);
    }

    #[test]
    fn the_files_of_other_tools_make_no_folder_deployable() {
        let files = [
            ("skaffold.yaml", "apiVersion: skaffold/v3\nkind: Config\n"),
            ("compose.yaml", "services: {}"),
            (".github/web.yaml", WEB),
            ("pkg/testdata/web.yaml", WEB),
            ("k8s/web.yaml", WEB),
        ];
        check(&files, &["Yaml k8s"]);
    }

    #[test]
    fn a_plain_folder_includes_its_subfolders_and_excludes_what_is_not_its_own() {
        let files = [
            ("web.yaml", WEB),
            ("db/db.yaml", DB),
            ("db/[old].json", "{}"),
            ("src/app/package.json", "{}"),
            ("charts/blog/Chart.yaml", "name: blog"),
        ];
        let root = "Yaml  /charts /db/[[]old[]].json /src";
        check(&files, &[root, "Chart charts/blog"]);
    }

    #[test]
    fn subfolders_with_the_same_object_are_alternatives() {
        let files = [
            ("k8s/db.yaml", DB),
            ("k8s/dev/web.yaml", WEB),
            ("k8s/prod/web.yaml", WEB),
        ];
        check(
            &files,
            &["Yaml k8s /dev /prod", "Yaml k8s/dev", "Yaml k8s/prod"],
        );
        assert_eq!(
            shown(&deployable_at(&tree(&files), "k8s").unwrap()),
            "Yaml k8s /dev /prod"
        );
    }

    #[test]
    fn a_user_may_name_a_base_or_a_parent_but_not_a_folder_without_manifests() {
        let files = tree(&[
            ("base/kustomization.yaml", "resources: []"),
            ("k8s/services/web.yaml", WEB),
            ("docs/mkdocs.yml", "site_name: shop"),
        ]);
        let at = |path| deployable_at(&files, path).as_ref().map(shown);
        assert_eq!(at("base").unwrap(), "Kustomization base");
        assert_eq!(at("k8s").unwrap(), "Yaml k8s");
        assert_eq!(at("docs"), None);
    }
}
