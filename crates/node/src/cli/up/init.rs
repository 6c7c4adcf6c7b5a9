//! `regraft init`: writes Applications for the folders of a working copy into its `.regraft/`.
//!
//! Guarantees: it contacts no cluster, and replaces no file. If `regraft up` deploys this repository, it writes the files of
//! that member, so committing them changes nothing in the cluster.

use super::folders::{self, FolderArgs, choice, fleet_file, shown};
use super::person::Person;
use super::{Context, ModeArg, alongside, folder, for_shell, print, unconfigured, url, usage};
use crate::cli::access::source_access;
use crate::cli::{lock, started};
use clap::Args;
use regraft_config::Purpose;
use regraft_manifests::Sources;
use regraft_model::config::{CONFIG_FOLDER, Fleet, Mode};
use regraft_model::text::counted;
use regraft_process::failure::Failure;
use regraft_repo::DefaultConfig;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub(crate) struct InitArgs {
    /// A working copy
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// The name of the Cluster [default: the one of `regraft up`, or that of your current context]
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// How regraft delivers repairs [default: as `regraft up` does, or observe]
    #[arg(long, value_enum)]
    mode: Option<ModeArg>,
    /// Ask nothing; with several folders, give --path too
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    folders: FolderArgs,
}

/// The Applications that `regraft up` keeps for this repository.
struct Running {
    folder: PathBuf,
    files: DefaultConfig,
    fleet: Fleet,
}

pub(in crate::cli) fn run(args: &InitArgs, config: Option<&Path>) -> Result<(), Failure> {
    let sources = Sources::read(&args.folder)?;
    let target = sources.root().join(CONFIG_FOLDER);
    if !sources.fleet.clusters.is_empty()
        || target.join(fleet_file::NAME).symlink_metadata().is_ok()
    {
        return Err(usage(
            "AlreadyConfigured",
            format!("{} already holds a configuration", target.display()),
            "add Applications there; `regraft validate` checks them",
        ));
    }
    let running = running(&sources, config)?;
    let (files, is_same) = match &running {
        Some(running) if describes(args, running)? => (copied(args, running)?, true),
        _ => (chosen(args, &sources, running.as_ref())?, false),
    };
    let (is_new, mut files) = (!target.exists(), files);
    files
        .0
        .retain(|path, _| target.join(path).symlink_metadata().is_err());
    folder::write_files(&target, &files)?;
    let written = pinned_and_checked(sources.root(), config).inspect_err(|_| {
        // A second try must not meet the files of the first.
        let _ = if is_new {
            std::fs::remove_dir_all(&target)
        } else {
            std::fs::remove_file(target.join(fleet_file::NAME))
        };
    })?;
    print(&report(&written, &target, running.map(|_| is_same)))
}

fn running(sources: &Sources, config: Option<&Path>) -> Result<Option<Running>, Failure> {
    // The member that was started last may deploy another repository than the one in the default folder does.
    let default = started::default_folder().map(|folder| folder.join(started::CONFIG_FILE));
    let members: Vec<_> = [config, default.as_deref()]
        .into_iter()
        .filter_map(|path| regraft_config::read(path?, Purpose::Ask).ok())
        .collect();
    let repositories = members.iter().flat_map(|member| &member.repositories);
    let mut own = repositories.filter(|repository| {
        let mut remotes = sources.remotes().iter();
        remotes.any(|remote| url::is_remote(remote, sources.root(), &repository.url))
    });
    let Some(folder) = own.find_map(|repository| repository.default_config.as_ref()) else {
        return Ok(None);
    };
    let (files, fleet) = unconfigured::stored(folder)?;
    Ok(Some(Running {
        folder: folder.path.clone(),
        files,
        fleet,
    }))
}

/// Whether the arguments ask for nothing but the Applications that already run.
fn describes(args: &InitArgs, running: &Running) -> Result<bool, Failure> {
    let has_cluster = |name: &String| {
        running
            .fleet
            .clusters
            .keys()
            .any(|cluster| cluster.as_str() == name)
    };
    Ok(args.folders.agree_with(&running.fleet)? && args.cluster.as_ref().is_none_or(has_cluster))
}

fn copied(args: &InitArgs, running: &Running) -> Result<DefaultConfig, Failure> {
    match args.mode {
        Some(mode) => unconfigured::with_mode(running.files.clone(), mode.into(), &running.folder),
        None => Ok(running.files.clone()),
    }
}

fn chosen(
    args: &InitArgs,
    sources: &Sources,
    running: Option<&Running>,
) -> Result<DefaultConfig, Failure> {
    let mut chosen = folders::candidates(sources, &args.folders)?;
    if args.folders.paths()?.is_empty() {
        print(&choice::list(&chosen, &[]))?;
        chosen = choice::ask(
            chosen,
            &if args.yes {
                Person::ABSENT
            } else {
                Person::new(false)
            },
        )?;
    }
    let of_member = || Some(running?.fleet.clusters.keys().next()?.to_string());
    let cluster = args.cluster.clone().or_else(of_member).unwrap_or_else(|| {
        let context = Context::named(None, None).map(|context| context.name);
        alongside::cluster_name(&context.unwrap_or_default())
    });
    let running_mode = || Some(running?.fleet.applications.values().next()?.mode);
    let mode = args
        .mode
        .map(Mode::from)
        .or_else(running_mode)
        .unwrap_or_default();
    let text = fleet_file::text(&cluster, chosen, mode);
    Ok(DefaultConfig(
        [(fleet_file::NAME.to_owned(), text.into_bytes())].into(),
    ))
}

fn pinned_and_checked(root: &Path, config: Option<&Path>) -> Result<Fleet, Failure> {
    let read = || Ok::<_, Failure>(Sources::read(root)?.with_access(source_access(config)));
    let sources = read()?;
    let (problems, _) = sources.check(&Vec::from_iter(sources.fleet.applications.values()))?;
    if problems.iter().any(|problem| problem.reason == "NotLocked") {
        lock::pin(root, Vec::new(), source_access(config))?;
    }
    let sources = read()?;
    unconfigured::check(&sources)?;
    Ok(sources.fleet)
}

/// `is_running` says whether `regraft up` runs the same Applications; none if it does not run this repository.
fn report(fleet: &Fleet, target: &Path, is_running: Option<bool>) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let target = target.strip_prefix(here).unwrap_or(target);
    let mut text = format!(
        "Wrote {} to {}:\n",
        counted(fleet.applications.len(), "Application"),
        target.join(fleet_file::NAME).display()
    );
    for application in fleet.applications.values() {
        let (name, namespace, mode) = (&application.name, &application.namespace, application.mode);
        text += &format!(
            "  {name}: {}/ into the namespace {namespace}, in {mode} mode\n",
            shown(&application.path)
        );
    }
    let commit = format!("\nNext, commit and push {}.", for_shell(target));
    text + &commit
        + match is_running {
            Some(true) => {
                " The member of `regraft up` then reads its Applications from Git, and restarts no pod.\n"
            }
            Some(false) => {
                " The new Applications differ from the ones that `regraft up` deploys now, and will replace them.\n"
            }
            None => " Then deploy with `regraft up`.\n",
        }
}
