//! The fourth release kept a history of releases, and the versions that had failed.

use super::records::{check_kept, table};
use super::{FOURTH, Released, check_restore, pairs, recognised_commits, unpacked};
use regraft_model::finding::TargetStatus;
use regraft_model::history::Release;
use regraft_model::incident::Incident;
use regraft_model::version::BadVersion;
use regraft_state::record::{Assignment, Configuration, Head, Veto};
use regraft_state::table::prefix;
use serde_json::Value;

/// Removes the parts of an answer that the member did not store.
pub(super) fn keep_stored(answer: &mut Value) {
    match answer {
        Value::Array(items) => items.iter_mut().for_each(keep_stored),
        Value::Object(fields) => {
            // These need the cluster, which is gone.
            fields.remove("coverage");
            if fields.get("unresolved").is_some_and(|it| it == "failing") {
                fields.remove("unresolved");
                fields.remove("situation");
            }
            // The member words these from stored figures and from Git.
            if fields.contains_key("figures") && fields.contains_key("verdict") {
                fields.remove("message");
                fields.remove("rows");
            }
            if fields.contains_key("arrivals") {
                fields.remove("summary");
            }
            fields.values_mut().for_each(keep_stored);
        }
        _ => {}
    }
}

#[test]
fn the_data_of_the_fourth_release_opens_whole_and_its_decisions_can_be_replayed() {
    let released = Released::start(FOURTH, unpacked(FOURTH), "data-1");
    released.still_knows();
    for id in ["cart-48", "shop-71", "search-90"] {
        let replay = released.ask(&format!("replay {id}"));
        // A newer version may decide otherwise, but it has to read the record.
        let result = replay["decisions"][0]["result"].as_str().unwrap();
        assert!(["same", "different"].contains(&result), "{replay:#}");
    }
}

#[test]
fn a_backup_of_the_fourth_release_is_whole_and_can_be_restored() {
    check_restore(FOURTH);
}

#[test]
fn regraft_recognises_the_commits_of_the_fourth_release() {
    assert_eq!(recognised_commits(FOURTH), 2);
}

#[test]
fn every_record_of_format_5_keeps_its_fields() {
    let state = pairs(&unpacked(FOURTH).path().join("state.backup"));
    assert_eq!(regraft_state::format::of(&state).unwrap(), 5);
    check_kept::<Incident>(table(&state, prefix::INCIDENTS));
    check_kept::<TargetStatus>(table(&state, prefix::STATUSES));
    check_kept::<Release>(table(&state, prefix::RELEASES));
    check_kept::<BadVersion>(table(&state, prefix::BAD_VERSIONS));
    check_kept::<Configuration>(table(&state, prefix::CONFIGURATIONS));
    check_kept::<Head>(table(&state, prefix::HEADS));
    check_kept::<Assignment>(table(&state, prefix::ASSIGNMENTS));
    check_kept::<Veto>(table(&state, prefix::VETOES));
}
