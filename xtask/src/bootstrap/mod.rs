//! Makes a bare machine ready: tools, Debian packages, libraries and servers.
//!
//! Guarantees: every part is built once per machine and version; two runs at
//! once wait for each other; a part is in the cache whole or not at all.

mod actionlint;
mod alertmanager;
mod blackbox;
mod builder;
mod cache;
mod cargo_tools;
pub(crate) mod compiler;
mod conda;
mod controlplane;
mod counterparts;
mod cross;
pub(crate) mod dashboard;
pub(crate) mod debian;
mod deployers;
mod gitea;
mod go;
mod helm;
mod jemalloc;
mod node;
mod opensearch;
mod packages;
mod part;
mod prometheus;
pub(crate) mod python;
mod receivers;
pub(crate) mod released;
mod rocksdb;
mod sops;
mod spring;
mod sshd;
pub(crate) mod tools;
mod unpack;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, anyhow, bail};

pub(crate) use self::actionlint::actionlint;
pub(crate) use self::builder::for_cross as cross_builder;
pub(crate) use self::cargo_tools::CargoTool;
pub(crate) use self::cross::Cross;
pub(crate) use self::deployers::Deployer;
pub(crate) use self::go::go;
pub(crate) use self::node::missing_for_nodes;
pub(crate) use self::part::{Part, Parts};
pub(crate) use self::rocksdb::for_cross as cross_rocksdb;
use crate::workspace::Workspace;
use crate::{cargo, costs};

/// aws-lc then seeds itself from the kernel. Its own source of entropy is never optimised, and delays each start of a program.
const NO_JITTER: &str = "AWS_LC_SYS_NO_JITTER_ENTROPY";
/// `env.sh` sets these, and they must not reach a release.
pub(crate) const ONLY_FOR_DEVELOPMENT: [&str; 2] = [jemalloc::VARIABLE, NO_JITTER];

/// The environment in which cargo, tests and demo find the prepared parts.
#[derive(Clone, Default)]
pub(crate) struct Prepared {
    /// Each with its part; the compiler's variables have none.
    variables: Vec<(Option<Part>, String, PathBuf)>,
}

impl Prepared {
    pub(crate) fn environment(&self) -> impl Iterator<Item = (&String, &PathBuf)> {
        self.variables.iter().map(|(_, key, value)| (key, value))
    }

    pub(crate) fn has(&self, wanted: Part) -> bool {
        self.variables
            .iter()
            .any(|(part, ..)| *part == Some(wanted))
    }

    /// Only what these parts have added.
    pub(crate) fn only(&self, parts: &[Part]) -> Self {
        let mut variables = self.variables.clone();
        variables.retain(|(part, ..)| part.is_some_and(|part| parts.contains(&part)));
        Self { variables }
    }

    fn add(&mut self, part: Option<Part>, variables: impl IntoIterator<Item = (String, PathBuf)>) {
        let variables = variables.into_iter();
        self.variables
            .extend(variables.map(|(key, value)| (part, key, value)));
    }

    fn add_parts(&mut self, workspace: &Workspace, parts: &[Part]) -> Result<()> {
        for part in parts {
            let name = format!("prepare {}", part.name());
            let variables = costs::step(&name, || part.prepare(workspace, self))?;
            self.add(Some(*part), variables);
        }
        write_env(workspace, self)
    }
}

/// Prepares the parts for development builds, and writes `env.sh` for people who start cargo themselves.
pub(crate) fn prepare(workspace: &Workspace, parts: impl Into<Vec<Part>>) -> Result<Prepared> {
    let (prepared, ()) = prepare_beside(workspace, parts, |_| Ok(()))?;
    Ok(prepared)
}

