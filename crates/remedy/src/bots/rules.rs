//! How each bot is told to skip one version.

use super::versions::{Artifact, Version};
use regraft_model::field::Step;
use regraft_model::{FieldPath, Object};
use serde_json::{Value, json};

/// An ImageRepository has this exclusion until it names its own.
pub(super) const FLUX_DEFAULT: &str = r"^.*\.sig$";
/// The API server refuses an ImageRepository with more exclusions.
pub(super) const MAX_EXCLUSIONS: usize = 25;
pub(super) const UPDATER: &str = "argocd-image-updater.argoproj.io";

/// A field of a bot's configuration, with the value that skips a version.
#[derive(Clone, Debug)]
pub(super) struct SkipRule {
    pub(super) field: FieldPath,
    /// The whole new value; none if the bot skips the version already.
    pub(super) value: Option<Value>,
    /// The part of it that names the version.
    pub(super) entry: Value,
    /// The name or pattern of the applications that it is for; empty for all.
    pub(super) applications: String,
}

impl SkipRule {
    /// `list` is the list in effect, which a new field would replace.
    fn appending(steps: Vec<Step>, list: &[Value], entry: Value) -> Self {
        Self {
            field: FieldPath::new(steps),
            value: (!list.contains(&entry)).then(|| list.iter().chain([&entry]).cloned().collect()),
            entry,
            applications: String::new(),
        }
    }
}

/// A rule with `allowedVersions` would replace the limits of earlier rules and presets. This one only adds to them.
pub(super) fn of_renovate(configuration: &Object, version: &Version) -> SkipRule {
    let matcher = match version.artifact {
        Artifact::Image => "matchPackageNames",
        Artifact::Chart => "matchDepNames",
    };
    let rule = json!({matcher: [version.name], "matchNewValue": format!("/{}/", version.pattern()), "enabled": false});
    SkipRule::appending(
        fields(&["packageRules"]),
        configuration.list("/packageRules"),
        rule,
    )
}

/// The rules for an object of Flux or Argo CD Image Updater that follows the image.
pub(super) fn of_object(object: &Object, version: &Version) -> Vec<SkipRule> {
    match (object.group(), object.kind()) {
        ("image.toolkit.fluxcd.io", "ImageRepository")
            if version.is_of(object.text("/spec/image")) =>
        {
            let list = match object.list("/spec/exclusionList") {
                [] => &[json!(FLUX_DEFAULT)],
                list => list,
            };
            vec![SkipRule::appending(
                fields(&["spec", "exclusionList"]),
                list,
                json!(version.pattern()),
            )]
        }
        (UPDATER, "ImageUpdater") => of_image_updater(object, version),
        ("argoproj.io", "Application") => of_annotations(object, &["metadata"], version),
        ("argoproj.io", "ApplicationSet") => {
            of_annotations(object, &["spec", "template", "metadata"], version)
        }
        _ => Vec::new(),
    }
}

fn of_image_updater(object: &Object, version: &Version) -> Vec<SkipRule> {
    let mut rules = Vec::new();
    for (outer, reference) in object.list("/spec/applicationRefs").iter().enumerate() {
        for (inner, image) in reference["images"]
            .as_array()
            .into_iter()
            .flatten()
            .enumerate()
        {
            if !image["imageName"]
                .as_str()
                .is_some_and(|name| version.is_of(name))
            {
                continue;
            }
            // The innermost list replaces the others.
            let mut levels = [image, reference, &object.0["spec"]].into_iter();
            let list =
                levels.find_map(|level| level["commonUpdateSettings"]["ignoreTags"].as_array());
            let mut steps = fields(&["spec", "applicationRefs"]);
            steps.extend([
                Step::At(outer),
                Step::Field("images".to_owned()),
                Step::At(inner),
            ]);
            steps.extend(fields(&["commonUpdateSettings", "ignoreTags"]));
            rules.push(SkipRule {
                applications: reference["namePattern"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned(),
                ..SkipRule::appending(steps, list.map_or(&[], Vec::as_slice), json!(version.tag))
            });
        }
    }
    rules
}

fn of_annotations(object: &Object, path: &[&str], version: &Version) -> Vec<SkipRule> {
    let metadata = path.iter().fold(&object.0, |value, key| &value[key]);
    let annotation = |name: &str| metadata["annotations"][format!("{UPDATER}/{name}")].as_str();
    let images = annotation("image-list").unwrap_or_default().split(',');
    let aliases = images.filter_map(|image| image.trim().split_once('='));
    let rules = aliases
        .filter(|(_, image)| version.is_of(image))
        .map(|(alias, _)| {
            let (name, tag) = (
                format!("{}.ignore-tags", alias.replace('/', "_")),
                &version.tag,
            );
            // The image's annotation replaces the application's.
            let value = match annotation(&name).or(annotation("ignore-tags")) {
                None | Some("") => Some(json!(tag)),
                Some(list) if list.split(',').any(|known| known.trim() == tag) => None,
                Some(list) => Some(json!(format!("{list}, {tag}"))),
            };
            let mut steps = fields(path);
            steps.extend(fields(&["annotations", &format!("{UPDATER}/{name}")]));
            SkipRule {
                field: FieldPath::new(steps),
                value,
                entry: json!(tag),
                applications: metadata["name"].as_str().unwrap_or_default().to_owned(),
            }
        });
    rules.collect()
}

/// The line to add to a configuration that regraft has not found. `author` is in lower case.
pub(super) fn advice(author: &str, version: &Version) -> String {
    let Version { name, tag, .. } = version;
    if author.contains("renovate") {
        let rule = of_renovate(&Object(Value::Null), version).entry;
        format!("add `{rule}` to `packageRules` in Renovate's configuration")
    } else if author.contains("dependabot") {
        format!(
            "add `- {{dependency-name: \"{}\", versions: [\"{tag}\"]}}` to `ignore` in .github/dependabot.yml",
            without_registry(name)
        )
    } else if author.contains("flux") {
        format!(
            "add `- \"{}\"` to `spec.exclusionList` of the ImageRepository for {name}",
            version.pattern()
        )
    } else if author.contains("argo") {
        format!(
            "add `- \"{tag}\"` to `commonUpdateSettings.ignoreTags` of {name} in its ImageUpdater; with annotations, add \
             `{UPDATER}/ALIAS.ignore-tags: \"{tag}\"` to the Application"
        )
    } else {
        format!("make the bot skip {version}")
    }
}

fn without_registry(name: &str) -> &str {
    let parts = name
        .split_once('/')
        .filter(|(host, _)| host.contains(['.', ':']));
    parts.map_or(name, |(_, path)| path)
}

fn fields(names: &[&str]) -> Vec<Step> {
    names
        .iter()
        .map(|name| Step::Field((*name).to_owned()))
        .collect()
}
