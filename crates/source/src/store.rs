//! The folder of downloads: an archive for each digest, a bare clone for each commit. It is a cache.
//!
//! Guarantees: an entry appears whole or not at all, also with several processes. A damaged entry is removed when it is read.

use crate::chart::verify;
use crate::error::Error;
use crate::locked;
use regraft_model::Timestamp;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::UNIX_EPOCH;
use tempfile::TempDir;

/// Beyond this size, unused entries go, the oldest first.
const MAX_STORE_BYTES: u64 = 2 * 1024 * 1024 * 1024;
/// An entry stays at least this long after its last use: longer than any download takes.
const KEEP_MS: i64 = 6 * 3600 * 1000;

pub(crate) struct Store {
    folder: PathBuf,
    clock: fn() -> Timestamp,
    used: Mutex<BTreeMap<PathBuf, Timestamp>>,
}

impl Store {
    /// Creates nothing until the first download.
    pub(crate) fn new(folder: PathBuf, clock: fn() -> Timestamp) -> Self {
        Self {
            folder,
            clock,
            used: Mutex::default(),
        }
    }

    /// Where the entry of a digest or commit is, if it is here.
    pub(crate) fn find(&self, id: &str) -> Option<PathBuf> {
        let path = Some(self.path(id)).filter(|it| it.exists())?;
        locked(&self.used).insert(path.clone(), (self.clock)());
        Some(path)
    }

    pub(crate) fn archive(&self, digest: &str) -> Option<Vec<u8>> {
        let bytes = std::fs::read(self.find(digest)?).ok();
        let whole = bytes.filter(|it| verify(it, digest).is_ok());
        if whole.is_none() {
            self.remove(digest);
        }
        whole
    }

    pub(crate) fn add_archive(&self, digest: &str, bytes: &[u8]) -> Result<(), Error> {
        self.add(digest, |path| {
            std::fs::write(path, bytes).map_err(|it| self.failed(&it))
        })
    }

    /// Adds the file or folder that `create` makes at the given path.
    pub(crate) fn add(
        &self,
        id: &str,
        create: impl FnOnce(&Path) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let scratch = self.scratch()?;
        let new = scratch.path().join("new");
        create(&new)?;
        // Another process may have been faster.
        if let (Err(error), None) = (std::fs::rename(new, self.path(id)), self.find(id)) {
            return Err(self.failed(&error));
        }
        self.shrink(MAX_STORE_BYTES);
        Ok(())
    }

    pub(crate) fn scratch(&self) -> Result<TempDir, Error> {
        let made =
            std::fs::create_dir_all(&self.folder).and_then(|()| TempDir::new_in(&self.folder));
        made.map_err(|error| self.failed(&error))
    }

    pub(crate) fn remove(&self, id: &str) {
        remove(&self.path(id));
    }

    fn shrink(&self, limit_bytes: u64) {
        let recent = (self.clock)().0 - KEEP_MS;
        locked(&self.used).retain(|_, at| at.0 > recent);
        let entries = children(&self.folder).map(|it| (written_ms(&it), size(&it), it));
        let mut entries: Vec<_> = entries.collect();
        entries.sort();
        let mut total: u64 = entries.iter().map(|(_, size, _)| size).sum();
        for (written_ms, size, path) in entries {
            let is_old = written_ms.is_some_and(|it| it < recent);
            if total > limit_bytes && is_old && !locked(&self.used).contains_key(&path) {
                remove(&path);
                total -= size;
            }
        }
    }

    fn path(&self, id: &str) -> PathBuf {
        self.folder.join(id.replace(':', "-"))
    }

    fn failed(&self, error: &std::io::Error) -> Error {
        Error::Disk(format!("{}: {error}", self.folder.display()))
    }
}

fn children(folder: &Path) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path())
}

fn size(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => children(path).map(|it| size(&it)).sum(),
        found => found.map_or(0, |it| it.len()),
    }
}

fn written_ms(path: &Path) -> Option<i64> {
    let since = path
        .metadata()
        .ok()?
        .modified()
        .ok()?
        .duration_since(UNIX_EPOCH);
    i64::try_from(since.ok()?.as_millis()).ok()
}

fn remove(path: &Path) {
    if let Err(error) = std::fs::remove_file(path).or_else(|_| std::fs::remove_dir_all(path)) {
        tracing::warn!(path = %path.display(), %error, "cannot remove a downloaded source");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_store_drops_the_oldest_unused_entries() {
        let folder = TempDir::new().unwrap();
        let store = Store::new(folder.path().to_owned(), || Timestamp(i64::MAX));
        for id in ["a", "b", "c"] {
            std::fs::write(store.path(id), [0; 10]).unwrap();
        }
        store.find("a").unwrap();
        store.shrink(20);
        assert_eq!(
            ["a", "b", "c"].map(|it| store.find(it).is_some()),
            [true, false, true]
        );
    }
}
