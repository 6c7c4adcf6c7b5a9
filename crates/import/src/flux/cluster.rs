//! Everything that Flux applies to one cluster.

use super::drafts::hands_off;
use super::ignore::Ignored;
use super::notes::note_flux_objects;
use super::{FLUX_SYSTEM, is_kustomization, is_release, kustomization, path_of, release};
use crate::checkout::{Checkout, Found};
use crate::fields::{list, place, text};
use crate::roots::Reach;
use crate::{MAX_FOLLOWED, Notes};
use serde_json::Value;
use std::collections::BTreeMap;

/// Stands for an encrypted variable, so that no Application gets a placeholder as a value.
const PLACEHOLDER: &str = "regraftencryptedvariable";
/// How often a walk starts over with the root's objects as Flux applies them. Real repositories need one restart.
const MAX_RESTARTS: usize = 3;

/// The spec of an Application, its notes, and its objects.
pub(super) type Converted = (Value, Notes, Vec<Found>);

pub(super) struct Cluster<'a> {
    pub(super) copy: &'a Checkout<'a>,
    /// Its folder below `clusters/`.
    pub(super) name: Option<String>,
    pub(super) objects: Vec<Applied>,
    /// The spec of an Application for each Kustomization and HelmRelease, or why it stays. By its place in `objects`.
    pub(super) taken: BTreeMap<usize, Result<(Value, Notes), String>>,
    /// Whether Flux's controllers impersonate an account for objects that name none.
    pub(super) has_default_account: bool,
    /// Whether Flux's objects come from the cluster. They may then belong to any repository.
    pub(super) is_live: bool,
    /// Places by kind, namespace and name.
    places: BTreeMap<[String; 3], Vec<usize>>,
}

pub(super) struct Applied {
    pub(super) found: Found,
    /// The Kustomization that applies it.
    pub(super) parent: Option<usize>,
}

impl<'a> Cluster<'a> {
    /// Follows the objects of a root. A Kustomization among them may apply them again with variables and patches, and
    /// that version is the one in the cluster.
    pub(super) fn walk(
        copy: &'a Checkout<'a>,
        name: Option<String>,
        mut first: Vec<Found>,
    ) -> Self {
        let mut cluster = Self::follow(copy, name.clone(), first.clone());
        for _ in 0..MAX_RESTARTS {
            let mut is_changed = false;
            for found in &mut first {
                let applied = cluster.copies(found).find(|it| it.parent.is_some());
                if let Some(applied) = applied.filter(|it| differ(&it.found, found)) {
                    found.clone_from(&applied.found);
                    is_changed = true;
                }
            }
            if !is_changed {
                break;
            }
            cluster = Self::follow(copy, name.clone(), first.clone());
        }
        cluster.refuse_doubtful();
        cluster
    }

    pub(super) fn empty(copy: &'a Checkout<'a>, name: Option<String>) -> Self {
        let mut texts = copy.texts.values();
        Self {
            copy,
            name,
            objects: Vec::new(),
            taken: BTreeMap::new(),
            has_default_account: texts.any(|text| text.contains("--default-service-account")),
            is_live: false,
            places: BTreeMap::new(),
        }
    }

    fn follow(copy: &'a Checkout<'a>, name: Option<String>, first: Vec<Found>) -> Self {
        let mut cluster = Self::empty(copy, name);
        let mut waiting = cluster.add(first, None);
        while let Some(at) = cluster.next_ready(&mut waiting) {
            let converted = cluster.convert(&cluster.objects[at].found);
            let taken = converted.map(|(spec, notes, objects)| {
                if is_kustomization(&cluster.objects[at].found) {
                    waiting.extend(cluster.add(objects, Some(at)));
                }
                (spec, notes)
            });
            cluster.taken.insert(at, taken);
        }
        cluster
    }

    /// Takes the next object to convert. Sources and variables may come from a Kustomization that is not built yet.
    pub(super) fn next_ready(&self, waiting: &mut Vec<usize>) -> Option<usize> {
        let is_ready = |at: &usize| self.has_inputs(&self.objects[*at].found);
        let is_folder = |at: &usize| is_kustomization(&self.objects[*at].found);
        let ready = waiting.iter().position(|at| is_folder(at) && is_ready(at));
        let next = ready.or_else(|| waiting.iter().position(is_folder));
        (!waiting.is_empty()).then(|| waiting.remove(next.unwrap_or(0)))
    }

    pub(super) fn place(&self, kind: &str, namespace: &str, name: &str) -> Option<usize> {
        let places = self
            .places
            .get(&[kind, namespace, name].map(str::to_owned))?;
        places.first().copied()
    }

    /// The first object with the same kind, namespace and name. It stands for all of them.
    pub(super) fn first(&self, found: &Found) -> Option<usize> {
        self.place(found.kind(), found.namespace(), found.name())
    }

    /// The Kustomization that applies an object. A root's object has one if Flux applies the root too.
    pub(super) fn applier(&self, found: &Found) -> Option<usize> {
        self.copies(found).find_map(|copy| copy.parent)
    }

    pub(super) fn children(&self, parent: usize) -> impl Iterator<Item = &Found> {
        let own = self
            .objects
            .iter()
            .filter(move |it| it.parent == Some(parent));
        own.map(|it| &it.found)
    }

    /// The places of the ConfigMaps and Secrets that an object reads.
    pub(super) fn data_places(&self, found: &Found) -> Vec<usize> {
        let lists = [
            &found.spec()["postBuild"]["substituteFrom"],
            &found.spec()["valuesFrom"],
        ];
        let references = lists.into_iter().flat_map(list);
        references
            .filter_map(|to| self.place(text(&to["kind"]), found.namespace(), text(&to["name"])))
            .collect()
    }

