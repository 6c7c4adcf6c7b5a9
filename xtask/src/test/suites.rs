//! Chooses the test programs that filters need, builds them, and lists their tests.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use super::names::Names;
use crate::bootstrap::Prepared;
use crate::drive::Profile;
use crate::metadata::{Metadata, Package, Target};
use crate::verify::PURE;
use crate::workspace::Workspace;
use crate::{cargo, run};

/// The folders of the other crates whose tests start no server.
const ALSO_FAST: [&str; 2] = ["isotree", "sim"];

/// A test program before its build.
pub(super) struct Source<'a> {
    /// The crate's folder and the target: `engine/steps`, `remedy/lib`.
    pub(super) name: String,
    pub(super) package: &'a Package,
    target: &'a Target,
    pub(super) names: Names,
}

/// One test program.
pub(super) struct Suite {
    pub(super) name: String,
    pub(super) program: PathBuf,
    /// The folder of its crate.
    pub(super) folder: PathBuf,
    pub(super) tests: Vec<String>,
}

/// A line of `cargo --message-format=json` about a program.
#[derive(Deserialize)]
struct Artifact {
    manifest_path: PathBuf,
    target: Target,
    profile: ArtifactProfile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct ArtifactProfile {
    test: bool,
}

/// Whether the suite of this name tests a pure crate.
pub(super) fn is_pure(suite: &str) -> bool {
    let folder = suite.split('/').next().unwrap_or_default();
    PURE.contains(&folder) || ALSO_FAST.contains(&folder)
}

/// All test programs of the workspace.
pub(super) fn sources(metadata: &Metadata) -> Result<Vec<Source<'_>>> {
    let mut sources = Vec::new();
    for package in metadata.members() {
        for target in package.targets.iter().filter(|target| target.test) {
            let name = name(&package.manifest_path, target);
            let names = Names::read(&name, &target.src_path)?;
            sources.push(Source {
                name,
                package,
                target,
                names,
            });
        }
    }
    sources.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(sources)
}

/// Builds every target of the workspace.
pub(super) fn build_all(
    workspace: &Workspace,
    prepared: &Prepared,
    sources: &[Source<'_>],
) -> Result<Vec<Suite>> {
    let built = artifacts(
        workspace,
        (prepared, Profile::Dev),
        &["build", "--workspace", "--all-targets"],
    )?;
    suites(sources, &built)
}

/// Builds only these programs.
pub(super) fn build(
    workspace: &Workspace,
    how: (&Prepared, Profile),
    metadata: &Metadata,
    sources: &[Source<'_>],
) -> Result<Vec<Suite>> {
    // Cargo joins the features of the selected packages. With those that have no library, dependencies keep the features of
    // the whole workspace, and are not built again.
    let has_library = |package: &&Package| package.targets.iter().any(is_library);
    let for_features = Vec::from_iter(metadata.members().filter(|package| !has_library(package)));
    // `--lib` holds for every selected package, so libraries get a call of their own.
    let (libraries, others): (Vec<_>, Vec<_>) =
        sources.iter().partition(|source| is_library(source.target));
    let mut built = Vec::new();
    for sources in [libraries, others]
        .iter()
        .filter(|sources| !sources.is_empty())
    {
        let packages = sources
            .iter()
            .map(|source| source.package)
            .chain(for_features.iter().copied());
        let mut args =
            BTreeSet::from_iter(packages.map(|package| format!("--package={}", package.name)));
        args.extend(sources.iter().map(|source| selection(source.target)));
        let args = Vec::from_iter(
            ["test", "--no-run"]
                .into_iter()
                .chain(args.iter().map(String::as_str)),
        );
        built.extend(artifacts(workspace, how, &args)?);
    }
    suites(sources, &built)
}

fn is_library(target: &Target) -> bool {
    target.kind == ["lib"]
}

fn selection(target: &Target) -> String {
    if is_library(target) {
        return "--lib".to_owned();
    }
    format!("--{}={}", target.kind.concat(), target.name)
}

fn name(manifest: &Path, target: &Target) -> String {
    let folder = manifest.parent().and_then(Path::file_name);
    let target = if is_library(target) {
        "lib"
    } else {
        &target.name
    };
    format!("{}/{target}", folder.unwrap_or_default().display())
}

fn artifacts(
    workspace: &Workspace,
    (prepared, profile): (&Prepared, Profile),
    command: &[&str],
) -> Result<Vec<Artifact>> {
    let args = [
        command,
        &["--locked", "--message-format=json-render-diagnostics"],
    ]
    .concat();
    let lines = match profile {
        Profile::Dev => cargo::dev_build(workspace, prepared, "build the tests", &args)?,
        Profile::Release => run::captured_with_progress(
            cargo::command(workspace, prepared, &args).arg("--release"),
        )?,
    };
    let artifacts = lines
        .lines()
        .filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    Ok(artifacts.filter(|artifact| artifact.profile.test).collect())
}

fn suites(sources: &[Source<'_>], built: &[Artifact]) -> Result<Vec<Suite>> {
    let suite = |source: &Source<'_>| {
        let is_its =
            |artifact: &&Artifact| name(&artifact.manifest_path, &artifact.target) == source.name;
        let artifact = built.iter().find(is_its);
        let artifact = artifact.with_context(|| format!("cargo has not built {}", source.name))?;
        let list = run::captured(Command::new(&artifact.executable).arg("--list"))?;
        let tests = list.lines().filter_map(|line| line.strip_suffix(": test"));
        let tests = Vec::from_iter(tests.map(str::to_owned));
        for test in &tests {
            ensure!(
                source.names.may_match(test),
                "a filter would miss {}::{test}: spell out its module and its function below {}",
                source.name,
                source.target.src_path.display()
            );
        }
        let folder = source.package.manifest_path.parent();
        Ok(Suite {
            name: source.name.clone(),
            program: artifact.executable.clone(),
            folder: folder.context("a manifest has a folder")?.to_owned(),
            tests,
        })
    };
    sources.iter().map(suite).collect()
}
