//! The harness is proved: each known bug, put back, breaks the promise that guards against it within 200 worlds.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

// `cargo xtask test` runs the tests of a module with this name at low priority.
mod simulation;
