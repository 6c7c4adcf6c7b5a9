//! Encrypted Secrets and generated passwords with real parts: they reach the cluster, and nothing else.

use crate::{APPLY_BOUND, CLUSTER, REPAIR_BOUND, SETTLE_BOUND};
use regraft_testbed::fleet::list;
use regraft_testbed::{Author, Binary, Fleet, FleetOptions, TestDir, WorkClone, wait};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

const PASSWORD: &str = "swordfish";
const PASSWORD_BASE64: &str = "c3dvcmRmaXNo";
const CORE: &str = "/api/v1/namespaces/default";
const LOGIN: &str = "shop/login.yaml";

const FILES: &str = r#"
-- .regraft/fleet.yaml --
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu-west}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 2s, verifyFor: 2s, cooldown: 0s}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, clusters: [eu-west], namespace: default, mode: auto, prune: true, policy: quick}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: mail}
spec:
  path: mail
  clusters: [eu-west]
  namespace: default
  policy: quick
  drift: Warn
  exclude: [notes.yaml]
  postBuild: {substituteFrom: [{kind: Secret, name: login, path: shop/login.yaml}]}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: db}
spec: {path: db, clusters: [eu-west], namespace: default, policy: quick, helm: {seedFile: seed.yaml}}
-- shop/login.yaml --
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: swordfish}
-- shop/web.yaml --
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "registry.example/web:1", envFrom: [{secretRef: {name: login}}]}]
-- mail/settings.yaml --
apiVersion: v1
kind: ConfigMap
metadata: {name: mail}
data: {url: "smtp-${password}", script: "rm -r ${CACHE}/old"}
-- mail/notes.yaml --
no: manifest
-- seed.yaml --
seed: only-this-test-uses-this-seed-of-a-chart
-- db/Chart.yaml --
{apiVersion: v2, name: db, version: 1.0.0}
-- db/templates/secret.yaml --
{{ $password := randAlphaNum 18 }}
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: "{{ $password }}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: db-client}
data: {url: "db://me:{{ $password }}@old"}
"#;

/// Writes the repository, and returns it with its private key.
fn repository(name: &str) -> (TestDir, Vec<u8>) {
    let folder = TestDir::new(name).unwrap();
    for part in FILES.split("\n-- ").skip(1) {
        let (file, text) = part.split_once(" --\n").unwrap();
        let file = folder.path().join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let encrypted = Command::new("go")
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../builder"))
        .env("CGO_ENABLED", "0")
        // With the flags of the builder's own build, Go reuses its compiled packages.
        .args([
            "run",
            "-trimpath",
            "-gcflags=all=-dwarf=false",
            "./sopstest/encrypt",
        ])
        .args([LOGIN, "seed.yaml"].map(|it| folder.path().join(it)))
        .output()
        .unwrap();
    assert!(encrypted.status.success(), "{encrypted:?}");
    (folder, encrypted.stdout)
}

#[test]
fn validate_and_render_need_no_key() {
    let (folder, _) = repository("secrets-offline");
    // The folder may lie inside another working copy.
    let made = Command::new("git")
        .args(["init", "-q"])
        .arg(folder.path())
        .status();
    assert!(made.unwrap().success());
    let check = |arguments: &[&str], code: i32, expected: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_regraft"))
            .env("REGRAFT_BUILDER", Binary::Builder.path().unwrap())
            .current_dir(folder.path())
            .args(arguments)
            .output()
            .unwrap();
        let told = format!("{output:?}");
        assert!(
            output.status.code() == Some(code) && told.contains(expected),
            "{told}"
        );
    };
    check(&["validate", "."], 0, "5 objects");
    check(&["validate", "."], 0, "`${CACHE}` has no value");
    check(&["render", "shop"], 0, "password: encrypted");
    check(&["render", "mail"], 0, "url: smtp-encrypted");
    let many = "{{ range until 10000 }}\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: a{{ . }} }}\n{{ end }}";
    fs::write(folder.path().join("db/templates/many.yaml"), many).unwrap();
    check(&["validate", "."], 2, "TooManyObjects");
    fs::remove_file(folder.path().join("db/Chart.yaml")).unwrap();
    check(&["validate", "."], 2, "`db` has no Chart.yaml");
}

