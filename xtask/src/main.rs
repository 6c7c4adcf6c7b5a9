//! The one door to build, test, demo and checks: `cargo xtask COMMAND`.
//!
//! ```text
//! tools + Debian packages ─┐
//! RocksDB (once, cached) ──┼─> Prepared { environment } ─> cargo build, test, demo, bench
//! control plane, KWOK ─────┘
//! Python (once, cached) ────> quality, bench isotree: what others made is run beside ours
//! cargo-fuzz (once, cached) > fuzz
//! real nodes (once, cached) > incidents, accept chart, test
//! ```
//!
//! It links none of our crates, so that it compiles in seconds on a machine
//! that has nothing yet. It never writes outside the cache folder, the target
//! folder, `dashboard/node_modules` and, for `fix`, `codegen` and `fuzz --keep`, the sources.

mod accept;
mod bootstrap;
mod cargo;
mod clock;
mod codegen;
mod costs;
mod dashboard;
mod drive;
mod figures;
mod forests;
mod fuzz;
mod leftovers;
mod metadata;
mod package;
mod progress;
mod quality;
mod run;
mod say;
mod shared_sources;
mod sim;
mod sim_replica;
mod test;
mod trial;
mod verify;
mod workspace;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::{Parser, Subcommand, ValueEnum as _};

use crate::bootstrap::{Deployer, Part, Parts, Prepared};
use crate::drive::{PRODUCT, Profile};
use crate::forests::Output;
use crate::workspace::Workspace;

