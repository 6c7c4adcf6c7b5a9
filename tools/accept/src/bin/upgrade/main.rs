//! Upgrade and rollback between a released version and this one: three members, a real control plane, a load.
//!
//! ```text
//! released ─> one upgraded ─> released ─> all upgraded ─> downgrade refused ─> restored: new, then released
//! └────────────────────── mixed ─────────────────────┘    └───────────────────── back ────────────────────┘
//! ```
//!
//! If both versions have the same format, it stays, and the downgrade must work.

mod back;
mod mixed;
mod shop;
mod trio;
mod world;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::{Parser, ValueEnum};
use regraft_accept::load::Load;
use regraft_accept::report::{Output, Report};
use regraft_testbed::{TestDir, end_cleanly_on_signals};

use crate::world::World;

/// The longest pause of writes that an upgrade should cause.
const PAUSE_BAR_S: f64 = 1.5;

/// Upgrades three members of a released version under load, rolls back, and restores
#[derive(Parser)]
#[command(name = "upgrade")]
struct Options {
    /// The releases to start from, in turn
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "newest,oldest"
    )]
    from: Vec<Release>,
    /// How checks and figures are printed
    #[arg(short, long, value_enum, default_value_t)]
    output: Output,
}

#[derive(Clone, Copy, ValueEnum)]
enum Release {
    Newest,
    Oldest,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let mut report = Report::new(options.output);
    let mut dir = match TestDir::new("upgrade") {
        Ok(dir) => dir,
        Err(error) => return report.finish(Err(error.into())),
    };
    let ended = run(&dir, &options.from, &mut report);
    if ended.is_err() || !report.has_passed() {
        dir.keep();
        report.step(&format!("Logs and data are in {}", dir.path().display()));
    }
    report.finish(ended)
}

fn run(dir: &TestDir, releases: &[Release], report: &mut Report) -> Result<()> {
    end_cleanly_on_signals(dir.path().to_owned())?;
    for release in releases {
        let (name, variable) = match release {
            Release::Newest => ("newest", "REGRAFT_RELEASED_NEWEST"),
            Release::Oldest => ("oldest", "REGRAFT_RELEASED_OLDEST"),
        };
        let program = std::env::var_os(variable);
        let program = program
            .with_context(|| format!("{variable} is not set: run `cargo xtask accept upgrade`"))?;
        report.step(&format!(
            "Start a control plane, a Git server and three members of the {name} release"
        ));
        upgrade(&dir.folder(name)?, program.into(), report)?;
    }
    Ok(())
}

fn upgrade(dir: &Path, released: PathBuf, report: &mut Report) -> Result<()> {
    let mut world = World::start(dir, released)?;
    let mut load = Load::start(&world.trio.store(), back::BEFORE_BACKUP)?;
    let incident = mixed::prepare(&mut world, report)?;
    load.phase("during the backups");
    back::take_backups(&world, report)?;

    mixed::upgrade_one_and_roll_back(&mut world, &mut load, report, &incident)?;
    mixed::upgrade_all(&mut world, &mut load, report, &incident)?;
    load.phase("on the new version");
    mixed::finish_what_waited(&mut world, report, &incident)?;
    if world.raises_format() {
        back::refuse_downgrade(&mut world, &mut load, report)?;
    } else {
        back::downgrade(&mut world, &mut load, report)?;
    }

    let bar = |phase: &str| mixed::RESTARTS.contains(&phase).then_some(PAUSE_BAR_S);
    report.load(&load.finish()?, bar);
    back::restore(&mut world, &mut load, report, &incident)
}
