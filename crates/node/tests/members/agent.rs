//! A real cluster that no member has credentials for: its agent dials in through one address.

use crate::support::{READY_BOUND, Trio, page, regraft, wait_logged};
use regraft_testbed::{
    Author, BareRepository, ControlPlane, Port, Process, Program, TestDir, wait,
};
use serde_json::{Value, json};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};

const FLEET: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: edge}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 2s, verifyFor: 3s}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, clusters: [edge], namespace: default, mode: auto, policy: quick}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: keys}
spec: {path: keys, clusters: [edge], namespace: default}
";
const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: 'registry.example.com/web:1.0.0'}]}
";
/// The agent may read Secrets, and write none.
const KEY: &str = "{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {a: b}}\n";
/// More connections than this test makes.
const CONNECTIONS_MAX: usize = 1_000;

/// Members that know the cluster `edge` by its agent.
struct Hub {
    trio: Trio,
    /// Their `listen.agents`.
    ports: Vec<Port>,
}

impl Hub {
    fn start(more: &str) -> Self {
        let ports: Vec<Port> = (0..3).map(|_| Port::reserve().unwrap()).collect();
        let trio = Trio::start_edited(|id, config| {
            let listen = format!("listen: {{agents: '127.0.0.1:{}', ", ports[id - 1].number());
            config.replace("listen: {", &listen) + "clusters: [{name: edge, agent: true}]\n" + more
        });
        trio.make_certificate(&["agent", "edge"]);
        Self { trio, ports }
    }

    /// `regraft agent` with the certificate of this name.
    fn agent(&self, certificate: &str, port: u16, kubeconfig: &Path) -> Program {
        let file = |name: &str| self.trio.folder.path().join("certs").join(name);
        Program::new(env!("CARGO_BIN_EXE_regraft"))
            .args(["agent", "--address", &format!("127.0.0.1:{port}")])
            .args([
                "--ca".into(),
                file("ca.pem"),
                "--kubeconfig".into(),
                kubeconfig.to_owned(),
            ])
            .args(["--cert".into(), file(&format!("{certificate}.pem"))])
            .args(["--key".into(), file(&format!("{certificate}-key.pem"))])
    }

    #[track_caller]
    fn wait_for(&self, kind: &str, what: &str, is_so: impl Fn(&Value) -> bool) {
        let seen = wait::until(what, 2 * READY_BOUND, || {
            let answer = self.trio.regraft(1, &["get", kind, "-o", "json"]);
            let rows: Vec<Value> = serde_json::from_str(&answer.out).map_err(|_| answer.err)?;
            rows.iter().any(&is_so).then_some(()).ok_or(answer.out)
        });
        seen.unwrap_or_else(|error| panic!("{error}"));
    }
}

/// A load balancer that gives each connection to the next member. Gives its port.
fn balance(ports: &[Port]) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let own = listener.local_addr().unwrap().port();
    // Twice to the same member: the agent has to drop that connection, and go on.
    let turns = [0, 0, 1, 2].map(|index: usize| ports[index].number());
    std::thread::spawn(move || {
        for (client, port) in listener
            .incoming()
            .zip(turns.into_iter().cycle())
            .take(CONNECTIONS_MAX)
        {
            let (Ok(client), Ok(server)) = (client, TcpStream::connect(("127.0.0.1", port))) else {
                continue;
            };
            let back = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (mut from, mut to) in [(client, server), back] {
                std::thread::spawn(move || {
                    // Either side may end it.
                    let _ = std::io::copy(&mut from, &mut to);
                    let _ = to.shutdown(Shutdown::Both);
                });
            }
        }
    });
    own
}

