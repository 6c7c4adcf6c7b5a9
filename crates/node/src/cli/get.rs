//! `regraft get`: lists, printed once or, with `--watch`, whenever they change.

use super::kind::{Kind, Thing, Things};
use super::listing::{self, Look};
use super::read::{listed, look, may_be_old, read, status_document};
use super::table::Width;
use super::{Exit, Failure, Freshness, ListFormat, complain, complete, output, print};
use super::{baselines, failover, services};
use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use regraft_api::FailoverDocument;
use regraft_api::{ApplicationDocument, MemberDocument, StatusDocument};
use regraft_member::client::Client;
use regraft_process::clock;
use serde_json::Value;
use std::io::IsTerminal as _;
use std::time::Duration;

/// How often `--watch` looks.
const WATCH_PERIOD: Duration = Duration::from_millis(500);
/// Clears a terminal and goes to its first line.
const CLEAR: &str = "\u{1b}[2J\u{1b}[H";

#[derive(Args)]
pub(crate) struct GetArgs {
    /// The kind, or KIND/NAME
    #[arg(value_parser = Things::<Kind>::new())]
    kind: Thing<Kind>,
    /// List only these. With one name, `-o json` prints a single object, except for kinds that have one entry per cluster, such as applications
    #[arg(value_name = "NAME", add = ArgValueCandidates::new(complete::of_kind))]
    names: Vec<String>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: ListFormat,
    /// Print the list again whenever it changes, until you press Ctrl-C
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    freshness: Freshness,
}

pub(super) async fn get(mut client: Client, args: &GetArgs) -> Result<(), Failure> {
    let names = args.kind.names(&args.names)?;
    let mut shown: Option<Shown> = None;
    let mut lost = false;
    loop {
        let mut missing = String::new();
        let found = listed(
            &mut client,
            args.kind.kind,
            &names,
            args.freshness,
            &mut missing,
        );
        match found.await {
            Ok(document) => {
                if std::mem::take(&mut lost) {
                    complain("the member is reachable again\n");
                }
                match &mut shown {
                    Some(shown) if shown.document == document && shown.missing == missing => {
                        shown.follow(args)?
                    }
                    _ => shown = Some(show(&mut client, args, document, missing).await?),
                }
            }
            // Who watches wants to see the end of the outage too; it is said once.
            Err(failure)
                if shown.is_some() && matches!(failure.exit, Exit::Unreachable | Exit::Unknown) =>
            {
                if !std::mem::replace(&mut lost, true) {
                    complain(&failure.to_string());
                    complain("  retrying until you press Ctrl-C\n");
                }
            }
            Err(failure) => return Err(failure),
        }
        if !args.watch {
            return Ok(());
        }
        clock::pause(WATCH_PERIOD).await;
    }
}

/// What was printed last.
struct Shown {
    document: Value,
    page: Page,
    /// Why some of it is missing.
    missing: String,
    /// That it may be old, if it may.
    old: String,
}

impl Shown {
    /// Draws the same document again where its ages have grown visibly. Only a terminal gets that: to everybody else a
    /// page means that something changed.
    fn follow(&mut self, args: &GetArgs) -> Result<(), Failure> {
        let is_empty = self.page.text.is_empty();
        if is_empty || !is_drawn(args) {
            return Ok(());
        }
        let page = page(args, &self.document, look())?;
        if page.text == self.page.text {
            return Ok(());
        }
        draw(args, &page.text)?;
        // Clearing took the notes away where they stood on the same terminal.
        if std::io::stderr().is_terminal() {
            complain(&self.missing);
            complain(&page.notes);
            complain(&self.old);
        }
        self.page = page;
        Ok(())
    }
}

async fn show(
    client: &mut Client,
    args: &GetArgs,
    document: Value,
    missing: String,
) -> Result<Shown, Failure> {
    let for_programs = matches!(args.output, ListFormat::Json | ListFormat::Yaml);
    let page = match document.as_array().is_some_and(Vec::is_empty) && !for_programs {
        true => Page {
            text: String::new(),
            notes: nothing(client, args).await,
        },
        false => page(args, &document, look())?,
    };
    draw(args, &page.text)?;
    complain(&missing);
    complain(&page.notes);
    let old = may_be_old(client, args.freshness).await;
    complain(&old);
    Ok(Shown {
        document,
        page,
        missing,
        old,
    })
}

/// A list as it is printed at one moment.
pub(super) struct Page {
    pub(super) text: String,
    /// What has to be said about it, beside it.
    notes: String,
}

