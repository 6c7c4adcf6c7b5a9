//! Answers to trouble that no release explains, with real members, API servers and Git. KWOK plays the nodes.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod admission;
mod backtest;
mod blind_spots;
mod checks;
mod datadog;
mod disks;
mod kyverno;
mod log_store;
mod machines;
mod metrics;
mod nodes;
mod operations;
mod routes;
mod score;
mod security;
mod shop;
mod traces;
