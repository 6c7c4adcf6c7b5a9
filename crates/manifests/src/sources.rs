//! A working copy as members will read its commit: the same reading, the same rendering, the same words.

use crate::builds::{Builds, Made, for_commands};
use crate::misspelt::Names;
use regraft_model::config::{Application, CONFIG_API_VERSION, CONFIG_FOLDER, Fleet};
use regraft_model::git::Snapshot;
use regraft_model::id::{ApplicationName, RepositoryName};
use regraft_model::object::ObjectKey;
use regraft_model::problem::{Location, Problem, Severity};
use regraft_model::source::links::is_within;
use regraft_model::source::{FileMode, SourceFile, SourceTree, is_manifest_name};
use regraft_process::failure::{Exit, Failure};
use regraft_render::{
    Rendered, Wiring, checked_manifests, configuration, did_you_mean, manifests, text_of,
    wiring_problems, written,
};
use regraft_repo::{DefaultConfig, Repository, WorkingCopy};
use regraft_source::{Access, Fetcher, Revision};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// What the repository is called here: nothing that is printed names it.
const REPOSITORY: &str = "here";
/// Name and cluster of an application that is only a folder.
const ALONE: &str = "here";

/// The files of a person, and what their configuration says.
pub struct Sources {
    copy: WorkingCopy,
    snapshot: Snapshot,
    /// The applications, clusters and policies in `.regraft/`.
    pub fleet: Fleet,
    /// Of the configuration.
    pub problems: Vec<Problem>,
    builds: Arc<Builds>,
    /// The files before this work, to find what it removes.
    before: Option<Box<Self>>,
}

impl Sources {
    /// Reads the working copy that a folder is in.
    pub fn read(folder: &Path) -> Result<Self, Failure> {
        let copy = WorkingCopy::open(REPOSITORY.into(), folder).map_err(unreadable)?;
        Self::of(copy, Arc::default())
    }

    /// Reads a commit of a clone, with a configuration for the case that it has none.
    pub fn of_commit(
        clone: &Repository,
        at: &regraft_model::Revision,
        default: &DefaultConfig,
    ) -> Result<Self, Failure> {
        let copy = WorkingCopy::of_commit(clone, at, default).map_err(unreadable)?;
        Self::of(copy, Arc::default())
    }

    fn of(copy: WorkingCopy, builds: Arc<Builds>) -> Result<Self, Failure> {
        let snapshot = copy.snapshot().map_err(unreadable)?;
        let (fleet, problems) = configuration(&REPOSITORY.into(), &snapshot.config);
        Ok(Self {
            copy,
            snapshot,
            fleet,
            problems,
            builds,
            before: None,
        })
    }

    /// Lets builds download charts and other repositories with these credentials.
    pub fn with_access(mut self, access: Vec<Access>) -> Self {
        let mut sources = for_commands();
        sources.access = access;
        let origin = self.remotes().first().cloned();
        sources
            .tracked
            .extend(origin.map(|url| (REPOSITORY.into(), url)));
        self.builds = Arc::new(Builds::new(sources));
        self
    }

    /// Lets [`Self::check`] find what was removed since the work left `base`, or else the pushed branch. Call it after
    /// [`Self::with_access`]. A history that cannot be read fails only if a person named the base.
    pub fn compared_with(mut self, base: Option<&str>) -> Result<Self, Failure> {
        let read = |copy| Self::of(copy, Arc::clone(&self.builds)).map(Box::new);
        let copy = self.copy.before(base).map_err(|error| {
            let next = "correct `--base`, or fetch that revision with its history";
            Failure::of(Exit::Usage, "UnknownBase", &error, next)
        });
        self.before = match copy.and_then(|copy| copy.map(read).transpose()) {
            Err(_) if base.is_none() => None,
            before => before?,
        };
        Ok(self)
    }

    /// Downloads the sources of its builds.
    pub fn fetcher(&self) -> &Fetcher {
        &self.builds.fetcher
    }

