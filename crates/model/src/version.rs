//! Versions of images and charts, and the fleet's memory of the bad ones. All of this is recorded since format 5.

use crate::{
    ApplicationName, ClusterName, IncidentId, Object, RepositoryName, SourceTree, Timestamp, words,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;

/// Longest name or tag in bytes, as registries limit names.
const MAX_NAME_BYTES: usize = 255;
/// These tags name another image every day.
const MOVING_TAGS: [&str; 8] = [
    "", "latest", "main", "master", "stable", "edge", "nightly", "develop",
];
/// `sha256:` and twelve digits, as Docker shows a digest.
const DIGEST_CHARS: usize = 19;

words! {
    /// The kinds of things that have versions.
    pub enum Artifact {
        /// A container image.
        Image => "image",
        /// A Helm chart.
        Chart => "chart",
    }
}

/// One version of an image or a chart. All spellings of it are equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Version {
    /// Its kind.
    pub artifact: Artifact,
    /// An image's name without the parts that Docker Hub implies, or a chart's name without its registry.
    pub name: String,
    /// The tag or the chart's version. The start of a digest stands for a tag that moves.
    pub tag: String,
}

/// A version that takes the place of another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct VersionChange {
    /// The tag before; absent for a new image or chart.
    pub from: Option<String>,
    /// The new version.
    pub to: Version,
}

/// A version whose revert regraft has verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BadVersion {
    /// The version.
    pub version: Version,
    /// How it failed. It names no application and no cluster.
    pub symptom: String,
    /// When the revert was verified.
    pub at: Timestamp,
    /// Absent for a reader who may not see that application.
    pub origin: Option<FailedIn>,
    /// Whether the version has had a good verdict since. The mark then only informs.
    pub is_weakened: bool,
}

/// Where a version failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailedIn {
    /// The application.
    pub application: ApplicationName,
    /// Its repository.
    pub repository: RepositoryName,
    /// The first of the clusters.
    pub cluster: ClusterName,
    /// The incident that reverted it.
    pub incident: IncidentId,
}

impl Version {
    /// None for a reference that names no fixed version.
    #[must_use]
    pub fn of_image(reference: &str) -> Option<Self> {
        let (name, mut tag) = name_and_tag(reference);
        if MOVING_TAGS.contains(&tag) {
            tag = reference.split_once('@')?.1.get(..DIGEST_CHARS)?;
        }
        Self::new(Artifact::Image, short_name(name), tag)
    }

    /// None for a range. Flux adds build metadata to a version, so that does not count.
    #[must_use]
    pub fn of_chart(name: &str, version: &str) -> Option<Self> {
        let version = version.trim_start_matches('v').split(['+', '_']).next()?;
        let numbers = Vec::from_iter(version.split('-').next()?.split('.'));
        let is_exact =
            numbers.len() == 3 && numbers.iter().all(|number| number.parse::<u64>().is_ok());
        Self::new(Artifact::Chart, name.rsplit('/').next()?, version).filter(|_| is_exact)
    }

    /// The images of an object, and the chart that its labels name. A decrypted object gives none, because only its files
    /// tell which are secret: see [`Self::public_in`].
    #[must_use]
    pub fn all_in(object: &Object) -> BTreeSet<Self> {
        if object.is_confidential() {
            return BTreeSet::new();
        }
        Self::referenced(object, |_| true)
    }

    /// The versions of an object of these files, without those that come from an encrypted value.
    #[must_use]
    pub fn public_in(object: &Object, files: &SourceTree) -> BTreeSet<Self> {
        Self::referenced(object, |reference| {
            !files.secret_references.contains(reference)
        })
    }

    /// Whether a version of an object of these files comes from an encrypted value.
    #[must_use]
    pub fn is_hidden_in(object: &Object, files: &SourceTree) -> bool {
        !Self::referenced(object, |reference| {
            files.secret_references.contains(reference)
        })
        .is_empty()
    }

