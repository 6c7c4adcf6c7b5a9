//! Writes the Cluster and the Applications as a file of `.regraft/`.

use super::{Candidate, names, shown};
use crate::cli::up::plan::quoted;
use regraft_model::config::{CONFIG_API_VERSION, Conflicts, Mode};
use std::collections::BTreeSet;

/// The file's name below `.regraft/`.
pub(in crate::cli::up) const NAME: &str = "fleet.yaml";
const MODE_FIELD: &str = "  mode: ";

pub(in crate::cli::up) fn text(cluster: &str, chosen: Vec<Candidate>, mode: Mode) -> String {
    format!(
        "# `regraft reference` lists every field.\napiVersion: {CONFIG_API_VERSION}\nkind: Cluster\nmetadata:\n  name: {}\n{}",
        scalar(cluster),
        applications(cluster, chosen, mode, BTreeSet::new())
    )
}

/// Documents to append to a file that already has the Applications in `taken`.
pub(in crate::cli::up) fn applications(
    cluster: &str,
    mut chosen: Vec<Candidate>,
    mode: Mode,
    taken: BTreeSet<String>,
) -> String {
    names::make_unique(&mut chosen, taken);
    let cluster = scalar(cluster);
    let mut text = String::new();
    for candidate in chosen {
        text += &format!(
            "---\napiVersion: {CONFIG_API_VERSION}\nkind: Application\nmetadata:\n  name: {}\nspec:\n  path: {}\n  clusters: [{cluster}]\n  namespace: {}\n",
            scalar(&candidate.name),
            scalar(shown(&candidate.folder.path)),
            scalar(&candidate.namespace),
        );
        if candidate.creates_namespace() {
            text += "  createNamespace: true\n";
        }
        if candidate.conflicts == Conflicts::Force {
            text += "  conflicts: Force\n";
        }
        text += &format!("{MODE_FIELD}{mode}\n");
        if !candidate.folder.exclude.is_empty() {
            text += "  exclude:\n";
        }
        for pattern in &candidate.folder.exclude {
            text += &format!("    - {}\n", scalar(pattern));
        }
    }
    text
}

/// The same file with another mode. Comments and all other lines stay.
pub(in crate::cli::up) fn with_mode(text: &str, mode: Mode) -> String {
    let replaced = text
        .split_inclusive('\n')
        .map(|line| match line.strip_prefix(MODE_FIELD) {
            Some(value) => {
                let rest = value.trim_start_matches(|character: char| !character.is_whitespace());
                format!("{MODE_FIELD}{mode}{rest}")
            }
            None => line.to_owned(),
        });
    replaced.collect()
}

/// A text as YAML, with quotes unless every reader takes it for a text.
fn scalar(text: &str) -> String {
    const NOT_TEXT: [&str; 9] = ["false", "n", "no", "null", "off", "on", "true", "y", "yes"];
    let is_plain = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/')
        && text
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "/._-".contains(character))
        && !NOT_TEXT.contains(&text.to_ascii_lowercase().as_str());
    if is_plain {
        text.to_owned()
    } else {
        quoted(text)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{found, service};
    use super::*;
    use crate::cli::shared_by_tests::folder_of;
    use regraft_manifests::Sources;

    #[test]
    fn the_file_is_valid_for_any_folder_and_only_its_modes_change() {
        let [shop, other] = ["name: web, namespace: shop", "name: web"].map(service);
        let mut files = vec![
            ("apps/shop/web.yaml", shop.as_str()),
            ("apps/shop/values.yaml", "replicas: 2"),
            ("k8s/shop: #/web.yaml", other.as_str()),
        ];
        let written = text("on", found(&files, &[]).unwrap(), Mode::Observe);
        insta::assert_snapshot!(written, @r#"
        # `regraft reference` lists every field.
        apiVersion: regraft.dev/v1alpha1
        kind: Cluster
        metadata:
          name: "on"
        ---
        apiVersion: regraft.dev/v1alpha1
        kind: Application
        metadata:
          name: shop
        spec:
          path: apps/shop
          clusters: ["on"]
          namespace: shop
          createNamespace: true
          mode: observe
          exclude:
            - /values.yaml
        ---
        apiVersion: regraft.dev/v1alpha1
        kind: Application
        metadata:
          name: shop-2
        spec:
          path: "k8s/shop: #"
          clusters: ["on"]
          namespace: default
          mode: observe
        "#);
        let changed = with_mode(
            &written.replace("observe\n", "observe # mine\n"),
            Mode::Propose,
        );
        assert_eq!(changed.matches("  mode: propose # mine\n").count(), 2);
        files.push((".regraft/fleet.yaml", &changed));
        let folder = folder_of(&files);
        let sources = Sources::read(folder.path()).unwrap();
        let applications = Vec::from_iter(sources.fleet.applications.values());
        assert_eq!(sources.check(&applications).unwrap(), (vec![], 2));
    }
}
