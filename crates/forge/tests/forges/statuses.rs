//! What a commit shows, and how much of a rate limit that takes.

use crate::commit;
use regraft_forge::Kind;
use regraft_forge::status::{Board, Budget, STATUSES_MAX, State, Verdict, Write, summary, verdict};
use regraft_model::finding::{AppliedInputs, SyncState, TargetStatus};
use regraft_model::health::Health;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::sight::{BlindSpot, EvidenceSource, SourceFault};
use regraft_model::source::{Revision, TreeId};
use regraft_model::time::Timestamp;

fn target(tree: &str, sync: SyncState, health: Health) -> TargetStatus {
    let mut status = TargetStatus {
        applied: Some(AppliedInputs {
            revision: commit("a"),
            tree: TreeId(tree.into()),
            at: Timestamp(0),
        }),
        health,
        health_message: "pods".into(),
        ..TargetStatus::default()
    };
    (status.sync.state, status.sync.message) = (sync, "sync".into());
    status
}

/// An application that is healthy in `eu`, at a head that asks for the tree `new`.
fn judged(name: &str, in_us: &TargetStatus) -> Verdict {
    let (eu, us, healthy) = (
        "eu".into(),
        "us".into(),
        target("new", SyncState::Synced, Health::Healthy),
    );
    let head = (&commit("b"), Some(&TreeId("new".into())));
    verdict(
        &name.into(),
        head,
        &[(&eu, Some(&healthy)), (&us, Some(in_us))],
    )
}

fn application(name: &str, tree: &str, health: Health) -> Verdict {
    judged(name, &target(tree, SyncState::Synced, health))
}

/// All that the budget pays for at one moment.
fn flush(board: &mut Board, verdicts: &[Verdict], budget: &mut Budget, now_ms: i64) -> Vec<Write> {
    let all = summary(verdicts, None);
    let next = || {
        board
            .next(&all, verdicts, budget, Timestamp(now_ms))
            .inspect(|it| board.written(it))
    };
    std::iter::from_fn(next).collect()
}

fn told(writes: &[Write]) -> Vec<String> {
    let line = |it: &Write| {
        format!(
            "{} {} {:?}",
            &it.commit.0[..1],
            it.status.context,
            it.status.state
        )
    };
    writes.iter().map(line).collect()
}

#[test]
fn only_the_heads_own_inputs_decide_its_status() {
    let check = |tree, sync, health, expected: (State, &str)| {
        let status = judged("shop", &target(tree, sync, health)).status;
        assert_eq!((status.state, status.description.as_str()), expected);
    };
    check(
        "new",
        SyncState::Synced,
        Health::Healthy,
        (State::Success, "healthy in 2 clusters"),
    );
    check(
        "old",
        SyncState::Synced,
        Health::Healthy,
        (State::Pending, "us: not applied yet"),
    );
    check(
        "old",
        SyncState::OutOfSync,
        Health::Degraded,
        (State::Pending, "us: sync"),
    );
    check(
        "old",
        SyncState::Blocked,
        Health::Healthy,
        (State::Failure, "us: sync"),
    );
    check(
        "new",
        SyncState::Synced,
        Health::Progressing,
        (State::Pending, "us: pods"),
    );
    check(
        "new",
        SyncState::Synced,
        Health::Degraded,
        (State::Failure, "us: pods"),
    );
    check(
        "new",
        SyncState::Unreachable,
        Health::Healthy,
        (State::Pending, "us: sync"),
    );
    let broken = summary(
        &[application("shop", "new", Health::Healthy)],
        Some(&"🔥".repeat(200)),
    );
    assert_eq!(broken.state, State::Failure);
    assert!(broken.description.len() <= 140 && !broken.description.contains('🔥'));
}

#[test]
fn failing_requests_fail_the_status_of_healthy_pods() {
    let mut status = target("new", SyncState::Synced, Health::Healthy);
    let impact = Impact::new(
        ImpactKind::Errors,
        ImpactStage::Confirmed,
        Timestamp(1),
        String::new(),
    );
    status.traffic.services.push(ServiceStatus {
        impact: Some(impact),
        ..ServiceStatus::default()
    });
    let shown = judged("shop", &status).status;
    assert_eq!(shown.state, State::Failure);
    assert!(
        shown.description.ends_with("of its requests fail"),
        "{shown:?}"
    );
}

