//! A Gitea with a protected branch, two clusters and three members, and the ways to look at them.

use super::gate::Gate;
use regraft_testbed::fleet::{list, newest_incident};
use regraft_testbed::gitea::{Gitea, User};
use regraft_testbed::{
    ControlPlane, Credentials, Installation, InstallationOptions, TestDir, WorkClone, start_fleet,
    wait,
};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

pub(crate) const DASHBOARD: &str = "https://regraft.example.com";
/// Only a webhook or the forge's word makes the leader fetch within a test.
const POLL_INTERVAL_S: u64 = 3600;
pub(crate) const BOUND: Duration = Duration::from_secs(90);
/// One wait may cover seven pushes and seven new pull requests. On a busy machine, Gitea takes up to 20 s for each.
const PROPOSALS_BOUND: Duration = Duration::from_secs(300);
/// A look costs a process, or Git commands of Gitea's.
const LOOK_INTERVAL: Duration = Duration::from_millis(400);

pub(crate) struct Stage {
    pub(crate) installation: Installation,
    pub(crate) clusters: Vec<ControlPlane>,
    pub(crate) gate: Gate,
    pub(crate) gitea: Gitea,
    /// She may push to `main`; regraft may not.
    pub(crate) alice: User,
    pub(crate) bob: User,
    pub(crate) clone: WorkClone,
    pub(crate) token: String,
    dir: TestDir,
}

pub(crate) fn manifest(application: &str) -> String {
    format!("apps/{application}/web.yaml")
}

/// Waits until a look gives a value.
pub(crate) fn until<T>(what: &str, look: impl FnMut() -> Result<T, String>) -> T {
    within(BOUND, what, look)
}

fn within<T>(bound: Duration, what: &str, look: impl FnMut() -> Result<T, String>) -> T {
    wait::until_every(LOOK_INTERVAL, what, bound, look).unwrap_or_else(|error| panic!("{error}"))
}

/// The state of an incident and its steps, the newest first.
fn timeline(incident: &Value) -> String {
    let line = |value: &Value, keys: &[&str]| {
        Vec::from_iter(keys.iter().map(|key| value[key].to_string())).join(" ")
    };
    let steps = list(&incident["steps"]).map(|step| line(step, &["at", "reason", "message"]));
    let mut lines = Vec::from_iter(steps);
    lines.push(line(incident, &["id", "phase", "executor", "waitsFor"]));
    lines.reverse();
    lines.join("\n")
}

impl Stage {
    /// Each application has a name, a cluster and a mode.
    pub(crate) fn start(applications: &[(&str, &str, &str)]) -> Self {
        let dir = TestDir::new("forge").unwrap();
        let (clusters, (gitea, [alice, bob], clone, token)) = std::thread::scope(|scope| {
            let clusters = scope.spawn(|| start_fleet(dir.path(), &["near", "far"]).unwrap());
            let forge = forge(&dir, applications);
            (clusters.join().unwrap(), forge)
        });
        let gate = Gate::before(&gitea.url());
        let options = InstallationOptions {
            members: 3,
            repository: format!("{}/acme/fleet.git", gitea.url()),
            credentials: Some(Credentials {
                user: "regraft".to_owned(),
                password: token.clone(),
            }),
            poll_interval_s: POLL_INTERVAL_S,
            clusters: clusters
                .iter()
                .map(|it| (it.name().to_owned(), it.regraft_kubeconfig()))
                .collect(),
            log_level: "info".to_owned(),
        };
        let token_file = dir.path().join("forge-token");
        std::fs::write(&token_file, format!("{token}\r\n")).unwrap();
        let edit = |_, config: String| {
            let mut config: Value = serde_json::from_str(&config).unwrap();
            config["dashboard"] = json!({"url": DASHBOARD});
            config["repositories"][0]["forge"] = json!({
                "kind": "gitea",
                "url": format!("{}/api/v1", gate.url),
                "tokenFile": token_file,
                "reviewers": ["nobody", "alice"],
                "dryRunComments": true,
                "dryRunStatus": true,
            });
            format!("{config:#}")
        };
        let mut installation =
            Installation::start_edited(&dir.path().join("regraft"), &options, &edit).unwrap();
        installation.wait_leader(BOUND).unwrap();
        Self {
            installation,
            clusters,
            gate,
            gitea,
            alice,
            bob,
            clone,
            token,
            dir,
        }
    }

    pub(crate) fn token_file(&self) -> PathBuf {
        self.dir.path().join("forge-token")
    }

    /// Calls the API below the repository, as alice.
    pub(crate) fn call(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        let (path, body) = (
            format!("/repos/acme/fleet{path}"),
            Some(body).filter(|it| !it.is_null()),
        );
        let answer = self.gitea.call(&self.alice, method, &path, body);
        answer.map_err(|error| format!("{error:?}"))
    }

    pub(crate) fn get(&self, path: &str) -> Value {
        self.call("GET", path, &Value::Null).unwrap()
    }

    /// Pushes alice's commits, and calls the webhook.
    pub(crate) fn push(&self) {
        self.clone.pull().unwrap();
        self.clone.push().unwrap();
        self.call_webhook();
    }

    pub(crate) fn call_webhook(&self) {
        until("the webhook is taken", || {
            self.installation
                .announce_push(1)
                .map_err(|it| it.to_string())
        });
    }

