//! Finds a definition among the objects that its parent builds, or that its set generates.

use super::{Blobs, Output, Reading, Stop};
use regraft_alongside::definition::{self, Definition};
use regraft_alongside::{digest, kinds};
use regraft_model::deployer::Link;
use regraft_model::source::is_manifest_name;
use regraft_model::{Object, ObjectKey, Revision};
use regraft_repo::Error;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

/// Most files and objects of all kept parents together.
const MAX_KEPT: usize = 12_000;
/// The newest parents stay in any case: a set and its own parent, before and after a trial's edits.
const MIN_KEPT: usize = 4;
/// The helper lists there the files that a generator read for an Application.
const FILES_ANNOTATION: &str = "regraft.dev/files";

/// The parents that were read last. One of them may have a thousand children.
#[derive(Default)]
pub(in crate::builds) struct Parents(Mutex<VecDeque<Arc<Parent>>>);

/// The definitions in one parent or set.
#[derive(Default)]
struct Parent {
    revision: Revision,
    lineage: Vec<Link>,
    /// The progress of the downloads, if one that it needs has failed.
    lacked_source_at: Option<u64>,
    /// By kind and name. The empty name holds those whose name has an unknown part.
    objects: BTreeMap<[String; 2], Vec<Child>>,
    /// The files that hold objects.
    manifests: Blobs,
    /// All other files, by the closest folder that has a definition. Those under the empty name concern every child.
    others: BTreeMap<String, Blobs>,
    /// Why `objects` does not follow from all files. They are then as single files have them.
    why_not_built: Option<String>,
    /// Its own definition, and the files of that.
    inherited: (Vec<Object>, String, Blobs),
}

struct Child {
    /// JSON.
    text: String,
    files: Vec<String>,
}

/// The definition of one unit or set at one revision.
pub(super) struct Defined<'a> {
    pub(super) definition: Definition<'a>,
    /// Why Git may define it otherwise.
    doubt: Option<String>,
    /// Changes whenever the definition may give other objects.
    pub(super) inputs: String,
    /// The part of `inputs` besides its objects.
    unapplied: String,
    /// The digest of the Secrets in Git that hold some of its values.
    pub(super) secret_values: Option<String>,
    pub(super) files: Blobs,
}

impl<'a> Defined<'a> {
    pub(super) fn usable(&self) -> Result<&Definition<'a>, String> {
        self.doubt.clone().map_or(Ok(&self.definition), Err)
    }
}

