//! `cargo xtask replay`: scores regraft on recorded plays.
#![expect(clippy::print_stdout, reason = "the score goes to standard output")]

use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, anyhow, ensure};
use clap::{Parser, ValueEnum};
use regraft_manifests::Builds;
use regraft_model::{Policy, Seconds};
use regraft_plays::Recording;
use regraft_replay::{Outcome, Score, backtest, recordings, replay};

/// Replays recorded plays, and prints the score
#[derive(Parser)]
#[command(name = "replay")]
struct Options {
    /// Parts of the names of recordings [default: all]
    names: Vec<String>,
    /// The folder of the recordings [default: tests/stacks/recordings]
    #[arg(long)]
    folder: Option<PathBuf>,
    /// Print each play's steps, and what regraft saw and decided
    #[arg(long)]
    story: bool,
    /// Score `regraft backtest`, which has only Git and the metrics
    #[arg(long)]
    backtest: bool,
    /// The Policy's `confirmFor`
    #[arg(long, value_name = "DURATION", default_value_t = Policy::default().confirm_for, value_parser = duration)]
    confirm_for: Seconds,
    /// How the score is printed
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Table,
    Json,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let committed = || regraft_testbed::checkout().join("tests/stacks/recordings");
    let mut files = recordings(&options.folder.clone().unwrap_or_else(committed))?;
    files.retain(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        options.names.is_empty() || options.names.iter().any(|part| name.contains(part))
    });
    ensure!(!files.is_empty(), "no recording has such a name");
    let plays = replay_all(&options, &files)?;
    let score = Score::of(&plays);
    match options.output {
        Output::Table => println!("\n{score}"),
        Output::Json => println!("{:#}", serde_json::json!({"plays": plays, "score": score})),
    }
    let passes = if options.backtest {
        score.passes_as_backtest()
    } else {
        score.passes()
    };
    ensure!(passes, "the score misses a bar");
    Ok(())
}

fn duration(text: &str) -> Result<Seconds, &'static str> {
    let seconds = Seconds::parse(text).filter(|seconds| seconds.0 > 0);
    seconds.ok_or("write a duration such as 30s or 2m")
}

fn replay_all(options: &Options, files: &[PathBuf]) -> Result<Vec<Outcome>> {
    let (next, builds) = (AtomicUsize::new(0), Builds::default());
    let work = || -> Result<Vec<Outcome>> {
        let mut outcomes = Vec::new();
        while let Some(file) = files.get(next.fetch_add(1, Ordering::Relaxed)) {
            let play = if options.backtest { backtest } else { replay };
            let outcome = play(Recording::read(file)?, &builds, options.confirm_for);
            let outcome = outcome.with_context(|| format!("replay {}", file.display()))?;
            match options.output {
                Output::Table if options.story => println!("{outcome:#}"),
                Output::Table => println!("{outcome}"),
                Output::Json => eprintln!("{outcome}"),
            }
            outcomes.push(outcome);
        }
        Ok(outcomes)
    };
    // A replay often waits for a program to start.
    let threads = 1 + std::thread::available_parallelism()?.get();
    std::thread::scope(|scope| {
        let mut all = Vec::new();
        for thread in Vec::from_iter((0..threads).map(|_| scope.spawn(work))) {
            all.extend(thread.join().map_err(|_| anyhow!("a replay panicked"))??);
        }
        Ok(all)
    })
}
