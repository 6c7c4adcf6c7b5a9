//! Replays a recorded play through the real engine, state, builds and queries, in simulated time.
//!
//! ```text
//! Recording ─ calm, future ─┬─ Git        a real clone, kustomize and Helm ─┐
//!                           ├─ Cluster    watch events and logs             ├─> Engine ─> Outcome ─> Score
//!                           └─ Meter      a real Prometheus ────────────────┘
//! ```
//!
//! A replay ends with regraft's first push, because the recording cannot show its effect.

mod calm;
mod cluster;
mod coincidence;
mod future;
mod git;
mod member;
mod meter;
mod outcome;
mod score;

pub use regraft_plays::recordings;

pub use crate::member::{backtest, replay};
pub use crate::outcome::Outcome;
pub use crate::score::Score;