/// The same, but `build` starts once the compiler has what it needs. So the downloads of servers delay no build.
pub(crate) fn prepare_beside<T>(
    workspace: &Workspace,
    parts: impl Into<Vec<Part>>,
    build: impl FnOnce(&Prepared) -> Result<T>,
) -> Result<(Prepared, T)> {
    let mut parts = parts.into();
    parts.sort();
    parts.dedup();
    let (libraries, servers): (Vec<Part>, Vec<Part>) =
        parts.iter().partition(|part| **part == Part::RocksDb);
    tools::check(&servers)?;
    costs::step("install Debian packages", || {
        packages::install_missing(packages::TO_BUILD)
    })?;
    let mut for_build = Prepared::default();
    for_build.add(None, compiler::install(workspace)?);
    for_build.add(None, jemalloc::find());
    for_build.add(None, [(NO_JITTER.to_owned(), "1".into())]);
    for_build.add_parts(workspace, &libraries)?;
    let mut prepared = for_build.clone();
    let (built, added) = std::thread::scope(|scope| {
        let adding = scope.spawn(|| prepared.add_parts(workspace, &servers));
        (build(&for_build), adding.join())
    });
    added.map_err(|_| anyhow!("the preparation of servers panicked"))??;
    Ok((prepared, built?))
}

/// What a build for users links: RocksDB and jemalloc from the locked sources, not the ready ones of development builds.
pub(crate) fn for_release(workspace: &Workspace) -> Result<Prepared> {
    tools::check(&[])?;
    packages::install_missing(packages::TO_BUILD)?;
    let mut prepared = Prepared::default();
    prepared.add(Some(Part::RocksDb), rocksdb::build(workspace)?);
    Ok(prepared)
}

/// Gives what regraft builds kustomize and Helm folders with; fails with what is missing on this machine.
pub(crate) fn builder(workspace: &Workspace) -> Result<PathBuf> {
    if let Some(missing) = tools::missing_go() {
        bail!(missing);
    }
    let built = builder::build(workspace)?;
    let (_, program) = built.into_iter().next().context("one program is built")?;
    Ok(program)
}

/// Gives the folder from which Debian's Python imports flake8.
pub(crate) fn flake8(workspace: &Workspace) -> Result<PathBuf> {
    const FLAKE8: unpack::Unpacked = unpack::Unpacked {
        name: "flake8",
        packages: &[
            "python3-flake8",
            "python3-mccabe",
            "python3-pycodestyle",
            "python3-pyflakes",
        ],
        programs: &["usr/lib/python3/dist-packages/flake8/__main__.py"],
    };
    packages::install_missing(&["python3"])?;
    Ok(unpack::unpack(workspace, &FLAKE8)?.join("usr/lib/python3/dist-packages"))
}

/// The C++ compiler, as the cc crate chooses it.
fn cxx() -> Command {
    Command::new(std::env::var_os("CXX").unwrap_or_else(|| "c++".into()))
}

/// What an earlier command prepared besides, and still is there, stays in it.
fn write_env(workspace: &Workspace, prepared: &Prepared) -> Result<()> {
    let path = workspace.cache.join("env.sh");
    let known = std::fs::read_to_string(&path).unwrap_or_default();
    let others = known.lines().filter(|line| {
        let export = line.strip_prefix("export ");
        let export = export.and_then(|export| export.split_once('='));
        export.is_some_and(|(key, value)| {
            let is_new = prepared.environment().any(|(new, _)| new == key)
                || cargo::LINTING.iter().any(|(new, _)| *new == key);
            let path = Path::new(value.trim_matches('\''));
            !is_new && (path.is_relative() || path.exists())
        })
    });
    let mut text = String::from("# For people who start cargo themselves: source this file.\n");
    for (key, value) in prepared.environment() {
        writeln!(text, "export {key}='{}'", value.display()).context("write to a string")?;
    }
    for line in others {
        writeln!(text, "{line}").context("write to a string")?;
    }
    for (key, value) in cargo::LINTING {
        writeln!(text, "export {key}='{value}'").context("write to a string")?;
    }
    cache::write(&path, &text)
}
