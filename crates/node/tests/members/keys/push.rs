//! A signature names no branch and no time.

use crate::support::{READY_BOUND, Single};
use regraft_testbed::{Author, BareRepository, wait};
use serde_json::Value;
use std::process::Command;

#[test]
fn a_push_without_a_trusted_key_brings_back_an_older_signed_commit() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let mut keygen = Command::new("ssh-keygen");
    keygen.args(["-q", "-t", "ed25519", "-N", "", "-f"]);
    assert!(keygen.arg(at("ada")).status().unwrap().success());
    let remote = BareRepository::create(&at("remote.git")).unwrap();
    let work = remote.clone_to(&at("work"), &Author::named("ada")).unwrap();
    let [older, newer] = ["east", "west"].map(|name| {
        let cluster = format!(
            "{{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {{name: {name}}}}}"
        );
        work.write(".regraft/cluster.yaml", &cluster).unwrap();
        work.git(["add", "-A"]).unwrap();
        work.git("-c gpg.format=ssh commit -mChange -S../ada".split(' '))
            .unwrap();
        work.head().unwrap()
    });
    work.push().unwrap();
    let single = Single::start_with(&format!(
        "repositories: [{{name: fleet, url: '{}', branch: main, pollInterval: 1s, verify: {{keyFiles: [{:?}]}}}}]\n",
        remote.file_url(),
        at("ada.pub"),
    ));
    let wait_for_head = |head: &str| {
        let shown = wait::until("the member has the head", READY_BOUND, || {
            let answer = single.regraft(&["get", "repositories", "-o", "json"]);
            let all: Value = serde_json::from_str(&answer.out).map_err(|_| answer.err)?;
            (all[0]["head"] == head).then_some(()).ok_or(answer.out)
        });
        shown.unwrap();
    };
    wait_for_head(&newer);
    work.reset_hard(&older).unwrap();
    work.force_push().unwrap();
    wait_for_head(&older);
}
