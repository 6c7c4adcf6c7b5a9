//! Format 2: the requests of client sessions, in an encoding that is cheap to read and write.
//!
//! ```text
//! Envelope { actor, format: 2, operation: Operation { session, slot, sequence, request } }  ->  Answer
//! ```
//!
//! [`Request::OpenSession`], [`Request::CloseSession`], [`Request::ExpireSession`], [`Request::RaiseFormat`] and
//! [`Request::NoteMembers`] leave the operation's own `session`, `slot` and `sequence` zero. All others name the
//! session they belong to, one of its [`SLOTS`] slots, and the next sequence of that slot, from 1. A slot has one
//! request at a time: the next one is sent when the one before was answered. So a request of unknown outcome is sent
//! again, byte for byte, and is applied once.

use crate::command::{NEWEST_FORMAT, OPERATION_FORMAT};
use bytes::Bytes;
use regraft_model::words;

/// Slots of a session: the most requests that it can have under way at a time.
pub const SLOTS: u32 = 64;
/// Shortest time to live of a session, milliseconds: longer than a leader election.
pub const TTL_MIN_MS: u64 = 1_000;
/// Longest time to live of a session, milliseconds: a day, for a lock that a person holds without keepalives.
pub const TTL_MAX_MS: u64 = 86_400_000;
/// Most sessions that are open: each keeps up to [`SLOTS`] answers of some hundred bytes.
pub const SESSIONS_MAX: u64 = 10_000;
/// Most bytes of a record's key.
pub const KEY_BYTES_MAX: usize = 512;
/// Most bytes of a record's value: an entry of the log stays far below the largest message between members.
pub const VALUE_BYTES_MAX: usize = 256 * 1024;
/// Most locks and queued requests of one session: ending it releases all of them in one command.
pub const LOCKS_PER_SESSION_MAX: usize = 256;
/// Most queued requests of all sessions: each release scans all of them.
pub const WAITING_MAX: u64 = 1_024;
/// Most holders of one counted lock: they are one record.
pub const PERMITS_MAX: u32 = 256;
/// Most budgets of one request: one for each level that a service lies below, and one for itself.
pub const BUDGETS_MAX: usize = 4;

/// A client's request, with its session and sequence.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Operation {
    /// The session it belongs to.
    #[prost(uint64, tag = "1")]
    pub session: u64,
    /// The slot, below [`SLOTS`].
    #[prost(uint32, tag = "2")]
    pub slot: u32,
    /// Number within the slot, from 1, rising by one.
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    /// The request.
    #[prost(oneof = "Request", tags = "4, 5, 6, 7, 8, 9, 10, 11, 12")]
    pub request: Option<Request>,
}

/// The kinds of requests.
#[derive(Clone, PartialEq, Eq, prost::Oneof)]
pub enum Request {
    /// Opens a session of the envelope's actor.
    #[prost(message, tag = "4")]
    OpenSession(OpenSession),
    /// Ends a session. The caller checks that the actor may end it.
    #[prost(message, tag = "5")]
    CloseSession(CloseSession),
    /// Ends a session that has been silent for its time to live.
    #[prost(message, tag = "6")]
    ExpireSession(ExpireSession),
    /// Writes a record.
    #[prost(message, tag = "7")]
    Put(Put),
    /// Deletes a record.
    #[prost(message, tag = "8")]
    Delete(Delete),
    /// Requests a lock.
    #[prost(message, tag = "9")]
    Acquire(Acquire),
    /// Releases a lock, or leaves its queue.
    #[prost(message, tag = "10")]
    Release(Release),
    /// Records that every member reads a newer format.
    #[prost(message, tag = "11")]
    RaiseFormat(RaiseFormat),
    /// Audits a change of members.
    #[prost(message, tag = "12")]
    NoteMembers(NoteMembers),
}

/// Records that every member reads `format`. From now on it may be proposed, and an older member halts. Answered with
/// [`Done`], also on a repeat.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct RaiseFormat {
    /// At most [`NEWEST_FORMAT`].
    #[prost(uint32, tag = "1")]
    pub format: u32,
}

