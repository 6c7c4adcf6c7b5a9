//! Compares desired and live objects: drift, apply order, pruning, and the health of single objects.
//!
//! ```text
//! rendered objects --stamp--> desired --\
//! live objects, scalers - ClusterState --> compare --> Comparison { request, out_of_sync, blocked }
//! what was applied ---- Inventory ------/      (an application that left Git: retire)
//!
//! live object --health::judge--> Verdict
//! ```
//!
//! It never writes, never calls a server and never guesses. An object that differs only in the server's notation (`1000m`
//! against `1`) is out of sync until a dry run proves it equal ([`KnownEqual`]).

pub mod compare;
mod first_sync;
mod generated;
pub mod health;
mod ignored;
pub mod leaf;
mod neighbours;
mod notes;
pub mod order;
pub mod prune;
mod readers;
pub mod scaled;
mod stages;
pub mod stamp;
pub mod waves;

pub use compare::{
    Blocked, ClusterState, Comparison, Complete, Desired, KnownEqual, LiveObjects, Notice, compare,
};
pub use generated::keep_generated;
pub use ignored::object_to_apply;
pub use neighbours::{Claim, Neighbours};
pub use notes::runs_once;
pub use prune::{Retired, deletion_token, retire};
pub use readers::STILL_IN_USE;
pub use scaled::{scale_target, scale_targets, wanted};
pub use stamp::stamp;

// Released names.
#[doc(hidden)]
pub use ignored::object_to_apply as asked;
