//! Ready programs and libraries from conda-forge, where `micromamba` is at hand. The caller builds a missing one, or does without.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use super::cache;
use crate::workspace::Workspace;
use crate::{run, say};

/// Programs and archives that need only libraries of the system, so their packages come without dependencies.
pub(super) struct Download {
    /// Their folder in the cache.
    pub(super) name: &'static str,
    /// Each with its version.
    pub(super) packages: &'static [&'static str],
    /// What is kept of them, side by side in the folder.
    pub(super) files: &'static [&'static str],
}

/// Gives the folder with the files; none if conda-forge cannot be used.
pub(super) fn fetch(workspace: &Workspace, download: &Download) -> Result<Option<PathBuf>> {
    let words = download.packages.iter().chain(download.files);
    let version = cache::fingerprint(words.map(|word| word.as_bytes()));
    let parts = workspace.cache.join(download.name);
    let folder = parts.join(format!("conda-{version}"));
    let _lock = cache::lock(&workspace.cache, download.name)?;
    if folder.exists() {
        return Ok(Some(folder));
    }
    if run::captured(Command::new("micromamba").arg("--version")).is_err() {
        return Ok(None);
    }
    let temporary = parts.join("new");
    cache::fresh(&temporary)?;
    if let Err(error) = install(download, &temporary) {
        // A mirror may lack a version, or an architecture.
        say::note(&format!("cannot fetch {}: {error:#}", download.name));
        return Ok(None);
    }
    std::fs::rename(&temporary, &folder)
        .with_context(|| format!("put {} in place", folder.display()))?;
    Ok(Some(folder))
}

fn install(download: &Download, folder: &Path) -> Result<()> {
    let packages = download.packages.join(", ");
    say::note(&format!("fetching {packages} from conda-forge"));
    let prefix = folder.join("conda");
    let mut create = Command::new("micromamba");
    create
        .args(["create", "--quiet", "--yes", "--no-deps", "--always-copy"])
        .args(["--override-channels", "--channel", "conda-forge"])
        .arg("--prefix")
        .arg(&prefix)
        .args(download.packages);
    run::captured(&mut create)?;
    for file in download.files {
        let name = file.rsplit('/').next().unwrap_or(file);
        std::fs::rename(prefix.join(file), folder.join(name))
            .with_context(|| format!("take {file} out of {}", prefix.display()))?;
    }
    cache::remove(&prefix)
}