    /// All files, as a build reads them.
    pub fn files(&self) -> Result<Revision<'_>, Failure> {
        self.copy.tree().map(Revision).map_err(unreadable)
    }

    /// The files below a path.
    pub fn files_below(&self, path: &str) -> Result<SourceTree, Failure> {
        self.copy.read(path).map_err(unreadable)
    }

    /// The URLs of its remotes, `origin` first.
    pub fn remotes(&self) -> &[String] {
        &self.copy.origin().remotes
    }

    /// The branch that is checked out.
    pub fn branch(&self) -> Option<&str> {
        self.copy.origin().branch.as_deref()
    }

    /// The folder of the working copy.
    pub fn root(&self) -> &Path {
        self.copy.root()
    }

    /// All folders below one, by their paths from the root.
    pub fn folders<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a String> {
        let folders = self.snapshot.trees.keys();
        folders.filter(move |it| is_within(it, path))
    }

    /// Whether there is no `.regraft` at all: then a folder is one of manifests alone.
    pub fn is_bare(&self) -> bool {
        let SourceTree {
            files,
            unread,
            beyond,
            ..
        } = &self.snapshot.config;
        let is_empty = files.is_empty() && unread.is_empty() && beyond.files.is_empty();
        is_empty && !self.copy.root().join(CONFIG_FOLDER).exists()
    }

    /// That the configuration names nothing to apply, although nothing is wrong with it.
    pub fn without_application(&self) -> Option<Problem> {
        let is_configured = !self.fleet.applications.is_empty() || self.is_bare();
        if is_configured || errors(&self.problems).next().is_some() {
            return None;
        }
        let folder = std::fs::read_dir(self.copy.root().join(CONFIG_FOLDER));
        let names = folder.into_iter().flatten().flatten();
        let mut names = names.map(|it| it.file_name().to_string_lossy().into_owned());
        // Renamed to switch it off, or by an editor.
        let renamed = names.find(|it| !is_manifest_name(it) && it.contains(".y"));
        let action = match renamed {
            Some(name) => format!("rename `{name}`: only names that end with .yaml are read"),
            None => "add an Application; the README has an example".to_owned(),
        };
        Some(Problem {
            location: Location {
                file: CONFIG_FOLDER.to_owned(),
                ..Location::default()
            },
            severity: match self.fleet.clusters.is_empty() {
                true => Severity::Error,
                // Somebody begins.
                false => Severity::Warning,
            },
            reason: "NoApplication".to_owned(),
            message: "has no Application, so regraft applies nothing".to_owned(),
            action,
        })
    }

    /// A folder's path from the root of the working copy.
    pub fn path_of(&self, folder: &Path) -> String {
        let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
        let below = folder
            .strip_prefix(self.copy.root())
            .unwrap_or(Path::new(""));
        below.to_string_lossy().into_owned()
    }

    /// The application of this name, or a failure that lists the known names.
    pub fn application(&self, name: &str) -> Result<&Application, Failure> {
        if let Some(found) = self.fleet.applications.get(&ApplicationName::from(name)) {
            return Ok(found);
        }
        let errors: Vec<Problem> = errors(&self.problems).cloned().collect();
        if !errors.is_empty() {
            return Err(Failure::problems(&errors));
        }
        let known = self.fleet.applications.keys().map(|name| name.as_str());
        Err(Failure::new(
            Exit::NotFound,
            "NotFound",
            format!(
                "there is no application `{name}`{}",
                did_you_mean(name, known)
            ),
            format!("`.regraft` has {}", self.names()),
        ))
    }

    /// The names of all applications, for a sentence.
    pub fn names(&self) -> String {
        let names: Vec<&str> = self
            .fleet
            .applications
            .keys()
            .map(|name| name.as_str())
            .collect();
        match names.as_slice() {
            [] => "no application".to_owned(),
            names => names.join(", "),
        }
    }

    /// What an application would apply, and what is wrong with its files. Folders of kustomize and Helm are built.
    /// A chart has the release of this name, or that of its application.
    pub fn render(
        &self,
        application: &Application,
        release: Option<&str>,
    ) -> Result<Rendered, Failure> {
        match self.build(application, release)? {
            Some(made) => Ok(manifests(application, &made.of(SourceTree::default(), ""))),
            None => self.rendered(application, manifests),
        }
    }

    /// What the build of a chart assumes of its release and its cluster; empty if the chart reads neither.
    pub fn assumed(
        &self,
        application: &Application,
        release: Option<&str>,
    ) -> Result<String, Failure> {
        let made = self.build(application, release)?;
        Ok(made.map(|made| made.assumed).unwrap_or_default())
    }

    /// As [`Self::render`], for whoever wants to know of every mistake.
    fn check_one(&self, application: &Application) -> Result<Rendered, Failure> {
        let mut checked = match self.build(application, None)? {
            Some(made) => {
                // A member reads the folder of a built application too, within the same limits.
                if let Err(error @ regraft_repo::Error::TooLarge { .. }) =
                    self.copy.read(&application.path)
                {
                    return Err(unreadable(error));
                }
                let files = made.for_clusters().of(SourceTree::default(), "");
                checked_manifests(application, &files)
            }
            None => self.rendered(application, checked_manifests)?,
        };
        // Only a reader of the objects needs that warning.
        checked.problems.retain(|it| it.reason != "NotDecrypted");
        Ok(checked)
    }

    fn build(
        &self,
        application: &Application,
        release: Option<&str>,
    ) -> Result<Option<Made>, Failure> {
        let tree = self.copy.tree().map_err(unreadable)?;
        // The name of an application is that of its release; a folder alone has neither.
        let is_named = self.fleet.applications.contains_key(&application.name);
        let release = release.or(is_named.then_some(application.name.as_str()));
        let release = release.unwrap_or_default();
        let built = self.builds.build(tree, application, release);
        built.map_err(|error| Failure::of(Exit::Usage, error.reason(), &error, error.next_action()))
    }

    fn rendered(
        &self,
        application: &Application,
        render: fn(&Application, &SourceTree) -> Rendered,
    ) -> Result<Rendered, Failure> {
        let is_there = self.snapshot.trees.contains_key(&application.path);
        match self.copy.read(&application.path) {
            Ok(files) => Ok(render(
                application,
                &self.builds.decrypted(files, application),
            )),
            Err(error) if is_there => Err(unreadable(error)),
            Err(_) => Ok(Rendered {
                problems: vec![Problem {
                    location: self.path_location(application),
                    severity: Severity::Error,
                    reason: "PathMissing".to_owned(),
                    message: format!("there is no folder `{}`", application.path),
                    action: "correct `spec.path`, or add the folder".to_owned(),
                }],
                ..Rendered::default()
            }),
        }
    }

    /// Where the path of an application stands.
    fn path_location(&self, application: &Application) -> Location {
        let begin = &application.location;
        let place = || {
            let bytes = &self.snapshot.config.files.get(&begin.file)?.bytes;
            let object = written(bytes, begin)?;
            let path = object.entry("spec")?.value.entry("path")?;
            let before = String::from_utf8_lossy(bytes.get(..path.key.bytes.start)?);
            let column = before.chars().rev().take_while(|it| *it != '\n').count();
            Some(Location {
                file: begin.file.clone(),
                line: u32::try_from(before.matches('\n').count() + 1).ok()?,
                column: u32::try_from(column + 1).ok()?,
            })
        };
        place().unwrap_or_else(|| begin.clone())
    }

    /// Everything that is wrong, in the order of files and lines, and how many objects there are.
    pub fn check(&self, applications: &[&Application]) -> Result<(Vec<Problem>, usize), Failure> {
        let (mut problems, mut count) = (self.problems.clone(), 0);
        problems.extend(self.without_application());
        let (mut asked, mut names) = (Asked::default(), Names::default());
        let mut wiring = Vec::new();
        for application in applications {
            let rendered = self.check_one(application)?;
            wiring.push(Wiring::of(application, &rendered));
            problems.extend(rendered.problems.iter().cloned());
            count += rendered.objects.len();
            for object in &rendered.objects {
                let key = object.object.key();
                names.add(&key);
                let shared = asked.ask(application, key, &object.location);
                problems.extend(shared.map(|(other, problem)| {
                    let at = || self.path_location(application);
                    let overlap = other.and_then(|other| overlap(application, other, at));
                    overlap.unwrap_or(problem)
                }));
            }
        }
        if applications.len() == self.fleet.applications.len() {
            problems.extend(names.misspelt(&self.fleet, &self.snapshot.config));
        }
        problems.extend(wiring_problems(&self.wiring_before(applications), &wiring));
        problems.sort();
        problems.dedup();
        Ok((problems, count))
    }

    /// The earlier wiring, as far as it can be rendered. Empty while a mistake in the configuration may hide an application.
    fn wiring_before(&self, applications: &[&Application]) -> Vec<Wiring> {
        let is_clear = errors(&self.problems).next().is_none();
        let Some(before) = self.before.as_ref().filter(|_| is_clear) else {
            return Vec::new();
        };
        let lone = applications.iter().copied().filter(|_| self.is_bare());
        let all = before.fleet.applications.values().chain(lone);
        let wiring = |application| {
            Some(Wiring::of(
                application,
                &before.render(application, None).ok()?,
            ))
        };
        all.filter_map(wiring).collect()
    }
}

