//! Ends a test that hangs, and names it.
//!
//! A test program runs many tests at once, and prints a line when one ends. The limit starts again with each such line, so it
//! bounds every single test, and not their sum.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};

use crate::clock::{self, Stopwatch, human};
use crate::run;

/// How often the program and its output are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The test harness prints this after the name of a slow test.
const STILL_RUNNING: &str = " has been running for over ";

/// Runs a program with its output in `log`. Gives that output, and how it ended. `tests` is empty for a driver.
pub(super) fn run(
    command: &mut Command,
    tests: &[String],
    limit: Duration,
    log: &Path,
) -> (String, Result<()>) {
    let ended = watch(command, tests, limit, log);
    let output = read(log);
    // The output is printed if anybody needs it.
    let _ = std::fs::remove_file(log);
    (output, ended)
}

fn watch(command: &mut Command, tests: &[String], limit: Duration, log: &Path) -> Result<()> {
    let file = File::create(log).with_context(|| format!("create {}", log.display()))?;
    let program = command.get_program().to_string_lossy().into_owned();
    let started = command
        .stdin(Stdio::null())
        .stdout(file.try_clone()?)
        .stderr(file.try_clone()?)
        .spawn();
    let mut child = started.with_context(|| format!("start {program}"))?;
    let (mut since_progress, mut finished, mut bytes) = (Stopwatch::start(), 0, 0);
    while run::is_running(&child)? {
        if !tests.is_empty() && file.metadata()?.len() != bytes {
            bytes = file.metadata()?.len();
            let count = finished_tests(&read(log)).len();
            if std::mem::replace(&mut finished, count) != count {
                since_progress = Stopwatch::start();
            }
        }
        if since_progress.elapsed() > limit {
            child.kill()?;
            run::wait(child)?;
            let hanging = hanging_tests(tests, &read(log));
            let name = if hanging.is_empty() {
                "it".to_owned()
            } else {
                hanging.join(", ")
            };
            return Err(anyhow!(
                "{name} did not end within {}; --time-limit sets another limit",
                human(limit)
            ));
        }
        clock::pause(CHECK_INTERVAL);
    }
    let status = run::wait(child)?;
    ensure!(status.success(), "it ended with {status}");
    Ok(())
}

fn read(log: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(log).unwrap_or_default()).into_owned()
}

fn finished_tests(output: &str) -> BTreeSet<&str> {
    let results = output
        .lines()
        .filter_map(|line| line.strip_prefix("test ")?.split_once(" ... "));
    let finished = results.filter(|(_, result)| !result.is_empty());
    finished
        .map(|(name, _)| name.trim_end_matches(" - should panic"))
        .collect()
}

/// The unfinished tests that the harness has called slow. Without any, the first unfinished one: tests start in that order.
fn hanging_tests(tests: &[String], output: &str) -> Vec<String> {
    let finished = finished_tests(output);
    let unfinished = || {
        tests
            .iter()
            .filter(|test| !finished.contains(test.as_str()))
            .cloned()
    };
    let slow = Vec::from_iter(
        unfinished().filter(|test| output.contains(&format!("test {test}{STILL_RUNNING}"))),
    );
    if slow.is_empty() {
        Vec::from_iter(unfinished().min())
    } else {
        slow
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hanging_test_is_ended_and_named() {
        let script = "echo 'test a ... ok'; echo 'test c has been running for over 60 seconds'; exec sleep 600";
        let log = std::env::temp_dir().join(format!("regraft-time-limit-{}", std::process::id()));
        let tests = ["a", "b", "c"].map(str::to_owned);
        let (output, ended) = run(
            Command::new("sh").args(["-c", script]),
            &tests,
            Duration::from_secs(2),
            &log,
        );
        assert!(output.starts_with("test a ... ok"), "{output}");
        let error = ended.unwrap_err().to_string();
        assert!(error.starts_with("c did not end within 2s"), "{error}");
    }

    #[test]
    fn on_one_thread_the_test_without_a_result_hangs() {
        let tests = ["a", "b", "c"].map(str::to_owned);
        assert_eq!(hanging_tests(&tests, "test a ... ok\ntest b ... "), ["b"]);
    }
}
