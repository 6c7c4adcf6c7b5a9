//! Lets a fresh clone in CI reuse the previous build (ADR 42).
//!
//! Cargo rebuilds a crate if one of its files is newer than the build, and in a clone all files are new. This module gives each
//! unchanged file the modification time that it had in the previous run.
//! Assumptions: only xtask builds in that target folder, for one checkout at a time.

use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use anyhow::{Context as _, Result};

use crate::run;

const RECORD: &str = "source-times.json";
/// The compiler reads these for every crate.
const SETTINGS: [&str; 2] = ["Cargo.toml", "clippy.toml"];

/// The digest and the modification time of each file.
type Record = BTreeMap<String, (u64, SystemTime)>;

/// Does nothing outside a Git checkout.
pub(crate) fn restore(root: &Path, target_dir: &Path) -> Result<()> {
    let mut git = Command::new("git");
    match run::captured(git.current_dir(root).args(["ls-files", "-z"])) {
        Ok(names) => restore_files(root, names.split_terminator('\0'), target_dir),
        Err(_) => Ok(()),
    }
}

fn restore_files<'a>(
    root: &Path,
    names: impl Iterator<Item = &'a str>,
    target_dir: &Path,
) -> Result<()> {
    let path = target_dir.join(RECORD);
    let stored = std::fs::read(&path).unwrap_or_default();
    let previous: Record = serde_json::from_slice(&stored).unwrap_or_default();
    let files = names.filter_map(|name| Some((name, std::fs::read(root.join(name)).ok()?)));
    let mut record = Record::new();
    for (name, digest) in digests(root, &files.collect()) {
        let unchanged = previous.get(name).filter(|(known, _)| *known == digest);
        let time = File::open(root.join(name)).and_then(|file| match unchanged {
            Some((_, time)) => file.set_modified(*time).map(|()| *time),
            None => file.metadata()?.modified(),
        });
        let time = time.with_context(|| format!("restore the time of {name}"))?;
        record.insert(name.to_owned(), (digest, time));
    }
    let json = serde_json::to_vec(&record)?;
    std::fs::create_dir_all(target_dir)
        .and_then(|()| std::fs::write(&path, json))
        .with_context(|| format!("write {}", path.display()))
}

/// A digest also covers two inputs that cargo misses in another clone: files outside the crate, and the path of the checkout.
fn digests<'a>(root: &Path, files: &BTreeMap<&'a str, Vec<u8>>) -> Vec<(&'a str, u64)> {
    let (settings, tree) = (hash(SETTINGS.map(|name| files.get(name))), hash(files));
    let digests = files.iter().map(|(name, bytes)| {
        let text = str::from_utf8(bytes).unwrap_or_default();
        let includes = text.contains("include") || text.contains("#[path");
        let outside = (includes && text.contains("\"../")).then_some(tree);
        let checkout = text.contains("CARGO_MANIFEST_DIR").then_some(root);
        (*name, hash((bytes, settings, outside, checkout)))
    });
    digests.collect()
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    const FILES: [(&str, &str); 4] = [
        ("clippy.toml", ""),
        ("fixtures.rs", "env!(\"CARGO_MANIFEST_DIR\")"),
        ("manual.rs", "include_str!(\"../../README.md\")"),
        ("plain.rs", ""),
    ];

    /// The files that stay new in a second clone, in which one file differs.
    fn check(changed: &str, expected: &[&str]) {
        let folder = std::env::temp_dir().join(format!("source-times-{}", std::process::id()));
        let names = || FILES.into_iter().map(|(name, _)| name);
        let [first, second, target] = ["first", "second", "target"].map(|name| folder.join(name));
        for root in [&first, &second] {
            std::fs::create_dir_all(root).unwrap();
        }
        for (name, text) in FILES {
            std::fs::write(first.join(name), text).unwrap();
            let old = File::open(first.join(name)).unwrap();
            old.set_modified(UNIX_EPOCH).unwrap();
            let text = if name == changed { "other" } else { text };
            std::fs::write(second.join(name), text).unwrap();
        }
        restore_files(&first, names(), &target).unwrap();
        restore_files(&second, names(), &target).unwrap();
        let time = |name| second.join(name).metadata().unwrap().modified().unwrap();
        let new = Vec::from_iter(names().filter(|name| time(*name) != UNIX_EPOCH));
        std::fs::remove_dir_all(folder).unwrap();
        assert_eq!(new, expected, "{changed}");
    }

    #[test]
    fn a_file_stays_new_if_its_build_could_differ() {
        check("nothing", &["fixtures.rs"]);
        check("plain.rs", &["fixtures.rs", "manual.rs", "plain.rs"]);
        check("clippy.toml", &FILES.map(|(name, _)| name));
    }
}
