//! What a receiver hears, case by case.

use crate::world::Event::{
    self, Approve, Become, Commit, End, Lock, Note, Observe, Open, Propose, Withdraw,
};
use crate::world::{HOUR_MS, Listener, MINUTE_MS, World};
use globset::{Glob, GlobSet};
use regraft_api::Severity::{self, Critical, Info, Warning};
use regraft_model::finding::SyncState;
use regraft_model::incident::OutcomeKind::{Escalated, Verified};
use regraft_model::{Health, Mode, Trouble};
use regraft_notify::Style::{self, Alerts, Feed, Pager};
use regraft_notify::{Hours, Turn};

pub(crate) const NOTHING: [&str; 0] = [];
pub(crate) const PAGE: [&str; 1] = ["escalated critical firing"];
pub(crate) const PAGE_ENDS: [&str; 1] = ["resolved critical resolved"];

/// The receiver listens after each event.
#[track_caller]
fn check(mode: Mode, (style, severity): (Style, Severity), events: &[Event], expected: &[&str]) {
    let mut world = World::new(mode);
    let mut listener = Listener::new(&world, style, severity);
    let mut heard = Vec::new();
    for event in events {
        world.play(*event);
        heard.extend(listener.hear(&world));
    }
    assert_eq!(heard, expected);
}

pub(crate) fn escalated() -> (World, Listener) {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    world.play(Open);
    world.play(End(Escalated));
    assert_eq!(pager.hear(&world), PAGE);
    (world, pager)
}

#[test]
fn a_repair_is_three_messages_and_no_page() {
    let life = [Open, Lock, Commit, Become(Health::Healthy), End(Verified)];
    let told = [
        "opened warning firing",
        "repaired warning firing",
        "ended info resolved",
    ];
    check(Mode::Auto, (Feed, Warning), &life, &told);
    check(Mode::Auto, (Feed, Critical), &life, &[]);
    check(Mode::Auto, (Pager, Critical), &life, &[]);
}

#[test]
fn an_approval_ends_the_page_and_a_feed_hears_the_rest() {
    let healed = Become(Health::Healthy);
    let life = [
        Open,
        Propose('a'),
        Approve,
        Lock,
        Commit,
        healed,
        End(Verified),
    ];
    let page = ["proposed critical firing", "approved critical resolved"];
    check(Mode::Propose, (Pager, Critical), &life, &page);
    let feed = [
        "proposed critical firing",
        "repaired warning firing",
        "ended info resolved",
    ];
    check(Mode::Propose, (Feed, Critical), &life, &feed);
}

#[test]
fn a_storm_pages_until_the_repair_goes_on() {
    let held = [Open, Note("StormHold"), Note("StormOver")];
    check(Mode::Auto, (Pager, Critical), &held, &PAGE);
    check(Mode::Observe, (Pager, Critical), &held, &[]);
    let given_up = [&held[..], &[End(Escalated)]].concat();
    check(Mode::Auto, (Feed, Critical), &given_up, &[PAGE[0]; 2]);
    let life = [&held[..], &[Lock]].concat();
    let told = [PAGE[0], "opened critical resolved"];
    check(Mode::Auto, (Pager, Critical), &life, &told);
    let message = crate::world::message_after(&held[..2], |_| {});
    assert_eq!(
        message.words.headline,
        "The repair of shop is paused, because many workloads are failing at once"
    );
    assert!(
        message
            .words
            .details
            .concat()
            .ends_with("regraft waits for the end of a mass failure.")
    );
}

#[test]
fn a_harmful_repair_is_one_page_and_then_the_result_of_its_take_back() {
    let taken_back = [
        Open,
        Lock,
        Commit,
        Note("MadeWorse"),
        Withdraw,
        Lock,
        Commit,
    ];
    let ended = [&taken_back[..], &[End(Escalated)]].concat();
    for style in [Feed, Pager] {
        check(Mode::Auto, (style, Critical), &taken_back, &PAGE);
        check(Mode::Auto, (style, Critical), &ended, &[PAGE[0]; 2]);
    }
}

