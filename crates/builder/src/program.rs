//! Where the helper program is.

use crate::error::Error;
use std::path::{Path, PathBuf};

/// Names the program for whoever keeps it elsewhere.
const VARIABLE: &str = "REGRAFT_BUILDER";
/// Beside regraft, or on the PATH.
const NAME: &str = "regraft-builder";

/// The helper program, by its path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program(pub PathBuf);

impl Program {
    /// Looks in `$REGRAFT_BUILDER`, then for `regraft-builder` beside this executable, then on the PATH.
    ///
    /// # Errors
    /// [`Error::Missing`].
    pub fn find() -> Result<Self, Error> {
        if let Some(named) = std::env::var_os(VARIABLE).filter(|it| !it.is_empty()) {
            // A wrong path is told when it is started: another program would hide the mistake.
            return Ok(Self(named.into()));
        }
        let own = std::env::current_exe().ok();
        let beside = own.as_deref().and_then(Path::parent);
        let beside = beside.map(|folder| folder.join(NAME));
        let path = std::env::var_os("PATH").unwrap_or_default();
        let on_path = std::env::split_paths(&path).map(|folder| folder.join(NAME));
        let mut places = beside.clone().into_iter().chain(on_path);
        match places.find(|it| it.is_file()) {
            Some(found) => Ok(Self(found)),
            None => Err(Error::Missing {
                variable: VARIABLE,
                beside,
                name: NAME,
            }),
        }
    }
}