struct Secrets {
    fleet: Fleet,
    person: WorkClone,
}

#[test]
fn secrets_reach_the_cluster_and_nothing_else() {
    let (folder, key) = repository("secrets-seed");
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 1,
        repository: folder.path(),
    };
    let fleet = Fleet::start("secrets", &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    let mut it = Secrets { fleet, person };
    regraft_testbed::one_by_one! {
        it.without_a_key_only_siblings_are_applied();
        it.the_password_of_a_running_release_stays(&key, folder.path());
        it.a_chart_version_adds_a_password_and_keeps_the_old_one();
        it.a_bad_release_beside_an_encrypted_file_is_reverted();
        it.a_diff_and_a_refusal_hide_decrypted_values();
        it.a_file_with_a_wrong_mac_changes_nothing();
    }
    let member = it.fleet.member(1);
    assert!(member.stop());
    assert_no_password_below(&it.fleet.dir().join("regraft"));
}

impl Secrets {
    fn without_a_key_only_siblings_are_applied(&mut self) {
        self.until_told("shop", "shop/login.yaml:1:1");
        self.until_told("db", "has no key for age1");
        let api = self.fleet.cluster(CLUSTER).api();
        wait::until("the sibling is applied", APPLY_BOUND, || {
            api.get("/apis/apps/v1/namespaces/default/deployments/web")
                .map_err(|error| error.to_string())
        })
        .unwrap();
        for object in ["secrets/login", "secrets/db", "configmaps/mail"] {
            assert_eq!(self.data(object), Value::Null);
        }
    }

    fn the_password_of_a_running_release_stays(&mut self, key: &[u8], folder: &Path) {
        let installed = Command::new(Binary::Helm.path().unwrap())
            .env_clear()
            .env("HOME", folder)
            .env("KUBECONFIG", self.fleet.cluster(CLUSTER).kubeconfig())
            .args(["install", "db"])
            .arg(folder.join("db"))
            .output()
            .unwrap();
        assert!(installed.status.success(), "{installed:?}");
        let running = (self.data("secrets/db"), self.data("configmaps/db-client"));
        let member = self.fleet.member(1);
        assert!(member.stop());
        fs::write(member.config().with_file_name("age.key"), key).unwrap();
        let mut config: Value =
            serde_json::from_slice(&fs::read(member.config()).unwrap()).unwrap();
        config["decryption"] = json!([{"keyFile": "age.key"}]);
        config["log"]["level"] = json!("debug");
        fs::write(member.config(), config.to_string()).unwrap();
        member.restart().unwrap();
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        assert_eq!(self.data("secrets/db"), running.0);
        assert_eq!(self.data("configmaps/db-client"), running.1);
        self.until_told("mail", "`${CACHE}` has no value");
        assert_eq!(
            self.data("configmaps/mail")["url"],
            format!("smtp-{PASSWORD}")
        );
        let login = self
            .fleet
            .cluster(CLUSTER)
            .api()
            .get(&format!("{CORE}/secrets/login"))
            .unwrap();
        assert_eq!(login["data"]["password"], PASSWORD_BASE64);
        assert_eq!(
            login["metadata"]["annotations"]["regraft.dev/confidential"],
            "true"
        );
    }