    pub(super) fn reach(&self) -> Reach {
        let mut reach = Reach::default();
        for Applied { found, parent } in &self.objects {
            if parent.is_some() && self.copy.tool.deploys(found) {
                reach.files.insert(found.file.clone());
            }
            if is_kustomization(found) && !path_of(found).is_empty() {
                reach.folders.insert(path_of(found));
            }
        }
        reach
    }

    /// All objects with the kind, namespace and name of this one.
    fn copies<'s>(&'s self, found: &Found) -> impl Iterator<Item = &'s Applied> + use<'s> {
        let key = [found.kind(), found.namespace(), found.name()].map(str::to_owned);
        let (places, objects) = (self.places.get(&key), &self.objects);
        places.into_iter().flatten().map(move |at| &objects[*at])
    }

    /// Gives the places of the new Kustomizations and HelmReleases.
    pub(super) fn add(&mut self, objects: Vec<Found>, parent: Option<usize>) -> Vec<usize> {
        let mut new = Vec::new();
        for found in objects {
            let at = self.objects.len();
            let key = [found.kind(), found.namespace(), found.name()].map(str::to_owned);
            let places = self.places.entry(key).or_default();
            if places.is_empty() && (is_kustomization(&found) || is_release(&found)) {
                new.push(at);
            }
            places.push(at);
            self.objects.push(Applied { found, parent });
        }
        new
    }

    fn has_inputs(&self, found: &Found) -> bool {
        let has_source =
            self.source_place(found).is_some() || found.spec()["sourceRef"]["name"] == FLUX_SYSTEM;
        let wanted = list(&found.spec()["postBuild"]["substituteFrom"]);
        has_source && self.data_places(found).len() == wanted.len()
    }

    pub(super) fn convert(&self, found: &Found) -> Result<Converted, String> {
        let mut notes = Notes::new();
        if self.taken.len() >= MAX_FOLLOWED {
            return Err(format!(
                "the import follows at most {MAX_FOLLOWED} objects in a cluster"
            ));
        }
        let spec = if is_kustomization(found) {
            kustomization::spec(self, found, &mut notes)?
        } else {
            release::spec(self, found, &mut notes)?
        };
        if self.is_encrypted(found) || spec.to_string().to_lowercase().contains(PLACEHOLDER) {
            return Err("it contains encrypted values, or variables from a Secret; move those values into a Secret, and refer to it with `valuesFrom`".to_owned());
        }
        let mut marked = spec.clone();
        for name in self.encrypted_variables(found) {
            *place(&mut marked, ["postBuild", "substitute", name].into_iter()) = PLACEHOLDER.into();
        }
        let objects = self.copy.application_objects(&marked, &mut notes)?;
        let unbuilt = self.copy.unbuilt_objects(&marked);
        hands_off(unbuilt.iter().copied()).map_or(Ok(()), Err)?;
        note_flux_objects(unbuilt.iter().copied(), &mut notes);
        if !objects.is_empty() || !unbuilt.is_empty() {
            let ignored = self.ignored(found);
            let mut all = objects.iter().chain(unbuilt.iter().copied());
            if let Some(object) = all.find(|object| ignored.has(&object.file)) {
                return Err(format!(
                    "Flux ignores the file {}, but regraft would apply it",
                    object.file
                ));
            }
        }
        if is_release(found) {
            note_flux_objects(objects.iter(), &mut notes);
        }
        Ok((spec, notes, objects))
    }

    /// The files that the source of an object leaves out.
    pub(super) fn ignored(&self, found: &Found) -> Ignored {
        let source = self.source(found).ok();
        Ignored::read(
            self.copy,
            source.map_or("", |it| text(&it.spec()["ignore"])),
        )
    }

    /// Leaves out the objects whose content is in doubt once the whole cluster is known, and everything that they apply.
    fn refuse_doubtful(&mut self) {
        let mut doubts: BTreeMap<usize, String> = BTreeMap::new();
        // A parent comes before its children.
        for at in self.taken.keys().copied() {
            let parent = self.objects[at].parent.filter(|it| doubts.contains_key(it));
            let inherited = parent.map(|parent| {
                let name = self.objects[parent].found.name();
                format!("it is applied by the Kustomization `{name}`, and the import cannot tell exactly what that Kustomization builds")
            });
            doubts.extend(self.doubt(at).or(inherited).map(|why| (at, why)));
        }
        self.taken
            .extend(doubts.into_iter().map(|(at, why)| (at, Err(why))));
    }

    fn doubt(&self, at: usize) -> Option<String> {
        let found = &self.objects[at].found;
        let inputs = self
            .source_place(found)
            .into_iter()
            .chain(self.data_places(found));
        for input in [at]
            .into_iter()
            .chain(inputs)
            .map(|it| &self.objects[it].found)
        {
            if let Some(rival) = self.copies(input).find(|it| differ(&it.found, input)) {
                return Some(format!(
                    "the cluster gets different versions of {} `{}`, from {} and {}; give each cluster a folder below `clusters/`",
                    input.kind(),
                    input.name(),
                    input.file,
                    rival.found.file
                ));
            }
        }
        // A Kustomization's own variables are for its patches too.
        let mut spec = found.spec().clone();
        if spec["postBuild"].is_object() {
            spec["patches"] = Value::Null;
        }
        let has_variables = self.applier(found).is_none() && spec.to_string().contains("${");
        has_variables.then(|| {
            "it uses `${...}` variables, and no Kustomization in this repository substitutes them".to_owned()
        })
    }
}

/// Whether two versions of an object mean different things to Flux.
fn differ(one: &Found, other: &Found) -> bool {
    let mut fields = ["spec", "data", "stringData"].into_iter();
    fields.any(|field| one.object[field] != other.object[field])
}