/// Audits a change of members by the envelope's actor. Answered with [`Done`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NoteMembers {
    /// The member that it is about.
    #[prost(uint64, tag = "1")]
    pub member: u64,
    /// The audit reason, for example `MemberRemoved`.
    #[prost(string, tag = "2")]
    pub reason: String,
    /// The message.
    #[prost(string, tag = "3")]
    pub message: String,
}

/// Opens a session. Answered with [`Opened`]. If the answer is lost, the client has no id, and the session expires unused.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct OpenSession {
    /// Its time to live, milliseconds, from [`TTL_MIN_MS`] to [`TTL_MAX_MS`].
    #[prost(uint64, tag = "1")]
    pub ttl_ms: u64,
}

/// Ends a session, and releases its locks and queued requests. Answered with [`Done`]; a session that has already ended is
/// refused as [`RefusalReason::SessionExpired`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct CloseSession {
    /// The session.
    #[prost(uint64, tag = "1")]
    pub session: u64,
}

/// Ends a silent session, unless it was used after the leader's decision.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ExpireSession {
    /// The session.
    #[prost(uint64, tag = "1")]
    pub session: u64,
    /// The leader's applied index when it found the session silent. If the session has a later operation, this request is
    /// refused as [`RefusalReason::SessionInUse`].
    #[prost(uint64, tag = "2")]
    pub last_heard: u64,
}

/// Writes a record. Answered with [`Written`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Put {
    /// 1 to [`KEY_BYTES_MAX`] bytes.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    /// At most [`VALUE_BYTES_MAX`] bytes.
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
    /// Only when the record has this revision; 0: only when there is no such record.
    #[prost(uint64, optional, tag = "3")]
    pub expected: Option<u64>,
}

/// Deletes a record, if there is one. Answered with [`Written`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Delete {
    /// Its key.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    /// Only when the record has this revision.
    #[prost(uint64, optional, tag = "2")]
    pub expected: Option<u64>,
}

/// Requests a lock. Answered with [`Granted`] or [`Queued`]. A session has at most one lock or queued request for a scope.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Acquire {
    /// Its scope: a `regraft_model::LockScope` as text.
    #[prost(string, tag = "1")]
    pub scope: String,
    /// Most holders of exactly this scope, this one included. All holders must agree on it. 0 means 1.
    #[prost(uint32, tag = "2")]
    pub permits: u32,
    /// At most [`BUDGETS_MAX`].
    #[prost(message, repeated, tag = "3")]
    pub budgets: Vec<Budget>,
    /// Whether to queue if the lock is not free.
    #[prost(enumeration = "Wait", tag = "4")]
    pub wait: i32,
}

/// The most live locks below a level.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Budget {
    /// A scope that the requested one lies below, or itself, as text.
    #[prost(string, tag = "1")]
    pub level: String,
    /// Most live locks below `level` or on it, the requested one included; at least 1.
    #[prost(uint32, tag = "2")]
    pub most: u32,
}

/// The behaviour of a request when the lock is not free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Enumeration)]
#[repr(i32)]
pub enum Wait {
    /// It is refused as [`RefusalReason::Busy`].
    Try = 0,
    /// It takes the last place of the queue; [`Release`] leaves it.
    Queue = 1,
}

/// Releases a lock, or leaves its queue. Answered with [`Done`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Release {
    /// The requested scope, as text.
    #[prost(string, tag = "1")]
    pub scope: String,
}

/// The machine's answer to an [`Operation`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Answer {
    /// The outcome; none if only a newer version knows it.
    #[prost(oneof = "Outcome", tags = "1, 2, 3, 4, 5, 6")]
    pub outcome: Option<Outcome>,
}

/// The kinds of answers.
#[derive(Clone, PartialEq, Eq, prost::Oneof)]
pub enum Outcome {
    /// A session was opened.
    #[prost(message, tag = "1")]
    Opened(Opened),
    /// A record was written or deleted.
    #[prost(message, tag = "2")]
    Written(Written),
    /// A lock was granted.
    #[prost(message, tag = "3")]
    Granted(Granted),
    /// The request waits for a lock.
    #[prost(message, tag = "4")]
    Queued(Queued),
    /// Done.
    #[prost(message, tag = "5")]
    Done(Done),
    /// Refused; nothing changed.
    #[prost(message, tag = "6")]
    Refused(Refused),
}

