//! The symptoms of nodes, and whether a cluster can spare one.
//!
//! ```text
//! nodes, pods ──> Roster ─┬─ troubles ──> NodePressure, NodeNotReady, BadNode
//!                         │      └ room, eviction ──> the facts that a plan and its guard need
//!                         ├─ shortages ─> NoCapacity
//!                         └─ outage ────> many nodes, or a zone, at once
//! ```
//!
//! Guarantees: the same objects give the same notices. Their facts hold no figures that change with each pod, because every
//! change is replicated. If regraft cannot tell whether a pod fits elsewhere, it does not.

mod autoscaler;
mod capacity;
mod eviction;
mod headroom;
mod node;
mod pod;
mod resources;
mod room;
mod roster;
mod trouble;

pub use autoscaler::Autoscaler;
pub use capacity::{Pools, shortages};
pub use headroom::{FullQuota, Headroom};
pub(crate) use node::{Holder, NodeProblem};
pub use pod::Pod;
#[doc(hidden)]
pub use roster::MassFailure as Outage;
pub use roster::{Depth, MassFailure, News, Roster};
pub use trouble::{Survey, troubles};
