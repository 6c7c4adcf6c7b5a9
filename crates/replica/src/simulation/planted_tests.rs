//! The simulation finds each known bug that is put back.

use super::*;

/// Runs change with the code, so a bug may show only in one of this many seeds from its known one.
const SEARCHED: u64 = 120;

/// Checks that the bug causes the `expected` violation. If a later seed than `known_seed` is printed, make that the known one.
fn check_is_found(bug: Bug, known_seed: u64, expected: &str) {
    let found = (known_seed..known_seed + SEARCHED).find_map(|seed| {
        let outcome = run(seed, Some(bug));
        let mut violations = outcome.violations.into_iter();
        let text = violations.find(|text| text.contains(expected));
        text.map(|text| (seed, text))
    });
    let (seed, text) = found.unwrap_or_else(|| panic!("{bug:?} is not found as {expected:?}"));
    println!("{bug:?} is found by seed {seed}: {text}");
}

#[test]
fn a_commit_without_a_quorum_is_found() {
    check_is_found(Bug::LostAnswerIsYes, 173, "is another on");
}

#[test]
fn an_answer_before_the_sync_is_found() {
    check_is_found(Bug::UnsyncedAppend, 15, "is another on member");
}

#[test]
fn a_snapshot_older_than_it_says_is_found() {
    check_is_found(Bug::OldSnapshot, 7, "does something else on member");
}

#[test]
fn a_read_without_a_quorum_is_found() {
    check_is_found(Bug::ReadWithoutQuorum, 4, "before it began");
}

#[test]
fn a_request_applied_twice_is_found() {
    check_is_found(Bug::NoDedupe, 5, "and again at");
}

#[test]
fn a_change_of_voters_without_its_joint_step_is_found() {
    check_is_found(Bug::NoJointStep, 1, "the members that member");
}

#[test]
fn a_change_of_voters_that_nobody_ends_is_found() {
    check_is_found(Bug::HalfDoneStays, 18, "does not come to rest");
}

#[test]
fn a_change_that_is_confirmed_before_its_commit_is_found() {
    check_is_found(Bug::ChangeConfirmedEarly, 10, "nobody has applied it");
}

#[test]
fn a_session_that_ends_before_its_time_is_found() {
    check_is_found(Bug::EarlyExpiry, 16, "was ended though it was told to live");
}
