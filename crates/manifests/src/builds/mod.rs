//! What kustomize and Helm give of an application's folder at one revision: for members, and for people's working copies.

mod decrypt;
mod fetch;
mod followed;
mod plain;

pub use decrypt::DecryptionKey;
pub(crate) use fetch::for_commands;

use regraft_build::{Builder, Files, Input, Inputs, Limits, Options, Program, Tool, tool_of};
use regraft_model::config::Application;
use regraft_model::id::ApplicationName;
use regraft_model::problem::{Location, Problem, Severity};
use regraft_model::release::ChartReads;
use regraft_model::source::links::is_within;
use regraft_model::source::{BlobId, Built, FileMode, SourceFile, SourceTree, TreeId};
use regraft_model::time::{Seconds, Timestamp};
use regraft_process::clock;
use regraft_process::failure::chain;
use regraft_render::{leaves_out, note_build_method};
use regraft_repo::Tree;
use regraft_source::{Fetcher, Mounted, Revision};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// Pause before a build that did not end is tried again.
const AGAIN: Seconds = Seconds(300);

/// Runs the helper for as many folders as this process looks at.
pub struct Builds {
    /// Downloads and mounts charts and other repositories.
    pub fetcher: Fetcher,
    builder: OnceLock<Builder>,
    /// Absent for a working copy: its builds get placeholders.
    keys: Option<Vec<DecryptionKey>>,
    /// Builds that this machine did not finish: they are not tried again at once.
    late: Mutex<BTreeMap<ApplicationName, Late>>,
    parents: followed::Parents,
}

/// A build that ended without a result.
struct Late {
    application: Application,
    /// The revision's root.
    root: String,
    /// What the tool had read by then. With the same files, it would come no further.
    read: Inputs,
    made: Made,
    /// Until when nobody tries again, unless the files change.
    until: Timestamp,
}

/// What a tool made of a folder.
#[derive(Clone)]
pub struct Made {
    /// The objects and the problems.
    pub built: Arc<Built>,
    inputs: Inputs,
    /// Names the build method in inventories; empty if no tool ran.
    method: &'static str,
    /// What it is made from.
    pub id: TreeId,
    /// What a chart reads of its release and its cluster.
    chart_reads: ChartReads,
    /// For people: what a build without a cluster took for these.
    pub(crate) assumed: String,
    /// The images and the chart labels that depend on a decrypted value.
    secret_references: Vec<String>,
}

impl Builds {
    /// Removes the applications that certainly need no build. It waits for no helper.
    pub fn remove_plain(tree: Tree<'_>, applications: &mut Vec<&Application>) {
        let revision = Revision(tree);
        applications.retain(|application| {
            application.deployer.is_some()
                || !application.build.is_nothing()
                || !matches!(tool_of(&revision, &application.path), Ok(None))
        });
    }

    /// Builds the folder of an application; nothing where that has plain manifests. A chart gets the release of this name.
    pub fn build(
        &self,
        tree: Tree<'_>,
        application: &Application,
        release: &str,
    ) -> Result<Option<Made>, regraft_build::Error> {
        let root = tree.root();
        let revision = Revision(tree);
        let files = self.fetcher.mount(&revision, application);
        let made = match files.problems().is_empty() {
            true => self.run(&files, root, application, release),
            false => Ok(None),
        };
        // The build may have looked into a submodule that is not here.
        let problems = files.problems();
        if problems.is_empty() {
            return made;
        }
        let (objects, inputs) = (Vec::new(), files.inputs(Inputs::default()));
        Ok(Some(Made {
            built: Arc::new(Built { objects, problems }),
            id: made_from(&inputs, &application.build),
            method: "",
            chart_reads: ChartReads::default(),
            assumed: String::new(),
            secret_references: Vec::new(),
            inputs,
        }))
    }

    fn run(
        &self,
        files: &Mounted<'_>,
        root: String,
        application: &Application,
        release: &str,
    ) -> Result<Option<Made>, regraft_build::Error> {
        let found = tool_of(files, &application.path)?;
        // Whoever commits the output leaves the input out.
        let found = found.filter(|(_, file)| !leaves_out(application, file));
        let method = match found {
            Some((Tool::Helm, _)) => "chart",
            Some(_) => "kustomization",
            None => "generated",
        };
        let included = plain::Included { files, application };
        let (tool, mark, shown): (_, _, &dyn Files) = match found {
            Some((tool, mark)) => (tool, mark, files),
            None if included.needs_kustomize() => {
                (Tool::Kustomize, application.path.clone(), &included)
            }
            None if included.is_fetched() => (Tool::Helm, application.path.clone(), files),
            None => return Ok(None),
        };
        if let Some(made) = self.known_as_late((&root, shown), application) {
            return Ok(Some(made));
        }
        let mut options = files.options();
        if application.deployer.is_none() || options.helm.namespace.is_empty() {
            options.helm.namespace.clone_from(&application.namespace);
        }
        if options.helm.release.is_empty() {
            release.clone_into(&mut options.helm.release);
        }
        let decryption = self.decryption(application);
        let built = self.builder().and_then(|builder| {
            builder.build_with(shown, &application.path, tool, &options, &decryption)
        });
        let context = built.as_ref().map(|it| (it.reads, it.assumed.clone()));
        let (chart_reads, assumed) = context.unwrap_or_default();
        let secret_references = built.as_ref().map(|built| built.secret_references.clone());
        let secret_references = secret_references.unwrap_or_default();
        let read = built
            .as_ref()
            .ok()
            .filter(|it| it.problems.iter().any(is_unfinished));
        let read = read.map(|it| it.inputs.clone());
        let (built, inputs) = match built {
            Ok(built) => {
                let built = Arc::unwrap_or_clone(built);
                let objects = built.objects.into_iter();
                let objects = objects.map(|it| (it.object, it.location));
                let (objects, problems) = (objects.collect(), built.problems);
                (Built { objects, problems }, files.inputs(built.inputs))
            }
            Err(error @ regraft_build::Error::Files { .. }) => return Err(error),
            // The other applications can be looked at all the same.
            Err(error) => {
                let problems = vec![without_helper(mark, &error)];
                let objects = Vec::new();
                (Built { objects, problems }, Inputs::default())
            }
        };
        let made = Made {
            built: Arc::new(built),
            id: made_from(&inputs, &options),
            method,
            inputs,
            chart_reads,
            assumed,
            secret_references,
        };
        let mut late = self.late.lock().unwrap_or_else(PoisonError::into_inner);
        late.remove(&application.name);
        if let Some(read) = read {
            let known = Late {
                application: application.clone(),
                root,
                read,
                made: made.clone(),
                until: clock::now().plus(AGAIN),
            };
            late.insert(application.name.clone(), known);
        }
        Ok(Some(made))
    }

