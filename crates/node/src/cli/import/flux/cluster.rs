//! Everything that Flux applies to one cluster.

use super::{is_kustomization, is_release, kustomization, release};
use crate::cli::import::checkout::{Checkout, Found};
use crate::cli::import::fields::{list, place, text};
use crate::cli::import::{MAX_FOLLOWED, Notes};
use serde_json::Value;
use std::collections::BTreeMap;

/// Stands for an encrypted variable, so that no Application gets a placeholder as a value.
const PLACEHOLDER: &str = "regraftencryptedvariable";

pub(super) struct Cluster<'a> {
    pub(super) copy: &'a Checkout<'a>,
    /// Its folder below `clusters/`.
    pub(super) name: Option<String>,
    pub(super) objects: Vec<Applied>,
    /// The spec of an Application for each Kustomization and HelmRelease, or why it stays. By its place in `objects`.
    pub(super) taken: BTreeMap<usize, Result<(Value, Notes), String>>,
    /// Places by kind, namespace and name.
    places: BTreeMap<[String; 3], usize>,
}

pub(super) struct Applied {
    pub(super) found: Found,
    /// The Kustomization that applies it.
    pub(super) parent: Option<usize>,
}

impl<'a> Cluster<'a> {
    pub(super) fn walk(copy: &'a Checkout<'a>, name: Option<String>, first: Vec<Found>) -> Self {
        let mut cluster = Self {
            copy,
            name,
            objects: Vec::new(),
            taken: BTreeMap::new(),
            places: BTreeMap::new(),
        };
        let mut waiting = cluster.add(first, None);
        while !waiting.is_empty() && cluster.taken.len() < MAX_FOLLOWED {
            // Sources and variables may come from a Kustomization that is not built yet.
            let is_ready = |at: &usize| cluster.has_inputs(&cluster.objects[*at].found);
            let is_folder = |at: &usize| is_kustomization(&cluster.objects[*at].found);
            let ready = waiting.iter().position(|at| is_folder(at) && is_ready(at));
            let next = ready.or_else(|| waiting.iter().position(is_folder));
            let at = waiting.remove(next.unwrap_or(0));
            let taken = cluster.convert(at).map(|(spec, notes, objects)| {
                if is_kustomization(&cluster.objects[at].found) {
                    waiting.extend(cluster.add(objects, Some(at)));
                }
                (spec, notes)
            });
            cluster.taken.insert(at, taken);
        }
        cluster
    }

    pub(super) fn place(&self, kind: &str, namespace: &str, name: &str) -> Option<usize> {
        self.places
            .get(&[kind, namespace, name].map(str::to_owned))
            .copied()
    }

    /// The first object with the same kind, namespace and name. It stands for all of them.
    pub(super) fn first(&self, found: &Found) -> Option<usize> {
        self.place(found.kind(), found.namespace(), found.name())
    }

    pub(super) fn children(&self, parent: usize) -> impl Iterator<Item = &Found> {
        let own = self
            .objects
            .iter()
            .filter(move |it| it.parent == Some(parent));
        own.map(|it| &it.found)
    }

    pub(super) fn first_objects(&self) -> impl Iterator<Item = Found> {
        let first = self.objects.iter().filter(|it| it.parent.is_none());
        first.map(|it| it.found.clone())
    }

    pub(super) fn reaches(&self, written: &Found) -> bool {
        self.objects.iter().any(|it| it.found.file == written.file)
    }

    /// Gives the places of the new Kustomizations and HelmReleases.
    fn add(&mut self, objects: Vec<Found>, parent: Option<usize>) -> Vec<usize> {
        let mut new = Vec::new();
        for found in objects {
            let at = self.objects.len();
            let key = [found.kind(), found.namespace(), found.name()].map(str::to_owned);
            let first = *self.places.entry(key).or_insert(at);
            if first == at && (is_kustomization(&found) || is_release(&found)) {
                new.push(at);
            }
            self.objects.push(Applied { found, parent });
        }
        new
    }

    fn has_inputs(&self, found: &Found) -> bool {
        let is_here = |it: &Value| {
            self.place(text(&it["kind"]), found.namespace(), text(&it["name"]))
                .is_some()
        };
        let has_source = self.source_place(found).is_some()
            || found.spec()["sourceRef"]["name"] == "flux-system";
        has_source
            && list(&found.spec()["postBuild"]["substituteFrom"])
                .iter()
                .all(is_here)
    }

    fn convert(&self, at: usize) -> Result<(Value, Notes, Vec<Found>), String> {
        let (Applied { found, parent }, mut notes) = (&self.objects[at], Notes::new());
        let mut later = self.objects[at..].iter().map(|it| &it.found);
        let is_rival = |it: &&Found| {
            it.name() == found.name() && self.first(it) == Some(at) && it.spec() != found.spec()
        };
        if let Some(rival) = later.find(is_rival) {
            return Err(format!(
                "the cluster gets another version of it from {}; give each cluster a folder below `clusters/`",
                rival.file
            ));
        }
        let spec = match is_kustomization(found) {
            true => kustomization::spec(self, found, &mut notes)?,
            false => release::spec(self, found, &mut notes)?,
        };
        if self.is_encrypted(found) || spec.to_string().to_lowercase().contains(PLACEHOLDER) {
            return Err("it holds encrypted values, or variables from a Secret; move those values into a Secret that `valuesFrom` names".to_owned());
        }
        let has_variables =
            parent.is_some_and(|it| self.objects[it].found.spec()["postBuild"].is_object());
        let mut written = self
            .copy
            .written
            .iter()
            .filter(|it| it.file == found.file && it.kind() == found.kind());
        if has_variables && written.any(|it| it.spec().to_string().contains("${")) {
            notes.insert("the Application holds today's values of Flux's variables".to_owned());
        }
        let mut marked = spec.clone();
        for name in self.encrypted_variables(found) {
            *place(&mut marked, ["postBuild", "substitute", name].into_iter()) = PLACEHOLDER.into();
        }
        let objects = self.copy.objects(&marked)?;
        Ok((spec, notes, objects))
    }
}