pub(super) fn page(args: &GetArgs, document: &Value, look: Look) -> Result<Page, Failure> {
    let (text, notes) = match args.output {
        ListFormat::Json => (output::json(&alone(args, document))?, String::new()),
        ListFormat::Yaml => (output::yaml(&alone(args, document))?, String::new()),
        ListFormat::Name => (names(args.kind.kind, document), String::new()),
        ListFormat::Table => listing(args.kind.kind, document, look)?,
        ListFormat::Wide => {
            let width = Width::Full;
            listing(args.kind.kind, document, Look { width, ..look })?
        }
    };
    Ok(Page { text, notes })
}

/// Whether a page takes the place of the one before it.
fn is_drawn(args: &GetArgs) -> bool {
    let for_eyes = matches!(args.output, ListFormat::Table | ListFormat::Wide);
    args.watch && for_eyes && std::io::stdout().is_terminal()
}

fn draw(args: &GetArgs, text: &str) -> Result<(), Failure> {
    match is_drawn(args) {
        // In one piece, so that it does not flicker.
        true => output::print_after(CLEAR, text),
        false => print(text),
    }
}

/// What stands for an empty list, with why nothing is there when that is known.
async fn nothing(client: &mut Client, args: &GetArgs) -> String {
    let mut text = format!("No {} found.\n", args.kind.kind.plural());
    if args.kind.kind == Kind::Baselines {
        text.push_str("A cluster shares the baselines of a workload once it has 200 samples. `regraft get services` shows how many it has.\n");
    }
    if args.kind.kind == Kind::Failover {
        text = "regraft has seen no workload with replicas there. `regraft get applications` shows what runs where.\n".to_owned();
    }
    if args.kind.kind == Kind::Applications {
        let status = status_document(client, args.freshness).await;
        let status = status.and_then(|document| read::<StatusDocument>(&document));
        let repositories = status.map(|status| status.repositories).unwrap_or_default();
        for repository in &repositories {
            text.push_str(&match repository.configured {
                false => format!(
                    "no configuration was read from {}: {}\n",
                    repository.name, repository.message
                ),
                true => format!(
                    "{} {} has no Application in `.regraft/`; run `regraft init` in a working copy to write one\n",
                    repository.name, repository.branch
                ),
            });
        }
    }
    text
}

/// The one that was named, without the list around it. What is in several clusters stays a list.
fn alone(args: &GetArgs, document: &Value) -> Value {
    let is_one = matches!(args.kind.names(&args.names).as_deref(), Ok([_]));
    let is_in_many = matches!(
        args.kind.kind,
        Kind::Applications | Kind::Baselines | Kind::Failover | Kind::Operations | Kind::Services
    );
    match document.as_array().map(Vec::as_slice) {
        Some([one]) if is_one && !is_in_many => one.clone(),
        _ => document.clone(),
    }
}

fn names(kind: Kind, document: &Value) -> String {
    let names = names_of(kind, document).into_iter();
    names
        .map(|name| format!("{}/{name}\n", kind.singular()))
        .collect()
}

/// The names in a list, each once.
pub(super) fn names_of(kind: Kind, document: &Value) -> Vec<String> {
    let rows = document.as_array().map(Vec::as_slice).unwrap_or_default();
    let mut names: Vec<String> = rows
        .iter()
        .map(|row| match &row[kind.name_field()] {
            Value::String(name) => name.clone(),
            other => other.to_string(),
        })
        .collect();
    names.dedup();
    names
}

/// A table, and what has to be said about it.
fn listing(kind: Kind, document: &Value, look: Look) -> Result<(String, String), Failure> {
    let text = match kind {
        Kind::Applications => {
            let rows: Vec<ApplicationDocument> = read(document)?;
            let notes = listing::refused(&rows);
            return Ok((listing::applications(rows, look), notes));
        }
        Kind::Baselines => baselines::table(read(document)?, look),
        Kind::Clusters => listing::clusters(read(document)?, look),
        Kind::Failover => {
            let rows: Vec<FailoverDocument> = read(document)?;
            let notes = failover::summary(&rows);
            return Ok((failover::table(rows, look), notes));
        }
        Kind::Incidents => listing::incidents(read(document)?, look),
        Kind::Locks => listing::locks(read(document)?, look),
        Kind::Members => {
            let rows: Vec<MemberDocument> = read(document)?;
            let notes = listing::full_disks(&rows) + &listing::sicknesses(&rows);
            return Ok((listing::members(rows, look), notes));
        }
        Kind::Operations => super::operations::table(read(document)?, look),
        Kind::Repositories => listing::repositories(read(document)?, look),
        Kind::Services => services::table(read(document)?, look),
    };
    Ok((text, String::new()))
}
