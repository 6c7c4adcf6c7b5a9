//! Real Kubernetes nodes: kubelet, CoreDNS and a test server from Go modules, container runtime and network plugins from Debian.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;

use super::go::{self, Program, Versioned};
use super::packages;
use super::unpack::{Unpacked, unpack};
use crate::workspace::Workspace;

const PROGRAMS: [Program; 3] = [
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
        name: "kubelet",
        module: "tests/controlplane",
        package: "k8s.io/kubernetes/cmd/kubelet",
        title: "Kubernetes node agent (once per machine)",
        // Most of it is compiled for the control plane already.
        usual_time: Duration::from_secs(2 * 60),
        variable: "REGRAFT_KUBELET",
        versioned: Versioned::AsKubernetes,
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
    found.push(("REGRAFT_CONTAINERD".to_owned(), containerd));
    Ok(found)
}
