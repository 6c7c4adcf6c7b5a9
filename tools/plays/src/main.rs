//! `cargo xtask plays`: a seeded generator changes stacks of real programs, and visitors judge each change.
//!
//! ```text
//! tests/stacks ─> Site: one stack with its repository, deployer and Visitors ─> Script ─> play ─> Recording
//!                  └─ Stage: one real node, Argo CD, Prometheus and the Journal of all sites
//! ```
#![expect(clippy::print_stdout, reason = "progress goes to standard output")]

mod catalogue;
mod commit;
mod journal;
mod judge;
mod live;
mod mutation;
mod quota;
mod record;
mod script;
mod site;
mod stage;
mod taken;
mod visitors;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;
use regraft_plays::Kind;
use regraft_testbed::realnode::{self, confined};
use regraft_testbed::{TestDir, unix_time_ms};

use crate::catalogue::Catalogue;
use crate::quota::Quota;
use crate::site::{Deployer, Site};
use crate::stage::Stage;

/// A site that does not recover from a play is replaced, so many times at most.
const MAX_REPLACEMENTS: usize = 5;

/// Plays seeded faults on real programs, and records them
#[derive(Parser)]
#[command(name = "plays")]
struct Options {
    /// The folder of the recordings; those in it count
    #[arg(
        required_unless_present = "kinds",
        default_value = ".",
        hide_default_value = true
    )]
    folder: PathBuf,
    /// How many recordings: 50 % harmful, 29 % harmless or meant, 21 % outside Git; half of each beside Argo CD
    #[arg(long, default_value_t = 150)]
    count: usize,
    /// The seed of the first play
    #[arg(
        long,
        required_unless_present_any = ["hold", "kinds"],
        default_value_t = 0,
        hide_default_value = true
    )]
    seed: u64,
    /// The stacks, which take turns [default: all of stacks.yaml]
    #[arg(long, value_delimiter = ',')]
    stacks: Vec<String>,
    /// How many stacks run side by side [default: two for each stack; 12 with --live; one for each kind with --kinds]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=30))]
    jobs: Option<u8>,
    /// Record nothing: play the folder's harmful seeds again, one for each job, while regraft heals
    #[arg(long)]
    live: bool,
    /// Play only these kinds; with --live, they replace the recorded seeds
    #[arg(long, value_enum, value_delimiter = ',')]
    kinds: Vec<Kind>,
    /// Let Argo CD deploy the live plays
    #[arg(long, requires = "live")]
    argo_cd: bool,
    /// The Policy's `confirmFor` in live plays; several are played side by side [default: regraft's]
    #[arg(long, requires = "live", value_delimiter = ',')]
    confirm_for: Vec<String>,
    /// Play nothing: keep the cluster for so many minutes, or until the folder's file `env.sh` is removed
    #[arg(long, value_name = "MINUTES", conflicts_with = "live")]
    hold: Option<u16>,
    /// Set by this program for itself: the folder to play in
    #[arg(long, hide = true)]
    confined: Option<PathBuf>,
}

impl Options {
    fn catalogues(&self) -> Result<Vec<Catalogue>> {
        let names = if self.stacks.is_empty() {
            catalogue::stack_names()?
        } else {
            self.stacks.clone()
        };
        names.iter().map(|name| Catalogue::read(name)).collect()
    }

    /// By default, each stack runs once for each deployer.
    fn sites(&self) -> Result<usize> {
        let default = 2 * self.catalogues()?.len();
        Ok(self.jobs.map_or(default, usize::from))
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    let played = match &options.confined {
        Some(dir) if options.live => live::play_all(&options, dir),
        Some(dir) => match options.hold {
            Some(minutes) => hold(&options, dir, minutes),
            None => play_all(&options, dir),
        },
        None => confine(),
    };
    if let Err(error) = played {
        eprintln!("{error:#}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn confine() -> Result<()> {
    let mut dir = TestDir::new("plays")?;
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    arguments.extend(["--confined".into(), dir.path().into()]);
    let status = confined::run(arguments)?;
    ensure!(status.code().is_some(), "interrupted");
    if !status.success() {
        dir.keep();
        realnode::remove_data(dir.path());
    }
    ensure!(status.success(), "logs are in {}", dir.path().display());
    Ok(())
}

/// Keeps the cluster for plays by hand.
fn hold(options: &Options, dir: &Path, minutes: u16) -> Result<()> {
    let stage = Stage::start(dir, options.sites()?)?;
    let (kubeconfig, url) = (stage.cluster.plane().kubeconfig(), stage.prometheus.url());
    let file = options.folder.join("env.sh");
    std::fs::create_dir_all(&options.folder)?;
    let variables = format!(
        "export KUBECONFIG='{}' PROMETHEUS={url}\n",
        kubeconfig.display()
    );
    std::fs::write(&file, variables)?;
    println!(
        "enter the cluster's network with `nsenter --all -t $(pgrep -nf 'plays.*--confined')`, and run `. {}`",
        file.display()
    );
    let until_ms = unix_time_ms() + i64::from(minutes) * 60_000;
    while file.exists() && unix_time_ms() < until_ms {
        wait_until(unix_time_ms() + 1000);
    }
    // It may be gone by now.
    let _ = std::fs::remove_file(file);
    Ok(())
}

fn play_all(options: &Options, dir: &Path) -> Result<()> {
    let stacks = options.catalogues()?;
    let jobs = options.sites()?;
    ensure!(
        jobs >= 2,
        "each deployer needs a job: set --jobs to 2 or more"
    );
    let quota = Quota::new(&options.folder, options.count, &options.kinds)?;
    let stage = Stage::start(dir, jobs * (1 + MAX_REPLACEMENTS))?;
    let seeds = AtomicU64::new(options.seed);
    let work = |job: usize| {
        let stack = &stacks[job / 2 % stacks.len()].name;
        for replacement in 0..=MAX_REPLACEMENTS {
            let number = replacement * jobs + job;
            let site = Site::start(
                &stage,
                number,
                stack,
                [Deployer::Applying, Deployer::ArgoCd][job % 2],
            );
            match site.and_then(|site| record::fill(&site, &quota, &seeds)) {
                Ok(()) => return,
                Err(error) => println!("site {number} ({stack}) has ended: {error:#}"),
            }
        }
    };
    std::thread::scope(|scope| {
        for job in 0..jobs {
            scope.spawn(move || work(job));
        }
    });
    ensure!(
        quota.is_met(false) && quota.is_met(true),
        "recordings are missing: run again with a new --seed"
    );
    Ok(())
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A play follows a timetable.
fn wait_until(at_ms: i64) {
    while let Ok(left_ms @ 1..) = u64::try_from(at_ms - unix_time_ms()) {
        std::thread::park_timeout(Duration::from_millis(left_ms));
    }
}

fn text(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}
