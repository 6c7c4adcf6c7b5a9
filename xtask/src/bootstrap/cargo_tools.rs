//! Subcommands of cargo, built from the registry once per version.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::cache;
use crate::cargo;
use crate::progress::Progress;
use crate::run;
use crate::workspace::Workspace;

/// A crate with a program of its name.
pub(crate) struct CargoTool {
    name: &'static str,
    version: &'static str,
    usual_time: Duration,
}

impl CargoTool {
    /// Knows how a program is compiled for libFuzzer.
    pub(crate) const FUZZ: Self = Self {
        name: "cargo-fuzz",
        version: "0.13.2",
        usual_time: Duration::from_secs(60),
    };
    /// Compares the API of two versions of a library.
    pub(crate) const SEMVER_CHECKS: Self = Self {
        name: "cargo-semver-checks",
        version: "0.51.0",
        usual_time: Duration::from_secs(14 * 60),
    };

    /// Gives the program, built if it is not in the cache.
    pub(crate) fn build(&self, workspace: &Workspace) -> Result<PathBuf> {
        let Self { name, version, .. } = *self;
        let parts = workspace.cache.join(name);
        let folder = parts.join(version);
        let program = folder.join("bin").join(name);
        let _lock = cache::lock(&workspace.cache, name)?;
        if program.exists() {
            return Ok(program);
        }
        let mut progress = Progress::start(&format!("{name} (once per machine)"), self.usual_time);
        let temporary = parts.join("new");
        cache::fresh(&temporary)?;
        let mut install = Command::new("cargo");
        install
            // They mostly wait for the compiler, so optimising them would save nothing.
            .args(["install", name, "--debug", "--locked", "--version", version])
            .arg("--root")
            .arg(&temporary)
            .env("CARGO_PROFILE_DEV_DEBUG", "false")
            .env("CARGO_TARGET_DIR", parts.join("build"));
        for (variable, _) in cargo::LINTING {
            install.env_remove(variable);
        }
        let log = workspace.cache.join(format!("logs/{name}.log"));
        run::watched(&mut install, &log, &mut progress, || None)?;
        cache::remove(&parts.join("build"))?;
        cache::remove(&folder)?;
        std::fs::rename(&temporary, &folder)
            .with_context(|| format!("put {} in place", folder.display()))?;
        progress.finish();
        Ok(program)
    }
}
