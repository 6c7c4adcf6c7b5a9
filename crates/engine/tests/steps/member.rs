//! One member: its proof of a majority, its targets, its clock, and what it reports.

use crate::world::objects::{config_map, gone};
use crate::world::{
    CONFIGURATION, FIRST, OTHER, REPOSITORY, SECOND, THIRD, TREE, World, configured_with,
    is_applying, target,
};
use regraft_engine::{Effect, Event, Level, ProposeOutcome};
use regraft_model::InvariantId;
use regraft_model::finding::SyncState;
use regraft_model::git::{History, Relation};
use regraft_model::health::Health;
use regraft_model::id::{ClusterName, Fence, MemberId, TargetKey};
use regraft_model::incident::{OutcomeKind, Phase};
use regraft_model::plan::Guard;
use regraft_model::source::{Revision, SourceTree};
use regraft_model::time::Seconds;
use regraft_state::command::{Command, NewHead, Rejection, RejectionReason, Response};
use regraft_state::record::{Confirmation, Subject};
use serde_json::json;

fn is_stopped(effects: &[Effect]) -> bool {
    effects
        .iter()
        .any(|effect| matches!(effect, Effect::Stop { target: it } if *it == target()))
}

#[test]
fn a_command_that_can_never_be_applied_is_told_and_not_proposed_again_at_once() {
    let mut world = World::new();
    world.state.refusal = Some(ProposeOutcome::Invalid("2 MiB, limit 1 MiB".to_owned()));
    let effects = world.wait(1);
    let told = effects.iter().any(|effect| {
        matches!(effect, Effect::Say { level: Level::Fault, message, .. } if message.contains("2 MiB"))
    });
    assert!(told, "{effects:?}");
    for _ in 0..30 {
        world.wait(1);
    }
    assert_eq!(world.state.proposed.len(), 1, "{:?}", world.state.proposed);
    for _ in 0..40 {
        world.wait(1);
    }
    assert_eq!(
        world.state.proposed.len(),
        2,
        "it is tried again after a minute"
    );
}

#[test]
fn writes_stop_when_the_target_goes_to_another_member() {
    let mut world = World::new();
    let effects = world.start();
    assert!(is_applying(&effects), "{effects:?}");
    let effects = world.assign(2);
    assert!(is_stopped(&effects));
    let counted = Effect::Prevented {
        invariant: InvariantId::I2,
    };
    assert!(effects.contains(&counted), "{effects:?}");
}

/// An idle member with 15,000 targets resyncs only every 75 s.
#[test]
fn the_targets_of_a_silent_member_move_without_waiting_for_a_periodic_resync() {
    let mut world = World::new();
    world.start();
    world.assign(2);
    world.wait(75);
    let owner = |world: &World| world.view().assignments[&target()].member;
    assert_eq!(owner(&world), MemberId(2));
    world.unheard = Some(MemberId(2));
    world.advance(1);
    assert_eq!(owner(&world), MemberId(1));
}

#[test]
fn an_idle_leader_repeats_a_lost_assignment_within_a_second() {
    let mut world = World::new();
    world.start();
    world.assign(2);
    world.wait(75);
    world.state.refusal = Some(ProposeOutcome::Unknown("no answer".to_owned()));
    world.replicate(&Command::Assign {
        after: world.view().spread,
        grants: vec![],
        revoked: vec![target()],
    });
    assert!(world.view().assignments.is_empty());
    world.state.refusal = None;
    world.wait(1);
    assert!(world.view().assignments.contains_key(&target()));
}

#[test]
fn writes_stop_when_there_is_no_proof_that_the_state_is_current() {
    let mut world = World::new();
    assert!(is_applying(&world.start()));
    assert!(!is_stopped(&world.advance_unconfirmed(1000)));
    assert!(is_stopped(&world.advance_unconfirmed(3000)));
}

#[test]
fn writes_stop_when_a_person_suspends_the_application() {
    let mut world = World::new();
    assert!(is_applying(&world.start()));
    let effects = world.replicate(&Command::Suspend {
        subject: Subject::Application("web".into()),
        reason: "looking".to_owned(),
    });
    assert!(is_stopped(&effects), "{effects:?}");
}

