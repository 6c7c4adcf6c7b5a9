//! Replays a recorded play through the real engine, state, builds and queries, in simulated time and with default settings.
//!
//! ```text
//! Recording ─ calm ─┬─ Git        a real clone, kustomize and Helm ─┐
//!                   ├─ Cluster    watch events and logs             ├─> Engine ─> Outcome ─> Score
//!                   └─ Meter      a real Prometheus ────────────────┘
//! ```
//!
//! A replay ends with regraft's first push, because the recording cannot show its effect.

mod calm;
mod cluster;
mod git;
mod member;
mod meter;
mod score;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

pub use crate::member::replay;
pub use crate::score::{Outcome, Score};

/// The recordings in a folder, in the order of their names.
///
/// # Errors
/// If the folder cannot be read.
pub fn recordings(folder: &Path) -> Result<Vec<PathBuf>> {
    let files = std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    let mut files: Vec<_> = files.flatten().map(|file| file.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "xz"));
    files.sort();
    Ok(files)
}
