//! The time that an ordinary restart gets before its failures count. A short `confirmFor` must not turn a restart into an outage.
//!
//! Both times grow with `confirmFor` up to a limit, because somebody who waits only for seconds expects quick restarts too.

use crate::finding::FailureClass;
use crate::time::{Seconds, Timestamp};

/// Few programs take longer to start.
const SLOW_START: Seconds = Seconds(120);
/// DNS caches and the health checks of proxies commonly take 30 seconds, and metrics then need three scrapes to show the end.
const SLOW_RECONNECT: Seconds = Seconds(75);
/// Restarts delay the response to an outage by no more than this time from its onset, however often pods come and go.
pub const LONGEST: Seconds = Seconds(SLOW_START.0 + SLOW_RECONNECT.0);

/// A crashed container starts again within this time: the kubelet's longest back-off, and a bit.
pub const LONGEST_BACK_OFF: Seconds = Seconds(330);

/// How long pods may be unready without any other sign of a failure. It is never shorter than `confirmFor`.
#[must_use]
pub fn start_time(confirm_for: Seconds) -> Seconds {
    let scaled = Seconds(confirm_for.0.saturating_mul(4));
    scaled.min(SLOW_START).max(confirm_for)
}

/// How long callers may seem to fail after a workload has a ready pod again.
#[must_use]
pub fn reconnect_time(confirm_for: Seconds) -> Seconds {
    Seconds(confirm_for.0.saturating_mul(3)).min(SLOW_RECONNECT)
}

/// When pods that crashed for a fault must be well again, after the commit of its repair.
#[must_use]
pub fn recovery_deadline(committed_at: Timestamp, confirm_for: Seconds) -> Timestamp {
    committed_at.plus(LONGEST_BACK_OFF).plus(confirm_for)
}

/// How long pods must fail in this way until that counts.
#[must_use]
pub fn confirmation_time(class: FailureClass, confirm_for: Seconds) -> Seconds {
    match class {
        // Its controller has waited long enough already.
        FailureClass::ProgressDeadlineExceeded | FailureClass::RolloutAborted => Seconds(0),
        FailureClass::NotReady => start_time(confirm_for),
        _ => confirm_for,
    }
}