/// All YAML files of a working copy that are text.
pub fn manifest_files(sources: &Sources) -> Result<Vec<(String, String)>, Failure> {
    let tree = sources.copy.read("").map_err(unreadable)?;
    let files = tree.files.into_iter();
    let texts = files.filter_map(|(path, file)| {
        let text = text_of(&file.bytes).ok()?.into_owned();
        is_manifest_name(&path).then_some((path, text))
    });
    Ok(texts.collect())
}

/// What the configuration around a folder says, and what is wrong with it. No other file is read.
pub fn configured(folder: &Path) -> Result<(Fleet, Vec<Problem>), Failure> {
    let name = RepositoryName::from(REPOSITORY);
    let copy = WorkingCopy::open_configuration(name.clone(), folder).map_err(unreadable)?;
    let snapshot = copy.snapshot().map_err(unreadable)?;
    Ok(configuration(&name, &snapshot.config))
}

/// An application of which only the folder is known. Who reads real ones makes it: it has every default.
pub fn alone(path: String, namespace: &str) -> Result<Application, Failure> {
    let application =
        of_spec(&json!({"path": ALONE, "namespace": namespace})).map_err(|problem| {
            let message = format!("`{namespace}` is not a namespace");
            Failure::new(Exit::Usage, "InvalidName", message, problem.action)
        })?;
    let location = Location {
        file: path.clone(),
        ..Location::default()
    };
    Ok(Application {
        location,
        path,
        ..application
    })
}

