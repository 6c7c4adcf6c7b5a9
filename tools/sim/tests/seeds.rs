//! Without a planted bug every promise holds; one seed always is the same world.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first thing that is not as it should be"
)]

use regraft_sim::{OnBroken, Options, Tally, Troubles, run, run_many};

/// Seeds of a test run; `cargo xtask sim --seeds N` runs more.
const SEEDS: u64 = 50;

fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

#[test]
fn every_invariant_holds_in_fifty_worlds() {
    let summary = run_many(
        1,
        SEEDS,
        threads(),
        &Options::default(),
        OnBroken::Stop,
        |_| {},
    );
    if let Some(broken) = summary.broken.first() {
        panic!("{}", broken.report());
    }
    assert_eq!(summary.seeds, SEEDS);
    let tally = &summary.tally;
    for (what, count) in [
        ("commits", tally.commits),
        ("prunes", tally.prunes),
        ("vetoes", tally.vetoes),
        ("writes", tally.writes),
        ("objects that move", tally.handovers),
        ("healed releases of teams", tally.releases_healed),
        ("decisions after a storm", tally.storms_outlasted),
        ("unseen kinds", tally.unseen),
        ("refused writes", tally.unauthorized),
        ("reports of refused credentials", tally.refused_tokens),
    ] {
        assert!(count > 0, "no {what} in {SEEDS} worlds: {tally:?}");
    }
    for outcome in ["Verified", "Recovered", "Superseded", "Escalated"] {
        assert!(
            tally.outcomes.contains_key(outcome),
            "no {outcome}: {tally:?}"
        );
    }
}

#[track_caller]
fn check(troubles: Troubles, seeds: u64) -> Tally {
    check_from(1, troubles, seeds)
}

#[track_caller]
fn check_from(first: u64, troubles: Troubles, seeds: u64) -> Tally {
    let options = Options {
        troubles,
        ..Options::default()
    };
    let summary = run_many(first, seeds, threads(), &options, OnBroken::Stop, |_| {});
    if let Some(broken) = summary.broken.first() {
        panic!("{}", broken.report());
    }
    summary.tally
}

#[test]
fn blocked_late_and_harmful_repairs_keep_every_promise_with_the_default_policy() {
    let reached = check(Troubles::Defaults, 20).defaults;
    for situation in [
        "answers without a cluster",
        "approvals beside another repair",
        "lagging clusters",
        "pages",
        "paused reverts",
        "protected branches",
        "refused reverts",
        "reverts taken back",
        "slow reverts",
        "worlds that go on to rest",
    ] {
        assert!(
            reached.contains_key(situation),
            "no {situation}: {reached:?}"
        );
    }
}

#[test]
fn five_bad_releases_are_answered_within_three_minutes_while_a_cluster_is_down() {
    let tally = check(Troubles::Rush, 3);
    println!("the slowest answer took {} ms", tally.slowest_answer_ms);
    assert_eq!(tally.defaults["answers without a cluster"], 3 * 5);
    assert!(
        (1..=180_000).contains(&tally.slowest_answer_ms),
        "{tally:?}"
    );
}

#[test]
fn replicas_rise_in_a_partition_and_return_to_a_persons_number() {
    let reached = check(Troubles::Partitions, 12).partitions;
    for situation in [
        "failbacks after a return",
        "failbacks for lack of load",
        "reverts beside a failover",
    ] {
        assert!(reached[situation] > 0, "no {situation}: {reached:?}");
    }
}

/// In this world, a person lowers the replicas seconds before the failover. If a change moves the worlds, choose another seed.
#[test]
fn replicas_return_to_a_number_that_has_never_carried_the_usual_load() {
    let reached = check_from(68, Troubles::Partitions, 1).partitions;
    assert_eq!(reached["failbacks after a return"], 1, "{reached:?}");
}

