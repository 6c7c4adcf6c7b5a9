//! Messages to chats, pagers, webhooks, Kafka and mailboxes.
//!
//! ```text
//! View ─> Subject ─┐                        claim                      confirm
//! Routes ──────────┼─> Planner::due ─> Due ───────> Message ─> Channel ───────> Record
//! Record ──────────┘                         Story ───┘
//! ```
//!
//! The planner is level-triggered: it compares how a subject stands with what one receiver has got. The caller stores the
//! records, so any member can go on after a crash.
//!
//! Never: reads a clock, stores anything, or retries. Only [`Channel::send`] touches the network.
#![forbid(unsafe_code)]

pub mod channel;
mod error;
mod escalation;
mod freeze;
mod hours;
mod lost_sources;
mod message;
mod pace;
mod pages;
mod plan;
mod record;
mod route;
mod sickness;
mod subject;

pub use channel::{Channel, Receiver, Secret};
pub use error::Error;
pub use hours::{Hours, HoursError};
pub use message::{Links, Message, Words};
pub use pace::Pacer;
pub use pages::MemberFault;
#[doc(hidden)]
pub use pages::MemberFault as Fault;
pub use plan::{Due, Planner, Style, Tidying};
pub use record::{Change, Claim, Record, Status};
pub use route::{Route, Topic};
pub use subject::{About, Kind, Known, Standing, Subject, Subjects, Turn, subjects};
