//! `cargo xtask bench raft`, `failover` and `size`: three members of the replicated state beside three of etcd; `bench stability`:
//! the same alone; `cargo xtask torture`: under a load and real faults. The trial's own words and exit code are passed on.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::bootstrap::{self, Part, Parts, Prepared};
use crate::drive::{self, Profile};
use crate::say;
use crate::workspace::Workspace;

/// The binary that is members and their driver.
const TRIAL: &str = "trial";

/// Builds the members as a release, and runs this of the trial with these arguments.
pub(crate) fn bench(workspace: &Workspace, what: &str, args: &[String]) -> Result<()> {
    let prepared = bootstrap::prepare(workspace, [Part::SystemTools, Part::ControlPlane])?;
    say::note("members and their driver are built as a release");
    let binaries = drive::build(workspace, &prepared, Profile::Release, &[TRIAL])?;
    run(workspace, &prepared, &binaries, what, args)
}

/// Builds the members as the tests do, with their own checks, and tortures them.
pub(crate) fn torture(workspace: &Workspace, args: &[String]) -> Result<()> {
    let prepared = bootstrap::prepare(workspace, Parts::Build.and([Part::SystemTools]))?;
    let binaries = drive::build(workspace, &prepared, Profile::Dev, &[TRIAL])?;
    run(workspace, &prepared, &binaries, "torture", args)
}

fn run(
    workspace: &Workspace,
    prepared: &Prepared,
    binaries: &Path,
    what: &str,
    args: &[String],
) -> Result<()> {
    let mut trial = Command::new(binaries.join(TRIAL));
    trial.arg(what).args(args);
    drive::run_alone(workspace, prepared, TRIAL, trial, args)
}
