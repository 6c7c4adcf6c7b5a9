//! Which commit gets the blame for pods that crash. All times are minutes.

use super::*;
use regraft_api::backtest::PastDecision;
use regraft_telemetry::{PastPart, PodSeries};

/// Each pod has its name, its start, and the time for which it crashes.
fn check(images: &[(i64, &str)], started: &[(&str, i64, std::ops::Range<i64>)], expected: &[&str]) {
    let mut timeline = Timeline::of_images(images);
    let neighbour = regraft_model::workload::DEPLOYMENT.key("shop", "web-other");
    let mut pods = Pods::of(&timeline.workloads().chain([&neighbour]).collect());
    let mut findings = Findings::default();
    for (pod, start, crashes) in started {
        let series = |values| {
            vec![PodSeries {
                namespace: "shop".into(),
                pod: format!("web-{pod}"),
                values,
                ..PodSeries::default()
            }]
        };
        pods.take(PastPart {
            starts: series(vec![(Timestamp(0), (start * 60) as f64)]),
            failures: series(
                crashes
                    .clone()
                    .map(|minute| (Timestamp(minute * 60_000), 1.0))
                    .collect(),
            ),
            ..PastPart::default()
        });
    }
    pods.date(&mut timeline);
    pods.find_failures(&timeline, &mut findings);
    let backtest = Backtest {
        cluster: "eu".into(),
        interval: Seconds(60),
        since: Timestamp(0),
        until: Timestamp(i64::MAX),
        applications: BTreeSet::new(),
        logs: None,
    };
    let report = report::of(
        &backtest,
        &[timeline],
        (&Screen::default(), &pods),
        findings,
    );
    let lines = report.findings.iter().map(|found| {
        let action = found
            .regraft
            .as_ref()
            .map_or("nothing", |decision| decision.action.as_str());
        format!(
            "{}: {action}, {}, {}",
            found.summary,
            found.people,
            found.minutes_saved.unwrap_or(0)
        )
    });
    assert_eq!(Vec::from_iter(lines), expected);
}

#[test]
fn a_late_sync_counts_from_its_own_pods_and_not_from_those_of_an_autoscaler() {
    check(
        &[(0, "web:1"), (100, "web:2"), (400, "web:1")],
        &[
            ("bbbbb-a", 1, 0..0),
            ("bbbbb-b", 101, 0..0),
            ("ccccc-a", 300, 301..320),
            ("ccccc-b", 320, 321..402),
        ],
        &["web 1 → 2: revert, reverted, 97"],
    );
}

#[test]
fn a_revert_without_new_pods_leaves_the_next_rollout_to_its_release() {
    check(
        &[(0, "web:1"), (100, "web:2"), (110, "web:1"), (900, "web:3")],
        &[
            ("bbbbb-a", 1, 0..0),
            ("ccccc-a", 100, 101..111),
            ("bbbbb-b", 901, 0..0),
            ("ddddd-a", 902, 903..920),
        ],
        &[
            "web 1 → 2: revert, reverted, 7",
            "web 1 → 3: revert, noCommit, 0",
        ],
    );
}

#[test]
fn two_commits_in_one_rollout_are_only_proposed() {
    check(
        &[(0, "web:1"), (100, "web:2"), (101, "web:3"), (130, "web:4")],
        &[
            ("bbbbb-a", 1, 0..0),
            ("ccccc-a", 102, 103..132),
            ("ddddd-a", 131, 0..0),
        ],
        &["web 2 → 3: propose, fixed, 25"],
    );
}

#[test]
fn a_release_is_not_reverted_while_older_pods_crash_too_or_for_a_short_crash() {
    let images = [(0, "web:1"), (100, "web:2")];
    check(
        &images,
        &[("bbbbb-a", 1, 95..120), ("ccccc-a", 100, 101..120)],
        &["web 1 → 2: page, noCommit, 0"],
    );
    check(
        &images,
        &[("bbbbb-a", 1, 0..0), ("ccccc-a", 100, 101..103)],
        &[],
    );
}

#[test]
fn a_release_is_not_reverted_if_an_unchanged_workload_begins_to_crash_with_it() {
    for (since, expected) in [
        (101, "web 1 → 2: page, noCommit, 0"),
        (110, "web 1 → 2: revert, noCommit, 0"),
    ] {
        check(
            &[(0, "web:1"), (100, "web:2")],
            &[("other-bbbbb-a", 1, since..120), ("ccccc-a", 100, 101..120)],
            &[expected],
        );
    }
}

#[test]
fn the_saved_time_ends_with_the_failure_if_the_commit_comes_later() {
    check(
        &[(0, "web:1"), (100, "web:2"), (180, "web:1")],
        &[("bbbbb-a", 1, 0..0), ("ccccc-a", 100, 101..116)],
        &["web 1 → 2: revert, reverted, 12"],
    );
}

#[test]
fn a_release_whose_migration_has_run_is_only_proposed() {
    use regraft_api::backtest::PastAction::{Propose, Revert};
    for (init, reason, expected) in [
        ("migration", "CrashLoopBackOff", Propose),
        ("migration", "ImagePullBackOff", Revert),
        ("wait-for-db", "CrashLoopBackOff", Revert),
    ] {
        let mut timeline = Timeline::with_init_containers(&[(0, "web:1"), (100, "web:2")], &[init]);
        let decision = decision_for_failing_pod(&mut timeline, reason).unwrap();
        assert_eq!(decision.action, expected, "{init}, {reason}");
    }
}

#[test]
fn a_marked_commit_is_left_out_until_its_mark_expires_and_then_only_proposed() {
    use regraft_api::backtest::PastAction::{Propose, Revert};
    // The pods crash for 19 minutes.
    for (mark, expected) in [
        (None, Some(Revert)),
        (Some(Seconds(600)), Some(Propose)),
        (Some(Seconds(3600)), None),
    ] {
        let mut timeline = Timeline::with_mark(&[(0, "web:1"), (100, "web:2")], mark);
        let found = decision_for_failing_pod(&mut timeline, "CrashLoopBackOff");
        assert_eq!(
            found.as_ref().map(|decision| decision.action),
            expected,
            "{mark:?}"
        );
        let gives_reason =
            found.is_some_and(|decision| decision.reason.contains("marked it as intended"));
        assert_eq!(gives_reason, expected == Some(Propose));
    }
}

/// The decision about a release at minute 100 whose pod fails from the next minute on.
fn decision_for_failing_pod(timeline: &mut Timeline, reason: &str) -> Option<PastDecision> {
    let mut pods = Pods::of(&timeline.workloads().collect());
    let series = |values: Vec<(Timestamp, f64)>| PodSeries {
        namespace: "shop".into(),
        pod: "web-ccccc-a".into(),
        reason: reason.into(),
        values,
        ..PodSeries::default()
    };
    let failures = (101..120).map(|minute| (Timestamp(minute * 60_000), 1.0));
    pods.take(PastPart {
        starts: vec![series(vec![(Timestamp(0), 6000.0)])],
        failures: vec![series(failures.collect())],
        ..PastPart::default()
    });
    pods.date(timeline);
    let mut findings = Findings::default();
    pods.find_failures(timeline, &mut findings);
    findings
        .releases
        .into_values()
        .next()
        .map(|finding| finding.decision)
}
