//! The commands say so when a repository goes out of reach.

use crate::support::Single;
use regraft_testbed::{GitServer, HttpOptions, wait};
use serde_json::json;
use std::time::Duration;

#[test]
fn status_and_doctor_report_a_git_server_that_has_gone() {
    let folder = tempfile::tempdir().unwrap();
    let git = GitServer::http(folder.path(), HttpOptions::default()).unwrap();
    let files = folder.path().join("files");
    std::fs::create_dir_all(files.join(".regraft")).unwrap();
    let policy = "{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: a}, spec: {}}";
    std::fs::write(files.join(".regraft/fleet.yaml"), policy).unwrap();
    git.seed(&files).unwrap();
    let repository =
        json!({"name": "fleet", "url": git.url(), "branch": "main", "pollInterval": "1s"});
    let mut single = Single::start_with(&format!("repositories: [{repository}]\n"));
    single.wait_ready();
    let wait_for = |command: &[&str], words: &str| {
        let found = wait::until(words, Duration::from_secs(90), || {
            let printed = single.regraft(command).out;
            printed.contains(words).then_some(()).ok_or(printed)
        });
        found.unwrap();
    };
    wait_for(&["doctor", "--read-only"], "regraft reads main");
    drop(git);
    wait_for(&["status"], "! regraft cannot read fleet");
    let checks = single.regraft(&["doctor", "--read-only"]).out;
    assert!(!checks.contains("regraft reads main"), "{checks}");
    assert!(checks.contains("Check that the server is up"), "{checks}");
}
