//! The sources of the dashboard's pages: their linter, their types, and the committed bundle.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::bootstrap::{self, Prepared};
use crate::cargo;
use crate::run;
use crate::workspace::Workspace;

/// The crate `web` embeds these files.
const BUNDLE: &str = "crates/web/bundle";
/// The types of the documents, and the example of `web` that prints their JSON Schema.
const TYPES: &str = "dashboard/src/api/documents.ts";
const EXAMPLE: &str = "documents";

/// Generates the types. Gives the committed file with its right text, if it differs.
pub(crate) fn types(
    workspace: &Workspace,
    prepared: &Prepared,
) -> Result<BTreeMap<PathBuf, String>> {
    let build = ["build", "--locked", "--workspace", "--example", EXAMPLE];
    cargo::dev_build(
        workspace,
        prepared,
        "build the types of the dashboard",
        &build,
    )?;
    let example = workspace
        .dev_target_dir()
        .join("debug/examples")
        .join(EXAMPLE);
    let text = run::captured(script(workspace, "types")?.arg("--").arg(example))?;
    let home = workspace.root.join(TYPES);
    let differs = std::fs::read_to_string(&home).unwrap_or_default() != text;
    Ok(differs.then_some((home, text)).into_iter().collect())
}

/// Builds the bundle aside, and fails if it is too large. Gives the committed files that differ, with their right text.
pub(crate) fn bundle(workspace: &Workspace, _: &Prepared) -> Result<BTreeMap<PathBuf, String>> {
    let output = workspace.target_dir().join("bundle");
    if output.exists() {
        std::fs::remove_dir_all(&output).with_context(|| format!("remove {}", output.display()))?;
    }
    run::captured(script(workspace, "build")?.arg("--").arg(&output))?;
    let mut differing = BTreeMap::new();
    for entry in std::fs::read_dir(&output).with_context(|| format!("list {}", output.display()))? {
        let entry = entry?;
        let (made, home) = (
            entry.path(),
            workspace.root.join(BUNDLE).join(entry.file_name()),
        );
        let text =
            std::fs::read_to_string(&made).with_context(|| format!("read {}", made.display()))?;
        if std::fs::read_to_string(&home).unwrap_or_default() != text {
            differing.insert(home, text);
        }
    }
    Ok(differing)
}

/// Runs the formatter's check, the linter and the type checker.
pub(crate) fn problems(workspace: &Workspace) -> Result<Vec<String>> {
    let checked = run::shown(&mut script(workspace, "check")?);
    let problem = checked.err().map(|error| format!("{error:#}: see above"));
    Ok(problem.into_iter().collect())
}

/// Formats, and applies the linter's safe fixes.
pub(crate) fn fix(workspace: &Workspace) -> Result<()> {
    run::shown(&mut script(workspace, "fix")?)
}

fn script(workspace: &Workspace, name: &str) -> Result<Command> {
    let mut npm = Command::new("npm");
    npm.current_dir(bootstrap::dashboard::packages(workspace)?);
    npm.args(["run", "--silent", name]);
    Ok(npm)
}
