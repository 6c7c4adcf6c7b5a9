//! A minimal Debian with systemd, as a tar archive, from the Debian sources of this machine's apt.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::{cache, packages};
use crate::progress::Progress;
use crate::run;
use crate::workspace::Workspace;

const PART: &str = "debian-root";
const USUAL_TIME: Duration = Duration::from_secs(60);
/// What the package depends on. The root has no network, so apt could not fetch them later.
const INCLUDE: &str = "--include=systemd,ca-certificates";

/// Gives the archive, made once per machine.
pub(crate) fn root(workspace: &Workspace) -> Result<PathBuf> {
    let archive = workspace.cache.join(format!("{PART}.tar"));
    let _lock = cache::lock(&workspace.cache, PART)?;
    if archive.exists() {
        return Ok(archive);
    }
    packages::install_missing(&["mmdebstrap"])?;
    packages::update()?;
    let mut progress = Progress::start("A fresh Debian (once per machine)", USUAL_TIME);
    let new = workspace.cache.join(format!("{PART}.new.tar"));
    // Its mounts end with it, however it ends.
    let mut command = Command::new("unshare");
    // Without a suite, it takes all the sources as they are.
    command.args(["--mount", "mmdebstrap", "--variant=apt", INCLUDE, ""]);
    command.arg(&new).args(sources()?);
    let log = workspace.cache.join(format!("logs/{PART}.log"));
    run::watched(&mut command, &log, &mut progress, || None)?;
    std::fs::rename(&new, &archive).with_context(|| format!("write {}", archive.display()))?;
    progress.finish();
    Ok(archive)
}

fn sources() -> Result<BTreeSet<String>> {
    let mut apt = Command::new("apt-get");
    apt.args([
        "indextargets",
        "--format",
        "deb $(REPO_URI) $(RELEASE) main",
    ]);
    let listed = run::captured(apt.arg("Origin: Debian"))?;
    let sources: BTreeSet<String> = listed.lines().map(str::to_owned).collect();
    ensure!(
        !sources.is_empty(),
        "apt has no source of Debian: run this on Debian"
    );
    Ok(sources)
}
