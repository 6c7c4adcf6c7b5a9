//! A Gitea for tests: a forge with pull requests, and an OIDC provider.
//!
//! conda-forge has it ready in seconds. Without `micromamba` it is built from its Go module, which takes minutes.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::conda::{self, Download};
use super::{cache, go};
use crate::progress::Progress;
use crate::run;
use crate::workspace::Workspace;

const DOWNLOAD: Download = Download {
    name: "gitea",
    packages: &["gitea=1.25.5"],
    files: &["bin/gitea"],
};
const GO_MODULE: &str = "code.gitea.io/gitea@v1.26.0";
/// A build from the module embeds neither templates nor texts; the testbed finds them beside the program.
const STATIC_FOLDERS: [&str; 3] = ["options", "public", "templates"];
const BUILD_TIME: Duration = Duration::from_secs(8 * 60);

/// Gives the variable by which the testbed finds it.
pub(super) fn find(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    let folder = match conda::fetch(workspace, &DOWNLOAD)? {
        Some(folder) => folder,
        None => built(workspace)?,
    };
    Ok(vec![("REGRAFT_GITEA".to_owned(), folder.join("gitea"))])
}

fn built(workspace: &Workspace) -> Result<PathBuf> {
    let version = cache::fingerprint([GO_MODULE.as_bytes()]);
    let folder = workspace.cache.join("gitea").join(version);
    let _lock = cache::lock(&workspace.cache, "gitea")?;
    if !folder.exists() {
        let temporary = workspace.cache.join("gitea/new");
        cache::fresh(&temporary)?;
        build(workspace, &temporary)?;
        std::fs::rename(&temporary, &folder)
            .with_context(|| format!("put {} in place", folder.display()))?;
    }
    Ok(folder)
}

/// Builds inside the downloaded module, because only a main module's `replace` lines count.
fn build(workspace: &Workspace, folder: &Path) -> Result<()> {
    let title = "Gitea (once per machine; with micromamba on the PATH it takes seconds)";
    let mut progress = Progress::start(title, BUILD_TIME);
    let log = workspace.cache.join("logs/gitea.log");
    let mut download = go(folder);
    download.args(["mod", "download", GO_MODULE]);
    run::watched(&mut download, &log, &mut progress, || None)?;
    let modules = run::captured(go(folder).args(["env", "GOMODCACHE"]))?;
    let module = Path::new(modules.trim()).join(GO_MODULE);
    let mut compile = go(&module);
    compile
        // SQLite is written in C.
        .env("CGO_ENABLED", "1")
        .args(["build", "-mod=readonly", "-ldflags", "-s -w"])
        .args(["-tags", "sqlite sqlite_unlock_notify", "-o"])
        .arg(folder.join("gitea"));
    run::watched(&mut compile, &log, &mut progress, || None)?;
    let mut copy = Command::new("cp");
    copy.args(["--recursive", "--no-preserve=mode"])
        .args(STATIC_FOLDERS.map(|name| module.join(name)))
        .arg(folder);
    run::captured(&mut copy)?;
    progress.finish();
    Ok(())
}
