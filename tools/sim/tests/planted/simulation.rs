//! One test for each planted bug. It starts from a seed that shows the bug.
//!
//! If these tests become slow, `cargo xtask test --show-output sim/planted` names the seeds that have moved.

use regraft_model::InvariantId;
use regraft_sim::{OnBroken, Options, PlantedBug, Troubles, Violation, run, run_many};

/// Worlds change with the simulation, so a bug may show only in one of this many later seeds.
const SEEDS: u64 = 200;

/// What breaks when our own commits are not found on the branch: one is made twice, made again after a veto, or not
/// counted among the actions that are allowed.
const COMMITS_NOT_FOUND: [InvariantId; 3] = [InvariantId::I11, InvariantId::I9, InvariantId::I8];

#[track_caller]
fn check(bug: PlantedBug, seed: u64, expected: &[InvariantId]) {
    let violation = found(bug, seed);
    assert!(
        violation.invariant.is_some_and(|id| expected.contains(&id)),
        "{bug} shows as something else: {violation:?}"
    );
}

/// The first promise that a bug breaks.
#[track_caller]
fn found(bug: PlantedBug, seed: u64) -> Violation {
    found_with_report(bug, seed).0
}

/// The same, the report and the seed. The trace names every promise that broke in that step.
#[track_caller]
#[expect(clippy::print_stdout, reason = "people read it with --show-output")]
fn found_with_report(bug: PlantedBug, seed: u64) -> (Violation, String, u64) {
    let options = Options {
        plant: Some(bug),
        ..Options::default()
    };
    let summary = run_many(seed, SEEDS, 1, &options, OnBroken::Stop, |_| {});
    let broken = summary.broken.first();
    let Some(violation) = broken.and_then(|outcome| outcome.violation.as_ref()) else {
        panic!("{bug} is not found in {SEEDS} worlds: {:?}", summary.tally);
    };
    if let Some(later) = broken.filter(|outcome| outcome.seed != seed) {
        println!("{bug:?} shows in seed {}: start there", later.seed);
    }
    let report = broken.map(regraft_sim::Outcome::report).unwrap_or_default();
    let line = format!("--plant {bug}");
    assert!(
        report.contains("cargo xtask sim --seed ") && report.contains(&line),
        "{report}"
    );
    (
        violation.clone(),
        report,
        broken.map_or(seed, |outcome| outcome.seed),
    )
}

#[test]
fn a_stale_fence_that_is_accepted_is_found() {
    check(PlantedBug::StaleFence, 26, &[InvariantId::I2]);
}

#[test]
fn a_missing_trailer_check_is_found() {
    check(PlantedBug::NoTrailerCheck, 345, &COMMITS_NOT_FOUND);
}

#[test]
fn a_tip_that_is_reset_unnoticed_is_found() {
    check(PlantedBug::TipResetUnnoticed, 11, &[InvariantId::I3]);
}

#[test]
fn pruning_after_problems_is_found() {
    check(PlantedBug::PruneAfterProblems, 8, &[InvariantId::I5]);
}

#[test]
fn acting_on_the_unknown_is_found() {
    check(PlantedBug::ActOnUnknown, 24, &[InvariantId::I7]);
}

#[test]
fn a_double_revert_after_a_crash_is_found() {
    let (_, report, _) = found_with_report(PlantedBug::DoubleRevertAfterCrash, 14);
    // The second commit also breaks the ladder, and that check comes first.
    let is_broken = |id: &InvariantId| report.contains(&format!("BROKEN {id:?}:"));
    assert!(COMMITS_NOT_FOUND.iter().any(is_broken), "{report}");
}

#[test]
fn a_forgotten_veto_is_found() {
    let violation = found(PlantedBug::VetoForgotten, 64);
    // Whose commits are whose is forgotten with it: they may be blamed as well.
    let is_it = violation.invariant == Some(InvariantId::I9);
    assert!(
        is_it || violation.promise.starts_with("blame"),
        "{violation:?}"
    );
}

#[test]
fn an_ignored_storm_is_found() {
    check(PlantedBug::StormIgnored, 1, &[InvariantId::I10]);
}

/// A bug that breaks a promise beside the invariants.
#[track_caller]
fn check_beside(bug: PlantedBug, seed: u64, promise: &str) {
    let violation = found(bug, seed);
    assert_eq!(violation.invariant, None, "{violation:?}");
    assert!(violation.promise.starts_with(promise), "{violation:?}");
}

#[test]
fn bad_releases_that_count_as_a_storm_are_found() {
    check_beside(PlantedBug::ReleasesAreStorm, 3, "healing");
}

#[test]
fn an_incident_that_a_storm_ends_is_found() {
    let violation = found(PlantedBug::StormIsFinal, 1);
    // Its repair may have been approved.
    let is_broken = |promise: &str| violation.promise.starts_with(promise);
    assert!(
        is_broken("healing") || is_broken("approvals"),
        "{violation:?}"
    );
}

