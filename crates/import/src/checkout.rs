//! The working copy that an import reads.

use super::Tool;
use super::fields::{list, text, text_or};
use regraft_manifests::{Sources, errors, manifest_files, of_spec};
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::source::is_manifest_name;
use regraft_model::source::links::is_within;
use regraft_model::{Location, Problem};
use regraft_process::failure::Failure;
use regraft_render::{YamlBudget, is_over_budget};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

pub(super) use regraft_render::KUSTOMIZATIONS;

/// The comment by which Flux's image automation finds the values that it updates.
pub(super) const IMAGE_MARKER: &str = "$imagepolicy";

/// An object, and the file that it comes from.
#[derive(Clone, PartialEq)]
pub(super) struct Found {
    pub(super) file: String,
    pub(super) object: Value,
}

/// The result of a build.
enum Built {
    Objects(Vec<Found>),
    /// A kustomization names a remote base, file or chart at this place.
    Unpinned(String),
}

pub(super) struct Checkout<'a> {
    pub(super) sources: &'a Sources,
    pub(super) tool: Tool,
    /// Its YAML and JSON files, and the paths of the others.
    pub(super) texts: BTreeMap<String, String>,
    pub(super) other_files: BTreeSet<String>,
    /// All documents of its YAML and JSON files, before any build.
    pub(super) written: Vec<Found>,
    /// Templates of charts that mention the tool's Applications.
    pub(super) templates: Vec<String>,
    /// A line for each file that is too large, or that is broken and may hold the tool's objects.
    pub(super) unread: BTreeSet<String>,
    /// The documents that have an [`IMAGE_MARKER`].
    pub(super) marked: Vec<Found>,
    /// The files that kustomizations use as patches, and never as resources.
    pub(super) patches: BTreeSet<String>,
    /// For a folder, the place in `written` of its kustomization.
    kustomizations: BTreeMap<String, usize>,
    /// The results of builds by their spec: roots and clusters share many.
    built: RefCell<BTreeMap<String, Result<Built, String>>>,
    /// For a file or folder, the places in `written` of the kustomizations that name it.
    included: BTreeMap<String, Vec<usize>>,
    /// The one branch that regraft will track.
    tracked: &'a str,
    /// The revisions of this repository that the objects follow, as far as the import has seen them.
    followed: RefCell<BTreeSet<String>>,
}

impl Found {
    pub(super) fn group(&self) -> &str {
        text(&self.object["apiVersion"])
            .split_once('/')
            .map_or("", |(group, _)| group)
    }

    pub(super) fn kind(&self) -> &str {
        text(&self.object["kind"])
    }

    pub(super) fn name(&self) -> &str {
        text(&self.object["metadata"]["name"])
    }

    pub(super) fn namespace(&self) -> &str {
        text_or(&self.object["metadata"]["namespace"], "default")
    }

    pub(super) fn spec(&self) -> &Value {
        &self.object["spec"]
    }

    pub(super) fn folder(&self) -> &str {
        folder_of(&self.file)
    }

    pub(super) fn cluster(&self) -> Option<String> {
        cluster_of(&self.file)
    }

    /// Names the object across imports. Argo CD's objects often get their namespace only from their parent.
    pub(super) fn id(&self) -> String {
        if self.group().ends_with(Tool::Flux.group()) {
            format!("{} {}/{}", self.kind(), self.namespace(), self.name())
        } else {
            format!("{} {}", self.kind(), self.name())
        }
    }

    pub(super) fn is_kustomization_file(&self) -> bool {
        is_kustomization_file(&self.file)
    }
}

