//! Renders the manifests of one application to objects.

use crate::build_method::{BUILT_MARK, method_of};
use crate::duplicates::drop_disputed;
use crate::encrypted::{warn_of_hidden_versions, withhold};
use crate::excludes::Excludes;
use crate::fields::{Reader, excerpt, one};
use crate::files::{Files, Found, files, is_hidden};
use crate::foreign::{is_foreign, is_lfs_pointer, may_be_manifest};
use crate::generated::maker;
use crate::kubernetes;
use crate::list::ItemType;
use crate::object::{check, foreign_tool, not_plain};
use crate::order::{check_marks, name_hook, split_namesakes};
use crate::schedule::strays;
use crate::scopes::KindScopes;
use crate::skipped::{Foreign, Place, Skipped};
use crate::strip::strip;
use crate::yaml::{
    Content, Excess, Node, Position, YamlBudget, documents, is_over_budget, problem, text_of,
};
use regraft_model::apply::KindScope;
use regraft_model::config::{Application, CONFIG_FOLDER};
use regraft_model::inventory::{Doubt, Holds};
use regraft_model::release::ChartReads;
use regraft_model::source::links::{is_within, resolved};
use regraft_model::source::{Built, is_manifest_name};
use regraft_model::{Location, Object, ObjectKey, Problem, Severity, SourceTree};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Most objects of one application; more belong into several.
pub const MAX_OBJECTS: usize = 10_000;
/// Deepest nesting of `List` objects.
const MAX_LIST_DEPTH: usize = 4;
/// Most words kept of files with errors.
const MAX_UNCLEAR_WORDS: usize = 50_000;
/// Longest name that an object may have, in bytes.
const MAX_NAME_BYTES: usize = 253;

/// Reason of a build that gives no objects without keys. Members never see it.
pub(crate) const NOT_CHECKED: &str = "NotChecked";

/// The rendered manifests of an application.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rendered {
    /// The objects, in the order of their files.
    pub objects: Vec<RenderedObject>,
    /// Hooks that have the name of a hook in `objects`, and run at another time.
    pub namesakes: Vec<RenderedObject>,
    /// The values of its release and its cluster that a chart reads. If there are any, clusters may get different objects.
    pub reads: ChartReads,
    /// The problems. An error means that `objects` is incomplete: nothing may be pruned.
    pub problems: Vec<Problem>,
    /// The files that gave objects, by their path below the application's. A built folder has its build method instead.
    pub sources: BTreeSet<String>,
    /// Files or documents that gave no object, but may have before. Their objects are not pruned.
    pub doubts: Vec<Doubt>,
    /// The words in files with errors: such a file may hide an object of that name.
    pub unclear: BTreeSet<String>,
}

/// One object and where it is written.
#[derive(Clone, Debug, PartialEq)]
pub struct RenderedObject {
    /// The object, with its namespace.
    pub object: Object,
    /// Where its document begins.
    pub location: Location,
}

/// Reads each YAML and JSON file below the application's path once, in the order of the paths, including subdirectories and
/// links. Skips files and directories whose name begins with a dot. If a tool builds the folder, its objects are used
/// instead.
pub fn manifests(application: &Application, tree: &SourceTree) -> Rendered {
    let mut rendered = render(application, tree, Validation::Cluster);
    warn_of_hidden_versions(application, tree, &mut rendered);
    rendered
}

/// Like [`manifests`], for use without a cluster: also reports objects that every API server would reject.
pub fn checked_manifests(application: &Application, tree: &SourceTree) -> Rendered {
    render(application, tree, Validation::Offline)
}

/// Renders the output of a build.
fn render_built(application: &Application, built: &Built, validation: Validation) -> Rendered {
    let mut render = Render {
        validation,
        files: 1,
        problems: built.problems.clone(),
        ..Render::default()
    };
    for (object, location) in &built.objects {
        let place = Place {
            below: &location.file,
            at: &location.file,
        };
        render.built_object(place, object, location);
    }
    // Until a tool built the folder, its files gave objects themselves.
    render.doubts.push(Doubt {
        path: String::new(),
        mark: BUILT_MARK.to_owned(),
        why: "used to contain plain manifests, and is now built by kustomize or Helm".to_owned(),
        holds: Holds::Nothing,
    });
    render.finish(application)
}

