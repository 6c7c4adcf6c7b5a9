//! The cluster edge against a real API server, etcd, controllers and nodes played by KWOK.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "all of this is tests, and a test ends by panicking"
)]

mod account;
mod admission;
mod adopting;
mod applying;
mod connection;
mod controllers;
mod direct;
mod foreign;
mod letting_go;
mod moving_in;
mod permissions;
mod reading;
mod refusals;
mod succession;
mod watching;
mod world;