impl<'a> Checkout<'a> {
    pub(super) fn read(sources: &'a Sources, tool: Tool) -> Result<Self, Failure> {
        let mut texts: BTreeMap<String, String> = manifest_files(sources)?.into_iter().collect();
        texts.retain(|file, _| !is_within(file, CONFIG_FOLDER));
        let (mut written, mut templates) = (Vec::new(), Vec::new());
        let (mut unread, mut marked) = (BTreeSet::new(), Vec::new());
        let mut budget = YamlBudget::default();
        for (file, text) in &texts {
            let is_about_tool = || {
                let mut kinds = tool.kinds().into_iter();
                text.contains(tool.group()) && kinds.any(|kind| text.contains(kind))
            };
            let mut charts = file
                .match_indices("templates/")
                .map(|(end, _)| &file[..end]);
            if charts.any(|chart| texts.contains_key(&format!("{chart}Chart.yaml"))) {
                if text.contains(tool.group()) && text.contains("\nkind: Application") {
                    templates.push(file.clone());
                }
                continue;
            }
            budget.refill_for(text.len());
            let (documents, problems) = budget.values(file, text.as_bytes());
            // The report names each refused file, because an import without it would look complete.
            let refusal = problems.iter().find(|problem| is_over_budget(problem));
            if let Some(problem) = refusal.or(problems.first().filter(|_| is_about_tool())) {
                unread.insert(format!(
                    "{}: not read: {}",
                    problem.location, problem.message
                ));
            }
            if text.contains(IMAGE_MARKER) {
                marked.extend(marked_documents(file, text, &documents));
            }
            let values = documents.into_iter().map(|(_, value)| value);
            let objects = values.filter(|value| !value.is_null()).flat_map(items);
            written.extend(objects.map(|object| Found {
                file: file.clone(),
                object,
            }));
        }
        let included = named_in(&written, &["resources", "bases", "components"]);
        let patches = named_in(
            &written,
            &["patches", "patchesStrategicMerge", "patchesJson6902"],
        );
        let places = written.iter().enumerate();
        let kustomizations = places
            .filter(|(_, found)| found.is_kustomization_file())
            .map(|(place, found)| (found.folder().to_owned(), place))
            .collect();
        Ok(Self {
            sources,
            tool,
            texts,
            other_files: other_files(sources),
            patches: patches
                .into_keys()
                .filter(|it| !included.contains_key(it))
                .collect(),
            included,
            kustomizations,
            written,
            templates,
            unread,
            marked,
            built: RefCell::default(),
            tracked: sources
                .branch()
                .filter(|it| *it != "HEAD")
                .unwrap_or("main"),
            followed: RefCell::default(),
        })
    }

    /// The tool's objects that apply others, as they are written. Patches for them do not count.
    pub(super) fn deployers(&self) -> impl Iterator<Item = &Found> {
        let all = self.written.iter();
        all.filter(|found| self.tool.deploys(found) && !self.patches.contains(&found.file))
    }

    /// The YAML and JSON files below a folder, with their texts.
    pub(super) fn texts_below(&self, folder: &str) -> Vec<(&String, &String)> {
        let prefix = format!("{folder}/");
        let later = self.texts.range(prefix.clone()..);
        later
            .take_while(|(file, _)| file.starts_with(&prefix))
            .collect()
    }

    pub(super) fn kustomization_in(&self, folder: &str) -> Option<&Found> {
        self.kustomizations
            .get(folder)
            .map(|place| &self.written[*place])
    }

    /// The nearest kustomization above a file that no kustomization includes. One at the top of the repository speaks only
    /// for the files beside it.
    pub(super) fn omitted_by(&self, file: &str) -> Option<&Found> {
        let folders = file.rmatch_indices('/').map(|(end, _)| &file[..end]);
        let folders = folders.chain((!file.contains('/')).then_some(""));
        let mut above = folders.filter_map(|folder| self.kustomization_in(folder));
        above.find(|kustomization| kustomization.file != file)
    }

    /// Checks the spec of an Application, and gives its objects. One whose source needs a download gives none.
    pub(super) fn objects(&self, spec: &Value) -> Result<Vec<Found>, String> {
        self.with_build(spec, |built| match built {
            Ok(Built::Objects(objects)) => Ok(objects.clone()),
            Ok(Built::Unpinned(place)) => Err(format!(
                "{place}: the import downloads no remote base or chart; write the Application by hand, and run `regraft lock`"
            )),
            Err(why) => Err(why.clone()),
        })
    }