    fn a_chart_version_adds_a_password_and_keeps_the_old_one(&mut self) {
        let password = self.data("secrets/db")["password"].take();
        let url = self.data("configmaps/db-client")["url"].take();
        for (old, new) in [
            (
                "{{ $password :=",
                "{{ $admin := randAlphaNum 18 }}{{ $password :=",
            ),
            ("stringData: {", "stringData: {admin: '{{ $admin }}', "),
            ("@old", "@new"),
        ] {
            let template = "db/templates/secret.yaml";
            self.person.replace(template, old, new).unwrap();
        }
        self.person.publish("Add an administrator").unwrap();
        self.until_url(&url.as_str().unwrap().replace("@old", "@new"));
        let secret = self.data("secrets/db");
        assert_eq!(secret["password"], password);
        assert_ne!(secret["admin"], password);
        assert_eq!(secret["admin"].as_str().map(str::len), Some(24));
        // It exits with 1 on a difference.
        self.fleet.ask(1, &["diff", "db"]).unwrap();
    }

    fn until_url(&mut self, expected: &str) {
        wait::until("the release arrives", APPLY_BOUND, || {
            let url = self.data("configmaps/db-client")["url"].clone();
            (url == expected)
                .then_some(())
                .ok_or_else(|| url.to_string())
        })
        .unwrap();
    }

    fn a_bad_release_beside_an_encrypted_file_is_reverted(&mut self) {
        self.person
            .replace("shop/web.yaml", "web:1", "web:crash-2")
            .unwrap();
        self.person.publish("Release 2").unwrap();
        let incident = self.fleet.wait_ended("shop", REPAIR_BOUND).unwrap();
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
        self.person.pull().unwrap();
        assert_no_password(&self.person.git(["log", "--patch"]).unwrap(), "Git");
    }

    fn a_diff_and_a_refusal_hide_decrypted_values(&mut self) {
        let edit = json!({"data": {"url": "by hand"}});
        self.fleet
            .cluster(CLUSTER)
            .api()
            .merge(&format!("{CORE}/configmaps/mail"), &edit)
            .unwrap();
        let diff = self
            .fleet
            .ask(1, &["diff", "mail"])
            .unwrap_err()
            .to_string();
        assert!(diff.contains("(hidden, differs)"), "{diff}");
        assert_no_password(&diff, "the diff");
        // The server quotes an invalid label.
        let invalid = "name: mail, labels: {a: 'no ${password}'}";
        self.person
            .replace("mail/settings.yaml", "name: mail", invalid)
            .unwrap();
        self.person.publish("Add a label").unwrap();
        self.until_told("mail", "metadata.labels");
    }

    fn a_file_with_a_wrong_mac_changes_nothing(&mut self) {
        self.person
            .replace(LOGIN, "name: login", "name: stolen")
            .unwrap();
        self.person.publish("Rename it by hand").unwrap();
        self.until_told("shop", "the MAC does not match");
        assert_eq!(self.data("secrets/login")["password"], PASSWORD_BASE64);
        assert_eq!(self.data("secrets/stolen"), Value::Null);
    }

    fn until_told(&self, application: &str, text: &str) {
        let told = self
            .fleet
            .wait_for(text, APPLY_BOUND, &["get", "applications"], |found| {
                assert_no_password(&found.to_string(), "a status");
                let is_told = list(found)
                    .any(|it| it["name"] == application && it.to_string().contains(text));
                is_told.then_some(()).ok_or_else(|| found.to_string())
            });
        told.unwrap();
    }

    /// Null if the object is absent.
    fn data(&mut self, object: &str) -> Value {
        let (kind, name) = object.split_once('/').unwrap();
        let all = self
            .fleet
            .cluster(CLUSTER)
            .api()
            .get(&format!("{CORE}/{kind}"))
            .unwrap();
        let found = list(&all["items"]).find(|it| it["metadata"]["name"] == name);
        found.map_or(Value::Null, |it| it["data"].clone())
    }
}

/// Searches the member's log and its stored state.
fn assert_no_password_below(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            assert_no_password_below(&path);
        } else if path.is_file() {
            assert_no_password(
                &String::from_utf8_lossy(&fs::read(&path).unwrap()),
                &path.to_string_lossy(),
            );
        }
    }
}

fn assert_no_password(text: &str, place: &str) {
    assert!(
        !text.contains(PASSWORD) && !text.contains(PASSWORD_BASE64),
        "{place} shows the password"
    );
}
