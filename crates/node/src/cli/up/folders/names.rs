//! Names an Application after its folder.

use super::Candidate;
use regraft_manifests::Sources;
use std::collections::BTreeSet;

/// Helm accepts 53 characters for a release, which gets the Application's name. The rest is room for a number.
const MAX_NAME_CHARS: usize = 49;
/// Folders that say how a repository is laid out, and not what it runs.
const LAYOUT_WORDS: &str = "app applications apps base bases chart charts config deploy deployment deployments env \
    environments envs helm helm-chart k8s k8s-manifests k8s-specifications kube kubernetes kubernetes-manifests kustomize \
    manifests overlay overlays services yaml";
/// Folders that say where something runs.
const ENVIRONMENT_WORDS: &str =
    "default dev development local preprod prod production qa stage staging test testing uat";

/// The last part of the repository's URL, or else the name of the working copy.
pub(super) fn of_repository(sources: &Sources) -> String {
    let root = sources.root().to_string_lossy();
    let url = sources.remotes().first().map_or(&*root, String::as_str);
    let last = url.trim_end_matches('/').rsplit(['/', ':']).next();
    label(last.unwrap_or_default().trim_end_matches(".git"))
}

/// `apps/shop/overlays/prod` gives `shop-prod`. A path that names no service starts with the repository's name.
pub(super) fn of_folder(repository: &str, path: &str) -> String {
    let is_among = |words: &str, name: &str| words.split_whitespace().any(|word| word == name);
    let mut parts = Vec::from_iter(path.split('/').map(label));
    parts.retain(|part| !part.is_empty() && !is_among(LAYOUT_WORDS, part));
    if parts.iter().all(|part| is_among(ENVIRONMENT_WORDS, part)) {
        parts.insert(0, repository.to_owned());
    }
    parts.dedup();
    let name = label(&parts[parts.len().saturating_sub(2)..].join("-"));
    // A chart names its Services after the release, and the name of a Service starts with a letter.
    if name.starts_with(|first: char| first.is_ascii_lowercase()) {
        name
    } else {
        label(&format!("app-{name}"))
    }
}

/// Numbers the Applications that would share a name with each other, or with those that are `taken`.
pub(super) fn make_unique(candidates: &mut [Candidate], mut taken: BTreeSet<String>) {
    for candidate in candidates {
        let plain = candidate.name.clone();
        let mut number = 1;
        while !taken.insert(candidate.name.clone()) {
            number += 1;
            candidate.name = format!("{plain}-{number}");
        }
    }
}

/// A text as a DNS label.
fn label(text: &str) -> String {
    let lower = text.to_ascii_lowercase();
    let words = lower.split(|character: char| !character.is_ascii_alphanumeric());
    let mut label = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
    label.truncate(MAX_NAME_CHARS);
    label.trim_end_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_says_what_runs_and_where() {
        for (path, name) in [
            ("apps/shop", "shop"),
            ("apps/shop/overlays/prod", "shop-prod"),
            ("deploy/overlays/dev", "fleet-dev"),
            ("k8s", "fleet"),
            ("", "fleet"),
            ("charts/My_Blog.v2", "my-blog-v2"),
            ("teams/red/web/web", "red-web"),
            ("01 première", "app-01-premi-re"),
        ] {
            assert_eq!(of_folder("fleet", path), name, "{path}");
        }
        assert_eq!(of_folder("", "日本"), "app");
    }
}
