//! Every filter that a page of the docs gives to `cargo xtask test` names a test.

use std::process::Command;

use anyhow::{Result, ensure};

use crate::run;
use crate::workspace::Workspace;

const COMMAND: &str = "cargo xtask test ";

pub(super) fn check_filters(workspace: &Workspace, tests: &[String]) -> Result<()> {
    let mut git = Command::new("git");
    git.current_dir(&workspace.root)
        .args(["grep", "--no-color", "-n", COMMAND, "--", "*.md"]);
    // An unpacked archive has no list of its files.
    for line in run::captured(&mut git).unwrap_or_default().lines() {
        for filter in filters(line) {
            ensure!(
                tests.iter().any(|test| test.contains(filter)),
                "no test has {filter:?} in its name; correct {line}"
            );
        }
    }
    Ok(())
}

/// A word with capitals stands for the reader's own filter.
fn filters(line: &str) -> impl Iterator<Item = &str> {
    let commands = line.split(COMMAND).skip(1);
    commands
        .filter_map(|rest| rest.split(['`', '#', '&']).next())
        .flat_map(str::split_whitespace)
        .filter(|word| !word.starts_with('-') && !word.contains(char::is_uppercase))
}

#[cfg(test)]
mod tests {
    #[test]
    fn flags_comments_and_prose_are_no_filters() {
        let line = "`cargo xtask test --fast one FILTER` or cargo xtask test a/b::c # two";
        assert_eq!(Vec::from_iter(super::filters(line)), ["one", "a/b::c"]);
    }
}
