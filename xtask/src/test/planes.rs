//! Runs the testbed's pool of control planes while tests run (ADR 35).

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};

use crate::bootstrap::Prepared;
use crate::clock::Stopwatch;
use crate::costs::{self, Cost};
use crate::{leftovers, run};

/// The pool's program.
pub(super) const PROGRAM: &str = "planes";
/// Tells tests where the pool listens.
const VARIABLE: &str = "REGRAFT_PLANES";

/// `test` gets the variable by which tests find the pool.
pub(super) fn with_pool(
    binaries: &Path,
    prepared: &Prepared,
    test: impl FnOnce((&str, &str)),
) -> Result<()> {
    let watch = Stopwatch::start();
    let mut pool = Command::new(binaries.join(PROGRAM))
        .envs(prepared.environment())
        .envs([leftovers::mark()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .context("start the pool of control planes")?;
    let output = pool.stdout.take().context("its output is a pipe")?;
    let socket = BufReader::new(output).lines().next();
    let socket = socket.context("the pool of control planes did not start: see above")??;
    test((VARIABLE, &socket));
    // The pool ends with its input, so also if this process is killed.
    drop(pool.stdin.take());
    let before = costs::charged();
    let status = run::wait(pool).context("wait for the pool of control planes")?;
    costs::record(Cost {
        name: "shared control planes".to_owned(),
        wall: watch.elapsed(),
        processor: costs::charged() - before,
    });
    ensure!(
        status.success(),
        "the pool of control planes ended with {status}"
    );
    Ok(())
}
