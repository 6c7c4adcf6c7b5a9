//! The chart in `deploy/chart`, with the real Helm, the real `regraft` and a real control plane. No container runs here.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod cluster;
mod files;
mod helm;
mod manifests;
mod objects;
mod patches;
mod people;
mod pods;
mod refusals;
mod regions;
mod rights;
mod running;
