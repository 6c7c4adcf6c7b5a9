//! What the unit promises: user, sandbox, reload and restarts.

use anyhow::{Result, ensure};

use crate::machine::Machine;

pub(crate) const CONFIGURATION: &str = "/etc/regraft/regraft.yaml";

/// Prints the builder's first message, which names the guards that it could not set up. Ends as a halted member does.
const PROBE: &str = r#"coproc regraft-builder
read -r -d '}' said <&"${COPROC[0]}"
echo "${said#*\{}"
exit 7
"#;
/// Makes the probe the main process of a copy of the unit.
const PROBE_UNIT: &str =
    "[Service]\nExecStart=\nExecStart=/bin/bash /opt/probe\nStandardOutput=file:/run/probe\n";

pub(crate) fn enable(machine: &Machine) -> Result<()> {
    machine.sh("systemctl enable --now regraft")?;
    answers(machine)?;
    machine.sh("runuser -u regraft -- regraft status")?;
    machine.expect("! runuser -u nobody -- regraft status 2>&1", "admin.sock")
}

pub(crate) fn is_hardened(machine: &Machine) -> Result<()> {
    let pid = main_pid(machine)?;
    machine.expect(&format!("stat -c %U:%G /proc/{pid}"), "regraft:regraft")?;
    for line in ["CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"] {
        machine.expect(&format!("cat /proc/{pid}/status"), line)?;
    }
    let write = format!("! touch /proc/{pid}/root{CONFIGURATION} 2>&1");
    machine.expect(&write, "Read-only file system")?;
    machine.expect("stat -c '%U %a' /var/lib/regraft", "regraft 700")
}

pub(crate) fn probe(machine: &Machine) -> Result<()> {
    machine.write("/opt/probe", PROBE)?;
    machine.write("/opt/probe.conf", PROBE_UNIT)?;
    machine.sh(
        "cat /lib/systemd/system/regraft.service /opt/probe.conf > /run/systemd/system/probe.service
         systemctl daemon-reload
         systemctl start probe",
    )?;
    stays_failed(machine, "probe", 7)?;
    let outside = machine.sh("bash /opt/probe || [ $? = 7 ]")?;
    let inside = machine.sh("cat /run/probe")?;
    ensure!(
        inside.contains("ready") && inside == outside,
        "inside: {inside}; outside: {outside}"
    );
    Ok(())
}

pub(crate) fn reload(machine: &Machine) -> Result<()> {
    let pid = main_pid(machine)?;
    machine.sh("systemctl reload regraft")?;
    machine.until(&format!("journalctl _PID={pid} | grep SIGHUP"))?;
    ensure!(main_pid(machine)? == pid, "the member was restarted");
    Ok(())
}

pub(crate) fn kill(machine: &Machine) -> Result<()> {
    machine.sh(&format!("kill -KILL {}", main_pid(machine)?))?;
    machine.until("[ $(systemctl show --value -p NRestarts regraft) = 1 ]")?;
    answers(machine)
}

pub(crate) fn misconfigure(machine: &Machine) -> Result<()> {
    machine.sh(&format!(
        "echo 'mistake: 1' >> {CONFIGURATION}; systemctl restart regraft"
    ))?;
    stays_failed(machine, "regraft", 2)?;
    machine.until("journalctl -t regraft | grep mistake")?;
    machine.sh(&format!(
        "sed -i /^mistake/d {CONFIGURATION}; systemctl start regraft"
    ))?;
    answers(machine)
}

/// Waits until the member answers with a leader.
pub(crate) fn answers(machine: &Machine) -> Result<()> {
    machine.until("regraft status && regraft audit")
}

pub(crate) fn main_pid(machine: &Machine) -> Result<String> {
    let pid = machine.sh("systemctl show --value -p MainPID regraft")?;
    ensure!(pid != "0", "the member does not run");
    Ok(pid)
}

/// A unit that waits for its restart is `activating`, never `failed`.
fn stays_failed(machine: &Machine, unit: &str, code: u8) -> Result<()> {
    machine.until(&format!("systemctl is-failed {unit}"))?;
    let show = format!("systemctl show -p ExecMainStatus -p NRestarts {unit}");
    machine.expect(&show, &format!("ExecMainStatus={code}"))?;
    machine.expect(&show, "NRestarts=0")
}