#[test]
fn a_fix_that_is_taken_for_the_cause_is_found() {
    let violation = found(PlantedBug::NewestBlamed, 176);
    // Failing pods show it, or metrics: whichever comes first.
    let is_it = |promise: &str| violation.promise.starts_with(promise);
    assert!(is_it("blame") || is_it("versions"), "{violation:?}");
}

#[test]
fn a_repair_that_nobody_approved_is_found() {
    check_beside(PlantedBug::ConsentIgnored, 19, "consent");
}

#[test]
fn a_remote_that_is_asked_again_and_again_is_found() {
    check_beside(PlantedBug::RefusalForgotten, 27, "patience");
}

#[test]
fn a_merged_proposal_that_is_given_up_is_found() {
    check_beside(PlantedBug::MergeUnseen, 7, "merges");
}

#[test]
fn a_persons_commit_that_goes_with_its_branch_is_found() {
    check_beside(PlantedBug::RemovalUnchecked, 31, "respect");
}

#[test]
fn a_link_that_is_not_followed_is_found() {
    check(PlantedBug::LinksUnread, 1, &[InvariantId::I5]);
}

#[test]
fn a_submodule_that_counts_as_gone_is_found() {
    check(PlantedBug::UnreadIsGone, 18, &[InvariantId::I5]);
}

#[test]
fn an_object_that_its_old_application_deletes_is_found() {
    check(PlantedBug::MovedIsGone, 3, &[InvariantId::I5]);
}

#[test]
fn an_unseen_kind_that_counts_as_listed_is_found() {
    check_beside(PlantedBug::UnseenIsListed, 2, "sight");
}

#[test]
fn metrics_that_count_for_longer_than_they_hold_are_found() {
    check_beside(PlantedBug::OldMetricsCount, 27, "load");
}

#[test]
fn a_base_that_is_reverted_under_a_healthy_reader_is_found() {
    check_beside(PlantedBug::ReadersUnseen, 12, "readers");
}

#[test]
fn a_repair_while_silences_are_unknown_is_found() {
    check_beside(PlantedBug::UnknownIsUnsilenced, 6, "silences");
}

#[test]
fn a_lost_cluster_that_counts_as_seen_is_found() {
    check_beside(PlantedBug::LostIsReady, 1, "sight");
}

#[test]
fn workloads_that_are_restarted_days_too_early_are_found() {
    check_beside(PlantedBug::GrowthIsFull, 20, "memory");
}

#[test]
fn a_cordon_for_a_short_outage_is_found() {
    check_beside(PlantedBug::BlipIsDown, 1, "fit");
}

#[test]
fn a_drain_that_ignores_a_budget_is_found() {
    check_beside(PlantedBug::BudgetIgnored, 2, "disruption");
}

#[test]
fn an_early_uncordon_is_found() {
    check_beside(PlantedBug::CordonedIsWell, 2, "fit");
}

#[test]
fn an_eviction_of_the_highest_priority_is_found() {
    check_beside(PlantedBug::PriorityInverted, 1, "disruption");
}

#[test]
fn a_node_for_a_pod_that_no_node_suits_is_found() {
    check_beside(PlantedBug::SelectorIgnored, 1, "fit");
}

#[test]
fn a_replacement_without_surge_is_found() {
    check_beside(PlantedBug::SurgeSkipped, 2, "disruption");
}

#[test]
fn a_circuit_breaker_that_outlives_its_file_is_found() {
    check_beside(PlantedBug::BreakerStays, 23, "liveness");
}

#[test]
fn a_cpu_limit_for_throttling_alone_is_found() {
    check_beside(PlantedBug::ThrottledIsSlow, 5, "fit");
}

#[test]
fn a_memory_limit_for_a_plain_crash_is_found() {
    check_beside(PlantedBug::CrashIsOom, 2, "fit");
}

#[test]
fn an_isolation_for_a_warning_is_found() {
    check_beside(PlantedBug::NoiseIsIntrusion, 1, "fit");
}

#[test]
fn a_limit_below_the_usage_is_found() {
    check_beside(PlantedBug::UsageInKilobytes, 1, "fit");
}

#[test]
fn a_larger_volume_for_an_empty_one_is_found() {
    check_beside(PlantedBug::FreeIsUsed, 1, "fit");
}

#[test]
fn a_longer_window_for_a_steady_autoscaler_is_found() {
    check_beside(PlantedBug::RampIsThrash, 1, "fit");
}

#[test]
fn a_rung_that_is_never_taken_back_is_found() {
    check_beside(PlantedBug::RungLeft, 2, "ladder");
}

/// A bug that breaks a promise in a world with the default Policy. Without the bug, that world keeps all promises.
#[track_caller]
fn check_with_defaults(bug: PlantedBug, seed: u64, promise: &str) {
    let (violation, report, seed) = found_with_report(bug, seed);
    assert!(violation.promise.starts_with(promise), "{report}");
    let options = Options {
        troubles: Troubles::Defaults,
        ..Options::default()
    };
    let control = run(seed, &options);
    assert!(control.violation.is_none(), "{}", control.report());
}

