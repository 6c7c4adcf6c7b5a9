//! `regraft drill`: breaks one thing by a commit, reports how regraft answered, and takes the commit back.
//!
//! ```text
//! ground: may it? ─> checkout: clone ─> fault ─> edit: proved by builds ─> push ─> watch ─> revert ─> report
//! ```
//!
//! Guarantees: the fault reaches clusters only as a commit, with the person's own Git credentials. It changes one object, in a
//! namespace that allows drills in every cluster. After a push, every way out takes the commit back, or says how to do that.

mod checkout;
mod edit;
mod fault;
mod ground;
mod report;
mod tools;
mod watch;

use super::deployer::{self, OwnCommand};
use super::names::{self, Resolve};
use super::{Connection, Exit, Failure, Format, act, complain, complete, connection, print, sync};
use crate::cli::access::source_access;
use checkout::Checkout;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap_complete::engine::ArgValueCandidates;
use fault::Fault;
use ground::Ground;
use regraft_engine::DRILL_TRAILER;
use regraft_manifests::Sources;
use regraft_member::client::Client;
use regraft_model::drill::{ChaosTool, Drill, DrillKind};
use regraft_model::{Seconds, Timestamp};
use regraft_process::clock;
use regraft_process::signals::Signals;
use report::{Report, Verdict};
use std::path::Path;

pub(super) const HELP: &str = "\
The namespace must have the label `regraft.dev/drills: allowed` in every cluster of the application. The drill is a commit, \
which your own `git` pushes from a temporary clone.

The exit code is 0 if regraft responded correctly, 1 if it did not, and 5 if the drill is refused.";

/// Longest drill. Its mark pauses learning, so it must not last for days.
const TIMEOUT_MAX: Seconds = Seconds(4 * 3600);

#[derive(Args)]
pub(crate) struct DrillArgs {
    /// The fault to inject
    #[arg(value_parser = word(DrillKind::ALL, DrillKind::as_str))]
    kind: DrillKind,
    /// The application to break
    #[arg(add = ArgValueCandidates::new(complete::applications))]
    application: String,
    /// The workload to break, if there are several; for cut-dependency, the one that others call
    #[arg(long, value_name = "NAME", value_parser = names::parse::object)]
    workload: Option<String>,
    /// For lost-node: a node with the label `regraft.dev/drills: allowed`
    #[arg(long, value_name = "NAME", value_parser = names::parse::object, required_if_eq("kind", "lost-node"))]
    node: Option<String>,
    /// For leak: how much memory to consume [default: 85% of the container's limit]
    #[arg(long, value_name = "QUANTITY")]
    memory: Option<String>,
    /// The chaos tool, if both are installed
    #[arg(long, value_name = "TOOL", value_parser = word(ChaosTool::ALL, ChaosTool::as_str))]
    with: Option<ChaosTool>,
    /// The service account of Litmus's experiments
    #[arg(long, value_name = "NAME", default_value = "litmus-admin")]
    service_account: String,
    /// Your own clone URL of the repository [default: the URL that the members use]
    #[arg(long, value_name = "URL")]
    remote: Option<String>,
    /// Give up and clean up after this time, at most 4h
    #[arg(long, default_value = "30m", value_parser = timeout, value_name = "TIME")]
    timeout: Seconds,
    /// Show the commit without pushing it
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// The output format of the report
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

fn word<T>(all: &'static [T], text: fn(T) -> &'static str) -> impl TypedValueParser<Value = T>
where
    T: Copy + Send + Sync + 'static,
{
    let words = PossibleValuesParser::new(all.iter().map(|it| text(*it)));
    words.try_map(move |word| {
        all.iter()
            .copied()
            .find(|it| text(*it) == word)
            .ok_or("unknown value")
    })
}

fn timeout(text: &str) -> Result<Seconds, &'static str> {
    let time = Some(Seconds(sync::seconds(text)?));
    time.filter(|it| (1..=TIMEOUT_MAX.0).contains(&it.0))
        .ok_or("use a time between 1s and 4h")
}

impl Resolve for DrillArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        let selection = names::application(client, &self.application).await?;
        self.application = match selection.workload.filter(|_| selection.cluster.is_none()) {
            Some(workload) => {
                self.workload.get_or_insert(workload.name);
                selection.application
            }
            None => names::whole_application(client, &self.application).await?,
        };
        Ok(())
    }
}

