//! The threat model is tested: each row of the table in docs/develop/threats.md names tests, and they exist.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result};

use crate::workspace::Workspace;

const PAGE: &str = "docs/develop/threats.md";
/// The folders with tests of the product.
const FOLDERS: [&str; 3] = ["crates", "tools", "builder"];

pub(super) fn problems(workspace: &Workspace) -> Result<Vec<String>> {
    let mut tests = BTreeSet::new();
    for folder in FOLDERS {
        collect(&workspace.root.join(folder), &mut tests)?;
    }
    Ok(compare(&read(&workspace.root.join(PAGE))?, &tests))
}

fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
}

fn collect(folder: &Path, tests: &mut BTreeSet<String>) -> Result<()> {
    let entries = folder.read_dir();
    for entry in entries.with_context(|| format!("list {}", folder.display()))? {
        let entry = entry?;
        let path = entry.path();
        if entry.file_type()?.is_dir() {
            collect(&path, tests)?;
        } else if path.extension().is_some_and(|it| it == "rs" || it == "go") {
            tests.extend(tests_in(&read(&path)?));
        }
    }
    Ok(())
}

/// A Rust function counts only directly below its test attribute, so one with `#[ignore]` there does not.
fn tests_in(source: &str) -> impl Iterator<Item = String> {
    let lines = source.lines().map(str::trim);
    lines
        .clone()
        .zip(lines.skip(1))
        .filter_map(|(above, line)| {
            let is_test = above == "#[test]" || above.starts_with("#[tokio::test");
            let name = line.split_once('(')?.0.rsplit(' ').next()?;
            (is_test || line.starts_with("func Test")).then(|| name.to_owned())
        })
}

/// The fourth cell of a row names its tests, each in backticks.
fn compare(page: &str, tests: &BTreeSet<String>) -> Vec<String> {
    let table = page.lines().skip_while(|line| !line.starts_with("|---"));
    let rows = table.skip(1).take_while(|line| line.starts_with('|'));
    let rows: Vec<&str> = rows.map(|row| row.trim_matches(['|', ' '])).collect();
    let mut problems = Vec::new();
    if rows.is_empty() {
        problems.push(format!("{PAGE} has no table"));
    }
    for row in rows {
        let key = row.split(" |").next().unwrap_or_default();
        let cell = row.split('|').nth(3).unwrap_or_default();
        let named: Vec<&str> = cell.split('`').skip(1).step_by(2).collect();
        if named.is_empty() {
            problems.push(format!("{PAGE}: the row \"{key}\" names no test"));
        }
        let unknown = named.iter().filter(|name| !tests.contains(**name));
        problems.extend(
            unknown.map(|name| format!("{PAGE}: the row \"{key}\" names {name}, which is no test")),
        );
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_needs_tests_that_exist() {
        let source = "#[test]\nfn plain() {}\n  #[tokio::test(start_paused = true)]\n  async fn paused() {}\nfn step() {}\n\
                      #[test]\n#[ignore]\nfn ignored() {}\nfunc TestGo(t *testing.T) {}";
        let tests = tests_in(source).collect();
        let page = "| Key | Can | Cannot | Tests |\n|---|---|---|---|\n| good | `a` | b | `plain`, `paused`, `TestGo` |\n\
                    | bare | a | `plain` | |\n| stale | a | b | `plain`, `step`, `ignored` |\n\n| later | a | b | |";
        assert_eq!(
            compare(page, &tests),
            [
                "docs/develop/threats.md: the row \"bare\" names no test",
                "docs/develop/threats.md: the row \"stale\" names step, which is no test",
                "docs/develop/threats.md: the row \"stale\" names ignored, which is no test",
            ]
        );
        assert_eq!(
            compare("text", &tests),
            ["docs/develop/threats.md has no table"]
        );
    }
}
