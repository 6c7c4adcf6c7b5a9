//! What people decided under the released version holds after an upgrade, on a real control plane: what they reverted is not
//! done again, and everything else is healed.

use crate::{CLUSTER, REPAIR_BOUND, SETTLE_BOUND};
use regraft_testbed::fleet::{list, newest_incident};
use regraft_testbed::{ControlPlane, Installation, InstallationOptions, TestDir};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/70a775f");
/// All images are good here.
const GOOD: &str = "579149c";
/// A bad release of the catalog, whose repair a person reverted.
const REVERTED: &str = "b16211e";

#[test]
fn after_an_upgrade_a_veto_holds_and_everything_else_is_healed() {
    let folder = TestDir::new("upgraded").unwrap();
    let at = folder.path();
    run(
        at,
        "tar",
        &["--extract", "--file", &format!("{FIXTURES}/data.tar.gz")],
    );
    let bundle = format!("{FIXTURES}/fleet.bundle");
    run(
        at,
        "git",
        &["clone", "--quiet", "--mirror", &bundle, "fleet.git"],
    );
    run(at, "git", &["clone", "--quiet", "fleet.git", "work"]);
    let work = at.join("work");
    take(&work, "catalog", GOOD);
    publish(&work);

    let plane = ControlPlane::shared(at, CLUSTER).unwrap();
    let options = InstallationOptions {
        members: 1,
        repository: format!("file://{}", at.join("fleet.git").display()),
        credentials: None,
        poll_interval_s: 1,
        clusters: BTreeMap::from([(CLUSTER.to_owned(), plane.regraft_kubeconfig())]),
        log_level: "info".to_owned(),
    };
    let mut members = Installation::start(at, &options).unwrap();
    members.wait_leader(SETTLE_BOUND).unwrap();
    // The cluster of then is gone.
    members
        .regraft(&["forget-cluster", CLUSTER, "--yes"])
        .unwrap();
    wait(&mut members, "applications", |found| {
        let is_verified = |application: &str| {
            let mut all = list(found);
            all.any(|it| {
                it["name"] == application
                    && it["health"] == "Healthy"
                    && it["verified"].is_string()
                    && it["verified"] == it["revision"]
            })
        };
        is_verified("storefront") && is_verified("catalog")
    });

    take(&work, "catalog", REVERTED);
    let storefront = work.join("apps/storefront/deployment.yaml");
    let text = std::fs::read_to_string(&storefront).unwrap();
    std::fs::write(&storefront, text.replace(":1.0.0", ":crash-9")).unwrap();
    let before = publish(&work);
    wait(&mut members, "incidents", |found| {
        let ended = |application: &str, outcome: &str| {
            let newest = newest_incident(found, application);
            newest.is_some_and(|it| {
                it["openedAt"].as_str() > Some("2025-06") && it["outcome"]["kind"] == outcome
            })
        };
        ended("storefront", "Verified") && ended("catalog", "Escalated")
    });
    run(&work, "git", &["pull", "--quiet"]);
    let range = format!("{before}..HEAD");
    let repaired = run(&work, "git", &["log", "--name-only", "--format=", &range]);
    assert_eq!(repaired.trim(), "apps/storefront/deployment.yaml");
}

/// Puts an application's files as they were at a commit.
fn take(work: &Path, application: &str, revision: &str) {
    let path = format!("apps/{application}");
    run(work, "git", &["checkout", "--quiet", revision, "--", &path]);
}

/// Commits and pushes what was changed; gives the new commit.
fn publish(work: &Path) -> String {
    let author = [
        "-c",
        "user.name=alice",
        "-c",
        "user.email=alice@example.com",
    ];
    let commit = ["commit", "--quiet", "--all", "--message", "Release"];
    run(work, "git", &[&author[..], &commit].concat());
    run(work, "git", &["push", "--quiet"]);
    run(work, "git", &["rev-parse", "HEAD"]).trim().to_owned()
}

fn run(folder: &Path, program: &str, arguments: &[&str]) -> String {
    let done = Command::new(program)
        .current_dir(folder)
        .args(arguments)
        .output();
    let done = done.unwrap();
    let told = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{program} {arguments:?}: {told}");
    String::from_utf8_lossy(&done.stdout).into_owned()
}

/// Until what `regraft get` shows is as it should be.
fn wait(members: &mut Installation, what: &str, is_right: impl Fn(&Value) -> bool) {
    let bound = SETTLE_BOUND + REPAIR_BOUND;
    let shown = members.wait_for(what, bound, |members| {
        let found = members
            .json(&["get", what])
            .map_err(|error| error.to_string())?;
        match is_right(&found) {
            true => Ok(()),
            false => Err("not yet".to_owned()),
        }
    });
    shown.unwrap();
}
