//! `cargo xtask incidents`: real failures of real containers, judged by what regraft did about them.
//!
//! ```text
//! catalogue ─ Incident { files, steps, expected } ─> schedule ─> play ─> Verdict ─> Sums ─> table or JSON
//!                                                     │ Stage     ├─ World      repository, member, person; faults, traffic
//!                                                     │ a cluster ├─ Sightings  when the fault showed
//!                                                                 └─ Ledger     what regraft pushed
//! ```
//!
//! To add one, write it down in a file of `catalogue/`. It runs again as its own child, confined to namespaces in which
//! real nodes run. With `--shop` it plays the faults of [`shop`] instead.
#![expect(clippy::print_stdout, reason = "verdicts are told on standard output")]

mod catalogue;
mod configuration;
mod deployed;
mod expected;
mod faults;
mod history;
mod incident;
mod ledger;
mod manifests;
mod objects;
mod play;
mod report;
mod schedule;
mod shop;
mod sightings;
mod stage;
mod story;
mod traffic;
mod verdict;
mod world;

use std::ffi::OsString;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Result, ensure};
use clap::{Parser, ValueEnum};
use regraft_testbed::alongside::Deployer;
use regraft_testbed::realnode::{self, confined};
use regraft_testbed::{Stopwatch, TestDir};
use serde_json::json;

use crate::incident::Incident;
use crate::play::Keep;
use crate::schedule::Schedule;
use crate::verdict::Sums;

/// Plays failures on real containers, and judges what regraft did about each
#[derive(Parser)]
#[command(name = "incidents")]
struct Options {
    /// Incidents or groups to play [default: all]
    names: Vec<String>,
    /// Say which there are, and play none
    #[arg(long)]
    list: bool,
    /// Let this tool apply the commits; only the faults that arrive as a commit are played
    #[arg(long, value_enum)]
    deployer: Option<Deployer>,
    /// How often each is played
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// How many are played side by side [default with --shop: 7]
    #[arg(long, default_value_t = 9, default_value_if("shop", "true", "7"), value_parser = clap::value_parser!(u8).range(1..=MAX_JOBS))]
    jobs: u8,
    /// How long nothing happens in `healthy-stretch`
    #[arg(long, default_value_t = 2, value_name = "N")]
    minutes: u64,
    /// Keep the stories of right incidents too
    #[arg(long)]
    keep: bool,
    /// How verdicts are printed
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    shop: shop::Options,
    /// Set by this program for itself: the folder to play in
    #[arg(long, hide = true)]
    confined: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Table,
    Json,
}

impl Output {
    /// A long run shows its progress beside the JSON.
    fn show(self, text: impl Display) {
        match self {
            Self::Table => println!("{text}"),
            Self::Json => eprintln!("{text}"),
        }
    }
}

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    /// The run passes.
    Right,
    /// It does not.
    Wrong,
    Interrupted,
}

/// The pods of more incidents do not fit on one node.
const MAX_JOBS: i64 = 16;
/// Exit code of a program that a person interrupted.
const INTERRUPTED: u8 = 130;
const NO_COMMIT: &str = "none of these faults arrives as a commit; see --list with --deployer";

fn main() -> ExitCode {
    match act(&Options::parse()) {
        Ok(Ending::Right) => ExitCode::SUCCESS,
        Ok(Ending::Wrong) => ExitCode::FAILURE,
        Ok(Ending::Interrupted) => ExitCode::from(INTERRUPTED),
        Err(error) => {
            eprintln!("the incidents could not be played: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn act(options: &Options) -> Result<Ending> {
    if options.shop.is_chosen {
        return act_on_shop(options);
    }
    let mut chosen = catalogue::choose(&options.names, options.minutes)?;
    if options.deployer.is_some() {
        chosen.retain(|(_, incident)| {
            incident.arrives_as_commit() || options.names.iter().any(|name| name == incident.name)
        });
        for (_, incident) in &mut chosen {
            if let Some(expected) = incident.expected_alongside.take() {
                incident.expected = expected;
            }
        }
    }
    ensure!(!chosen.is_empty(), NO_COMMIT);
    if options.list {
        for (group, incident) in &chosen {
            println!("{}", report::entry(group, incident));
        }
        return Ok(Ending::Right);
    }
    if let Some(dir) = &options.confined {
        let incidents: Vec<Incident> = chosen.into_iter().map(|(_, it)| it).collect();
        return Ok(match play_all(dir, options, &incidents)?.passes() {
            true => Ending::Right,
            false => Ending::Wrong,
        });
    }
    confine(options)
}

fn act_on_shop(options: &Options) -> Result<Ending> {
    let mut faults = shop::choose(&options.names)?;
    faults.retain(|fault| options.deployer.is_none() || fault.arrives_as_commit());
    ensure!(!faults.is_empty(), NO_COMMIT);
    if options.list {
        for fault in &faults {
            println!("{fault}");
        }
        return Ok(Ending::Right);
    }
    let Some(dir) = &options.confined else {
        return confine(options);
    };
    let watch = Stopwatch::start();
    let run = shop::Run {
        dir,
        options: options.shop,
        deployer: options.deployer,
        rounds: options.rounds.into(),
        jobs: options.jobs.into(),
        keep: if options.keep { Keep::All } else { Keep::Wrong },
    };
    options.output.show(shop::HEADING);
    let plays = run.play(&faults, &|verdict| options.output.show(verdict))?;
    let sums = shop::Sums::of(&plays, watch.seconds());
    options.output.show(&sums);
    if options.output == Output::Json {
        println!("{:#}", json!({"plays": plays, "sums": sums}));
    }
    Ok(if sums.passes() {
        Ending::Right
    } else {
        Ending::Wrong
    })
}

/// Plays in a process of its own, and keeps what a person may want to look at.
fn confine(options: &Options) -> Result<Ending> {
    let mut dir = TestDir::new("incidents")?;
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    arguments.extend(["--confined".into(), dir.path().into()]);
    let status = confined::run(arguments)?;
    let ending = match status.code() {
        Some(0) => Ending::Right,
        Some(_) => Ending::Wrong,
        // It was killed, as an interrupt does: there is no verdict, and nothing to look at.
        None => return Ok(Ending::Interrupted),
    };
    // A run can pass with a few wrong diagnoses.
    if ending == Ending::Wrong || options.keep || story::is_any_in(dir.path()) {
        dir.keep();
        realnode::remove_data(dir.path());
        let path = dir.path().display();
        eprintln!("stories, logs and repositories are in {path}");
    }
    Ok(ending)
}

fn play_all(dir: &Path, options: &Options, incidents: &[Incident]) -> Result<Sums> {
    let watch = Stopwatch::start();
    let schedule = Schedule {
        dir,
        incidents,
        deployer: options.deployer,
        rounds: options.rounds.into(),
        jobs: options.jobs.into(),
        keep: if options.keep { Keep::All } else { Keep::Wrong },
    };
    let tell = |text: String| options.output.show(text);
    tell(report::heading());
    let plays = schedule.play(&|verdict| tell(report::line(verdict)))?;
    let sums = Sums::of(&plays, watch.seconds());
    tell(report::sums(&sums));
    if options.output == Output::Json {
        println!("{:#}", json!({"plays": plays, "sums": sums}));
    }
    Ok(sums)
}
