//! jemalloc for development builds. Debian has the locked version, which cargo would compile for a minute and a half.

use std::path::PathBuf;

use super::cxx;
use crate::run;

pub(super) const VARIABLE: &str = "JEMALLOC_OVERRIDE";

/// Gives the variable that makes tikv-jemalloc-sys link the system's archive; none if the system has none.
pub(super) fn find() -> Option<(String, PathBuf)> {
    let found = run::captured(cxx().arg("-print-file-name=libjemalloc_pic.a")).ok()?;
    let archive = PathBuf::from(found.trim());
    // For a file that it does not find, the compiler repeats the name.
    archive
        .is_absolute()
        .then(|| (VARIABLE.to_owned(), archive))
}