#[test]
fn the_moment_between_a_take_back_and_the_end_is_no_message() {
    let attempt = [Note("NextRung"), Withdraw];
    let life = [
        &[Open, Lock, Commit, Note("Paged")][..],
        &attempt,
        &[Lock, Commit],
        &attempt,
        &[End(Escalated)],
    ];
    let told = [PAGE[0], "repaired critical firing", PAGE[0]];
    check(Mode::Auto, (Feed, Critical), &life.concat(), &told);
}

#[test]
fn an_approval_that_cannot_be_carried_out_pages_again() {
    let life = [Open, Propose('a'), Approve, Note("ApprovalBlocked")];
    let told = [
        "proposed critical firing",
        "approved critical resolved",
        PAGE[0],
    ];
    check(Mode::Propose, (Pager, Critical), &life, &told);
}

#[test]
fn a_new_severity_resolves_the_old_alert_first() {
    let told = [
        "opened warning firing",
        "proposed warning resolved",
        "proposed critical firing",
    ];
    check(
        Mode::Propose,
        (Alerts, Warning),
        &[Open, Propose('a')],
        &told,
    );
}

#[test]
fn a_proposal_that_is_planned_again_is_news_only_with_another_diff() {
    let life = [
        Open,
        Propose('a'),
        Withdraw,
        Propose('a'),
        Withdraw,
        Propose('b'),
    ];
    for style in [Feed, Pager] {
        check(
            Mode::Propose,
            (style, Critical),
            &life,
            &["proposed critical firing"; 2],
        );
    }
}

#[test]
fn the_mode_observe_wakes_nobody() {
    let life = [Open, Observe, Observe, End(Escalated)];
    check(Mode::Observe, (Pager, Critical), &life, &[]);
    let told = [
        "opened warning firing",
        "would-repair warning firing",
        "escalated warning firing",
    ];
    check(Mode::Observe, (Feed, Warning), &life, &told);
}

#[test]
fn an_escalation_fires_until_the_application_is_healthy_and_never_again() {
    let (mut world, mut pager) = escalated();
    world.pass(100 * HOUR_MS);
    world.play(Become(Health::Unknown));
    assert_eq!(pager.hear(&world), NOTHING, "a lost cluster is no recovery");
    world.play(Become(Health::Healthy));
    assert_eq!(pager.hear(&world), PAGE_ENDS);
    assert!(pager.records.is_empty());
    world.play(Become(Health::Progressing));
    assert_eq!(
        pager.hear(&world),
        NOTHING,
        "a later rollout brings no old page back"
    );
}

#[test]
fn a_crashing_pod_that_is_ready_for_a_moment_ends_no_page() {
    let (mut world, mut pager) = escalated();
    let trouble = Trouble {
        since: world.incident().opened_at,
        inputs: String::new(),
        applied: None,
    };
    world
        .status("east")
        .troubles
        .insert("web".to_owned(), trouble);
    world.play(Become(Health::Healthy));
    assert_eq!(pager.hear(&world), NOTHING);
}

