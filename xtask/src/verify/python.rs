//! Python programs of ours: flake8.

use std::process::Command;

use anyhow::Result;

use crate::bootstrap;
use crate::run;
use crate::workspace::Workspace;

const LINTED: [&str; 2] = [
    "crates/isotree/benches/peers.py",
    "tools/testbed/src/mail.py",
];

pub(super) fn problems(workspace: &Workspace) -> Result<Vec<String>> {
    let mut lint = Command::new("/usr/bin/python3");
    lint.current_dir(&workspace.root)
        .env("PYTHONPATH", bootstrap::flake8(workspace)?)
        .args(["-m", "flake8", "--max-line-length", "130"])
        // Black writes a space before the colon of a slice.
        .args(["--extend-ignore", "E203"])
        .args(LINTED);
    let failure = run::shown(&mut lint).err();
    Ok(Vec::from_iter(
        failure.map(|error| format!("{error:#}: see above")),
    ))
}