impl Reading<'_> {
    /// The definition of one link of the lineage.
    pub(super) fn definition(&self, level: usize) -> Result<Defined<'_>, Error> {
        let link = &self.recipe.lineage[level];
        let live = || Definition::live(link, &self.recipe.origin);
        let mut defined = Defined {
            definition: live(),
            doubt: None,
            inputs: String::new(),
            unapplied: String::new(),
            secret_values: None,
            files: Blobs::new(),
        };
        if level + 1 < self.recipe.lineage.len() {
            self.parent(level + 1)?.define(&mut defined);
        }
        // Its own files say more than a stand-in would.
        if defined.doubt.is_some() && !link.paths.is_empty() && (level > 0 || !link.has_values) {
            (defined.definition, defined.doubt) = (live(), None);
        }
        Ok(defined)
    }

    fn parent(&self, level: usize) -> Result<Arc<Parent>, Error> {
        let kept = || {
            self.builds
                .parents
                .0
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        let (lineage, progress) = (
            &self.recipe.lineage[level..],
            self.builds.fetcher.progress(),
        );
        let is_wanted = |parent: &&Arc<Parent>| {
            parent.revision == *self.revision
                && parent.lineage == lineage
                && parent.lacked_source_at.is_none_or(|at| at == progress)
        };
        if let Some(parent) = kept().iter().find(is_wanted) {
            self.lacks_source.set(parent.lacked_source_at.is_some());
            return Ok(Arc::clone(parent));
        }
        let parent = self.read_parent(level)?;
        let parent = Arc::new(Parent {
            revision: self.revision.clone(),
            lineage: lineage.to_vec(),
            lacked_source_at: self.lacks_source.get().then_some(progress),
            ..parent
        });
        let (mut kept, mut size) = (kept(), 0);
        kept.push_front(Arc::clone(&parent));
        let fitting = kept.iter().take_while(|parent| {
            size += 1
                + parent.objects.len()
                + parent.manifests.len()
                + parent.others.values().map(Blobs::len).sum::<usize>();
            size <= MAX_KEPT
        });
        let fitting = fitting.count();
        kept.truncate(fitting.max(MIN_KEPT));
        Ok(parent)
    }

    fn read_parent(&self, level: usize) -> Result<Parent, Error> {
        let (defined, paths) = (self.definition(level)?, &self.recipe.lineage[level].paths);
        let mut parent = if let Some(set) = defined.definition.set() {
            let (Output { objects, files, .. }, problems) = self.generate(&set)?;
            if let Err(Stop::Failed(error)) = self.check(&problems) {
                return Err(error);
            }
            let failure = problems
                .first()
                .map(|problem| format!("its templates fail with {}", problem.reason));
            Parent {
                manifests: files,
                why_not_built: defined.doubt.clone().or(failure),
                ..Parent::of(
                    Output {
                        objects,
                        ..Output::default()
                    },
                    paths,
                )
            }
        } else {
            match defined
                .usable()
                .map_err(Stop::from)
                .and_then(|definition| self.output(definition))
            {
                Ok(output) => Parent::of(output, paths),
                Err(Stop::NotBuilt(why)) => Parent {
                    why_not_built: Some(why),
                    ..Parent::of(self.as_written(paths)?, paths)
                },
                Err(Stop::Failed(error)) => return Err(error),
            }
        };
        // Only a stand-in needs the objects, and only those from Git.
        let Definition { object, others, .. } = defined.definition;
        let is_needed =
            !defined.inputs.is_empty() && (parent.why_not_built.is_some() || paths.is_empty());
        let objects = [object].into_iter().chain(others).filter(|_| is_needed);
        parent.inherited = (objects.collect(), defined.unapplied, defined.files);
        Ok(parent)
    }

    /// The objects in the files of a folder that cannot be built.
    fn as_written(&self, paths: &[String]) -> Result<Output, Error> {
        let (files, tree) = (
            self.files_below(paths)?,
            self.repository.tree(self.revision)?,
        );
        let mut objects = Vec::new();
        let mut budget = regraft_render::YamlBudget::default();
        for path in files.keys().filter(|path| is_manifest_name(path)) {
            let documents = budget.values(path, &tree.bytes(path)?).0.into_iter();
            objects.extend(documents.map(|(location, value)| (Object(value), location)));
        }
        // Patches have the name of their object, and stay among the other files.
        let mut seen = BTreeSet::new();
        objects.retain(|(object, _)| {
            !object.name().is_empty()
                && seen.insert((object.kind().to_owned(), object.name().to_owned()))
        });
        Ok(Output {
            objects,
            files,
            is_partial: true,
        })
    }
}

impl Parent {
    fn of(Output { objects, files, .. }: Output, paths: &[String]) -> Self {
        let is_definition = |object: &Object| kinds::contains(object.group(), object.kind());
        let defining = objects.iter().filter(|(object, _)| is_definition(object));
        let mut folders = BTreeSet::from_iter(
            defining.filter_map(|(_, location)| ancestors(&location.file).next()),
        );
        folders.retain(|own| !paths.iter().any(|path| path == own));
        // A kustomization is the place of the objects that it generates, and may patch any other.
        let is_kustomization = |file: &str| {
            regraft_render::KUSTOMIZATIONS
                .iter()
                .any(|name| file.ends_with(name))
        };
        let manifests = BTreeSet::from_iter(
            objects
                .iter()
                .map(|(_, location)| &location.file)
                .filter(|file| !is_kustomization(file)),
        );
        let mut parent = Self::default();
        for (path, blob) in files {
            let owner = ancestors(&path)
                .find(|above| folders.contains(above))
                .unwrap_or_default()
                .to_owned();
            let files = if manifests.contains(&path) {
                &mut parent.manifests
            } else {
                parent.others.entry(owner).or_default()
            };
            files.insert(path, blob);
        }
        let kept = objects
            .iter()
            .filter(|(object, _)| is_definition(object) || object.key().holds_settings());
        for (object, location) in kept {
            let name = Some(object.name()).filter(|name| !name.contains("${"));
            let files = object
                .annotation(FILES_ANNOTATION)
                .unwrap_or(&location.file);
            let children = parent
                .objects
                .entry([object.kind(), name.unwrap_or_default()].map(str::to_owned));
            children.or_default().push(Child {
                text: object.0.to_string(),
                files: files.lines().map(str::to_owned).collect(),
            });
        }
        parent
    }

