//! The live objects that a recipe holds: a unit, and the sets and parents that define it.

use crate::artifacts::{Generated, OVERLAYS, Overlays};
use crate::definition::{Definition, generators};
use crate::flux::source_key;
use crate::kinds::{APPLICATION, HELM_CHART};
use crate::places::MAX_PARENTS;
use crate::unit::{Source, commit_in};
use crate::{Hub, Origin, Place, Running, Unit, argocd, items, text};
use regraft_model::deployer::{Link, Recipe, Side};
use regraft_model::{Object, Revision};
use serde_json::{Value, json};
use std::sync::Arc;

impl Hub {
    /// How one side of a unit builds its objects.
    #[must_use]
    pub fn recipe(&self, unit: &Unit, side: Side) -> Option<Recipe> {
        let Place { origin, recipe, .. } = self.places(unit).remove(&side)?;
        let (mut lineage, mut needed, mut child) = (vec![self.link(unit, &origin)], 1, unit);
        for _ in 0..MAX_PARENTS {
            if let Some(set) = self.set_of(child) {
                lineage.push(Link {
                    object: Arc::clone(self.texts.get(&set.key())?),
                    ..Link::default()
                });
                if file_generators(set).any(|generator| reads(generator, &origin)) {
                    needed = lineage.len();
                }
            }
            let Some(parent) = self.parent_of(child) else {
                break;
            };
            lineage.push(self.link(parent, &origin));
            if self
                .source(parent)
                .is_some_and(|place| place.origin.is_same(&origin))
            {
                needed = lineage.len();
                if !parent.spec.has_values {
                    break;
                }
            }
            child = parent;
        }
        lineage.truncate(needed);
        lineage.shrink_to_fit();
        Some(Recipe {
            lineage,
            origin: (origin.url, origin.reference),
            ..recipe
        })
    }

    /// The commits of one repository that a unit and its parents have applied, the newest of each first.
    #[must_use]
    pub fn history(&self, unit: &Unit, origin: &Origin) -> Vec<Revision> {
        let chain = self.chain(unit).into_iter();
        let here = chain.filter(|unit| {
            self.source(unit)
                .is_some_and(|place| place.origin.is_same(origin))
        });
        here.flat_map(|unit| unit.status.history.clone()).collect()
    }

    /// The published charts and the pinned repositories that a unit names itself.
    #[must_use]
    pub fn downloads(&self, unit: &Unit) -> Vec<regraft_model::sources::Source> {
        let origin = self
            .source(unit)
            .map_or_else(|| Origin::new("", ""), |place| place.origin);
        let link = self.link(unit, &origin);
        let parts = Definition::live(&link, &(origin.url, origin.reference)).parts(&|_| None);
        parts
            .into_iter()
            .flatten()
            .flat_map(|part| part.options.sources.named.into_values())
            .collect()
    }

    fn link(&self, unit: &Unit, origin: &Origin) -> Link {
        let mut keys = Vec::from_iter(self.providers(unit).map(Object::key));
        if let Source::Flux(key) = &unit.spec.source {
            let chart = self.texts.get(key).filter(|_| HELM_CHART.has(key));
            keys.extend(
                chart
                    .map(|chart| source_key(&parsed(chart).0["spec"]["sourceRef"], &key.namespace)),
            );
            keys.push(key.clone());
        }
        let mut link = Link {
            object: Arc::clone(&unit.spec.text),
            sources: keys
                .iter()
                .filter_map(|key| self.texts.get(key).cloned())
                .collect(),
            paths: Vec::new(),
            versions: unit.spec.versions.clone(),
            has_values: unit.spec.has_values,
        };
        if let Some(Generated { overlays, .. }) = self.generated(unit)
            && overlays != Overlays::default()
            && let Some(artifact) = link.sources.last_mut()
        {
            let mut object = parsed(artifact).0;
            object[OVERLAYS] = json!(overlays);
            *artifact = object.to_string().into();
        }
        match self.source(unit) {
            Some(place) if place.origin.is_same(origin) => link.paths = place.recipe.source.paths,
            Some(Place {
                origin,
                running: Running::At(commit) | Running::AsBefore(Some(commit)),
                ..
            }) => {
                link.versions.push((origin.to_string(), commit.0));
            }
            Some(_) => {}
            // A range of tags.
            None => link.versions.extend(self.fetcher(unit).and_then(|source| {
                let origin = Origin::new(
                    source.text("/spec/url"),
                    source.0["spec"]["ref"]["semver"].as_str()?,
                );
                Some((
                    origin.to_string(),
                    commit_in(source.text("/status/artifact/revision"))?.0,
                ))
            })),
        }
        link
    }
}

/// The fields of an object that decide a build.
pub(crate) fn text_of(object: &Object) -> Arc<str> {
    let (spec, status) = (&object.0["spec"], &object.0["status"]);
    let mut kept = json!({
        "apiVersion": object.0["apiVersion"],
        "kind": object.kind(),
        "metadata": {"name": object.name(), "namespace": object.namespace()},
        "spec": spec,
    });
    if let Some(spec) = kept["spec"].as_object_mut() {
        spec.retain(|name, _| {
            !["suspend", "interval", "retryInterval", "timeout"].contains(&name.as_str())
        });
    }
    if object.kind() == APPLICATION.kind {
        kept["spec"] = json!({"sources": argocd::sources(spec), "destination": spec["destination"], "project": spec["project"]});
    }
    if status["sourceType"] == "Plugin" || status["exportedInputs"].is_array() {
        kept["status"] =
            json!({"sourceType": status["sourceType"], "exportedInputs": status["exportedInputs"]});
    }
    if argocd::has_oci_manifests(object) {
        kept["status"]["hasOciManifests"] = true.into();
    }
    kept.to_string().into()
}

pub(crate) fn parsed(text: &str) -> Object {
    Object(serde_json::from_str(text).unwrap_or_default())
}

/// The generators of an ApplicationSet that read files in Git.
pub(crate) fn file_generators(set: &Object) -> impl Iterator<Item = &Value> {
    let git = generators(&set.0["spec"], "git").into_iter();
    git.filter(|generator| !items(&generator["files"]).is_empty())
}

/// None if another generator fills it in.
pub(crate) fn generator_origin(generator: &Value) -> Option<Origin> {
    let (url, revision) = (text(&generator["repoURL"]), text(&generator["revision"]));
    (!url.contains("{{") && !revision.contains("{{")).then(|| Origin::new(url, revision))
}

/// Whether a Git generator may read a branch.
pub(crate) fn reads(generator: &Value, origin: &Origin) -> bool {
    generator_origin(generator).is_none_or(|read| read.is_same(origin))
}
