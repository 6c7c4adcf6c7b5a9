//! `regraft up` without a terminal: refusals change nothing, one line leads to a synced application, and a later run
//! stays with its context.

use crate::{SETTLE_BOUND, folder_with};
use regraft_testbed::fleet::list;
use regraft_testbed::{
    Author, BareRepository, Binary, ControlPlane, Credentials, GitServer, HttpOptions, Port,
    Process, Program, TestDir, wait,
};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

/// Each look costs a process.
pub(crate) const ASK_INTERVAL: Duration = Duration::from_millis(250);
const BUILDER: &str = "REGRAFT_BUILDER";
const FLEET: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: staging}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: apps/shop, clusters: [staging], namespace: default}
";
const MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shop}\ndata: {step: one}\n";

/// The ports of a member that stops and starts again. Another test's member could take the default ones in between.
pub(crate) struct OwnPorts([(Port, String); 2]);

impl OwnPorts {
    pub(crate) fn reserve() -> Self {
        Self([(); 2].map(|()| {
            let port = Port::reserve().unwrap();
            let number = port.number().to_string();
            (port, number)
        }))
    }

    pub(crate) fn flags(&self) -> [&str; 4] {
        let [(_, http), (_, raft)] = &self.0;
        ["--http-port", http, "--raft-port", raft]
    }
}

/// A person's home folder, with a kubeconfig at the usual place.
pub(crate) struct Home(pub(crate) TestDir);

impl Home {
    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    fn config(&self) -> PathBuf {
        self.path().join(".local/state/regraft/regraft.yaml")
    }

    pub(crate) fn run(&self, words: &[&str]) -> Output {
        Command::new(Binary::Regraft.path().unwrap())
            .args(words)
            .env_clear()
            .env("HOME", self.path())
            .envs(std::env::var_os(BUILDER).map(|path| (BUILDER, path)))
            .current_dir(self.path())
            .output()
            .unwrap()
    }

    /// Gives all that `regraft up` printed.
    pub(crate) fn refused(&self, words: &[&str], code: i32, reason: &str) -> String {
        let output = self.run(&[&["up"][..], words].concat());
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains(&format!("error: {reason}: ")), "{text}");
        text
    }

    pub(crate) fn up(&self, folder: &Path, words: &[&str]) -> Process {
        let program = Program::new(Binary::Regraft.path().unwrap())
            .args(["up"])
            .args(words.iter().copied())
            .env("HOME", self.path())
            .env("KUBECONFIG", "")
            .env("XDG_STATE_HOME", "")
            .current_dir(folder);
        Process::start("up", &program, &self.path().join("up.log")).unwrap()
    }

    pub(crate) fn wait_synced(&self, member: &mut Process, revision: &str) {
        wait::until_every(ASK_INTERVAL, "shop is synced", SETTLE_BOUND, || {
            member.check().unwrap();
            let output = self.run(&["get", "applications", "-o", "json"]);
            let found: Value = serde_json::from_slice(&output.stdout)
                .map_err(|_| String::from_utf8_lossy(&output.stderr).into_owned())?;
            let is_synced =
                list(&found).any(|it| it["sync"] == "Synced" && it["revision"] == revision);
            is_synced.then_some(()).ok_or_else(|| found.to_string())
        })
        .unwrap();
    }
}

#[test]
fn one_line_starts_a_member_and_a_refusal_changes_nothing() {
    let home = Home(TestDir::new("up").unwrap());
    let plane = ControlPlane::shared(home.path(), "kind").unwrap();
    let kubeconfig = home.0.folder(".kube").unwrap().join("config");
    std::fs::copy(plane.regraft_kubeconfig(), &kubeconfig).unwrap();
    let files = folder_with("up-files", &[("apps/shop/map.yaml", MAP)]);
    let bare = BareRepository::create(&home.path().join("origin.git")).unwrap();
    bare.seed(files.path(), &home.path().join("seed")).unwrap();
    let alice = Author::named("alice");
    let person = bare.clone_to(&home.path().join("work"), &alice).unwrap();

    person.write(".regraft/fleet.yaml", FLEET).unwrap();
    person.publish("Add the shop").unwrap();
    let told = home.refused(&["origin.git"], 5, "NotConfirmed");
    assert!(told.contains("shop: apps/shop/"), "{told}");
    home.refused(&["origin.git", "--mode", "auto"], 2, "AlreadyConfigured");

    // `main` is at the same commit, so only the remote's HEAD tells the default.
    bare.git(["branch", "trunk", "main"]).unwrap();
    bare.git(["symbolic-ref", "HEAD", "refs/heads/trunk"])
        .unwrap();
    let told = home.refused(&["work"], 5, "NotConfirmed");
    assert!(told.contains("origin.git\nBranch      trunk\n"), "{told}");
    bare.git(["symbolic-ref", "HEAD", "refs/heads/main"])
        .unwrap();
    home.refused(&["--yes"], 2, "NoRepository");
    home.refused(&["work", "--yes", "--context", "prod"], 2, "UnknownContext");
    home.refused(&["work", "--yes", "--branch", "next"], 2, "BranchMissing");
    a_server_that_wants_a_token_gets_it_from_a_file(&home);
    assert!(!home.path().join(".local").exists());

    let ports = OwnPorts::reserve();
    let mut member = home.up(person.path(), &[&ports.flags()[..], &["--yes"]].concat());
    home.wait_synced(&mut member, &person.head().unwrap());
    home.refused(&[], 1, "AlreadyRunning");
    assert!(member.stop().unwrap().success());

    let edited = std::fs::read_to_string(home.config()).unwrap() + "# mine\n";
    std::fs::write(home.config(), &edited).unwrap();
    home.refused(&["--context", "prod"], 2, "OtherConfiguration");
    let mut contexts: Value = serde_json::from_slice(&std::fs::read(&kubeconfig).unwrap()).unwrap();
    contexts["current-context"] = "prod".into();
    std::fs::write(&kubeconfig, contexts.to_string()).unwrap();
    person.replace("apps/shop/map.yaml", "one", "two").unwrap();
    person.publish("Take the second step").unwrap();
    let mut member = home.up(home.path(), &[]);
    home.wait_synced(&mut member, &person.head().unwrap());
    let step = [
        "get",
        "configmap/shop",
        "-n",
        "default",
        "-o",
        "jsonpath={.data.step}",
    ];
    assert_eq!(plane.kubectl(step).unwrap().trim(), "two");
    assert_eq!(std::fs::read_to_string(home.config()).unwrap(), edited);
}

fn a_server_that_wants_a_token_gets_it_from_a_file(home: &Home) {
    const TOKEN: &str = "not-for-the-terminal";
    let options = HttpOptions {
        credentials: Some(Credentials {
            user: "git".to_owned(),
            password: TOKEN.to_owned(),
        }),
    };
    let server = GitServer::http(&home.0.folder("server").unwrap(), options).unwrap();
    let files = folder_with("up-served", &[(".regraft/fleet.yaml", FLEET)]);
    server.seed(files.path()).unwrap();
    std::fs::write(home.path().join("token"), TOKEN).unwrap();
    let url = server.url();
    let told = home.refused(&[url.as_str(), "--yes"], 2, "NoCredentials");
    assert!(told.contains("--token-file"), "{told}");
    let told = home.refused(&[url.as_str(), "--token-file", "token"], 5, "NotConfirmed");
    assert!(told.contains("shop:") && !told.contains(TOKEN), "{told}");
}
