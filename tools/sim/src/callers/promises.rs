//! What regraft promises about a failing caller and its callee. Each checker says what it finds broken.
//!
//! Assumptions: a fault of a member starts every time limit again. The simulated source has no history of the last minutes, so a
//! process that takes a failing service over cannot tell when the failure began. That excuses what depends on the onset: the
//! time and the number of pages and incidents. Nothing excuses a push or a verdict.

use super::story::{LASTS_MS, Page};
use super::{CALLEE, CALLER, Callers, MARK_MINUTES, Plot};
use crate::world::World;
use regraft_model::TargetKey;
use regraft_model::history::ReleaseVerdict;

const MINUTE_MS: i64 = 60_000;
/// A fault of a member is over by then, and its work has moved.
const MEMBER_FAULT_MS: i64 = 30_000;
/// The next reading of the metrics is in the log by then.
const REPORTED_MS: i64 = 10_000;
/// regraft needs 90 s with raw counts. It has rates here, and needs three of their short intervals.
const NO_RELIEF_PAGED_MS: i64 = 2 * MINUTE_MS;
/// `confirmFor` and three intervals tell a caller's errors from those of its callee. The rest is for the incident's way.
const SECOND_INCIDENT_MS: i64 = 4 * MINUTE_MS;

type Checker = fn(&World, &Callers) -> Option<String>;

/// These hold whatever happens to the members.
const ALWAYS: [(&str, Checker); 2] = [
    (
        "intent: only a person reverts a commit that switches something off, or is marked as intended",
        pushed_against_intent,
    ),
    (
        "pending: no release becomes good while its requests fail",
        good_while_failing,
    ),
];

/// These hold while the members know when the failure began.
const WITH_ONSET: [(&str, Checker); 5] = [
    (
        "mark: a commit that is marked as intended pages nobody while the mark lasts",
        page_during_mark,
    ),
    (
        "follow-up: a revert after which users fail as before pages within two minutes",
        silence_after_revert,
    ),
    (
        "cure: a fault pages nobody once its revert has cured the users",
        page_after_cure,
    ),
    ("once: one fault, one page", wrong_number_of_pages),
    (
        "incidents: a second fault soon after a revert gets its own incident",
        hidden_second_fault,
    ),
];

impl World {
    pub(super) fn check_callers(&mut self, callers: &Callers) {
        let knows_onset = !callers.story.is_taken_over;
        let with_onset: &[_] = if knows_onset { &WITH_ONSET } else { &[] };
        for &(promise, checker) in ALWAYS.iter().chain(with_onset) {
            if let Some(problem) = checker(self, callers) {
                let pages = self.delivered_pages(&callers.story).into_iter();
                let pages: Vec<&str> = pages.map(|page| page.message.as_str()).collect();
                let message = format!("{:?}: {problem}; pages: {pages:?}", callers.script.plot);
                self.fail_promise(None, promise, message);
            }
        }
    }
}

/// Nobody approves a repair in these plots.
fn pushed_against_intent(world: &World, callers: &Callers) -> Option<String> {
    let mut repairs = world.checks.landed.iter();
    let repair = repairs.find(|repair| repair.application == CALLEE)?;
    let is_meant = callers.script.plot.is_meant();
    is_meant.then(|| format!("{} is on the tracked branch", repair.key))
}

/// A verdict takes `verifyFor`, so the arrival of a release tells whether it can be older than the failure.
fn good_while_failing(world: &World, callers: &Callers) -> Option<String> {
    let verify_ms = world.scenario.policy.verify_for.cast_signed() * 1000;
    let is_wrong = |target: &TargetKey, arrived_at: i64| {
        let since = callers.story.failing_since.get(target.application.as_str());
        since.is_some_and(|since| arrived_at + verify_ms > since + MINUTE_MS)
    };
    world.raft.view.statuses.values().find_map(|status| {
        let release = status.release.as_deref()?;
        (release.result == ReleaseVerdict::Good && is_wrong(&status.key, release.at.0))
            .then(|| format!("release {} of {} is good", release.number, status.key))
    })
}

