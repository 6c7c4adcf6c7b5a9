//! The replicated machine: `apply(command)` over an ordered key-value store.
//!
//! ```text
//! log entry (Stamped > Envelope > Command or Operation) + store  ->  Batch + answer
//! every member applies the same entries in the same order  ->  the same state (I4)
//!
//! Command    members and people, JSON   heads, configurations, assignments, statuses, incidents, approvals
//! Operation  clients' sessions, prost   records by key, locks with queues
//! ```
//!
//! It stores heads, configurations, assignments, statuses, baselines, incidents, locks, people's decisions, memos and the
//! audit chain; for clients, it stores sessions, records, locks and their queue. Repairs and sessions share one hierarchy of
//! lock scopes, and exclude each other. Operations are too frequent to audit.
//! It reads no clock (time is in the entry), no randomness and no hash order; it never writes the store itself.

pub mod abilities;
pub mod audit;
mod bad_versions;
pub mod baseline;
mod client;
pub mod command;
pub mod compat;
mod discovered;
pub mod format;
mod git;
pub mod history;
mod hold;
mod incident;
mod lock;
pub mod machine;
pub mod memo;
pub mod operation;
mod people;
mod queue;
pub mod record;
mod records;
mod scope;
mod session;
pub mod sight;
pub mod staging;
pub mod store;
pub mod stored;
pub mod table;
mod targets;
mod transaction;
pub mod view;
mod wording;

pub use incident::MAX_ENDED_INCIDENTS;
pub use machine::{Applied, Halt, apply};

/// Lifetime of a proof that a member's state is the majority's. Less than `engine::fleet::SILENT_MS`, so a partitioned member
/// stops before its work is reassigned.
pub const CONFIRMED_MS: i64 = 3000;
