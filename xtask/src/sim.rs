//! `cargo xtask sim`: seeded worlds; the simulator's own words and exit code are passed on.

use std::process::Command;

use anyhow::Result;

use crate::drive::{self, Profile};
use crate::workspace::Workspace;
use crate::{bootstrap, run};

const PROGRAM: &str = "sim";

pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<()> {
    let prepared = bootstrap::prepare(workspace, [])?;
    let binaries = drive::build(workspace, &prepared, Profile::Dev, &[PROGRAM])?;
    run::shown(Command::new(binaries.join(PROGRAM)).args(args))
}
