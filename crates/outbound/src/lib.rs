//! HTTP calls to other services: forges, chats, pagers, Alertmanager, identity providers, registries.
//!
//! ```text
//! Request ─> Client::send ─> Answer (any status) ─ success() ─> Answer or Error (with its Retry class)
//! ```
//!
//! Every call blocks, and has a bound of time and of size. Errors name only the origin of a URL, because the path of a
//! webhook is its secret. Never: follows a redirect, retries, or sends a call for loopback through a proxy.
#![forbid(unsafe_code)]

mod agent;
mod authorities;
mod client;
mod error;
mod forward;
mod proxy;
mod tunnel;

pub use agent::{Patience, agent, is_loopback};
pub use authorities::machine_authorities;
pub use client::{Answer, Client, Request};
pub use error::{Error, Retry};
pub use proxy::{ProxyEnvironment, escaped_proxy};
pub use tunnel::{MalformedProxy, Tunnel};
pub use ureq::http::Method;
