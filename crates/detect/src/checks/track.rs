//! What one check has done lately.

use regraft_model::checks::CheckRun;
use regraft_model::{Seconds, Timestamp};
use std::collections::VecDeque;

/// Most runs that are kept: enough to recognise a flaky check.
const MAX_RUNS: usize = 32;
/// A check counts once it has passed so often in a row. A single pass may have been luck.
const ESTABLISHING_PASSES: u32 = 3;
/// A check that began to fail so often within its kept runs is flaky.
const FLAKY_BREAKS: usize = 3;
/// The period follows from so many gaps between runs.
const PERIOD_GAPS: usize = 4;

/// Runs with the same result, one after the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Streak {
    pub(super) since: Timestamp,
    pub(super) until: Timestamp,
    pub(super) runs: u32,
}

#[derive(Debug, Default)]
pub(super) struct Track {
    runs: VecDeque<CheckRun>,
    /// Its first known run.
    pub(super) first_at: Timestamp,
    /// Its newest passes.
    pub(super) passes: Option<Streak>,
    /// The failures since those.
    pub(super) failures: Option<Streak>,
    /// Whether it has ever passed steadily.
    pub(super) is_established: bool,
    /// Whether it was flaky before its newest failures.
    pub(super) was_flaky: bool,
    /// The usual time between two runs.
    pub(super) period: Seconds,
}

impl Track {
    /// Adds the runs that are newer than the known ones.
    pub(super) fn extend(&mut self, runs: &[CheckRun]) {
        for run in runs {
            if self.runs.is_empty() {
                self.first_at = run.at;
            } else if run.at <= self.last_at() {
                continue;
            }
            self.add(*run);
        }
        self.period = self.usual_gap();
    }

    pub(super) fn last_at(&self) -> Timestamp {
        self.runs.back().map(|run| run.at).unwrap_or_default()
    }

    /// Whether its newest run got 401, 403 or 429.
    pub(super) fn is_denied(&self) -> bool {
        self.runs.back().is_some_and(|run| run.is_denied)
    }

    /// Its newest passes, if it counts.
    pub(super) fn trusted_passes(&self) -> Option<Streak> {
        self.passes.filter(|_| self.is_established)
    }

    /// Whether its next run is not overdue.
    pub(super) fn is_fresh(&self, now: Timestamp, patience: Seconds) -> bool {
        now <= self.last_at().plus(self.period).plus(patience)
    }

    /// About how often it has run after a time, by its recent pace.
    pub(super) fn runs_after(&self, since: Timestamp, now: Timestamp) -> u64 {
        let Some(first) = self.runs.front() else {
            return 0;
        };
        let counted: u64 = self
            .runs
            .iter()
            .skip(1)
            .map(|run| u64::from(run.count))
            .sum();
        let counted_ms = self.last_at().millis_since(first.at).unsigned_abs();
        // Its newest runs may not have been read yet.
        let until = now.min(self.last_at().plus(super::MAX_WAIT));
        let active_ms = until.millis_since(since.max(self.first_at)).unsigned_abs();
        counted
            .saturating_mul(active_ms)
            .div_ceil(counted_ms.max(1))
    }

    fn add(&mut self, run: CheckRun) {
        if run.has_passed {
            let has_failed = self.failures.take().is_some();
            let earlier = if has_failed { None } else { self.passes };
            let passes = Streak::continued(earlier, run.at);
            self.is_established |= passes.runs >= ESTABLISHING_PASSES;
            self.passes = Some(passes);
        } else {
            if self.failures.is_none() {
                self.was_flaky = self.breaks() >= FLAKY_BREAKS;
            }
            self.failures = Some(Streak::continued(self.failures, run.at));
        }
        if self.runs.len() == MAX_RUNS {
            self.runs.pop_front();
        }
        self.runs.push_back(run);
    }

    /// Each kept run with the next one.
    fn pairs(&self) -> impl DoubleEndedIterator<Item = (&CheckRun, &CheckRun)> {
        self.runs.iter().zip(self.runs.iter().skip(1))
    }

    fn breaks(&self) -> usize {
        let breaks = self
            .pairs()
            .filter(|(run, next)| run.has_passed && !next.has_passed);
        breaks.count()
    }

    /// The second longest recent gap. The longest may be a downtime, and short ones lie between the scrapes of two replicas.
    fn usual_gap(&self) -> Seconds {
        let recent = self.pairs().rev().take(PERIOD_GAPS);
        let mut gaps = Vec::from_iter(recent.map(|(run, next)| next.at.millis_since(run.at)));
        gaps.sort_unstable();
        let gap_ms = gaps
            .get(gaps.len().saturating_sub(2))
            .copied()
            .unwrap_or_default();
        Seconds((gap_ms.unsigned_abs() + 500) / 1000)
    }
}

impl Streak {
    fn continued(earlier: Option<Self>, at: Timestamp) -> Self {
        Self {
            since: earlier.map_or(at, |earlier| earlier.since),
            until: at,
            runs: earlier.map_or(1, |earlier| earlier.runs.saturating_add(1)),
        }
    }
}
