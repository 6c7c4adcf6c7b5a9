//! Tries what is shipped as users run it. Each driver is a binary of this crate, and `cargo xtask accept` starts it.
//!
//! ```text
//! driver ─┬─ Load ── writes through regraft-client ─> members ── read back ─> Verdict ─┐
//!         └─ steps, checks, figures ──────────────────────────────────────────────────┴─> Report ─> table or JSON
//! ```
//!
//! A figure never fails a run: it depends on the machine. A lost write or a failed check does.

pub mod load;
pub mod report;
