//! The versions of images and charts that a revert takes out of Git.

use crate::case::Case;
use crate::partial::{text_after, version};
use crate::revert::Revert;
use regraft_model::Object;
pub(super) use regraft_model::version::Artifact;
use regraft_model::version::{self as fleet, VersionChange, name_and_tag, short_name};
use regraft_render::values_of;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;

/// Most versions of one release. Among more, the bad one is anybody's guess.
const MAX_VERSIONS: usize = 8;
/// Longest name or tag in bytes, as registries limit names.
const MAX_NAME_BYTES: usize = 255;

/// A version as the files spell it, which is how a bot knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    pub(super) artifact: Artifact,
    pub(super) name: String,
    pub(super) tag: String,
}

impl Version {
    /// None for a range, and for any text that a bot could read as a pattern.
    fn new(artifact: Artifact, name: &str, tag: &str) -> Option<Self> {
        let is_plain = |text: &str, others: &str| {
            (1..=MAX_NAME_BYTES).contains(&text.len())
                && text
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || others.contains(c))
        };
        let tag = tag.split('@').next()?;
        let is_range = artifact == Artifact::Chart && tag.ends_with(".x");
        (is_plain(name, "._-/:") && is_plain(tag, "._-+") && !is_range).then(|| Self {
            artifact,
            name: name.to_owned(),
            tag: tag.to_owned(),
        })
    }

    fn in_fleet(&self) -> Option<fleet::Version> {
        match self.artifact {
            Artifact::Image => fleet::Version::of_image(&self.to_string()),
            Artifact::Chart => fleet::Version::of_chart(&self.name, &self.tag),
        }
    }

    /// Whether a reference names this image, with any tag.
    pub(super) fn is_of(&self, reference: &str) -> bool {
        self.artifact == Artifact::Image
            && short_name(name_and_tag(reference).0) == short_name(&self.name)
    }

    /// A regular expression for exactly this tag. Without backslashes, it reads the same in any quotes.
    pub(super) fn pattern(&self) -> String {
        format!("^{}$", self.tag.replace('.', "[.]").replace('+', "[+]"))
    }

    /// How often a text has the tag as a whole word.
    pub(super) fn mentions(&self, text: &str) -> usize {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"._-+".contains(c));
        words.filter(|word| *word == self.tag).count()
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.name, self.tag)
    }
}

/// The versions that the definition of an application names, in its values or as its chart.
#[must_use]
pub fn named_versions(definition: &Value) -> Vec<fleet::Version> {
    versions_in([definition])
        .iter()
        .filter_map(Version::in_fleet)
        .collect()
}

/// The changes of versions that a revert undoes.
pub(crate) fn undone(case: &Case<'_>, revert: &Revert<'_>) -> Vec<VersionChange> {
    let in_fleet = |versions: BTreeSet<Version>| {
        BTreeSet::from_iter(versions.iter().filter_map(Version::in_fleet))
    };
    let (mut bad, mut good) = (in_fleet(reverted(case, revert)), BTreeSet::new());
    for (failing, restored) in revert
        .failing
        .iter()
        .filter_map(|key| revert.objects.get(key))
    {
        bad.extend(
            failing
                .iter()
                .flat_map(|object| public_versions(case, object))
                .filter(fleet::Version::is_digest),
        );
        good.extend(
            restored
                .iter()
                .flat_map(|object| public_versions(case, object)),
        );
    }
    for edit in &revert.edits {
        let text = text_after(case.history, edit)
            .map(|text| text.bytes)
            .unwrap_or_default();
        let mut named = in_fleet(in_file(&edit.path, &text));
        named.retain(|version| !good.iter().any(|known| known.is_related(version)));
        good.append(&mut named);
    }
    VersionChange::between(&good, &bad)
        .into_iter()
        .take(MAX_VERSIONS)
        .collect()
}