/// The Application has build options, but its folder has nothing to build. Its files may be patches, so none is applied.
fn nothing_to_build(application: &Application, files: &Files<'_>) -> Rendered {
    let manifests = files
        .found
        .iter()
        .filter(|(path, _)| is_manifest_name(path));
    let unclear = manifests.flat_map(|(_, found)| words(&found.file.bytes));
    Rendered {
        problems: vec![problem(
            application.location.clone(),
            "NothingToBuild",
            format!(
                "`helm` is set, but `{}` has no Chart.yaml",
                application.path
            ),
            "add the chart, correct `spec.path`, or remove `helm`",
        )],
        unclear: unclear.take(MAX_UNCLEAR_WORDS).collect(),
        ..Rendered::default()
    }
}

fn render(application: &Application, tree: &SourceTree, validation: Validation) -> Rendered {
    if let Some(built) = &tree.built {
        return Rendered {
            reads: tree.reads,
            sources: method_of(tree, &application.path),
            ..render_built(application, built, validation)
        };
    }
    let files = files(tree, &application.path);
    let below = |path: &'_ str| {
        let below = path.get(application.path.len()..).unwrap_or_default();
        below.trim_start_matches('/').to_owned()
    };
    let mut render = Render {
        validation,
        ..Render::default()
    };
    if !application.build.is_nothing() {
        return nothing_to_build(application, &files);
    }
    // The patterns were validated with the configuration.
    let excludes = Excludes::new(&application.hands_off.files).unwrap_or_default();
    for (path, missed) in &files.missed {
        let place = Place {
            below: &below(path),
            at: path,
        };
        if !is_hidden(place.below) && !excludes.has(place.below) {
            render.skip(place.missed(missed));
        }
    }
    let is_manifest =
        |path: &str, found: &Found<'_>| is_manifest_name(path) || is_manifest_name(found.at);
    let manifests = files.found.iter();
    // An application at the repository's root contains regraft's own folder.
    let manifests = manifests.filter(|(path, found)| {
        is_manifest(path, found) && !excludes.has(&below(path)) && !is_within(path, CONFIG_FOLDER)
    });
    let (hidden, shown): (Vec<_>, Vec<_>) =
        manifests.partition(|(path, _)| is_hidden(&below(path)));
    // A file's own path comes before links to it.
    let mut taken: BTreeSet<&str> = shown
        .iter()
        .filter(|(path, found)| *path == found.at)
        .map(|(_, found)| found.at)
        .collect();
    for (path, found) in shown {
        if path == found.at || taken.insert(found.at) {
            render.files += 1;
            render.file(&below(path), found);
        }
    }
    let hidden = hidden
        .into_iter()
        .map(|(path, found)| (below(path), *found));
    render.scan_hidden(hidden.collect());
    render.finish(application)
}

/// The place where invalid objects are detected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Validation {
    /// The API server, at the apply.
    #[default]
    Cluster,
    /// This crate, for objects that every API server would reject.
    Offline,
}

#[derive(Default)]
struct Render {
    validation: Validation,
    budget: YamlBudget,
    files: usize,
    found: Vec<RenderedObject>,
    problems: Vec<Problem>,
    sources: BTreeSet<String>,
    doubts: Vec<Doubt>,
    unclear: BTreeSet<String>,
    /// Hidden files and folders, with their objects.
    hidden: BTreeMap<String, Vec<RenderedObject>>,
    /// Objects that the cluster generates, each with its generator, by file.
    generated: BTreeMap<String, Vec<(RenderedObject, String)>>,
}

impl Render {
    fn skip(&mut self, skipped: Skipped) {
        self.problems.push(skipped.problem);
        self.doubts.extend(skipped.doubt);
    }

