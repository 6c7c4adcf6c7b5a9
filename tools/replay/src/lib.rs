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

pub use regraft_plays::recordings;

pub use crate::member::{backtest, replay};
pub use crate::score::{Outcome, Score};