#[test]
fn a_target_that_comes_back_from_another_member_is_looked_at_afresh() {
    let mut world = World::new();
    assert!(is_applying(&world.start()));
    world.assign(2);
    world.wait(1);
    world.reconnect();
    let effects = world.assign(1);
    let eu = ClusterName::from("eu");
    let watched = effects
        .iter()
        .any(|effect| matches!(effect, Effect::Watch { cluster, .. } if *cluster == eu));
    assert!(watched, "{effects:?}");
    assert!(
        !is_applying(&effects),
        "what another member wrote is not known"
    );
    world.read(FIRST);
    let effects = world.reconnect();
    assert!(is_applying(&effects), "{effects:?}");
}

#[test]
fn a_target_that_nobody_held_is_looked_at_afresh_where_it_is_not_new() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    let assign = |world: &World, grants: Vec<TargetKey>, revoked: Vec<TargetKey>| Command::Assign {
        after: world.view().spread,
        grants: grants.into_iter().map(|it| (it, MemberId(1))).collect(),
        revoked,
    };
    let is_anew = |effects: &[Effect]| {
        let mut effects = effects.iter();
        effects.any(|effect| matches!(effect, Effect::Unwatch { .. }))
    };
    let new = TargetKey::new(&"api".into(), &"eu".into());
    let effects = world.replicate(&assign(&world, vec![new], vec![]));
    assert!(!is_anew(&effects), "{effects:?}");
    // Whoever held it in between may have written to its inventory.
    let took = assign(&world, vec![], vec![target()]);
    let mut effects = world.replicate(&took);
    effects.extend(world.wait(1));
    assert!(world.view().assignments.contains_key(&target()));
    assert!(is_anew(&effects), "{effects:?}");
}

#[test]
fn who_leads_for_a_moment_takes_no_target_away() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    world.restart();
    world.replicate(&Command::Assign {
        after: world.view().spread,
        grants: vec![(TargetKey::new(&"api".into(), &"eu".into()), MemberId(2))],
        revoked: vec![],
    });
    world.wait(1);
    world.load(FIRST, CONFIGURATION);
    world.wait(1);
    assert_eq!(
        world.view().assignments.len(),
        2,
        "it may be of a list that others have"
    );
    for _ in 0..6 {
        world.wait(1);
    }
    assert_eq!(world.view().assignments.len(), 1);
}

#[test]
fn a_target_that_leaves_git_stays_with_its_member_until_it_is_retired() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    let before = world.view().assignments[&target()].clone();
    world.state.proposed.clear();
    world.remove_application();
    assert!(world.view().retiring.contains_key(&"web".into()));
    assert_eq!(world.view().assignments.get(&target()), Some(&before));
    let is_revoking = |command: &Command| matches!(command, Command::Assign { revoked, .. } if !revoked.is_empty());
    assert!(
        !world.state.proposed.iter().any(is_revoking),
        "{:?}",
        world.state.proposed
    );
}

#[test]
fn another_tracked_branch_begins_anew() {
    let mut world = World::new();
    world.start();
    world.restart();
    let effects = known_head(&mut world);
    assert_eq!(effects, Some(Some(Revision::from(FIRST))));

    world.restart_tracking(&[(REPOSITORY, "release")]);
    let effects = known_head(&mut world);
    assert_eq!(
        effects,
        Some(None),
        "the head of main says nothing of release"
    );
    let elsewhere = "2222222222222222222222222222222222222222";
    world.send(Event::Fetched {
        repository: REPOSITORY.into(),
        outcome: Ok((elsewhere.into(), None)),
    });
    let recorded = world.state.proposed.iter().any(|command| {
        matches!(command, Command::RecordHead(NewHead { revision, .. }) if revision.0 == elsewhere)
    });
    assert!(recorded, "{:?}", world.state.proposed);
}

#[test]
fn an_application_that_another_installation_reconciles_is_let_go_without_a_write() {
    for (owner, is_ours) in [("i", true), ("other", false)] {
        let mut world = World::new();
        world.cluster.inventory_owner = owner;
        assert_eq!(is_applying(&world.start()), is_ours);
        let mut effects = world.remove_application();
        world.wait(1);
        effects.extend(world.reconnect());
        assert_eq!(is_applying(&effects), is_ours, "{owner}: {effects:?}");
        let is_retired = world
            .state
            .proposed
            .iter()
            .any(|command| matches!(command, Command::Retired { .. }));
        assert_eq!(is_retired, !is_ours);
    }
}

