//! Today's types read every record of the second release, and lose none of its fields.

use super::{SECOND, pairs, run, unpacked};
use crate::support::regraft;
use regraft_engine::security::Journal;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::Incident;
use regraft_model::time::Timestamp;
use regraft_state::memo;
use regraft_state::record::{Assignment, Closed, Configuration, Head, Suspension, Veto};
use regraft_state::store::Memory;
use regraft_state::table::prefix;
use regraft_state::view::View;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;

fn state() -> Memory {
    pairs(&unpacked(SECOND).path().join("state.backup"))
}

pub(super) fn table(state: &Memory, prefix: &str) -> Vec<Value> {
    let records = state.0.iter();
    let records = records.filter(|(key, _)| key.starts_with(prefix.as_bytes()));
    Vec::from_iter(records.map(|(_, value)| serde_json::from_slice(value).unwrap()))
}

/// Fails unless there are records, and each is the same after `T` has read and written it.
#[track_caller]
pub(super) fn check_kept<T: Serialize + DeserializeOwned>(records: Vec<Value>) {
    assert!(!records.is_empty());
    for record in records {
        let typed: T = serde_json::from_value(record.clone()).unwrap();
        assert_eq!(serde_json::to_value(typed).unwrap(), record);
    }
}

#[test]
fn every_record_keeps_its_fields() {
    let state = state();
    let table = |prefix| table(&state, prefix);
    check_kept::<Incident>(table(prefix::INCIDENTS));
    check_kept::<TargetStatus>(table(prefix::STATUSES));
    check_kept::<Configuration>(table(prefix::CONFIGURATIONS));
    check_kept::<Head>(table(prefix::HEADS));
    check_kept::<Assignment>(table(prefix::ASSIGNMENTS));
    check_kept::<Veto>(table(prefix::VETOES));
    check_kept::<Closed>(table(prefix::CLOSED));
    check_kept::<Suspension>(table(prefix::SUSPENSIONS));
}

#[test]
fn every_memo_keeps_its_fields() {
    let state = state();
    let memos = |start: &str| {
        let memos = memo::list(&state, start).unwrap().into_values();
        Vec::from_iter(memos.map(|memo| serde_json::from_str(&memo.text).unwrap()))
    };
    check_kept::<regraft_notify::Record>(memos("notify/told/"));
    check_kept::<Timestamp>(memos("notify/since/"));
    check_kept::<regraft_notify::MemberFault>(memos("notify/faults/"));
    check_kept::<regraft_forge::proposal::Record>(memos("forge/pull/"));
    check_kept::<regraft_web::Record>(memos("web/session/"));
    check_kept::<regraft_web::Record>(memos("web/link/"));
    check_kept::<Journal>(memos("security/"));
}

/// The numbers are those of the release, so they prove that the fixture has one of each kind.
#[test]
fn the_fixture_has_every_kind_of_incident_and_repair() {
    let view = View::read(&state()).unwrap();
    let incidents = || view.incidents.values();
    let plans = || incidents().flat_map(Incident::repairs).map(|it| it.plan);
    let kinds = |all: &mut dyn Iterator<Item = String>| BTreeSet::from_iter(all).len();
    assert_eq!(kinds(&mut incidents().map(|it| it.class.to_string())), 34);
    let outcomes = incidents().filter_map(|it| it.outcome.as_ref());
    assert_eq!(kinds(&mut outcomes.map(|it| it.kind.to_string())), 6);
    assert_eq!(kinds(&mut plans().map(|it| it.action.to_string())), 20);
    let operations = plans().filter_map(|it| it.action.operation());
    let tasks = &mut operations.map(|it| it.task.remedy().to_string());
    assert_eq!(kinds(tasks), 6);
    assert!(incidents().any(|it| it.attempts.len() > 2));
}

#[test]
fn every_file_of_an_operation_is_still_valid() {
    let folder = unpacked(SECOND);
    let work = folder.path().join("work");
    run("git", folder.path(), &["clone", "-q", "fleet.git", "work"]);
    let view = View::read(&state()).unwrap();
    let repairs = view.incidents.values().flat_map(Incident::repairs);
    for repair in repairs.filter(|it| it.plan.action.operation().is_some()) {
        run("git", &work, &["checkout", "-q", &repair.committed.0]);
        let validated = regraft(&["validate", work.to_str().unwrap()]);
        assert_eq!(validated.code, 0, "{}: {}", repair.plan.id, validated.err);
    }
}
