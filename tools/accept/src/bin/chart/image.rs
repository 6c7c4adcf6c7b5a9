//! The image under test. There is no registry: nodes import its archive.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use regraft_testbed::realnode::Node;
use regraft_testbed::{Binary, Program};
use serde_json::Value;

/// Where the manual and the plain manifests expect it.
pub(crate) const REPOSITORY: &str = "registry.example.com/regraft";
/// The chart's default tag.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The tag that an upgrade goes to. It names the same image; `cargo xtask accept upgrade` mixes two versions.
pub(crate) const NEXT: &str = "next";

#[derive(Clone)]
pub(crate) struct Image {
    pub(crate) archive: PathBuf,
    /// Its name in the archive.
    name: String,
}

impl Image {
    /// Packs the programs under test into `dir`.
    pub(crate) fn pack(dir: &Path) -> Result<Self> {
        let (regraft, archive) = (Binary::Regraft.path()?, dir.join("regraft.tar"));
        let itself = std::env::current_exe().context("find this program")?;
        Program::new(itself.with_file_name("ship"))
            .args(["image", "--regraft"])
            .args([regraft, "--builder".into(), Binary::Builder.path()?])
            .args([Path::new("--output"), &archive])
            .run()?;
        Self::read(&archive)
    }

    pub(crate) fn read(archive: &Path) -> Result<Self> {
        let find = || format!("find the image archive {}", archive.display());
        let archive = archive.canonicalize().with_context(find)?;
        let tar = Program::new("tar").args(["--extract", "--to-stdout", "--file"]);
        let index = tar.args([&archive]).args(["index.json"]).run()?;
        let index: Value = serde_json::from_str(&index).context("read the image's index.json")?;
        let name = index["manifests"][0]["annotations"]["io.containerd.image.name"].as_str();
        let name =
            name.context("the archive names no image: pack it with `cargo xtask package`")?;
        let name = name.to_owned();
        Ok(Self { archive, name })
    }

    /// Gives it the names that it would have after a push to [`REPOSITORY`].
    pub(crate) fn tag(&self, node: &Node) -> Result<()> {
        for tag in [VERSION, NEXT] {
            node.tag_image(&self.name, &format!("{REPOSITORY}:{tag}"))?;
        }
        Ok(())
    }
}
