//! Finds an application's definition among the objects of its parent, and in the files of its ApplicationSet's generator.

use super::{Blobs, Output, Reading};
use regraft_alongside::{before_wildcard, definition, kinds, matches};
use regraft_model::deployer::{Folder, Recipe};
use regraft_model::source::is_manifest_name;
use regraft_model::{Object, ObjectKey, Revision};
use regraft_repo::Error;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

/// Most files and objects of all kept parents together. The newest two parents stay in any case.
const MAX_KEPT: usize = 12_000;

/// The parents that were read last. One of them may have a thousand children.
#[derive(Default)]
pub(in crate::builds) struct Parents(Mutex<VecDeque<(Revision, Folder, Arc<Parent>)>>);

/// The definitions in one parent.
#[derive(Default)]
struct Parent {
    /// Each object as JSON text, with its file; by kind, name and namespace.
    objects: BTreeMap<[String; 3], (String, String)>,
    /// The files that hold objects.
    manifests: Blobs,
    /// All other files, by the closest folder that has a definition. Those under the empty name concern every child.
    others: BTreeMap<String, Blobs>,
    /// Whether `objects` follows from all files. Otherwise they are as single files have them.
    is_built: bool,
}

/// What defines one application.
#[derive(Default)]
pub(super) struct Definition {
    /// Its own object first.
    objects: Vec<Object>,
    /// Changes whenever the definition may give other objects.
    pub(super) inputs: String,
    pub(super) files: Blobs,
}

impl Definition {
    /// The application's folder with the options of this revision, or why it cannot be built.
    pub(super) fn folder(&self, recipe: &Recipe) -> Result<Folder, String> {
        let live = recipe.source.clone();
        match self.objects.split_first() {
            _ if live.unbuildable.is_some() => Ok(live),
            _ if !recipe.generator_files.is_empty() => {
                Err("an ApplicationSet sets its values".to_owned())
            }
            Some((own, others)) => Ok(Folder {
                options: definition::options(own, others)?,
                ..live
            }),
            None if recipe.definitions.is_empty() || live.options.is_none() => Ok(live),
            None => Err("its parent cannot be built".to_owned()),
        }
    }
}

impl Reading<'_> {
    pub(super) fn definition(&self) -> Result<Definition, Error> {
        let mut found = match self.recipe.definitions[..] {
            [] => Definition::default(),
            _ => self
                .parent()?
                .definition(&self.recipe.definitions, self.unit),
        };
        let mut generated = self.generator_files()?;
        found.inputs += &json!(generated).to_string();
        found.files.append(&mut generated);
        Ok(found)
    }

    fn generator_files(&self) -> Result<Blobs, Error> {
        let patterns = &self.recipe.generator_files;
        let mut files = self.files_below(&Vec::from_iter(
            patterns.iter().map(|pattern| before_wildcard(pattern)),
        ))?;
        let tree = self.repository.tree(self.revision)?;
        files.retain(|path, _| patterns.iter().any(|pattern| matches(pattern, path)));
        let by_path = definition::closest(
            self.unit,
            files.into_iter().map(|file| (file.clone(), file.0)),
        );
        let mut texts = Vec::new();
        for file in by_path {
            let text = String::from_utf8_lossy(&tree.bytes(&file.0)?).into_owned();
            texts.push((file, text));
        }
        Ok(definition::closest(self.unit, texts.into_iter())
            .into_iter()
            .collect())
    }

    fn parent(&self) -> Result<Arc<Parent>, Error> {
        let kept = || {
            self.builds
                .parents
                .0
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        let folder = &self.recipe.parent;
        if let Some((.., parent)) = kept()
            .iter()
            .find(|(revision, known, _)| revision == self.revision && known == folder)
        {
            return Ok(Arc::clone(parent));
        }
        let (output, is_built) = match self.build(folder, "")? {
            Ok(output) => (output, true),
            Err(_) => (self.as_written(folder)?, false),
        };
        let parent = Arc::new(Parent {
            is_built,
            ..Parent::of(output, folder)
        });
        let (mut kept, mut size) = (kept(), 0);
        kept.push_front((self.revision.clone(), folder.clone(), Arc::clone(&parent)));
        let fitting = kept.iter().take_while(|(.., parent)| {
            size += 1
                + parent.objects.len()
                + parent.manifests.len()
                + parent.others.values().map(Blobs::len).sum::<usize>();
            size <= MAX_KEPT
        });
        let fitting = fitting.count();
        kept.truncate(fitting.max(2));
        Ok(parent)
    }

    /// The objects in the files of a folder that cannot be built.
    fn as_written(&self, folder: &Folder) -> Result<Output, Error> {
        let (files, tree) = (
            self.files_below(&folder.paths)?,
            self.repository.tree(self.revision)?,
        );
        let mut objects = Vec::new();
        for path in files.keys().filter(|path| is_manifest_name(path)) {
            let documents = regraft_render::values(path, &tree.bytes(path)?).into_iter();
            objects.extend(documents.map(|(location, value)| (Object(value), location)));
        }
        // Patches have the name of their object, and stay among the other files.
        let mut seen = BTreeSet::new();
        objects.retain(|(object, _)| {
            !object.name().is_empty()
                && seen.insert((object.kind().to_owned(), object.name().to_owned()))
        });
        Ok(Output { objects, files })
    }
}

