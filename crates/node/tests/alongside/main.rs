//! Healing beside real Flux and real Argo CD.
//!
//! ```text
//! World: two clusters, one deployer, one member ─> a Team for each play, all at once: a namespace and a repository
//! ```
//!
//! | Variable | Effect |
//! |---|---|
//! | `REGRAFT_PLAYS=plain,wave` | runs only these plays |
//! | `REGRAFT_CHARTS=DIR` | plays other people's charts instead; see `public` |
//! | `REGRAFT_BY_HAND=1` | checks the plays instead of regraft: each fault must arrive, and end when a person reverts it |

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod answers;
mod argocd;
mod both;
mod causes;
mod commands;
mod delivery;
mod flux;
mod generators;
mod idle;
mod lost_cluster;
mod public;
mod published;
mod reach;
mod team;
mod world;
