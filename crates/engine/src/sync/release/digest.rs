//! The digest that identifies a release: its objects and, for a chart, its version and its values.
//!
//! Helm runs the upgrade hooks for a new version or new values, also if no object changes.
//! Guarantees: the chart's part depends only on Git, so an upgrade of regraft does not change it. It holds no decrypted value.

use regraft_model::sources::lock_file;
use regraft_model::{Application, Object, SourceTree};
use serde_json::json;

/// Separates the digest of the objects from that of the chart.
const SEPARATOR: char = '+';
/// The build method of a chart.
const CHART_METHOD: &str = "/built/chart";
/// The files that hold the version and the default values of a chart or a subchart.
const CHART_FILES: [&str; 3] = ["Chart.yaml", "Chart.lock", "values.yaml"];

/// The digest of a release whose objects have the digest `objects`.
pub(super) fn of_release(objects: &str, application: &Application, tree: &SourceTree) -> String {
    let helm = &application.build.helm;
    let files = helm.values_files.iter();
    let mut named: Vec<String> = files.map(|file| resolve(&application.path, file)).collect();
    named.extend(helm.values_from.iter().map(|from| resolve("", &from.path)));
    let is_chart = tree.beyond.folders.contains(CHART_METHOD);
    let lock = lock_file(&application.name);
    let counts = |path: &String| {
        let name = path.rsplit('/').next().unwrap_or_default();
        let is_version = CHART_FILES.contains(&name) || name.ends_with(".tgz") || *path == lock;
        named.contains(path) || (is_chart && is_version)
    };
    let files = tree.files.iter().chain(&tree.beyond.files);
    let files = files.filter(|(path, _)| counts(path));
    // Without their paths: a chart that moves is the same chart.
    let mut blobs: Vec<&str> = files.map(|(_, file)| file.blob.0.as_str()).collect();
    blobs.sort_unstable();
    let chart = Object(json!({"files": blobs, "values": helm.values}));
    format!(
        "{objects}{SEPARATOR}{}",
        regraft_diff::stamp::digest(&chart)
    )
}

/// The part of a release's digest that stands for its objects.
pub(super) fn of_objects(digest: &str) -> &str {
    digest.split(SEPARATOR).next().unwrap_or_default()
}

/// Whether a stored digest names the same release. One without the chart's part is compared by its objects.
pub(super) fn is_same(stored: &str, digest: &str) -> bool {
    stored == digest || stored == of_objects(digest)
}

/// The path of a file from the repository's root.
fn resolve(folder: &str, file: &str) -> String {
    let folder = if file.starts_with('/') { "" } else { folder };
    let mut parts = Vec::new();
    for part in folder.split('/').chain(file.split('/')) {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::source::{BlobId, FileMode, SourceFile};
    use regraft_render::{configuration, note_build_method};

    const APPLICATION: &str = "\
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu}, spec: {}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: charts/shop, clusters: [eu], helm: {valuesFiles: [../eu.yaml, /env/all.yaml]}}
";

    fn tree(path: &str, text: &str) -> SourceTree {
        let file = SourceFile {
            blob: BlobId(text.to_owned()),
            mode: FileMode::Regular,
            bytes: text.into(),
        };
        SourceTree {
            files: [(path.to_owned(), file)].into(),
            ..SourceTree::default()
        }
    }

    fn is_release(method: &str, changed: &str) -> bool {
        let (fleet, problems) =
            configuration(&"fleet".into(), &tree(".regraft/a.yaml", APPLICATION));
        assert_eq!(problems, []);
        let application = fleet.applications.values().next().unwrap();
        let digest = |text| {
            let mut tree = tree(changed, text);
            note_build_method(&mut tree, method);
            of_release("objects", application, &tree)
        };
        digest("before") != digest("after")
    }

    #[test]
    fn the_version_and_the_values_of_a_chart_make_a_release_and_its_other_files_do_not() {
        for (changed, expected) in [
            ("charts/shop/Chart.yaml", true),
            ("charts/shop/values.yaml", true),
            ("charts/shop/charts/db/Chart.yaml", true),
            ("charts/shop/charts/db-1.0.0.tgz", true),
            ("charts/eu.yaml", true),
            ("env/all.yaml", true),
            (".regraft/locks/shop.lock", true),
            ("charts/shop/values-us.yaml", false),
            ("charts/shop/README.md", false),
            ("charts/shop/templates/web.yaml", false),
            ("env/variables.yaml", false),
        ] {
            assert_eq!(is_release("chart", changed), expected, "{changed}");
        }
        assert!(!is_release("kustomization", "charts/shop/values.yaml"));
    }
}