    /// Waits until the newest incidents of these applications have a phase or an outcome.
    pub(crate) fn wait_for(&self, applications: &[&str], word: &str) -> Vec<Value> {
        let bound = if applications.len() > 1 {
            PROPOSALS_BOUND
        } else {
            BOUND
        };
        within(bound, word, || {
            let incidents = self
                .installation
                .json(&["get", "incidents"])
                .map_err(|it| it.to_string())?;
            let found = |name: &&str| {
                let incident =
                    newest_incident(&incidents, name).ok_or(format!("{name} has no incident"))?;
                let is_so = incident["phase"] == word || incident["outcome"]["kind"] == word;
                assert!(
                    is_so || incident["phase"] != "Ended",
                    "{word}: {incident:#}"
                );
                is_so
                    .then(|| incident.clone())
                    .ok_or_else(|| timeline(incident))
            };
            applications.iter().map(found).collect()
        })
    }

    /// Waits for the pull request of an incident.
    pub(crate) fn pull_of(&self, incident: &Value) -> Value {
        let path = format!(
            "/pulls/main/regraft%2F{}",
            incident["plan"]["id"].as_str().unwrap()
        );
        within(PROPOSALS_BOUND, "there is a pull request", || {
            self.call("GET", &path, &Value::Null)
        })
    }

    pub(crate) fn comments(&self, pull: &Value) -> Vec<String> {
        let comments = self.get(&format!("/issues/{}/comments", pull["number"]));
        list(&comments)
            .map(|it| it["body"].as_str().unwrap().to_owned())
            .collect()
    }

    /// Waits until the newest comment has these words, and gives all comments.
    pub(crate) fn wait_told(&self, pull: &Value, words: &str) -> Vec<String> {
        until(words, || {
            let comments = self.comments(pull);
            match comments.last().is_some_and(|it| it.contains(words)) {
                true => Ok(comments),
                false => Err(comments.join("\n")),
            }
        })
    }

    pub(crate) fn wait_status(&self, commit: &str, context: &str, state: &str) -> Value {
        until(state, || {
            let combined = self.get(&format!("/commits/{commit}/status?limit=50"));
            let found = list(&combined["statuses"])
                .find(|it| it["context"] == context && it["status"] == state);
            found.cloned().ok_or(combined.to_string())
        })
    }

    pub(crate) fn logs(&self) -> String {
        let logs = self.installation.members();
        logs.map(|it| std::fs::read_to_string(it.log()).unwrap())
            .collect()
    }
}

/// Gitea with its people and its repository, and a token for regraft with the scopes that the manual names.
fn forge(
    dir: &TestDir,
    applications: &[(&str, &str, &str)],
) -> (Gitea, [User; 2], WorkClone, String) {
    let gitea = Gitea::start(dir.path()).unwrap();
    gitea.repository("acme", "fleet").unwrap();
    // This hook only guards `refs/pull/`, and costs a process of Gitea for each push.
    let hook = "gitea/data/gitea-repositories/acme/fleet.git/hooks/update";
    std::fs::remove_file(dir.path().join(hook)).unwrap();
    let admin = |method, path: &str, body| {
        gitea
            .call(
                gitea.admin(),
                method,
                &format!("/repos/acme/fleet{path}"),
                Some(&body),
            )
            .unwrap()
    };
    let [alice, bob, regraft] =
        [("alice", "admin"), ("bob", "write"), ("regraft", "write")].map(|(name, permission)| {
            let user = gitea.user(name).unwrap();
            admin(
                "PUT",
                &format!("/collaborators/{name}"),
                json!({"permission": permission}),
            );
            user
        });
    let clone = gitea
        .work_clone(&alice, "acme/fleet", &dir.path().join("alice"))
        .unwrap();
    let document = |kind: &str, name: &str, spec: &str| {
        format!(
            "---\napiVersion: regraft.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n"
        )
    };
    let quick = "confirmFor: 1s, verifyFor: 2s, stormWorkloads: 100, maxActionsPerHour: 100";
    let mut fleet = document("Policy", "default", quick)
        + &document("Cluster", "near", "")
        + &document("Cluster", "far", "");
    for (name, cluster, mode) in applications {
        let spec = format!(
            "path: apps/{name}, namespace: default, createNamespace: true, clusters: [{cluster}], mode: {mode}"
        );
        fleet += &document("Application", name, &spec);
        clone.write(&manifest(name), &deployment(name)).unwrap();
    }
    clone.write(".regraft/fleet.yaml", &fleet).unwrap();
    clone
        .write(".gitea/CODEOWNERS", "apps/merge/.* @bob\n")
        .unwrap();
    clone.commit("Add the fleet").unwrap();
    clone.push().unwrap();
    let rule = json!({"rule_name": "main", "enable_push": true, "enable_push_whitelist": true, "push_whitelist_usernames": ["alice"]});
    admin("POST", "/branch_protections", rule);
    let token = gitea
        .token(&regraft, &["write:repository", "write:issue", "read:user"])
        .unwrap();
    (gitea, [alice, bob], clone, token)
}

/// With `Recreate`, the controller has seen a release before its pod can fail, even among many rollouts.
fn deployment(name: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  strategy: {{type: Recreate}}
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      containers:
        - image: shop/{name}:1
          name: web
"
    )
}
