//! `regraft`: one binary for members and for the people who talk to them.
//!
//! ```text
//! cli ─┬─ serve ─> replica (Raft) ─ changes ─> engine ─ effects ─> runner ─> git, clusters, proposals
//!      │              ^                           ^                               │
//!      │              └──────── proposals ────────┴──────────── events ───────────┘
//!      ├─ agent ─ dials in ─> a member's requests ─> the API server of its own cluster
//!      └─ everything else ─ gRPC ─> admin of any member
//! ```
//!
//! Deciding happens in `regraft-engine`; this crate reads the clock, starts tasks and performs what the engine
//! asks for. It never decides what is applied, planned or committed.

mod agent;
mod builds;
mod cli;
mod client;
mod log;
mod reload;
mod serve;
mod signals;

use regraft_config as config;
use regraft_process::{clock, failure};
use std::process::ExitCode;

/// Parsed JSON is many small allocations, and other threads free them. That took a fifth of a member's time with glibc.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    // rustls is built with two providers, and would refuse to choose. An error says that one is installed already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    cli::answer();
    match cli::run(cli::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            cli::complain(&failure.to_string());
            ExitCode::from(failure.exit as u8)
        }
    }
}