pub(super) fn run(connection: &Connection, mut args: DrillArgs) -> Result<(), Failure> {
    check_flags(&args)?;
    connection::ask(connection, async |mut client| {
        args.resolve(&mut client).await?;
        drill(client, &args, connection.config.as_deref()).await
    })
}

/// Refuses a flag that the fault would ignore.
fn check_flags(args: &DrillArgs) -> Result<(), Failure> {
    let kind = args.kind;
    let flag = match () {
        () if args.node.is_some() && kind != DrillKind::LostNode => "--node",
        () if args.memory.is_some() && kind != DrillKind::Leak => "--memory",
        () if args.with.is_some() && kind == DrillKind::BadImage => "--with",
        () => return Ok(()),
    };
    let message = format!("the {kind} drill does not take {flag}");
    Err(Failure::new(
        Exit::Usage,
        "UnusedFlag",
        message,
        "remove that option",
    ))
}

async fn drill(mut client: Client, args: &DrillArgs, config: Option<&Path>) -> Result<(), Failure> {
    deployer::check(&mut client, &args.application, OwnCommand::Drill).await?;
    let ground = Ground::ask(&mut client, &args.application).await?;
    let mut checkout = Checkout::of(&ground, args.remote.as_deref())?;
    let sources = Sources::read(checkout.path())?.with_access(source_access(config));
    let application = sources.application(&args.application)?.clone();
    if args.kind == DrillKind::BadImage {
        ground::check_cooldown(&mut client, &application).await?;
    }
    let before = sources.render(&application, None)?;
    let until = clock::now().plus(args.timeout);
    let drill = Drill {
        kind: args.kind,
        until: Timestamp(until.0 - until.0 % 1000),
    };
    let fault = Fault::choose(args, drill, &ground, &application, &before)?;
    edit::write(&checkout, config, &application, &fault)?;
    let message = format!(
        "drill({}): {}\n\nThis commit breaks the application on purpose. Revert it to end the drill.\n\n{DRILL_TRAILER}: {drill}\n",
        application.name, fault.in_words
    );
    let commit = checkout.commit(&message)?;
    if args.dry_run {
        return print(&report::dry_run(&message, &checkout.diff()?, args.output)?);
    }
    let clusters = ground.clusters().join(", ");
    complain(&format!(
        "The drill will break {} in {clusters}: {}.\n",
        application.name, fault.in_words
    ));
    if !args.yes && !act::agreed("Push it?")? {
        return Err(act::not_confirmed());
    }
    // From here on, a signal leads to the clean-up.
    let mut signals = Signals::new()?;
    let mut report = Report::new(drill, &application.name, &fault, commit.clone());
    let undo = format!(
        "drill({}): end the drill\n\nThis reverts commit {commit}.\n\n{DRILL_TRAILER}: {drill}\n",
        application.name
    );
    if let Err(failure) = checkout.push() {
        // The push may have arrived although it failed.
        return Err(checkout
            .take_back(&commit, &undo)
            .err()
            .into_iter()
            .fold(failure, Failure::and));
    }
    report.pushed();
    let signal = tokio::select! {
        () = watch::until_answered(&mut client, drill, &mut report) => None,
        name = signals.next() => Some(name),
    };
    if signal.is_some() {
        report.end(Verdict::Interrupted, "the drill was interrupted".to_owned());
    }
    let cleaned = tokio::select! {
        biased;
        cleaned = clean_up(&mut client, &mut checkout, &undo, &mut report) => cleaned,
        _ = signals.next() => Ok(()),
    };
    drop(checkout);
    print(&report.written(args.output)?)?;
    cleaned?;
    match (signal, report.verdict) {
        (Some(name), _) => signals.end_at_once(name),
        (None, Verdict::Passed) => Ok(()),
        (None, _) => Err(Failure::quiet(Exit::Failed)),
    }
}

/// Reverts the fault before its first wait, so that a second signal only ends the wait for the clusters.
async fn clean_up(
    client: &mut Client,
    checkout: &mut Checkout,
    message: &str,
    report: &mut Report,
) -> Result<(), Failure> {
    complain("cleaning up\n");
    let reverted = checkout.take_back(&report.commit, message)?;
    report.cleaned_up(reverted.clone());
    match reverted {
        Some(_) => watch::until_applied(client, &report.application).await,
        None => Ok(()),
    }
}

fn refused(reason: &str, message: impl Into<String>, action: impl Into<String>) -> Failure {
    Failure::new(Exit::Refused, reason, message, action)
}
