//! `cargo xtask incidents`: real failures of real containers, judged by what regraft did about them.
//!
//! ```text
//! catalogue ─ Incident { files, steps, expected } ─> play (World: node, repository, member, person) ─> Verdict ─> table
//! ```
//!
//! To add one, write it down in a file of `catalogue/`. It runs again as its own child, confined to namespaces in which a
//! real node runs.
#![expect(clippy::print_stdout, reason = "verdicts are told on standard output")]

mod catalogue;
mod expected;
mod incident;
mod manifests;
mod play;
mod report;
mod sightings;
mod story;
mod world;

use std::collections::VecDeque;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError, RwLock};

use anyhow::{Context as _, Result, bail};
use clap::{Parser, ValueEnum};
use regraft_testbed::realnode::{self, Network, confined};
use regraft_testbed::{RealCluster, TestDir};

use crate::incident::Incident;
use crate::report::Verdict;

/// Plays failures on real containers, and judges what regraft did about each
#[derive(Parser)]
#[command(name = "incidents")]
struct Options {
    /// Incidents or groups to play [default: all]
    names: Vec<String>,
    /// Say which there are, and play none
    #[arg(long)]
    list: bool,
    /// How often each is played
    #[arg(long, default_value_t = 1)]
    rounds: usize,
    /// How many are played side by side; those that disturb the node are played alone
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// How long nothing happens in `healthy-stretch`
    #[arg(long, default_value_t = 2, value_name = "N")]
    minutes: u64,
    /// How verdicts are printed
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
    /// Set by this program for itself: the folder to play in
    #[arg(long, hide = true)]
    confined: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Table,
    Json,
}

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    /// Everything was as expected.
    Right,
    /// Something was not.
    Wrong,
    Interrupted,
}

/// Exit code of a program that a person interrupted.
const INTERRUPTED: u8 = 130;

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
    let chosen = catalogue::choose(&options.names, options.minutes)?;
    if options.list {
        for (group, incident) in chosen {
            println!("{group:<13} {:<30} {}", incident.name, incident.about);
        }
        return Ok(Ending::Right);
    }
    if let Some(dir) = &options.confined {
        let incidents: Vec<Incident> = chosen.into_iter().map(|(_, it)| it).collect();
        let verdicts = play_all(dir, options, &incidents)?;
        return Ok(match verdicts.iter().all(Verdict::is_right) {
            true => Ending::Right,
            false => Ending::Wrong,
        });
    }
    confine()
}

/// Plays in a process of its own, and keeps what a person may want to look at.
fn confine() -> Result<Ending> {
    let mut dir = TestDir::new("incidents")?;
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    arguments.extend(["--confined".into(), dir.path().into()]);
    let status = confined::run(arguments)?;
    match status.code() {
        Some(0) => Ok(Ending::Right),
        Some(_) => {
            dir.keep();
            realnode::remove_data(dir.path());
            eprintln!(
                "stories, logs and repositories are in {}",
                dir.path().display()
            );
            Ok(Ending::Wrong)
        }
        // It was killed, as an interrupt does: there is no verdict, and nothing to look at.
        None => Ok(Ending::Interrupted),
    }
}

fn play_all(dir: &Path, options: &Options, incidents: &[Incident]) -> Result<Vec<Verdict>> {
    let network = Network::start(dir).context("make a network")?;
    let mut cluster = RealCluster::start(&network, "real", &[])?;
    cluster.add_nodes(1).context("start a real node")?;
    let node = RwLock::new(cluster);
    let rounds = (1..=options.rounds).flat_map(|round| incidents.iter().map(move |it| (it, round)));
    let (alone, together): (Vec<_>, Vec<_>) = rounds.partition(|(it, _)| it.disturbs_others());
    if options.output == Output::Table {
        println!("{}", report::heading());
    }
    let verdicts = Mutex::new(Vec::new());
    for (jobs, plays) in [(options.jobs, together), (1, alone)] {
        let waiting = Mutex::new(VecDeque::from(plays));
        let next = || {
            waiting
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .pop_front()
        };
        std::thread::scope(|scope| {
            for _ in 0..jobs {
                scope.spawn(|| {
                    while let Some((incident, round)) = next() {
                        let namespace = format!("{}-{round}", incident.name);
                        let dir = dir.join(&namespace);
                        let mut verdict = play::play(&node, &dir, &namespace, incident);
                        verdict.round = round;
                        if options.output == Output::Table {
                            println!("{}", verdict.line());
                        }
                        let mut all = verdicts.lock().unwrap_or_else(PoisonError::into_inner);
                        all.push(verdict);
                    }
                });
            }
        });
    }
    let verdicts = verdicts
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner);
    if verdicts.is_empty() {
        bail!("nothing was played");
    }
    match options.output {
        Output::Table => println!("{}", report::sum(&verdicts)),
        Output::Json => println!("{}", serde_json::to_string_pretty(&verdicts)?),
    }
    Ok(verdicts)
}
