//! A small Spring Boot program for tests: the jars of `tests/spring/pom.xml`, and the class that is compiled against them.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result};

use super::{cache, go, packages, receivers};
use crate::workspace::Workspace;
use crate::{run, say};

/// The output of `LC_ALL=C sha256sum *` for the jars.
const SUMS: &str = include_str!("spring.sha256");

/// Gives the variable by which the testbed finds the folder with both.
pub(super) fn build(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    if run::captured(Command::new("javac").arg("--version")).is_err() {
        packages::install_missing(&["default-jdk-headless"])?;
    }
    let sources = workspace.root.join("tests/spring");
    let version = go::version_of(&sources, SUMS)?;
    let folder = workspace.cache.join("spring").join(version);
    let _lock = cache::lock(&workspace.cache, "spring")?;
    if !folder.exists() {
        say::note("fetching Spring Boot with Maven");
        let pom = sources.join("pom.xml");
        let project =
            std::fs::read_to_string(&pom).with_context(|| format!("read {}", pom.display()))?;
        let temporary = folder.with_file_name("new");
        let jars = receivers::fetch_jars(&temporary, &project, SUMS)?;
        let mut compiler = Command::new("javac");
        compiler.args(["-proc:none", "-cp", "*", "-d", "classes"]);
        run::captured(compiler.arg(sources.join("Shop.java")).current_dir(&jars))?;
        std::fs::rename(&jars, &folder)
            .with_context(|| format!("put {} in place", folder.display()))?;
        cache::remove(&temporary)?;
    }
    Ok(vec![("REGRAFT_SPRING".to_owned(), folder)])
}
