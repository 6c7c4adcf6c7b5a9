//! Processes of tests and demo that outlived them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};

use crate::bootstrap::Prepared;
use crate::workspace::Workspace;

/// Names the run that started what carries it: others may test on the same machine.
const MARK: &str = "REGRAFT_STARTED_BY";

/// Belongs into the environment of whatever may leave processes behind.
pub(crate) fn mark() -> (&'static str, String) {
    (MARK, std::process::id().to_string())
}

/// Looks that nothing more runs than `before`.
pub(crate) fn none_since(
    before: &BTreeSet<(u32, String)>,
    workspace: &Workspace,
    prepared: &Prepared,
    who: &str,
) -> Result<()> {
    let after = running(workspace, prepared);
    let left: Vec<String> = after
        .difference(before)
        .map(|(pid, command)| format!("{pid} {command}"))
        .collect();
    match left.is_empty() {
        true => Ok(()),
        false => bail!("{who} left processes behind:\n  {}", left.join("\n  ")),
    }
}

/// Processes of this run whose program is one of ours.
pub(crate) fn running(workspace: &Workspace, prepared: &Prepared) -> BTreeSet<(u32, String)> {
    let mut programs: Vec<PathBuf> = prepared
        .environment()
        .map(|(_, path)| path.clone())
        .collect();
    for program in [
        "debug/regraft",
        "release/regraft",
        "debug/trial",
        "release/trial",
    ] {
        programs.push(workspace.target_dir().join(program));
    }
    let resolved: Vec<PathBuf> = programs
        .iter()
        .filter_map(|path| path.canonicalize().ok())
        .collect();
    let mut found = BTreeSet::new();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        let process = entry.path();
        let name = entry.file_name();
        let Some(pid) = name.to_str().and_then(|name| name.parse().ok()) else {
            continue;
        };
        // Of processes of other users the program cannot be read; they are not ours.
        let Ok(program) = std::fs::read_link(process.join("exe")) else {
            continue;
        };
        // The control plane may be a script that becomes another program of the cache.
        if !resolved.contains(&program) && !program.starts_with(&workspace.cache) {
            continue;
        }
        let command = command_line(&process);
        if is_of_this_run(&process, &command) {
            found.insert((pid, command));
        }
    }
    found
}

/// What this run started carries its mark; a member that somebody runs from the same checkout has none. An sshd writes its
/// title over its environment: ours names a configuration in a folder of tests.
fn is_of_this_run(process: &Path, command: &str) -> bool {
    let (name, own) = mark();
    let environment = std::fs::read(process.join("environ")).unwrap_or_default();
    let mut variables = environment.split(|byte| *byte == 0);
    let marked = variables.find_map(|it| it.strip_prefix(format!("{name}=").as_bytes()));
    match marked {
        Some(by) => by == own.as_bytes(),
        None => command.starts_with("sshd: ") && command.contains("/regraft-"),
    }
}

fn command_line(process: &Path) -> String {
    let bytes = std::fs::read(process.join("cmdline")).unwrap_or_default();
    String::from_utf8_lossy(&bytes)
        .replace('\0', " ")
        .chars()
        .take(120)
        .collect()
}
