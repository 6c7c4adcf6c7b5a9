//! Finds words in product code: the Rust sources without their tests and comments.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// Deepest folder below `src/`.
const DEPTH_MAX: usize = 8;

/// One occurrence of a word.
pub(super) struct Hit<'w> {
    pub(super) path: PathBuf,
    pub(super) line: usize,
    pub(super) word: &'w str,
}

/// The occurrences of the words below a folder.
pub(super) fn search<'w>(folder: &Path, words: &[&'w str]) -> Result<Vec<Hit<'w>>> {
    let mut hits = Vec::new();
    for path in files(folder, DEPTH_MAX)? {
        let text =
            std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
        for (line, word) in found(&text, words) {
            let path = path.clone();
            hits.push(Hit { path, line, word });
        }
    }
    Ok(hits)
}

fn files(folder: &Path, depth: usize) -> Result<Vec<PathBuf>> {
    let entries =
        std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let mut sources = Vec::new();
    for path in paths {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name == "tests" || name.ends_with("_tests") {
            continue;
        }
        if path.is_dir() && depth > 0 {
            sources.extend(files(&path, depth - 1)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.push(path);
        }
    }
    Ok(sources)
}

/// Lines of the code before its tests that use one of the words, comments apart.
fn found<'w>(text: &str, words: &[&'w str]) -> Vec<(usize, &'w str)> {
    let lines: Vec<&str> = text.lines().collect();
    let mut found = Vec::new();
    for (number, line) in lines.iter().enumerate() {
        if begins_tests(&lines[number..]) {
            break;
        }
        let line = line.split("//").next().unwrap_or_default();
        found.extend(
            words
                .iter()
                .filter(|word| line.contains(**word))
                .map(|word| (number + 1, *word)),
        );
    }
    found
}

/// Whether the rest of a file is its block of tests. A module of tests in a file of its own (`mod tests;`) ends nothing.
fn begins_tests(lines: &[&str]) -> bool {
    let [mark, item, ..] = lines else {
        return false;
    };
    mark.trim() == "#[cfg(test)]" && item.starts_with("mod ") && item.contains('{')
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORDS: [&str; 4] = ["std::fs", "std::env", "std::net", "HashMap"];

    #[test]
    fn code_is_checked_and_comments_and_tests_are_not() {
        let text = "use std::collections::HashMap;\n// no std::fs here\nfn f() {}\n#[cfg(test)]\nmod tests { use std::fs; }";
        assert_eq!(found(text, &WORDS), [(1, "HashMap")]);
    }

    #[test]
    fn code_after_the_name_of_a_file_of_tests_is_checked() {
        let text =
            "#[cfg(test)]\nmod tests;\nuse std::fs;\n#[cfg(test)]\nuse std::env;\nuse std::net;";
        let words = [(3, "std::fs"), (5, "std::env"), (6, "std::net")];
        assert_eq!(found(text, &WORDS), words);
    }
}
