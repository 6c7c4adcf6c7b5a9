//! `regraft import`: Applications for what Flux or Argo CD applies out of a working copy.
//!
//! ```text
//! files ─ roots ─> builds ─> objects of the other tool ─┬─ flux, argocd ─> Draft ─ names ─ existing ─> `.regraft/flux.yaml`
//! cluster ─ live ──────────┘                            └─ objects that stay, and notes
//!
//! Applications ─ builds ─ comparison ─ cluster
//! ```
//!
//! Guarantee: each Kustomization, HelmRelease, Application and ApplicationSet in the working copy is replaced by
//! Applications, or has a line in the report. The exit code and the last line count what is left out.
//! This crate reaches a cluster only through [`ApiServer`], never prints, and never changes a file that exists.

mod argocd;
mod checkout;
mod comparison;
mod existing;
mod fields;
mod flux;
mod live;
mod names;
mod roots;
mod unpinned;
mod values;

pub use self::comparison::{Comparison, Imported};
pub use self::existing::warnings;
pub use self::live::{ApiServer, LiveObjects};

use self::checkout::{Checkout, Found, cluster_of};
use self::existing::{Existing, Renaming, State};
use self::names::{Named, named};
use regraft_manifests::Sources;
use regraft_model::config::{CONFIG_API_VERSION, CONFIG_FOLDER};
use regraft_model::text::{counted, one_line};
use regraft_process::failure::{Exit, Failure};
use regraft_process::output::plain_yaml;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Objects of the other tool that one import follows; they can apply each other without end.
const MAX_FOLLOWED: usize = 10_000;
/// Files that repeated imports of one tool write into one working copy.
const MAX_FILES: usize = 1_000;
/// The cluster of objects that name none, unless the person chooses another.
pub const DEFAULT_CLUSTER: &str = "default";
/// Marks an Application that was made from live objects.
const FROM_ANNOTATION: &str = "import.regraft.dev/from";

/// What to import.
pub struct Options<'a> {
    /// The tool whose objects to take over.
    pub from: Tool,
    /// A working copy.
    pub folder: PathBuf,
    /// The cluster of objects that are in no folder `clusters/NAME`, and name none.
    pub cluster: String,
    /// Whether to return the file in [`Output::stdout`] instead of writing it.
    pub dry_run: bool,
    /// The tool's objects in a cluster. They replace those in the working copy.
    pub live: Option<&'a LiveObjects>,
}

/// Another GitOps controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// Flux.
    Flux,
    /// Argo CD.
    Argocd,
}

/// An Application for one cluster, before it has its final name.
#[derive(Clone)]
struct Draft {
    name: String,
    /// The object that it replaces, as [`Found::id`] names it.
    origin: String,
    file: String,
    cluster: String,
    spec: Value,
    /// Places in [`Import::drafts`].
    depends_on: BTreeSet<usize>,
    notes: Notes,
}

/// Differences from the other tool that a person should know.
type Notes = BTreeSet<String>;

/// What was found in a working copy.
#[derive(Default)]
struct Import {
    drafts: Vec<Draft>,
    /// A line for each object or file that is left out. The exit code counts these.
    left: BTreeSet<String>,
    /// The reasons of the objects among them, by [`Found::id`].
    reasons: BTreeMap<String, String>,
    /// Lines for objects that need no Application, and notes on the whole import.
    remarks: BTreeSet<String>,
}

/// What the command prints, and how it ends.
#[derive(Default)]
pub struct Output {
    /// The report, or the file of a dry run.
    pub stdout: String,
    /// The report of a dry run, or of an import that wrote nothing.
    pub stderr: String,
    /// Absent if nothing was left out.
    pub exit: Option<Exit>,
    /// The Applications for all objects, also those of earlier imports.
    pub imported: Imported,
}

impl Tool {
    /// Its name on the command line.
    fn word(self) -> &'static str {
        match self {
            Self::Flux => "flux",
            Self::Argocd => "argocd",
        }
    }

    /// The end of the API groups of its objects.
    fn group(self) -> &'static str {
        match self {
            Self::Flux => "fluxcd.io",
            Self::Argocd => "argoproj.io",
        }
    }

    /// The kinds that apply other objects.
    fn kinds(self) -> [&'static str; 2] {
        match self {
            Self::Flux => ["Kustomization", "HelmRelease"],
            Self::Argocd => ["Application", "ApplicationSet"],
        }
    }

    /// Whether an object is of one of those kinds.
    fn deploys(self, found: &Found) -> bool {
        found.group().ends_with(self.group()) && self.kinds().contains(&found.kind())
    }

    /// The annotation in which an Application names the objects that it replaces.
    fn annotation(self) -> String {
        format!("import.regraft.dev/{}", self.word())
    }
}

