//! The deployer's second cluster dies. regraft raises the replicas in the folder of the first, and lowers them after its return.

use std::time::Duration;

use regraft_testbed::alongside::{self, Deployer, Folder, Remote, Site, User, isolation};
use regraft_testbed::{AuditMark, ControlPlane, Load, Prometheus, TestDir, wait};
use serde_json::json;

const NAMESPACE: &str = "shop";
const WEB: &str = "/apis/apps/v1/namespaces/shop/deployments/web";
/// The most requests a second that each of the two pods has served.
const PER_POD: f64 = 20.0;
const BOUND: Duration = Duration::from_secs(240);
const SETTINGS: &str = "  scaleBackAfter: 10s
  failover: {clusters: [production, edge]}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: production}, spec: {metrics: {interval: 5s}}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: edge}, spec: {metrics: {interval: 5s}}}
";

pub(crate) fn play(deployer: Deployer) {
    isolation::test(deployer, || {
        let dir = TestDir::new("lost-cluster").unwrap();
        let mut site = Site::start(dir.path(), deployer).unwrap();
        let remote = Remote::start(dir.path(), site.client()).unwrap();
        let repository = site.add_repository("shop").unwrap();
        let manifest = alongside::deployment("web", "1").replace("replicas: 1", "replicas: 2");
        for cluster in ["production", "edge"] {
            repository
                .person
                .write(&format!("{cluster}/web.yaml"), &manifest)
                .unwrap();
        }
        let start = repository.publish("Add web").unwrap();
        site.client().create_namespace(NAMESPACE).unwrap();
        let folder = |name| Folder {
            name,
            path: name,
            namespace: NAMESPACE,
        };
        site.client()
            .deploy(
                folder("production"),
                &repository.url,
                repository.person.path(),
            )
            .unwrap();
        remote.deploy(folder("edge"), &repository.url).unwrap();
        let [(_metrics, load), _in_edge] =
            [&site.plane, &remote.plane].map(|plane| serve(&dir, plane));
        site.remote = Some(remote);
        let policies = alongside::policy("default", 120) + SETTINGS;
        let regraft = site
            .start_healer(&json!([{"mode": "auto"}]), &policies)
            .unwrap();
        wait::until_every(
            Duration::from_secs(2),
            "both clusters share their load",
            BOUND,
            || {
                let rows = regraft
                    .json(&["get", "failover"])
                    .map_err(|error| error.to_string())?;
                let is_known = |row: usize| rows[row]["peak"]["pods"] == 4;
                (is_known(0) && is_known(1))
                    .then_some(())
                    .ok_or(format!("{rows:#}"))
            },
        )
        .unwrap();
        let wait_for_pods = |plane: &ControlPlane, pods: u32| {
            let ready = wait::until_every(
                Duration::from_secs(1),
                &format!("{pods} pods run"),
                BOUND,
                || {
                    let web = plane.api().get(WEB).map_err(|error| error.to_string())?;
                    (web["status"]["readyReplicas"] == pods)
                        .then_some(())
                        .ok_or(web.to_string())
                },
            );
            ready.unwrap_or_else(|error| {
                panic!(
                    "{error}\n{:#}",
                    regraft.json(&["get", "incidents"]).unwrap()
                )
            });
        };

        site.remote.as_mut().unwrap().plane.kill();
        load.set(3.8 * PER_POD);
        wait_for_pods(&site.plane, 4);
        let changed =
            repository
                .bare
                .git(["log", "--format=", "--name-only", &format!("{start}..main")]);
        assert_eq!(changed.unwrap().trim(), "production/web.yaml");

        site.remote.as_mut().unwrap().plane.restart().unwrap();
        load.set(1.9 * PER_POD);
        wait_for_pods(&site.plane, 2);
        assert_eq!(
            repository
                .bare
                .git(["diff", &start, "main"])
                .unwrap()
                .trim(),
            ""
        );
        assert_eq!(
            alongside::forbidden_writes(&site.plane, AuditMark::default()).unwrap(),
            [""; 0]
        );
    });
}

/// Gives a cluster its usual load, and a Prometheus that the member may query.
fn serve(dir: &TestDir, plane: &ControlPlane) -> (Prometheus, Load) {
    let scrapes = Duration::from_secs(5);
    let prometheus = Prometheus::start_knowing(
        (dir.path(), plane),
        (1, scrapes),
        [(NAMESPACE, "web")],
        PER_POD,
    );
    let role = [
        "create",
        "clusterrole",
        "metrics",
        "--verb=get",
        "--resource=services/proxy",
    ];
    plane.kubectl(role).unwrap();
    let binding = [
        "create",
        "clusterrolebinding",
        "metrics",
        "--clusterrole=metrics",
        "--user",
        User::Healer.name(),
    ];
    plane.kubectl(binding).unwrap();
    (
        prometheus.unwrap(),
        Load::start(plane, (NAMESPACE, "app=web"), 1.9 * PER_POD),
    )
}
