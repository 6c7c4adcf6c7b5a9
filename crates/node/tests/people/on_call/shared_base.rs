//! Sam's shop and Kim's kiosk share a kustomize base, and kiosk is critical. Pam's team owns neither.

use super::assert_has;
use super::stage::{BOUND, Stage};
use regraft_testbed::fleet::list;
use serde_json::{Value, json};

const APPLICATIONS: [&str; 2] = ["shop", "kiosk"];
const BASE: &str = "bases/web/deployment.yaml";
const DEPLOYMENT: &str = "apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: registry.example.com/web:1.0.0
";
const BOUNDARY: &str = "apiVersion: regraft.dev/v1alpha1
kind: Boundary
metadata: { name: tills }
spec: { applications: [kiosk], critical: true }
";

pub(super) fn a_rollback_that_changes_another_teams_application_waits_for_that_team(stage: &Stage) {
    let release = release_the_base(stage);
    let repository = stage.fleet.git.repository();

    let asked = stage.finish("sam", &["rollback", "shop", "--yes"]);
    assert_eq!(asked.code, Some(1), "{asked:?}");
    assert_has(
        &asked.printed,
        &[
            "Deployment.apps shop/web",
            "Application kiosk changes too",
            "boundary tills is critical",
            "an operator of kiosk must approve it",
        ],
    );
    let rendered_of_kiosk = "Deployment.apps kiosk/web";
    assert!(!asked.printed.contains(rendered_of_kiosk), "{asked:?}");
    let proposal = only_incident(stage, "kim");
    let id = proposal["id"].as_str().unwrap();
    let hash = proposal["plan"]["diffHash"].as_str().unwrap();
    assert_has(
        &asked.complaint,
        &["NeedsAPerson", "an operator of kiosk", id],
    );
    let again = stage.finish("sam", &["rollback", "shop", "--yes"]);
    assert_eq!(again.code, Some(5), "{again:?}");
    assert_eq!(proposal["phase"], "Proposed", "{proposal}");
    assert_eq!(repository.head().unwrap(), release);
    let shown = stage.as_person("kim", &["describe", "incident", id, "-o", "json"]);
    assert_has(
        &shown.unwrap(),
        &["Application kiosk changes too:", "web:1.0.0"],
    );

    let approve = ["approve", id, "--diff", hash];
    assert_has(
        &stage.as_person("sam", &approve).unwrap(),
        &["an operator of kiosk must approve it too"],
    );
    let refused = stage.finish("pam", &approve);
    assert_eq!(refused.code, Some(3), "{refused:?}");
    // regraft pushes no proposal without an approval, so no push can be on its way.
    let waiting = only_incident(stage, "sam");
    assert_eq!(waiting["phase"], "Proposed", "{waiting}");
    assert!(waiting["approval"].is_null(), "{waiting}");
    assert_eq!(repository.head().unwrap(), release);
    assert_hidden(stage, "pam", id);

    stage.as_person("kim", &approve).unwrap();
    let ended = stage.fleet.wait_ended("shop", BOUND).unwrap();
    assert_eq!(ended["outcome"]["kind"], "Verified", "{ended}");
    let commits = repository.log("%H").unwrap();
    assert_eq!(
        commits[..2],
        [ended["committed"].as_str().unwrap(), release.as_str()]
    );
    assert_eq!(stage.pulled(BASE), DEPLOYMENT);
    for name in ["sam", "kim"] {
        assert_eq!(
            decisions(stage, name, id),
            [
                "IncidentOpened by user/sam",
                "Approved by user/sam",
                "Approved by user/kim",
                "Committed"
            ],
            "the audit of {name}"
        );
    }
    assert_hidden(stage, "pam", id);
}

/// Adds both applications in the mode `auto`, and then raises the image of their base. Gives that commit, once it is verified.
fn release_the_base(stage: &Stage) -> String {
    let write = |file: &str, text: &str| stage.person.write(file, text).unwrap();
    let publish = |message: &str| {
        let commit = stage.person.publish(message).unwrap();
        for name in APPLICATIONS {
            stage.wait_target(name, |target| target["verified"] == commit.as_str());
        }
        commit
    };
    stage.person.pull().unwrap();
    write(BASE, DEPLOYMENT);
    write(
        "bases/web/kustomization.yaml",
        "resources: [deployment.yaml]\n",
    );
    write(".regraft/boundaries.yaml", BOUNDARY);
    for name in APPLICATIONS {
        let path = format!("apps/{name}");
        let application = json!({"apiVersion": "regraft.dev/v1alpha1", "kind": "Application", "metadata": {"name": name},
            "spec": {"path": path, "namespace": name, "clusters": ["eu-west"], "policy": "demo", "mode": "auto"}});
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        write(&format!(".regraft/{name}.yaml"), &application.to_string());
        write(&format!("{path}/namespace.yaml"), &namespace.to_string());
        write(
            &format!("{path}/kustomization.yaml"),
            &format!("namespace: {name}\nresources: [namespace.yaml, ../../bases/web]\n"),
        );
    }
    publish("Add two applications with one base");
    write(BASE, &DEPLOYMENT.replace("web:1.0.0", "web:1.1.0"));
    publish("web: release 1.1.0")
}

fn json_for(stage: &Stage, name: &str, words: &[&str]) -> Value {
    let printed = stage.as_person(name, &[words, &["-o", "json"]].concat());
    serde_json::from_str(&printed.unwrap()).unwrap()
}

#[track_caller]
fn only_incident(stage: &Stage, name: &str) -> Value {
    let incidents = json_for(stage, name, &["get", "incidents"]);
    assert_eq!(list(&incidents).count(), 1, "{name}: {incidents}");
    incidents[0].clone()
}

/// The request, the approvals and the commit of an incident in a person's audit, oldest first.
fn decisions(stage: &Stage, name: &str, id: &str) -> Vec<String> {
    let audit = json_for(stage, name, &["audit", "--limit", "1000"]);
    let mut entries = Vec::from_iter(list(&audit).filter(|entry| entry["subject"] == id));
    entries.sort_by_key(|entry| entry["number"].as_u64());
    let decisions = entries.into_iter().filter_map(|entry| {
        let [reason, actor] = ["reason", "actor"].map(|field| entry[field].as_str().unwrap());
        match reason {
            "IncidentOpened" | "Approved" => Some(format!("{reason} by {actor}")),
            "Committed" => Some(reason.to_owned()),
            _ => None,
        }
    });
    decisions.collect()
}

#[track_caller]
fn assert_hidden(stage: &Stage, name: &str, id: &str) {
    for command in ["status", "get incidents", "audit --limit 1000"] {
        let shown = json_for(stage, name, &Vec::from_iter(command.split(' '))).to_string();
        for secret in [id, "kiosk", "user/sam", "user/kim"] {
            assert!(!shown.contains(secret), "{command}: {secret}: {shown}");
        }
    }
    let described = stage.finish(name, &["describe", "incident", id, "--all"]);
    assert_eq!(described.code, Some(3), "{described:?}");
}
