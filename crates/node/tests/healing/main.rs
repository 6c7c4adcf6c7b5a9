//! Answers to trouble that no release explains, with real members, API servers and Git. KWOK plays the nodes.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod admission;
mod backtest;
mod metrics;
mod nodes;
mod operations;
mod score;
mod security;
