//! Sources from real servers on loopback, as a build sees them.
#![cfg(test)]

mod charts;
mod credentials;
mod git;
mod kustomize;
mod redirects;
mod signed;
mod world;
