//! `regraft serve`: a member, from its configuration file to its last breath.
//!
//! ```text
//!  follow: state changes, role, ticks ─┐                       ┌─> propose ─> replica
//!  git, clusters: answers ─────────────┴─> engine ─> runner ───┼─> git (a thread a repository)
//!                                            ^                 └─> clusters (a bulkhead each)
//!  admin (gRPC), http: questions ────────────┤
//!  receive: metrics of senders ──> meter ────┘
//! ```
//!
//! Only [`engine`] decides and only [`runner`] acts; [`announce`] logs what was decided and done. Queues are
//! bounded; the engine never waits for one: what does not fit is answered as failed and asked for again.

mod admin;
mod admit;
mod agents;
mod alerts;
mod announce;
mod certificates;
mod clusters;
mod connections;
mod documents;
mod engine;
mod follow;
mod forge;
mod gate;
mod generated;
mod git;
mod hand;
mod handover;
mod http;
mod inbox;
mod intake;
mod keep;
mod live;
mod log_stores;
mod member;
mod memos;
mod meter;
mod metrics;
mod mirror;
mod notify;
mod prepare;
mod probe;
mod propose;
mod recall;
mod receive;
mod reconfigure;
mod records;
mod refusal;
mod releases;
mod rights;
mod runner;
mod secret;
mod set_aside;
mod staged;
mod stalls;
mod start;
mod state;
mod web;
mod webhook;

pub use metrics::{MetricDescription, describe_metrics};
pub use prepare::replica_config;
pub(crate) use start::bind;

use crate::log;
use regraft_config as config;
use regraft_process::failure::{Exit, Failure};
use std::path::Path;

/// Threads for everything that does not block: two cores are enough for a thousand applications.
const WORKER_THREADS: usize = 2;
/// Threads for name resolution and files; Git and the engine have their own.
const BLOCKING_THREADS_MAX: usize = 8;
/// Stack of each: deep recursion happens nowhere.
const STACK_BYTES: usize = 1024 * 1024;

/// What libgit2 takes for its home, below the data folder.
const GIT_HOME: &str = "git/.home";

/// What a member does on an empty data folder.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum EmptyFolder {
    /// It starts with an empty state.
    Start,
    /// It waits until `regraft restore` has filled it.
    AwaitRestore,
}

/// Runs a member until a signal stops it.
pub fn run(path: &Path, empty: EmptyFolder) -> Result<(), Failure> {
    if let Some(folder) = config::data_dir(path) {
        // Before anything else uses Git, and before there are threads.
        regraft_repo::ask_for_known_types(&folder.join(GIT_HOME));
    }
    let config = config::read(path, config::Purpose::Run)
        .map_err(|problems| Failure::problems(&problems))?;
    log::init(config.log_format, &config.log_level)?;
    for warning in &config.warnings {
        tracing::warn!(
            at = %warning.location,
            reason = warning.reason,
            next = warning.action,
            "{}",
            warning.message
        );
    }
    runtime()?.block_on(start::serve(config, empty))
}

/// The runtime of a member or an agent.
pub fn runtime() -> Result<tokio::runtime::Runtime, Failure> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(WORKER_THREADS)
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .thread_stack_size(STACK_BYTES)
        .thread_name("regraft")
        .enable_all()
        .build()
        .map_err(|error| {
            Failure::of(
                Exit::Failed,
                "NoRuntime",
                &error,
                "check the limits on threads and open files (`ulimit -u`, `ulimit -n`)",
            )
        })
}
