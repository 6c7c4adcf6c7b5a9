//! Carries the confirmation of a failure across a short loss of sight, also to the member that takes the target over.
//!
//! Guarantees: only the time in which a member saw the failure counts, and only if the next look shows the same failure of the
//! same template (I7). After a break longer than `confirmFor`, or a new revision, the confirmation starts again.

use regraft_detect::Dwell;
use regraft_model::finding::TargetStatus;
use regraft_model::sight::Interruption;
use regraft_model::{Seconds, Timestamp};

/// The interruption of one target's confirmations.
#[derive(Debug, Default)]
pub(super) struct Interrupted {
    pending: Option<Interruption>,
    /// Whether this member knows more than the target's last report.
    is_own: bool,
}

impl Interrupted {
    /// Remembers how far the confirmations got, unless an interruption has begun already.
    pub(super) fn begin(&mut self, dwell: &Dwell, now: Timestamp) {
        let failures = dwell.seen_failures(now);
        if self.pending.is_none() && !failures.is_empty() {
            (self.pending, self.is_own) = (Some(Interruption { at: now, failures }), true);
        }
    }

    /// Takes over what the target's last member has reported.
    pub(super) fn follow(&mut self, before: &TargetStatus, status: &TargetStatus) {
        if !std::mem::replace(&mut self.is_own, true) {
            let record = before.sight_record.as_ref();
            self.pending = record.and_then(|record| record.interruption.clone());
        }
        if before.applied != status.applied {
            self.pending = None;
        }
    }

    /// The pods are in sight again.
    pub(super) fn end(&mut self, dwell: &mut Dwell, now: Timestamp, confirm_for: Seconds) {
        if let Some(Interruption { at, failures }) = self.pending.take()
            && now <= at.plus(confirm_for)
        {
            dwell.resume(failures, now);
        }
    }

    /// Forgets the interruption, because the length of the break is unknown.
    pub(super) fn discard(&mut self) {
        (self.pending, self.is_own) = (None, true);
    }

    /// Leaves the interruption in a status, for the next member.
    pub(super) fn report(&self, status: &mut TargetStatus) {
        if let Some(record) = &mut status.sight_record {
            record.interruption.clone_from(&self.pending);
        }
    }
}