    fn file(&mut self, below: &str, found: &Found<'_>) {
        let place = Place {
            below,
            at: found.at,
        };
        let bytes = &found.file.bytes;
        let (objects, problems) = (self.found.len(), self.problems.len());
        let name = below.rsplit('/').next().unwrap_or(below);
        if let Some(tool) = foreign_tool(name) {
            self.problems
                .push(not_plain(Position::default().of(found.at), tool));
        } else if let Some(size) = found.cut {
            self.skip(place.too_large(size, bytes));
        } else if let Some(built) = found.decrypted {
            self.decrypted(place, bytes, built);
        } else if is_lfs_pointer(bytes) {
            self.skip(place.lfs_pointer());
        } else if bytes.trim_ascii().is_empty() {
            self.skip(place.empty());
        } else {
            self.documents(place, bytes);
        }
        if self.found.len() > objects {
            self.sources.insert(below.to_owned());
        }
        let mut new = self.problems[problems..].iter();
        if new.any(|problem| problem.severity == Severity::Error) {
            let budget = MAX_UNCLEAR_WORDS.saturating_sub(self.unclear.len());
            self.unclear.extend(words(bytes).take(budget));
        }
    }

    /// The helper sees one file at a time, so the ciphertext is charged here with the rest of the application.
    fn decrypted(&mut self, place: Place<'_>, ciphertext: &[u8], built: &Built) {
        if let Some(refusal) = self.budget.refusal(place.at, ciphertext) {
            return self.problems.push(refusal);
        }
        self.problems.extend_from_slice(&built.problems);
        for (object, location) in &built.objects {
            self.built_object(place, object, location);
        }
    }

    fn built_object(&mut self, place: Place<'_>, object: &Object, location: &Location) {
        let known = self.problems.len();
        self.document(place, Node::of(object.0.clone(), position(location)), 0);
        if object.is_confidential() {
            self.problems[known..].iter_mut().for_each(withhold);
        }
    }

    fn documents(&mut self, place: Place<'_>, bytes: &[u8]) {
        let (nodes, broken) = documents(place.at, bytes, &mut self.budget);
        let mut foreign = Vec::new();
        for broken in broken {
            // A file that exhausts the shared budget is an error, manifest or not.
            if is_over_budget(&broken.problem) || may_be_manifest(&broken.text) {
                self.problems.push(broken.problem)
            } else {
                let at = position(&broken.problem.location);
                foreign.push((at, Foreign::Broken(broken.problem.message)));
            }
        }
        for node in nodes {
            match &node.content {
                Content::Null => {}
                _ if is_foreign(&node) => foreign.push((node.at, Foreign::Read(node))),
                _ => self.document(place, node, 0),
            }
        }
        let count = foreign.len();
        let first = foreign
            .into_iter()
            .min_by_key(|(at, _)| (at.line, at.column));
        if let Some((at, first)) = first {
            self.skip(place.foreign(count, at, &first));
        }
    }

