//! Shows applications and incidents to kubectl users: read-only custom resources, and Events on workloads.
//!
//! ```text
//! View ─> duty: my clusters ─> picture: objects and notices ─> writer (a task and a connection for each cluster)
//!                 commits, links ──┘                             ├─ collection: compares with the watch, writes
//!                                                                └─ notices: creates each Event once
//! ```
//!
//! Guarantees: one member writes for a cluster, and only with fresh proof of the majority. Every member draws the same picture
//! of a state, so a restart or a take-over writes nothing (I6). The engine hears nothing from here.
//! This crate never changes a workload.
//! Assumptions: people install the definitions. Every member has the same `mirror` for a cluster.
//! Errors: a writer logs a refusal once, with the next action, and retries by itself.

mod application;
mod collection;
mod duty;
mod incident;
mod notice;
mod obstacles;
mod picture;
#[cfg(test)]
mod tests;
mod text;
mod writer;
mod writers;

pub use duty::Me;
pub use picture::{Facts, Links, Picture};
pub use text::ITEMS_MAX;
pub use writers::{Count, Writers, is_fresh};
