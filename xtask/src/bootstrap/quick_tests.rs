//! Compiles test programs without optimisation. A profile cannot say that: it would hold for the libraries that they test, too.

use std::path::PathBuf;

use anyhow::Result;

use super::cache;
use crate::workspace::Workspace;

const VARIABLE: &str = "RUSTC_WRAPPER";
/// A library is compiled into its unit tests. They stay optimised only where they compute for longer than that takes.
const SCRIPT: &str = r#"#!/bin/bash
computes=' (crates/(detect|diff|isotree|model|render|replica|signals|state|wal)|tools/sim)/src/lib.rs '
if [[ " $* " == *" --test "* && ! " $* " =~ $computes ]]; then
    set -- "${@/#opt-level=1/opt-level=0}"
fi
exec "$@"
"#;

/// Gives the variable that makes cargo use it, unless a person has a wrapper of their own, such as sccache.
pub(super) fn install(workspace: &Workspace) -> Result<Option<(String, PathBuf)>> {
    let script = workspace.cache.join("rustc-for-tests");
    if std::env::var_os(VARIABLE).is_some_and(|theirs| theirs != script) {
        return Ok(None);
    }
    cache::write_program(&script, SCRIPT)?;
    Ok(Some((VARIABLE.to_owned(), script)))
}
