//! Git at the edge: hears where a branch is, reads trees without a checkout, and pushes one commit only if the branch
//! still is where the plan was made.
//!
//! ```text
//!  Config ── Address ── Connection ─(http, ssh, file)── the remote
//!                           │ fetch, push                  ▲ old tip must be the plan's parent
//!                           ▼                              │
//!  Repository ──────── bare clone ── View ── Snapshot, SourceTree, History, diff
//!        ├── commit(CommitRequest) ── tree edit by blob ── CommitOutcome
//!        └── remove(Removal) ── only what we wrote and nobody changed ── RemovalOutcome
//! ```
//!
//! It never checks out files, reads submodules, follows links out of the repository, runs hooks or other programs, reads
//! a person's `~/.gitconfig`, accepts a host key or certificate it cannot verify, forces a tracked branch, or reads a
//! clock.
//! The clone is a cache: a damaged one is cloned again into a fresh folder and swapped.
//!
//! All calls block; a caller with an async runtime puts them on its blocking threads. Every wait for the remote is
//! bounded by [`Config::patience`] since its last sign of life.

mod address;
mod branch;
mod certificate;
mod commit;
mod config;
mod connection;
mod credentials;
mod default_config;
mod error;
mod folders;
mod handles;
mod handshake;
mod history;
mod host_keys;
mod known_hosts;
mod links;
mod ls_refs;
mod marks;
mod message;
mod pinned;
mod probe;
mod push;
mod refusal;
mod removal;
mod repository;
mod search;
mod signature;
mod source;
mod ssh_poll;
mod store;
mod template;
mod tree;
mod tree_edit;
mod trial;
mod view;
mod watch;
mod working_copy;

#[cfg(test)]
mod tests;

pub use address::{Address, Transport};
pub use branch::Branch;
pub use config::{Config, Identity, Proxy, is_branch};
pub use credentials::{Credentials, CredentialsSource, Issuer, SecretSource};
pub use default_config::DefaultConfig;
pub use error::{Error, Failure, Operation};
pub use handles::KeptOpen;
pub use host_keys::{ask_for_known_types, keep_settings};
pub use pinned::{Hanging, Refs, Remote, pinned_tree};
pub use push::Permit;
pub use repository::{Fetched, Repository};
pub use signature::{Signer, Verifier};
pub use template::MessageTemplate;
pub use tree::Tree;
pub use working_copy::{Origin, WorkingCopy};
