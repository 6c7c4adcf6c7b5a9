//! The names of a suite's modules and tests, read from its sources. They tell before the build whether a filter may match.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result};

/// The suite's own name, and every module and test function in it.
pub(super) struct Names(BTreeSet<String>);

impl Names {
    /// `root` is the suite's first file. A `lib.rs` or `main.rs` stands for its folder.
    pub(super) fn read(suite: &str, root: &Path) -> Result<Self> {
        let mut names = Self(BTreeSet::from([suite.to_owned()]));
        let has_folder = root.ends_with("lib.rs") || root.ends_with("main.rs");
        let start = root.parent().filter(|_| has_folder).unwrap_or(root);
        let reading = names.add_path(start);
        reading.with_context(|| format!("read {}", start.display()))?;
        Ok(names)
    }

    /// False only if no test of the suite has this in its name.
    pub(super) fn may_match(&self, filter: &str) -> bool {
        let is_known = |piece| self.0.iter().any(|name| name.contains(piece));
        filter.split(':').all(is_known)
    }

    fn add_path(&mut self, path: &Path) -> std::io::Result<()> {
        if path.is_dir() {
            for entry in std::fs::read_dir(path)? {
                self.add_path(&entry?.path())?;
            }
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            self.add_text(&std::fs::read_to_string(path)?);
        }
        Ok(())
    }

    fn add_text(&mut self, text: &str) {
        let mut is_test = false;
        for line in text
            .lines()
            .map(str::trim_start)
            .filter(|line| !line.starts_with("//"))
        {
            is_test |= line.starts_with("#[test]") || line.starts_with("#[tokio::test");
            let keyword = if is_test { "fn" } else { "mod" };
            let words = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            if let Some(name) = words.skip_while(|word| *word != keyword).nth(1) {
                self.0.insert(name.to_owned());
                is_test = false;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_may_match_modules_and_tests_but_no_other_word() {
        let mut names = Names(BTreeSet::from(["engine/steps".to_owned()]));
        names.add_text(
            "pub(crate) mod storms;\n// mod remarks\nfn helper() {}\n\
             #[tokio::test(start_paused = true)]\n#[ignore]\nasync fn a_storm_ends() {}\nfn later() {}",
        );
        for filter in ["engine/", "steps::storms::a_st", "storm_ends", "storms:"] {
            assert!(names.may_match(filter), "{filter}");
        }
        for filter in [
            "remedy/",
            "engine/lib::storms",
            "helper",
            "later",
            "remarks",
        ] {
            assert!(!names.may_match(filter), "{filter}");
        }
    }
}
