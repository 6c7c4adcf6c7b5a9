//! Files of tests.

use regraft_build::{Entry, Failure, Files, Found};
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};
use tempfile::TempDir;

/// A folder on the disk, and the number of files that builds have read.
pub(crate) struct Disk(pub(crate) TempDir, AtomicUsize);

impl Disk {
    /// Writes files, each after a line `-- NAME --`.
    pub(crate) fn of(text: &str) -> Self {
        let disk = Self(TempDir::new().unwrap(), AtomicUsize::new(0));
        for part in text.split("\n-- ").skip(1) {
            let (name, content) = part.split_once(" --\n").unwrap();
            disk.write(name, content.as_bytes());
        }
        disk
    }

    /// Files that builds have read since the last call.
    pub(crate) fn take_reads(&self) -> usize {
        self.1.swap(0, Ordering::Relaxed)
    }

    pub(crate) fn write(&self, name: &str, content: &[u8]) {
        let at = self.0.path().join(name);
        fs::create_dir_all(at.parent().unwrap()).unwrap();
        fs::write(at, content).unwrap();
    }
}

impl Files for Disk {
    fn find(&self, path: &str) -> Result<Found, Failure> {
        let root = fs::canonicalize(self.0.path())?;
        let Ok(file) = fs::canonicalize(root.join(path)) else {
            return Ok(Found::Nothing);
        };
        let at = match file.strip_prefix(&root)?.to_string_lossy().into_owned() {
            root if root.is_empty() => ".".to_owned(),
            at => at,
        };
        Ok(match file.is_dir() {
            true => Found::Folder { at },
            false => Found::File {
                at,
                digest: format!("{:?}", fs::read(&file)?),
            },
        })
    }

    fn read(&self, at: &str) -> Result<Vec<u8>, Failure> {
        self.1.fetch_add(1, Ordering::Relaxed);
        Ok(fs::read(self.0.path().join(at))?)
    }

    fn list(&self, at: &str) -> Result<Vec<Entry>, Failure> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(self.0.path().join(at))? {
            let entry = entry?;
            entries.push(Entry {
                name: entry.file_name().to_string_lossy().into_owned(),
                is_folder: entry.file_type()?.is_dir(),
            });
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }
}
