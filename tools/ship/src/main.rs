//! Packs built programs: image, SBOM, tarball, Debian package and chart. `cargo xtask package` builds them and calls this.
//!
//! ```text
//! regraft, regraft-builder ─┬─ Programs ─┐
//! glibc, CA certificates ───┴─ System ───┼─> Tree ─> image, tarball, Debian package
//! crates, modules, archives ── Parts ────┴─> SBOM and notices, also inside each of them
//! ```
//!
//! Guarantee: the bytes depend only on the content of the inputs and on the commit. They do not depend on the clock, the
//! user, the folders or the times of files. It needs no container engine and no root.

mod chart;
mod debian;
mod dist;
mod image;
mod notices;
mod parts;
mod programs;
mod release;
mod run;
mod sbom;
mod system;
mod tree;

use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, Parser};

use crate::image::Name;
use crate::programs::Programs;
use crate::release::Release;
use crate::system::System;
use crate::tree::Tree;

/// Packs built programs of regraft.
#[derive(Parser)]
#[command(name = "ship")]
enum Command {
    /// Pack any build as an OCI archive, without an SBOM: for tests
    Image {
        #[command(flatten)]
        inputs: Inputs,
        /// The archive to write
        #[arg(long, value_name = "FILE")]
        output: PathBuf,
    },
    /// Pack a build of this checkout in every form
    Dist {
        #[command(flatten)]
        inputs: Inputs,
        /// The checkout that the programs were built from
        #[arg(long, value_name = "DIR")]
        checkout: PathBuf,
        /// A static library of this machine that is linked into regraft
        #[arg(long, value_name = "FILE")]
        linked: Vec<PathBuf>,
        /// The folder to write into
        #[arg(long, value_name = "DIR")]
        output: PathBuf,
    },
}

#[derive(Args)]
struct Inputs {
    /// The program regraft; it is packed without its symbols
    #[arg(long, value_name = "BIN")]
    regraft: PathBuf,
    /// The program regraft-builder
    #[arg(long, value_name = "BIN")]
    builder: PathBuf,
    /// The name of the image
    #[arg(long, value_name = "NAME:TAG", default_value = concat!("regraft:", env!("CARGO_PKG_VERSION")))]
    name: Name,
}

fn main() -> Result<()> {
    match Command::parse() {
        Command::Image { inputs, output } => {
            let programs = Programs::read(&inputs.regraft, &inputs.builder)?;
            let contents = image::Contents {
                programs: &programs,
                system: &System::of(&inputs.regraft)?.files,
                documents: &Tree::default(),
            };
            let archive = image::archive(&inputs.name, &Release::unnamed(), &contents)?;
            run::write(&output, &archive)
        }
        Command::Dist {
            inputs,
            checkout,
            linked,
            output,
        } => dist::write(&inputs, &checkout, &linked, &output),
    }
}
