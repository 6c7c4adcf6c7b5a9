//! The two programs as they are shipped.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::run;
use crate::tree::{Content, Tree};

pub(crate) struct Programs {
    pub(crate) regraft: Content,
    pub(crate) builder: Content,
}

impl Programs {
    /// Reads both, and strips regraft. Go's linker has stripped the builder.
    pub(crate) fn read(regraft: &Path, builder: &Path) -> Result<Self> {
        let folder = tempfile::tempdir().context("create a temporary folder")?;
        let stripped = folder.path().join("regraft");
        let mut strip = Command::new("strip");
        strip.args(["--remove-section=.comment", "-o"]);
        run::captured(strip.arg(&stripped).arg(regraft))?;
        Ok(Self {
            regraft: run::read(&stripped)?.into(),
            builder: run::read(builder)?.into(),
        })
    }

    /// Both in one folder: regraft looks for the builder beside itself.
    pub(crate) fn tree(&self) -> Tree {
        let mut tree = Tree::default();
        tree.program("regraft", self.regraft.clone());
        tree.program("regraft-builder", self.builder.clone());
        tree
    }
}
