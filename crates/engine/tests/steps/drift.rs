//! Changes in a cluster that nobody committed.

use crate::world::{FIRST, REPOSITORY, World, configured_with, target};
use regraft_engine::{Effect, Event};
use regraft_model::finding::SyncStatus;
use regraft_model::git::Relation;
use regraft_model::object::Object;
use regraft_model::ownership::left_fields;
use regraft_state::command::Command;
use serde_json::{Value, json};

/// A synced application whose ConfigMap is live, and how the cluster has it.
fn synced(configuration: &str) -> (World, Value) {
    let mut world = World::new();
    world.raise_format();
    world.configuration = configuration.to_owned();
    world.start();
    let live = world.cluster.staged_kind("ConfigMap").unwrap();
    world.see_staged();
    world.apply_succeeds();
    world.wait(1);
    assert_eq!(sync(&world).reason, "Synced", "{:?}", sync(&world));
    (world, live)
}

fn sync(world: &World) -> &SyncStatus {
    &world.view().statuses[&target()].sync
}

fn edited(live: &Value, value: u32) -> Value {
    let mut edited = live.clone();
    edited["data"]["a"] = json!(value.to_string());
    edited["metadata"]["resourceVersion"] = json!((100 + value).to_string());
    edited
}

fn writes(effects: &[Effect]) -> usize {
    effects
        .iter()
        .filter(|effect| matches!(effect, Effect::Apply(_)))
        .count()
}

#[test]
fn drift_is_put_back_and_written_into_the_audit() {
    let (mut world, live) = synced(&configured_with("prune: true"));
    let effects = world.see(edited(&live, 7));
    assert_eq!(writes(&effects), 1);
    assert_eq!(sync(&world).reason, "CorrectingDrift");
    let newest = world.state.newest_audit();
    assert_eq!(newest.reason, "DriftCorrected");
    assert!(newest.message.contains(".data.a"), "{}", newest.message);
}

#[test]
fn an_application_can_ask_to_be_told_only() {
    let (mut world, live) = synced(&configured_with("drift: Warn"));
    let mut effects = world.see(edited(&live, 7));
    effects.extend(world.advance(20_000));
    assert_eq!(writes(&effects), 0);
    assert_eq!(sync(&world).reason, "Drifted");
    assert!(
        sync(&world).message.contains("(.data.a)"),
        "{}",
        sync(&world).message
    );
    let mut effects = world.replicate(&Command::SyncNow {
        application: "web".into(),
    });
    effects.extend(world.wait(1));
    assert_eq!(writes(&effects), 1, "a person asked for it");
}

#[test]
fn a_field_that_somebody_writes_again_each_time_is_left_to_him() {
    let (mut world, live) = synced(&configured_with("prune: true"));
    let mut rounds = 0;
    for value in 10..30 {
        world.see(edited(&live, value));
        // The pauses between the rounds grow.
        for _ in 0..20 {
            world.wait(1);
        }
        if !left_fields(&Object(world.cluster.staged_kind("ConfigMap").unwrap())).is_empty() {
            break;
        }
        rounds += 1;
        world.see_staged();
        world.apply_succeeds();
    }
    assert_eq!(rounds, 4);
    assert_eq!(sync(&world).reason, "Applying", "a note is no correction");
    // The edge fills in the live value.
    let noted = edited(&world.cluster.staged_kind("ConfigMap").unwrap(), 14);
    world.cluster.applying.as_mut().unwrap().stages[0].objects[0].object = Object(noted);
    world.apply_succeeds();
    world.wait(1);
    let told = sync(&world);
    assert_eq!(
        (told.state.to_string().as_str(), told.reason.as_str()),
        ("Synced", "LeftToOthers")
    );
    assert!(told.message.contains(".data.a"), "{}", told.message);
}

#[test]
fn who_asks_for_differences_is_not_told_of_a_field_that_the_application_ignores() {
    let ignored = "ignoreDifferences: [{kind: ConfigMap, fields: [data.a]}]";
    for (field, value) in [("prune: true", "1"), (ignored, "7")] {
        let (mut world, live) = synced(&configured_with(field));
        let git = edited(&live, 1);
        world.see(edited(&live, 7));
        assert_eq!(world.would_apply(&git)["data"]["a"], value, "{field}");
    }
}

#[test]
fn webhooks_hasten_the_fetch_and_leave_reported_drift_alone() {
    let (mut world, live) = synced(&configured_with("drift: Warn"));
    world.see(edited(&live, 7));
    let fetches = |effects: Vec<Effect>| {
        assert_eq!(writes(&effects), 0);
        effects.iter().any(|it| matches!(it, Effect::Fetch { .. }))
    };
    let pushed = Event::Pushed(REPOSITORY.into());
    let unchanged = Event::Fetched {
        repository: REPOSITORY.into(),
        outcome: Ok((FIRST.into(), Some(Relation::Same))),
    };
    assert!(fetches(world.send(pushed.clone())));
    // The fetch under way may miss a second push. The next one follows after a second.
    assert!(!fetches(world.send(pushed)));
    assert!(!fetches(world.send(unchanged.clone())));
    assert!(fetches(world.wait(1)));
    assert!(!fetches(world.send(unchanged)));
    assert!(!fetches(world.advance(5000)));
    assert_eq!(sync(&world).reason, "Drifted");
}
