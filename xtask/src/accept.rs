//! `cargo xtask accept`: what is shipped, tried as users run it. The drivers are binaries of `tools/accept`.

use std::process::Command;

use anyhow::Result;
use clap::Subcommand;

use crate::bootstrap::{self, Part, Parts};
use crate::drive::{self, Profile};
use crate::package;
use crate::workspace::Workspace;

/// What is tried.
#[derive(Subcommand)]
pub(crate) enum What {
    /// Install the chart on three real nodes, then upgrade, break and restore it
    Chart {
        /// Arguments of the driver: names of steps, --image FILE, --keep, -o json; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Install the Debian package in a fresh Debian with systemd, and run its service
    Debian {
        /// Which build is packed
        #[arg(long, value_enum, default_value_t)]
        profile: Profile,
        /// Arguments of the driver, such as -o json
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Upgrade three members of each released version to this one under load, roll back, and restore
    Upgrade {
        /// Arguments of the driver, such as -o json
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
}

pub(crate) fn accept(workspace: &Workspace, what: &What) -> Result<()> {
    match what {
        What::Chart { args } => chart(workspace, args),
        What::Debian { profile, args } => debian(workspace, *profile, args),
        What::Upgrade { args } => drive::drive(
            workspace,
            "upgrade",
            Profile::Dev,
            Parts::Demo.and([Part::Released]),
            args,
        ),
    }
}

fn chart(workspace: &Workspace, args: &[String]) -> Result<()> {
    const DRIVER: &str = "chart";
    let prepared = bootstrap::prepare(workspace, Parts::Node)?;
    let programs = ["regraft", "ship", DRIVER];
    let binaries = drive::build(workspace, &prepared, Profile::Dev, &programs)?;
    let mut command = Command::new(binaries.join(DRIVER));
    command
        .args(args)
        .env("REGRAFT_BINARY", binaries.join("regraft"));
    drive::run_alone(workspace, &prepared, DRIVER, command, args)
}

fn debian(workspace: &Workspace, profile: Profile, args: &[String]) -> Result<()> {
    const DRIVER: &str = "debian";
    let prepared = bootstrap::prepare(workspace, Parts::Demo.and([Part::SystemTools]))?;
    let root = bootstrap::debian::root(workspace)?;
    let options = package::Options {
        profile,
        arch: Vec::new(),
        name: None,
    };
    let dist = package::package(workspace, &options)?;
    let binaries = drive::build(workspace, &prepared, Profile::Dev, &[DRIVER])?;
    let mut command = Command::new(binaries.join(DRIVER));
    command.arg("--root").arg(root).arg("--dist").arg(dist);
    command.args(args);
    drive::run_alone(workspace, &prepared, DRIVER, command, args)
}
