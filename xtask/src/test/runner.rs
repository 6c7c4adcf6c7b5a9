//! Runs jobs side by side, and reports each when it ends. A failure stops nothing else.

use std::cmp::Reverse;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, bail};

use super::jobs::{self, Job, Load};
use super::record::Record;
use super::time_limit;
use crate::bootstrap::Prepared;
use crate::clock::human;
use crate::workspace::Workspace;
use crate::{costs, leftovers, run, say};

/// Waiting jobs at the same time, also on two cores. With more, real timeouts pass while servers wait for a processor.
pub(super) const WAITING_MIN: usize = 3;
/// Each of these has many plays at once, and needs a core for its deployer or its members. They run one after the other.
const CROWDED: [&str; 7] = [
    "node/alongside::argocd::bad_releases",
    "node/alongside::argocd::published_charts",
    "node/alongside::delivery::a_revert",
    "node/alongside::flux",
    "node/people::browser",
    "node/scenarios::sick",
    "trial/bench",
];
/// Three control planes, three members and three Prometheus servers need both cores, so no other waiting job runs beside it.
const ALONE: &str = "node/scenarios::lost_cluster::regions";
/// The time limit of a test that waits for servers.
const WAITING_LIMIT: Duration = Duration::from_secs(20 * 60);
/// The time limit of a test that computes. It gets a processor only while no other test wants one.
const COMPUTING_LIMIT: Duration = Duration::from_secs(60 * 60);
/// Gives property tests the same cases in each run. Set it to try others.
const SEED: &str = "PROPTEST_RNG_SEED";
/// The suite whose output people read: how far our verdicts agree with those of other projects.
const SHOWN: &str = "diff/health_suites";

/// A process to run.
pub(super) struct Task {
    pub(super) name: String,
    pub(super) command: Command,
    pub(super) load: Load,
    /// The names of its tests; none for a driver.
    pub(super) tests: Vec<String>,
    /// Whether its output is shown although it passes.
    pub(super) is_shown: bool,
}

impl Task {
    pub(super) fn new(name: &str, command: Command, load: Load) -> Self {
        Self {
            name: name.to_owned(),
            command,
            load,
            tests: Vec::new(),
            is_shown: false,
        }
    }

    /// Starts the test program as cargo would.
    pub(super) fn of(job: &Job<'_>, workspace: &Workspace, prepared: &Prepared) -> Self {
        let mut command = Command::new(&job.suite.program);
        command
            .current_dir(&job.suite.folder)
            .env("CARGO_MANIFEST_DIR", &job.suite.folder)
            .env("INSTA_WORKSPACE_ROOT", &workspace.root)
            .env(SEED, std::env::var_os(SEED).unwrap_or_else(|| "1".into()))
            .envs([leftovers::mark()])
            .envs(prepared.only(&job.parts()).environment())
            .args(["--include-ignored", "--exact"])
            .args(&job.tests);
        let mut task = Self::new(&job.name, command, job.load);
        task.tests = job.tests.iter().map(|test| (*test).to_owned()).collect();
        if job.suite.name == SHOWN {
            task.show_output();
        }
        task
    }

    /// Only for a test program.
    pub(super) fn show_output(&mut self) {
        if !std::mem::replace(&mut self.is_shown, true) {
            self.command.arg("--show-output");
        }
    }
}

/// Most lines of a failure that the summary repeats, and most characters of each.
const EXCERPT_LINES_MAX: usize = 12;
const EXCERPT_CHARS_MAX: usize = 600;

/// Runs tasks, and collects their failures.
pub(super) struct Runner {
    record: Record,
    /// Replaces the usual time limits.
    time_limit: Option<Duration>,
    /// Each with its reason. Many CI services show only the end of a long output.
    failures: Mutex<Vec<String>>,
}

impl Runner {
    pub(super) fn new(record: Record, time_limit: Option<Duration>) -> Self {
        Self {
            record,
            time_limit,
            failures: Mutex::default(),
        }
    }

    /// Runs all tasks, the longest first. One without a record may be the longest of all.
    pub(super) fn run(&self, mut tasks: Vec<Task>) {
        let wall_ms = |task: &Task| {
            self.record
                .get(&task.name)
                .map_or(u128::MAX, |times| times.wall_ms)
        };
        tasks.sort_by_key(|task| Reverse(wall_ms(task)));
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let (computing, waiting): (Vec<_>, Vec<_>) = tasks
            .into_iter()
            .partition(|task| task.load == Load::Computes);
        let (alone, waiting): (Vec<_>, Vec<_>) = waiting
            .into_iter()
            .partition(|task| task.name.starts_with(ALONE));
        let (crowded, waiting): (Vec<_>, Vec<_>) = waiting
            .into_iter()
            .partition(|task| CROWDED.iter().any(|name| task.name.starts_with(name)));
        let [crowded, waiting, computing] =
            [crowded, waiting, computing].map(|tasks| Mutex::new(tasks.into_iter()));
        let drain = |queue: &Mutex<std::vec::IntoIter<Task>>| {
            let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
            std::iter::from_fn(next).for_each(|task| self.one(task));
        };
        std::thread::scope(|scope| {
            for _ in 0..cores {
                scope.spawn(|| drain(&computing));
            }
            std::thread::scope(|scope| {
                for _ in 1..cores.max(WAITING_MIN) {
                    scope.spawn(|| drain(&waiting));
                }
                drain(&crowded);
                drain(&waiting);
            });
            alone.into_iter().for_each(|task| self.one(task));
        });
    }

    fn one(&self, mut task: Task) {
        let limit = self.time_limit.unwrap_or(match task.load {
            Load::Computes => COMPUTING_LIMIT,
            Load::Waits => WAITING_LIMIT,
        });
        if task.load == Load::Computes {
            task.command = run::at_low_priority(&task.command);
        }
        let (process, thread) = (std::process::id(), std::thread::current().id());
        let log = std::env::temp_dir().join(format!("regraft-output-{process}-{thread:?}"));
        let ((output, ended), cost) = costs::measured(&task.name, || {
            time_limit::run(&mut task.command, &task.tests, limit, &log)
        });
        let verdict = if ended.is_ok() { "ok     " } else { "FAILED " };
        let (name, processor_s) = (
            jobs::with_count(&task.name, task.tests.len()),
            cost.processor.as_secs(),
        );
        let mut report = format!(
            "{verdict} {name}: {}, {processor_s} s of processor",
            human(cost.wall)
        );
        if ended.is_err() || task.is_shown {
            report = format!("{report}\n{output}");
        }
        if let Err(error) = ended {
            report = format!("{report}{error:#}");
            let mut names = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
            names.push(format!("{}: {error:#}\n{}", task.name, excerpt(&output)));
        }
        say::line(&report);
    }

    pub(super) fn into_result(self) -> Result<()> {
        let names = self
            .failures
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        if !names.is_empty() {
            bail!(
                "these failed; their whole output is above:\n  {}",
                names.join("\n  ")
            );
        }
        Ok(())
    }
}

/// The first panic in a test's output, or else its end.
fn excerpt(output: &str) -> String {
    let lines = Vec::from_iter(output.lines());
    let panic = lines.iter().position(|line| line.contains(" panicked at "));
    let start = panic.unwrap_or(lines.len().saturating_sub(EXCERPT_LINES_MAX));
    let shown = lines[start..].iter().take(EXCERPT_LINES_MAX);
    let shown = shown
        .take_while(|line| **line != "stack backtrace:")
        .map(|line| format!("    {line:.EXCERPT_CHARS_MAX$}"));
    Vec::from_iter(shown).join("\n")
}
