//! What a kubelet and a container runtime expect of a machine, as the processes of one node alone see it.

use std::path::Path;

use super::cgroups::Hierarchy;
use super::files;
use crate::error::Error;
use crate::process::Program;

/// Settings of the kernel that the kubelet changes where they differ. They are the whole machine's, so it is shown files
/// with the values it wants.
const KERNEL_SETTINGS: [(&str, &str); 6] = [
    ("vm/overcommit_memory", "1"),
    ("vm/panic_on_oom", "0"),
    ("kernel/panic", "10"),
    ("kernel/panic_on_oops", "1"),
    ("kernel/keys/root_maxkeys", "1000000"),
    ("kernel/keys/root_maxbytes", "25000000"),
];
/// Folders that kubelet and runtime write to, wherever they are told to keep their data.
const OWN_FOLDERS: [&str; 2] = ["/var/lib", "/var/log"];

/// The namespaces in which a command runs.
#[derive(Clone, Copy, Debug)]
pub(super) enum Machine {
    /// Those of the confined process.
    Own,
    /// Those of the process with this id.
    Of(u32),
}

impl Machine {
    /// The program, started in these namespaces.
    pub(super) fn enter(self, program: Program) -> Program {
        match self {
            Self::Own => program,
            Self::Of(pid) => {
                let target = format!("--target={pid}");
                program.under(Program::new("nsenter").args([&target, "--all", "--"]))
            }
        }
    }

    /// Runs a command to its end.
    pub(super) fn run(self, program: &str, arguments: &[&str]) -> Result<(), Error> {
        let program = Program::new(program).args(arguments.iter().copied());
        self.enter(program).run().map(drop)
    }

    /// Runs `ip`; spaces separate its arguments.
    pub(super) fn ip(self, arguments: &str) -> Result<(), Error> {
        self.run("ip", &arguments.split(' ').collect::<Vec<_>>())
    }

    /// Switches on a setting below `/proc/sys/net`. Each network namespace has its own.
    pub(super) fn switch_on(self, setting: &str) -> Result<(), Error> {
        self.run("sh", &["-c", &format!("echo 1 > /proc/sys/net/{setting}")])
    }

    /// Shows `source` in the place of `target`.
    pub(super) fn bind(self, source: &Path, target: &str) -> Result<(), Error> {
        self.mount(&["--bind", &source.display().to_string(), target])
    }

    /// The mounts of a node. Its data is kept in `dir`.
    pub(super) fn mount_for_node(self, dir: &Path) -> Result<(), Error> {
        // The kubelet wants mounts to spread: within these namespaces they do.
        self.mount(&["--make-rshared", "/"])?;
        self.mount_cgroups()?;
        self.mount(&["-t", "tmpfs", "tmpfs", "/run"])?;
        for folder in OWN_FOLDERS {
            let data = dir.join(folder.trim_start_matches('/'));
            std::fs::create_dir_all(&data).map_err(Error::file("create", &data))?;
            self.bind(&data, folder)?;
        }
        for (setting, value) in KERNEL_SETTINGS {
            let shown = dir.join(setting.replace('/', "."));
            files::write(&shown, &format!("{value}\n"))?;
            self.bind(&shown, &format!("/proc/sys/{setting}"))?;
        }
        Ok(())
    }

    /// The hierarchies again, with the groups of the cgroup namespace as their roots: a program finds only what it may use.
    pub(super) fn mount_cgroups(self) -> Result<(), Error> {
        self.run("umount", &["--recursive", "--lazy", "/sys"])?;
        self.mount(&["-t", "sysfs", "sysfs", "/sys"])?;
        self.mount(&["-t", "tmpfs", "-o", "mode=755", "tmpfs", "/sys/fs/cgroup"])?;
        for hierarchy in Hierarchy::all()? {
            let at = hierarchy.mount_point().display().to_string();
            let controllers = match hierarchy.controllers.starts_with("name=") {
                true => format!("none,{}", hierarchy.controllers),
                false => hierarchy.controllers,
            };
            self.mount(&["--mkdir", "-t", "cgroup", "-o", &controllers, "cgroup", &at])?;
        }
        Ok(())
    }

    /// A file system of this size, in memory.
    pub(super) fn mount_small(self, target: &str, size_mib: u32) -> Result<(), Error> {
        let size = format!("size={size_mib}m");
        self.mount(&["--mkdir", "-t", "tmpfs", "-o", &size, "tmpfs", target])
    }

    fn mount(self, arguments: &[&str]) -> Result<(), Error> {
        self.run("mount", arguments)
    }
}