    /// `builder/confidential.go` reads the same fields.
    fn referenced(object: &Object, is_wanted: impl Fn(&str) -> bool) -> BTreeSet<Self> {
        let label = object.label("helm.sh/chart");
        let chart = label.filter(|label| is_wanted(label)).and_then(|label| {
            label
                .match_indices('-')
                .find_map(|(at, _)| Self::of_chart(&label[..at], &label[at + 1..]))
        });
        let (mut found, mut waiting) = (BTreeSet::from_iter(chart), vec![&object.0["spec"]]);
        while let Some(value) = waiting.pop() {
            match value {
                Value::Array(items) => waiting.extend(items),
                Value::Object(fields) => {
                    let image = value["image"].as_str().or(value["imageName"].as_str());
                    let image = image.filter(|image| is_wanted(image));
                    found.extend(image.and_then(Self::of_image));
                    waiting.extend(fields.values());
                }
                _ => {}
            }
        }
        found
    }

    /// Whether a person means it by `NAME:TAG`. The name may lack its registry.
    #[must_use]
    pub fn is_meant_by(&self, text: &str) -> bool {
        let own = format!("/{self}");
        let spellings = [
            Self::of_image(text),
            text.rsplit_once(':')
                .and_then(|(name, tag)| Self::of_chart(name, tag)),
        ];
        let mut spellings = spellings
            .iter()
            .flatten()
            .filter(|other| other.artifact == self.artifact);
        spellings.any(|other| own.ends_with(&format!("/{other}")))
    }

    /// `web`, or `chart web`.
    #[must_use]
    pub fn title(&self) -> String {
        match self.artifact {
            Artifact::Image => self.name.rsplit('/').next().unwrap_or_default().to_owned(),
            Artifact::Chart => format!("chart {}", self.name),
        }
    }

    /// Whether both are versions of the same image or chart.
    #[must_use]
    pub fn is_related(&self, other: &Self) -> bool {
        self.artifact == other.artifact && self.name == other.name
    }

    /// Whether a digest stands for its tag.
    #[must_use]
    pub fn is_digest(&self) -> bool {
        self.tag.contains(':')
    }

    fn new(artifact: Artifact, name: &str, tag: &str) -> Option<Self> {
        let is_plain = |text: &str| {
            (1..=MAX_NAME_BYTES).contains(&text.len())
                && text
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "._-/:".contains(c))
        };
        (is_plain(name) && is_plain(tag)).then(|| Self {
            artifact,
            name: name.to_owned(),
            tag: tag.to_owned(),
        })
    }
}

impl VersionChange {
    /// Whether it returns to the version before an earlier change.
    #[must_use]
    pub fn undoes(&self, earlier: &Self) -> bool {
        self.to.is_related(&earlier.to) && Some(&self.to.tag) == earlier.from.as_ref()
    }

    /// The versions that only `after` has.
    #[must_use]
    pub fn between(before: &BTreeSet<Version>, after: &BTreeSet<Version>) -> Vec<Self> {
        let change = |to: &Version| {
            let related = before.iter().filter(|old| old.is_related(to));
            let from = related
                .min_by_key(|old| after.contains(old))
                .map(|old| old.tag.clone());
            Self {
                from,
                to: to.clone(),
            }
        };
        after.difference(before).map(change).collect()
    }
}

impl BadVersion {
    /// Most marks of the fleet. The oldest makes room.
    pub const MAX: usize = 1000;

    /// The mark for the readers of a repository. They may belong to another team.
    #[must_use]
    pub fn for_readers_of(&self, repository: &RepositoryName) -> Self {
        let origin = self
            .origin
            .clone()
            .filter(|origin| origin.repository == *repository);
        Self {
            origin,
            ..self.clone()
        }
    }

    /// The mark without its origin, for texts that any team may read.
    #[must_use]
    pub fn for_anybody(&self) -> Self {
        Self {
            origin: None,
            ..self.clone()
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}{}",
            self.name,
            if self.is_digest() { '@' } else { ':' },
            self.tag
        )
    }
}

impl fmt::Display for VersionChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.from {
            Some(from) => write!(f, "{} {from} → {}", self.to.title(), self.to.tag),
            None => write!(f, "{} {}", self.to.title(), self.to.tag),
        }
    }
}