fn page_during_mark(world: &World, callers: &Callers) -> Option<String> {
    let expires_at = callers.story.committed_at? + MARK_MINUTES * MINUTE_MS;
    let pages = world.delivered_pages(&callers.story);
    (callers.script.plot == Plot::Marked && pages.iter().any(|page| page.at < expires_at))
        .then(|| "it pages before the mark expires".to_owned())
}

/// An earlier page counts, unless it proposed that revert: people then believe that it helps.
fn silence_after_revert(world: &World, callers: &Callers) -> Option<String> {
    let since = undisturbed_since(world, callers, unrelieved_since(callers)?);
    let is_paged = first_fault_pages(world, callers).len() >= due_pages(callers);
    (!is_paged && world.now > since + NO_RELIEF_PAGED_MS)
        .then(|| format!("its revert has served for {} s", (world.now - since) / 1000))
}

fn page_after_cure(world: &World, callers: &Callers) -> Option<String> {
    let cured_at = callers.story.restored_at?;
    let known_at = undisturbed_since(world, callers, cured_at) + REPORTED_MS;
    let pages = first_fault_pages(world, callers);
    let page = pages.iter().find(|page| page.at > known_at)?;
    let is_cured = callers.script.plot.is_cured_by_revert();
    is_cured.then(|| format!("it pages {} s after the cure", (page.at - cured_at) / 1000))
}

/// A fault that regraft repairs may page too, for example to ask for an approval.
fn wrong_number_of_pages(world: &World, callers: &Callers) -> Option<String> {
    let story = &callers.story;
    let all = world.delivered_pages(story).len();
    let first = first_fault_pages(world, callers).len();
    let is_over = world.now > story.committed_at? + LASTS_MS;
    if first > due_pages(callers) || all > first + 1 {
        Some("it pages again without news".to_owned())
    } else {
        (is_over && all == 0 && !story.failing_since.is_empty())
            .then(|| "requests still fail, and nobody is paged".to_owned())
    }
}

fn hidden_second_fault(world: &World, callers: &Callers) -> Option<String> {
    let since = callers.story.second_fault_at?;
    let has_incident = world.raft.view.incidents.values().any(|incident| {
        incident.application.as_str() == CALLER && incident.ended_at.is_none_or(|at| at.0 > since)
    });
    let due_at = undisturbed_since(world, callers, since) + SECOND_INCIDENT_MS;
    (!has_incident && world.now > due_at).then(|| {
        let seconds = (world.now - since) / 1000;
        format!("the release of {CALLER} has failed requests for {seconds} s")
    })
}

/// When a revert took effect that cannot help.
fn unrelieved_since(callers: &Callers) -> Option<i64> {
    if callers.script.plot.is_cured_by_revert() {
        None
    } else {
        callers.story.restored_at
    }
}

/// One page for the fault, and one more if a proposed revert has not helped.
fn due_pages(callers: &Callers) -> usize {
    1 + usize::from(unrelieved_since(callers).is_some() && callers.story.was_proposed)
}

/// The pages that are not about the caller's own bad release.
fn first_fault_pages<'a>(world: &World, callers: &'a Callers) -> Vec<&'a Page> {
    let second_fault_at = callers.story.second_fault_at;
    let mut pages = world.delivered_pages(&callers.story);
    pages
        .retain(|page| page.application != CALLER || second_fault_at.is_none_or(|at| page.at < at));
    pages
}

/// This time, or the end of a later fault of a member.
fn undisturbed_since(world: &World, callers: &Callers, since: i64) -> i64 {
    let committed_at = callers.story.committed_at;
    match committed_at.zip(callers.script.member_fault_after_ms) {
        Some((at, after_ms)) if at + after_ms <= world.now => {
            since.max(at + after_ms + MEMBER_FAULT_MS)
        }
        _ => since,
    }
}
