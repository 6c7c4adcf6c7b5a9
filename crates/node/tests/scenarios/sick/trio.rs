//! Three members with a Git server and an application of their own. Each member has its own links to Git and to the cluster.

use crate::{APPLY_BOUND, CLUSTER, SETTLE_BOUND, folder_with};
use regraft_testbed::{
    Author, ControlPlane, Flow, GitServer, HttpOptions, Inbox, Installation, InstallationOptions,
    Letter, Link, Reply, SmallDisk, WorkClone,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The default of `pollInterval`.
const POLL_S: u64 = 30;
const MEMBERS: [u64; 3] = [1, 2, 3];
const POLICY: &str = ".regraft/policy.yaml";
/// The first revision is verified with this, and the Policy is then emptied.
const QUICK: &str = "spec: {confirmFor: 1s, verifyFor: 2s}";
const WORKLOAD: &str = "app/web.yaml";
const GOOD_IMAGE: &str = "web:1.0.0";

/// What a member cannot do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Illness {
    FullDisk,
    Git(Flow),
    Cluster(Flow),
}

pub(super) struct Trio {
    pub(super) regraft: Installation,
    certificates: PathBuf,
    git: GitServer,
    person: WorkClone,
    inbox: Inbox,
    to_git: BTreeMap<u64, Link>,
    to_cluster: BTreeMap<u64, Link>,
    disks: BTreeMap<u64, SmallDisk>,
}

impl Trio {
    /// Starts it in `dir`. The application and its namespace are called `name`.
    pub(super) fn start(dir: &Path, name: &str, plane: &ControlPlane, has_disks: bool) -> Self {
        let git = GitServer::http(dir, HttpOptions::default()).unwrap();
        seed(&git, name);
        let kubeconfig = std::fs::read_to_string(plane.regraft_kubeconfig()).unwrap();
        let kubeconfig: Value = serde_json::from_str(&kubeconfig).unwrap();
        let server = kubeconfig["clusters"][0]["cluster"]["server"].as_str();
        let (_, api_port) = server.unwrap().rsplit_once(':').unwrap();
        let links = |port| BTreeMap::from(MEMBERS.map(|id| (id, Link::start(port).unwrap())));
        let (to_git, to_cluster) = (links(git.port()), links(api_port.parse().unwrap()));
        let home = dir.join("regraft");
        let mount = |id| {
            (
                id,
                SmallDisk::mount(&home.join(format!("data-{id}"))).unwrap(),
            )
        };
        let disks = MEMBERS
            .into_iter()
            .filter(|_| has_disks)
            .map(mount)
            .collect();
        let inbox = Inbox::start(|_| Reply::Status(200, String::new())).unwrap();
        let key = dir.join("key");
        std::fs::write(&key, "only-for-this-test").unwrap();
        let options = InstallationOptions {
            members: 3,
            repository: git.url(),
            credentials: None,
            poll_interval_s: POLL_S,
            clusters: BTreeMap::from([(CLUSTER.to_owned(), plane.regraft_kubeconfig())]),
            log_level: "info".to_owned(),
        };
        let regraft = Installation::start_edited(&home, &options, &|id, config| {
            let mut own = kubeconfig.clone();
            let server = format!("https://127.0.0.1:{}", to_cluster[&id].port());
            own["clusters"][0]["cluster"]["server"] = json!(server);
            let file = dir.join(format!("kubeconfig-{id}"));
            std::fs::write(&file, own.to_string()).unwrap();
            let mut config: Value = serde_json::from_str(&config).unwrap();
            config["clusters"][0]["kubeconfig"] = json!(file);
            let (direct, linked) = (git.port(), to_git[&id].port());
            let url = git
                .url()
                .replace(&format!(":{direct}/"), &format!(":{linked}/"));
            config["repositories"][0]["url"] = json!(url);
            let hook = json!({"url": inbox.url("/hook"), "secretFile": key});
            config["notifications"] = json!({"receivers": [{"name": "hook", "webhook": hook}]});
            config.to_string()
        });
        Self {
            regraft: regraft.unwrap(),
            certificates: home.join("certs"),
            person: git.work_clone(&Author::named("alice")).unwrap(),
            git,
            inbox,
            to_git,
            to_cluster,
            disks,
        }
    }

    /// Waits until the application is verified. Returns its member.
    pub(super) fn wait_verified(&mut self) -> u64 {
        let head = self.head();
        self.wait_target("it is verified", SETTLE_BOUND, |it| {
            it["verified"] == head.as_str()
        })
    }

