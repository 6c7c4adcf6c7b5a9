//! `cargo xtask test`: everything that proves this tree, on a bare machine, leaving nothing behind.
//!
//! ```text
//! sources (filters) ─> suites (cargo builds them) ─> jobs (tier, needs) ─> runner ─> a line for each job, the dearest steps
//! ```

mod documented;
mod jobs;
mod names;
mod needs;
mod planes;
mod programs;
mod record;
mod runner;
mod suites;
mod time_limit;

use std::cmp::Reverse;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use self::jobs::Job;
use self::programs::Programs;
use self::runner::{Runner, Task};
use self::suites::Suite;
use crate::bootstrap::{self, Deployer, Part, Parts, Prepared};
use crate::clock::{Stopwatch, human};
use crate::drive::{self, Profile};
use crate::metadata::Metadata;
use crate::workspace::Workspace;
use crate::{costs, leftovers, run, say, verify};

/// What to test.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Also the long searches and the dearest plays
    #[arg(long, conflicts_with_all = ["fast", "filters"])]
    full: bool,
    /// Only the tests of the pure crates, which need no server
    #[arg(long)]
    fast: bool,
    /// Build or fetch this tool, so that --full or a filter can play beside it; Flux takes minutes, once
    #[arg(long, value_enum, conflicts_with = "fast")]
    deployer: Option<Deployer>,
    /// Print what passing tests wrote, such as their figures
    #[arg(long, requires = "filters")]
    show_output: bool,
    /// End a test that runs for longer than this [default: 1200, or 3600 for a test that only computes]
    #[arg(long, value_name = "SECONDS")]
    time_limit: Option<u64>,
    /// Only the tests whose name contains one of these, also those of --full; a name is `CRATE/SUITE::TEST`, such as `engine/steps::drift`
    filters: Vec<String>,
}

/// How much a whole run does.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tier {
    Default,
    Full,
}

/// One run, and what its last lines will say.
struct Run<'a> {
    workspace: &'a Workspace,
    shows_output: bool,
    watch: Stopwatch,
    /// Cargo has spent this on xtask itself.
    processor_before: Duration,
    runner: Runner,
    tests: usize,
    skipped: Vec<String>,
    left_to_full: Vec<String>,
}

pub(crate) fn test(workspace: &Workspace, options: &Options) -> Result<()> {
    let mut run = Run {
        workspace,
        shows_output: options.show_output,
        watch: Stopwatch::start(),
        processor_before: run::processor_time("self"),
        runner: Runner::new(
            record::read(workspace),
            options.time_limit.map(Duration::from_secs),
        ),
        tests: 0,
        skipped: Vec::new(),
        left_to_full: Vec::new(),
    };
    if let Some(deployer) = options.deployer {
        deployer.require(workspace)?;
    }
    if options.full {
        workspace.optimise();
    }
    bootstrap::tools::check(&[])?;
    let metadata = costs::step("fetch and list the crates", || {
        Metadata::read(workspace, &Prepared::default())
    })?;
    let prepared = if options.fast || !options.filters.is_empty() {
        run.some(&metadata, options)?
    } else {
        run.whole(
            &metadata,
            if options.full {
                Tier::Full
            } else {
                Tier::Default
            },
        )?
    };
    run.finish(&prepared)
}

/// Builds the test program of one suite.
pub(crate) fn program(
    workspace: &Workspace,
    (prepared, profile): (&Prepared, Profile),
    suite: &str,
) -> Result<PathBuf> {
    let metadata = Metadata::read(workspace, prepared)?;
    let mut sources = suites::sources(&metadata)?;
    sources.retain(|source| source.name == suite);
    let built = suites::build(workspace, (prepared, profile), &metadata, &sources)?.pop();
    Ok(built
        .with_context(|| format!("there is no suite {suite}"))?
        .program)
}

