//! The chart as users run it: installed by the real Helm, on real kubelets with real containers.
//!
//! ```text
//! image ─> World ─┬─ Site    a cluster of real nodes, with kubectl and Helm
//!                 ├─ Shop    the Git server, and what a team commits
//!                 └─ Person  the command line on a person's machine            steps ─> checks and figures
//! ```
//!
//! It runs again as its own child, confined to namespaces in which the nodes run.

mod image;
mod person;
mod shop;
mod site;
mod steps;
mod world;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, ValueEnum as _};
use regraft_accept::report::{Output, Report};
use regraft_testbed::realnode::{self, confined};
use regraft_testbed::{Binary, TestDir};

use crate::image::Image;
use crate::steps::Step;
use crate::world::World;

/// Exit code of a program that a person interrupted.
const INTERRUPTED: u8 = 130;

/// Installs the chart on three real nodes, then upgrades, breaks and restores it
#[derive(Parser)]
#[command(name = "chart")]
struct Options {
    /// The steps to play [default: all]
    #[arg(value_enum)]
    steps: Vec<Step>,
    /// An image archive to install [default: one that is packed from the build under test]
    #[arg(long, value_name = "FILE")]
    image: Option<PathBuf>,
    /// Leave the cluster running after the first failed step or the last step, until Ctrl-C
    #[arg(long)]
    keep: bool,
    /// How checks and figures are printed
    #[arg(short, long, value_enum, default_value_t)]
    output: Output,
    /// Set by this program for itself: the folder to play in
    #[arg(long, hide = true)]
    confined: Option<PathBuf>,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let mut report = Report::new(options.output);
    let Some(dir) = &options.confined else {
        return confine().unwrap_or_else(|error| report.finish(Err(error)));
    };
    let mut world = match start(dir, &options, &report) {
        Ok(world) => world,
        Err(error) => return report.finish(Err(error)),
    };
    play(&mut world, &options, &mut report);
    let code = report.finish(Ok(()));
    if options.keep {
        keep(dir, &world);
    }
    code
}

/// Plays in a process of its own, and keeps the logs of a failed run.
fn confine() -> Result<ExitCode> {
    let mut dir = TestDir::new("chart")?;
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    arguments.extend(["--confined".into(), dir.path().into()]);
    Ok(match confined::run(arguments)?.code() {
        Some(0) => ExitCode::SUCCESS,
        Some(_) => {
            dir.keep();
            realnode::remove_data(dir.path());
            eprintln!("The logs are in {}", dir.path().display());
            ExitCode::FAILURE
        }
        None => ExitCode::from(INTERRUPTED),
    })
}

fn start(dir: &Path, options: &Options, report: &Report) -> Result<World> {
    let image = match &options.image {
        Some(archive) => Image::read(archive)?,
        None => {
            report.step("Pack the image");
            Image::pack(dir)?
        }
    };
    report.step("Start a control plane, three nodes, CoreDNS and a Git server");
    World::start(dir, image)
}

/// After a failed step, the next one starts from a new installation.
fn play(world: &mut World, options: &Options, report: &mut Report) {
    let all = Step::value_variants().iter();
    for step in all.filter(|step| options.steps.is_empty() || options.steps.contains(step)) {
        let Err(error) = step.play(world, report) else {
            continue;
        };
        report.check(&format!("the step {step:?} reaches its end"), Err(error));
        eprintln!("{}", world.site.describe());
        if options.keep {
            return;
        }
    }
}

fn keep(dir: &Path, world: &World) {
    let kubectl = Binary::ControlPlane.path().unwrap_or_default();
    eprintln!(
        "The cluster runs until Ctrl-C. To look at it:\n  \
         nsenter --all --target \"$(pgrep --newest --full 'confined {}$')\"\n  \
         {} kubectl --kubeconfig={} get pods --all-namespaces",
        dir.display(),
        kubectl.display(),
        world.site.cluster.plane().kubeconfig().display(),
    );
    loop {
        std::thread::park();
    }
}
