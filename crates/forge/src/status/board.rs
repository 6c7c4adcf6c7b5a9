//! Which statuses to write next, within the forge's rate limit.

use super::{SUMMARY, State, Status, Verdict};
use crate::Kind;
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use std::collections::{BTreeMap, VecDeque};

/// Statuses of one commit. Failures may add as many again.
pub const STATUSES_MAX: usize = 100;
/// Pending statuses of earlier heads that wait for their last word.
const REPLACED_MAX: usize = 200;

/// One status for one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// The commit.
    pub commit: Revision,
    /// The status.
    pub status: Status,
}

/// What the forge shows for the head.
#[derive(Debug, Default)]
pub struct Board {
    head: Revision,
    shown: BTreeMap<String, State>,
    replaced: VecDeque<Write>,
}

/// A token bucket for the statuses of all repositories in one forge.
#[derive(Debug)]
pub struct Budget {
    capacity: i64,
    period_ms: i64,
    /// When the bucket is full again.
    full_at: Timestamp,
    /// The time between two lists of pull requests, and the time of the last.
    list_gap_ms: i64,
    listed_at: Timestamp,
}

impl Board {
    /// The commit that it is about.
    #[must_use]
    pub fn head(&self) -> &Revision {
        &self.head
    }

    /// Turns to a head. `shown` are the statuses that it has already, from whomever.
    pub fn turn_to(&mut self, head: Revision, shown: Vec<(String, State)>) {
        let words = format!(
            "commit {} superseded this one before there was a result",
            head.short()
        );
        let pending = self
            .shown
            .iter()
            .filter(|(_, state)| **state == State::Pending);
        self.replaced.extend(pending.map(|(context, _)| Write {
            commit: self.head.clone(),
            status: Status::new(context.clone(), State::Replaced, &words),
        }));
        self.replaced.retain(|it| it.commit != head);
        let excess = self.replaced.len().saturating_sub(REPLACED_MAX);
        self.replaced.drain(..excess);
        let is_ours = |context: &str| context.split('/').next() == Some(SUMMARY);
        self.shown = shown.into_iter().filter(|(it, _)| is_ours(it)).collect();
        self.head = head;
    }

    /// The most urgent write that the budget pays for: the summary, failures, corrections, the applications that the head
    /// changed, earlier heads, and last the other applications.
    pub fn next(
        &self,
        summary: &Status,
        verdicts: &[Verdict],
        budget: &mut Budget,
        now: Timestamp,
    ) -> Option<Write> {
        let due = || {
            verdicts
                .iter()
                .filter(|it| self.is_due(&it.status, it.has_blind_spot))
        };
        let first = |is_wanted: &dyn Fn(&Verdict) -> bool| {
            due().find(|it| is_wanted(it)).map(|it| &it.status)
        };
        let has_blind_spot = verdicts.iter().any(|verdict| verdict.has_blind_spot);
        let urgent = Some(summary).filter(|it| self.is_due(it, has_blind_spot));
        let urgent = urgent
            .or_else(|| first(&|it| it.status.state == State::Failure))
            .or_else(|| first(&|it| self.shown.contains_key(&it.status.context)))
            .or_else(|| first(&|it| it.is_changed));
        let at_head = |status: &Status| Write {
            commit: self.head.clone(),
            status: status.clone(),
        };
        let (write, reserve) = match urgent {
            Some(status) => (at_head(status), 0),
            None => {
                let other = || first(&|_| true).map(at_head);
                // Half of the budget stays for the next commit.
                (
                    self.replaced.front().cloned().or_else(other)?,
                    budget.capacity / 2,
                )
            }
        };
        budget.take(reserve, now).then_some(write)
    }

    /// Notes that the forge has taken a write, or never will.
    pub fn written(&mut self, write: &Write) {
        self.replaced.retain(|it| it != write);
        if write.commit == self.head {
            self.shown
                .insert(write.status.context.clone(), write.status.state);
        }
    }

    fn is_due(&self, status: &Status, has_blind_spot: bool) -> bool {
        match (self.shown.get(&status.context), status.state) {
            // A pod that restarts, or an autoscaler that adds one, says nothing about the commit.
            (Some(State::Success), State::Pending) => has_blind_spot,
            (Some(shown), state) => *shown != state,
            (None, State::Failure) => self.shown.len() < 2 * STATUSES_MAX,
            (None, _) => self.shown.len() < STATUSES_MAX,
        }
    }
}

impl Budget {
    /// GitHub allows 80 writes a minute and 500 an hour. Statuses take at most 65 and 360 of them.
    #[must_use]
    pub fn of(kind: Kind) -> Self {
        let (capacity, period_ms) = match kind {
            Kind::GitHub => (60, 12_000),
            Kind::GitLab | Kind::Gitea | Kind::Forgejo => (200, 500),
        };
        Self {
            capacity,
            period_ms,
            full_at: Timestamp::default(),
            // 1,800 of GitHub's 5,000 calls an hour.
            list_gap_ms: if kind == Kind::GitHub { 2000 } else { 100 },
            listed_at: Timestamp::default(),
        }
    }

    /// Takes a token for one status.
    pub fn spend(&mut self, now: Timestamp) -> bool {
        self.take(0, now)
    }

    /// Reserves the next time at which a repository may list its pull requests.
    pub fn turn_to_list(&mut self, now: Timestamp) -> Timestamp {
        self.listed_at = now.max(Timestamp(self.listed_at.0 + self.list_gap_ms));
        self.listed_at
    }

    /// Takes a token if `reserve` others remain.
    fn take(&mut self, reserve: i64, now: Timestamp) -> bool {
        // A clock that was set back empties the bucket at most.
        let debt_ms = self
            .full_at
            .millis_since(now)
            .min(self.capacity * self.period_ms);
        let is_paid = debt_ms + self.period_ms <= (self.capacity - reserve) * self.period_ms;
        self.full_at = Timestamp(now.0 + debt_ms + if is_paid { self.period_ms } else { 0 });
        is_paid
    }
}
