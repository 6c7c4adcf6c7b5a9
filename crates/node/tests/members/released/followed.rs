//! The third release followed Argo CD's applications, healed two outages, and had teams.

use super::records::{check_kept, table};
use super::{Released, THIRD, check_restore, pairs, recognised_commits, unpacked};
use regraft_model::Application;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::Incident;
use regraft_model::time::Timestamp;
use regraft_state::record::{Assignment, Head};
use regraft_state::table::prefix;
use regraft_state::view::View;
use regraft_testbed::dashboard::Visitor;
use serde_json::{Value, json};
use std::path::Path;

const TOKEN: &str = "only-for-tests-0123456789abcdefghij";
/// The applications name it, and it is gone. Members read the clone in the data folder.
const GIT_SERVER: &str = "http://127.0.0.1:36173";
const OUTAGES: [&str; 2] = ["shop00001-payment-290", "shop00002-cart-304"];
const ROLLBACK_BY_HAND: &str = "shop00003-frontend-356";

/// Makes it a member beside a deployer, with a team for the second shop. It reaches neither its cluster nor Git.
pub(super) fn configure(folder: &Path, config: &mut Value) {
    std::fs::write(folder.join("token"), TOKEN).unwrap();
    config["repositories"] = json!([]);
    config["alongside"] = json!({"git": [{"url": GIT_SERVER}]});
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "gone",
        "clusters": [{"name": "gone", "cluster": {"server": "http://127.0.0.1:1"}}],
        "users": [{"name": "gone", "user": {}}],
        "contexts": [{"name": "gone", "context": {"cluster": "gone", "user": "gone"}}],
    });
    std::fs::write(folder.join("kubeconfig"), kubeconfig.to_string()).unwrap();
    config["clusters"] = json!([{"name": "real", "kubeconfig": "kubeconfig"}]);
    config["dashboard"] =
        json!({"tokens": [{"name": "second", "role": "team", "tokenFile": "token"}]});
    config["teams"] = json!([{"name": "second", "users": ["token/second"], "role": "viewer", "applications": ["shop00002-*"]}]);
}

#[test]
fn the_data_of_the_third_release_opens_whole_and_a_team_sees_its_part() {
    let released = Released::start(THIRD, unpacked(THIRD), "data-1");
    released.still_knows();
    for id in OUTAGES.into_iter().chain([ROLLBACK_BY_HAND]) {
        let replay = released
            .single
            .regraft(&["replay", id, "-o", "json"])
            .json();
        assert_ne!(
            replay["decisions"][0]["result"].as_str().unwrap(),
            "failed",
            "{replay:#}"
        );
    }
    let url = |path: &str| {
        format!(
            "http://127.0.0.1:{}/api/{path}",
            released.single.http.number()
        )
    };
    let mut team = Visitor::default();
    team.post(&url("sign-in"), &json!({"token": TOKEN}))
        .unwrap();
    let [other, own] = OUTAGES.map(|id| team.get(&url(&format!("incidents/{id}"))).unwrap());
    assert!(
        own.status == 200 && own.text.contains("token/ada"),
        "{own:?}"
    );
    assert!([403, 404].contains(&other.status), "{other:?}");
}

#[test]
fn a_backup_of_the_third_release_is_whole_and_can_be_restored() {
    check_restore(THIRD);
}

#[test]
fn regraft_recognises_the_commits_of_the_third_release() {
    assert_eq!(recognised_commits(THIRD), 3);
}

#[test]
fn every_record_of_format_4_keeps_its_fields() {
    let state = pairs(&unpacked(THIRD).path().join("state.backup"));
    assert_eq!(regraft_state::format::of(&state).unwrap(), 4);
    check_kept::<Incident>(table(&state, prefix::INCIDENTS));
    check_kept::<TargetStatus>(table(&state, prefix::STATUSES));
    check_kept::<Application>(table(&state, prefix::DISCOVERED));
    check_kept::<Timestamp>(table(&state, prefix::WATCHED));
    check_kept::<Head>(table(&state, prefix::HEADS));
    check_kept::<Assignment>(table(&state, prefix::ASSIGNMENTS));
    let incidents = View::read(&state).unwrap().incidents;
    let outages = incidents.values().filter(|incident| incident.is_outage());
    assert_eq!(
        Vec::from_iter(outages.map(|incident| incident.id.to_string())),
        OUTAGES
    );
}
