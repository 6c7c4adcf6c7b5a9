//! Follows the applications that Flux or Argo CD deploys.
//!
//! ```text
//! hubs ─> discovery ─ leader records ─> state ─> applications with recipes ─> `fleet` builds them like its own
//!   └───> follower: which revision runs? ─> its objects, a SyncResult ─> `assess`, `heal`
//! ```
//!
//! Guarantees: nothing here applies or deletes an object. The only writes are the nudges that the configuration allows.

mod discovery;
mod follower;
mod nudges;
mod other_side;
mod past;
mod release;
mod remotes;
mod rendering;
mod revision;
mod scene;
mod templates;
mod verified_files;

pub(crate) use discovery::Discovery;
pub(crate) use follower::{Followed, Follower};
pub(crate) use release::blocked_by_pod;
