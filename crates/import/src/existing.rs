//! Compares an import with the Applications that `.regraft/` already has.
//!
//! An Application is a copy. While the other tool's object is still in Git, people and bots go on editing that object, and
//! regraft applies none of it. A second import and `regraft validate` say so.

use super::checkout::{Checkout, Found};
use super::fields::{entries, is_set, list, listed, set, text};
use super::flux::{DELETE, always_built};
use super::names::{Named, named};
use super::{DEFAULT_CLUSTER, FROM_ANNOTATION, Import, Tool};
use regraft_manifests::Sources;
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::source::is_manifest_name;
use regraft_model::text::one_line;
use regraft_model::{Location, Problem, Severity};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Fields that decide which objects an Application gives. A copy has to have them exactly.
const EXACT_FIELDS: &str = "path source extraSources namespace helm.releaseName helm.values helm.valuesFiles \
    helm.valuesFrom kustomize.images kustomize.components kustomize.namespace postBuild.substitute \
    postBuild.substituteFrom";
/// Fields that people add to during a migration. A copy has to have at least what the import writes.
const ADDITIVE_FIELDS: &str = "exclude ignoreDifferences syncWindows serviceAccountName submodules helm.skipCRDs \
    helm.kubeVersion helm.apiVersions";

/// The Applications in `.regraft/`, as they are written.
pub(super) struct Existing {
    tool: Tool,
    applications: Vec<Application>,
}

struct Application {
    name: String,
    location: Location,
    /// The objects that it replaces, if an import recorded them.
    origins: Vec<String>,
    /// Whether it was made from live objects, which differ from their files.
    is_from_cluster: bool,
    clusters: Vec<String>,
    spec: Value,
}

/// Whether clusters may have other names than the import gives them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Renaming {
    None,
    /// `validate` does not know `--cluster`, and people rename clusters after an import.
    Possible,
}

pub(super) enum State {
    New,
    Same,
    Differs(Difference),
}

/// How an Application differs from the object that it replaces. It names fields, never their values.
pub(super) struct Difference {
    origin: String,
    application: String,
    file: String,
    fields: Vec<String>,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} differs from the imported Application `{}` ({}) in {}",
            self.origin,
            self.application,
            self.file,
            listed(self.fields.iter().map(|field| format!("`{field}`")))
        )
    }
}

/// Warnings for objects of Flux or Argo CD that changed or appeared after an import. Without an import there are none.
pub fn warnings(sources: &Sources) -> Vec<Problem> {
    let mut problems = Vec::new();
    for tool in [Tool::Flux, Tool::Argocd] {
        let existing = Existing::read(sources, tool);
        let Some(file) = existing.imported_file() else {
            continue;
        };
        match Checkout::read(sources, tool) {
            Ok(mut copy) => problems.extend(existing.check(&mut copy, file)),
            Err(failure) => {
                let (why, action) = failure.first().unwrap_or_default();
                let message = format!(
                    "cannot be compared with the Flux or Argo CD objects that it replaces: {why}"
                );
                problems.push(warning(file, "ImportNotChecked", &message, action));
            }
        }
    }
    problems
}

impl Existing {
    pub(super) fn read(sources: &Sources, tool: Tool) -> Self {
        // Without the folder there is no Application.
        let files = sources.files_below(CONFIG_FOLDER).unwrap_or_default().files;
        let manifests = files.iter().filter(|(path, _)| is_manifest_name(path));
        let mut budget = regraft_render::YamlBudget::default();
        let documents = manifests.flat_map(|(path, file)| budget.values(path, &file.bytes).0);
        let application = |(location, object): (Location, Value)| {
            let origins = text(&object["metadata"]["annotations"][tool.annotation()]);
            let clusters = list(&object["spec"]["clusters"]).iter();
            (object["kind"] == "Application").then(|| Application {
                name: text(&object["metadata"]["name"]).to_owned(),
                location,
                is_from_cluster: object["metadata"]["annotations"][FROM_ANNOTATION] == "cluster",
                origins: origins.split_terminator(", ").map(str::to_owned).collect(),
                clusters: clusters.map(|name| text(name).to_owned()).collect(),
                spec: object["spec"].clone(),
            })
        };
        let applications = documents.filter_map(application).collect();
        Self { tool, applications }
    }