impl Draft {
    fn new(found: &Found, cluster: &str, spec: Value, notes: Notes) -> Self {
        Self {
            name: found.name().to_owned(),
            origin: found.id(),
            file: found.file.clone(),
            cluster: names::label(cluster),
            spec,
            depends_on: BTreeSet::new(),
            notes,
        }
    }
}

impl Import {
    fn of(cluster: &str, copy: &mut Checkout<'_>, live: Option<&LiveObjects>) -> Self {
        let take = |copy: &Checkout<'_>, import: &mut Self| match (copy.tool, live) {
            (Tool::Flux, None) => flux::take(copy, cluster, import),
            (Tool::Argocd, None) => argocd::take(copy, cluster, import),
            (Tool::Flux, Some(live)) => flux::live::take(copy, live, cluster, import),
            (Tool::Argocd, Some(live)) => argocd::live::take(copy, live, cluster, import),
        };
        let mut import = Self::default();
        take(copy, &mut import);
        if copy.fall_back_to_main() {
            import = Self::default();
            take(copy, &mut import);
        }
        import.remarks.extend(copy.branch_note());
        if live.is_none() {
            import.left.extend(copy.unread.iter().cloned());
            import.note_cluster_folders();
        }
        import
    }

    /// Leaves out an object that the other tool may apply.
    fn leave(&mut self, found: &Found, why: &str) {
        self.left.insert(line(found, "was not imported", why));
        self.reasons.insert(found.id(), why.to_owned());
    }

    /// Names an object that needs no Application.
    fn mention(&mut self, found: &Found, why: &str) {
        self.remarks
            .insert(line(found, "needs no regraft Application", why));
    }

    /// A folder below `clusters/` that gave no cluster is either a base or a cluster that the import missed.
    fn note_cluster_folders(&mut self) {
        let clusters: BTreeSet<String> = self.drafts.iter().map(|it| it.cluster.clone()).collect();
        for draft in &mut self.drafts {
            let Some(folder) = cluster_of(&draft.file) else {
                continue;
            };
            let name = names::label(&folder);
            if !clusters.iter().any(|cluster| cluster.starts_with(&name)) {
                draft.notes.insert(format!(
                    "the import did not treat `clusters/{folder}` as a separate cluster; check the Application's `clusters` field"
                ));
            }
        }
    }
}

fn line(found: &Found, verdict: &str, why: &str) -> String {
    let (file, kind, name) = (&found.file, found.kind(), found.name());
    format!("{file}: {kind} {name} {verdict}: {why}")
}

/// Writes the new Applications into a new file in `.regraft/`.
pub fn import(args: &Options<'_>) -> Result<Output, Failure> {
    let sources = Sources::read(&args.folder)?;
    let mut copy = Checkout::read(&sources, args.from)?;
    let mut import = Import::of(&args.cluster, &mut copy, args.live);
    let existing = Existing::read(&sources, args.from);
    let (mut applications, mut imported_before) = (Vec::new(), 0);
    let states = existing.compare(named(&import.drafts), Renaming::None);
    let imported = Imported(
        states
            .iter()
            .map(|(application, _)| application.clone())
            .collect(),
    );
    for (application, state) in states {
        match state {
            State::New => applications.push(application),
            State::Same => imported_before += 1,
            State::Differs(difference) => {
                let line = format!("{}: {difference}", application.files.join(", "));
                import.left.insert(line);
                imported_before += 1;
                applications.extend(args.dry_run.then_some(application));
            }
        }
    }
    let report = report(&import, &applications);
    let left = match import.left.len() {
        0 => "nothing was skipped".to_owned(),
        count => format!("{count} not imported (see above)"),
    };
    let mut output = Output {
        exit: (!import.left.is_empty()).then_some(Exit::Failed),
        imported,
        ..Output::default()
    };
    let count = counted(applications.len(), "Application");
    if applications.is_empty() && args.live.is_some() && imported_before > 0 {
        output.stderr = format!("{report}nothing is new; {left}\n");
        return Ok(output);
    }
    if applications.is_empty() {
        let failure = nothing_to_import(args, &copy, imported_before);
        output.stderr = format!("{report}{failure}wrote {count}; {left}\n");
        output.exit = Some(failure.exit);
        return Ok(output);
    }
    let text = written(args, &applications, &sources)?;
    if args.dry_run {
        output.stdout = text;
        output.stderr = format!("{report}printed {count}; {left}\n");
        return Ok(output);
    }
    let file = write(sources.root(), args.from, &text)?;
    let first = match args.live {
        Some(_) => "check its inline values for secrets",
        None => "`regraft lock`",
    };
    output.stdout = format!(
        "{report}wrote {file}: {count}; {left}; next: {first}, `regraft validate`, and docs/start/migrate.md\n"
    );
    Ok(output)
}