#[test]
fn deletions_are_confirmed_for_the_time_an_application_left_git() {
    let mut world = World::new();
    // Once a person has confirmed it.
    world.configuration = configured_with("deletionPolicy: Delete");
    world.start();
    world.apply_succeeds();
    let effects = world.remove_application();
    assert!(!is_applying(&effects), "{effects:?}");
    let since = world.view().retiring[&"web".into()].since;
    let pending = world.view().statuses[&target()].pending_deletion.clone();
    let token = pending.unwrap().token;
    assert!(token.ends_with(&format!("-{}", since.0)), "{token}");
    let effects = world.replicate(&Command::ConfirmDelete(Confirmation {
        target: target(),
        token,
    }));
    assert!(is_applying(&effects), "{effects:?}");
}

#[test]
fn a_requested_sync_is_answered_only_at_a_head_that_the_remote_told_after_it() {
    let mut world = World::new();
    world.start();
    world.wait(1);
    let request = Command::SyncNow {
        application: "web".into(),
    };
    world.state.proposed.clear();
    let effects = world.replicate(&request);
    assert_eq!(fetches(&effects), 1, "{effects:?}");
    // Another request comes while the remote is being asked: what it tells is too old for that one.
    assert_eq!(fetches(&world.replicate(&request)), 0);
    let same = || Event::Fetched {
        repository: REPOSITORY.into(),
        outcome: Ok((FIRST.into(), Some(Relation::Same))),
    };
    assert_eq!(fetches(&world.send(same())), 0, "at most once a second");
    assert_eq!(remote_asked(&world), 0);
    assert_eq!(fetches(&world.wait(1)), 1);
    world.send(same());
    assert_eq!(remote_asked(&world), 1);
    assert_eq!(
        fetches(&world.advance(5000)),
        0,
        "every request is answered"
    );
}

#[test]
fn a_target_says_which_requested_sync_it_has_answered() {
    let mut world = World::new();
    world.start();
    world.wait(1);
    world.apply_succeeds();
    let answered = |world: &World| world.view().statuses[&target()].answered_sync;
    assert_eq!(
        world.view().statuses[&target()].sync.state,
        SyncState::Synced
    );
    world.replicate(&Command::SyncNow {
        application: "web".into(),
    });
    let fence = world.view().syncs.values().next().unwrap().fence;
    assert_eq!(answered(&world), Fence(0), "the old head answers nothing");
    world.fetched(FIRST, Relation::Same);
    assert_eq!(answered(&world), fence);
}

#[test]
fn a_suspended_application_still_shows_how_it_is() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    world.replicate(&Command::Suspend {
        subject: Subject::Application("web".into()),
        reason: "looking".to_owned(),
    });
    let status = world.status();
    assert_eq!(status.sync.state, SyncState::Suspended);
    assert_eq!(status.health, Health::Healthy);
    let effects = world.cluster_event(gone("v1", "ConfigMap", config_map()));
    assert!(!is_applying(&effects), "{effects:?}");
    assert_eq!(world.view().statuses[&target()].health, Health::Missing);
}

#[test]
fn an_escalation_where_regraft_only_observes_wakes_nobody() {
    let mut world = World::new();
    let incident = world.with_incident(TREE, Seconds(60));
    let effects = world.advance(61_000);
    let told: Vec<_> = effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Say { level, message, .. } => Some((*level, message.as_str())),
            _ => None,
        })
        .collect();
    let told_of = |(_, message): &&(Level, &str)| message.starts_with("Escalated");
    let told = told.iter().find(told_of);
    assert_eq!(told.map(|(level, _)| *level), Some(Level::Warning));
    assert_eq!(world.view().incidents[&incident].phase, Phase::Ended);
}

#[test]
fn what_works_again_ends_its_incident_by_what_made_it_work() {
    let by = [
        (TREE, OutcomeKind::Recovered),
        ("another", OutcomeKind::Superseded),
    ];
    for (suspect, expected) in by {
        let mut world = World::new();
        let incident = world.with_incident(suspect, Seconds(600));
        let outcome = |world: &World| world.view().incidents[&incident].outcome.clone();
        world.advance(60_000);
        assert_eq!(outcome(&world), None, "a minute is too short to be sure");
        world.advance(61_000);
        assert_eq!(outcome(&world).map(|it| it.kind), Some(expected));
    }
}