/// The kubeconfig of a service account that may read everything, and write a few kinds.
fn account(plane: &ControlPlane, folder: &Path) -> PathBuf {
    let kubectl = |line: &str| plane.kubectl(line.split(' ')).unwrap();
    kubectl("create serviceaccount agent --namespace=default");
    kubectl("create clusterrole reads --verb=get,list,watch --resource=*.*");
    kubectl("create clusterrole writes --verb=* --resource=deployments,configmaps,namespaces");
    for role in ["reads", "writes"] {
        kubectl(&format!(
            "create clusterrolebinding {role} --clusterrole={role} --serviceaccount=default:agent"
        ));
    }
    let token = kubectl("create token agent --namespace=default");
    let mut kubeconfig: Value =
        serde_json::from_slice(&std::fs::read(plane.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    let path = folder.join("agent.kubeconfig");
    std::fs::write(&path, kubeconfig.to_string()).unwrap();
    path
}

#[test]
fn a_cluster_is_synced_and_healed_through_its_agent_within_the_agents_rights() {
    let folder = TestDir::new("agent").unwrap();
    let at = folder.path();
    let plane = ControlPlane::shared(at, "edge").unwrap();
    let remote = BareRepository::create(&at.join("fleet.git")).unwrap();
    let work = remote
        .clone_to(&at.join("work"), &Author::named("alice"))
        .unwrap();
    for (file, text) in [
        (".regraft/fleet.yaml", FLEET),
        ("shop/web.yaml", WEB),
        ("keys/key.yaml", KEY),
    ] {
        work.write(file, text).unwrap();
    }
    work.commit("Add the shop").unwrap();
    work.push().unwrap();
    let url = remote.file_url();
    let hub = Hub::start(&format!(
        "repositories: [{{name: fleet, url: '{url}', branch: main, pollInterval: 1s}}]\n"
    ));
    let says =
        |it: &Value, words: &str| it["message"].as_str().is_some_and(|it| it.contains(words));
    hub.wait_for("clusters", "no agent is there", |it| {
        says(it, "the agent of `edge` is not connected")
    });

    let http = Port::reserve().unwrap();
    let program = hub.agent("agent-edge", balance(&hub.ports), &account(&plane, at));
    let program = program.args(["--http", &format!("127.0.0.1:{}", http.number())]);
    let start = || Process::start("agent", &program, &at.join("agent.log")).unwrap();
    let mut agent = start();
    for member in &hub.trio.members {
        wait_logged(member.log(), "an agent connected");
    }
    assert_eq!(page(http.number(), "/readyz").unwrap().0, 200);
    let is_verified = |it: &Value| it["name"] == "shop" && it["verified"].is_string();
    hub.wait_for("applications", "the shop is verified", is_verified);
    hub.wait_for("applications", "the Secret is refused", |it| {
        it["name"] == "keys" && it["reason"] == "Forbidden"
    });

    agent.kill();
    hub.wait_for("applications", "the cluster is lost", |it| {
        it["sync"] == "Unreachable"
    });
    work.replace("shop/web.yaml", ":1.0.0", ":crash-1").unwrap();
    work.publish("Release").unwrap();
    let mut agent = start();
    hub.wait_for("incidents", "the release is reverted", |it| {
        it["outcome"]["kind"] == "Verified"
    });
    assert_eq!(
        remote.file_at("main", "shop/web.yaml").unwrap().trim(),
        WEB.trim()
    );
    assert!(agent.stop().unwrap().success());
}

#[test]
fn an_agents_certificate_opens_only_its_own_cluster() {
    let hub = Hub::start("");
    let at = hub.trio.folder.path();
    let kubeconfig = at.join("kubeconfig");
    let nowhere = Port::reserve().unwrap();
    let text = json!({
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": format!("http://127.0.0.1:{}", nowhere.number())}}],
    });
    std::fs::write(&kubeconfig, text.to_string()).unwrap();

    let read = hub
        .trio
        .regraft_as("agent-edge", 1, &["get", "applications"]);
    assert_eq!(read.code, 2, "{}{}", read.out, read.err);

    hub.trio.make_certificate(&["agent", "other"]);
    let other = hub.agent("agent-other", hub.ports[0].number(), &kubeconfig);
    let other = Process::start("agent", &other, &at.join("other.log")).unwrap();
    wait_logged(other.log(), "has `{name: other, agent: true}`");
    wait_logged(
        hub.trio.members[0].log(),
        "rejected an agent, because its cluster is not configured",
    );

    let file = |name: &str| at.join("certs").join(name).display().to_string();
    let (ca, cert, key) = (
        file("ca.pem"),
        file("client-alice.pem"),
        file("client-alice-key.pem"),
    );
    let address = format!("127.0.0.1:{}", hub.ports[1].number());
    let connection = [
        "--address",
        &address,
        "--ca",
        &ca,
        "--cert",
        &cert,
        "--key",
        &key,
    ];
    assert_ne!(regraft(&[&connection[..], &["status"]].concat()).code, 0);
    wait_logged(
        hub.trio.members[1].log(),
        "its certificate does not specify a cluster",
    );
    let as_agent = regraft(
        &[
            &connection[..],
            &["agent", "--kubeconfig", kubeconfig.to_str().unwrap()],
        ]
        .concat(),
    );
    assert_eq!(as_agent.code, 2);
    assert!(
        as_agent.err.contains("it is not an agent's certificate"),
        "{}",
        as_agent.err
    );
}

#[test]
fn an_agent_is_disconnected_and_admitted_again_as_its_cluster_leaves_and_joins_the_configuration() {
    let hub = Hub::start("");
    let at = hub.trio.folder.path();
    let plane = ControlPlane::shared(at, "edge").unwrap();
    let program = hub.agent("agent-edge", hub.ports[0].number(), &plane.kubeconfig());
    let _agent = Process::start("agent", &program, &at.join("agent.log")).unwrap();
    let log = hub.trio.members[0].log();
    wait_logged(log, "an agent connected");

    hub.trio
        .edit(1, |config| config.replace("name: edge", "name: other"));
    wait_logged(log, "its cluster was removed from the configuration");
    wait_logged(
        log,
        "rejected an agent, because its cluster is not configured",
    );

    hub.trio
        .edit(1, |config| config.replace("name: other", "name: edge"));
    let admitted = wait::until("the agent connects again", READY_BOUND, || {
        let log = std::fs::read_to_string(log).unwrap();
        (log.matches("an agent connected").count() > 1)
            .then_some(())
            .ok_or(log)
    });
    admitted.unwrap();
}
