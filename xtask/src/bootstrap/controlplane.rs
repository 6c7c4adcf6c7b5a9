//! The Kubernetes control plane and KWOK, which plays its nodes.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;

use super::go::{self, Program, Versioned};
use crate::workspace::Workspace;

/// One module has them and the kubelet, so they share the compiled packages of Kubernetes.
const PROGRAMS: [Program; 2] = [
    Program {
        name: "kwok",
        module: "tests/controlplane",
        package: "sigs.k8s.io/kwok/cmd/kwok",
        title: "KWOK (once per machine)",
        usual_time: Duration::from_secs(60),
        variable: "REGRAFT_KWOK",
        versioned: Versioned::ByItself,
    },
    Program {
        name: "controlplane",
        module: "tests/controlplane",
        package: ".",
        title: "Kubernetes control plane (once per machine)",
        usual_time: Duration::from_secs(5 * 60),
        variable: "REGRAFT_CONTROLPLANE",
        versioned: Versioned::AsKubernetes,
    },
];

/// Gives the variables by which the testbed finds them.
pub(super) fn build(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    go::build(workspace, &PROGRAMS)
}
