//! Upgrade and rollback between the released version and this one: three members, a real control plane, a load.
//!
//! ```text
//! released ─> one upgraded ─> released ─> all upgraded ─> downgrade refused ─> restored: new, then released
//! └────────────────────── mixed ─────────────────────┘    └───────────────────── back ────────────────────┘
//! ```

mod back;
mod mixed;
mod shop;
mod trio;
mod world;

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use regraft_accept::load::Load;
use regraft_accept::report::{Output, Report};
use regraft_testbed::{TestDir, end_cleanly_on_signals};

use crate::world::World;

/// The longest pause of writes that an upgrade should cause.
const PAUSE_BAR_S: f64 = 1.5;

/// Upgrades three members of the released version under load, rolls back, and restores
#[derive(Parser)]
#[command(name = "upgrade")]
struct Options {
    /// How checks and figures are printed
    #[arg(short, long, value_enum, default_value_t)]
    output: Output,
}

fn main() -> ExitCode {
    let mut report = Report::new(Options::parse().output);
    let mut dir = match TestDir::new("upgrade") {
        Ok(dir) => dir,
        Err(error) => return report.finish(Err(error.into())),
    };
    let ended = run(&dir, &mut report);
    if ended.is_err() || !report.has_passed() {
        dir.keep();
        report.step(&format!("Logs and data are in {}", dir.path().display()));
    }
    report.finish(ended)
}

fn run(dir: &TestDir, report: &mut Report) -> Result<()> {
    end_cleanly_on_signals(dir.path().to_owned())?;
    report.step("Start a control plane, a Git server and three released members");
    let mut world = World::start(dir)?;
    let mut load = Load::start(&world.trio.store(), back::BEFORE_BACKUP)?;
    let incident = mixed::prepare(&mut world, report)?;
    load.phase("during the backups");
    back::take_backups(&world, report)?;

    mixed::upgrade_one_and_roll_back(&mut world, &mut load, report, &incident)?;
    mixed::upgrade_all(&mut world, &mut load, report, &incident)?;
    load.phase("on the new version");
    mixed::finish_what_waited(&mut world, report, &incident)?;
    back::refuse_downgrade(&mut world, &mut load, report)?;

    let bar = |phase: &str| mixed::RESTARTS.contains(&phase).then_some(PAUSE_BAR_S);
    report.load(&load.finish()?, bar);
    back::restore(&mut world, &mut load, report, &incident)
}