    /// Gives each Application its state. One that exists keeps the name that it has.
    pub(super) fn compare(&self, mut all: Vec<Named>, renaming: Renaming) -> Vec<(Named, State)> {
        let clusters: BTreeSet<String> = all.iter().flat_map(|it| it.clusters.clone()).collect();
        let is_renamed = |old: &Application| {
            renaming == Renaming::Possible && !old.clusters.iter().any(|it| clusters.contains(it))
        };
        let copies: Vec<_> = all.iter().map(|it| self.copies(it, &is_renamed)).collect();
        let mut names = BTreeMap::new();
        for (new, copies) in all.iter().zip(&copies) {
            let name = copies.first().map_or(&new.name, |old| &old.name);
            names.insert(new.name.clone(), name.clone());
        }
        for new in &mut all {
            let others = list(&new.spec["dependsOn"]).iter();
            let others: BTreeSet<_> = others.filter_map(|it| names.get(text(it))).collect();
            set(&mut new.spec, "dependsOn", &json!(others));
            new.name = names[&new.name].clone();
        }
        let states = all.into_iter().zip(copies).map(|(new, copies)| {
            let Some(old) = copies.first() else {
                return (new, State::New);
            };
            let mut fields = differing_fields(&new.spec, &old.spec);
            let is_served = |cluster| copies.iter().any(|it| it.clusters.contains(cluster));
            if !is_renamed(old) && !new.clusters.iter().all(is_served) {
                fields.push("clusters".to_owned());
            }
            if self.lacks_dependency(&new, old) {
                fields.push("dependsOn".to_owned());
            }
            if fields.is_empty() {
                return (new, State::Same);
            }
            let difference = Difference {
                origin: new.origins.join(", "),
                application: old.name.clone(),
                file: old.location.file.clone(),
                fields,
            };
            (new, State::Differs(difference))
        });
        states.collect()
    }

    /// The Applications that stand for a new one, the most similar first.
    fn copies(&self, new: &Named, is_renamed: &dyn Fn(&Application) -> bool) -> Vec<&Application> {
        let is_copy = |old: &&Application| {
            old.origins.iter().any(|it| new.origins.contains(it))
                && (is_renamed(old) || old.clusters.iter().any(|it| new.clusters.contains(it)))
        };
        let mut copies: Vec<_> = self.applications.iter().filter(is_copy).collect();
        copies.sort_by_cached_key(|old| differing_fields(&new.spec, &old.spec).len());
        if copies.is_empty() {
            copies.extend(self.applications.iter().find(|old| old.name == new.name));
        }
        copies
    }

    fn lacks_dependency(&self, new: &Named, old: &Application) -> bool {
        let exists = |name: &&Value| self.applications.iter().any(|it| it.name == text(name));
        let mut wanted = list(&new.spec["dependsOn"]).iter().filter(exists);
        let given = list(&old.spec["dependsOn"]);
        wanted.any(|name| !given.iter().any(|it| it == name || it["name"] == *name))
    }

    /// The first file with imported Applications. Earlier versions wrote no annotation.
    fn imported_file(&self) -> Option<&str> {
        let usual = format!("{CONFIG_FOLDER}/{}.yaml", self.tool.word());
        let mut all = self.applications.iter().filter(|old| !old.is_from_cluster);
        let imported = all.find(|it| !it.origins.is_empty() || it.location.file == usual);
        imported.map(|it| it.location.file.as_str())
    }

    fn check(&self, copy: &mut Checkout<'_>, file: &str) -> Vec<Problem> {
        let import = Import::of(DEFAULT_CLUSTER, copy, None);
        let command = format!("regraft import {}", self.tool.word());
        let (mut problems, mut compared) = (Vec::new(), BTreeSet::new());
        let mut new: BTreeSet<String> = BTreeSet::new();
        for (application, state) in self.compare(named(&import.drafts), Renaming::Possible) {
            match state {
                State::New => {
                    new.extend(application.origins);
                    continue;
                }
                State::Same => {}
                State::Differs(_) if self.applications.iter().any(|old| old.is_from_cluster && old.name == application.name) => {}
                State::Differs(difference) => problems.push(warning(
                    application.files.first().map_or(file, String::as_str),
                    "ImportDiffers",
                    &format!("{difference}; regraft applies only the Application"),
                    &format!("copy the change from `{command} --dry-run`, or remove this object once regraft has taken over"),
                )),
            }
            compared.insert(application.name);
        }
        for old in self.applications.iter().filter(|old| !old.is_from_cluster) {
            let left = old
                .origins
                .iter()
                .find_map(|it| import.reasons.get_key_value(it));
            if let Some((origin, why)) = left.filter(|_| !compared.contains(&old.name)) {
                let message = format!(
                    "`{}` cannot be compared with {origin} any more: {why}",
                    old.name
                );
                let action =
                    "compare them yourself, or remove that object once regraft has taken over";
                problems.push(warning(
                    &old.location.file,
                    "ImportNotChecked",
                    &message,
                    action,
                ));
            }
        }
        let mut missing: BTreeSet<&String> = import.reasons.keys().collect();
        missing.retain(|id| !self.applications.iter().any(|it| it.origins.contains(id)));
        missing.extend(&new);
        let mut dropped = BTreeSet::new();
        for old in self.applications.iter().filter(|_| !missing.is_empty()) {
            let objects = old.dropped_objects(copy).into_iter();
            for found in objects.filter(|it| missing.contains(&it.id())) {
                let id = found.id();
                let message = format!(
                    "a patch in the Application `{}` drops {id}, and no imported Application replaces that object",
                    old.name
                );
                let action = format!("run `{command}` again");
                problems.push(warning(&found.file, "NotImported", &message, &action));
                dropped.insert(id);
            }
        }
        if !new.is_subset(&dropped) {
            let message = format!(
                "has no Application for {}",
                listed(new.difference(&dropped).cloned())
            );
            let action = format!("run `{command}` again when you want regraft to take them over");
            problems.push(warning(file, "NotImported", &message, &action));
        }
        problems
    }
}

