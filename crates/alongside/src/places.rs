//! Follows a unit through its sources and parents to the files in Git.

use crate::kinds::{EXTERNAL_ARTIFACT, GIT_REPOSITORY, HELM_RELEASE, OCI_REPOSITORY};
use crate::lineage::{file_generators, generator_origin};
use crate::unit::{Origin, Running, Source, commit_in};
use crate::{Hub, Phase, Unit, first_of, text};
use regraft_model::deployer::{Recipe, Side};
use regraft_model::{Object, Timestamp};
use std::collections::BTreeMap;

/// Most parents that are followed. They may apply each other.
pub(crate) const MAX_PARENTS: usize = 4;

/// One repository whose commits change a unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The repository.
    pub origin: Origin,
    /// Its folders. [`Hub::recipe`] gives the rest.
    pub recipe: Recipe,
    /// The commit that has reached the unit.
    pub running: Running,
    /// Present if `running` comes from another object. New files then run only once this text has changed.
    pub attempt: Option<String>,
}

impl Hub {
    /// The repositories of a unit. If one holds both sides, it counts as the source.
    #[must_use]
    pub fn places(&self, unit: &Unit) -> BTreeMap<Side, Place> {
        let (mut source, mut definition) = (self.source(unit), self.definition(unit));
        if let Some(source) = &mut source
            && let Some(definition) =
                definition.take_if(|definition| definition.origin.is_same(&source.origin))
        {
            source.recipe = Recipe {
                source: std::mem::take(&mut source.recipe.source),
                ..definition.recipe
            };
            if source.attempt.is_some() {
                source.running = definition.running;
            }
        }
        let sides = [(Side::Source, source), (Side::Definition, definition)];
        sides
            .into_iter()
            .filter_map(|(side, place)| Some((side, place?)))
            .collect()
    }

    /// A text that changes when a unit gets a new commit. A generator of files names none, so its values count.
    #[must_use]
    pub fn release_mark(&self, unit: &Unit) -> Option<String> {
        let generated = self
            .definition(unit)
            .filter(|place| place.running == Running::Head);
        let commit = unit.commit().map(|commit| commit.0);
        let marks = commit
            .into_iter()
            .chain(generated.and_then(|place| place.attempt));
        marks.reduce(|commit, attempt| commit + &attempt)
    }

    /// Since when a unit and its parents have applied nothing new; none if new values may be on their way to it.
    #[must_use]
    pub fn unchanged_since(&self, unit: &Unit) -> Option<Timestamp> {
        let only_chooses_folder =
            self.set_of(unit).is_some() && !unit.spec.has_values && !names_version(unit);
        let Some(definition) = self.definition(unit).filter(|_| !only_chooses_folder) else {
            return applied_at(unit);
        };
        let is_parent_behind = self.source(unit).is_some_and(|source| {
            source.origin.is_same(&definition.origin) && source.running != definition.running
        });
        if is_parent_behind || definition.running == Running::Head {
            return None;
        }
        let mut chain = self.chain(unit).into_iter();
        chain.try_fold(Timestamp::default(), |newest, unit| {
            Some(newest.max(applied_at(unit)?))
        })
    }

    /// Whether an OCIRepository names the one version of a unit's chart.
    #[must_use]
    pub fn has_pinned_chart(&self, unit: &Unit) -> bool {
        self.fetcher(unit).is_some_and(|source| {
            source.kind() == OCI_REPOSITORY.kind && source.text("/spec/ref/semver").is_empty()
        })
    }

    /// The Flux source that fetches a unit's files.
    pub(crate) fn fetcher(&self, unit: &Unit) -> Option<&Object> {
        let Source::Flux(key) = &unit.spec.source else {
            return None;
        };
        if EXTERNAL_ARTIFACT.has(key) {
            return Some(self.generated(unit)?.repository);
        }
        self.others.get(key)
    }

    /// A unit, and its parents up to the first one whose files are in Git.
    pub(crate) fn chain<'a>(&'a self, unit: &'a Unit) -> Vec<&'a Unit> {
        let mut chain = vec![unit];
        for parent in std::iter::successors(self.parent_of(unit), |unit| self.parent_of(unit))
            .take(MAX_PARENTS)
        {
            chain.push(parent);
            if self.source(parent).is_some() {
                break;
            }
        }
        chain
    }