#[test]
fn an_incident_tells_what_it_was_escalated_on() {
    let mut world = World::new();
    let incident = world.with_incident(TREE, Seconds(60));
    let base = SourceTree {
        revision: FIRST.into(),
        ..SourceTree::default()
    };
    world.send(Event::HistoryRead {
        incident: incident.clone(),
        from: FIRST.into(),
        to: FIRST.into(),
        outcome: Ok(History {
            from: FIRST.into(),
            to: FIRST.into(),
            tip: base.clone(),
            base,
            commits: vec![],
        }),
    });
    let incident = &world.view().incidents[&incident];
    assert_eq!(
        incident.outcome.as_ref().unwrap().kind,
        OutcomeKind::Escalated
    );
    let guards: Vec<_> = incident.guards.iter().map(|said| said.guard).collect();
    assert_eq!(guards, [Guard::Suspended, Guard::Frozen]);
    assert_eq!(incident.rejected.len(), 1, "{:?}", incident.rejected);
}

#[test]
fn a_directory_that_comes_back_as_it_was_is_reconciled_again() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    let state = |world: &World| world.view().statuses[&target()].sync.state;
    world.move_on(SECOND, &[]);
    let outcome = Err("there is no apps/web".to_owned().into());
    world.send(Event::SourceRead {
        application: "web".into(),
        revision: SECOND.into(),
        outcome,
    });
    assert_eq!(state(&world), SyncState::Blocked);
    world.move_on(THIRD, &[("apps/web", TREE)]);
    world.wait(1);
    assert_eq!(state(&world), SyncState::Synced);
}

#[test]
fn what_is_deleted_while_it_is_applied_is_applied_again() {
    let mut world = World::new();
    world.start();
    world.see_staged();
    world.cluster_event(gone("v1", "ConfigMap", config_map()));
    let effects = world.apply_succeeds();
    assert!(is_applying(&effects), "{effects:?}");
}

#[test]
fn an_apply_is_not_reported_object_by_object() {
    let mut world = World::new();
    world.start();
    let reports = |world: &World| {
        let is_report = |command: &&Command| matches!(command, Command::Report { .. });
        world.state.proposed.iter().filter(is_report).count()
    };
    let before = reports(&world);
    world.see_staged();
    world.apply_succeeds();
    assert_eq!(reports(&world) - before, 1);
    assert_eq!(
        world.view().statuses[&target()].sync.state,
        SyncState::Synced
    );
}

#[test]
fn an_application_that_two_repositories_configure_is_left_alone() {
    let mut world = World::tracking(&[(REPOSITORY, "main"), (OTHER, "main")]);
    world.start();
    world.apply_succeeds();
    let effects = world.other_repository_has(CONFIGURATION, &[("apps/web", "other")]);
    let sync = &world.view().statuses[&target()].sync;
    assert_eq!(sync.state, SyncState::Blocked);
    assert_eq!(sync.reason, "AmbiguousApplication");
    assert!(!is_applying(&effects), "{effects:?}");
}

#[test]
fn a_clock_that_is_set_back_neither_stops_work_nor_lets_an_old_proof_hold() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    world.now -= 3_600_000;
    let effects = world.send(Event::ClockSet);
    assert_eq!(fetches(&effects), 1, "{effects:?}");
    let effects = world.cluster_event(gone("v1", "ConfigMap", config_map()));
    assert!(!is_applying(&effects), "the proof is older than the clock");
    let effects = world.wait(1);
    assert!(is_applying(&effects), "{effects:?}");
}

#[test]
fn a_proof_holds_only_for_what_was_told_up_to_its_index() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    const BEHIND: u64 = 50;
    world.advance_behind(5000, BEHIND);
    let effects = world.cluster_event(gone("v1", "ConfigMap", config_map()));
    assert!(!is_applying(&effects), "what the majority has was not told");
    for _ in 0..BEHIND {
        world.replicate(&Command::Resume {
            subject: Subject::All,
        });
    }
    let effects = world.advance_unconfirmed(100);
    assert!(is_applying(&effects), "it was told by now: {effects:?}");
    // An apply goes on while the next proof is ahead for a moment.
    assert!(!is_stopped(&world.advance_behind(1000, BEHIND)));
    assert!(is_stopped(&world.advance_behind(5000, BEHIND)));
}

