//! The commands say so when a repository goes out of reach.

use crate::support::Trio;
use regraft_testbed::{GitServer, HttpOptions, wait};
use serde_json::json;
use std::time::Duration;

#[test]
fn status_and_doctor_of_every_member_report_a_git_server_that_has_gone() {
    let folder = tempfile::tempdir().unwrap();
    let git = GitServer::http(folder.path(), HttpOptions::default()).unwrap();
    let files = folder.path().join("files");
    std::fs::create_dir_all(files.join(".regraft")).unwrap();
    let policy = "{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: a}, spec: {}}";
    std::fs::write(files.join(".regraft/fleet.yaml"), policy).unwrap();
    git.seed(&files).unwrap();
    let repository =
        json!({"name": "fleet", "url": git.url(), "branch": "main", "pollInterval": "1s"});
    let trio = Trio::start_with(&format!("repositories: [{repository}]\n"));
    let wait_for = |member: usize, command: &[&str], words: &str| {
        let found = wait::until(words, Duration::from_secs(90), || {
            let printed = trio.regraft(member, command).out;
            printed.contains(words).then_some(()).ok_or(printed)
        });
        found.unwrap();
    };
    for member in 1..=3 {
        wait_for(member, &["doctor", "--read-only"], "regraft reads main");
    }
    drop(git);
    for member in 1..=3 {
        wait_for(member, &["status"], "! regraft cannot read fleet");
        let checks = trio.regraft(member, &["doctor", "--read-only"]).out;
        assert!(!checks.contains("regraft reads main"), "{checks}");
        assert!(checks.contains("Check that the server is up"), "{checks}");
    }
}
