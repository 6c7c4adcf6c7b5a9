//! Folders of kustomize and Helm to objects.
//!
//! ```text
//!  Files: one revision ──── what stands at a path? ──────────┐
//!    │  ▲                                                    │
//!    ▼  │ digests of what the last build read          helper program (Go, `builder/`)
//!  Builder ── build(files, folder, tool, options) ──────────>│ kustomize, Helm, variables
//!    │                                                       │
//!    └─> Built { objects with their places, problems, inputs } <┘
//! ```
//!
//! Expected flow: [`tool_of`] says whether a folder needs a build, [`Program::find`] where the helper is, and one
//! [`Builder`] serves all builds of this process for as long as it lives.
//! Guarantees: the helper sees only the files that it asks for, and can open nothing; a build that hangs, crashes or takes
//! too much memory costs nobody else more than a new helper; what is wrong with the input is a problem with its place, never
//! an [`Error`].
//! Assumptions: [`Files`] shows one revision, which does not change meanwhile.
//! Errors: the helper cannot be found, started or understood, or the files cannot be read.
//!
//! All calls block; a caller with an async runtime puts them on its blocking threads.

mod builder;
mod cache;
mod error;
mod files;
mod keys;
mod process;
mod program;
pub mod signature;
mod watchdog;
mod wire;

pub use builder::{Builder, Limits};
pub use error::Error;
pub use files::{Digest, Entry, Failure, Files, Found, Input, Inputs, Tool, tool_of};
pub use keys::{Decryption, Key};
pub use program::Program;
pub use regraft_model::build_options::{Helm, Image, Kustomize, Options, Patch, Target, Variables};

use regraft_model::release::ChartReads;
use regraft_model::{Location, Object, Problem};

/// What a folder gives.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Built {
    /// The objects, in the order in which the tool prints them.
    pub objects: Vec<BuiltObject>,
    /// What is wrong with the files or the options. With an error there are no objects.
    pub problems: Vec<Problem>,
    /// Everything that the build depends on: while it stays the same, so does the result.
    pub inputs: Inputs,
    /// What a chart reads of its release and its cluster.
    pub reads: ChartReads,
    /// For people: what the build of a chart took for these, if the options have no context.
    pub assumed: String,
    /// The images and the chart labels in `objects` that depend on a decrypted value.
    pub secret_references: Vec<String>,
}

/// An object and where it comes from.
#[derive(Clone, Debug, PartialEq)]
pub struct BuiltObject {
    /// The object as the tool gives it.
    pub object: Object,
    /// Where it is written before the build: a file of a base, a template, or the generator in a kustomization.
    pub location: Location,
}