#[test]
fn a_status_that_changes_back_while_its_report_is_in_flight_is_reported_again() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    let (index, response) = (world.state.index + 1, Response::Done);
    world.state.refusal = Some(ProposeOutcome::Answered { index, response });
    world.cluster_event(gone("v1", "ConfigMap", config_map()));
    world.state.refusal = None;
    world.apply_succeeds();
    let late = world.state.proposed.pop().unwrap();
    assert!(matches!(&late, Command::Report { status } if status.health == Health::Missing));
    world.replicate(&late);
    assert_eq!(world.status().health, Health::Healthy);
}

#[test]
fn the_report_of_a_lost_target_is_counted_and_not_logged() {
    let mut world = World::new();
    world.start();
    let response = Response::Rejected(Rejection {
        reason: RejectionReason::StaleFence,
        message: String::new(),
    });
    world.state.refusal = Some(ProposeOutcome::Answered { index: 0, response });
    let effects = world.apply_succeeds();
    let is_counted = |effect: &Effect| matches!(effect, Effect::Prevented { invariant } if *invariant == InvariantId::I2);
    let is_logged = |effect: &Effect| matches!(effect, Effect::Say { .. });
    assert!(effects.iter().any(is_counted), "{effects:?}");
    assert!(!effects.iter().any(is_logged), "{effects:?}");
}

#[test]
fn a_clock_that_is_set_stops_the_apply_under_way() {
    let mut world = World::new();
    assert!(is_applying(&world.start()));
    let effects = world.send(Event::ClockSet);
    assert!(is_stopped(&effects), "{effects:?}");
}

#[test]
fn a_clock_that_is_set_forward_verifies_nothing() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    world.now += 3_600_000;
    world.send(Event::ClockSet);
    world.wait(1);
    assert_eq!(world.view().statuses[&target()].verified, None);
}

#[test]
fn a_repository_that_is_not_configured_any_more_is_let_go_and_what_it_has_stays() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    world.restart_tracking(&[("renamed", "main")]);
    let mut effects = Vec::new();
    for _ in 0..8 {
        effects.extend(world.wait(1));
    }
    assert!(!is_applying(&effects), "{effects:?}");
    assert_eq!(world.view().heads.len(), 0, "{:?}", world.view().heads);
    assert_eq!(world.view().configurations.len(), 0);
}

#[test]
fn an_object_of_an_application_that_was_let_go_is_nobodys() {
    for (repositories, reason) in [
        (&[(REPOSITORY, "main")][..], "Synced"),
        // What the other repository says is not known yet: the application may be its own.
        (
            &[(REPOSITORY, "main"), ("late", "main")],
            "OtherApplication",
        ),
    ] {
        let mut world = World::tracking(repositories);
        world.start();
        world.apply_succeeds();
        let effects = world.see(json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {
                "name": "web", "namespace": "shop", "uid": "u", "resourceVersion": "7",
                "labels": {"regraft.dev/application": "gone"},
                "annotations": {"regraft.dev/installation": "i"},
            },
        }));
        assert!(is_applying(&effects), "{effects:?}");
        world.apply_succeeds();
        world.wait(1);
        assert_eq!(world.view().statuses[&target()].sync.reason, reason);
    }
}

fn fetches(effects: &[Effect]) -> usize {
    let is_fetch = |effect: &&Effect| matches!(effect, Effect::Fetch { .. });
    effects.iter().filter(is_fetch).count()
}

fn remote_asked(world: &World) -> usize {
    let is_answer = |command: &&Command| matches!(command, Command::RemoteAsked { .. });
    world.state.proposed.iter().filter(is_answer).count()
}

/// The head that the engine names in the fetch of the next second.
fn known_head(world: &mut World) -> Option<Option<Revision>> {
    world.wait(1).into_iter().find_map(|effect| match effect {
        Effect::Fetch { known, .. } => Some(known),
        _ => None,
    })
}