    /// Parses hidden files only to learn their objects, and applies none.
    fn scan_hidden(&mut self, files: Vec<(String, Found<'_>)>) {
        let mut quiet = Render {
            budget: YamlBudget::for_inspection(),
            ..Render::default()
        };
        for (below, found) in files {
            quiet.file(&below, &found);
            let objects = std::mem::take(&mut quiet.found);
            let hidden = self.hidden.entry(first_hidden(&below).to_owned());
            hidden.or_default().extend(objects);
        }
    }

    /// An object, or a list of them.
    fn document(&mut self, place: Place<'_>, node: Node, depth: usize) {
        if self.budget.has_too_many_errors() {
            let is_reported =
                |last: &Problem| is_over_budget(last) && last.location.file == place.at;
            if !self.problems.last().is_some_and(is_reported) {
                self.problems.push(Excess::Errors.at(node.at.of(place.at)));
            }
            return;
        }
        let is_list = node
            .get("kind")
            .and_then(Node::text)
            .is_some_and(|kind| kind.ends_with("List"))
            && matches!(
                node.get("items").map(|items| &items.content),
                Some(Content::List(_) | Content::Null)
            );
        if !is_list {
            self.object(place, node);
            return;
        }
        if depth >= MAX_LIST_DEPTH {
            self.budget.note_errors(1);
            self.problems.push(problem(
                node.at.of(place.at),
                "TooDeep",
                format!("lists are nested more than {MAX_LIST_DEPTH} levels deep"),
                "flatten them",
            ));
            return;
        }
        let item_type = ItemType::of(&node);
        let Content::Map(entries) = node.content else {
            return;
        };
        for (_, items) in entries.into_iter().filter(|(key, _)| key.text == "items") {
            if let Content::List(items) = items.content {
                for mut item in items {
                    item_type.complete(&mut item);
                    self.document(place, item, depth + 1);
                }
            }
        }
    }

    fn object(&mut self, place: Place<'_>, mut node: Node) {
        let mut reader = Reader::new(place.at);
        name_hook(&mut node);
        check(&mut reader, &node);
        if self.validation == Validation::Offline && reader.problems.is_empty() {
            kubernetes::check(&mut reader, &node);
        }
        let good = reader.problems.is_empty();
        self.budget.note_errors(reader.problems.len());
        self.problems.append(&mut reader.problems);
        if !good {
            return;
        }
        let maker = maker(&node);
        let stripped = strip(place.at, &mut node);
        let location = node.at.of(place.at);
        let rendered = RenderedObject {
            object: Object(node.into_value()),
            location,
        };
        if let Some(maker) = maker {
            let made = self.generated.entry(place.below.to_owned());
            return made.or_default().push((rendered, maker));
        }
        self.problems.extend(stripped);
        self.found.push(rendered);
    }

    fn finish(mut self, application: &Application) -> Rendered {
        if self.found.len() > MAX_OBJECTS {
            self.problems.push(problem(
                application.location.clone(),
                "TooManyObjects",
                format!(
                    "`{}` has {} objects, more than {MAX_OBJECTS}",
                    application.path,
                    self.found.len()
                ),
                "split the application",
            ));
            self.found.truncate(MAX_OBJECTS);
        }
        if application.hands_off.waves_and_hooks.are_followed() {
            self.problems
                .extend(self.found.iter().filter_map(check_marks));
        }
        self.problems.extend(strays(application, &self.found));
        self.problems
            .extend(crate::overrides::strays(application, &self.found));
        let mut scopes = KindScopes::default();
        for rendered in &self.found {
            scopes.register_crd(&rendered.object);
        }
        let (mut objects, mut first) = (Vec::new(), BTreeMap::<ObjectKey, Location>::new());
        for rendered in &mut self.found {
            self.problems
                .extend(set_namespace(rendered, &application.namespace, &scopes));
        }
        let mut namesakes = split_namesakes(&mut self.found);
        namesakes.retain(|hook| application.access.refusal(&hook.object.key()).is_none());
        let mut duplicates = Vec::new();
        for rendered in std::mem::take(&mut self.found) {
            let key = rendered.object.key();
            if !self.allows(application, &key, &rendered.location) {
                continue;
            }
            if let Some(other) = first.get(&key) {
                self.problems.push(problem(
                    rendered.location,
                    "DuplicateObject",
                    format!("{key} is already defined in {other}"),
                    "remove one of the two",
                ));
                duplicates.push((key, rendered.object));
                continue;
            }
            first.insert(key, rendered.location.clone());
            objects.push(rendered);
        }
        self.unclear.extend(drop_disputed(&mut objects, duplicates));
        // A parent may hold nothing but the definitions of its children.
        if objects.is_empty()
            && application.deployer.is_none()
            && self
                .problems
                .iter()
                .all(|problem| problem.severity != Severity::Error && problem.reason != NOT_CHECKED)
        {
            let what = match self.files {
                0 => "has no YAML or JSON files",
                _ => "has no objects in its files",
            };
            self.problems.push(problem(
                application.location.clone(),
                "NothingToApply",
                format!("`{}` {what}", application.path),
                "correct `spec.path`, or remove the Application; until then, regraft deletes none of its objects",
            ));
        }
        self.report_unapplied(application, &scopes, &first);
        self.problems.sort();
        Rendered {
            objects,
            namesakes,
            reads: ChartReads::default(),
            problems: self.problems,
            sources: self.sources,
            doubts: self.doubts,
            unclear: self.unclear,
        }
    }

    /// Checks the allow-lists. No application prunes a refused object.
    fn allows(&mut self, application: &Application, key: &ObjectKey, at: &Location) -> bool {
        let Some(refusal) = application.access.refusal(key) else {
            return true;
        };
        let refused = problem(at.clone(), refusal.reason, refusal.message, refusal.action);
        self.problems.push(refused);
        self.unclear.insert(key.name.clone());
        false
    }

    /// Reports hidden files and generated objects. Their known objects must not be pruned.
    fn report_unapplied(
        &mut self,
        application: &Application,
        scopes: &KindScopes,
        applied: &BTreeMap<ObjectKey, Location>,
    ) {
        let key_of = |mut rendered: RenderedObject| {
            set_namespace(&mut rendered, &application.namespace, scopes);
            rendered.object.key()
        };
        for (below, found) in std::mem::take(&mut self.hidden) {
            let keys = found.into_iter().map(key_of);
            let keys = keys.filter(|key| !applied.contains_key(key)).collect();
            let at = resolved(&application.path, &below);
            let place = Place {
                below: &below,
                at: &at,
            };
            self.skip(place.hidden(keys));
        }
        for (below, found) in std::mem::take(&mut self.generated) {
            let Some((first, maker)) = found.first() else {
                continue;
            };
            let (location, maker) = (first.location.clone(), maker.clone());
            let keys = found.into_iter().map(|(rendered, _)| key_of(rendered));
            let place = Place {
                below: &below,
                at: &location.file,
            };
            self.skip(place.generated(&location, &maker, keys.collect()));
        }
    }
}

/// Sets the default namespace, or removes the namespace of a cluster-scoped object.
fn set_namespace(
    rendered: &mut RenderedObject,
    namespace: &str,
    scopes: &KindScopes,
) -> Option<Problem> {
    let object = &rendered.object;
    let (given, scope) = (
        object.namespace().to_owned(),
        scopes.of(object.group(), object.kind()),
    );
    let kind = object.kind().to_owned();
    let metadata = rendered.object.0.get_mut("metadata")?.as_object_mut()?;
    match (scope, given.as_str()) {
        (KindScope::Namespaced, "") => {
            metadata.insert("namespace".to_owned(), Value::String(namespace.to_owned()));
            None
        }
        (KindScope::Namespaced, _) => None,
        (KindScope::Cluster, "") => {
            metadata.remove("namespace");
            None
        }
        (KindScope::Cluster, _) => {
            metadata.remove("namespace");
            Some(Problem {
                severity: Severity::Warning,
                ..problem(
                    rendered.location.clone(),
                    "NotNamespaced",
                    format!(
                        "{} is cluster-scoped, so regraft ignores the namespace `{}`",
                        one(&kind),
                        excerpt(&given)
                    ),
                    "remove `metadata.namespace`",
                )
            })
        }
    }
}

/// A path up to its first name that begins with a dot.
fn first_hidden(path: &str) -> &str {
    let start = if path.starts_with('.') {
        0
    } else {
        path.find("/.").map_or(0, |at| at + 1)
    };
    let end = path[start..].find('/').map_or(path.len(), |at| start + at);
    &path[..end]
}

/// The words of a file that may be names of objects.
fn words(bytes: &[u8]) -> impl Iterator<Item = String> {
    let text = match text_of(bytes) {
        Ok(text) => text.into_owned(),
        Err(_) => String::from_utf8_lossy(bytes).replace('\0', ""),
    };
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | ':' | '_');
    let words: BTreeSet<String> = text
        .split(|c: char| !is_of_name(c))
        .map(|word| word.trim_end_matches(':'))
        .filter(|word| !word.is_empty() && word.len() <= MAX_NAME_BYTES)
        .map(str::to_owned)
        .collect();
    words.into_iter()
}

fn position(location: &Location) -> Position {
    Position {
        line: location.line,
        column: location.column,
    }
}
