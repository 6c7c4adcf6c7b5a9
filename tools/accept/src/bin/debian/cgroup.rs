//! A cgroup of version 2 for the booted systemd, below the group of this process.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use regraft_testbed::wait;

/// The kernel takes a moment to release processes that ended.
const REMOVE_BOUND: Duration = Duration::from_secs(10);

/// Dropping it removes the group and all groups below it.
pub(crate) struct Cgroup(pub(crate) PathBuf);

impl Cgroup {
    pub(crate) fn create() -> Result<Self> {
        let mounts = std::fs::read_to_string("/proc/self/mounts").context("read the mounts")?;
        let mount = mounts
            .lines()
            .find_map(|line| match line.split(' ').collect::<Vec<_>>()[..] {
                [_, at, "cgroup2", ..] => Some(at),
                _ => None,
            });
        let mount = mount.context("this machine has no cgroups of version 2: mount them")?;
        let groups = std::fs::read_to_string("/proc/self/cgroup").context("read the cgroups")?;
        let own = groups.lines().find_map(|line| line.strip_prefix("0::/"));
        let name = format!("regraft-debian-{}", std::process::id());
        let group = Path::new(mount).join(own.unwrap_or_default()).join(name);
        std::fs::create_dir(&group).with_context(|| format!("create {}", group.display()))?;
        Ok(Self(group))
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let removed = wait::until("the cgroup is removed", REMOVE_BOUND, || {
            remove(&self.0).map_err(|error| format!("{}: {error}", self.0.display()))
        });
        if let Err(error) = removed {
            eprintln!("{error}");
        }
    }
}

/// The files in a group are the kernel's, and go with it.
fn remove(group: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(group)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove(&entry.path())?;
        }
    }
    std::fs::remove_dir(group)
}
