//! The commands of `regraft`: arguments in, words or documents out.
//!
//! ```text
//! arguments ─┬─ serve, agent ───────────> regraft_member
//!            ├─ certs, health, validate, render, lock, import, restore, completion  on this machine alone
//!            └─ everything else ─ gRPC ──> any member ─> Document (JSON) ─> table, json, yaml
//! ```

mod access;
mod act;
mod agent;
mod api_server;
mod backtest;
mod backup;
mod baselines;
mod certs;
mod chain;
mod chart;
mod compare;
mod complete;
mod connection;
mod crds;
mod dashboard;
mod deployer;
mod describe;
mod doctor;
mod drill;
mod failover;
mod forge;
mod gate;
mod get;
mod health;
mod help;
mod history;
mod import;
mod kind;
mod listing;
mod live;
mod lock;
mod members;
mod names;
mod notify;
mod operations;
mod output;
mod overview;
mod page;
mod read;
mod reference;
mod render;
mod replay;
mod report;
mod restore;
mod retire_source;
mod rollback;
mod services;
#[cfg(test)]
mod shared_by_tests;
mod started;
mod status;
mod story;
mod sync;
mod table;
mod take_over;
#[cfg(test)]
mod tests;
mod tip;
mod up;
mod validate;
mod verdicts;

use clap::{Args, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use names::Resolve;
use regraft_member::client::Client;
use regraft_member::serve::EmptyFolder;
use regraft_process::failure::{self, Exit, Failure};
use std::ffi::OsString;
use std::path::PathBuf;

pub(crate) use complete::answer;
pub(crate) use output::{complain, print};

/// What only Git can pause.
const SUSPEND_IN_GIT: &str =
    "To pause one cluster, commit `suspend: true` in the spec of its Cluster object.";

/// regraft is a GitOps controller that repairs bad releases by committing to Git.
#[derive(Parser)]
#[command(name = "regraft", version, after_help = failure::exit_codes(), arg_required_else_help = true, disable_help_subcommand = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: Command,
}

/// How to reach a member.
#[derive(Args, Default)]
pub(crate) struct Connection {
    /// The member to ask: unix:/path/admin.sock, or HOST:PORT [env: REGRAFT_ADDRESS]
    #[arg(
        long,
        global = true,
        value_name = "ADDRESS",
        help_heading = "Connection"
    )]
    address: Option<String>,
    /// The CA certificate of the members (PEM), for HOST:PORT [env: REGRAFT_CA]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    ca: Option<PathBuf>,
    /// Your client certificate (PEM), from `regraft certs client` [env: REGRAFT_CERT]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    cert: Option<PathBuf>,
    /// The private key of that certificate (PEM) [env: REGRAFT_KEY]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    key: Option<PathBuf>,
    /// The member's configuration file; on the member's machine, it is enough to find the member [env: REGRAFT_CONFIG]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    config: Option<PathBuf>,
}

impl Connection {
    /// What the command line leaves out, as the environment says it. The parser does not read the environment: its
    /// usage lines would show every option that is set there as one that has to be given.
    fn or_environment(mut self, variable: impl Fn(&str) -> Option<OsString>) -> Self {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let file = |name: &str| set(name).map(PathBuf::from);
        let address = || set("REGRAFT_ADDRESS").map(|it| it.to_string_lossy().into_owned());
        self.address = self.address.or_else(address);
        self.ca = self.ca.or_else(|| file("REGRAFT_CA"));
        self.cert = self.cert.or_else(|| file("REGRAFT_CERT"));
        self.key = self.key.or_else(|| file("REGRAFT_KEY"));
        self.config = self.config.or_else(|| file("REGRAFT_CONFIG"));
        self
    }
}

