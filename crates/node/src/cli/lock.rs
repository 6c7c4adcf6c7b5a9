//! `regraft lock`: pins the charts and Git repositories that applications name.

use super::access::source_access;
use super::{Exit, Failure, print};
use clap::Args;
use regraft_manifests::{Sources, errors};
use regraft_model::sources::{LOCKS_FOLDER, lock_file};
use regraft_model::text::counted;
use regraft_source::{Access, Pins, Resolver};
use std::io;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub(crate) struct LockArgs {
    /// The folder of a working copy
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// Move pins to the newest version or commit that the application allows
    #[arg(long)]
    update: bool,
    /// Only this application; may be repeated
    #[arg(long, value_name = "NAME", value_parser = super::names::parse::application)]
    application: Vec<String>,
}

pub(super) fn run(args: &LockArgs, config: Option<&Path>) -> Result<(), Failure> {
    lock(args, source_access(config))
}

/// Pins the new sources of some applications.
pub(super) fn pin(
    folder: &Path,
    application: Vec<String>,
    access: Vec<Access>,
) -> Result<(), Failure> {
    lock(
        &LockArgs {
            folder: folder.to_owned(),
            update: false,
            application,
        },
        access,
    )
}

/// An application with a problem keeps its lock file, and the others get theirs.
fn lock(args: &LockArgs, access: Vec<Access>) -> Result<(), Failure> {
    let sources = Sources::read(&args.folder)?.with_access(access);
    if sources.is_bare() {
        let action = "run this command in a working copy that has Applications. If `regraft up` still keeps them, run `regraft init`, which also pins their sources";
        return Err(Failure::new(
            Exit::NotFound,
            "NotFound",
            "there is no `.regraft/` here",
            action,
        ));
    }
    let chosen: Vec<_> = match args.application.as_slice() {
        [] => sources.fleet.applications.values().collect(),
        names => names
            .iter()
            .map(|it| sources.application(it))
            .collect::<Result<_, _>>()?,
    };
    let pins = match args.update {
        true => Pins::Update,
        false => Pins::Keep,
    };
    let mut problems: Vec<_> = errors(&sources.problems).cloned().collect();
    let mut changed = 0;
    // An Application with a mistake only seems to be gone.
    if problems.is_empty() && args.application.is_empty() {
        for name in orphans(&sources) {
            store(&sources.root().join(lock_file(&name.as_str().into())), None)?;
            changed += 1;
            print(&format!("{name}: the Application was removed\n"))?;
        }
    }
    let (mut resolver, files) = (Resolver::new(sources.fetcher()), sources.files()?);
    for application in chosen {
        match resolver.lock(&files, application, pins) {
            Ok(locked) if locked.changes.is_empty() => {}
            Ok(locked) => {
                store(
                    &sources.root().join(lock_file(&application.name)),
                    locked.text.as_deref(),
                )?;
                changed += 1;
                for change in locked.changes {
                    print(&format!("{}: {change}\n", application.name))?;
                }
            }
            Err(more) => problems.extend(more),
        }
    }
    print(&match changed {
        0 => "no lock file changed\n".to_owned(),
        count => format!(
            "{} changed; next: commit {LOCKS_FOLDER}/\n",
            counted(count, "lock file")
        ),
    })?;
    match problems.is_empty() {
        true => Ok(()),
        false => Err(Failure::problems(&problems)),
    }
}

/// The names of lock files without an Application.
fn orphans(sources: &Sources) -> Vec<String> {
    let files = std::fs::read_dir(sources.root().join(LOCKS_FOLDER))
        .into_iter()
        .flatten()
        .flatten();
    let names =
        files.filter_map(|it| Some(it.file_name().to_str()?.strip_suffix(".lock")?.to_owned()));
    names
        .filter(|it| sources.application(it).is_err())
        .collect()
}

/// Replaces or removes a file. It never writes through a link.
fn store(file: &Path, text: Option<&str>) -> Result<(), Failure> {
    let replace = || {
        match std::fs::remove_file(file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        file.parent().map(std::fs::create_dir_all).transpose()?;
        text.map_or(Ok(()), |text| std::fs::write(file, text))
    };
    replace().map_err(|error| {
        let message = format!("{}: {error}", file.display());
        Failure::new(
            Exit::Failed,
            "NotWritten",
            message,
            "check the free space and the file permissions of the working copy",
        )
    })
}