#[test]
fn an_escalation_of_a_healthy_application_pages_for_an_hour() {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    for event in [Open, Become(Health::Healthy), End(Escalated)] {
        world.play(event);
    }
    assert_eq!(pager.hear(&world), PAGE);
    world.pass(HOUR_MS);
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn a_new_receiver_hears_of_what_stands_and_an_old_one_of_what_it_missed() {
    let mut world = World::new(Mode::Auto);
    let mut away = Listener::new(&world, Feed, Warning);
    let mut too_long_away = Listener::new(&world, Feed, Warning);
    for event in [Open, End(Verified), Open, End(Escalated)] {
        world.play(event);
    }
    world.pass(5 * HOUR_MS);
    assert_eq!(Listener::new(&world, Feed, Info).hear(&world), PAGE);
    assert_eq!(
        away.hear(&world),
        [PAGE[0], "ended info resolved"],
        "pages go first"
    );
    assert_eq!(
        away.records.len(),
        1,
        "the record of the ended incident is gone"
    );
    assert_eq!(away.hear(&world), NOTHING);
    world.pass(24 * HOUR_MS);
    assert_eq!(too_long_away.hear(&world), PAGE);
}

#[test]
fn a_wider_route_replays_nothing_old() {
    let mut world = World::new(Mode::Auto);
    let mut feed = Listener::new(&world, Feed, Critical);
    world.play(Open);
    world.play(End(Verified));
    world.pass(11 * MINUTE_MS);
    assert_eq!(feed.hear(&world), NOTHING);
    feed.routes[0].severity = Info;
    assert_eq!(feed.hear(&world), NOTHING);
}

#[test]
fn a_page_outside_the_hours_is_sent_when_they_begin_if_it_still_stands() {
    for style in [Feed, Pager] {
        let mut world = World::new(Mode::Auto);
        let mut office = Listener::new(&world, style, Warning);
        office.routes[0].during = Some(Hours::parse(&[], Some("09:00-17:00"), "UTC").unwrap());
        for event in [Open, End(Verified), Open, End(Escalated)] {
            world.play(event);
            assert_eq!(office.hear(&world), NOTHING);
        }
        world.pass(HOUR_MS);
        assert_eq!(office.hear(&world), PAGE);
        world.pass(12 * HOUR_MS);
        world.play(Become(Health::Healthy));
        assert_eq!(office.hear(&world).len(), 1, "the end comes at any hour");
    }
}

#[test]
fn routes_match_applications_and_any_cluster() {
    let only = |pattern| GlobSet::new([Glob::new(pattern).unwrap()]).unwrap();
    let mut world = World::new(Mode::Auto);
    let mut alerts = Listener::new(&world, Alerts, Warning);
    world.play(Open);
    alerts.routes[0].applications = only("bank-*");
    assert_eq!(alerts.hear(&world), NOTHING);
    (alerts.routes[0].applications, alerts.routes[0].clusters) = (only("sh*"), only("w*"));
    assert_eq!(alerts.hear(&world), NOTHING);
    for cluster in ["west", "north"] {
        world.incident().targets.insert(cluster.into(), Vec::new());
        assert_eq!(
            alerts.hear(&world),
            ["opened warning firing"],
            "{cluster} gets its alert"
        );
    }
}

#[test]
fn pages_of_targets_are_grouped_outlast_a_lost_cluster_and_may_come_again() {
    for (reason, key, pages) in [
        ("HookFailed", "hook/shop", 1),
        ("ClusterChanged", "cluster/east", 2),
    ] {
        let mut world = World::new(Mode::Auto);
        let mut pager = Listener::new(&world, Pager, Critical);
        let mut hear_after = |state, reason: &str| {
            for cluster in ["east", "west"] {
                let sync = &mut world.status(cluster).sync;
                (sync.state, sync.reason) = (state, reason.to_owned());
            }
            (pager.hear(&world), pager.records.contains_key(key))
        };
        for _ in 0..2 {
            assert_eq!(
                hear_after(SyncState::Blocked, reason),
                (vec![PAGE[0].to_owned(); pages], true)
            );
            assert_eq!(hear_after(SyncState::Unreachable, ""), (vec![], true));
            assert_eq!(
                hear_after(SyncState::Synced, ""),
                (vec![PAGE_ENDS[0].to_owned(); pages], false)
            );
        }
    }
}

#[test]
fn a_failure_under_a_held_commit_pages_after_the_confirmation_time() {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    let trouble = Trouble {
        since: world.now,
        inputs: String::new(),
        applied: None,
    };
    let status = world.status("east");
    status.sync.reason = "OutsideWindow".to_owned();
    status.troubles.insert("web".to_owned(), trouble);
    assert_eq!(pager.hear(&world), NOTHING);
    world.pass(10 * MINUTE_MS);
    assert_eq!(pager.hear(&world), PAGE);
}

#[test]
fn in_a_storm_pages_go_first() {
    let mut world = World::new(Mode::Propose);
    let feed = Listener::new(&world, Feed, Warning);
    (0..500).for_each(|_| world.play(Open));
    world.play(Propose('a'));
    let due = feed.due(&world);
    assert_eq!((due.len(), due[0].change.turn), (500, Turn::Proposed));
    assert!(due[1..].is_sorted_by_key(|it| it.about.since));
}
