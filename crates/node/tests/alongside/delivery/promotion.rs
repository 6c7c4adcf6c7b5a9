//! Staging and production beside real Argo CD, with pull requests in real Gitea, and a gate in real Argo Rollouts.

use regraft_testbed::alongside::{self, Deployer, Folder, Remote, Site, isolation};
use regraft_testbed::fleet::list;
use regraft_testbed::gitea::{Gitea, User};
use regraft_testbed::{Installation, Stopwatch, TestDir, WorkClone, wait};
use serde_json::{Value, json};
use std::process::Command;
use std::time::Duration;

/// Longer than the default `confirmFor` and `verifyFor` together.
const STEP_BOUND: Duration = Duration::from_secs(600);
const TOKEN: &str = "only-for-tests-on-this-machine-0123456789";
const RUNS: &str = "/apis/argoproj.io/v1alpha1/namespaces/default/analysisruns";

#[test]
#[ignore = "needs Argo CD and a network namespace"]
fn a_bad_release_stops_before_production_with_default_times() {
    isolation::test(Deployer::ArgoCd, || play(""));
}

#[test]
#[ignore = "needs Argo CD and a network namespace"]
fn a_bad_release_stops_before_production_with_short_times() {
    isolation::test(Deployer::ArgoCd, || {
        play(&alongside::policy("default", 3).replace("verifyFor: 5s", "verifyFor: 15s"))
    });
}

struct Stage {
    regraft: Installation,
    site: Site,
    gitea: Gitea,
    alice: User,
    clone: WorkClone,
    url: String,
    _dir: TestDir,
}

fn play(policy: &str) {
    let stage = Stage::start(policy);
    for name in ["web-staging", "cart-staging", "web-production"] {
        until("regraft finds the application", || {
            stage
                .regraft
                .json(&["history", name])
                .map_err(|error| error.to_string())
        });
        assert_eq!(
            stage.gate(name, &["--revision", &stage.clone.head().unwrap()]),
            0
        );
    }
    let bad_pull = stage.propose("web-staging", "1.0.0", "crash-2.0.0");
    let good_pull = stage.propose("cart-staging", "1.0.0", "1.1.0");
    // The second merge has to come before the revert, or its commit would contain the repair and rightly pass the gate.
    let (bad, good) = (stage.merge(&bad_pull), stage.merge(&good_pull));
    stage.analyse("web-staging", "crash-2.0.0");
    stage.analyse("cart-staging", "1.1.0");

    assert_eq!(
        stage.gate("web-staging", &["--revision", &good, "--cluster", "edge"]),
        1
    );
    stage.wait_for_status(&bad, "regraft-release/web-staging", "failure");
    stage.wait_for_comment(&bad_pull, "This release of web-staging failed");
    assert_eq!(stage.gate("cart-staging", &["--revision", &good]), 0);
    assert_eq!(
        stage.gate(
            "cart-staging",
            &["--version", "cart:1.1.0", "--require-traffic"]
        ),
        6
    );
    stage.wait_for_status(&good, "regraft-release/cart-staging", "success");
    assert_eq!(
        ["web-staging", "cart-staging"].map(|name| stage.analysis(name)),
        ["Failed", "Successful"]
    );

    until("the version is marked", || {
        stage.prints(&["bad-versions"], "web:crash-2.0.0")
    });
    let history = stage.regraft.json(&["history", "web-staging"]).unwrap();
    let subjects =
        Vec::from_iter(list(&history["releases"]).map(|release| &release["commit"]["subject"]));
    assert_eq!(
        subjects,
        [
            "revert(web-staging): roll back web from crash-2.0.0 to 1.0.0",
            "Change web-staging (#1)",
            "Add web-staging"
        ]
    );
    stage
        .prints(&["history", "web-staging"], "web 1.0.0 → crash-2.0.0")
        .unwrap();
    stage
        .prints(&["history", "web-staging", "--revision", &bad], "Restarts")
        .unwrap();
    the_promotion_fails_until_a_person_clears_the_mark(&stage);

    let stop = stage.propose("cart-staging", "replicas: 1", "replicas: 0");
    stage.wait_for_comment(&stop, "gets 0 replicas. Its callers: web-staging/web.");
}

