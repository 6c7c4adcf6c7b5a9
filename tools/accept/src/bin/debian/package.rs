//! The life of the package, from its installation to its purge; and the tarball.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::machine::Machine;
use crate::service::{self, CONFIGURATION};
use crate::shop;

const INSTALL: &str = "apt-get install --yes --reinstall /opt/regraft_*.deb";
/// The reason of a suspension. Only the member's data holds it.
const MARK: &str = "written before the upgrade";

pub(crate) fn copy_in(machine: &Machine, dist: &Path) -> Result<()> {
    for entry in std::fs::read_dir(dist).with_context(|| format!("list {}", dist.display()))? {
        let entry = entry?;
        let copied = std::fs::copy(entry.path(), machine.path("/opt").join(entry.file_name()));
        copied.with_context(|| format!("copy {}", entry.path().display()))?;
    }
    machine
        .sh("cd /opt && sha256sum --check SHA256SUMS")
        .map(drop)
}

pub(crate) fn try_tarball(machine: &Machine) -> Result<()> {
    shop::write_files(&machine.path("/root/fleet"))?;
    machine.sh("tar -xf /opt/regraft-*.tar.gz -C /root")?;
    machine.expect(
        "cd /root/fleet && ../regraft-*/regraft render shop",
        shop::GENERATED,
    )
}

pub(crate) fn install(machine: &Machine) -> Result<()> {
    machine.expect(INSTALL, "systemctl enable --now regraft")?;
    machine.expect("! systemctl is-active regraft", "inactive")?;
    machine.expect("! systemctl is-enabled regraft", "disabled")?;
    let completion = ". /usr/share/bash-completion/completions/regraft; complete -p regraft";
    machine.sh(completion).map(drop)
}

pub(crate) fn upgrade(machine: &Machine) -> Result<()> {
    machine.sh(&format!("regraft suspend --all --reason '{MARK}'"))?;
    let before = service::main_pid(machine)?;
    machine.sh(INSTALL)?;
    ensure!(
        service::main_pid(machine)? != before,
        "the old process still runs"
    );
    has_its_data(machine)
}

pub(crate) fn reinstall(machine: &Machine) -> Result<()> {
    let pid = service::main_pid(machine)?;
    machine.sh(&format!(
        "apt-get remove --yes regraft; [ ! -e /proc/{pid} ]"
    ))?;
    machine.sh(&format!("{INSTALL}; systemctl start regraft"))?;
    has_its_data(machine)
}

pub(crate) fn purge(machine: &Machine) -> Result<()> {
    machine.expect("apt-get purge --yes regraft", "/var/lib/regraft")?;
    let left = machine.sh("find /etc /usr -name '*regraft*' -not -path /etc/regraft")?;
    ensure!(left.is_empty(), "these are left: {left}");
    let data = machine.sh("ls /var/lib/regraft")?;
    ensure!(!data.is_empty(), "the data is gone");
    Ok(())
}

fn has_its_data(machine: &Machine) -> Result<()> {
    service::answers(machine)?;
    machine.sh(&format!("grep ^repositories: {CONFIGURATION}"))?;
    machine.expect("regraft audit -o json", MARK)
}
