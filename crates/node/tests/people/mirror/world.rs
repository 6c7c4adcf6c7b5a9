//! Two control planes, three members and an agent, and the questions that the steps ask them.
//!
//! The members reach `east` by a kubeconfig, and `west` by an agent with few rights. `team` is one namespace of `east`.

use regraft_testbed::{
    Author, ControlPlane, Fleet, FleetOptions, Port, Process, Program, TestDir, WorkClone, wait,
};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A member acts well within this, also when builds share the machine.
pub(crate) const BOUND: Duration = Duration::from_secs(90);
pub(crate) const OBJECTS: &str = "/apis/mirror.regraft.dev/v1alpha1";
pub(crate) const FLEET_FILE: &str = ".regraft/fleet.yaml";

const FLEET: &str = "\
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: west}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: team}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: quick}, spec: {confirmFor: 2s, verifyFor: 2s}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, clusters: [east, west], namespace: default, mode: auto, policy: quick}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: pay}
spec: {path: pay, clusters: [east], namespace: default, mode: propose, policy: quick}
";

const WIKI: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: wiki}
spec: {path: wiki, clusters: [team], namespace: team, policy: quick}
";

pub(crate) struct World {
    _agent: Process,
    pub(crate) fleet: Fleet,
    pub(crate) person: WorkClone,
    _ports: [Port; 3],
}

pub(crate) fn deployment(name: &str, tag: &str) -> String {
    format!(
        "\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: main, image: 'registry.example.com/{name}:{tag}', env: [{{name: A, value: only-in-git}}]}}]}}
"
    )
}

