//! The copy of the sources from which all checkouts of a machine build (ADR 42).
//!
//! Cargo and the compiler remember paths and modification times, so a fresh clone would compile everything again. The copy has
//! one path, and a file in it is new only if its content is.
//!
//! Guarantee: while a run uses the copy, a run in another checkout waits.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File, Metadata, TryLockError};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::costs::SILENCE_MAX;
use crate::{clock, say};

/// How often a waiting run tries again.
const CLAIM_INTERVAL: Duration = Duration::from_millis(500);
/// These hold no sources, wherever they are.
const LEFT_OUT: [&str; 3] = [".git", "node_modules", "target"];

/// Takes the build folder for this checkout until the file is closed. Runs in one checkout do not wait for each other.
pub(crate) fn claim(folder: &Path, checkout: &Path) -> Result<File> {
    let (owner, name) = (folder.join("checkout"), checkout.as_os_str().as_bytes());
    let claiming = || -> io::Result<File> {
        fs::create_dir_all(folder)?;
        let lock = File::create(folder.join("lock"))?;
        let mut has_waited = false;
        loop {
            lock.lock_shared()?;
            let other = fs::read(&owner).unwrap_or_default();
            if other == name {
                return Ok(lock);
            }
            lock.unlock()?;
            match lock.try_lock() {
                Ok(()) => fs::write(&owner, name).and_then(|()| lock.unlock())?,
                // A wait for the lock itself could outlast a run of this checkout that got in first.
                Err(TryLockError::WouldBlock) => {
                    if say::silence() >= SILENCE_MAX || !std::mem::replace(&mut has_waited, true) {
                        let other = String::from_utf8_lossy(&other);
                        say::note(&format!(
                            "waiting for a run in {other}; set CARGO_TARGET_DIR to build apart from it"
                        ));
                    }
                    clock::pause(CLAIM_INTERVAL);
                }
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
    };
    claiming().with_context(|| format!("claim {}", folder.display()))
}

/// Makes `copy` equal to `original`, and touches only what differs. The cache may lie inside the checkout; it is left out.
pub(crate) fn update(original: &Path, copy: &Path, cache: &Path) -> Result<()> {
    let place = || format!("copy {} to {}", original.display(), copy.display());
    let kind = fs::symlink_metadata(original).with_context(place)?;
    if !kind.is_dir() {
        return update_file(original, copy, &kind).with_context(place);
    }
    if !fs::symlink_metadata(copy).is_ok_and(|known| known.is_dir()) {
        remove(copy)
            .and_then(|()| fs::create_dir(copy))
            .with_context(place)?;
    }
    let mut wanted = names(original).with_context(place)?;
    wanted.retain(|name| !LEFT_OUT.iter().any(|left| name == left) && original.join(name) != cache);
    for gone in names(copy).with_context(place)?.difference(&wanted) {
        remove(&copy.join(gone)).with_context(place)?;
    }
    wanted
        .iter()
        .try_for_each(|name| update(&original.join(name), &copy.join(name), cache))
}

fn update_file(original: &Path, copy: &Path, kind: &Metadata) -> io::Result<()> {
    if kind.is_symlink() {
        let target = fs::read_link(original)?;
        if fs::read_link(copy).ok().as_ref() != Some(&target) {
            remove(copy)?;
            std::os::unix::fs::symlink(target, copy)?;
        }
    } else if kind.is_file() {
        let is_alike = |known: Metadata| {
            known.len() == kind.len() && known.permissions() == kind.permissions()
        };
        if !(fs::symlink_metadata(copy).is_ok_and(is_alike)
            && fs::read(copy)? == fs::read(original)?)
        {
            remove(copy)?;
            fs::copy(original, copy)?;
        }
    }
    Ok(())
}

fn names(folder: &Path) -> io::Result<BTreeSet<OsString>> {
    fs::read_dir(folder)?
        .map(|entry| Ok(entry?.file_name()))
        .collect()
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(known) if known.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::PathBuf;
    use std::time::UNIX_EPOCH;

    fn folder(name: &str, files: &[(&str, &str)]) -> PathBuf {
        let folder = std::env::temp_dir().join(format!("regraft-{name}-{}", std::process::id()));
        for (name, text) in files {
            let path = folder.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, text).unwrap();
            File::open(&path).unwrap().set_modified(UNIX_EPOCH).unwrap();
        }
        folder
    }

    #[test]
    fn a_file_of_the_copy_is_new_only_if_its_content_is() {
        let copy = [
            ("a/same", "1"),
            ("a/changed", "1"),
            ("gone/file", ""),
            ("turned/file", ""),
        ];
        let copy = folder("copy", &copy);
        let clone = [
            ("a/same", "1"),
            ("a/changed", "2"),
            ("turned", ""),
            ("target/built", ""),
            ("cache/file", ""),
        ];
        let clone = folder("clone", &clone);
        fs::write(clone.join("a/same"), "1").unwrap();
        update(&clone, &copy, &clone.join("cache")).unwrap();
        let is_new = |name| copy.join(name).metadata().unwrap().modified().unwrap() != UNIX_EPOCH;
        assert_eq!(
            ["a/same", "a/changed", "turned"].map(is_new),
            [false, true, true]
        );
        assert_eq!(fs::read_to_string(copy.join("a/changed")).unwrap(), "2");
        assert_eq!(Vec::from_iter(names(&copy).unwrap()), ["a", "turned"]);
        [copy, clone]
            .iter()
            .try_for_each(|folder| remove(folder))
            .unwrap();
    }

    #[test]
    fn runs_of_one_checkout_share_the_folder_and_keep_others_out() {
        let folder = folder("claim", &[]);
        let claims = [0, 1].map(|_| claim(&folder, Path::new("/one")).unwrap());
        let lock = File::open(folder.join("lock")).unwrap();
        assert!(matches!(lock.try_lock(), Err(TryLockError::WouldBlock)));
        drop(claims);
        claim(&folder, Path::new("/other")).unwrap();
        assert_eq!(
            fs::read_to_string(folder.join("checkout")).unwrap(),
            "/other"
        );
        remove(&folder).unwrap();
    }
}