#[derive(Subcommand)]
enum Command {
    /// Run a member (one Raft replica of regraft)
    Serve {
        /// On an empty data folder, wait until `regraft restore` has filled it
        #[arg(long)]
        await_restore: bool,
    },
    /// Start regraft on this machine, to deploy a repository or watch Flux or Argo CD
    Up(Box<up::UpArgs>),
    /// Write Applications for the folders of a working copy into its .regraft/
    Init(up::init::InitArgs),
    /// Run an agent, which connects a cluster that the members cannot reach
    #[command(after_help = agent::HELP)]
    Agent(agent::AgentArgs),
    /// Create the CA and the certificates of members, agents and clients
    #[command(subcommand)]
    Certs(certs::Certs),
    /// Show an overview of members, clusters, applications and incidents
    Status(read::StatusArgs),
    /// Print a link that signs you in to the dashboard
    #[command(after_help = dashboard::HELP)]
    Dashboard(dashboard::DashboardArgs),
    /// List applications, incidents, clusters or other resources
    Get(get::GetArgs),
    /// Show the details of an application, cluster, incident or service
    Describe(describe::DescribeArgs),
    /// Show an application's objects down to its pods, or one live manifest
    Tree(live::TreeArgs),
    /// Print the last lines of a pod's log
    Logs(live::LogsArgs),
    /// List the events of an application's objects
    Events(live::EventsArgs),
    /// List an application's releases: what each changed, and whether it was healthy
    History(history::HistoryArgs),
    /// Wait until a release has passed or failed, for use in a pipeline
    #[command(after_help = gate::HELP)]
    Gate(gate::GateArgs),
    /// List the past releases that regraft would have reverted
    #[command(after_help = backtest::HELP)]
    Backtest(backtest::BacktestArgs),
    /// List the image and chart versions that have failed, or clear one
    BadVersions(history::BadVersionsArgs),
    /// Compare Git with the clusters; exit with code 1 if they differ
    Diff(compare::DiffArgs),
    /// Show how accurate regraft's repairs were, or write an incident's post-mortem
    Report(report::ReportArgs),
    /// Replay an incident's decisions, and check that the results match
    #[command(after_help = replay::HELP)]
    Replay(replay::ReplayArgs),
    /// Show the audit log
    Audit(read::AuditArgs),
    /// Sync one application, or all of them, now
    Sync(sync::SyncArgs),
    /// Pause syncs and repairs; --all is the kill switch
    #[command(after_help = SUSPEND_IN_GIT)]
    Suspend(act::SuspendArgs),
    /// Resume syncs and repairs after `suspend`
    Resume(act::ResumeArgs),
    /// Approve a proposed repair
    Approve(act::ApproveArgs),
    /// Commit a rollback of an application to an earlier revision
    #[command(after_help = rollback::HELP)]
    Rollback(rollback::RollbackArgs),
    /// Retry an incident that regraft gave up on
    Retry(act::RetryArgs),
    /// Acknowledge an incident, which stops its reminders
    #[command(visible_alias = "ack")]
    Acknowledge(act::IncidentArgs),
    /// Reject a repair, and stop regraft from making the same change later
    Veto(act::VetoArgs),
    /// Break an application on purpose, and report how regraft responds
    #[command(after_help = drill::HELP)]
    Drill(Box<drill::DrillArgs>),
    /// Review and confirm deletions that exceed the policy's limit
    ConfirmDelete(act::ConfirmDeleteArgs),
    /// Forget a cluster that was deleted or recreated
    ForgetCluster(act::ForgetClusterArgs),
    /// Stop waiting for metrics or another source that will not come back
    #[command(after_help = retire_source::HELP)]
    RetireSource(retire_source::RetireSourceArgs),
    /// Adopt the applications of a lost installation, for example after a disk failure
    TakeOver(take_over::TakeOverArgs),
    /// Add or remove members, or change the leader
    #[command(subcommand)]
    Members(members::Members),
    /// Back up regraft's state to a file, or verify a backup
    Backup(backup::BackupArgs),
    /// Restore a backup into a new member's data folder
    Restore(restore::RestoreArgs),
    /// Check the configuration and manifests of a working copy before you push
    Validate(validate::ValidateArgs),
    /// Print the manifests of an application, built from local files
    Render(render::RenderArgs),
    /// Pin the versions of remote charts and Git sources in lock files
    Lock(lock::LockArgs),
    /// Check that regraft can use your clusters, metrics, Git hosts and receivers
    #[command(after_help = doctor::HELP)]
    Doctor(doctor::DoctorArgs),
    /// Test access to your Git host: GitHub, GitLab or Gitea
    #[command(subcommand)]
    Forge(forge::Forge),
    /// Convert Flux or Argo CD objects into regraft Applications
    #[command(after_help = import::HELP)]
    Import(import::ImportArgs),
    /// Test notification receivers and routes
    #[command(subcommand)]
    Notify(notify::Notify),
    /// Check the health of Kubernetes objects from a file or standard input
    Health(health::HealthArgs),
    /// Print the CRDs and roles for `kubectl get incidents,applications`
    #[command(after_help = crds::HELP)]
    Crds(crds::CrdsArgs),
    /// Print the reference of configuration fields, commands or metrics
    Reference {
        /// The page to print
        #[arg(value_enum, default_value_t)]
        page: reference::Page,
    },
    /// Print a shell completion script, which also completes resource names
    Completion {
        /// Your shell
        shell: clap_complete::Shell,
    },
    /// Print the version
    Version,
    /// Print the help of a command
    Help {
        /// The command, or `connection` to learn how commands find a member
        command: Vec<String>,
    },
}

