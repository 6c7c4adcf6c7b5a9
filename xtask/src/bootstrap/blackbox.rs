//! A blackbox exporter for tests, without a service on the machine.

use std::path::PathBuf;

use anyhow::Result;

use super::unpack::{Unpacked, unpack};
use crate::workspace::Workspace;

const PROGRAM: &str = "usr/bin/prometheus-blackbox-exporter";
const EXPORTER: Unpacked = Unpacked {
    name: "blackbox-exporter",
    packages: &["prometheus-blackbox-exporter"],
    programs: &[PROGRAM],
};

/// Gives the variable by which the testbed finds the program.
pub(super) fn find(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    let program = unpack(workspace, &EXPORTER)?.join(PROGRAM);
    Ok(vec![("REGRAFT_BLACKBOX_EXPORTER".to_owned(), program)])
}
