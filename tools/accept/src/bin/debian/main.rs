//! The Debian package and the tarball in a fresh Debian, whose systemd runs in namespaces of its own.
//!
//! ```text
//! a network with only loopback ─┬─ control plane, Git server
//!                               └─ Machine: systemd ─ regraft.service ─ regraft-builder
//! ```
//!
//! Assumptions: root, and a mounted cgroup hierarchy of version 2. It needs no controllers.

mod cgroup;
mod machine;
mod package;
mod service;
mod shop;

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result};
use clap::Parser;
use regraft_accept::report::{Output, Report};
use regraft_testbed::{TestDir, end_cleanly_on_signals};

use crate::machine::Machine;
use crate::shop::Shop;

type Step<'a> = &'a dyn Fn(&Machine) -> Result<()>;

/// Installs the Debian package in a fresh Debian, and runs its service
#[derive(Parser)]
#[command(name = "debian")]
struct Options {
    /// A tar archive of Debian with systemd
    #[arg(long, value_name = "FILE")]
    root: PathBuf,
    /// The folder that `cargo xtask package` filled
    #[arg(long, value_name = "DIR")]
    dist: PathBuf,
    /// How checks are printed
    #[arg(short, long, value_enum, default_value_t)]
    output: Output,
    /// This process has its own network already
    #[arg(long, hide = true)]
    isolated: bool,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let mut report = Report::new(options.output);
    if !options.isolated {
        return report.finish(isolate());
    }
    let mut dir = match TestDir::new("debian") {
        Ok(dir) => dir,
        Err(error) => return report.finish(Err(error.into())),
    };
    let ended = run(&options, dir.path(), &mut report);
    if ended.is_err() || !report.has_passed() {
        dir.keep();
        report.step(&format!(
            "Logs and the root are in {}",
            dir.path().display()
        ));
    }
    report.finish(ended)
}

/// Becomes the same program in a new network namespace. It returns only if that fails.
fn isolate() -> Result<()> {
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--"]).arg(std::env::current_exe()?);
    let error = unshare
        .args(std::env::args_os().skip(1))
        .arg("--isolated")
        .exec();
    Err(error).context("start unshare")
}

fn run(options: &Options, dir: &Path, report: &mut Report) -> Result<()> {
    end_cleanly_on_signals(dir.to_owned())?;
    report.step("Boot a fresh Debian");
    let machine = Machine::boot(&options.root, dir)?;
    report.step("Start a control plane and a Git server");
    let shop = Shop::start(dir)?;
    package::copy_in(&machine, &options.dist)?;
    play(&machine, &shop, report);
    let journal = machine.sh("journalctl")?;
    std::fs::write(dir.join("journal.log"), journal).context("save the journal")
}

/// Each step builds on the one before, so the first failure ends the run.
fn play(machine: &Machine, shop: &Shop, report: &mut Report) {
    let steps: [(&str, Step); 12] = [
        (
            "the tarball's programs render a kustomization",
            &package::try_tarball,
        ),
        (
            "the package installs, and starts nothing",
            &package::install,
        ),
        (
            "the service starts with the shipped configuration, and `regraft status` answers",
            &service::enable,
        ),
        (
            "the member runs as regraft, without privileges, on a read-only system",
            &service::is_hardened,
        ),
        (
            "the member applies a kustomization from inside its sandbox",
            &|it| shop.sync(it),
        ),
        (
            "the builder confines itself there as it does outside, and exit code 7 is not restarted",
            &service::probe,
        ),
        (
            "a reload reaches the member and does not end it",
            &service::reload,
        ),
        ("a killed member is restarted", &service::kill),
        (
            "a wrong configuration ends with 2 and is not restarted",
            &service::misconfigure,
        ),
        (
            "an upgrade restarts the member, and keeps configuration and data",
            &package::upgrade,
        ),
        (
            "a removal stops the member, and a new installation finds its data",
            &package::reinstall,
        ),
        (
            "a purge removes the configuration, keeps the data and says so",
            &package::purge,
        ),
    ];
    for (name, step) in steps {
        report.check(name, step(machine));
        if !report.has_passed() {
            break;
        }
    }
}
