//! `regraft up`: a single member on a kubeconfig and a repository, or beside Flux or Argo CD, in one line.
//!
//! ```text
//! no regraft.yaml yet: context ─ url ─ credentials ─ survey ─┬─ cluster in .regraft/ ─┬─ plan ─ "yes" ─ folder ─┬─> regraft serve
//!                         │                                  └─ unconfigured: folders ┘                         │
//!                         └─ alongside <──────────────────────────┘ Flux or Argo CD applies them ───── folder ─┤
//! regraft.yaml:        again ─ a new folder, mode, prefix or source ────────────────────────────────────────────┘
//! ```
//!
//! Guarantees: before the confirmation it changes no cluster, and leaves no file but the charts that it downloaded. It changes
//! existing files only for --path, --git, --source or --mode. It never writes or prints a secret. Without a terminal it asks nothing.

mod add;
mod again;
mod alongside;
mod cluster;
mod context;
mod credentials;
mod folder;
mod folders;
pub(super) mod init;
mod person;
mod plan;
mod section;
mod survey;
mod unconfigured;
mod url;

pub(super) use context::Context;

pub(super) use alongside::deployed_origins;

use super::api_server::ContextServer;
use super::started::folder_in;
use super::{act, complain, print};
use clap::{Args, ValueEnum};
use folder::Folder;
use person::Person;
use plan::Plan;
use regraft_model::config::Mode;
use regraft_process::failure::{Exit, Failure};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use unconfigured::Choice;

/// The repository's name in the configuration.
const REPOSITORY: &str = "fleet";

#[derive(Args, Default)]
pub(crate) struct UpArgs {
    /// The URL that you would clone, or a folder [default: watch Flux or Argo CD, or else use the origin of this working copy]
    repository: Option<String>,
    /// The branch to apply [default: the repository's default branch]
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// The kubeconfig [default: KUBECONFIG, or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The kubeconfig context; the member keeps using it if you switch contexts [default: the current context]
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// The name of the Cluster object for this context [default: the only Cluster, or the context's name]
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// The folder for regraft.yaml and the member's data [default: ~/.local/state/regraft]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The port of the dashboard and the metrics, on 127.0.0.1 [default: the first free one from 7301]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    http_port: Option<u16>,
    /// The port between members, on 127.0.0.1 [default: the first free one from 7101]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    raft_port: Option<u16>,
    /// How regraft delivers repairs; a repository with .regraft/ sets this in Git [default: observe]
    #[arg(long, value_enum)]
    mode: Option<ModeArg>,
    /// Take the defaults, and start without a confirmation; it never chooses among several folders
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    folders: folders::FolderArgs,
    #[command(flatten)]
    alongside: alongside::AlongsideArgs,
    #[command(flatten)]
    credentials: credentials::CredentialsArgs,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum, serde::Serialize)]
#[serde(rename_all = "lowercase")]
enum ModeArg {
    /// Only report each repair
    Observe,
    /// Push each repair to a branch for review
    Propose,
    /// Push each repair to the deployed branch
    Auto,
}

impl From<ModeArg> for Mode {
    fn from(mode: ModeArg) -> Self {
        match mode {
            ModeArg::Observe => Self::Observe,
            ModeArg::Propose => Self::Propose,
            ModeArg::Auto => Self::Auto,
        }
    }
}

impl UpArgs {
    fn mode(&self) -> Option<Mode> {
        self.mode.map(Mode::from)
    }

    /// Whether the arguments ask regraft to deploy a repository itself.
    fn names_repository(&self) -> bool {
        self.repository.is_some() || self.branch.is_some() || !self.folders.is_empty()
    }
}

pub(super) fn run(args: &UpArgs) -> Result<(), Failure> {
    let folder = Folder::find(args.dir.as_deref())?;
    let scratch = folder::scratch()?;
    // Before anything else uses Git. Without the person's settings only `safe.directory` is lost, and Git says so.
    regraft_repo::ask_for_known_types(&scratch.path().join("home"));
    let _ = regraft_repo::keep_settings();
    if folder.is_configured() {
        update(args, &folder, scratch.path())?;
    } else {
        set_up(args, &folder, scratch.path())?;
    }
    drop(scratch);
    print(&folder.announce())?;
    Err(serve(&folder.config()))
}