impl Run<'_> {
    /// Builds and prepares only what the chosen tests need.
    fn some(&mut self, metadata: &Metadata, options: &Options) -> Result<Prepared> {
        let (workspace, filters) = (self.workspace, &options.filters);
        let mut sources = suites::sources(metadata)?;
        sources.retain(|source| !options.fast || suites::is_pure(&source.name));
        sources.retain(|source| {
            filters.is_empty() || filters.iter().any(|filter| source.names.may_match(filter))
        });
        let only_computes = |source: &suites::Source<'_>| {
            let folder = source.name.split('/').next().unwrap_or_default();
            drive::COMPUTING.contains(&folder)
        };
        if sources.iter().all(only_computes) {
            workspace.optimise();
        }
        let stores = |source: &suites::Source<'_>| {
            metadata
                .linked_by(source.package)
                .contains_key("librocksdb-sys")
        };
        let mut parts = Vec::from_iter(sources.iter().any(stores).then_some(Part::RocksDb));
        let prepared = bootstrap::prepare(workspace, parts.clone())?;
        let mut suites = suites::build(workspace, (&prepared, Profile::Dev), metadata, &sources)?;
        jobs::keep_matching(&mut suites, filters);
        if filters.is_empty() {
            self.left_to_full = jobs::leave_to_full(&mut suites);
        }
        let among = if options.fast {
            " of the pure crates (--fast)"
        } else {
            ""
        };
        for filter in filters {
            ensure!(
                jobs::names(&suites).any(|name| name.contains(filter)),
                "no test{among} has {filter:?} in its name; a name is CRATE/SUITE::TEST, such as engine/steps::drift"
            );
        }
        parts.extend(jobs::divide(&suites).iter().flat_map(Job::parts));
        let starts_regraft =
            jobs::names(&suites).any(|name| name.starts_with(needs::STARTS_REGRAFT));
        parts.extend(starts_regraft.then_some(Part::RocksDb));
        let prepared = bootstrap::prepare(workspace, parts)?;
        if starts_regraft {
            drive::build(workspace, &prepared, Profile::Dev, &[drive::PRODUCT])?;
        }
        self.suites(&mut suites, &prepared, Vec::new())?;
        Ok(prepared)
    }

    fn whole(&mut self, metadata: &Metadata, tier: Tier) -> Result<Prepared> {
        let workspace = self.workspace;
        let no_nodes = bootstrap::missing_for_nodes();
        let upgrades = tier == Tier::Full && bootstrap::released::has_history(workspace);
        let more = [
            no_nodes.is_none().then_some(Part::Nodes),
            upgrades.then_some(Part::Released),
        ];
        let of_full = needs::all_parts().filter(|_| tier == Tier::Full);
        let sources = suites::sources(metadata)?;
        self.announce("prepare and build");
        let (prepared, mut suites) = bootstrap::prepare_beside(
            workspace,
            Parts::All.and(more.into_iter().flatten().chain(of_full)),
            |prepared| suites::build_all(workspace, prepared, &sources),
        )?;
        let tests = Vec::from_iter(jobs::names(&suites));
        needs::check_rows(&tests)?;
        documented::check_filters(workspace, &tests)?;
        self.announce("verify");
        verify::verify(workspace, &prepared)?;
        if tier == Tier::Default {
            self.left_to_full = jobs::leave_to_full(&mut suites);
            self.left_to_full
                .extend(programs::FULL_ONLY.map(str::to_owned));
        }
        let programs = Programs {
            workspace,
            prepared: &prepared,
            tier,
        };
        self.suites(&mut suites, &prepared, programs.beside_tests()?)?;
        if tier == Tier::Full {
            self.announce("torture and upgrade three members");
            let mut trios = vec![programs.torture()];
            if upgrades {
                trios.push(programs.upgrade());
            } else {
                self.skipped
                    .push("upgrade: it needs the released commits in Git's history".to_owned());
            }
            self.runner.run(trios);
        }
        // Real probes fail on a busy machine, so these run alone.
        self.announce("play incidents on real containers");
        match no_nodes {
            Some(what) => self.skipped.push(format!("incidents: they need {what}")),
            None => self.runner.run(vec![programs.incidents()]),
        }
        let costs = costs::ended();
        record::update(workspace, &costs)?;
        self.announce(&format!(
            "the dearest steps; {} has all",
            record::path(workspace).display()
        ));
        say::line(&costs::table(&costs).join("\n"));
        Ok(prepared)
    }

    /// Runs the tests that can run here, beside the other tasks.
    fn suites(
        &mut self,
        suites: &mut [Suite],
        prepared: &Prepared,
        others: Vec<Task>,
    ) -> Result<()> {
        self.skipped.extend(jobs::skip(suites, prepared));
        self.tests = jobs::names(suites).count();
        let mut jobs = jobs::divide(suites);
        // Until a record tells better, a job with more servers counts as longer.
        jobs.sort_by_cached_key(|job| Reverse(job.parts().len()));
        let mut tasks = Vec::from_iter(
            jobs.iter()
                .map(|job| Task::of(job, self.workspace, prepared)),
        );
        if !self.left_to_full.is_empty() {
            for task in &mut tasks {
                task.command.envs([programs::REPLICA_SEEDS]);
            }
        }
        if self.shows_output {
            tasks.iter_mut().for_each(Task::show_output);
        }
        tasks.extend(others);
        let with_planes = jobs
            .iter()
            .filter(|job| job.parts().contains(&Part::ControlPlane));
        // Jobs that all start at once have nothing to hand on.
        if with_planes.count() <= runner::WAITING_MIN {
            self.announce("test");
            self.runner.run(tasks);
            return Ok(());
        }
        let binaries = drive::build(self.workspace, prepared, Profile::Dev, &[planes::PROGRAM])?;
        self.announce("test");
        planes::with_pool(&binaries, prepared, |pool| {
            for task in &mut tasks {
                task.command.envs([pool]);
            }
            self.runner.run(tasks);
        })
    }

    fn announce(&self, name: &str) {
        say::line(&format!(
            "== {name} (after {})",
            human(self.watch.elapsed())
        ));
    }

    fn finish(self, prepared: &Prepared) -> Result<()> {
        for line in &self.skipped {
            say::line(&format!("skipped {line}"));
        }
        if !self.left_to_full.is_empty() {
            say::line(&format!(
                "left to --full:\n  {}",
                self.left_to_full.join("\n  ")
            ));
        }
        self.runner.into_result()?;
        ensure!(
            self.tests > 0,
            "no test ran: this machine lacks what the lines above name"
        );
        leftovers::none_since(&Default::default(), self.workspace, prepared, "the tests")?;
        let (time, processor_s) = (
            human(self.watch.elapsed()),
            (run::processor_time("self") - self.processor_before).as_secs(),
        );
        say::line(&format!(
            "all green in {time} ({processor_s} processor seconds), with {} {}",
            self.tests,
            if self.tests == 1 { "test" } else { "tests" }
        ));
        Ok(())
    }
}
