//! Writes to every part of the data folder.

use super::on_thread;
use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Mutex;

/// The folders in which a member keeps its Raft log, its state, its clones and its decisions. Each may be a volume of its own.
const FOLDERS: [&str; 4] = ["wal", "state", "git", "decisions"];
/// A file system may keep fewer bytes in the file's own entry, where they need no free block.
const BLOCK_BYTES: usize = 4096;

/// The probes of the disk. It is locked while one writes, so a disk that hangs holds only one thread.
#[derive(Default)]
pub(super) struct Disk(Arc<Mutex<()>>);

impl Disk {
    pub(super) async fn probe(&self, data_dir: &Path) -> Result<(), String> {
        let writing = Arc::clone(&self.0).lock_owned().await;
        let data_dir = data_dir.to_owned();
        on_thread("probe-disk", move || {
            let _writing = writing;
            write_to_all(&data_dir)
        })
        .await
    }
}

fn write_to_all(data_dir: &Path) -> Result<(), String> {
    let parts = FOLDERS.map(|name| data_dir.join(name));
    // A member makes some of them only when it needs them.
    let parts = parts.into_iter().filter(|folder| folder.exists());
    let mut synced = BTreeSet::new();
    for folder in std::iter::once(data_dir.to_owned()).chain(parts) {
        write(&folder, &mut synced)
            .map_err(|error| format!("a write to {} failed: {error}", folder.display()))?;
    }
    Ok(())
}

/// Writes a file without a name, which no crash leaves behind. One sync for each device is enough.
fn write(folder: &Path, synced: &mut BTreeSet<u64>) -> io::Result<()> {
    let mut file = tempfile::tempfile_in(folder)?;
    file.write_all(&[0; BLOCK_BYTES])?;
    if synced.insert(file.metadata()?.dev()) {
        file.sync_data()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_leaves_no_file_and_names_the_folder_that_takes_none() {
        let data_dir = tempfile::tempdir().unwrap();
        let (clones, decisions) = (
            data_dir.path().join("git"),
            data_dir.path().join("decisions"),
        );
        std::fs::create_dir(&clones).unwrap();
        assert_eq!(write_to_all(data_dir.path()), Ok(()));
        assert_eq!(std::fs::read_dir(&clones).unwrap().count(), 0);

        std::fs::write(&decisions, "").unwrap();
        let error = write_to_all(data_dir.path()).unwrap_err();
        let start = format!("a write to {} failed: ", decisions.display());
        assert!(error.starts_with(&start), "{error}");
    }
}