#[test]
fn a_repair_that_is_judged_before_it_arrives_is_found() {
    check_with_defaults(PlantedBug::JudgedEarly, 1, "effect");
}

#[test]
fn ignored_harm_is_found() {
    check_with_defaults(PlantedBug::HarmIgnored, 5, "harm");
}

#[test]
fn a_pushed_downgrade_across_a_migration_is_found() {
    check_with_defaults(PlantedBug::MigrationIgnored, 1, "migration");
}

#[test]
fn a_missing_cluster_that_blocks_the_others_is_found() {
    check_with_defaults(PlantedBug::AwayBlocks, 1, "progress");
}

#[test]
fn an_approval_that_waits_its_turn_is_found() {
    check_with_defaults(PlantedBug::ApprovalQueues, 1, "decisions");
}

#[test]
fn a_wait_without_a_page_is_found() {
    check_with_defaults(PlantedBug::SilentWait, 4, "pages");
}

/// A bug that breaks one of these promises in a world with a sick part. Without the bug, that world keeps all promises.
#[track_caller]
fn check_with_sickness(bug: PlantedBug, seed: u64, promises: &[&str]) {
    let (violation, report, seed) = found_with_report(bug, seed);
    let is_broken = |promise: &&str| violation.promise.starts_with(promise);
    assert!(promises.iter().any(is_broken), "{report}");
    let options = Options {
        troubles: Troubles::Sick,
        ..Options::default()
    };
    let control = run(seed, &options);
    assert!(control.violation.is_none(), "{}", control.report());
}

#[test]
fn a_sick_member_that_keeps_its_work_is_found() {
    // If the repair needs that member, it is late first.
    check_with_sickness(PlantedBug::SickKeepsWork, 1, &["relief", "repair"]);
}

#[test]
fn a_verdict_without_sight_is_found() {
    check_with_sickness(PlantedBug::VerifiesUnseen, 21, &["verdicts"]);
}

#[test]
fn a_view_that_is_green_while_requests_fail_is_found() {
    check_with_sickness(PlantedBug::GreenWhileFailing, 22, &["views"]);
}

/// In other worlds this bug lets a repair be verified, so the search goes on after a broken seed.
#[test]
fn a_failure_behind_an_unreported_blind_spot_is_found() {
    let bug = PlantedBug::BlindSpotUnreported;
    let options = Options {
        plant: Some(bug),
        ..Options::default()
    };
    let is_silent = |seed: &u64| {
        let violation = run(*seed, &options).violation;
        violation.is_some_and(|violation| violation.promise.starts_with("silence"))
    };
    let seed = (29..29 + SEEDS).find(is_silent).unwrap();
    check_with_sickness(bug, seed, &["silence"]);
}

/// A bug that breaks a promise in a world with a caller and its callee. Without the bug, that world keeps all promises.
///
/// It may break another promise in another plot, so the search goes on after a broken seed.
#[track_caller]
fn check_with_callers(bug: PlantedBug, first: u64, promise: &str) {
    let options = |plant| Options {
        plant,
        troubles: Troubles::Callers,
        ..Options::default()
    };
    let shows_it = |seed: &u64| {
        let violation = run(*seed, &options(Some(bug))).violation;
        violation.is_some_and(|violation| violation.promise.starts_with(promise))
    };
    let Some(seed) = (first..first + SEEDS).find(shows_it) else {
        panic!("{bug} does not break `{promise}` in {SEEDS} worlds");
    };
    let control = run(seed, &options(None));
    assert!(control.violation.is_none(), "{}", control.report());
}

#[test]
fn a_pushed_revert_of_a_planned_stop_is_found() {
    check_with_callers(PlantedBug::SwitchOffReverted, 6, "intent");
}

#[test]
fn a_pushed_revert_of_a_marked_commit_is_found() {
    check_with_callers(PlantedBug::MarkUnread, 7, "intent");
}

#[test]
fn a_page_while_a_mark_lasts_is_found() {
    check_with_callers(PlantedBug::MarkCutShort, 7, "mark");
}

#[test]
fn a_release_that_is_good_while_its_requests_fail_is_found() {
    check_with_callers(PlantedBug::ErrorsUnseen, 5, "pending");
}

#[test]
fn a_useless_revert_without_a_page_is_found() {
    check_with_callers(PlantedBug::UselessRevertSilent, 4, "follow-up");
}

#[test]
fn a_page_after_the_cure_is_found() {
    check_with_callers(PlantedBug::ErrorsLinger, 1, "cure");
}

#[test]
fn a_second_page_for_one_fault_is_found() {
    check_with_callers(PlantedBug::WarningsPage, 4, "once");
}

#[test]
fn a_second_fault_without_an_incident_is_found() {
    check_with_callers(PlantedBug::CallerErrorsUnseen, 3, "incidents");
}
