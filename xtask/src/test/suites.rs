//! Builds the test programs, and finds the tests in them.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, bail};
use serde::Deserialize;

use crate::bootstrap::Prepared;
use crate::cargo;
use crate::metadata::{Metadata, Target};
use crate::run;
use crate::verify::PURE;
use crate::workspace::Workspace;

/// The folders of the other crates whose tests start no server.
const ALSO_FAST: [&str; 2] = ["isotree", "sim"];
/// These have no library to test. With them in a selection, the dependencies keep the features of the whole workspace.
const FOR_FEATURES: [&str; 3] = ["regraft", "xtask", "xtask-codegen"];

/// Which crates are tested.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    All,
    Pure,
}

/// One test program.
pub(super) struct Suite {
    /// The crate's folder and the target: `engine/steps`, `remedy/lib`.
    pub(super) name: String,
    pub(super) program: PathBuf,
    /// The folder of its crate.
    pub(super) folder: PathBuf,
    pub(super) is_pure: bool,
    pub(super) tests: Vec<String>,
}

/// A line of `cargo --message-format=json` about a test program.
#[derive(Deserialize)]
struct Artifact {
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

pub(super) fn build(
    workspace: &Workspace,
    prepared: &Prepared,
    scope: Scope,
) -> Result<Vec<Suite>> {
    let args = ["test", "--locked", "--no-run"];
    let mut build = cargo::command(workspace, prepared, &args);
    build.arg("--message-format=json-render-diagnostics");
    match scope {
        Scope::All => build.arg("--workspace"),
        Scope::Pure => build.args(pure_targets(&Metadata::read(workspace, prepared)?)),
    };
    let output = build.stderr(Stdio::inherit()).output();
    let output = output.context("start cargo")?;
    if !output.status.success() {
        bail!("the tests do not build: see above");
    }
    let lines = String::from_utf8_lossy(&output.stdout).into_owned();
    let artifacts = lines
        .lines()
        .filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let mut suites = artifacts
        .filter(|artifact| artifact.profile.test)
        .map(Suite::of)
        .collect::<Result<Vec<_>>>()?;
    suites.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(suites)
}

fn is_pure(folder: &str) -> bool {
    PURE.contains(&folder) || ALSO_FAST.contains(&folder)
}

/// The arguments of cargo that select the tests of the pure crates.
fn pure_targets(metadata: &Metadata) -> Vec<String> {
    let mut args = vec!["--lib".to_owned()];
    args.extend(FOR_FEATURES.map(|name| format!("--package={name}")));
    let members = metadata.members();
    for package in members.filter(|package| is_pure(package.name.trim_start_matches("regraft-"))) {
        args.push(format!("--package={}", package.name));
        let targets = package.targets.iter();
        let suites = targets.filter(|target| target.kind == ["test"]);
        args.extend(suites.map(|suite| format!("--test={}", suite.name)));
    }
    args
}

impl Suite {
    fn of(artifact: Artifact) -> Result<Self> {
        let folder = artifact.manifest_path.parent();
        let folder = folder.context("a manifest has a folder")?.to_owned();
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let target = match artifact.target.kind.as_slice() {
            [kind] if kind == "lib" => kind,
            _ => &artifact.target.name,
        };
        let list = run::captured(Command::new(&artifact.executable).arg("--list"))?;
        let tests = list.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(Self {
            name: format!("{name}/{target}"),
            is_pure: is_pure(&name),
            tests: tests.map(str::to_owned).collect(),
            program: artifact.executable,
            folder,
        })
    }
}
