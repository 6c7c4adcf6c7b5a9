//! The manifests of an application, from a member's revision or from a person's working copy.
//!
//! ```text
//! revision ─────────────────┐
//! working copy ─> Sources ──┴─> Builds: mount sources, run kustomize or Helm, decrypt ─> files and objects for `render`
//! ```
//!
//! Members and commands build with the same code, so `regraft validate` finds the problems that a member would find.
//! This crate never contacts a cluster, never changes a repository, and gives no decryption key to a working copy.

mod builds;
mod misspelt;
mod reader;
mod rewritten;
mod sources;
#[cfg(test)]
mod tests;

pub use builds::{Builds, DecryptionKey, Made, is_unfinished};
pub use reader::Reader;
pub use sources::{Sources, alone, configured, errors, manifest_files, of_spec};
