//! Changes in a cluster that nobody committed.

use crate::desk::{Desk, FIRST, REPOSITORY, configured_with, target};
use regraft_engine::{Effect, Event};
use regraft_model::finding::SyncStatus;
use regraft_model::git::Relation;
use regraft_model::object::Object;
use regraft_model::ownership::left_fields;
use regraft_state::command::Command;
use serde_json::{Value, json};

/// A synced application whose ConfigMap is live, and how the cluster has it.
fn synced(configuration: &str) -> (Desk, Value) {
    let mut desk = Desk::new("main");
    desk.raise_format();
    desk.configuration = configuration.to_owned();
    desk.until_applying();
    let live = desk.wanted("ConfigMap");
    desk.sees_what_is_applied();
    desk.apply_succeeds();
    desk.wait(1000);
    assert_eq!(sync(&desk).reason, "Synced", "{:?}", sync(&desk));
    (desk, live)
}

fn sync(desk: &Desk) -> &SyncStatus {
    &desk.view().statuses[&target()].sync
}

fn edited(live: &Value, value: u32) -> Value {
    let mut edited = live.clone();
    edited["data"]["a"] = json!(value.to_string());
    edited["metadata"]["resourceVersion"] = json!((100 + value).to_string());
    edited
}

fn writes(asked: &[Effect]) -> usize {
    asked
        .iter()
        .filter(|effect| matches!(effect, Effect::Apply(_)))
        .count()
}

#[test]
fn drift_is_put_back_and_written_into_the_audit() {
    let (mut desk, live) = synced(&configured_with("prune: true"));
    let asked = desk.cluster_sees(edited(&live, 7));
    assert_eq!(writes(&asked), 1);
    assert_eq!(sync(&desk).reason, "CorrectingDrift");
    let newest = desk.newest_audit();
    assert_eq!(newest.reason, "DriftCorrected");
    assert!(newest.message.contains(".data.a"), "{}", newest.message);
}

#[test]
fn an_application_can_ask_to_be_told_only() {
    let (mut desk, live) = synced(&configured_with("drift: Warn"));
    let mut asked = desk.cluster_sees(edited(&live, 7));
    asked.extend(desk.wait(20_000));
    assert_eq!(writes(&asked), 0);
    assert_eq!(sync(&desk).reason, "Drifted");
    assert!(
        sync(&desk).message.contains("(.data.a)"),
        "{}",
        sync(&desk).message
    );
    let mut asked = desk.replicate(&Command::SyncNow {
        application: "web".into(),
    });
    asked.extend(desk.wait(1000));
    assert_eq!(writes(&asked), 1, "a person asked for it");
}

#[test]
fn a_field_that_somebody_writes_again_each_time_is_left_to_him() {
    let (mut desk, live) = synced(&configured_with("prune: true"));
    let mut rounds = 0;
    for value in 10..30 {
        desk.cluster_sees(edited(&live, value));
        // The pauses between the rounds grow.
        for _ in 0..20 {
            desk.wait(1000);
        }
        if !left_fields(&Object(desk.wanted("ConfigMap"))).is_empty() {
            break;
        }
        rounds += 1;
        desk.sees_what_is_applied();
        desk.apply_succeeds();
    }
    assert_eq!(rounds, 4);
    assert_eq!(sync(&desk).reason, "Applying", "a note is no correction");
    // The edge fills in the live value.
    let noted = edited(&desk.wanted("ConfigMap"), 14);
    desk.applying.as_mut().unwrap().stages[0].objects[0].object = Object(noted);
    desk.apply_succeeds();
    desk.wait(1000);
    let told = sync(&desk);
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
        let (mut desk, live) = synced(&configured_with(field));
        let git = edited(&live, 1);
        desk.cluster_sees(edited(&live, 7));
        assert_eq!(desk.would_ask(&git)["data"]["a"], value, "{field}");
    }
}

#[test]
fn webhooks_hasten_the_fetch_and_leave_reported_drift_alone() {
    let (mut desk, live) = synced(&configured_with("drift: Warn"));
    desk.cluster_sees(edited(&live, 7));
    let fetches = |asked: Vec<Effect>| {
        assert_eq!(writes(&asked), 0);
        asked.iter().any(|it| matches!(it, Effect::Fetch { .. }))
    };
    let pushed = Event::Pushed(REPOSITORY.into());
    let unchanged = Event::Fetched {
        repository: REPOSITORY.into(),
        outcome: Ok((FIRST.into(), Some(Relation::Same))),
    };
    assert!(fetches(desk.tell(pushed.clone())));
    // The fetch under way may miss a second push. The next one follows after a second.
    assert!(!fetches(desk.tell(pushed)));
    assert!(!fetches(desk.tell(unchanged.clone())));
    assert!(fetches(desk.wait(1000)));
    assert!(!fetches(desk.tell(unchanged)));
    assert!(!fetches(desk.wait(5000)));
    assert_eq!(sync(&desk).reason, "Drifted");
}