fn the_promotion_fails_until_a_person_clears_the_mark(stage: &Stage) {
    let (pull, watch) = (
        stage.propose("web-production", "1.0.0", "crash-2.0.0"),
        Stopwatch::start(),
    );
    let head = pull["head"]["sha"].as_str().unwrap();
    let evidence = stage.wait_for_status(head, "regraft-versions", "failure");
    eprintln!(
        "the status failed after {:.0} s: {evidence}",
        watch.seconds()
    );
    assert!(
        evidence.contains("web crash-2.0.0 failed in edge"),
        "{evidence}"
    );
    stage.wait_for_comment(&pull, "web-production in production");
    stage
        .prints(
            &[
                "bad-versions",
                "clear",
                "web:crash-2.0.0",
                "--reason",
                "a test",
            ],
            "no longer",
        )
        .unwrap();
    stage.wait_for_status(head, "regraft-versions", "success");
}

#[track_caller]
fn until<T>(what: &str, probe: impl FnMut() -> Result<T, String>) -> T {
    wait::until_every(Duration::from_secs(1), what, STEP_BOUND, probe).unwrap()
}

impl Stage {
    fn start(policy: &str) -> Self {
        let dir = TestDir::new("promotion").unwrap();
        let mut site = Site::start(dir.path(), Deployer::ArgoCd).unwrap();
        site.start_progressive_delivery().unwrap();
        let (staging, gitea) = (
            Remote::start(dir.path(), site.client()).unwrap(),
            Gitea::start(dir.path()).unwrap(),
        );
        gitea.repository("acme", "fleet").unwrap();
        let [alice, robot] = ["alice", "regraft"].map(|name| {
            let (user, path) = (
                gitea.user(name).unwrap(),
                format!("/repos/acme/fleet/collaborators/{name}"),
            );
            gitea
                .call(
                    gitea.admin(),
                    "PUT",
                    &path,
                    Some(&json!({"permission": "write"})),
                )
                .unwrap();
            user
        });
        let token = gitea
            .token(&robot, &["write:repository", "write:issue", "read:user"])
            .unwrap();
        let url = format!("{}/acme/fleet.git", gitea.url());
        let metadata =
            json!({"name": "gitea", "labels": {"argocd.argoproj.io/secret-type": "repository"}});
        let access = json!({"url": url, "username": "regraft", "password": token});
        site.client()
            .create(&json!({"kind": "Secret", "metadata": metadata, "stringData": access}))
            .unwrap();

        let clone = gitea
            .work_clone(&alice, "acme/fleet", &dir.path().join("alice"))
            .unwrap();
        let web = alongside::deployment("web", "1.0.0")
            + "          env: [{name: CART, value: 'http://cart.cart-staging.svc:80'}]\n";
        let cart = alongside::deployment("cart", "1.0.0")
            + "---\n{apiVersion: v1, kind: Service, metadata: {name: cart}, spec: {selector: {app: cart}, ports: [{port: 80}]}}\n";
        for (name, text) in [
            ("web-staging", &web),
            ("cart-staging", &cart),
            ("web-production", &web),
        ] {
            clone.write(&format!("{name}/all.yaml"), text).unwrap();
            clone.commit(&format!("Add {name}")).unwrap();
        }
        clone.push().unwrap();
        let folder = |name| Folder {
            name,
            path: name,
            namespace: name,
        };
        staging.deploy(folder("cart-staging"), &url).unwrap();
        staging.deploy(folder("web-staging"), &url).unwrap();
        site.client().create_namespace("web-production").unwrap();
        site.client()
            .deploy(folder("web-production"), &url, clone.path())
            .unwrap();

        let home = dir.path().join("regraft");
        alongside::write_policies(&home, policy).unwrap();
        std::fs::write(home.join("token"), token).unwrap();
        std::fs::write(home.join("viewer"), TOKEN).unwrap();
        let git = json!({
            "url": gitea.url(),
            "credentials": {"username": "regraft", "passwordFile": "token"},
            "forge": {"kind": "gitea", "effectComments": true},
        });
        let mut settings = json!({
            "alongside": {"git": [git], "rules": [{"mode": "auto"}], "allow": ["refresh"], "destinations": {"edge": "edge"}},
            "dashboard": {"tokens": [{"name": "rollouts", "role": "viewer", "tokenFile": "viewer"}]},
        });
        if !policy.is_empty() {
            settings["alongside"]["policyFile"] = json!("policies.yaml");
        }
        let clusters = [&site.plane, &staging.plane].map(|plane| {
            (
                plane.name().to_owned(),
                plane.kubeconfig_of(alongside::User::Healer.name()),
            )
        });
        let regraft = alongside::start_configured(&home, clusters.into(), &settings).unwrap();
        site.remote = Some(staging);
        Self {
            regraft,
            site,
            gitea,
            alice,
            clone,
            url,
            _dir: dir,
        }
    }

    fn call(&self, method: &str, path: &str, body: Option<&Value>) -> Result<Value, String> {
        self.gitea
            .call(
                &self.alice,
                method,
                &format!("/repos/acme/fleet{path}"),
                body,
            )
            .map_err(|error| format!("{error:?}"))
    }