/// The application that the `spec` of an Application gives, or its first mistake.
pub fn of_spec(spec: &Value) -> Result<Application, Problem> {
    let mut spec = spec.clone();
    spec["clusters"] = json!([ALONE]);
    let text = format!(
        "apiVersion: {CONFIG_API_VERSION}\nkind: Cluster\nmetadata: {{name: {ALONE}}}\n---\n\
         apiVersion: {CONFIG_API_VERSION}\nkind: Application\nmetadata: {{name: {ALONE}}}\nspec: {spec}\n"
    );
    let file = SourceFile {
        blob: Default::default(),
        mode: FileMode::Regular,
        bytes: text.into_bytes(),
    };
    let tree = SourceTree {
        files: BTreeMap::from([(".regraft/here.yaml".to_owned(), file)]),
        ..SourceTree::default()
    };
    let (fleet, problems) = configuration(&REPOSITORY.into(), &tree);
    let found = fleet.applications.into_values().next();
    found.ok_or_else(|| {
        problems
            .into_iter()
            .next()
            .expect("only a problem leaves an application out")
    })
}

/// Who asks for which object, and where.
#[derive(Default)]
struct Asked<'a>(BTreeMap<ObjectKey, Vec<(&'a Application, Location)>>);

impl<'a> Asked<'a> {
    /// Two applications that ask one cluster for the same object: neither member would know whose it is. With the other
    /// one, where both read the same file.
    fn ask(
        &mut self,
        application: &'a Application,
        key: ObjectKey,
        at: &Location,
    ) -> Option<(Option<&'a Application>, Problem)> {
        let shares = |(other, _): &&(&Application, Location)| {
            let mut clusters = other.clusters.iter();
            other.name != application.name && clusters.any(|it| application.clusters.contains(it))
        };
        let before = self.0.entry(key.clone()).or_default();
        let found = before.iter().find(shares).cloned();
        before.push((application, at.clone()));
        let (other, place) = found?;
        let problem = Problem {
            location: at.clone(),
            severity: Severity::Error,
            reason: "SharedObject".to_owned(),
            message: format!("the application `{}` also defines {key}", other.name),
            action: "remove it from one of the two applications".to_owned(),
        };
        Some(((place == *at).then_some(other), problem))
    }
}

/// That two applications share objects because one has the folder of the other: told once, not for each object.
fn overlap(
    application: &Application,
    other: &Application,
    at: impl FnOnce() -> Location,
) -> Option<Problem> {
    let (path, others) = (&application.path, &other.path);
    // Each application has its own sources.
    let message = if !application.build.sources.named.is_empty() {
        return None;
    } else if path == others {
        format!(
            "`{path}` is also the path of the application `{}`",
            other.name
        )
    } else if is_within(others, path) {
        format!(
            "the path `{path}` contains `{others}`, the path of the application `{}`",
            other.name
        )
    } else if is_within(path, others) {
        format!(
            "the path `{path}` is in `{others}`, the path of the application `{}`",
            other.name
        )
    } else {
        return None;
    };
    Some(Problem {
        location: at(),
        severity: Severity::Error,
        reason: "OverlappingPaths".to_owned(),
        message,
        action: "correct `path`, or list the inner folder in `exclude` of the outer application"
            .to_owned(),
    })
}

/// Those that stop something.
pub fn errors(problems: &[Problem]) -> impl Iterator<Item = &Problem> {
    problems
        .iter()
        .filter(|problem| problem.severity == Severity::Error)
}

fn unreadable(error: regraft_repo::Error) -> Failure {
    Failure::of(Exit::Usage, error.reason(), &error, error.next_action())
}
