//! How a node differs from the usual one.

use crate::error::Error;

/// What to start. The default is a node that shares the disk and the memory of this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeOptions {
    /// The size of a disk of its own, which lies in memory. The kubelet reports pressure once it is half full.
    pub disk_mib: Option<u32>,
    /// The memory that it offers to pods. The kubelet reports pressure once the node uses more.
    pub memory_mib: Option<u64>,
    /// How often the kubelet measures containers, instead of every ten seconds.
    pub sample_every_s: Option<u32>,
}

impl NodeOptions {
    /// The free memory below which the kubelet reports pressure. It takes the machine's memory for that of its node.
    pub(super) fn free_memory_mib(self) -> Result<Option<u64>, Error> {
        let Some(used_mib) = self.memory_mib else {
            return Ok(None);
        };
        let path = "/proc/meminfo";
        let text = std::fs::read_to_string(path).map_err(Error::file("read", path))?;
        let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"));
        let total_kib = total.and_then(|it| it.split_whitespace().next()?.parse::<u64>().ok());
        let total_kib = total_kib.ok_or_else(|| Error::Unreadable {
            what: path.to_owned(),
            detail: "it has no MemTotal".to_owned(),
        })?;
        Ok(Some((total_kib / 1024).saturating_sub(used_mib)))
    }
}
