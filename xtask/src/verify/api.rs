//! `cargo xtask verify --api`: a program that compiled against a released library still compiles.

use std::process::Command;

use anyhow::{Result, bail};

use crate::bootstrap::CargoTool;
use crate::bootstrap::released::COMMITS;
use crate::workspace::Workspace;
use crate::{cargo, run, say};

/// The libraries that the docs offer to others.
const LIBRARIES: [&str; 2] = ["--package=regraft-client", "--package=isotree"];

pub(crate) fn compare(workspace: &Workspace) -> Result<()> {
    let program = CargoTool::SEMVER_CHECKS.build(workspace)?;
    let mut broken = Vec::new();
    for commit in COMMITS {
        say::line(&format!("== compared with {commit}"));
        let mut check = Command::new(&program);
        check
            .current_dir(&workspace.root)
            // A release may add to the API, whichever version it has.
            .args(["semver-checks", "--release-type=minor"])
            .args(["--baseline-rev", commit])
            .args(LIBRARIES);
        for (variable, _) in cargo::LINTING {
            check.env_remove(variable);
        }
        if run::shown(&mut check).is_err() {
            broken.push(commit);
        }
    }
    if !broken.is_empty() {
        let commits = broken.join(" and ");
        bail!("the comparison with {commits} failed: see above, and keep each released item");
    }
    Ok(())
}
