//! Recognises the files of other tools among the manifests.

use crate::yaml::{Content, Node};

/// The first line of a Git LFS pointer.
const LFS_POINTER: &[u8] = b"version https://git-lfs.github.com/spec/";

/// The tool of a file, by the prefix and suffix of its lower-case name.
const BY_NAME: &[(&str, &str, &str)] = &[
    ("docker-compose", "", "Docker Compose"),
    ("compose", "", "Docker Compose"),
    ("renovate", ".json", "Renovate"),
    (".renovaterc", "", "Renovate"),
    ("values", "", "Helm"),
    ("package", ".json", "npm"),
    ("package-lock", ".json", "npm"),
    ("tsconfig", ".json", "TypeScript"),
    ("jsconfig", ".json", "TypeScript"),
    ("mkdocs", "", "MkDocs"),
    ("taskfile", "", "Task"),
    (".sops", "", "SOPS"),
    (".yamllint", "", "yamllint"),
    (".pre-commit-config", "", "pre-commit"),
    (".gitlab-ci", "", "GitLab"),
    (".github", "", "GitHub"),
    (".eslintrc", "", "ESLint"),
    (".prettierrc", "", "Prettier"),
];

/// The tool of a document, by top-level fields that it must all have.
const BY_FIELDS: &[(&[&str], &str)] = &[
    (&["panels", "title"], "Grafana"),
    (&["panels", "schemaversion"], "Grafana"),
    (&["services"], "Docker Compose"),
    (&["scrape_configs"], "Prometheus"),
    (&["groups"], "Prometheus"),
    (&["openapi"], "OpenAPI"),
    (&["swagger"], "OpenAPI"),
    (&["on", "jobs"], "GitHub"),
    (&["creation_rules"], "SOPS"),
    (&["compileroptions"], "TypeScript"),
];

/// Programs in a cluster that read such files out of ConfigMaps.
const READ_IN_CLUSTERS: &[&str] = &["Grafana", "Prometheus"];

/// Whether a file is a pointer to where Git LFS keeps its content.
pub(crate) fn is_lfs_pointer(bytes: &[u8]) -> bool {
    bytes.starts_with(LFS_POINTER)
}

/// Whether a document has neither `apiVersion` nor `kind`, in any case. Then it is no manifest, rather than an invalid one.
pub(crate) fn is_foreign(node: &Node) -> bool {
    match &node.content {
        Content::Map(entries) => !entries.iter().any(|(key, _)| is_mark(&key.text)),
        Content::List(items) => items.iter().all(is_foreign),
        Content::Text(text) => !may_be_manifest(text),
        Content::Null | Content::Bool(_) | Content::Number(_) => true,
    }
}

/// Whether unparsable text may be an invalid manifest: it seems to have `apiVersion` or `kind`.
pub(crate) fn may_be_manifest(text: &str) -> bool {
    text.match_indices(':').any(|(at, _)| {
        let before = text[..at].trim_end_matches([' ', '\t', '"', '\'']);
        let mut words = before.rsplit(|c: char| !c.is_alphanumeric() && c != '_' && c != '-');
        words.next().is_some_and(is_mark)
    })
}

/// The tool that a file belongs to, if known; `node` is its content.
pub(crate) fn owner(path: &str, node: Option<&Node>) -> Option<&'static str> {
    let name = path.rsplit('/').next().unwrap_or(path).to_lowercase();
    // A dot at the start begins a name, not an ending.
    let stem = name.rfind('.').filter(|at| *at > 0).unwrap_or(name.len());
    let by_name = BY_NAME.iter().find(|(start, ending, _)| {
        let rest = name.get(..stem).and_then(|stem| stem.strip_prefix(start));
        // `values-prod.yaml` is like `values.yaml`, `valuestore.yaml` is not.
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '-', '_']))
            && name.ends_with(ending)
    });
    if let Some((_, _, owner)) = by_name {
        return Some(owner);
    }
    let Content::Map(entries) = &node?.content else {
        return None;
    };
    let has = |field: &&str| {
        entries
            .iter()
            .any(|(key, _)| key.text.eq_ignore_ascii_case(field))
    };
    let by_fields = BY_FIELDS.iter().find(|(fields, _)| fields.iter().all(has));
    by_fields.map(|(_, owner)| *owner)
}

/// The next action for a file that is no manifest.
pub(crate) fn advice(owner: Option<&str>) -> String {
    match owner {
        Some(owner) if READ_IN_CLUSTERS.contains(&owner) => format!(
            "put it into a ConfigMap that {owner} reads, or move it out of the application's path"
        ),
        Some(_) => "no action is needed, but you can move the file out of the application's path"
            .to_owned(),
        None => {
            "add `apiVersion` and `kind`, or move the file out of the application's path".to_owned()
        }
    }
}

fn is_mark(word: &str) -> bool {
    word.eq_ignore_ascii_case("apiVersion") || word.eq_ignore_ascii_case("kind")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_says_what_it_is_may_be_a_manifest() {
        for text in [
            "apiVersion: v1\n\tkind: x",
            "{\"kind\" : \"Pod\"",
            "- Kind: [",
            "a\nAPIVERSION: {{ .x }}",
        ] {
            assert!(may_be_manifest(text), "{text}");
        }
        for text in [
            "{ // of this kind\n \"compilerOptions\": {},",
            "mankind: x",
            "a kind of: [",
            "",
            "kind",
        ] {
            assert!(!may_be_manifest(text), "{text}");
        }
    }

    #[test]
    fn a_file_belongs_to_whom_its_name_says() {
        for (path, expected) in [
            ("a/docker-compose.yml", Some("Docker Compose")),
            ("docker-compose.prod.yaml", Some("Docker Compose")),
            ("values-prod.yaml", Some("Helm")),
            ("Renovate.json", Some("Renovate")),
            ("package.yaml", None),
            ("valuestore.yaml", None),
            (".sops.yaml", Some("SOPS")),
        ] {
            assert_eq!(owner(path, None), expected, "{path}");
        }
    }
}
