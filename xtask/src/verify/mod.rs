//! `cargo xtask verify`: the checks of habits. It changes no source.

pub(crate) mod api;
mod architecture;
mod clippy;
mod deny;
mod go;
mod kinds;
mod licence;
mod links;
mod lints;
mod locks;
mod modules;
mod planted;
mod product;
mod purity;
mod python;
mod threats;
mod workflows;

use anyhow::{Context as _, Result, bail};

pub(crate) use self::purity::PURE;
use crate::bootstrap::Prepared;
use crate::cargo;
use crate::clock::human;
use crate::codegen;
use crate::costs;
use crate::dashboard;
use crate::metadata::Metadata;
use crate::run;
use crate::say;
use crate::workspace::Workspace;

/// Runs every check and tells each one's result; fails when any failed.
pub(crate) fn verify(workspace: &Workspace, prepared: &Prepared) -> Result<()> {
    let metadata = Metadata::read(workspace, prepared)?;
    let mut failed = Vec::new();
    let mut check = |name: &str, check: &mut dyn FnMut() -> Result<Vec<String>>| -> Result<()> {
        let (problems, cost) = costs::measured(&format!("check: {name}"), check);
        let problems = problems?;
        let verdict = if problems.is_empty() {
            "ok    "
        } else {
            "FAILED"
        };
        say::line(&format!("{verdict} {name} ({})", human(cost.wall)));
        for problem in &problems {
            say::line(&format!("         {problem}"));
        }
        if !problems.is_empty() {
            failed.push(name.to_owned());
        }
        Ok(())
    };
    check("the pure crates are pure", &mut || {
        purity::problems(&metadata)
    })?;
    check("a release has no planted bugs", &mut || {
        planted::problems(workspace)
    })?;
    check("only the table of workload kinds spells them", &mut || {
        kinds::problems(workspace, &metadata)
    })?;
    check("no module is called `target` or `build`", &mut || {
        modules::problems(&metadata)
    })?;
    check("every package inherits the workspace's lints", &mut || {
        lints::problems(&metadata)
    })?;
    check("ARCHITECTURE.md names the crates there are", &mut || {
        architecture::problems(workspace)
    })?;
    check("links in the docs lead somewhere", &mut || {
        links::problems(workspace)
    })?;
    check("the threat model names tests that exist", &mut || {
        threats::problems(workspace)
    })?;
    check("generated code is current", &mut || {
        generated(workspace, prepared)
    })?;
    check("licences, bans and sources", &mut || {
        deny::problems(workspace, prepared, &metadata)
    })?;
    check(
        "what is fuzzed has the versions of the workspace",
        &mut || locks::problems(workspace),
    )?;
    check("formatting", &mut || {
        let format = ["fmt", "--all", "--check", "--", "-l"];
        let formatted = run::shown(&mut cargo::command(workspace, prepared, &format));
        Ok(problem(formatted.context("run `cargo xtask fix`")))
    })?;
    check(
        "Go programs are formatted and pass their linters",
        &mut || go::problems(workspace),
    )?;
    check(
        "the dashboard is formatted, and passes its linter and type checker",
        &mut || dashboard::problems(workspace),
    )?;
    check("Python programs pass their linter", &mut || {
        python::problems(workspace)
    })?;
    check("GitHub workflows pass actionlint", &mut || {
        workflows::problems(workspace)
    })?;
    check("clippy sees what it should", &mut || {
        clippy::problems(workspace)
    })?;
    let build = [
        "build",
        "--workspace",
        "--all-targets",
        "--locked",
        "--keep-going",
    ];
    check(
        "everything builds without a warning of rustc or clippy",
        &mut || {
            Ok(problem(cargo::dev_build(
                workspace,
                prepared,
                "build everything",
                &build,
            )))
        },
    )?;
    if failed.is_empty() {
        Ok(())
    } else {
        bail!("verify failed: {}", failed.join("; "))
    }
}

fn generated(workspace: &Workspace, prepared: &Prepared) -> Result<Vec<String>> {
    let differing = codegen::differing(workspace, prepared)?;
    Ok(differing
        .keys()
        .map(|path| format!("{} is not: cargo xtask codegen", path.display()))
        .collect())
}

fn problem<T>(result: Result<T>) -> Vec<String> {
    Vec::from_iter(result.err().map(|error| format!("{error:#}")))
}