    fn known_as_late(
        &self,
        (root, files): (&str, &dyn Files),
        application: &Application,
    ) -> Option<Made> {
        let late = self.late.lock().unwrap_or_else(PoisonError::into_inner);
        let known = late.get(&application.name)?;
        let has_same_files = || {
            known.root == root
                || (!known.read.0.is_empty() && known.read.are_in(files).unwrap_or(false))
        };
        let holds = clock::now() < known.until && known.application == *application;
        (holds && has_same_files()).then(|| known.made.clone())
    }

    fn builder(&self) -> Result<&Builder, regraft_build::Error> {
        if let Some(builder) = self.builder.get() {
            return Ok(builder);
        }
        let builder = Builder::new(Program::find()?, Limits::default());
        Ok(self.builder.get_or_init(|| builder))
    }
}

impl Made {
    /// As members apply it: nobody may be able to compute a password.
    pub fn for_clusters(mut self) -> Self {
        let is_secret = |problem: &Problem| problem.reason == "PredictableSecret";
        if self.built.problems.iter().any(is_secret) {
            let mut problems = self.built.problems.clone();
            let secrets = problems.iter_mut().filter(|it| is_secret(it));
            secrets.for_each(|problem| problem.severity = Severity::Error);
            let objects = Vec::new();
            self.built = Arc::new(Built { objects, problems });
        }
        self
    }

    /// Whether it succeeded, and depends on no file outside of the application's folder.
    pub fn is_self_contained(&self, application: &Application) -> bool {
        let is_own = |path: &str| is_within(path, &application.path);
        let is_own_input = |(path, input): (&String, &Input)| match input {
            Input::File { at, .. } | Input::Folder { at } | Input::Names { at, .. } => {
                is_own(path) && is_own(at)
            }
            Input::Absent => is_own(path),
            Input::Lost => false,
        };
        let mut problems = self.built.problems.iter();
        !self.method.is_empty()
            && application.build.sources.is_nothing()
            && problems.all(|problem| problem.severity != Severity::Error)
            && self.inputs.0.iter().all(is_own_input)
    }

    /// The files that it was made from.
    pub fn reads(&self) -> impl Iterator<Item = (&String, &String)> {
        let inputs = self.inputs.0.values();
        inputs.filter_map(|input| match input {
            Input::File { at, digest } => Some((at, digest)),
            _ => None,
        })
    }

    /// The files of a folder, with those that it was made from elsewhere, and with what was made of them. Nobody reads their
    /// bytes again.
    pub fn of(self, mut tree: SourceTree, path: &str) -> SourceTree {
        for file in tree.files.values_mut() {
            file.bytes = Vec::new();
        }
        for (at, digest) in self.reads().filter(|(at, _)| !is_within(at, path)) {
            let file = SourceFile {
                blob: BlobId(digest.clone()),
                mode: FileMode::Regular,
                bytes: Vec::new(),
            };
            tree.beyond.files.insert(at.clone(), file);
        }
        note_build_method(&mut tree, self.method);
        SourceTree {
            id: self.id,
            built: Some(self.built),
            reads: self.chart_reads,
            secret_references: self.secret_references.into_iter().collect(),
            ..tree
        }
    }
}

/// Whether the helper stopped early. Another try with the same files may succeed.
pub fn is_unfinished(problem: &Problem) -> bool {
    matches!(&*problem.reason, "TooSlow" | "TooLarge" | "BuildFailed")
}

/// The id of everything that a build depends on. Options are configured elsewhere in Git: another one is another release.
fn made_from(inputs: &Inputs, options: &Options) -> TreeId {
    let mut inputs = inputs.clone();
    let digest = serde_json::to_string(options).unwrap_or_default();
    let options = Input::File {
        at: String::new(),
        digest,
    };
    // No file has this path.
    inputs.0.insert(String::new(), options);
    TreeId(inputs.digest())
}

fn without_helper(file: String, error: &regraft_build::Error) -> Problem {
    Problem {
        location: Location {
            file,
            ..Location::default()
        },
        severity: Severity::Error,
        reason: error.reason().to_owned(),
        message: chain(error),
        action: error.next_action().to_owned(),
    }
}
