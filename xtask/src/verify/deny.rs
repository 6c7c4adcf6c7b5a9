//! `deny.toml`: by cargo-deny where it is installed, else licences, bans and sources by ourselves.
//!
//! Advisories need cargo-deny and a database that is on the disk already: `verify` fetches none.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result};
use serde::Deserialize;

use super::licence;
use crate::bootstrap::Prepared;
use crate::cargo;
use crate::metadata::{Metadata, Package};
use crate::run;
use crate::say;
use crate::workspace::Workspace;

const CRATES_IO: &str = "registry+https://github.com/rust-lang/crates.io-index";

#[derive(Deserialize)]
struct Rules {
    licenses: Licences,
    bans: Bans,
}

#[derive(Deserialize)]
struct Licences {
    allow: BTreeSet<String>,
    #[serde(default)]
    exceptions: Vec<Exception>,
}

#[derive(Deserialize)]
struct Exception {
    #[serde(alias = "crate")]
    name: String,
    allow: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Bans {
    #[serde(default)]
    deny: Vec<Banned>,
}

#[derive(Deserialize)]
struct Banned {
    #[serde(alias = "crate")]
    name: String,
}

pub(super) fn problems(
    workspace: &Workspace,
    prepared: &Prepared,
    metadata: &Metadata,
) -> Result<Vec<String>> {
    if run::captured(Command::new("cargo-deny").arg("--version")).is_ok() {
        return Ok(by_cargo_deny(workspace, prepared));
    }
    say::line("       cargo-deny is not installed: deny.toml read by xtask; advisories skipped");
    let path = workspace.root.join("deny.toml");
    let text =
        std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
    let rules: Rules =
        toml::from_str(&text).with_context(|| format!("parse {}", path.display()))?;
    Ok(metadata
        .packages
        .iter()
        .flat_map(|package| of(package, &rules))
        .collect())
}

fn by_cargo_deny(workspace: &Workspace, prepared: &Prepared) -> Vec<String> {
    let mut deny = cargo::command(workspace, prepared, &["deny", "--workspace", "--locked"]);
    // Warnings of duplicates would bury the errors.
    deny.args(["--log-level=error", "check", "--disable-fetch"]);
    deny.args(["licenses", "bans", "sources"]);
    if has_advisories() {
        say::line("       by cargo-deny, with advisories; `cargo deny fetch db` updates them");
        deny.arg("advisories");
    } else {
        say::line("       by cargo-deny; advisories skipped: `cargo deny fetch db` gets them");
    }
    let failure = run::captured(&mut deny).err();
    Vec::from_iter(failure.map(|error| format!("{error:#}")))
}

/// Whether cargo-deny's default folder holds a database. It names each after a hash of its address.
fn has_advisories() -> bool {
    let home = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let cargo = home("CARGO_HOME").or_else(|| Some(home("HOME")?.join(".cargo")));
    let listed = cargo.and_then(|it| it.join("advisory-dbs").read_dir().ok());
    let mut entries = listed.into_iter().flatten().flatten();
    entries.any(|entry| entry.path().join("crates").is_dir())
}

fn of(package: &Package, rules: &Rules) -> Vec<String> {
    let name = format!("{} {}", package.name, package.version);
    let mut problems = Vec::new();
    if package
        .source
        .as_deref()
        .is_some_and(|source| source != CRATES_IO)
    {
        problems.push(format!(
            "{name} comes from {}",
            package.source.as_deref().unwrap_or_default()
        ));
    }
    if rules
        .bans
        .deny
        .iter()
        .any(|banned| banned.name == package.name)
    {
        problems.push(format!("{name} is banned"));
    }
    // Ours may name each other by folder only; everything else by version.
    let ours = package.source.is_none();
    for dependency in package
        .dependencies
        .iter()
        .filter(|it| ours && it.req == "*" && it.path.is_none())
    {
        problems.push(format!("{name} takes any version of {}", dependency.name));
    }
    let exception = rules
        .licenses
        .exceptions
        .iter()
        .find(|exception| exception.name == package.name);
    let allowed = |licence: &str| {
        rules.licenses.allow.contains(licence)
            || exception.is_some_and(|it| it.allow.contains(licence))
    };
    match (&package.license, &package.license_file) {
        (Some(expression), _) if licence::is_allowed(expression, &allowed) => {}
        (Some(expression), _) => problems.push(format!(
            "{name} is under {expression}, which deny.toml does not allow"
        )),
        (None, Some(_)) if exception.is_some() => {}
        (None, _) => problems.push(format!("{name} names no licence")),
    }
    problems
}