fn nothing_to_import(args: &Options<'_>, copy: &Checkout<'_>, imported_before: usize) -> Failure {
    let tool = copy.tool;
    let (message, action) = if imported_before > 0 {
        (
            format!(
                "nothing is new; {CONFIG_FOLDER}/ already has {}",
                counted(imported_before, "Application")
            ),
            "if an Application differs from its original, `--dry-run` prints the current version"
                .to_owned(),
        )
    } else if args.live.is_some() || copy.deployers().next().is_some() {
        (
            "there is nothing here that regraft can import".to_owned(),
            "see the reasons above".to_owned(),
        )
    } else {
        let [first, second] = tool.kinds();
        (
            format!("found no {first} or {second} in the YAML files of this working copy"),
            format!(
                "your top-level {first} or {second} may be created outside Git, for example by Terraform; if so, save its \
                 manifest as `root.yaml` in the working copy (`kubectl get -o yaml` prints it), and import again"
            ),
        )
    };
    Failure::new(Exit::NotFound, "NothingToImport", message, action)
}

/// Writes a new file, and gives its path. It never changes a file that is there: somebody may have edited it.
fn write(root: &Path, tool: Tool, text: &str) -> Result<String, Failure> {
    let path = |number| match number {
        1 => format!("{CONFIG_FOLDER}/{}.yaml", tool.word()),
        number => format!("{CONFIG_FOLDER}/{}-{number}.yaml", tool.word()),
    };
    let is_free = |path: &String| root.join(path).symlink_metadata().is_err();
    let free = (1..=MAX_FILES).map(path).find(is_free);
    let file = free.unwrap_or_else(|| path(1));
    let written = std::fs::create_dir_all(root.join(CONFIG_FOLDER)).and_then(|()| {
        let mut new = std::fs::File::create_new(root.join(&file))?;
        std::io::Write::write_all(&mut new, text.as_bytes())
    });
    written.map_err(|error| {
        Failure::new(
            Exit::Usage,
            "NotWritten",
            format!("{}: {error}", root.join(&file).display()),
            "check space and permissions, or print the file with --dry-run",
        )
    })?;
    Ok(file)
}

/// The remarks and notes, and then the lines of everything that is left out.
fn report(import: &Import, applications: &[Named]) -> String {
    let mut notes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for application in applications {
        for note in &application.notes {
            notes.entry(note).or_default().push(&application.name);
        }
    }
    let notes = notes
        .iter()
        .map(|(note, names)| format!("note: {note} ({})", names.join(", ")));
    let remarks = import.remarks.iter().cloned();
    let lines = remarks.chain(notes).chain(import.left.iter().cloned());
    lines.map(|line| one_line(&line) + "\n").collect()
}

/// The file for `.regraft/`.
fn written(
    args: &Options<'_>,
    applications: &[Named],
    sources: &Sources,
) -> Result<String, Failure> {
    let object = |kind, name: &str| json!({"apiVersion": CONFIG_API_VERSION, "kind": kind, "metadata": {"name": name}});
    let mut text = String::new();
    let mut clusters: BTreeSet<&String> = applications.iter().flat_map(|it| &it.clusters).collect();
    clusters.retain(|name| !sources.fleet.clusters.contains_key(&name.as_str().into()));
    for name in clusters {
        // Writing to a String cannot fail.
        let _ = write!(text, "---\n{}", plain_yaml(&object("Cluster", name))?);
    }
    for named in applications {
        let mut application = object("Application", &named.name);
        let annotations = &mut application["metadata"]["annotations"];
        annotations[args.from.annotation()] = json!(named.origins.join(", "));
        if args.live.is_some() {
            annotations[FROM_ANNOTATION] = json!("cluster");
        }
        application["spec"] = named.spec.clone();
        application["spec"]["clusters"] = json!(named.clusters);
        let _ = write!(
            text,
            "---\n# {}\n{}",
            one_line(&named.files.join(", ")),
            plain_yaml(&application)?
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests;
