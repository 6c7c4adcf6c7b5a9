//! An OpenSearch for tests, from conda-forge. It needs Java 21 or newer, so it brings its own.

use std::path::PathBuf;

use anyhow::Result;

use super::conda::{self, Download};
use crate::workspace::Workspace;

const DOWNLOAD: Download = Download {
    name: "opensearch",
    packages: &["opensearch=3.5.0", "openjdk=25.0.2"],
    files: &["libexec/opensearch", "lib/jvm"],
};

/// Gives the variable by which the testbed finds the folder with both; none without conda-forge.
pub(super) fn find(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    let folder = conda::fetch(workspace, &DOWNLOAD)?;
    let variable = folder.map(|folder| ("REGRAFT_OPENSEARCH".to_owned(), folder));
    Ok(Vec::from_iter(variable))
}
