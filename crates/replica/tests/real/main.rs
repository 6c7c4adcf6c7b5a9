//! Members in this process, with real disks, certificates and connections.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that cannot go on has failed"
)]

mod backup;
mod baselines;
mod client;
mod cluster;
mod full_disk;
mod members;
mod programs;
mod refusals;
mod security;
mod store;
mod support;
