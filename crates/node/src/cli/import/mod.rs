//! `regraft import`: Applications for what Flux or Argo CD applies out of a working copy. It contacts no server.
//!
//! ```text
//! files ─> builds ─> objects of the other tool ─┬─ flux, argocd ─> Draft ─ names ─> `.regraft/flux.yaml`
//!                                               └─ objects that stay, and notes
//! ```

mod argocd;
mod checkout;
mod fields;
mod flux;
mod names;

use self::checkout::{Checkout, Found};
use self::names::{Named, named};
use super::output::plain_yaml;
use super::sources::Sources;
use super::{Exit, Failure, complain, print};
use clap::{Args, ValueEnum};
use regraft_model::config::{CONFIG_API_VERSION, CONFIG_FOLDER};
use regraft_model::text::counted;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Objects of the other tool that one import follows; they can apply each other without end.
const MAX_FOLLOWED: usize = 10_000;
const NO_NAMESPACE: &str =
    "regraft does not create the namespace; commit a Namespace for new clusters";

#[derive(Args)]
pub(crate) struct ImportArgs {
    /// Whose objects to take over
    #[arg(value_enum)]
    from: Tool,
    /// A working copy
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// The cluster of objects that are in no folder `clusters/NAME`, and name none
    #[arg(long, value_name = "NAME", default_value = "default")]
    cluster: String,
    /// Print the file instead of writing it
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Tool {
    Flux,
    Argocd,
}

/// An Application for one cluster, before it has its final name.
#[derive(Clone)]
struct Draft {
    name: String,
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
    /// A line for each object that stays with its tool.
    left: BTreeSet<String>,
}

impl Draft {
    fn new(found: &Found, cluster: &str, spec: Value, notes: Notes) -> Self {
        Self {
            name: found.name().to_owned(),
            file: found.file.clone(),
            cluster: names::label(cluster),
            spec,
            depends_on: BTreeSet::new(),
            notes,
        }
    }
}

impl Import {
    fn leave(&mut self, found: &Found, why: &str) {
        let (file, kind, name) = (&found.file, found.kind(), found.name());
        self.left
            .insert(format!("{file}: {kind} {name} stays: {why}"));
    }
}

pub(super) fn run(args: &ImportArgs) -> Result<(), Failure> {
    let sources = Sources::read(&args.folder)?;
    let (applications, told) = import(args, &sources)?;
    let name = match args.from {
        Tool::Flux => "flux.yaml",
        Tool::Argocd => "argocd.yaml",
    };
    if applications.is_empty() {
        complain(&told);
        return Err(Failure::new(
            Exit::NotFound,
            "NothingToImport",
            "nothing here can be taken over",
            "name the working copy that has the objects of the other tool",
        ));
    }
    let text = written(&applications, &sources)?;
    if args.dry_run {
        complain(&told);
        return print(&text);
    }
    let file = sources.root().join(CONFIG_FOLDER).join(name);
    write(&file, &text)?;
    print(&format!(
        "{told}wrote {CONFIG_FOLDER}/{name}: {}; next: `regraft lock`, `regraft validate`, and docs/migrating.md\n",
        counted(applications.len(), "Application")
    ))
}

/// Never over a file that is there: somebody may have changed it.
fn write(file: &Path, text: &str) -> Result<(), Failure> {
    let folder = file.parent().unwrap_or(Path::new("."));
    let written = std::fs::create_dir_all(folder).and_then(|()| {
        let mut options = std::fs::OpenOptions::new();
        let mut file = options.write(true).create_new(true).open(file)?;
        std::io::Write::write_all(&mut file, text.as_bytes())
    });
    written.map_err(|error| {
        Failure::new(
            Exit::Usage,
            "NotWritten",
            format!("{}: {error}", file.display()),
            "remove the file, or print the new one with --dry-run",
        )
    })
}

/// The Applications, and the report for a person.
fn import(args: &ImportArgs, sources: &Sources) -> Result<(Vec<Named>, String), Failure> {
    let mut unread = BTreeSet::new();
    let group = match args.from {
        Tool::Flux => flux::GROUP,
        Tool::Argocd => argocd::GROUP,
    };
    let mut copy = Checkout::read(sources, group, &mut unread)?;
    let take = match args.from {
        Tool::Flux => flux::take,
        Tool::Argocd => argocd::take,
    };
    let mut import = Import::default();
    take(&copy, &args.cluster, &mut import);
    if copy.fall_back_to_main() {
        import = Import::default();
        take(&copy, &args.cluster, &mut import);
    }
    import
        .left
        .extend(unread.into_iter().chain(copy.branch_note()));
    let mut applications = named(&import.drafts);
    for known in applications.extract_if(.., |it| sources.application(&it.name).is_ok()) {
        let line = format!(
            "{}: there already is an Application `{}`",
            known.files, known.name
        );
        import.left.insert(line);
    }
    let mut notes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for application in &applications {
        for note in &application.notes {
            notes.entry(note).or_default().push(&application.name);
        }
    }
    let notes = notes
        .iter()
        .map(|(note, names)| format!("note: {note} ({})", names.join(", ")));
    let told = import
        .left
        .into_iter()
        .chain(notes)
        .map(|line| line + "\n")
        .collect();
    Ok((applications, told))
}

/// The file for `.regraft/`.
fn written(applications: &[Named], sources: &Sources) -> Result<String, Failure> {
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
        application["spec"] = named.spec.clone();
        application["spec"]["clusters"] = json!(named.clusters);
        let _ = write!(
            text,
            "---\n# {}\n{}",
            named.files,
            plain_yaml(&application)?
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests;
