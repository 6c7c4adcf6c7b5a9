//! What receivers are due, how each channel shapes it, and what real servers make of it.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod channels;
mod crashes;
mod ending;
mod freeze;
mod lost_sources;
mod planning;
mod servers;
mod sickness;
mod timing;
mod world;
