//! A fresh Debian with a running systemd, and a root shell in it. It shares the network of this process.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use regraft_testbed::{Process, Program, wait};

use crate::cgroup::Cgroup;

/// Everything here takes seconds; the rest is for a busy machine.
const BOUND: Duration = Duration::from_secs(90);
/// Each look starts a shell.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);
/// Enters the cgroup in `$0`, then becomes the rest.
const ENTER: &str = r#"echo $$ > "$0/cgroup.procs" && exec "$@""#;
const UNSHARE: &str = "unshare --fork --kill-child --pid --mount --cgroup --uts --ipc -- sh -c";
const PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin";

/// Dropping it kills everything in it.
pub(crate) struct Machine {
    root: PathBuf,
    // In the order of dropping: the group must be empty before it goes.
    unshare: Process,
    _cgroup: Cgroup,
}

impl Machine {
    pub(crate) fn boot(archive: &Path, dir: &Path) -> Result<Self> {
        output(Command::new("ip").args(["link", "set", "lo", "up"]))?;
        let root = dir.join("root");
        std::fs::create_dir(&root).with_context(|| format!("create {}", root.display()))?;
        let mut tar = Command::new("tar");
        output(
            tar.args(["--numeric-owner", "-xf"])
                .arg(archive)
                .arg("-C")
                .arg(&root),
        )?;
        // An empty id tells systemd that this is no first boot, so it asks no questions.
        std::fs::write(root.join("etc/machine-id"), "").context("clear the machine id")?;
        let cgroup = Cgroup::create()?;
        let boot = Program::new("sh")
            .args(["-c", ENTER])
            .args([&cgroup.0])
            .args(UNSHARE.split(' '))
            .args([include_str!("boot.sh"), "boot"])
            .args([&root]);
        let mut machine = Self {
            unshare: Process::start("systemd", &boot, &dir.join("boot.log"))?,
            _cgroup: cgroup,
            root,
        };
        // Before the root changes, a shell would still find the real machine.
        let seen = PathBuf::from(format!("/proc/{}/root", machine.unshare.pid()));
        let identity = |path: &Path| path.metadata().map(|it| (it.dev(), it.ino()));
        let own = identity(&machine.root)?;
        wait::until("the root changes", BOUND, || {
            match machine.unshare.check() {
                Ok(()) if identity(&seen).ok() != Some(own) => Err("it is the old one".to_owned()),
                ended => Ok(ended),
            }
        })??;
        machine.until("systemctl is-active multi-user.target")?;
        Ok(machine)
    }

    /// Runs a script as root, and gives its output. It fails at the first command that fails.
    pub(crate) fn sh(&self, script: &str) -> Result<String> {
        // unshare is in all the new namespaces itself, but for the one of process ids.
        let pid = self.unshare.pid();
        let mut nsenter = Command::new("nsenter");
        nsenter
            .env_clear()
            .env("PATH", PATH)
            .args([
                format!("--target={pid}"),
                format!("--pid=/proc/{pid}/ns/pid_for_children"),
            ])
            .args([
                "--mount", "--uts", "--ipc", "bash", "-eo", "pipefail", "-c", script,
            ]);
        output(&mut nsenter).with_context(|| format!("`{script}`"))
    }

    /// Runs a script whose output must hold a text.
    pub(crate) fn expect(&self, script: &str, text: &str) -> Result<()> {
        let said = self.sh(script)?;
        ensure!(
            said.contains(text),
            "`{script}` does not say `{text}`, but: {said}"
        );
        Ok(())
    }

    /// Waits until a script succeeds.
    pub(crate) fn until(&self, script: &str) -> Result<()> {
        let look = || self.sh(script).map_err(|error| format!("{error:#}"));
        wait::until_every(LOOK_INTERVAL, "success", BOUND, look)?;
        Ok(())
    }

    /// Where this process finds a file of the machine.
    pub(crate) fn path(&self, path: &str) -> PathBuf {
        self.root.join(path.trim_start_matches('/'))
    }

    pub(crate) fn write(&self, path: &str, content: &str) -> Result<()> {
        std::fs::write(self.path(path), content).with_context(|| format!("write {path}"))
    }
}

fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let ended = command.stdin(Stdio::null()).output();
    let ended = ended.with_context(|| format!("start {program}"))?;
    let said = String::from_utf8_lossy(&ended.stdout).trim().to_owned();
    if !ended.status.success() {
        let complaint = String::from_utf8_lossy(&ended.stderr);
        bail!(
            "{program} ended with {}: {said} {}",
            ended.status,
            complaint.trim()
        );
    }
    Ok(said)
}
