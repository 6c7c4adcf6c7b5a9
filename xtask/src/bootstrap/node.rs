//! Real Kubernetes nodes: the control plane's kubelet, CoreDNS and a test server from Go modules, and the container runtime
//! and network plugins from Debian.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use super::conda;
use super::controlplane::KUBERNETES;
use super::go::{self, Program, Versioned};
use super::packages;
use super::unpack::{Unpacked, unpack};
use crate::run;
use crate::workspace::Workspace;

const PROGRAMS: [Program; 2] = [
    Program {
        name: "shop",
        module: "tests/realnode/shop",
        package: ".",
        title: "Server for test containers (once per machine)",
        usual_time: Duration::from_secs(15),
        variable: "REGRAFT_SHOP",
        versioned: Versioned::ByItself,
    },
    Program {
        name: "coredns",
        module: "tests/realnode/coredns",
        package: ".",
        title: "CoreDNS (once per machine)",
        usual_time: Duration::from_secs(15),
        variable: "REGRAFT_COREDNS",
        versioned: Versioned::ByItself,
    },
];

const KUBELET: Program = Program {
    name: "kubelet",
    module: "tests/controlplane",
    package: "k8s.io/kubernetes/cmd/kubelet",
    title: "Kubernetes node agent (once per machine)",
    // Most of it is compiled for the control plane already.
    usual_time: Duration::from_secs(2 * 60),
    variable: "REGRAFT_KUBELET",
    versioned: Versioned::AsKubernetes,
};

const RUNTIME: Unpacked = Unpacked {
    name: "containerd",
    packages: &["containerd", "runc", "containernetworking-plugins"],
    programs: &["usr/bin/containerd", "usr/sbin/runc", "usr/lib/cni/bridge"],
};

/// A library of runc.
const NEEDED: &[&str] = &["libseccomp2"];

/// Gives the variables by which the testbed finds the parts.
pub(super) fn build(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    packages::install_missing(NEEDED)?;
    let containerd = unpack(workspace, &RUNTIME)?.join(RUNTIME.programs[0]);
    let mut found = go::build(workspace, &PROGRAMS)?;
    let kubelet = match conda::fetch(workspace, &KUBERNETES)? {
        Some(folder) => folder.join(KUBELET.name),
        None => go::build_one(workspace, &KUBELET)?,
    };
    found.push((KUBELET.variable.to_owned(), kubelet));
    found.push(("REGRAFT_CONTAINERD".to_owned(), containerd));
    Ok(found)
}

/// What this machine lacks to run real containers, if anything.
pub(crate) fn missing_for_nodes() -> Option<&'static str> {
    let groups = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    if !groups.contains(":memory:") {
        return Some("cgroups of version 1");
    }
    let probe =
        "test -w /sys/fs/cgroup/memory && unshare --fork --pid --mount-proc --cgroup --net true";
    let may = run::captured(Command::new("sh").args(["-c", probe])).is_ok();
    (!may).then_some("root's rights on cgroups and namespaces")
}
