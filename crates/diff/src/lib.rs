//! Desired against live: what differs, what to apply in which order, what to prune, and how well one object is.
//!
//! ```text
//! rendered objects --stamp--> desired --\
//! live objects, scalers - ClusterState --> compare --> Comparison { request, out_of_sync, blocked }
//! what was applied ---- Inventory ------/      (an application that left Git: retire)
//!
//! live object --health::judge--> Verdict
//! ```
//!
//! It never writes, never asks a server and never guesses: an object that differs only in how the server writes a
//! value down (`1000m` against `1`) is out of sync until a dry run said otherwise ([`KnownEqual`]).

pub mod compare;
mod first_sync;
pub mod health;
mod kept;
pub mod leaf;
mod left;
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
pub use kept::keep_generated;
pub use left::asked;
pub use neighbours::{Claim, Neighbours};
pub use notes::runs_once;
pub use prune::{Retired, deletion_token, retire};
pub use readers::STILL_IN_USE;
pub use scaled::{scale_target, scale_targets, wanted};
pub use stamp::stamp;
