//! A repair never makes things worse, and never waits in silence. Each checker returns how a release breaks its promise.
//!
//! Assumptions: a fault of a member starts every clock again, except for the ten minutes that users suffer.

use super::story::{LAG_MS, REFUSAL};
use super::{POLL_MS, Release, Twist};
use crate::faults::MAX_SKEW_MS;
use crate::world::World;

const EFFECT: &str =
    "effect: a repair stays unjudged until it is in effect, and a page says what blocks it";
const HARM: &str = "harm: a repair that makes things worse is taken back at once, with a page";
const PROGRESS: &str = "progress: a bad release is reverted or proposed within three minutes, though a cluster is away";
const CAUTION: &str =
    "caution: only a person reverts a release that was last seen healthy in a cluster";
const MIGRATION: &str = "migration: only a person reverts a release that has migrated its data";
const DECISIONS: &str =
    "decisions: an approval is carried out now, and a queued repair in its turn";
const PAGES: &str = "pages: one fault, one page, in time";

const MINUTE_MS: i64 = 60_000;
/// The default `confirmFor`.
const CONFIRM_MS: i64 = 2 * MINUTE_MS;
/// Time for a plan, a lock and a push, each with a retry.
const NOW_MS: i64 = 30_000;
/// A fault of a member is over by then, and its work has moved.
const MEMBER_FAULT_MS: i64 = 30_000;
/// A report of healthy pods is in the log by then.
const REPORTED_MS: i64 = 15_000;

impl Release {
    pub(super) fn was_healthy_away(&self) -> bool {
        self.served_away_ms > REPORTED_MS
    }
}

impl World {
    pub(super) fn check_release(&mut self, release: &Release) {
        for (promise, problem) in [
            (EFFECT, self.judged_early(release)),
            (HARM, self.lasting_harm(release)),
            (PROGRESS, self.late_answer(release)),
            (DECISIONS, self.late_push(release)),
            (PAGES, self.wrong_pages(release)),
        ] {
            if let Some(problem) = problem {
                self.fail_release(promise, release, problem);
            }
        }
    }

    pub(super) fn check_automatic_revert(&mut self, release: &Release) {
        if release.was_healthy_away() {
            self.fail_release(CAUTION, release, "nobody approved its revert");
        }
        if release.migrates {
            self.fail_release(MIGRATION, release, "nobody approved its downgrade");
        }
    }

    /// This time, or the end of a later fault of a member.
    pub(super) fn undisturbed_since(&self, since: i64) -> i64 {
        let begun = self
            .defaults
            .member_faults
            .iter()
            .filter(|at| **at <= self.now);
        begun.map(|at| at + MEMBER_FAULT_MS).fold(since, i64::max)
    }

    fn judged_early(&self, release: &Release) -> Option<&'static str> {
        let reverted_at = release
            .reverted_at
            .filter(|_| release.twist != Twist::Harmful)?;
        if release.taken_back_at.is_some() || self.is_proposed(release) {
            return Some("regraft brings the bad release back");
        }
        if !release.is_held || release.in_effect_at.is_some() {
            return None;
        }
        if self.incident_of(release).is_none() {
            return Some("its incident has ended before the revert reached the pods");
        }
        let obstacle = match release.twist {
            Twist::Paused => "paused",
            Twist::Refused => REFUSAL,
            _ => return None,
        };
        let is_named = self
            .pages_since(release, reverted_at)
            .any(|page| page.contains(obstacle));
        (!is_named && self.is_late(reverted_at, POLL_MS + MINUTE_MS))
            .then_some("no page says what blocks its revert")
    }

    /// Harm has to be confirmed like any failure. Where regraft may not push, it proposes.
    fn lasting_harm(&self, release: &Release) -> Option<&'static str> {
        let reverted_at = release
            .reverted_at
            .filter(|_| release.twist == Twist::Harmful)?;
        let may_propose = release.needs_approval || self.is_protected();
        let mut incidents = self.incident_of(release).into_iter();
        let is_answered = release.taken_back_at.is_some()
            || (may_propose
                && (self.is_proposed(release)
                    || incidents.any(|incident| {
                        incident.is_approved()
                            && incident.committed.is_none()
                            && !incident.attempts.is_empty()
                    })));
        if is_answered {
            let is_silent = self.pages_since(release, reverted_at).next().is_none();
            return is_silent.then_some("its harmful revert is taken back without a page");
        }
        self.is_late(release.down_since?.max(reverted_at), CONFIRM_MS + MINUTE_MS)
            .then_some("no pod has served since its revert, which stays")
    }

    fn late_answer(&self, release: &Release) -> Option<&'static str> {
        // regraft waits for a cluster that it sees, and retries an apply after a minute at most.
        let lag_ms = if release.twist == Twist::Lagging {
            LAG_MS + MINUTE_MS
        } else {
            0
        };
        // A cluster that leaves meanwhile has 20 s to come back, and the next decision follows within 5 s.
        let has_left = release.has_met_away && !self.clusters[super::AWAY].up;
        let lag_ms = lag_ms + if has_left { 25_000 } else { 0 };
        (!release.is_answered && self.is_late(release.at + lag_ms, 3 * MINUTE_MS))
            .then_some("it is neither reverted nor proposed")
    }

    fn late_push(&self, release: &Release) -> Option<&'static str> {
        if release
            .approved_at
            .is_some_and(|at| self.is_late(at, NOW_MS))
        {
            return Some("its approved repair is not on the branch");
        }
        self.is_late(release.free_since?, MINUTE_MS)
            .then_some("its repair is queued behind nothing")
    }

    fn wrong_pages(&self, release: &Release) -> Option<&'static str> {
        // A further page has to ask for something new: to merge, to unblock, to know of harm, or to fix what is back.
        let news = match release.twist {
            Twist::Paused | Twist::Refused => 1,
            Twist::Harmful => 2,
            _ => 0,
        };
        if release.pages.len() > 1 + news + usize::from(self.is_protected()) {
            return Some("it pages again without news");
        }
        if self.pages_since(release, release.at).next().is_some() {
            return None;
        }
        if release
            .down_since
            .is_some_and(|since| self.now > since + 10 * MINUTE_MS)
        {
            return Some("no pod has served for ten minutes, and nobody is paged");
        }
        (release.reverted_at.is_none() && self.is_late(release.confirmed_at?, MINUTE_MS)).then_some(
            "its failure was confirmed a minute ago, and has neither a repair nor a page",
        )
    }

    /// The replicated pages. They reach people even if their member dies.
    fn pages_since(&self, release: &Release, since: i64) -> impl Iterator<Item = &str> {
        let incidents = self.raft.view.incidents.values();
        incidents
            .filter(move |incident| incident.application.as_str() == release.team)
            .flat_map(|incident| &incident.steps)
            .filter(move |step| step.is_page() && step.at.0 + MAX_SKEW_MS >= since)
            .map(|step| step.message.as_str())
    }

    fn is_late(&self, since: i64, within_ms: i64) -> bool {
        self.now > self.undisturbed_since(since) + within_ms
    }

    fn fail_release(&mut self, promise: &'static str, release: &Release, problem: &str) {
        let incident =
            self.incident_of(release)
                .map_or("no open incident".to_owned(), |incident| {
                    format!(
                        "{} is {}: {}",
                        incident.id, incident.phase, incident.waits_for
                    )
                });
        let Release {
            team, twist, pages, ..
        } = release;
        self.fail_promise(
            None,
            promise,
            format!("{team} ({twist:?}): {problem}; {incident}; pages: {pages:?}"),
        );
    }
}
