//! Some recordings that regraft gets right stay right. `cargo xtask replay` scores all, the misses too.

use anyhow::{Result, ensure};
use regraft_manifests::Builds;
use regraft_model::{Policy, Seconds};
use regraft_plays::Recording;
use regraft_replay::{Outcome, backtest, replay};

fn expect_right(names: &[&str]) -> Result<()> {
    expect_right_by(replay, names)
}

type Play = fn(Recording, &Builds, Seconds) -> Result<Outcome>;

fn play_one(play: Play, name: &str, builds: &Builds) -> Result<Outcome> {
    play(read(name)?, builds, Policy::default().confirm_for)
}

fn read(name: &str) -> Result<Recording> {
    let folder = regraft_testbed::checkout().join("tests/stacks/recordings");
    Recording::read(&folder.join(format!("{name}.json.xz")))
}

fn expect_right_by(play: Play, names: &[&str]) -> Result<()> {
    let builds = Builds::default();
    for name in names {
        let outcome = play_one(play, name, &builds)?;
        ensure!(outcome.is_right(), "{outcome:#}");
    }
    Ok(())
}

#[test]
fn a_harmful_commit_is_reverted_or_proposed() -> Result<()> {
    expect_right(&[
        "harmful-argocd-forge-1171",
        "harmful-argocd-tracking-1001",
        "harmful-own-jobs-1005",
    ])
}

#[test]
fn a_route_that_turns_visitors_away_and_a_worker_that_stops_are_found() -> Result<()> {
    expect_right(&[
        "harmful-argocd-forge-1123",
        "harmful-argocd-jobs-1060",
        "harmful-own-jobs-1105",
    ])
}

#[test]
fn a_harmless_commit_stays_without_a_page() -> Result<()> {
    expect_right(&["harmless-argocd-forge-1018", "harmless-own-tracking-1047"])
}

#[test]
fn a_failure_outside_git_pages_once_and_spares_the_commit_close_by() -> Result<()> {
    expect_right(&[
        "outside-argocd-jobs-1164",
        "outside-own-tracking-2052",
        "outside-own-images-2058",
    ])
}

#[test]
fn a_workload_that_argo_cd_prunes_is_restored_and_a_good_release_before_a_bad_one_stays()
-> Result<()> {
    expect_right(&["harmful-argocd-sensors-3009", "harmful-own-sensors-3056"])
}

#[test]
fn a_good_release_is_not_pushed_back_for_a_commit_beside_it_or_an_accident_after_its_restart()
-> Result<()> {
    expect_right(&["harmful-argocd-library-4105", "outside-argocd-alerts-5040"])
}

#[test]
fn a_lost_port_or_route_a_broken_worker_and_a_late_fault_need_no_person() -> Result<()> {
    for name in [
        "harmful-argocd-images-3032",
        "harmful-own-jobs-5056",
        "harmful-own-tracking-7309",
        "harmful-argocd-library-10331",
        "harmful-own-settings-10119",
    ] {
        let outcome = play_one(replay, name, &Builds::default())?.to_string();
        ensure!(outcome.contains("pushes the revert after"), "{outcome}");
    }
    Ok(())
}

#[test]
fn a_wait_of_thirty_seconds_spares_slow_starts_and_callers_that_reconnect() -> Result<()> {
    for name in [
        "harmless-argocd-sensors-6130",
        "harmless-own-sensors-4012",
        "harmless-argocd-jobs-5113",
        "harmless-argocd-usage-6111",
        "outside-argocd-forge-1122",
        "outside-own-library-5106",
        "harmful-own-jobs-5056",
    ] {
        let outcome = replay(read(name)?, &Builds::default(), Seconds(30))?;
        ensure!(outcome.is_right(), "{outcome:#}");
    }
    Ok(())
}

#[test]
fn no_good_release_is_proposed_on_a_first_estimate_of_the_onset_or_for_an_older_failure()
-> Result<()> {
    for name in [
        "harmful-argocd-jobs-10473",
        "outside-argocd-notebooks-10120",
    ] {
        let outcome = play_one(replay, name, &Builds::default())?.to_string();
        ensure!(!outcome.contains("innocent"), "{outcome}");
    }
    Ok(())
}

#[test]
fn a_release_that_meets_an_older_failure_gets_no_proposal_and_no_second_page() -> Result<()> {
    expect_right(&["outside-argocd-notebooks-10320"])
}

#[test]
fn a_release_stays_if_its_caller_keeps_the_old_address() -> Result<()> {
    expect_right(&["outside-own-images-7302"])
}

#[test]
fn the_metrics_that_a_known_outage_takes_along_page_nobody() -> Result<()> {
    expect_right(&["harmful-argocd-forge-6110", "meant-argocd-alerts-7005"])
}

#[test]
fn the_late_effect_of_a_marked_commit_pages_nobody() -> Result<()> {
    expect_right(&["meant-own-notebooks-10207"])
}

#[test]
fn a_backtest_finds_harmful_commits_and_spares_the_others() -> Result<()> {
    expect_right_by(
        backtest,
        &[
            "harmful-argocd-forge-2075",
            "harmful-own-library-4010",
            "harmless-own-tracking-1047",
            "outside-argocd-forge-1122",
        ],
    )
}