    /// The first place in the kustomizations of a spec that needs a pin.
    pub(super) fn first_unpinned(&self, spec: &Value) -> Option<String> {
        self.with_build(spec, |built| match built {
            Ok(Built::Unpinned(place)) => Some(place.clone()),
            _ => None,
        })
    }

    fn with_build<T>(&self, spec: &Value, read: impl FnOnce(&Result<Built, String>) -> T) -> T {
        let mut built = self.built.borrow_mut();
        let known = built.entry(spec.to_string());
        read(known.or_insert_with(|| self.build(spec)))
    }

    fn build(&self, spec: &Value) -> Result<Built, String> {
        let application = of_spec(spec).map_err(|problem| problem.message)?;
        if !application.build.sources.is_nothing() {
            return Ok(Built::Objects(Vec::new()));
        }
        let rendered = self.sources.render(&application, None);
        let rendered = rendered.map_err(|it| regraft_model::text::one_line(&it.to_string()))?;
        // A kustomization may also list the tool's own objects, so it must not count as empty.
        let is_remote = |problem: &&Problem| {
            let name = problem.location.file.rsplit('/').next();
            problem.reason == "NotLocked"
                && !matches!(name, Some("Chart.yaml" | "requirements.yaml"))
        };
        if let Some(Problem { location, .. }) = errors(&rendered.problems).find(is_remote) {
            return Ok(Built::Unpinned(location.to_string()));
        }
        let error = errors(&rendered.problems).find(|it| it.reason != "NotLocked");
        if let Some(Problem {
            location, message, ..
        }) = error
        {
            return Err(match location.file.starts_with(CONFIG_FOLDER) {
                true => message.clone(),
                false => format!("{location}: {message}"),
            });
        }
        let objects = rendered.objects.into_iter().map(|rendered| {
            let mut object = rendered.object.0;
            // Schemas are most of a repository's bytes, and the import reads none.
            if object["kind"] == "CustomResourceDefinition" {
                object["spec"] = Value::Null;
            }
            let file = rendered.location.file;
            Found { file, object }
        });
        Ok(Built::Objects(objects.collect()))
    }

    /// The outermost kustomizations that include a file. People may apply these by hand, with their patches.
    pub(super) fn overlays_of(&self, found: &Found) -> Vec<&Found> {
        let including = |path: &str| {
            let places = self.included.get(path).into_iter().flatten();
            places.map(|at| &self.written[*at]).collect::<Vec<_>>()
        };
        let (mut outermost, mut seen) = (Vec::new(), BTreeSet::new());
        let mut waiting = including(&found.file);
        while let Some(next) = waiting.pop() {
            if seen.insert(&next.file) {
                let above = including(next.folder());
                outermost.extend(above.is_empty().then_some(next));
                waiting.extend(above);
            }
        }
        outermost
    }

    /// Whether a folder has one of these files.
    pub(super) fn has(&self, folder: &str, names: &[&str]) -> bool {
        let is_there = |name: &&str| self.sources.root().join(folder).join(name).is_file();
        names.iter().any(is_there)
    }

    /// Whether a URL names this repository. Without remotes, it does if `path` is here.
    pub(super) fn is_this(&self, url: &str, path: &str) -> bool {
        match self.sources.remotes() {
            [] => self.sources.root().join(normal(path)).exists(),
            remotes => remotes.iter().any(|it| repository(it) == repository(url)),
        }
    }

    /// Whether regraft will track this branch. Remembers that an object follows it.
    pub(super) fn is_tracked(&self, branch: &str) -> bool {
        let branch = branch.trim_start_matches("refs/heads/");
        self.followed.borrow_mut().insert(branch.to_owned());
        self.means_tracked(branch)
    }

    fn means_tracked(&self, branch: &str) -> bool {
        branch == self.tracked || matches!((branch, self.tracked), ("" | "HEAD", "main" | "master"))
    }