    pub(super) fn make_leader(&mut self, id: u64) {
        let folder = self.certificates.to_str().unwrap();
        let make = [
            "certs", "client", "root", "--role", "admin", "--dir", folder,
        ];
        self.regraft.regraft(&make).unwrap();
        let [cert, key] = ["", "-key"].map(|end| format!("{folder}/client-root{end}.pem"));
        let member = id.to_string();
        let lead = ["members", "lead", &member, "--cert", &cert, "--key", &key];
        let led = self.regraft.wait_for("it leads", APPLY_BOUND, |regraft| {
            if regraft.leader().ok() == Some(id) {
                return Ok(());
            }
            let answer = regraft.regraft(&lead);
            Err(format!("{answer:?}"))
        });
        led.unwrap();
    }

    /// Commits the default Policy. A webhook announces it, so the next poll is a whole interval away in every trio.
    pub(super) fn use_default_times(&mut self, leader: u64) {
        self.person.replace(POLICY, QUICK, "spec: {}").unwrap();
        let head = self.person.publish("Use the default times").unwrap();
        self.regraft.announce_push(leader).unwrap();
        // The commit changes no manifest, so the target keeps its revision.
        self.wait_target("the Policy is read", SETTLE_BOUND, |it| {
            it["head"] == head.as_str() && it["sync"] == "Synced"
        });
    }

    /// Commits an image that crashes. No webhook announces it.
    pub(super) fn release(&self) -> String {
        self.person
            .replace(WORKLOAD, GOOD_IMAGE, "web:crash")
            .unwrap();
        self.person.publish("Release the next web").unwrap()
    }

    /// Waits until the application is healthy at a revision. Returns its member.
    pub(super) fn wait_applied(&mut self, revision: &str) -> u64 {
        self.wait_target("it is applied", SETTLE_BOUND, |it| {
            it["revision"] == revision && it["sync"] == "Synced" && it["health"] == "Healthy"
        })
    }

    pub(super) fn head(&self) -> String {
        self.git.repository().head().unwrap()
    }

    /// When the newest commit was made, in seconds since the Unix epoch.
    pub(super) fn head_time_s(&self) -> i64 {
        let times = self.git.repository().log("%ct").unwrap();
        times[0].parse().unwrap()
    }

    pub(super) fn has_good_image(&self, revision: &str) -> bool {
        let file = self.git.repository().file_at(revision, WORKLOAD);
        file.unwrap().contains(GOOD_IMAGE)
    }

    pub(super) fn fall_ill(&self, id: u64, illness: Illness) {
        match illness {
            Illness::FullDisk => self.disks[&id].fill().unwrap(),
            Illness::Git(flow) => self.to_git[&id].set(flow),
            Illness::Cluster(flow) => self.to_cluster[&id].set(flow),
        }
    }

    pub(super) fn cure(&self, id: u64, illness: Illness) {
        match illness {
            Illness::FullDisk => self.disks[&id].empty().unwrap(),
            Illness::Git(_) => self.to_git[&id].set(Flow::Open),
            Illness::Cluster(_) => self.to_cluster[&id].set(Flow::Open),
        }
    }

    /// The messages about sick members, oldest first.
    pub(super) fn sick_notes(&self) -> Vec<Letter> {
        let mut letters = self.inbox.letters("/hook");
        letters.retain(|letter| letter.json()["data"]["kind"] == "RegraftSickMember");
        letters
    }

    fn wait_target(&mut self, what: &str, bound: Duration, is_so: impl Fn(&Value) -> bool) -> u64 {
        let member = self.regraft.wait_for(what, bound, |regraft| {
            let all = regraft.json(&["get", "applications"]);
            let all = all.map_err(|error| error.to_string())?;
            let member = all[0]["member"].as_u64().filter(|_| is_so(&all[0]));
            member.ok_or_else(|| all.to_string())
        });
        member.unwrap()
    }
}

fn seed(git: &GitServer, name: &str) {
    let fleet = format!(
        "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {{name: {CLUSTER}}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {{name: {name}}}
spec: {{path: app, namespace: {name}, clusters: [{CLUSTER}], policy: times, mode: auto}}
"
    );
    let policy = format!(
        "apiVersion: regraft.dev/v1alpha1\nkind: Policy\nmetadata: {{name: times}}\n{QUICK}\n"
    );
    // With `Recreate`, no old pod works on another node, so the crashes of several trios do not point at a node.
    let workload = format!(
        "
apiVersion: v1
kind: Namespace
metadata: {{name: {name}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  replicas: 1
  strategy: {{type: Recreate}}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'registry.example.com/{GOOD_IMAGE}'}}]}}
"
    );
    let files = [
        (".regraft/fleet.yaml", fleet.as_str()),
        (POLICY, policy.as_str()),
        (WORKLOAD, workload.as_str()),
    ];
    git.seed(folder_with(name, &files).path()).unwrap();
}
