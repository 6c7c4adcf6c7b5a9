//! What a whole run does besides the test programs of the crates: other languages, searches, and plays with a driver.

use std::process::Command;

use anyhow::Result;

use super::Tier;
use super::jobs::Load;
use super::runner::Task;
use crate::bootstrap::{self, Prepared};
use crate::workspace::Workspace;
use crate::{cargo, leftovers};

/// Worlds of the simulation; a longer search is `cargo xtask sim --seeds 2000`.
const SEEDS: &str = "--seeds 12";
/// The suite `sim/seeds` has the first fifty.
const FULL_SEEDS: &str = "--seed 51 --seeds 250";
/// Seeds of the replicated state's simulation without `--full`.
pub(super) const REPLICA_SEEDS: (&str, &str) = ("SIMULATION_SEEDS", "8");
/// Every kind of fault once; a long run is `cargo xtask torture --minutes 60`.
const TORTURE: &str = "torture --minutes=2 --seed=5";
/// Plays on real containers that end within about a minute. `cargo xtask incidents` plays all.
const INCIDENTS: &str = "crashing-image missing-image database-gone";
/// With these, one or two of each group.
const MORE_INCIDENTS: &str = "wrong-command out-of-memory missing-key stateful-set refused-by-admission registry-down quota-exceeded";
/// What only `--full` runs here.
pub(super) const FULL_ONLY: [&str; 4] = [
    "300 simulated worlds, and 40 seeds of the replicated state",
    "two minutes of torture",
    "the upgrades from released commits",
    "seven more incidents on real containers",
];

pub(super) struct Programs<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) prepared: &'a Prepared,
    pub(super) tier: Tier,
}

impl Programs<'_> {
    /// The examples in the docs of our libraries, the tests of the Go helper and of the JSON Schemas, and the search.
    pub(super) fn beside_tests(&self) -> Result<Vec<Task>> {
        let args = ["test", "--workspace", "--locked", "--doc"];
        let examples = cargo::dev_command(self.workspace, self.prepared, &args)?;
        let go_test = |args: &[&str]| {
            let mut go = bootstrap::go(&self.workspace.root.join("builder"));
            go.envs(self.prepared.environment()).arg("test").args(args);
            go
        };
        let seeds = if self.tier == Tier::Full {
            FULL_SEEDS
        } else {
            SEEDS
        };
        Ok(vec![
            self.driver("sim", seeds, Load::Computes),
            Task::new("examples in the docs", examples, Load::Waits),
            Task::new("builder", go_test(&["."]), Load::Waits),
            // Go would cache the result although files outside the module have changed.
            Task::new("schemas", go_test(&["-count=1", "./schemas"]), Load::Waits),
        ])
    }

    pub(super) fn torture(&self) -> Task {
        self.driver("trial", TORTURE, Load::Waits)
    }

    pub(super) fn upgrade(&self) -> Task {
        self.driver("upgrade", "", Load::Waits)
    }

    pub(super) fn incidents(&self) -> Task {
        let more = if self.tier == Tier::Full {
            MORE_INCIDENTS
        } else {
            ""
        };
        self.driver("incidents", &format!("{INCIDENTS} {more}"), Load::Waits)
    }

    /// A program of the workspace that gives its verdict by its exit code, and figures in its output.
    fn driver(&self, name: &str, args: &str, load: Load) -> Task {
        let binaries = self.workspace.dev_target_dir().join("debug");
        let mut command = Command::new(binaries.join(name));
        command
            .args(args.split_whitespace())
            .current_dir(&self.workspace.root)
            .env("REGRAFT_BINARY", binaries.join("regraft"))
            .envs([leftovers::mark()])
            .envs(self.prepared.environment());
        Task {
            is_shown: true,
            ..Task::new(name, command, load)
        }
    }
}
