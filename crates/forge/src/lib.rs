//! Pull requests, comments and commit statuses on GitHub, GitLab, Gitea and Forgejo.
//!
//! ```text
//! Story, Record, what the forge says ──> proposal::next (pure) ──> Step ──> Forge ──> GitHub, GitLab, Gitea, Forgejo
//! targets at a head ───────────────────> status::Board (pure) ──> Status ──┤
//! findings on a person's branch ───────> dry_run::Review ───────> comment ─┘
//! ```
//!
//! Every call of a [`Forge`] blocks, and has a bound of time and of size. Never: reads a clock, approves a review, follows
//! a redirect, or sends the token to a URL that an answer names.
#![forbid(unsafe_code)]

mod app;
mod client;
pub mod dry_run;
pub mod effect;
mod error;
pub mod owners;
mod project;
pub mod proposal;
pub mod release;
pub mod status;
pub mod text;

pub use app::{AppTokens, GitHubApp};
pub use client::protected::{Merge, Protection};
pub use client::review_status::{Candidate, Pipeline, StatusTarget};
pub use client::{Account, Comment, Forge, Pull, PullState, Token};
pub use error::{Credential, Error};
pub use project::{Kind, Project};