/// A session was opened.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Opened {
    /// Its id: the log index that opened it. Never used twice.
    #[prost(uint64, tag = "1")]
    pub session: u64,
    /// Its time to live, milliseconds.
    #[prost(uint64, tag = "2")]
    pub ttl_ms: u64,
}

/// A record was written or deleted.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Written {
    /// The log index that did it: the record's revision from now on.
    #[prost(uint64, tag = "1")]
    pub revision: u64,
    /// The revision the record had before; 0: there was none.
    #[prost(uint64, tag = "2")]
    pub previous: u64,
}

/// A lock was granted.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Granted {
    /// The log index that granted it.
    #[prost(uint64, tag = "1")]
    pub fence: u64,
}

/// A request waits. When it is granted, the session is among the holders of the scope, under the fence of the command that
/// freed it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Queued {
    /// Its position: the log index of the request. Smaller ones come first.
    #[prost(uint64, tag = "1")]
    pub ticket: u64,
    /// The number of overlapping requests before it.
    #[prost(uint64, tag = "2")]
    pub ahead: u64,
}

/// Done.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Done {}

/// A refusal.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Refused {
    /// A [`RefusalReason`] as its word.
    #[prost(string, tag = "1")]
    pub reason: String,
    /// The message.
    #[prost(string, tag = "2")]
    pub message: String,
    /// With [`RefusalReason::RevisionChanged`]: the revision found; 0: there is no such record.
    #[prost(uint64, tag = "3")]
    pub found: u64,
}

words! {
    /// Stable words for refusals of operations.
    pub enum RefusalReason {
        /// The session has ended, or never existed. Its unanswered requests may have been applied.
        SessionExpired => "SessionExpired",
        /// The session is another actor's.
        NotYours => "NotYours",
        /// The session was used after the leader found it silent.
        SessionInUse => "SessionInUse",
        /// The limit of open sessions is reached.
        TooManySessions => "TooManySessions",
        /// The slot has answered a later request already.
        StaleSequence => "StaleSequence",
        /// The slot has not seen the request before this one.
        OutOfOrder => "OutOfOrder",
        /// A length, a number or a name is not within its bounds.
        OutOfBounds => "OutOfBounds",
        /// The record has another revision than the expected one.
        RevisionChanged => "RevisionChanged",
        /// The scope overlaps a holder or a waiter, or a budget is used up.
        Busy => "Busy",
        /// The session itself holds or waits for an overlapping scope.
        AlreadyHeld => "AlreadyHeld",
        /// The holders of this scope use another number of permits.
        PermitsDiffer => "PermitsDiffer",
        /// The queue is full.
        QueueFull => "QueueFull",
        /// The session has reached its limit of locks and queued requests.
        TooManyLocks => "TooManyLocks",
        /// The session neither holds this scope nor waits for it.
        NotHeld => "NotHeld",
    }
}

impl Refused {
    /// The reason; none if only a newer version knows it.
    pub fn known_reason(&self) -> Option<RefusalReason> {
        let mut all = RefusalReason::ALL.iter().copied();
        all.find(|reason| reason.as_str() == self.reason)
    }
}

/// Takes the request out of an operation. Errors: a format or a request that this version does not know.
pub(crate) fn read(mut operation: Operation, format: u32) -> Result<(Operation, Request), String> {
    if format != OPERATION_FORMAT {
        return Err(format!("an operation in format {format}"));
    }
    let Some(request) = operation.request.take() else {
        return Err("an operation of an unknown kind".to_owned());
    };
    match &request {
        Request::Acquire(acquire) if Wait::try_from(acquire.wait).is_err() => {
            Err(format!("a lock with the unknown wait {}", acquire.wait))
        }
        Request::RaiseFormat(raise) if raise.format > NEWEST_FORMAT => Err(format!(
            "all others read format {}, which is newer than {NEWEST_FORMAT}",
            raise.format
        )),
        _ => Ok((operation, request)),
    }
}