    /// Tracks the main branch if no object followed the current one, as on a branch for the migration. Tells whether the
    /// import has to start over.
    pub(super) fn fall_back_to_main(&mut self) -> bool {
        let followed = self.followed.borrow();
        if followed.is_empty() || followed.iter().any(|it| self.means_tracked(it)) {
            return false;
        }
        let main = ["main", "master"]
            .into_iter()
            .find(|it| followed.contains(*it))
            .unwrap_or("main");
        std::mem::replace(&mut self.tracked, main) != main
    }

    /// Names the tracked branch if objects also follow other revisions.
    pub(super) fn branch_note(&self) -> Option<String> {
        let has_others = self
            .followed
            .borrow()
            .iter()
            .any(|it| !self.means_tracked(it));
        has_others.then(|| {
            format!(
                "note: configure regraft to track `{}`; Applications that follow another revision of this repository have their own `source`",
                self.tracked
            )
        })
    }
}

pub(super) fn is_kustomization_file(file: &str) -> bool {
    KUSTOMIZATIONS.contains(&file.rsplit('/').next().unwrap_or_default())
}

pub(super) fn folder_of(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// The folder below `clusters/`; all folders down to `flux-system/`, if Flux is installed deeper.
pub(super) fn cluster_of(file: &str) -> Option<String> {
    let parts = folder_of(file)
        .split('/')
        .skip_while(|it| *it != "clusters");
    let parts: Vec<&str> = parts.skip(1).collect();
    let depth = parts.iter().position(|it| *it == "flux-system");
    Some(parts.get(..depth.unwrap_or(1))?.join("-")).filter(|it| !it.is_empty())
}

/// The objects of a list, as `kubectl get` prints it, or the document itself.
fn items(document: Value) -> Vec<Value> {
    match document["items"].as_array() {
        Some(items) if text(&document["kind"]).ends_with("List") => items.clone(),
        _ => vec![document],
    }
}

/// Each document once, however many markers it has.
fn marked_documents(file: &str, text: &str, documents: &[(Location, Value)]) -> Vec<Found> {
    let markers = (1..)
        .zip(text.lines())
        .filter(|(_, line)| line.contains(IMAGE_MARKER));
    let around: BTreeSet<usize> = markers
        .filter_map(|(number, _)| documents.iter().rposition(|(at, _)| at.line <= number))
        .collect();
    let found = around.into_iter().map(|index| Found {
        file: file.to_owned(),
        object: documents[index].1.clone(),
    });
    found.collect()
}

fn other_files(sources: &Sources) -> BTreeSet<String> {
    let folders = sources.folders("").map(String::as_str).chain([""]);
    let files = folders.flat_map(|folder| {
        let entries = sources
            .root()
            .join(folder)
            .read_dir()
            .into_iter()
            .flatten()
            .flatten();
        let files = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_file()));
        files.map(move |entry| normal(&format!("{folder}/{}", entry.file_name().to_string_lossy())))
    });
    files.filter(|file| !is_manifest_name(file)).collect()
}

/// The paths in some fields of all kustomizations, each with the places of the kustomizations that name it.
fn named_in(written: &[Found], fields: &[&str]) -> BTreeMap<String, Vec<usize>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (place, found) in written.iter().enumerate() {
        if !found.is_kustomization_file() {
            continue;
        }
        let entries = fields.iter().flat_map(|field| list(&found.object[field]));
        for name in entries.filter_map(|entry| entry.as_str().or(entry["path"].as_str())) {
            let path = normal(&format!("{}/{name}", found.folder()));
            all.entry(path).or_default().push(place);
        }
    }
    all
}

/// A path from the root, without `.`, `..` and slashes at its ends.
pub(super) fn normal(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/').filter(|part| !matches!(*part, "" | ".")) {
        match part {
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Owner and name, which tell a repository from others however it is reached.
fn repository(url: &str) -> String {
    let url = url.trim_end_matches('/').trim_end_matches(".git");
    let parts: Vec<&str> = url.rsplit(['/', ':']).take(2).collect();
    parts.join("/").to_lowercase()
}