impl World {
    pub(crate) fn start() -> Self {
        let seed = TestDir::new("mirror-seed").unwrap();
        let apps =
            ["shop", "pay", "wiki"].map(|it| (format!("{it}/web.yaml"), deployment(it, "1")));
        for (file, text) in apps
            .into_iter()
            .chain([(FLEET_FILE.to_owned(), FLEET.to_owned())])
        {
            let file = seed.path().join(file);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        let options = FleetOptions {
            clusters: &["east", "west"],
            members: 3,
            repository: seed.path(),
        };
        let ports = [(); 3].map(|()| Port::reserve().unwrap());
        let addresses = ports
            .each_ref()
            .map(|it| format!("127.0.0.1:{}", it.number()));
        let edit = |id: u64, config: String| {
            let mut config: Value = serde_json::from_str(&config).unwrap();
            let kubeconfig = config["clusters"][0]["kubeconfig"].clone();
            config["listen"]["agents"] = json!(addresses[usize::try_from(id).unwrap() - 1]);
            config["dashboard"] = json!({"url": "https://regraft.example.com/"});
            config["clusters"] = json!([
                {"name": "east", "kubeconfig": kubeconfig, "mirror": true},
                {"name": "team", "kubeconfig": kubeconfig, "namespace": "team", "mirror": true},
                {"name": "west", "agent": true, "mirror": true},
            ]);
            config.to_string()
        };
        let mut fleet =
            Fleet::start_edited(TestDir::new("mirror").unwrap(), &options, &edit).unwrap();
        let team = json!({"metadata": {"name": "team"}});
        fleet
            .cluster("east")
            .api()
            .create("/api/v1/namespaces", &team)
            .unwrap();
        let folder = fleet.dir().to_owned();
        let kubeconfig = account(fleet.cluster("west"), &folder);
        let world = Self {
            _agent: agent(&folder, &addresses.join(","), &kubeconfig),
            person: fleet.git.work_clone(&Author::named("alice")).unwrap(),
            fleet,
            _ports: ports,
        };
        // This ConfigMap is the identity of a cluster of one namespace.
        let identity = "/api/v1/namespaces/team/configmaps/kube-root-ca.crt";
        world.wait_for("east", identity, Value::is_object);
        world.person.write(".regraft/wiki.yaml", WIKI).unwrap();
        world.person.publish("Add the wiki").unwrap();
        world
    }

    pub(crate) fn plane(&self, cluster: &str) -> &ControlPlane {
        self.fleet
            .clusters()
            .find(|it| it.name() == cluster)
            .unwrap()
    }

    /// Runs kubectl with the words of a line.
    #[track_caller]
    pub(crate) fn kubectl(&self, cluster: &str, line: &str) -> String {
        let answer = self.plane(cluster).kubectl(line.split(' '));
        answer.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Applies what `regraft crds` prints.
    pub(crate) fn install(&self, cluster: &str, arguments: &[&str]) {
        let file = self.fleet.dir().join("crds.yaml");
        let text = self.fleet.ask(1, &[&["crds"], arguments].concat()).unwrap();
        std::fs::write(&file, text).unwrap();
        self.kubectl(
            cluster,
            &format!("apply --warnings-as-errors -f {}", file.display()),
        );
    }

    /// Waits until the answer to a GET is as wanted, and gives it. A refusal is `null`.
    #[track_caller]
    pub(crate) fn wait_for(
        &self,
        cluster: &str,
        path: &str,
        is_so: impl Fn(&Value) -> bool,
    ) -> Value {
        let found = wait::until(&format!("{path} in {cluster} gets there"), BOUND, || {
            let answer = self.plane(cluster).api().get(path).unwrap_or_default();
            match is_so(&answer) {
                true => Ok(answer),
                false => Err(answer.to_string()),
            }
        });
        found.unwrap_or_else(|error| panic!("{error}"))
    }

    #[track_caller]
    pub(crate) fn wait_for_names(&self, cluster: &str, kind: &str, expected: &[&str]) {
        self.wait_for(cluster, &format!("{OBJECTS}/{kind}"), |list| {
            let names = items(list).iter().map(|it| &it["metadata"]["name"]);
            list.is_object() && names.eq(expected)
        });
    }

    /// The reasons of regraft's Events on a Deployment, in the order of their names.
    pub(crate) fn wait_for_events(&self, cluster: &str, name: &str, expected: &[&str]) {
        let path =
            format!("/api/v1/events?fieldSelector=source%3Dregraft,involvedObject.name%3D{name}");
        self.wait_for(cluster, &path, |list| {
            items(list).iter().map(|it| &it["reason"]).eq(expected)
        });
    }

    /// How many lines of each member's log have all these words.
    pub(crate) fn logged(&self, words: &[&str]) -> Vec<usize> {
        let count = |member: &regraft_testbed::Member| {
            let log = std::fs::read_to_string(member.log()).unwrap();
            log.lines()
                .filter(|line| words.iter().all(|it| line.contains(it)))
                .count()
        };
        self.fleet.installation().members().map(count).collect()
    }

    pub(crate) fn wait_logged(&self, words: &[&str]) {
        let is_logged = || self.logged(words).iter().any(|it| *it > 0);
        let look = || is_logged().then_some(()).ok_or("no such line".to_owned());
        wait::until(&format!("a member logs {words:?}"), BOUND, look).unwrap();
    }
}

pub(crate) fn items(list: &Value) -> &[Value] {
    list["items"].as_array().map_or(&[], Vec::as_slice)
}

/// The kubeconfig of an account that may reconcile Deployments, and nothing of the mirror.
fn account(plane: &ControlPlane, folder: &Path) -> PathBuf {
    let create = |path: &str, object: Value| plane.api().create(path, &object).unwrap();
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    let rbac = "/apis/rbac.authorization.k8s.io/v1";
    let metadata = json!({"name": "agent"});
    create(accounts, json!({"metadata": metadata}));
    let read = [
        "pods",
        "replicasets",
        "events",
        "nodes",
        "horizontalpodautoscalers",
        "customresourcedefinitions",
    ];
    let rules = json!([
        {"apiGroups": ["*"], "resources": read, "verbs": ["list", "watch"]},
        {"apiGroups": ["*"], "resources": ["deployments", "configmaps", "namespaces"], "verbs": ["*"]},
    ]);
    create(
        &format!("{rbac}/clusterroles"),
        json!({"metadata": metadata, "rules": rules}),
    );
    let binding = json!({
        "metadata": metadata,
        "roleRef": {"kind": "ClusterRole", "name": "agent"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "default", "name": "agent"}],
    });
    create(&format!("{rbac}/clusterrolebindings"), binding);
    let token = create(&format!("{accounts}/agent/token"), json!({"spec": {}}));
    let mut kubeconfig: Value =
        serde_json::from_slice(&std::fs::read(plane.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token["status"]["token"]});
    let path = folder.join("agent.kubeconfig");
    std::fs::write(&path, kubeconfig.to_string()).unwrap();
    path
}

fn agent(folder: &Path, addresses: &str, kubeconfig: &Path) -> Process {
    let certs = folder.join("regraft/certs");
    let binary = env!("CARGO_BIN_EXE_regraft");
    let mut make = std::process::Command::new(binary);
    let made = make
        .args(["certs", "agent", "west", "--dir"])
        .arg(&certs)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let program = Program::new(binary)
        .args(["agent", "--address", addresses])
        .args(["--kubeconfig".into(), kubeconfig.to_owned()])
        .args(["--ca".into(), certs.join("ca.pem")])
        .args(["--cert".into(), certs.join("agent-west.pem")])
        .args(["--key".into(), certs.join("agent-west-key.pem")]);
    Process::start("agent", &program, &folder.join("agent.log")).unwrap()
}
