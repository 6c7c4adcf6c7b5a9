//! Finds the commits that a repair undoes, by their lines. A file name cannot tell two commits to one file apart.

use std::collections::BTreeSet;

use anyhow::Result;
use regraft_testbed::BareRepository;

use crate::Push;

/// The lines that a commit adds and removes, each with the header of its file.
#[derive(Default)]
struct Diff {
    added: BTreeSet<(String, String)>,
    removed: BTreeSet<(String, String)>,
}

/// The pushes of which the commit `repair` removes a new line, or restores an old one.
///
/// # Errors
/// If the repository lacks one of the commits.
pub fn undone_by<'a>(
    repository: &BareRepository,
    repair: &str,
    pushes: &'a [Push],
) -> Result<Vec<&'a Push>> {
    let repair = Diff::read(repository, repair)?;
    let mut undone = Vec::new();
    for push in pushes {
        if repair.undoes(&Diff::read(repository, &push.commit)?) {
            undone.push(push);
        }
    }
    Ok(undone)
}

impl Diff {
    fn read(repository: &BareRepository, commit: &str) -> Result<Self> {
        let text = repository.git([
            "show",
            "--format=",
            "--unified=0",
            "--no-renames",
            "--output-indicator-new=>",
            "--output-indicator-old=<",
            commit,
        ])?;
        Ok(Self::parse(&text))
    }

    fn parse(text: &str) -> Self {
        let mut diff = Self::default();
        let mut file = "";
        for line in text.lines() {
            if line.starts_with("diff ") {
                file = line;
            } else if let Some(added) = line.strip_prefix('>') {
                diff.added.insert((file.to_owned(), added.to_owned()));
            } else if let Some(removed) = line.strip_prefix('<') {
                diff.removed.insert((file.to_owned(), removed.to_owned()));
            }
        }
        diff
    }

    fn undoes(&self, earlier: &Self) -> bool {
        !self.removed.is_disjoint(&earlier.added) || !self.added.is_disjoint(&earlier.removed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revert_undoes_the_commits_to_its_line_and_no_other_in_the_file() {
        let revert = Diff::parse("diff a\n<port: 3\n>port: 1\n");
        let undoes = |text| revert.undoes(&Diff::parse(text));
        assert!(undoes("diff a\n<port: 1\n>port: 2\n"));
        assert!(undoes("diff a\n<port: 2\n>port: 3\n"));
        assert!(!undoes("diff a\n<memory: 1Gi\n>memory: 2Gi\n"));
        assert!(!undoes("diff b\n<port: 1\n>port: 3\n"));
    }
}