#[derive(Parser)]
#[command(
    name = "cargo xtask",
    about = "Build, test, demo and checks of regraft"
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Show the whole promise with real parts: three clusters, a Git repository, three members, a bad commit
    Demo {
        /// Leave everything running, and print how to look at it
        #[arg(long)]
        keep: bool,
        /// Write the facts as JSON
        #[arg(long, value_name = "FILE")]
        report: Option<PathBuf>,
        /// Instead, heal a bad release in one cluster that this tool deploys
        #[arg(long, value_enum, conflicts_with = "report")]
        deployer: Option<Deployer>,
    },
    /// Play failures on real containers, and judge what regraft did about each
    Incidents {
        /// Arguments of the catalogue: names of incidents or groups, --list, --rounds N, --deployer flux|argocd, -o json; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Play seeded faults on real programs, and record them
    Plays {
        /// The folder for the recordings, --seed N, --count N, --jobs N, --live; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Replay the recorded plays through the engine, and print the score
    Replay {
        /// Parts of the names of recordings, --story, --folder DIR, --confirm-for 30s, -o json; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Try what is shipped as users run it
    Accept {
        #[command(subcommand)]
        what: accept::What,
    },
    /// Build the `regraft` binary, and `regraft-builder` beside it, and say where they are
    Build {
        /// As it is shipped
        #[arg(long)]
        release: bool,
    },
    /// Build what is shipped into target/dist: image, SBOM, tarball, Debian package and chart
    Package(package::Options),
    /// Run the checks and tests; what continuous integration runs
    Test(test::Options),
    /// Check habits: purity, lints, generated code, licences, formatting, no warning of rustc or clippy; no source changes
    Verify {
        /// Instead, compare the API of `client` and `isotree` with that of each released commit
        #[arg(long)]
        api: bool,
    },
    /// Format, apply clippy's suggestions, and generate code
    Fix,
    /// Generate code from proto/, the bundle of the dashboard and the reference
    Codegen,
    /// Measure with real parts, or beside what others made
    Bench {
        #[command(subcommand)]
        what: Bench,
        /// Which build is measured [default: release; of build, raft, failover, stability, size and isotree always]
        #[arg(long, value_enum, global = true)]
        profile: Option<Profile>,
    },
    /// Judge series of other people, and show how good that is beside floors and bars
    Quality(quality::Options),
    /// Simulate seeded worlds and check every invariant; or, with `replica`, members of the replicated state
    Sim {
        /// What else is simulated
        #[command(subcommand)]
        what: Option<Sim>,
        /// Arguments of the simulator of worlds, such as --seeds N, --seed S, --plant BUG; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Torture three members of the replicated state: a load, real faults, and a verdict on what clients saw
    Torture {
        /// Arguments of the trial, such as --minutes N, --seed S, --faults KIND,KIND, --network regions, -o json; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Give every decoder any bytes for a while (libFuzzer), and tell what broke a promise
    Fuzz(fuzz::Options),
    /// Check tools, install missing packages, put RocksDB and the servers into the cache
    Bootstrap {
        /// What to prepare
        #[arg(long, value_enum, default_value_t = Parts::All)]
        parts: Parts,
        /// Also this tool, beside the servers
        #[arg(long, value_enum)]
        deployer: Option<Deployer>,
    },
}

#[derive(Subcommand)]
enum Sim {
    /// Members of the replicated state in simulated time, under faults
    Replica(sim_replica::Options),
}

#[derive(Subcommand)]
enum Bench {
    /// One member beside real Flux or Argo CD: the time to the first list, the cost of bots' commits, blame among them
    Alongside {
        /// The tool that deploys
        #[arg(long, value_enum, default_value_t = Deployer::ArgoCd)]
        deployer: Deployer,
        /// Applications of one Deployment each
        #[arg(long, default_value_t = 500)]
        apps: u32,
        /// How many share a repository
        #[arg(long, default_value_t = 100)]
        apps_per_repository: u32,
    },
    /// Folders of kustomize and Helm: the first one, the next ones, unchanged ones; memory of the helper
    Build,
    /// One member with 10,000 targets: the time of the dashboard's pages, and the memory of a viewer
    Dashboard,
    /// regraft, real Flux and real Argo CD deploy the same applications in turn: first sync, a commit to all, memory
    Peers {
        /// Kustomizations of four objects each
        #[arg(long, default_value_t = 1000)]
        apps: u32,
        /// The tools to measure
        #[arg(long, value_delimiter = ',', value_parser = ["regraft", "flux", "argocd"], default_value = "regraft,flux,argocd")]
        tools: Vec<String>,
    },
    /// One cluster, one member, many applications: first apply, a commit that changes all, one, a hand edit, idleness
    Reconcile {
        /// Applications of one directory each
        #[arg(long, default_value_t = 100)]
        apps: u32,
        /// New clusters that each is measured on; medians are told
        #[arg(long, default_value_t = 3)]
        rounds: u32,
        /// Plain manifests instead of kustomizations
        #[arg(long)]
        plain: bool,
        /// ConfigMaps that each application gets before the idle minute
        #[arg(long, default_value_t = 0)]
        config_maps: u32,
    },
    /// A backtest of 200 services and 1,000 releases in 14 days, with a real Prometheus
    Backtest {
        /// Passed on, such as --services 20
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// One repository with very many applications in three clusters, and with a tenth of them
    Repository {
        /// Applications of one ConfigMap each
        #[arg(long, default_value_t = 15_000)]
        apps: u32,
    },
    /// Three members and many simulated clusters: the time and the cost of commits that change few or all targets
    Fleet {
        /// How many clusters
        #[arg(long, default_value_t = 500)]
        clusters: u32,
        /// Applications that run in each of them
        #[arg(long, default_value_t = 40)]
        apps: u32,
    },
    /// Three clusters, three members: how fast commits are applied, faults reverted and leaders replaced; idleness
    Heal {
        /// How often each is measured
        #[arg(long, default_value_t = 5)]
        rounds: u32,
    },
    /// Three members of the replicated state beside three of etcd: the same load in turn, on the same disk
    Raft {
        /// Arguments of the trial, such as --load put,get, --clients 1,16, --rounds N; see --help after --
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Leaders of both kinds are killed: how long a write takes before, and how long none is answered after
    Failover {
        /// Arguments of the trial, such as --rounds N, --writes N, --network regions, -o json
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Three members under writes: fails if the leader changes or a write fails
    Stability {
        /// Arguments of the trial, such as --minutes N, --network regions, -o json
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// A million records, then a large state: memory, disk, restarts, and a new member, beside etcd
    Size {
        /// Arguments of the trial, such as --records N, --mib N, --only regraft, -o json
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Our isolation forest beside those of scikit-learn and of PyPI's isotree: fit, scores, one row alone
    Isotree {
        /// How often each is measured; medians are told
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
        rounds: u32,
        /// How figures are printed
        #[arg(short, long, value_enum, default_value_t = Output::Table)]
        output: Output,
    },
}

fn main() -> std::process::ExitCode {
    match act(&Cli::parse()) {
        Ok(()) => std::process::ExitCode::SUCCESS,
        Err(error) => {
            say::error(&format!("{error:#}"));
            std::process::ExitCode::FAILURE
        }
    }
}

fn act(cli: &Cli) -> Result<()> {
    let workspace = Workspace::find()?;
    match &cli.command {
        Command::Demo {
            keep,
            report,
            deployer,
        } => {
            let mut args = Vec::from_iter(deployer.map(Deployer::argument));
            args.extend(keep.then(|| "--keep".to_owned()));
            args.extend(
                report
                    .iter()
                    .map(|file| format!("--report={}", file.display())),
            );
            drive::drive(&workspace, "demo", Profile::Dev, Parts::Demo, &args)
        }
        Command::Incidents { args } => {
            let is_told_only = args.iter().any(|arg| arg == "--list" || arg == "--help");
            let parts = match is_told_only {
                true => Parts::Build,
                false => Parts::Node,
            };
            drive::drive(&workspace, "incidents", Profile::Dev, parts, args)
        }
        Command::Plays { args } => {
            let mut parts = Parts::Node.and([bootstrap::Part::StackImages]);
            parts.extend(Deployer::ArgoCd.require(&workspace)?);
            drive::drive(&workspace, "plays", Profile::Dev, parts, args)
        }
        Command::Replay { args } => drive::replay(&workspace, args),
        Command::Accept { what } => accept::accept(&workspace, what),
        Command::Build { release: true } => build(&workspace, Profile::Release),
        Command::Build { release: false } => build(&workspace, Profile::Dev),
        Command::Package(options) => package::package(&workspace, options).map(drop),
        Command::Test(options) => test::test(&workspace, options),
        Command::Verify { api: true } => verify::api::compare(&workspace),
        Command::Verify { api: false } => {
            verify::verify(&workspace, &bootstrap::prepare(&workspace, Parts::Build)?)
        }
        Command::Fix => fix(&workspace),
        Command::Codegen => {
            codegen::write(&workspace, &bootstrap::prepare(&workspace, Parts::Build)?)
        }
        Command::Bench { what, profile } => bench(&workspace, what, *profile),
        Command::Quality(options) => quality::quality(&workspace, options),
        Command::Sim {
            what: Some(Sim::Replica(options)),
            ..
        } => sim_replica::run(&workspace, options),
        Command::Sim { what: None, args } => sim::run(&workspace, args),
        Command::Torture { args } => trial::torture(&workspace, args),
        Command::Fuzz(options) => fuzz::fuzz(&workspace, options),
        Command::Bootstrap { parts, deployer } => {
            let more = deployer
                .map(|deployer| deployer.require(&workspace))
                .transpose()?;
            bootstrap::prepare(&workspace, parts.and(more.into_iter().flatten())).map(drop)
        }
    }
}

/// Puts regraft and its builder into the checkout's target folder.
fn build(workspace: &Workspace, profile: Profile) -> Result<()> {
    let folder = match profile {
        Profile::Release => drive::build(workspace, &Prepared::default(), profile, &[PRODUCT])?,
        Profile::Dev => {
            let prepared = bootstrap::prepare(workspace, Parts::Build)?;
            let shared = drive::build(workspace, &prepared, profile, &[PRODUCT])?;
            let own = workspace.target_dir().join("debug");
            copy(&shared.join(PRODUCT), &own.join(PRODUCT))?;
            own
        }
    };
    say::line(&format!("{} is built", folder.join(PRODUCT).display()));
    let beside = folder.join("regraft-builder");
    match bootstrap::builder(workspace).and_then(|builder| copy(&builder, &beside)) {
        Ok(()) => say::line(&format!("{} is built", beside.display())),
        Err(error) => say::note(&format!(
            "without regraft-builder it reads no kustomize and no Helm: {error:#}"
        )),
    }
    Ok(())
}

/// Puts a program in a place where an old one may be running.
fn copy(program: &Path, place: &Path) -> Result<()> {
    let new = place.with_extension("new");
    std::fs::copy(program, &new).with_context(|| format!("write {}", new.display()))?;
    std::fs::rename(&new, place).with_context(|| format!("write {}", place.display()))
}

/// How fast kustomize and Helm folders are built.
fn bench_build(workspace: &Workspace) -> Result<()> {
    let prepared = bootstrap::prepare(workspace, [Part::Builder])?.only(&[Part::Builder]);
    let speed = [
        "run",
        "--release",
        "--locked",
        "--package",
        "regraft-build",
        "--example",
        "build_speed",
    ];
    run::shown(&mut cargo::command(workspace, &prepared, &speed))
}

/// Prepares only the named tools.
fn bench_peers(
    workspace: &Workspace,
    apps: u32,
    tools: &[String],
    profile: Option<Profile>,
) -> Result<()> {
    let mut parts = Vec::from(Parts::Demo);
    for tool in tools {
        match Deployer::from_str(tool, false) {
            Ok(deployer) => parts.extend(deployer.require(workspace)?),
            Err(_) => parts.push(Part::Builder),
        }
    }
    let args = [
        "peers".to_owned(),
        format!("--apps={apps}"),
        format!("--tools={}", tools.join(",")),
    ];
    drive::drive(
        workspace,
        "bench",
        profile.unwrap_or_default(),
        parts,
        &args,
    )
}

fn bench(workspace: &Workspace, what: &Bench, profile: Option<Profile>) -> Result<()> {
    let args = match what {
        Bench::Alongside {
            deployer,
            apps,
            apps_per_repository,
        } => {
            let args = [
                "alongside".to_owned(),
                deployer.argument(),
                format!("--apps={apps}"),
                format!("--apps-per-repository={apps_per_repository}"),
            ];
            let profile = profile.unwrap_or_default();
            return drive::drive(workspace, "bench", profile, Parts::Demo, &args);
        }
        Bench::Dashboard => vec!["dashboard".to_owned()],
        Bench::Peers { apps, tools } => return bench_peers(workspace, *apps, tools, profile),
        Bench::Reconcile {
            apps,
            rounds,
            plain,
            config_maps,
        } => {
            let mut args = vec![
                "reconcile".to_owned(),
                format!("--apps={apps}"),
                format!("--rounds={rounds}"),
                format!("--config-maps={config_maps}"),
            ];
            args.extend(plain.then(|| "--plain".to_owned()));
            args
        }
        Bench::Fleet { clusters, apps } => {
            let args = [clusters, apps].map(u32::to_string);
            return drive::drive(
                workspace,
                "fleet",
                profile.unwrap_or_default(),
                Parts::Build,
                &args,
            );
        }
        Bench::Backtest { args } => [&["backtest".to_owned()], &args[..]].concat(),
        Bench::Repository { apps } => vec!["repository".to_owned(), format!("--apps={apps}")],
        Bench::Heal { rounds } => vec!["heal".to_owned(), format!("--rounds={rounds}")],
        Bench::Build
        | Bench::Isotree { .. }
        | Bench::Raft { .. }
        | Bench::Failover { .. }
        | Bench::Stability { .. }
        | Bench::Size { .. }
            if profile == Some(Profile::Dev) =>
        {
            bail!("this is measured as a release only: beside others a dev build says nothing")
        }
        Bench::Raft { args } => return trial::bench(workspace, "bench", args),
        Bench::Failover { args } => return trial::bench(workspace, "failover", args),
        Bench::Stability { args } => return trial::bench(workspace, "stability", args),
        Bench::Size { args } => return trial::bench(workspace, "size", args),
        Bench::Build => return bench_build(workspace),
        Bench::Isotree { rounds, output } => return forests::bench(workspace, *rounds, *output),
    };
    let profile = profile.unwrap_or_default();
    drive::drive(
        workspace,
        "bench",
        profile,
        Parts::Demo.and([Part::Builder]),
        &args,
    )
}

fn fix(workspace: &Workspace) -> Result<()> {
    let prepared = bootstrap::prepare(workspace, Parts::Build)?;
    dashboard::fix(workspace)?;
    codegen::write(workspace, &prepared)?;
    let clippy = [
        "clippy",
        "--workspace",
        "--all-targets",
        "--fix",
        "--allow-dirty",
        "--allow-staged",
    ];
    run::shown(&mut cargo::command(workspace, &prepared, &clippy))?;
    run::shown(&mut cargo::command(workspace, &prepared, &["fmt", "--all"]))
}