/// How lists are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListFormat {
    #[default]
    Table,
    /// A table with every column, and one line for each row
    Wide,
    Json,
    Yaml,
    /// KIND/NAME, one per line
    Name,
}

/// How documents are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    #[default]
    Table,
    Json,
    Yaml,
}

/// How fresh an answer must be.
#[derive(Args, Clone, Copy)]
pub(crate) struct Freshness {
    /// Answer from this member's own data, even without a leader; the data may be stale
    #[arg(long)]
    stale: bool,
}

/// Reads the command line, or says what is wrong with it and ends.
pub(crate) fn parse() -> Cli {
    let words = std::env::args_os().skip(1);
    let words: Vec<String> = words.map(|it| it.to_string_lossy().into_owned()).collect();
    let matches = help::command().try_get_matches();
    let matches = matches.unwrap_or_else(|error| tip::with_tip(error, &words).exit());
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

/// Runs one command line.
pub(crate) fn run(cli: Cli) -> Result<(), Failure> {
    let mut connection = cli.connection.or_environment(|name| std::env::var_os(name));
    // These run a process or fill a data folder, so they never guess a configuration.
    if !matches!(
        cli.command,
        Command::Serve { .. } | Command::Agent(_) | Command::Restore(_)
    ) {
        connection = connection.or_started_member();
    }
    match cli.command {
        Command::Serve { await_restore } => {
            let path = connection.config.ok_or_else(|| {
                Failure::new(
                    Exit::Usage,
                    "NoConfiguration",
                    "`regraft serve` needs a configuration file",
                    "pass --config FILE or set REGRAFT_CONFIG; `regraft up` can write the file for you",
                )
            })?;
            let empty = match await_restore {
                true => EmptyFolder::AwaitRestore,
                false => EmptyFolder::Start,
            };
            regraft_member::serve::run(&path, empty)
        }
        Command::Agent(args) => agent::run(connection, args),
        Command::Certs(command) => certs::run(command),
        Command::Up(args) => up::run(&args),
        Command::Init(args) => up::init::run(&args, connection.config.as_deref()),
        Command::Validate(args) => validate::run(&args, connection.config.as_deref()),
        Command::Render(args) => render::run(&args, connection.config.as_deref()),
        Command::Forge(command) => forge::run(&command, connection.config.as_deref()),
        Command::Doctor(args) => doctor::run(&args, &connection),
        Command::Lock(args) => lock::run(&args, connection.config.as_deref()),
        Command::Notify(command) => notify::run(&command, connection.config.as_deref()),
        Command::Import(args) => import::run(&args, connection.config.as_deref()),
        Command::Health(args) => health::run(&args),
        Command::Completion { shell } => print(&complete::script(&shell.to_string())),
        Command::Crds(args) => crds::run(&args),
        Command::Reference { page } => reference::run(page),
        Command::Help { command } => help::run(&command),
        Command::Version => print(&format!("regraft {}\n", env!("CARGO_PKG_VERSION"))),
        Command::Status(args) => connection::ask(&connection, async |client| {
            read::status(client, &args).await
        }),
        Command::Dashboard(args) => connection::ask(&connection, async |client| {
            dashboard::run(client, &args).await
        }),
        Command::Get(args) => {
            connection::ask(&connection, async |client| get::get(client, &args).await)
        }
        Command::Describe(args) => connection::ask(&connection, async |client| {
            describe::describe(client, &args).await
        }),
        Command::Diff(args) => connection::ask(&connection, async |client| {
            compare::diff(client, &args).await
        }),
        Command::History(args) => connection::ask(&connection, async |client| {
            history::history(client, &args).await
        }),
        Command::Backtest(args) => ask_resolved(&connection, args, backtest::run),
        Command::Gate(args) => ask_resolved(&connection, args, gate::run),
        Command::BadVersions(args) => connection::ask(&connection, async |client| {
            history::bad_versions(client, &args).await
        }),
        Command::Report(args) => ask_resolved(&connection, args, report::run),
        Command::Replay(args) => {
            connection::ask(&connection, async |client| replay::run(client, &args).await)
        }
        Command::Drill(args) => drill::run(&connection, *args),
        Command::Tree(args) => {
            connection::ask(&connection, async |client| live::tree(client, &args).await)
        }
        Command::Logs(args) => {
            connection::ask(&connection, async |client| live::logs(client, &args).await)
        }
        Command::Events(args) => connection::ask(&connection, async |client| {
            live::events(client, &args).await
        }),
        Command::Rollback(args) => ask_resolved(&connection, args, rollback::run),
        Command::Retry(args) => {
            connection::ask(&connection, async |client| act::retry(client, &args).await)
        }
        Command::Acknowledge(args) => connection::ask(&connection, async |client| {
            act::acknowledge(client, &args).await
        }),
        Command::Audit(args) => audit(&connection, &args),
        Command::Backup(args) => backup::run(&connection, &args),
        Command::Restore(args) => restore::run(connection.config.as_deref(), &args),
        Command::Sync(args) => ask_resolved(&connection, args, sync::sync),
        Command::Suspend(args) => ask_resolved(&connection, args, act::suspend),
        Command::Resume(args) => ask_resolved(&connection, args, act::resume),
        Command::Approve(args) => connection::ask(&connection, async |client| {
            act::approve(client, &args).await
        }),
        Command::Veto(args) => {
            connection::ask(&connection, async |client| act::veto(client, &args).await)
        }
        Command::ConfirmDelete(args) => ask_resolved(&connection, args, act::confirm_delete),
        Command::Members(command) => connection::ask(&connection, async |client| {
            members::run(client, &command).await
        }),
        Command::TakeOver(args) => connection::ask(&connection, async |client| {
            take_over::run(client, &args).await
        }),
        Command::ForgetCluster(args) => connection::ask(&connection, async |client| {
            act::forget_cluster(client, &args).await
        }),
        Command::RetireSource(args) => ask_resolved(&connection, args, retire_source::run),
    }
}

/// Connects to a member, resolves the names in the arguments, and runs a command.
fn ask_resolved<A: Resolve>(
    connection: &Connection,
    mut args: A,
    command: impl AsyncFnOnce(Client, &A) -> Result<(), Failure>,
) -> Result<(), Failure> {
    connection::ask(connection, async move |mut client| {
        args.resolve(&mut client).await?;
        command(client, &args).await
    })
}

fn audit(connection: &Connection, args: &read::AuditArgs) -> Result<(), Failure> {
    match &args.what {
        None => connection::ask(connection, async |client| read::audit(client, args).await),
        Some(read::Audit::Verify(args)) => match args.file() {
            Some(file) => chain::verify_file(file, args),
            None => connection::ask(connection, async |client| chain::verify(client, args).await),
        },
    }
}
