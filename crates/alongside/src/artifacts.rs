//! Follows an ExternalArtifact through its ArtifactGenerator to the files in Git.
//!
//! Assumptions: the folders that a `pathPattern` finds have lower-case names, because an artifact's labels have only those. A
//! copied path is a file if its name has a dot, and no slash follows it.

use crate::flux::source_key;
use crate::kinds::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT, HELM_RELEASE};
use crate::places::followed_by;
use crate::unit::Source;
use crate::{Hub, Unit, before_wildcard, items, resolved, text};
use regraft_model::Object;
use regraft_model::source::links::is_within;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The key under which a recipe adds the [`Overlays`] to its ExternalArtifact.
pub(crate) const OVERLAYS: &str = "overlays";

/// The part of an artifact that comes from one repository.
pub(crate) struct Generated<'a> {
    /// The Flux source of that repository.
    pub(crate) repository: &'a Object,
    /// The copied paths. The first is the folder that the unit builds.
    pub(crate) paths: Vec<String>,
    pub(crate) overlays: Overlays,
}

/// What a generator copies over the folder that a unit builds.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Overlays {
    /// The files that become a chart's `values.yaml`, from the repository's root. Later ones win.
    pub(crate) values_files: Vec<String>,
    /// Whether the first of them overwrites the chart's own values.
    pub(crate) replaces_defaults: bool,
    /// Whether the artifact has other files there than any folder of the repository has.
    pub(crate) is_composed: bool,
}

/// One copy operation: the file or folder `from` of the repository is `to` in the artifact.
struct Copied {
    from: String,
    to: String,
    is_file: bool,
    merges: bool,
}

impl Hub {
    /// Where the files of a unit come from, if its source is an ExternalArtifact. Of several repositories, the first counts.
    pub(crate) fn generated(&self, unit: &Unit) -> Option<Generated<'_>> {
        let artifact = match &unit.spec.source {
            Source::Flux(key) if EXTERNAL_ARTIFACT.has(key) => self.others.get(key)?,
            _ => return None,
        };
        let reference = source_key(&artifact.0["spec"]["sourceRef"], artifact.namespace());
        let generator = self
            .others
            .get(&ARTIFACT_GENERATOR.key(&reference.namespace, &reference.name))?;
        let filled = |template: &Value| with_captures(text(template), artifact);
        let mut templates = generator.list("/spec/artifacts").iter();
        let made = templates.find(|made| filled(&made["name"]) == artifact.name())?;
        let folder = unit.spec.folder.paths.first()?;
        generator.list("/spec/sources").iter().find_map(|source| {
            let repository = self
                .others
                .get(&source_key(source, generator.namespace()))?;
            followed_by(repository)?;
            let alias = format!("@{}/", text(&source["alias"]));
            let copies = Vec::from_iter(items(&made["copy"]).iter().filter_map(|copy| {
                let (from, to) = (filled(&copy["from"]), filled(&copy["to"]));
                Some(Copied::new(
                    from.strip_prefix(&alias)?,
                    to.strip_prefix("@artifact")?,
                    &copy["strategy"],
                ))
            }));
            let (built, overlays) = built_folder(unit, folder, &copies);
            let mut paths = Vec::from_iter(built);
            paths.extend(copies.into_iter().map(|copy| copy.from));
            paths.dedup();
            (!paths.is_empty()).then_some(Generated {
                repository,
                paths,
                overlays,
            })
        })
    }
}

impl Copied {
    /// Follows source-watcher, which copies as `cp -r` does. Only `FOLDER/**` drops the name of its folder.
    fn new(pattern: &str, destination: &str, strategy: &Value) -> Self {
        let from = before_wildcard(pattern);
        let is_glob = pattern.contains(['*', '?', '[']);
        let name = from.rsplit('/').next().unwrap_or_default();
        let is_file = !is_glob && !pattern.ends_with('/') && name.contains('.');
        let below = if pattern.strip_suffix("/**") == Some(from.as_str()) {
            ""
        } else if is_glob {
            from.as_str()
        } else if is_file && !destination.ends_with('/') {
            ""
        } else {
            name
        };
        Self {
            to: resolved(destination, below),
            from,
            is_file,
            merges: strategy == "Merge",
        }
    }

    /// The path in the repository that this copy puts at a path of the artifact.
    fn origin_of(&self, path: &str) -> Option<String> {
        let rest = is_within(path, &self.to).then(|| &path[self.to.len()..])?;
        Some(resolved(&self.from, rest.trim_start_matches('/')))
    }
}

/// The folder of the repository that becomes `folder` in the artifact, and what other copies change in it.
fn built_folder(unit: &Unit, folder: &str, copies: &[Copied]) -> (Option<String>, Overlays) {
    let folders = || copies.iter().filter(|copy| !copy.is_file);
    let around = folders().find(|copy| is_within(folder, &copy.to));
    // A generated kustomization takes in subfolders, and a packaged chart is in one.
    let Some(main) = around.or_else(|| folders().find(|copy| is_within(&copy.to, folder))) else {
        let overlays = Overlays {
            is_composed: true,
            ..Overlays::default()
        };
        return (None, overlays);
    };
    let root = if around.is_some() {
        folder
    } else {
        main.to.as_str()
    };
    let mut overlays = Overlays::default();
    for copy in copies {
        let reaches_folder = is_within(&copy.to, folder) || is_within(folder, &copy.to);
        let is_in_place = main.origin_of(&copy.to).as_ref() == Some(&copy.from)
            || copy.origin_of(&main.to).as_ref() == Some(&main.from);
        if !reaches_folder || is_in_place {
            continue;
        }
        if !HELM_RELEASE.has(&unit.key) || copy.to != resolved(root, "values.yaml") {
            overlays.is_composed = true;
            continue;
        }
        if !copy.merges {
            overlays.values_files.clear();
            overlays.replaces_defaults = true;
        }
        overlays.values_files.push(copy.from.clone());
    }
    (main.origin_of(root), overlays)
}

/// Fills each `{NAME}` of a generator's template. The artifact has the captures of the `pathPattern` as its labels.
fn with_captures(template: &str, artifact: &Object) -> String {
    let labels = artifact.0["metadata"]["labels"].as_object();
    let captures = labels.into_iter().flatten();
    captures.fold(template.to_owned(), |filled, (name, value)| {
        filled.replace(&format!("{{{name}}}"), text(value))
    })
}