    pub(crate) fn source(&self, unit: &Unit) -> Option<Place> {
        let mut folder = unit.spec.folder.clone();
        let (origin, fetched) = match &unit.spec.source {
            Source::Pinned => return None,
            Source::Git(origin) => (origin.clone(), None),
            Source::Flux(key) => {
                let fetcher = self.fetcher(unit)?;
                if let Some(generated) = self.generated(unit) {
                    folder.paths = generated.paths;
                }
                let is_artifact = !GIT_REPOSITORY.has(key);
                let (origin, revision) = followed_by(fetcher)?;
                (
                    origin,
                    (is_artifact || HELM_RELEASE.has(&unit.key)).then_some(revision),
                )
            }
        };
        let running = match fetched.map_or_else(|| unit.commit(), commit_in) {
            Some(commit) if !unit.status.is_outdated => Running::At(commit),
            guess => Running::AsBefore(guess),
        };
        Some(Place {
            origin,
            recipe: Recipe {
                source: folder,
                ..Recipe::default()
            },
            running,
            attempt: fetched.map(|_| unit.status.attempt.clone()),
        })
    }

    fn definition(&self, unit: &Unit) -> Option<Place> {
        let chain = self.chain(unit);
        let mut place = chain[1..]
            .last()
            .and_then(|parent| self.source(parent))
            .map(|parent| Place {
                recipe: Recipe {
                    parent: parent.recipe.source,
                    ..Recipe::default()
                },
                ..parent
            });
        let defined = &chain[..chain.len() - usize::from(place.is_some())];
        let mut generators = defined
            .iter()
            .filter_map(|unit| self.set_of(unit))
            .flat_map(file_generators);
        if let Some(origin) = generators.find_map(|generator| {
            generator_origin(generator).or_else(|| Some(self.source(unit)?.origin))
        }) {
            let parent = place.filter(|parent| parent.origin.is_same(&origin));
            place = Some(Place {
                origin,
                recipe: parent.map(|parent| parent.recipe).unwrap_or_default(),
                running: Running::Head,
                attempt: None,
            });
        }
        Some(Place {
            attempt: Some(unit.status.attempt.clone()),
            ..place?
        })
    }
}

fn applied_at(unit: &Unit) -> Option<Timestamp> {
    unit.status
        .applied_at
        .filter(|_| *unit.phase() == Phase::Applied)
}

/// Whether an Application's `targetRevision` looks like a tag.
fn names_version(unit: &Unit) -> bool {
    matches!(&unit.spec.source, Source::Git(origin) if is_version(&origin.reference))
}

fn is_version(name: &str) -> bool {
    name.trim_start_matches('v')
        .starts_with(|c: char| c.is_ascii_digit())
}

/// The branch that a Flux source follows, and its fetched revision; none if it is pinned.
pub(crate) fn followed_by(source: &Object) -> Option<(Origin, &str)> {
    let (reference, artifact) = (&source.0["spec"]["ref"], &source.0["status"]["artifact"]);
    if source.kind() == OCI_REPOSITORY.kind {
        let [url, revision] = ["source", "revision"]
            .map(|name| text(&artifact["metadata"][format!("org.opencontainers.image.{name}")]));
        let (branch, _) = revision
            .split_once('@')
            .or_else(|| revision.rsplit_once('/'))?;
        let is_pinned = !reference["digest"].is_null()
            || is_version(text(&reference["tag"]))
            || is_version(branch);
        return (!is_pinned && !url.is_empty()).then(|| (Origin::new(url, branch), revision));
    }
    let branch = match ["commit", "name", "semver", "tag"].map(|field| text(&reference[field])) {
        ["", "", "", ""] => first_of([text(&reference["branch"]), "master"]),
        ["", name, ..] => name.strip_prefix("refs/heads/")?,
        _ => return None,
    };
    Some((
        Origin::new(source.text("/spec/url"), branch),
        text(&artifact["revision"]),
    ))
}
