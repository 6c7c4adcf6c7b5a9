//! Charts and Git repositories that applications read besides the tracked repository.
//!
//! ```text
//!  Application, Chart.yaml, kustomization ─> Resolver ─> lock file ──> a person commits it
//!                                                         │ digests, commit ids
//!  registry, Helm repository, Git ──> downloads ──> store ─┴─> Mounted: the Files of one build
//! ```
//!
//! Expected flow: one [`Fetcher`] for the process, and [`Fetcher::mount`] before each build. `regraft lock` uses a
//! [`Resolver`]. For the applications of Flux and Argo CD, members keep the pins themselves.
//! Guarantees: regraft applies only content that its revision pins. With [`Waiting::Never`], no build waits for a server.
//! Credentials go only to the URL that they are configured for. Nothing of an archive is unpacked to the disk.
//! Errors: a missing pin or source is a problem with the file and line that ask for it.

mod access;
mod chart;
mod downloads;
mod error;
mod fetcher;
mod git;
mod http;
mod lock;
mod mount;
mod range;
mod reach;
mod redirects;
mod remote;
mod resolver;
mod revision;
mod store;
mod submodules;
mod unlocked;
mod upstream;
mod wanted;

pub use access::{Access, Redirects, Registry};
pub use fetcher::{Config, Fetcher, Waiting};
pub use mount::Mounted;
pub use resolver::{Locked, Pins, Resolver};
pub use revision::Revision;
pub use unlocked::running_version;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Each change under a lock is one step, so a panic leaves nothing half done.
fn locked<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}
