//! Members as real processes, and the command line as a person uses it.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod agent;
mod backup;
mod certificates;
mod clusters;
mod data;
mod empty_lists;
mod git_outage;
mod github_app;
mod health;
mod isolation;
mod keys;
mod lock;
mod moving;
mod oversized;
mod received;
mod refusals;
mod regions;
mod rejoin;
mod released;
mod replace;
mod set_aside;
mod signed;
mod single;
mod stopping;
mod support;
mod trio;