    /// Replaces a live definition with that of this revision.
    fn define(&self, defined: &mut Defined<'_>) {
        let (key, definition) = (defined.definition.object.key(), &mut defined.definition);
        let mut found = self.candidates(definition);
        let is_unclear = found.is_empty()
            || found
                .windows(2)
                .any(|pair| pair[0].0.0["spec"] != pair[1].0.0["spec"]);
        let why = self
            .why_not_built
            .as_ref()
            .map(|why| format!("its parent application cannot be built: {why}"));
        defined.doubt = why.or_else(|| {
            is_unclear
                .then(|| "regraft cannot tell which object in the parent application's manifests defines this application".to_owned())
        });
        if let Some((own, own_files)) = found.first().cloned() {
            let written = own.namespace().to_owned();
            let beside = |key: &ObjectKey| {
                self.named(key).into_iter().find(|(other, _)| {
                    ["", &written].contains(&other.namespace())
                        || definition::fits(other.namespace(), &key.namespace)
                })
            };
            definition.set_object(own);
            let others = Vec::from_iter(definition.references().iter().filter_map(beside));
            let secrets = others
                .iter()
                .filter(|(object, _)| object.kind() == "Secret" && key.kind == "HelmRelease");
            let secrets = Vec::from_iter(secrets.map(|(object, files)| {
                let file = files.first().filter(|_| *files != own_files);
                json!([object.0, file.and_then(|file| self.manifests.get(file))])
            }));
            defined.secret_values =
                (!secrets.is_empty()).then(|| digest(&json!(secrets).to_string()));
            definition.others = others.iter().map(|(object, _)| object.clone()).collect();
            found.extend(others);
        }
        let inputs = |object| definition::inputs(object, &key.name);
        let places = Vec::from_iter(found.iter().flat_map(|(_, files)| *files));
        let near = if found.is_empty() {
            Vec::from_iter(self.others.values().flatten().chain(&self.manifests))
        } else {
            let folders = places.iter().flat_map(|file| ancestors(file)).chain([""]);
            folders
                .filter_map(|folder| self.others.get(folder))
                .flatten()
                .collect()
        };
        let (objects, unapplied, inherited_files) = &self.inherited;
        if self.why_not_built.is_some() || found.is_empty() {
            defined.unapplied =
                json!([near, Vec::from_iter(objects.iter().map(inputs)), unapplied]).to_string();
        }
        let own = Vec::from_iter(found.iter().map(|(object, _)| inputs(object)));
        defined.inputs = json!([own, defined.unapplied, defined.secret_values]).to_string();
        let holding = places
            .iter()
            .filter_map(|file| self.manifests.get_key_value(*file));
        let files = near.into_iter().chain(holding).chain(inherited_files);
        defined.files = files
            .map(|(path, blob)| (path.clone(), blob.clone()))
            .collect();
    }

    /// The objects that may be a live one. A generator with unknown parameters gives several.
    fn candidates(&self, definition: &Definition<'_>) -> Vec<(Object, &[String])> {
        let key = definition.object.key();
        let mut found = self.named(&key);
        if found.len() == 1 {
            return found;
        }
        if found.is_empty() {
            found = self.named(&ObjectKey {
                name: String::new(),
                ..key.clone()
            });
        }
        found.retain(|(object, _)| definition.may_be(object));
        let unknown = |object: &Object| object.0.to_string().matches("${").count();
        let fewest = found.iter().map(|(object, _)| unknown(object)).min();
        found.retain(|(object, _)| Some(unknown(object)) == fewest);
        definition::closest(
            &key.name,
            found
                .into_iter()
                .map(|(object, files)| ((object, files), files.join(" "))),
        )
    }

    /// The objects of a name, with their files. A variable may give the live object another namespace.
    fn named(&self, key: &ObjectKey) -> Vec<(Object, &[String])> {
        let children = self
            .objects
            .get(&[key.kind.clone(), key.name.clone()])
            .into_iter()
            .flatten();
        let all = children.filter_map(|child| {
            Some((
                serde_json::from_str::<Object>(&child.text).ok()?,
                &child.files[..],
            ))
        });
        let (same, others): (Vec<_>, Vec<_>) =
            all.partition(|(object, _)| object.namespace() == key.namespace);
        if same.is_empty() { others } else { same }
    }
}

/// The folders above a file, the closest first, without the root.
fn ancestors(path: &str) -> impl Iterator<Item = &str> + Clone {
    path.rmatch_indices('/').map(|(end, _)| &path[..end])
}