    fn propose(&self, name: &str, old: &str, new: &str) -> Value {
        self.clone.pull().unwrap();
        self.clone
            .replace(&format!("{name}/all.yaml"), old, new)
            .unwrap();
        let title = format!("Change {name}");
        let branch = format!("change-{:.8}", self.clone.commit(&title).unwrap());
        self.clone
            .git([
                "push",
                "--quiet",
                "origin",
                &format!("HEAD:refs/heads/{branch}"),
            ])
            .unwrap();
        self.clone.reset_hard("HEAD~1").unwrap();
        let pull = json!({"head": branch, "base": "main", "title": title});
        until("Gitea knows the branch", || {
            self.call("POST", "/pulls", Some(&pull))
        })
    }

    /// Argo CD hears of it as from a webhook. regraft has none.
    fn merge(&self, pull: &Value) -> String {
        until("Gitea can merge", || {
            self.call(
                "POST",
                &format!("/pulls/{}/merge", pull["number"]),
                Some(&json!({"Do": "squash"})),
            )
        });
        self.site.client().announce_push(&self.url).unwrap();
        self.clone.pull().unwrap();
        self.clone.head().unwrap()
    }

    fn gate(&self, name: &str, flags: &[&str]) -> i32 {
        let mut command = Command::new(env!("CARGO_BIN_EXE_regraft"));
        command.envs(self.regraft.environment()).args([
            "gate",
            name,
            "--timeout",
            &STEP_BOUND.as_secs().to_string(),
        ]);
        command.args(flags).status().unwrap().code().unwrap()
    }

    fn prints(&self, command: &[&str], words: &str) -> Result<(), String> {
        let text = self
            .regraft
            .regraft(command)
            .map_err(|error| error.to_string())?;
        text.contains(words)
            .then(|| eprintln!("{text}"))
            .ok_or(text)
    }

    fn wait_for_status(&self, commit: &str, context: &str, state: &str) -> String {
        until(context, || {
            let all = self.call("GET", &format!("/commits/{commit}/status"), None)?;
            let found = list(&all["statuses"])
                .find(|status| status["context"] == context && status["status"] == state);
            found
                .map(|status| status["description"].to_string())
                .ok_or(all["statuses"].to_string())
        })
    }

    fn wait_for_comment(&self, pull: &Value, words: &str) {
        until(words, || {
            let all = self.call("GET", &format!("/issues/{}/comments", pull["number"]), None)?;
            let bodies = Vec::from_iter(list(&all).filter_map(|comment| comment["body"].as_str()));
            let found = Vec::from_iter(bodies.iter().filter(|body| body.contains(words)));
            (found.len() == 1)
                .then(|| eprintln!("{}", found[0]))
                .ok_or(bodies.concat())
        });
    }

    /// Starts the manual's AnalysisTemplate, as a step of a Rollout does.
    fn analyse(&self, name: &str, version: &str) {
        let page =
            std::fs::read_to_string(regraft_testbed::checkout().join("docs/deploy/releases.md"))
                .unwrap();
        let recipe = page
            .split("```")
            .find_map(|block| {
                block
                    .strip_prefix("yaml")
                    .filter(|text| text.contains("kind: AnalysisTemplate"))
            })
            .unwrap();
        let address = format!(
            "http://{}",
            self.regraft.http(1).unwrap().trim_start_matches("http://")
        );
        let recipe = recipe
            .replace("https://regraft.example.com", &address)
            .replace("web-staging", name)
            .replace("=web:", &format!("={}:", name.trim_end_matches("-staging")));
        let mut run: Value = serde_saphyr::from_str(&recipe).unwrap();
        (run["kind"], run["metadata"]["name"]) = (json!("AnalysisRun"), json!(name));
        run["spec"]["args"][0]["value"] = json!(version);
        run["spec"]["args"][1]["valueFrom"]["secretKeyRef"]["name"] = json!(name);
        let api = self.site.plane.api();
        api.create(
            "/api/v1/namespaces/default/secrets",
            &json!({"metadata": {"name": name}, "stringData": {"token": TOKEN}}),
        )
        .unwrap();
        api.create(RUNS, &run).unwrap();
    }

    fn analysis(&self, name: &str) -> String {
        until("the analysis ends", || {
            let run = self
                .site
                .plane
                .api()
                .get(&format!("{RUNS}/{name}"))
                .unwrap();
            let phase = run["status"]["phase"]
                .as_str()
                .filter(|phase| !["Pending", "Running"].contains(phase));
            phase.map(str::to_owned).ok_or(run["status"].to_string())
        })
    }
}