#[test]
fn a_lost_source_withdraws_a_success() {
    let mut status = target("new", SyncState::Synced, Health::Healthy);
    status.blind_spots.push(BlindSpot {
        source: EvidenceSource::Metrics,
        fault: SourceFault::Failing,
        since: Timestamp(1),
        message: "connection refused".to_owned(),
        workloads: Vec::new(),
    });
    let (mut board, mut budget) = (Board::default(), Budget::of(Kind::Gitea));
    let green = ["regraft", "regraft/shop"].map(|context| (context.to_owned(), State::Success));
    board.turn_to(commit("b"), green.into());
    let writes = flush(&mut board, &[judged("shop", &status)], &mut budget, 0);
    assert_eq!(
        told(&writes),
        ["b regraft Pending", "b regraft/shop Pending"]
    );
}

#[test]
fn a_status_is_written_once_for_each_change_also_by_a_new_leader() {
    let (mut board, mut budget) = (Board::default(), Budget::of(Kind::Gitea));
    let mut check = |board: &mut Board, shop: Verdict, expected: &[&str]| {
        let verdicts = [application("cart", "new", Health::Healthy), shop];
        assert_eq!(told(&flush(board, &verdicts, &mut budget, 0)), expected);
    };
    let shop = |tree, health| application("shop", tree, health);
    board.turn_to(
        commit("b"),
        vec![
            ("regraft/cart".into(), State::Success),
            ("ci".into(), State::Pending),
        ],
    );
    check(
        &mut board,
        shop("old", Health::Healthy),
        &["b regraft Pending", "b regraft/shop Pending"],
    );
    check(&mut board, shop("new", Health::Progressing), &[]);
    board.turn_to(commit("c"), Vec::new());
    let expected = [
        "c regraft Success",
        "b regraft Replaced",
        "b regraft/shop Replaced",
        "c regraft/cart Success",
        "c regraft/shop Success",
    ];
    check(&mut board, shop("new", Health::Healthy), &expected);
    check(&mut board, shop("new", Health::Progressing), &[]);
    check(
        &mut board,
        shop("new", Health::Degraded),
        &["c regraft Failure", "c regraft/shop Failure"],
    );
}

#[test]
fn a_thousand_applications_stay_within_githubs_limits_and_a_failure_shows_at_once() {
    const HOUR_S: i64 = 3600;
    const COMMIT_PERIOD_S: i64 = 300;
    let names = (0..1000).map(|it| format!("app-{it}"));
    let mut verdicts: Vec<Verdict> = names
        .map(|it| application(&it, "new", Health::Healthy))
        .collect();
    verdicts[999] = application("app-999", "new", Health::Degraded);
    let (mut board, mut budget) = (Board::default(), Budget::of(Kind::GitHub));
    let mut written = Vec::new();
    for now_s in (0..HOUR_S).step_by(20) {
        let is_new = now_s % COMMIT_PERIOD_S == 0;
        if is_new {
            board.turn_to(Revision(format!("{now_s}")), Vec::new());
        }
        let writes = flush(&mut board, &verdicts, &mut budget, now_s * 1000);
        let first: Vec<&str> = writes
            .iter()
            .take(2)
            .map(|it| it.status.context.as_str())
            .collect();
        assert!(
            !is_new || first == ["regraft", "regraft/app-999"],
            "{now_s}: {first:?}"
        );
        written.push(writes.len());
    }
    assert!(
        written
            .windows(4)
            .all(|minute| minute.iter().sum::<usize>() <= 65),
        "{written:?}"
    );
    assert!(
        (300..=360).contains(&written.iter().sum::<usize>()),
        "{written:?}"
    );
    // Without a rate limit, the bound of one commit holds.
    let (mut board, mut budget) = (Board::default(), Budget::of(Kind::Gitea));
    let hourly =
        (0..3).map(|hour| flush(&mut board, &verdicts, &mut budget, hour * HOUR_S * 1000).len());
    assert_eq!(hourly.sum::<usize>(), STATUSES_MAX);
}
