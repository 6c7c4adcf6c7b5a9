//! Follows the applications that Flux or Argo CD deploys.
//!
//! ```text
//! hubs ─> discovery ─ leader records ─> state ─> applications with recipes ─> `fleet` builds them like its own
//!   └───> follower: which revision runs? ─> its objects, a SyncResult ─> `assess`, `heal`
//! ```
//!
//! Guarantees: nothing here applies an object. The only writes are the nudges and the deletions of pods that the configuration allows.

mod discovery;
mod follower;
mod hooks;
mod nudges;
mod old_build;
mod other_side;
mod past;
mod previous;
mod promotion;
mod release;
mod remotes;
mod rendering;
mod reports;
mod revision;
mod scene;
mod settling;
mod stuck_pods;
mod templates;
mod values;
mod verified_files;

pub(crate) use discovery::Discovery;
pub(crate) use follower::{Followed, Follower};
pub(crate) use scene::custom_resources;