impl Application {
    /// The objects that the import's patches leave out of its build today.
    fn dropped_objects(&self, copy: &Checkout<'_>) -> Vec<Found> {
        let (targets, patches) = split_patches(&self.spec);
        if targets.is_empty() {
            return Vec::new();
        }
        let mut spec = json!({"postBuild": always_built()});
        for field in ["path", "source", "namespace", "exclude", "postBuild"] {
            set(&mut spec, field, &self.spec[field]);
        }
        for (field, value) in entries(&self.spec["kustomize"]).filter(|it| it.0 != "patches") {
            set(&mut spec, &format!("kustomize.{field}"), value);
        }
        set(&mut spec, "kustomize.patches", &json!(patches));
        // `validate` reports a broken build by itself.
        let mut objects = copy.objects(&spec).unwrap_or_default();
        objects.retain(|found| {
            let own = json!({"group": found.group(), "kind": found.kind(), "name": found.name(), "namespace": found.namespace()});
            targets.iter().any(|target| selects(target, &own))
        });
        objects
    }
}

fn differing_fields(new: &Value, old: &Value) -> Vec<String> {
    let pointer = |field: &str| format!("/{}", field.replace('.', "/"));
    let mut fields = Vec::new();
    for field in EXACT_FIELDS.split_whitespace() {
        let [new, old] = [new, old].map(|it| it.pointer(&pointer(field)).filter(|it| is_set(it)));
        add_differences(field, new, old, &mut fields);
    }
    for field in ADDITIVE_FIELDS.split_whitespace() {
        let old = old.pointer(&pointer(field)).unwrap_or(&Value::Null);
        let is_kept = match new.pointer(&pointer(field)) {
            Some(Value::Array(items)) => items.iter().all(|item| list(old).contains(item)),
            Some(value) => value == old,
            None => true,
        };
        fields.extend((!is_kept).then(|| field.to_owned()));
    }
    // A migration begins with stopping the other tool, and Argo CD's `prune` is part of the policy that stops it.
    if !is_set(&new["suspend"]) && is_set(&new["prune"]) != is_set(&old["prune"]) {
        fields.push("prune".to_owned());
    }
    // Fewer objects need a patch that drops them as the migration goes on.
    let [(new_targets, new), (old_targets, old)] = [new, old].map(split_patches);
    let is_dropped = |target: &&Value| old_targets.iter().any(|it| selects(it, target));
    if new != old || !new_targets.iter().all(is_dropped) {
        fields.push("kustomize.patches".to_owned());
    }
    fields
}

fn add_differences(path: &str, new: Option<&Value>, old: Option<&Value>, fields: &mut Vec<String>) {
    match (new, old) {
        (Some(Value::Object(new)), Some(Value::Object(old))) => {
            for key in new.keys().chain(old.keys()).collect::<BTreeSet<_>>() {
                add_differences(&format!("{path}.{key}"), new.get(key), old.get(key), fields);
            }
        }
        (Some(Value::Array(new)), Some(Value::Array(old))) if new.len() == old.len() => {
            for (index, (new, old)) in new.iter().zip(old).enumerate() {
                add_differences(&format!("{path}[{index}]"), Some(new), Some(old), fields);
            }
        }
        (Some(Value::Number(new)), Some(Value::Number(old)))
            if new.is_f64() != old.is_f64() && new.as_f64() == old.as_f64() => {}
        _ if new == old => {}
        _ => fields.push(path.to_owned()),
    }
}

/// The targets of the patches that drop replaced objects, and the other patches.
fn split_patches(spec: &Value) -> (Vec<&Value>, Vec<&Value>) {
    let patches = list(&spec["kustomize"]["patches"]).iter();
    let (drops, others): (Vec<_>, Vec<_>) = patches.partition(|it| it["patch"] == DELETE);
    (drops.into_iter().map(|it| &it["target"]).collect(), others)
}

fn selects(target: &Value, object: &Value) -> bool {
    entries(target).all(|(field, value)| object[field] == *value)
}

fn warning(file: &str, reason: &str, message: &str, action: &str) -> Problem {
    Problem {
        location: Location {
            file: file.to_owned(),
            ..Location::default()
        },
        severity: Severity::Warning,
        reason: reason.to_owned(),
        message: one_line(message),
        action: action.to_owned(),
    }
}
