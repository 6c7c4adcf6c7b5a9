//! A page ends when its fault does: no sooner, and no later.

use crate::planning::{NOTHING, PAGE, PAGE_ENDS, escalated};
use crate::world::Event::{Become, End, Open, Propose};
use crate::world::{HOUR_MS, Listener, MINUTE_MS, World};
use regraft_api::Severity::{Critical, Warning};
use regraft_model::finding::{FailureClass, SyncState};
use regraft_model::history::{Release, ReleaseVerdict};
use regraft_model::incident::OutcomeKind::{Escalated, Expired, Recovered, Superseded, Vetoed};
use regraft_model::version::{BadVersion, Version};
use regraft_model::{Class, Health, Mode, ObjectKey, Signal, SignalClass, Trouble};
use regraft_notify::Style::{Alerts, Feed, Pager};
use regraft_notify::{Known, Record, Standing, subjects};

/// A workload in a cluster fails since the newest incident opened.
fn trouble(world: &mut World, cluster: &str) {
    let trouble = Trouble {
        since: world.incident().opened_at,
        inputs: String::new(),
        applied: None,
    };
    world
        .status(cluster)
        .troubles
        .insert("web".to_owned(), trouble);
}

fn report(world: &mut World, cluster: &str, state: SyncState, reason: &str) {
    let sync = &mut world.status(cluster).sync;
    (sync.state, sync.reason) = (state, reason.to_owned());
}

/// Some attempts get no answer.
fn leave_unanswered(world: &mut World, listener: &mut Listener, attempts: usize) {
    for _ in 0..attempts {
        world.pass(HOUR_MS / 10);
        let due = listener.due(world).remove(0);
        let claimed = Record::claiming(listener.records.get(&due.about.key), &due, world.now);
        listener.records.insert(due.about.key, claimed);
    }
}

