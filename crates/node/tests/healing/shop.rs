//! One application `shop` in one cluster, for plays that go from a fault to its commit or page.

use regraft_testbed::fleet::list;
use regraft_testbed::{ApiClient, Author, Fleet, FleetOptions, TestDir, WorkClone};
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

pub(crate) const BOUND: Duration = Duration::from_secs(180);
pub(crate) const WEB: &str = "shop/web.yaml";

pub(crate) struct Shop {
    pub(crate) fleet: Fleet,
    pub(crate) person: WorkClone,
}

/// What a play adds to the defaults.
#[derive(Default)]
pub(crate) struct Setup<'a> {
    /// The `spec` of the Cluster, and fields of the Policy.
    pub(crate) cluster: Value,
    pub(crate) policy: Value,
    /// Fields of `regraft.yaml`.
    pub(crate) member: Value,
    pub(crate) files: &'a [(&'a str, String)],
}

impl Shop {
    pub(crate) fn start(dir: TestDir, setup: Setup<'_>) -> Self {
        let object = |kind: &str, name: &str, spec: Value| {
            let object = json!({"apiVersion": "regraft.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec});
            format!("---\n{object}\n")
        };
        let policy =
            json!({"mode": "auto", "confirmFor": "2s", "verifyFor": "5s", "cooldown": "0s"});
        let application = json!({"path": "shop", "clusters": ["east"], "namespace": "default", "policy": "quick"});
        let configuration = [
            object("Cluster", "east", merged(json!({}), &setup.cluster)),
            object("Policy", "quick", merged(policy, &setup.policy)),
            object("Application", "shop", application),
        ];
        let repository = dir.path().join("seed");
        write(&repository, ".regraft/fleet.yaml", &configuration.concat());
        for (path, text) in setup.files {
            write(&repository, path, text);
        }
        let options = FleetOptions {
            clusters: &["east"],
            members: 1,
            repository: &repository,
        };
        let edit = |_, config: String| {
            merged(serde_json::from_str(&config).unwrap(), &setup.member).to_string()
        };
        let fleet = Fleet::start_edited(dir, &options, &edit).unwrap();
        // No controller accepts a route here, so an application with one is verified, but never Healthy.
        let verified = fleet.wait_for("shop is verified", BOUND, &["get", "applications"], |all| {
            let shop = &all[0];
            (shop["sync"] == "Synced"
                && shop["verified"] == shop["revision"]
                && shop["verified"].is_string())
            .then_some(())
            .ok_or_else(|| all.to_string())
        });
        verified.unwrap();
        let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
        Self { fleet, person }
    }

    pub(crate) fn api(&self) -> &ApiClient {
        self.fleet.clusters().next().unwrap().api()
    }

    pub(crate) fn kubectl(&self, line: &str) -> String {
        self.fleet
            .clusters()
            .next()
            .unwrap()
            .kubectl(line.split(' '))
            .unwrap()
    }

    pub(crate) fn file(&self, path: &str) -> String {
        self.fleet.git.repository().file_at("main", path).unwrap()
    }

    /// Waits for an incident.
    pub(crate) fn incident(&self, class: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let found = self
            .fleet
            .wait_for(class, BOUND, &["get", "incidents"], |all| {
                let found = list(all).find(|it| it["class"] == class && fits(it));
                let steps = list(all).map(|it| format!("{} {}\n", it["class"], it["steps"]));
                found.cloned().ok_or_else(|| steps.collect())
            });
        found.unwrap()
    }

    pub(crate) fn approve(&self, incident: &Value) {
        let [id, hash] =
            [&incident["id"], &incident["plan"]["diffHash"]].map(|text| text.as_str().unwrap());
        self.fleet.ask(1, &["approve", id, "--diff", hash]).unwrap();
    }

    /// Waits until the member knows a metric of `web`.
    pub(crate) fn wait_for_metric(&self, name: &str, fits: impl Fn(&Value) -> bool) {
        let found = self
            .fleet
            .wait_for(name, BOUND, &["get", "services"], |all| {
                let mut metrics = list(all).flat_map(|service| list(&service["metrics"]));
                let found = metrics.find(|metric| metric["name"] == name && fits(metric));
                found.map(drop).ok_or_else(|| all.to_string())
            });
        found.unwrap();
    }

    /// Releases `web:2`, and waits until regraft has verified its revert.
    pub(crate) fn a_bad_release_is_reverted(&self) -> Value {
        self.a_bad_release_is_reverted_for("HighErrorRate")
    }

    /// The same with an incident of any class.
    pub(crate) fn a_bad_release_is_reverted_for(&self, class: &str) -> Value {
        let good = self.file(WEB);
        self.person.replace(WEB, "web:1", "web:2").unwrap();
        self.person.publish("Release web 2").unwrap();
        let ended = self.incident(class, |it| it["phase"] == "Ended");
        assert_eq!(ended["outcome"]["kind"], "Verified", "{ended:#}");
        assert_eq!(self.file(WEB), good);
        ended
    }

    /// The running pods, each with whether it has the bad release.
    pub(crate) fn pods(&self) -> Vec<(String, bool)> {
        let pods = self.api().get("/api/v1/namespaces/default/pods").unwrap();
        let running = list(&pods["items"]).filter(|pod| pod["status"]["phase"] == "Running");
        let pod = |pod: &Value| {
            let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
            (name, pod["spec"]["containers"][0]["image"] == "web:2")
        };
        running.map(pod).collect()
    }

    /// Calls `tick` four times a second while a play runs.
    pub(crate) fn beside(&self, tick: impl Fn(Vec<(String, bool)>) + Sync, play: impl FnOnce()) {
        let (running, ended) = channel::<()>();
        let tick = &tick;
        std::thread::scope(|scope| {
            scope.spawn(move || {
                while ended.recv_timeout(Duration::from_millis(250))
                    == Err(RecvTimeoutError::Timeout)
                {
                    tick(self.pods());
                }
            });
            let _running = running;
            play();
        });
    }
}

/// A Deployment of two pods with the label `app: NAME`. `template` adds to their metadata.
pub(crate) fn deployment(name: &str, template: Value) -> String {
    let mut metadata = template;
    metadata["labels"]["app"] = name.into();
    let spec = json!({"replicas": 2, "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": metadata, "spec": {"containers": [{"name": "main", "image": "web:1"}]}}});
    let service = json!({"selector": {"app": name}, "ports": [{"port": 80}]});
    let objects = [("apps/v1", "Deployment", spec), ("v1", "Service", service)];
    let text = |(version, kind, spec)| {
        format!(
            "---\n{:#}\n",
            json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})
        )
    };
    objects.map(text).concat()
}

/// Writes a file that only its owner may read.
pub(crate) fn write(dir: &Path, path: &str, text: &str) -> PathBuf {
    let path = dir.join(path);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, text).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    path
}

/// Sends JSON to a server at `http://HOST:PORT`, which has to accept it.
pub(crate) fn post(url: &str, path: &str, body: &str) {
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
    stream.set_read_timeout(Some(BOUND)).unwrap();
    let head = "Host: localhost\r\nConnection: close\r\nContent-Type: application/json";
    write!(
        stream,
        "POST {path} HTTP/1.1\r\n{head}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(
        answer.starts_with("HTTP/1.1 20") && !answer.contains("\"errors\":true"),
        "{answer}"
    );
}

fn merged(mut base: Value, more: &Value) -> Value {
    for (name, value) in more.as_object().into_iter().flatten() {
        base[name] = value.clone();
    }
    base
}