fn update(args: &UpArgs, folder: &Folder, scratch: &Path) -> Result<(), Failure> {
    let config = again::check(args, folder)?;
    folder.check_ports(args, &config)?;
    add::new_folders(args, &config, scratch)?;
    let mut repositories = config.repositories.iter();
    let keeps_applications = repositories.any(|repository| repository.default_config.is_some());
    let is_about_own = (args.names_repository() && !config.repositories.is_empty())
        || (keeps_applications && !args.alongside.has_any());
    match args.mode() {
        Some(mode) if is_about_own => {
            unconfigured::change_mode(args, folder, &config, mode, scratch)?;
        }
        _ => alongside::update(args, folder, &config, scratch)?,
    }
    folder.check_free("http", config.http)?;
    folder.check_free("raft", config.raft)
}

fn set_up(args: &UpArgs, folder: &Folder, scratch: &Path) -> Result<(), Failure> {
    folder.check_new()?;
    let person = Person::new(args.yes);
    let context = context::find(args.kubeconfig.as_deref(), args.context.as_deref(), &person)?;
    if let Some(deployed) = alongside::find(args, &context)? {
        let git = args.alongside.git.as_deref();
        return alongside::set_up(args, folder, (&context, &deployed), git, scratch);
    }
    let address = url::find(args.repository.as_deref(), &person)?;
    let fetched = survey::read(args, &address, &person, scratch)?;
    let server = ContextServer::open(&context);
    let (fleet, default_config, effects) = if fetched.is_configured()? {
        let fleet = fetched.fleet()?;
        unconfigured::check_agrees_with_git(args, &fleet)?;
        (fleet, None, Default::default())
    } else {
        // Only the cluster can tell whether Flux or Argo CD already applies a folder, so even --yes needs its answer.
        let cluster = (&context, server.as_ref().map_err(Failure::clone)?);
        match unconfigured::choose(args, (&address, &fetched), cluster, &person)? {
            Choice::Deploy(chosen) => (chosen.fleet, Some(chosen.files), chosen.effects),
            Choice::Alongside(deployed) => {
                let git = deployed.follows(address.url()).then_some(address.url());
                return alongside::set_up(args, folder, (&context, &deployed), git, scratch);
            }
        }
    };
    let plan = Plan {
        cluster: cluster::find(&fleet, args.cluster.as_deref(), &context.name, &person)?,
        branch: fetched.branch().clone(),
        credentials: fetched.credentials,
        ca: fetched.ca,
        address,
        fleet,
        default_config,
        effects,
        context,
    };
    start(args, folder, &plan, server.err())
}

/// Shows the plan, and writes the member's files once the user has confirmed it.
fn start(
    args: &UpArgs,
    folder: &Folder,
    plan: &Plan,
    unreachable: Option<Failure>,
) -> Result<(), Failure> {
    let ports = folder::free_ports(args)?;
    print(&plan.summary())?;
    // The member would wait for the cluster, so `--yes` may go on, as for a cluster that is still starting.
    if let Some(unreachable) = unreachable {
        if !args.yes {
            return Err(unreachable);
        }
        warn(&unreachable);
    }
    let question = format!("Start applying to the context `{}`?", plan.context.name);
    if !args.yes && !act::agreed_briefly(&question)? {
        return Err(act::not_confirmed());
    }
    if let Some(files) = &plan.default_config {
        let kept = folder.keep_applications(files)?;
        print(&format!(
            "The Applications are in {}. To keep them in Git, run `regraft init` in a working copy.\n",
            kept.display()
        ))?;
    }
    folder.create(&plan.configuration(ports))
}

fn warn(failure: &Failure) {
    let text = failure.to_string();
    complain(&format!(
        "warning: {}\n",
        text.trim_start_matches("error: ").trim_end()
    ));
}

/// Replaces this process with the member, which needs a libgit2 that nothing has used. It returns only on failure.
fn serve(config: &Path) -> Failure {
    let error = match std::env::current_exe() {
        Ok(program) => std::process::Command::new(program)
            .args(["serve", "--config"])
            .arg(config)
            .exec(),
        Err(error) => error,
    };
    let action = format!("run `regraft serve --config {}`", for_shell(config));
    Failure::of(Exit::Failed, "CannotStart", &error, action)
}

fn usage(reason: &str, message: impl Into<String>, action: impl Into<String>) -> Failure {
    Failure::new(Exit::Usage, reason, message, action)
}

/// The path from the root, because the member may start in another folder. No shell expands `~` in an answer.
fn whole(path: &Path) -> PathBuf {
    match (path.strip_prefix("~"), folder_in("HOME")) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
    }
}

/// A path as one word of a shell.
fn for_shell(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-:@".contains(c);
    match text.chars().all(is_plain) {
        true => text,
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}
