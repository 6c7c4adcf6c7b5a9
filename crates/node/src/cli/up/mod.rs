//! `regraft up`: a single member on a kubeconfig and a repository, or beside Flux or Argo CD, in one line.
//!
//! ```text
//! no regraft.yaml yet: context ─ url ─ credentials ─ survey ─ target ─ plan ─ "yes" ─ folder ─┬─> regraft serve
//!                         └─ alongside ───────────────────────────────────────────── folder ─┤
//! regraft.yaml:        again ─ alongside ─────────────────────────────────────────────────────┘
//! ```
//!
//! Guarantees: before the confirmation it changes no cluster and leaves no file. Of an existing file it changes only
//! `alongside`, and only for --git or --mode. It never writes or prints a secret. Without a terminal it asks nothing.

mod again;
mod alongside;
mod cluster;
mod context;
mod credentials;
mod folder;
mod person;
mod plan;
mod survey;
mod url;

pub(super) use context::Context;

pub(super) use alongside::deployed_origins;

use super::api_server::ContextServer;
use super::{act, complain, print};
use clap::Args;
use folder::Folder;
use person::Person;
use plan::Plan;
use regraft_process::failure::{Exit, Failure};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};

/// The repository's name in the configuration.
const REPOSITORY: &str = "fleet";

#[derive(Args, Default)]
pub(crate) struct UpArgs {
    /// The URL that you would clone, or a folder [default: the origin of a working copy with .regraft/; else regraft watches Flux or Argo CD]
    repository: Option<String>,
    /// The branch to apply [default: the repository's default branch]
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// The kubeconfig [default: KUBECONFIG, or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The context in it; the member stays with it [default: the current context]
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// The Cluster in .regraft/ that the context stands for [default: the only one, or the one named like it]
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
    /// Take the defaults, and start without a confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    alongside: alongside::AlongsideArgs,
    #[command(flatten)]
    credentials: credentials::CredentialsArgs,
}

pub(super) fn run(args: &UpArgs) -> Result<(), Failure> {
    let folder = Folder::find(args.dir.as_deref())?;
    let scratch = folder::scratch()?;
    // Before anything else uses Git. Without the person's settings only `safe.directory` is lost, and Git says so.
    regraft_repo::ask_for_known_types(&scratch.path().join("home"));
    let _ = regraft_repo::keep_settings();
    match folder.is_configured() {
        true => {
            let config = again::check(args, &folder)?;
            folder.check_ports(args, &config)?;
            alongside::update(args, &folder, &config, scratch.path())?;
        }
        false => set_up(args, &folder, scratch.path())?,
    }
    drop(scratch);
    print(&folder.how_to_look())?;
    Err(serve(&folder.config()))
}

fn set_up(args: &UpArgs, folder: &Folder, scratch: &Path) -> Result<(), Failure> {
    folder.check_new()?;
    let person = Person::new(args);
    let context = context::find(args.kubeconfig.as_deref(), args.context.as_deref(), &person)?;
    if let Some(deployed) = alongside::find(args, &context)? {
        return alongside::set_up(args, folder, (&context, &deployed), scratch);
    }
    let address = url::find(args.repository.as_deref(), &person)?;
    let survey = survey::read(args, &address, &person, scratch)?;
    let cluster = cluster::find(
        &survey.fleet,
        args.cluster.as_deref(),
        &context.name,
        &person,
    )?;
    let plan = Plan {
        address,
        survey,
        context,
        cluster,
    };
    let ports = folder::free_ports(args)?;
    print(&plan.summary())?;
    // The member would wait for the cluster, so `--yes` may go on, as for a cluster that is still starting.
    if let Err(unreachable) = ContextServer::open(&plan.context) {
        if !args.yes {
            return Err(unreachable);
        }
        warn(&unreachable);
    }
    let question = format!("Start applying to the context `{}`?", plan.context.name);
    if !args.yes && !act::agreed_briefly(&question)? {
        return Err(act::not_confirmed());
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

/// A folder that an environment variable names.
fn folder_in(variable: &str) -> Option<PathBuf> {
    let folder = std::env::var_os(variable).map(PathBuf::from);
    folder.filter(|it| it.is_absolute())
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