impl fmt::Display for BadVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {} failed in ",
            self.version.title(),
            self.version.tag
        )?;
        match &self.origin {
            Some(origin) => write!(f, "{} (incident {})", origin.cluster, origin.incident)?,
            None => f.write_str("this fleet")?,
        }
        write!(f, ", and its revert helped: {}", self.symptom)
    }
}

/// Splits the reference of an image. It drops a digest.
#[must_use]
pub fn name_and_tag(reference: &str) -> (&str, &str) {
    let reference = reference.split('@').next().unwrap_or_default();
    let parts = reference.rsplit_once(':');
    parts
        .filter(|(_, tag)| !tag.contains('/'))
        .unwrap_or((reference, ""))
}

/// An image's name without the parts that Docker Hub implies.
#[must_use]
pub fn short_name(name: &str) -> &str {
    let implied = ["index.docker.io/", "docker.io/", "library/"];
    implied.iter().fold(name, |name, prefix| {
        name.strip_prefix(prefix).unwrap_or(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn all_spellings_of_a_version_are_equal_and_a_moving_tag_is_none() {
        let digest = format!("sha256:{}", "ab".repeat(32));
        for (reference, expected) in [
            (
                "docker.io/library/nginx:1.27".to_owned(),
                Some("nginx:1.27"),
            ),
            (format!("nginx:1.27@{digest}"), Some("nginx:1.27")),
            (
                format!("r.example.com:5000/web:latest@{digest}"),
                Some("r.example.com:5000/web@sha256:abababababab"),
            ),
            ("r.example.com:5000/web".to_owned(), None),
            ("web:latest".to_owned(), None),
            ("web:${TAG}".to_owned(), None),
        ] {
            let version = Version::of_image(&reference);
            assert_eq!(
                version.as_ref().map(Version::to_string).as_deref(),
                expected
            );
            assert!(version.is_none_or(|version| version.is_meant_by(&reference)
                && version.is_meant_by(&version.to_string())));
        }
        assert_eq!(
            Version::of_chart("ghcr.io/acme/web", "v1.2.3+abc"),
            Version::of_chart("web", "1.2.3")
        );
        assert_eq!(Version::of_chart("web", "1.x"), None);
        let web = Version::of_image("acme/shop-web:2").unwrap();
        assert_eq!(
            ["2", "shop-web:2", "web:2", "shop-web:20"].map(|text| web.is_meant_by(text)),
            [false, true, false, false]
        );
    }

    #[test]
    fn a_decrypted_object_hides_only_the_versions_that_come_from_encrypted_values() {
        let object = Object(json!({
            "metadata": {
                "labels": {"helm.sh/chart": "shop-1.0.0"},
                "annotations": {"regraft.dev/confidential": "salt"},
            },
            "spec": {"containers": [{"image": "web:2"}, {"image": "private:7"}]},
        }));
        let files = SourceTree {
            secret_references: ["private:7".to_owned()].into(),
            ..SourceTree::default()
        };
        let public = Version::public_in(&object, &files);
        let public: Vec<String> = public.iter().map(Version::to_string).collect();
        assert_eq!(public, ["web:2", "shop:1.0.0"]);
        assert!(Version::is_hidden_in(&object, &files));
        assert!(!Version::is_hidden_in(&object, &SourceTree::default()));
    }

    #[test]
    fn a_change_names_the_old_and_the_new_tag() {
        let versions = |chart: &str, images: &[&str]| {
            let containers = Vec::from_iter(images.iter().map(|image| json!({"image": image})));
            Version::all_in(&Object(
                json!({"metadata": {"labels": {"helm.sh/chart": chart}}, "spec": {"containers": containers}}),
            ))
        };
        let before = versions("oauth2-proxy-7.1.0", &["acme/web:1.0.0", "acme/web:1.4.1"]);
        let after = versions(
            "oauth2-proxy-7.2.0-rc.1",
            &["acme/web:1.0.0", "acme/web:1.4.2", "envoy:1"],
        );
        assert_eq!(
            Vec::from_iter(
                VersionChange::between(&before, &after)
                    .iter()
                    .map(ToString::to_string)
            ),
            [
                "web 1.4.1 → 1.4.2",
                "envoy 1",
                "chart oauth2-proxy 7.1.0 → 7.2.0-rc.1"
            ]
        );
    }
}