impl Parent {
    fn of(Output { objects, files }: Output, folder: &Folder) -> Self {
        let is_definition = |object: &Object| kinds::contains(object.group(), object.kind());
        let defining = objects.iter().filter(|(object, _)| is_definition(object));
        let mut folders = BTreeSet::from_iter(
            defining.filter_map(|(_, location)| ancestors(&location.file).next()),
        );
        folders.retain(|own| !folder.paths.iter().any(|path| path == own));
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
        parent.objects.extend(kept.map(|(object, location)| {
            (
                [object.kind(), object.name(), object.namespace()].map(str::to_owned),
                (object.0.to_string(), location.file.clone()),
            )
        }));
        parent
    }

    fn definition(&self, keys: &[ObjectKey], unit: &str) -> Definition {
        let Some(own) = keys.first().and_then(|key| self.find(key)) else {
            let all = self.others.values().flatten().chain(&self.manifests);
            let files = Blobs::from_iter(all.map(|(path, blob)| (path.clone(), blob.clone())));
            return Definition {
                objects: Vec::new(),
                inputs: json!(files).to_string(),
                files,
            };
        };
        let others = keys[1..]
            .iter()
            .cloned()
            .chain(definition::values_objects(&own.0));
        let others = Vec::from_iter(others.filter_map(|key| self.find(&key)));
        let (objects, places): (Vec<Object>, Vec<&String>) =
            [own].into_iter().chain(others).unzip();
        let folders = places.iter().flat_map(|file| ancestors(file)).chain([""]);
        let near = folders
            .filter_map(|folder| self.others.get(folder))
            .flatten();
        let inputs = Vec::from_iter(
            objects
                .iter()
                .map(|object| definition::inputs(object, unit)),
        );
        let unapplied = Vec::from_iter(near.clone().filter(|_| !self.is_built));
        let files = near.chain(
            places
                .iter()
                .filter_map(|file| self.manifests.get_key_value(*file)),
        );
        Definition {
            inputs: json!([inputs, unapplied]).to_string(),
            files: files
                .map(|(path, blob)| (path.clone(), blob.clone()))
                .collect(),
            objects: if self.is_built { objects } else { Vec::new() },
        }
    }

    /// An object and its file. A variable may give the live object another namespace.
    fn find(&self, key: &ObjectKey) -> Option<(Object, &String)> {
        let named = self
            .objects
            .range([key.kind.clone(), key.name.clone(), String::new()]..);
        let named = named.take_while(|([kind, name, _], _)| *kind == key.kind && *name == key.name);
        let (_, (text, file)) =
            named.min_by_key(|([.., namespace], _)| *namespace != key.namespace)?;
        Some((serde_json::from_str(text).ok()?, file))
    }
}

/// The folders above a file, the closest first, without the root.
fn ancestors(path: &str) -> impl Iterator<Item = &str> + Clone {
    path.rmatch_indices('/').map(|(end, _)| &path[..end])
}