/// The failing workloads' images whose tags the revert removes from a file, and the charts that it removes.
pub(super) fn reverted(case: &Case<'_>, revert: &Revert<'_>) -> BTreeSet<Version> {
    let of_object = |object: &Option<Object>| -> BTreeSet<Version> {
        object
            .iter()
            .flat_map(|object| spelled_in(case, object))
            .collect()
    };
    let failing = revert
        .failing
        .iter()
        .filter_map(|key| revert.objects.get(key));
    let images = failing.flat_map(|(bad, good)| &of_object(bad) - &of_object(good));
    let mut images = Vec::from_iter(images);
    if images.is_empty() {
        // Stand-ins have no images, and the revert lists no hook.
        let changes = crate::guards::deployer_status(case)
            .into_iter()
            .flat_map(|deployer| &deployer.changes);
        let live = changes.filter(|(key, _)| {
            revert
                .failing
                .iter()
                .any(|failing| failing.to_string() == **key)
        });
        let live = live
            .flat_map(|(_, change)| &change.images)
            .map(|image| name_and_tag(image));
        images.extend(live.filter_map(|(name, tag)| Version::new(Artifact::Image, name, tag)));
        let tip = regraft_render::manifests(case.application, &case.history.tip);
        let failing = revert.failing.iter();
        let objects = failing.filter_map(|key| crate::history::find_object(&tip, key));
        images.extend(objects.flat_map(|object| spelled_in(case, object)));
    }
    let mut found = BTreeSet::new();
    for edit in &revert.edits {
        let bad = edit
            .before
            .as_ref()
            .and_then(|blob| version(case.history, &edit.path, blob));
        let bad = bad.map_or(&[][..], |file| &file.bytes);
        let good = text_after(case.history, edit)
            .map(|text| text.bytes)
            .unwrap_or_default();
        let count = |image: &Version, bytes: &[u8]| image.mentions(&String::from_utf8_lossy(bytes));
        found.extend(
            images
                .iter()
                .filter(|image| count(image, bad) > count(image, &good))
                .cloned(),
        );
        let removed = &in_file(&edit.path, bad) - &in_file(&edit.path, &good);
        found.extend(
            removed
                .into_iter()
                .filter(|version| version.artifact == Artifact::Chart || images.is_empty()),
        );
    }
    if found.len() > MAX_VERSIONS {
        found.clear();
    }
    found
}

/// The versions of an object before or after a revert, without those that come from an encrypted value.
fn public_versions(case: &Case<'_>, object: &Object) -> BTreeSet<fleet::Version> {
    let [at_tip, at_base] = [&case.history.tip, &case.history.base]
        .map(|files| fleet::Version::public_in(object, files));
    &at_tip & &at_base
}

/// The same as the object spells them. A tag in plain text does not make the name of its image public.
fn spelled_in(case: &Case<'_>, object: &Object) -> BTreeSet<Version> {
    let mut versions = versions_in([&object.0]);
    if object.is_confidential() {
        let public = public_versions(case, object);
        versions.retain(|version| {
            version
                .in_fleet()
                .is_some_and(|version| public.contains(&version))
        });
    }
    versions
}

pub(super) fn in_file(path: &str, bytes: &[u8]) -> BTreeSet<Version> {
    versions_in(&values_of(path, bytes).0)
}

/// The versions in manifests, kustomizations, Helm values and references to charts.
pub(super) fn versions_in<'v>(documents: impl IntoIterator<Item = &'v Value>) -> BTreeSet<Version> {
    let (mut found, mut waiting) = (BTreeSet::new(), Vec::from_iter(documents));
    while let Some(value) = waiting.pop() {
        waiting.extend(value.as_array().into_iter().flatten());
        let Value::Object(fields) = value else {
            continue;
        };
        waiting.extend(fields.values());
        let text = |keys: &[&str]| keys.iter().find_map(|key| fields.get(*key)?.as_str());
        if let Some((name, tag)) = text(&["image", "imageName"]).map(name_and_tag) {
            found.extend(Version::new(Artifact::Image, name, tag));
        }
        if let Some((name, tag)) =
            text(&["newName", "repository", "image", "name"]).zip(text(&["newTag", "tag"]))
        {
            let name = text(&["registry"])
                .map_or_else(|| name.to_owned(), |host| format!("{host}/{name}"));
            found.extend(Version::new(Artifact::Image, &name, tag));
        }
        let chart = text(&["chart"]).or(text(&["repository", "repo"]).and(text(&["name"])));
        // Renovate knows these charts of a registry by their whole address.
        let registry = text(&["repoURL", "url"]).and_then(|url| {
            url.strip_prefix("oci://")
                .or(chart.and(Some(url)).filter(|url| !url.contains("://")))
        });
        let name = Vec::from_iter(
            registry
                .map(|url| url.trim_end_matches('/'))
                .into_iter()
                .chain(chart),
        )
        .join("/");
        if let Some(tag) = text(&["version", "targetRevision"]).or(value["ref"]["tag"].as_str()) {
            found.extend(Version::new(Artifact::Chart, &name, tag));
        }
    }
    found
}
