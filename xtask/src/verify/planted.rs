//! The simulation's planted bugs are a feature of `engine`. The packages that a release selects must leave it off.

use anyhow::Result;

use crate::bootstrap::Prepared;
use crate::drive::{self, PRODUCT};
use crate::workspace::Workspace;
use crate::{cargo, run};

pub(super) fn problems(workspace: &Workspace) -> Result<Vec<String>> {
    let tree = [
        "tree",
        "--locked",
        "--edges=normal",
        "--prefix=none",
        "--format={p} with {f}",
    ];
    let mut cargo = cargo::command(workspace, &Prepared::default(), &tree);
    let packages = run::captured(cargo.arg(drive::release_selection(PRODUCT)))?;
    let has_bugs = |line: &&str| {
        line.rsplit(" with ")
            .next()
            .is_some_and(|features| features.contains("planted"))
    };
    let found = packages.lines().find(has_bugs);
    Ok(Vec::from_iter(
        found.map(|line| format!("a release would link {line}")),
    ))
}