/// In this world, the failover's executor also crashes while it waits. If a change moves the worlds, choose another seed.
#[test]
fn a_failover_pages_behind_a_clients_lock_and_commits_after_it() {
    let reached = check_from(51, Troubles::Partitions, 1).partitions;
    assert_eq!(reached["locks"], 1, "{reached:?}");
}

/// The first twenty seeds have every kind, failing and hanging, on the leader and on a follower.
#[test]
fn a_sick_member_of_each_kind_loses_its_work_and_the_release_is_reverted_in_time() {
    let reached = check(Troubles::Sick, 20).sick;
    for kind in ["disk", "cluster", "fetch", "push", "metrics"] {
        assert_eq!(reached[kind], 4, "{reached:?}");
    }
    for situation in ["hangs", "handovers", "moved targets"] {
        assert!(reached[situation] > 0, "no {situation}: {reached:?}");
    }
}

/// The seeds after those twenty have each combination of source, fault and scope that has a meaning.
#[test]
fn each_outage_of_each_source_keeps_every_promise() {
    let tally = check_from(21, Troubles::Sick, 34);
    assert_eq!(tally.outages.len(), 34, "{:?}", tally.outages);
    for (situation, count) in &tally.sick {
        assert!(*count > 0, "no {situation}: {:?}", tally.sick);
    }
    for timing in ["before", "during"] {
        let situation = format!("releases {timing} an outage");
        assert!(tally.sick.contains_key(situation.as_str()), "{tally:?}");
    }
    assert!(tally.outcomes.contains_key("Verified"), "{tally:?}");
}

/// The first seven seeds have each plot once, without a fault of a member.
#[test]
fn useless_reverts_second_faults_and_meant_commits_keep_every_promise() {
    let reached = check(Troubles::Callers, 7).callers;
    assert_eq!(reached["reverts that cure"], 3, "{reached:?}");
    assert!(reached["reverts without relief"] > 0, "{reached:?}");
    assert_eq!(reached["second faults"], 1, "{reached:?}");
    assert_eq!(reached["proposals against intent"], 2, "{reached:?}");
    assert_eq!(reached["takeovers"], 0, "{reached:?}");
}

#[test]
fn the_same_plots_keep_every_promise_while_members_have_faults() {
    let reached = check_from(8, Troubles::Callers, 28).callers;
    assert!(reached["takeovers"] > 0, "{reached:?}");
}

/// One world in a hundred gets that far, so fifty are too few to rely on. If a change moves the worlds, choose another seed.
#[test]
fn a_shared_base_is_reverted_without_a_broken_promise() {
    let outcome = run(116, &Options::default());
    assert!(outcome.violation.is_none(), "{}", outcome.report());
    assert!(outcome.tally.bases_reverted > 0, "{:?}", outcome.tally);
}

/// Few worlds get that far: another fault usually comes before the commit. If a change moves the worlds, choose another seed.
#[test]
fn a_callee_is_reverted_for_its_caller_without_a_broken_promise() {
    let outcome = run(139, &Options::default());
    assert!(outcome.violation.is_none(), "{}", outcome.report());
    assert!(outcome.tally.callees_reverted > 0, "{:?}", outcome.tally);
}

/// No test relies on what happens in these worlds. Rare races have tests of single steps, because a change can move the worlds.
#[test]
fn nine_more_worlds_keep_every_promise() {
    for seed in [347, 394, 505, 2145, 2854, 3221, 3432, 4720, 4750] {
        let outcome = run(seed, &Options::default());
        assert!(outcome.violation.is_none(), "{}", outcome.report());
    }
}

#[test]
fn one_seed_gives_one_trace() {
    for seed in [3, 17] {
        let (once, twice) = (
            run(seed, &Options::default()),
            run(seed, &Options::default()),
        );
        assert_eq!(once.trace_hash, twice.trace_hash, "seed {seed}");
        assert_eq!(once.steps, twice.steps, "seed {seed}");
        let other = run(seed + 1, &Options::default());
        assert_ne!(once.trace_hash, other.trace_hash, "seed {seed}");
    }
}
