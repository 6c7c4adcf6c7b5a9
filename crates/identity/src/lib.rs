//! Who somebody is: the certificates by which members and clients of one cluster know each other.
//!
//! ```text
//! Authority --> certificate files --> Tls --> incoming: Connection --> Peer, in every request
//!                                      |
//!                                      +----> connect: only to who was meant
//! ```
//!
//! [`Authority`] signs; [`Tls`] is one side of mutual TLS and reads its files again while it is used; [`incoming`] gives
//! a gRPC server the connections whose certificate was verified, [`accept`] those that show it in another way.
//!
//! Never: decides what somebody may do, or judges certificates by another clock than the machine's.
#![forbid(unsafe_code)]

mod agent;
mod authority;
mod error;
mod listener;
mod name;
mod tls;

pub use agent::AgentTls;
pub use authority::{Authority, AuthorityPem, Files, Overwrite};
pub use error::Error;
pub use listener::{Connection, Guard, Shaking, Verified, accept, incoming};
pub use name::{ClientRole, Identity, check_cluster_id, check_member_id};
pub use tls::{Peer, Tls, TlsPaths, provider};
