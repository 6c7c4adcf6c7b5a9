//! Waits until the live objects, the deployer's report and the files agree.
//!
//! Expected flow: the deployer writes a workload, reports its revision, and regraft reads that revision, in any order. Until all
//! three agree, the target is **unsettled** and is not assessed: a new failure would count against the old files.
//! Guarantees: a target is unsettled for [`MAX_UNSETTLED`] at most. After that, its changes count as having no commit.

use super::release::REPORT_LAG;
use regraft_model::deployer::Side;
use regraft_model::{Revision, Seconds, Timestamp};

/// The longest wait for a busy deployer, or for Git.
const MAX_UNSETTLED: Seconds = Seconds(60);

/// The state of one target. Each time is the start of its wait.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum Settling {
    #[default]
    Settled,
    /// It waits for Git or for the deployer's report.
    Waiting(Timestamp),
    /// It has asked the leader to follow the other side, which has moved since this revision.
    Turning(Timestamp, (Side, Revision)),
    /// Git is still unread, and the target is assessed without it.
    TimedOut(Timestamp),
}

/// How the live objects, the report and the files disagree.
pub(super) enum Disagreement {
    None,
    /// The deployer runs a revision that this member has not read.
    Unread,
    /// The deployer has changed an object, and no known commit accounts for that.
    Surprise,
    /// The same with new values, while the deployer is still at work.
    Applying,
    /// The same, after a commit to the other side.
    OtherSide((Side, Revision)),
}

impl Settling {
    pub(super) fn advance(&mut self, disagreement: Disagreement, now: Timestamp) {
        // The clock may have been set back.
        let since = self.since().unwrap_or(now).min(now);
        let is_over = now >= since.plus(MAX_UNSETTLED);
        *self = match (std::mem::take(self), disagreement) {
            (_, Disagreement::Unread) if is_over => Self::TimedOut(since),
            _ if is_over => Self::Settled,
            (Self::Turning(_, side), _) => Self::Turning(since, side),
            (_, Disagreement::None) => Self::Settled,
            _ if now < since.plus(REPORT_LAG) => Self::Waiting(since),
            (_, Disagreement::Unread | Disagreement::Applying) => Self::Waiting(since),
            (_, Disagreement::OtherSide(side)) => Self::Turning(since, side),
            (_, Disagreement::Surprise) => Self::Settled,
        };
    }

    /// Ends the turn to a side whose files have been read. Returns whether there was one.
    pub(super) fn arrive(&mut self, side: Side) -> bool {
        match *self {
            Self::Turning(since, (asked, _)) if asked == side => *self = Self::Waiting(since),
            _ => return false,
        }
        true
    }

    pub(super) fn is_unsettled(&self) -> bool {
        matches!(self, Self::Waiting(_) | Self::Turning(..))
    }

    pub(super) fn since(&self) -> Option<Timestamp> {
        match self {
            Self::Settled => None,
            Self::Waiting(since) | Self::Turning(since, _) | Self::TimedOut(since) => Some(*since),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(steps: impl IntoIterator<Item = (i64, Disagreement)>) -> Settling {
        let mut state = Settling::Settled;
        for (second, disagreement) in steps {
            state.advance(disagreement, Timestamp(second * 1000));
        }
        state
    }

    #[test]
    fn every_wait_ends() {
        use Disagreement::{Applying, OtherSide, Surprise, Unread};
        let other = || OtherSide((Side::Definition, "abc".into()));
        assert!(after([(0, Surprise), (7, Surprise)]).is_unsettled());
        assert_eq!(after([(0, Surprise), (8, Surprise)]), Settling::Settled);
        assert!(after([(0, Applying), (59, Applying)]).is_unsettled());
        assert_eq!(
            after([(0, Unread), (60, Unread), (61, Unread)]),
            Settling::TimedOut(Timestamp(0))
        );
        assert_eq!(
            after([(0, other()), (8, other()), (60, other())]),
            Settling::Settled
        );

        let mut turning = after([(0, other()), (8, other()), (9, Disagreement::None)]);
        assert!(!turning.arrive(Side::Source) && turning.arrive(Side::Definition));
    }
}
