//! Members that rejoin by themselves after the loss of their disk.
//!
//! ```text
//! seat 2 (an address and a certificate):   member 2 ── disk lost ──> member 102 ── disk lost ──> member 202
//!
//! empty folder ─ ask the other seats ─> choice: first id | next id | wait ─> start ─> the leader swaps the vote
//! ```
//!
//! - Expected flow: [`take_seat`] gives the configuration with the id to run under, and
//!   [`Replica::start_seated`](crate::Replica::start_seated) runs it.
//! - Guarantees: an id that may have voted never runs on another disk. An empty member neither forms a cluster nor votes
//!   before the others have answered. The vote moves by one joint change, which the remaining majority commits. No data
//!   is deleted.
//! - Assumptions: all members name the same seats, and one process at most runs at a seat's address.
//! - Errors: [`Error`](crate::Error) for this member's own files and listener. Everything else is a reason to wait.

mod ask;
mod choice;
mod swap;
mod take;

pub(crate) use ask::Answering;
pub(crate) use swap::follow;
pub use take::take_seat;

/// Seats are the ids below this. Each new member of a seat has an id that is higher by this.
pub const SEATS_END: u64 = 100;

/// The seat of a member that rejoins by itself.
#[must_use]
pub fn seat_of(id: u64) -> u64 {
    id % SEATS_END
}

/// How the ids of members relate to their certificates and addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ids {
    /// Each id has its own.
    Own,
    /// All members of a seat have those of the seat.
    Seated,
}

impl Ids {
    /// The id in a member's certificate.
    pub(crate) fn certified(self, id: u64) -> u64 {
        match self {
            Self::Own => id,
            Self::Seated => seat_of(id),
        }
    }
}
