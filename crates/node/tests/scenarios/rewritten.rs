//! A person rewrites the history with real Git, and the member loses its clone. Repairs, releases and gates follow the files.

use crate::{APPLY_BOUND, CLUSTER, REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::fleet::list;
use regraft_testbed::{Author, Fleet, FleetOptions, wait};

const FLEET: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu-west}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 3s, verifyFor: 4s, cooldown: 0s}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: plain}
spec: {path: plain, clusters: [eu-west], namespace: default, mode: auto, policy: quick}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: built}
spec: {path: overlay, clusters: [eu-west], namespace: default, mode: auto, policy: quick}
";

/// Each application with the file of its image.
const APPLICATIONS: [(&str, &str); 2] = [("plain", "plain/web.yaml"), ("built", "base/web.yaml")];

fn deployment(name: &str, tag: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      containers:
        - name: web
          image: registry.example/{name}:{tag}
"
    )
}

#[test]
fn after_a_force_push_the_same_files_are_the_same_revision() {
    let (plain, built) = (deployment("plain", "1"), deployment("built", "1"));
    let files = [
        (".regraft/fleet.yaml", FLEET),
        ("plain/web.yaml", plain.as_str()),
        ("base/web.yaml", built.as_str()),
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("overlay/kustomization.yaml", "resources: [../base]\n"),
    ];
    let seed = folder_with("rewritten-seed", &files);
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 1,
        repository: seed.path(),
    };
    let mut fleet = Fleet::start("rewritten", &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    fleet.wait_verified(SETTLE_BOUND).unwrap();
    for (name, file) in APPLICATIONS {
        person.write(file, &deployment(name, "2")).unwrap();
    }
    let old = person.publish("Draft").unwrap();
    wait_for_history(&fleet, &old);

    person
        .git(["commit", "--quiet", "--amend", "-m", "Release 2"])
        .unwrap();
    let reworded = person.head().unwrap();
    person.force_push().unwrap();
    wait::until("the freeze pages", APPLY_BOUND, || {
        let log = std::fs::read_to_string(fleet.member(1).log()).unwrap();
        let is_page = |line: &str| line.contains("regraft::page") && line.contains("rewritten");
        log.lines()
            .any(is_page)
            .then_some(())
            .ok_or("no page yet".to_owned())
    })
    .unwrap();
    assert!(fleet.member(1).stop());
    std::fs::remove_dir_all(fleet.dir().join("regraft/data-1/git")).unwrap();
    fleet.member(1).restart().unwrap();
    wait_for_history(&fleet, &reworded);
    let repositories = fleet.ask_any(&["get", "repositories"]).unwrap();
    let repository = repositories[0]["name"].as_str().unwrap();
    fleet
        .ask(1, &["resume", "--repository", repository])
        .unwrap();

    for (name, file) in APPLICATIONS {
        fleet
            .ask(1, &["gate", name, "--revision", &reworded])
            .unwrap();
        person.pull().unwrap();
        person.write(file, &deployment(name, "crash-3")).unwrap();
        person.publish("Release 3").unwrap();
        let incident = fleet.wait_ended(name, REPAIR_BOUND).unwrap();
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
        let restored = fleet.git.repository().file_at("main", file).unwrap();
        assert_eq!(restored, deployment(name, "2"));
    }
}

/// Waits until the second release of each application has passed, and is listed under this commit.
fn wait_for_history(fleet: &Fleet, commit: &str) {
    for (name, _) in APPLICATIONS {
        let has_passed = |history: &serde_json::Value| {
            let releases: Vec<_> = list(&history["releases"]).collect();
            match releases[..] {
                [newest, _]
                    if newest["commit"]["revision"] == commit
                        && newest["verdict"] == "TooLittleTraffic" =>
                {
                    Ok(())
                }
                _ => Err(history.to_string()),
            }
        };
        let what = "the release has passed under its commit";
        fleet
            .wait_for(what, SETTLE_BOUND, &["history", name], has_passed)
            .unwrap();
    }
}
