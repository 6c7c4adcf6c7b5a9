//! Cgroups of version 1: a hierarchy for each controller, and one group of ours in each.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::Error;
use crate::process::Program;
use crate::wait;

const MOUNTED_AT: &str = "/sys/fs/cgroup";
/// What a new group has to be told before it takes a process.
const SETTINGS: [&str; 2] = ["cpuset.cpus", "cpuset.mems"];
/// Enters the groups named before `--`, then becomes the program named after it.
const ENTER: &str = r#"while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs" || exit 1; shift; done; shift; exec "$@""#;
/// The weight of eight busy threads.
const FAVOURED: &str = "8192";
const FAVOURED_PODS: &str = "65536";
/// The kernel takes a moment to let go of processes that ended.
const REMOVE_BOUND: Duration = Duration::from_secs(10);

/// A hierarchy and where this process is in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hierarchy {
    /// As `mount` takes them: `cpu,cpuacct` or `name=systemd`.
    pub(super) controllers: String,
    group: PathBuf,
}

impl Hierarchy {
    /// All that this process is in.
    pub(super) fn all() -> Result<Vec<Self>, Error> {
        let path = "/proc/self/cgroup";
        let text = std::fs::read_to_string(path).map_err(Error::file("read", path))?;
        let found = parse(&text);
        let has_memory = found.iter().any(|it| it.controllers == "memory");
        has_memory.then_some(found).ok_or(Error::Machine {
            lacks: "cgroups of version 1",
            next: "boot it with systemd.unified_cgroup_hierarchy=0",
        })
    }

    /// Where it is mounted.
    pub(super) fn mount_point(&self) -> PathBuf {
        let name = self.controllers.trim_start_matches("name=");
        Path::new(MOUNTED_AT).join(name)
    }
}

/// A group in each hierarchy, below the one this process is in. Removed with all groups below when it is dropped.
#[derive(Debug)]
pub(super) struct Groups(Vec<PathBuf>);

impl Groups {
    pub(super) fn create(name: &str) -> Result<Self, Error> {
        let mut groups = Self(Vec::new());
        for hierarchy in Hierarchy::all()? {
            let parent = hierarchy.mount_point().join(&hierarchy.group);
            let group = parent.join(name);
            std::fs::create_dir(&group).map_err(Error::file("create", &group))?;
            groups.0.push(group.clone());
            for setting in SETTINGS.iter().filter(|it| group.join(it).exists()) {
                let inherited = std::fs::read(parent.join(setting));
                let inherited = inherited.map_err(Error::file("read", parent.join(setting)))?;
                let own = group.join(setting);
                std::fs::write(&own, inherited).map_err(Error::file("write", &own))?;
            }
        }
        Ok(groups)
    }

    /// Gives these groups more of a busy processor than their siblings get.
    pub(super) fn favour(&self) -> Result<(), Error> {
        self.set("cpu.shares", FAVOURED)
    }

    /// Gives the pods below these groups far more of a busy processor than the kubelet and containerd get.
    pub(super) fn favour_pods(&self) -> Result<(), Error> {
        self.set("kubepods/cpu.shares", FAVOURED_PODS)
    }

    fn set(&self, setting: &str, value: &str) -> Result<(), Error> {
        let files = self.0.iter().map(|group| group.join(setting));
        let mut files = files.filter(|file| file.exists());
        files.try_for_each(|file| std::fs::write(&file, value).map_err(Error::file("write", &file)))
    }

    /// Starts the command line that follows it in these groups.
    pub(super) fn entrance(&self) -> Program {
        let shell = Program::new("sh").args(["-c", ENTER, "sh"]);
        shell.args(&self.0).args(["--"])
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        let removed = wait::until("the cgroups are removed", REMOVE_BOUND, || {
            let left: Vec<_> = self.0.iter().filter(|group| !remove(group)).collect();
            match left.is_empty() {
                true => Ok(()),
                false => Err(format!("{left:?} are left")),
            }
        });
        if let Err(error) = removed {
            eprintln!("{error}");
        }
    }
}

/// Removes a group and those below, as far as they are empty; says whether it is gone.
fn remove(group: &Path) -> bool {
    for entry in std::fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove(&entry.path());
        }
    }
    // The files in it are the kernel's: an empty group is removed with them.
    let _ = std::fs::remove_dir(group);
    !group.exists()
}

fn parse(text: &str) -> Vec<Hierarchy> {
    text.lines()
        .filter_map(|line| {
            let mut fields = line.splitn(3, ':').skip(1);
            let (controllers, path) = (fields.next()?, fields.next()?);
            // The one without controllers is version 2.
            (!controllers.is_empty()).then(|| Hierarchy {
                controllers: controllers.to_owned(),
                group: PathBuf::from(path.trim_start_matches('/')),
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_hierarchy_is_found_with_its_mount_and_group() {
        let found = parse("9:name=systemd:/\n4:memory:/job/1\n2:cpu,cpuacct:/\n0::/user\n");
        let told: Vec<_> = found
            .iter()
            .map(|it| (it.mount_point(), it.group.display().to_string()))
            .collect();
        let expected = [("systemd", ""), ("memory", "job/1"), ("cpu,cpuacct", "")];
        let expected =
            expected.map(|(name, group)| (Path::new(MOUNTED_AT).join(name), group.to_owned()));
        assert_eq!(told, expected);
    }
}
