//! A small file system that a test can fill. Use it in [`crate::alongside::isolation::test_with_own_mounts`].

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::process::Program;

/// Room for a member's log and state, and for more than it wants to be free.
const OPTIONS: &str = "size=256m,mode=700";
/// A large block fills the disk quickly, and a page takes the rest.
const BLOCKS_BYTES: [usize; 2] = [1 << 20, 4096];

/// A tmpfs. Dropping it unmounts it.
#[derive(Debug)]
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Makes the folder, and mounts one there.
    ///
    /// # Errors
    /// `Command` without the right to mount.
    pub fn mount(folder: &Path) -> Result<Self, Error> {
        std::fs::create_dir_all(folder).map_err(Error::file("create", folder))?;
        let mount = Program::new("mount").args(["-t", "tmpfs", "-o", OPTIONS, "tmpfs"]);
        mount.args([folder]).run()?;
        Ok(Self(folder.to_owned()))
    }

    /// Takes all free space.
    ///
    /// # Errors
    /// `File` when a write fails for another reason.
    pub fn fill(&self) -> Result<(), Error> {
        let path = self.filler();
        let mut file = File::create(&path).map_err(Error::file("create", &path))?;
        for bytes in BLOCKS_BYTES {
            let block = vec![0; bytes];
            let error = loop {
                if let Err(error) = file.write_all(&block) {
                    break error;
                }
            };
            if error.kind() != ErrorKind::StorageFull {
                return Err(Error::file("write", &path)(error));
            }
        }
        Ok(())
    }

    /// Gives that space back.
    ///
    /// # Errors
    /// `File` when it was not filled.
    pub fn empty(&self) -> Result<(), Error> {
        std::fs::remove_file(self.filler()).map_err(Error::file("remove", self.filler()))
    }

    fn filler(&self) -> PathBuf {
        self.0.join("filler")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // If this fails, the mount still ends with its namespace.
        let _ = Program::new("umount")
            .args(["--lazy"])
            .args([&self.0])
            .run();
    }
}
