//! Go programs of ours: formatting, `go vet` and staticcheck.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::bootstrap::{self, tools};
use crate::run;
use crate::workspace::Workspace;

/// Folders with Go sources.
const FORMATTED: [&str; 4] = [
    "builder",
    "tests/collector",
    "tests/controlplane",
    "tests/realnode",
];
/// Those that are linted. The Collector, the control plane and CoreDNS are a few lines around code that takes minutes to check.
const LINTED: [&str; 2] = ["builder", "tests/realnode/shop"];
const STATICCHECK: &str = "honnef.co/go/tools/cmd/staticcheck@v0.8.2";

pub(super) fn problems(workspace: &Workspace) -> Result<Vec<String>> {
    if let Some(missing) = tools::missing_go() {
        bail!(missing);
    }
    let mut format = Command::new("gofmt");
    format
        .current_dir(&workspace.root)
        .arg("-l")
        .args(FORMATTED);
    let unformatted = run::captured(&mut format)?;
    let mut problems: Vec<String> = unformatted
        .lines()
        .map(|file| format!("{file} is not formatted: gofmt -w {file}"))
        .collect();
    for module in LINTED.map(|it| workspace.root.join(it)) {
        for lint in [&["vet", "./..."][..], &["run", STATICCHECK, "./..."]] {
            problems.extend(lint_problem(&module, lint));
        }
    }
    Ok(problems)
}

fn lint_problem(module: &Path, lint: &[&str]) -> Option<String> {
    let linted = run::shown(bootstrap::go(module).args(lint));
    linted.err().map(|error| format!("{error:#}: see above"))
}