#[test]
fn a_target_that_is_well_but_never_healthy_ends_the_page() {
    let (mut world, mut pager) = escalated();
    world.play(Become(Health::Progressing));
    assert_eq!(pager.hear(&world), NOTHING);
    world.status("east").well_since = Some(world.now);
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn another_cluster_keeps_the_page_only_if_it_fails_too() {
    let (mut world, mut pager) = escalated();
    world.status("lost").health = Health::Unknown;
    trouble(&mut world, "west");
    world.play(Become(Health::Healthy));
    assert_eq!(pager.hear(&world), NOTHING);
    world.status("west").troubles.clear();
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn a_newer_incident_resolves_no_page_while_the_service_fails() {
    let (mut world, mut pager) = escalated();
    trouble(&mut world, "east");
    for event in [Open, End(Recovered), Open] {
        world.play(event);
        assert_eq!(pager.hear(&world), NOTHING, "{event:?}");
    }
    world.play(End(Escalated));
    assert_eq!(pager.hear(&world), PAGE);
    world.status("east").troubles.clear();
    world.play(Become(Health::Healthy));
    assert_eq!(pager.hear(&world), [PAGE_ENDS[0]; 2]);
}

#[test]
fn no_end_of_an_incident_is_resolved_before_its_service_is_well() {
    for outcome in [Vetoed, Expired, Superseded] {
        for (style, severity, firing, resolved) in [
            (Feed, Warning, "ended warning firing", "resolved"),
            (
                Pager,
                Critical,
                "ended critical firing",
                "resolved critical",
            ),
            (
                Alerts,
                Warning,
                "ended critical firing",
                "resolved critical",
            ),
        ] {
            let mut world = World::new(Mode::Propose);
            let mut listener = Listener::new(&world, style, severity);
            world.play(Open);
            world.play(Propose('a'));
            assert_eq!(listener.hear(&world), ["proposed critical firing"]);
            world.play(End(outcome));
            world.pass(2 * MINUTE_MS);
            assert_eq!(listener.hear(&world), [firing], "{outcome} {style:?}");
            for health in [Health::Degraded, Health::Unknown] {
                world.pass(48 * HOUR_MS);
                world.status("east").health = health;
                assert_eq!(listener.hear(&world), NOTHING, "{outcome} {style:?}");
            }
            world.view.incidents.retain(|_, _| outcome != Expired);
            assert_eq!(listener.hear(&world), NOTHING, "the state has dropped it");
            world.play(Become(Health::Healthy));
            let heard = listener.hear(&world).concat();
            assert!(
                heard.starts_with(resolved) && heard.ends_with(" resolved"),
                "{heard}"
            );
            assert!(listener.records.is_empty());
        }
    }
}

#[test]
fn a_fix_that_works_at_once_is_one_message() {
    let mut world = World::new(Mode::Auto);
    let mut feed = Listener::new(&world, Feed, Warning);
    world.play(Open);
    feed.hear(&world);
    world.play(End(Superseded));
    assert_eq!(feed.hear(&world), NOTHING);
    world.play(Become(Health::Healthy));
    assert_eq!(feed.hear(&world), ["ended info resolved"]);
}

#[test]
fn a_page_outlasts_its_incident_in_the_state() {
    for style in [Feed, Pager, Alerts] {
        let (mut world, _) = escalated();
        let mut listener = Listener::new(&world, style, Critical);
        assert_eq!(listener.hear(&world), PAGE);
        let mut known = Known::of_subjects(&subjects(&world.view, &Known::default(), world.now));
        world.view.incidents.clear();
        for _ in 0..2 {
            world.pass(48 * HOUR_MS);
            assert_eq!(listener.hear(&world), NOTHING);
            let seen = subjects(&world.view, &known, world.now);
            assert_eq!(seen["shop-1"].standing, Standing::Unsure);
            known = Known::of_subjects(&seen);
        }
        world.play(Become(Health::Healthy));
        assert_eq!(listener.hear(&world).len(), 1);
        assert!(listener.records.is_empty());
    }
}

#[test]
fn missing_metrics_end_no_page_about_an_error_rate() {
    let (mut world, mut pager) = escalated();
    world.incident().class = FailureClass::HighErrorRate.into();
    world.play(Become(Health::Healthy));
    assert_eq!(pager.hear(&world), NOTHING);
    world.status("east").signals = Some(Vec::new());
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn a_page_about_a_node_stands_while_its_notice_does() {
    let (mut world, mut pager) = escalated();
    let (class, since) = (SignalClass::NodePressure, world.incident().opened_at);
    world.incident().class = Class::Signal(class);
    let notice = Signal::new(&ObjectKey::default(), class, since, String::new());
    world.status("east").notices.push(notice);
    world.play(Become(Health::Healthy));
    world.pass(2 * HOUR_MS);
    assert_eq!(pager.hear(&world), NOTHING);
    // It needs no metrics, so their absence keeps no page.
    world.status("east").notices.clear();
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn a_failed_hook_pages_through_a_suspension_and_waits_for_no_other_cluster() {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    report(&mut world, "lost", SyncState::Unreachable, "");
    for (state, reason, expected) in [
        (SyncState::Blocked, "HookFailed", &PAGE[..]),
        (SyncState::Suspended, "Suspended", &NOTHING),
        (SyncState::Blocked, "HookFailed", &NOTHING),
        (SyncState::Synced, "", &PAGE_ENDS),
    ] {
        report(&mut world, "east", state, reason);
        assert_eq!(pager.hear(&world), expected, "{state}");
    }
}

#[test]
fn one_target_that_syncs_ends_the_page_of_its_cluster() {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    let mut unseen = world.status("east").clone();
    (unseen.key.application, unseen.sync.state) = ("bank".into(), SyncState::Unknown);
    world.view.statuses.insert(unseen.key.clone(), unseen);
    report(&mut world, "east", SyncState::Blocked, "ClusterChanged");
    assert_eq!(pager.hear(&world), PAGE);
    report(&mut world, "east", SyncState::Synced, "");
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn only_a_repeat_that_people_would_see_waits_for_minutes() {
    for (style, repeats) in [(Feed, 0), (Pager, 1), (Alerts, 1)] {
        let mut world = World::new(Mode::Propose);
        let mut listener = Listener::new(&world, style, Warning);
        world.play(Open);
        leave_unanswered(&mut world, &mut listener, 8);
        assert_eq!(listener.due(&world), []);
        world.pass(5000);
        assert_eq!(listener.due(&world).len(), repeats, "{style:?}");
        world.play(Propose('a'));
        assert_eq!(
            listener.hear(&world).last().unwrap(),
            "proposed critical firing"
        );
    }
}

#[test]
fn a_pager_gets_the_end_after_an_outage_of_days() {
    let (mut world, mut pager) = escalated();
    world.play(Become(Health::Healthy));
    leave_unanswered(&mut world, &mut pager, 1);
    world.pass(72 * HOUR_MS);
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn a_bad_version_warns_from_its_arrival_until_its_verdict() {
    let mut world = World::new(Mode::Auto);
    let (mut chat, mut pager) = (
        Listener::new(&world, Feed, Warning),
        Listener::new(&world, Pager, Critical),
    );
    let version = Version::of_image("web:2").unwrap();
    let mut release = Box::new(Release {
        has_bad_version: true,
        ..Release::default()
    });
    release.set_versions(&[version.clone()].into());
    let mark = BadVersion {
        version: version.clone(),
        symptom: "NotReady".to_owned(),
        at: Default::default(),
        origin: None,
        is_weakened: false,
    };
    world.view.bad_versions.insert(version, mark);
    for result in [ReleaseVerdict::Pending, ReleaseVerdict::Good] {
        release.result = result;
        world.status("east").release = Some(release.clone());
        assert_eq!(
            (chat.hear(&world).len(), pager.hear(&world).len()),
            (1, 0),
            "{result}"
        );
        assert_eq!(
            chat.records.contains_key("version/shop"),
            result == ReleaseVerdict::Pending
        );
    }
}
