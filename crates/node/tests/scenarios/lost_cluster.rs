//! A cluster is lost, and a commit gives the others its pods.

mod regions;

use crate::{REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::alongside::deployment;
use regraft_testbed::fleet::list;
use regraft_testbed::{
    Author, Fleet, FleetOptions, Flow, Link, Load, Prometheus, TestDir, WorkClone, wait,
};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

const CLUSTERS: [&str; 2] = ["eu", "us"];
/// The most requests a second that a pod has served. Each workload has two pods.
const PER_POD: f64 = 20.0;
const APPLICATIONS: &str = ".regraft/applications.yaml";
const POLICIES: &str = ".regraft/settings.yaml";
const SETTINGS: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu}, spec: {metrics: {interval: 5s}}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: us}, spec: {metrics: {interval: 5s}}}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: default}
spec:
  confirmFor: 10s
  verifyFor: 4s
  cooldown: 5s
  scaleBackAfter: 10s
  failover: {clusters: [eu, us], after: 3s}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: never-verified}
spec:
  verifyFor: 1h
  scaleBackAfter: 10s
  failover: {clusters: [eu, us], after: 3s}
";
const SHOP: &str = "apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: web}
spec:
  path: web
  clusters: [eu, us]
  mode: auto
  rollout: {partitions: [{clusters: [eu], pause: 0s}]}
  overrides:
    eu: {replicas: {web: 3}} # a person's own number
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: api}
spec:
  path: api
  policy: never-verified
  clusters: [eu, us]
  mode: auto
";
/// No metrics server runs, so it only keeps its minimum.
const AUTOSCALER: &str = "
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: api}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: api}
  minReplicas: 2
  maxReplicas: 3
";
const WEB: &str = "/apis/apps/v1/namespaces/default/deployments/web";
const API: &str = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/api";

struct Shop {
    /// The requests of `web` and `api` in `us`.
    loads: [Load; 2],
    /// The member's path to `eu`.
    link: Link,
    person: WorkClone,
    fleet: Fleet,
}

#[test]
fn the_other_cluster_gets_pods_until_the_lost_one_returns() {
    let api = with_replicas("api", 2).replace("  replicas: 2\n", "");
    let files = [
        (POLICIES, SETTINGS),
        (APPLICATIONS, SHOP),
        ("web/web.yaml", &with_replicas("web", 2)),
        ("api/api.yaml", &api),
        ("api/autoscaler.yaml", AUTOSCALER),
    ];
    let seed = folder_with("lost-cluster-seed", &files);
    let options = FleetOptions {
        clusters: &CLUSTERS,
        members: 1,
        repository: seed.path(),
    };
    let (dir, link) = (TestDir::new("lost-cluster").unwrap(), OnceLock::new());
    let path = dir.path().to_owned();
    let through_link = |_, config: String| {
        let mut config: Value = serde_json::from_str(&config).unwrap();
        let lead = |port| link.get_or_init(|| Link::start(port).unwrap()).port();
        reroute(
            &mut config["clusters"][0],
            &path.join("eu.kubeconfig"),
            lead,
        );
        config.to_string()
    };
    let mut fleet = Fleet::start_edited(dir, &options, &through_link).unwrap();
    let workloads = [("default", "web"), ("default", "api")];
    let know = |plane| {
        Prometheus::start_knowing(
            (&path, plane),
            (3, Duration::from_secs(5)),
            workloads,
            PER_POD,
        )
        .unwrap()
    };
    let _metrics = Vec::from_iter(fleet.clusters().map(know));
    let [_in_eu, loads] = CLUSTERS.map(|cluster| {
        let plane = fleet.cluster(cluster);
        ["app=web", "app=api"].map(|labels| Load::start(plane, ("default", labels), 1.9 * PER_POD))
    });
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    let is_verified = |targets: &Value| {
        let verified = list(targets).filter(|it| it["verified"].is_string());
        (verified.count() == CLUSTERS.len())
            .then_some(())
            .ok_or(format!("{targets:#}"))
    };
    fleet
        .wait_for(
            "web is verified",
            SETTLE_BOUND,
            &["get", "applications"],
            is_verified,
        )
        .unwrap();
    let mut shop = Shop {
        loads,
        link: link.into_inner().unwrap(),
        person,
        fleet,
    };

    regraft_testbed::one_by_one! {
        shop.the_report_names_the_pods_and_a_quota_in_their_way();
        shop.the_report_names_nodes_without_room();
        shop.the_report_names_the_settings_that_hold_regraft_back();
        shop.one_commit_scales_and_releases_no_paused_commit();
        shop.the_pods_go_when_the_cluster_has_returned();
        shop.a_surge_scales_the_paused_cluster_alone();
        shop.the_paused_commit_arrives_after_the_pause();
        shop.a_failover_that_the_rate_limit_holds_pages();
        shop.a_revert_is_a_veto();
    }
}

impl Shop {
    fn the_report_names_the_pods_and_a_quota_in_their_way(&mut self) {
        self.wait_for_object("eu", WEB, |web| web["spec"]["replicas"] == 3);
        let rows = wait_for_report(&self.fleet, SETTLE_BOUND);
        let of_eu = Vec::from_iter(list(&rows).filter(|row| row["lost"] == "eu"));
        let figures = of_eu.iter().map(|row| {
            json!([
                row["cluster"],
                row["pods"],
                is_doubled(&row["peak"]["pods"]),
                row["maximum"],
                row["answer"]
            ])
        });
        assert_eq!(
            Value::from_iter(figures),
            json!([["us", 2, true, 3, "Yes"], ["us", 2, true, null, "Yes"]])
        );

        let quota = ["create", "quota", "small", "--hard=pods=7"];
        self.fleet.cluster("us").kubectl(quota).unwrap();
        let path = "/api/v1/namespaces/default/resourcequotas/small";
        self.wait_for_object("us", path, |quota| quota["status"]["used"]["pods"] == "4");
        let table = self.fleet.ask(1, &["get", "failover", "eu"]).unwrap();

        assert!(
            table.contains("`pods` of quota small allows only"),
            "{table}"
        );
        self.fleet.cluster("us").api().delete(path).unwrap();
    }

    fn the_report_names_nodes_without_room(&mut self) {
        let mut on_all_nodes = |verb| {
            self.fleet
                .cluster("us")
                .kubectl([verb, "--selector=!absent"])
                .unwrap();
            self.fleet.ask(1, &["get", "failover", "eu"]).unwrap()
        };
        let obstacle = "the present nodes have room for only 0 of";
        let [cordoned, open] = ["cordon", "uncordon"].map(&mut on_all_nodes);
        assert!(cordoned.contains(obstacle), "{cordoned}");
        assert!(!open.contains(obstacle), "{open}");
    }

    /// Waits until the report about the loss of `eu` has a text.
    fn wait_for_text(&self, text: &str) {
        let what = format!("the report says {text:?}");
        let table = || {
            let table = self.fleet.ask(1, &["get", "failover", "eu"]).unwrap();
            table.contains(text).then_some(()).ok_or(table)
        };
        wait::until(&what, REPAIR_BOUND, table).unwrap();
    }

    fn the_report_names_the_settings_that_hold_regraft_back(&mut self) {
        let boundary = |spec: &str| {
            format!(
                "{SHOP}---\n{{apiVersion: regraft.dev/v1alpha1, kind: Boundary, metadata: {{name: small}}, spec: {spec}}}\n"
            )
        };
        for (applications, text) in [
            (
                boundary("{clusters: [us], maxReplicas: 3}"),
                "boundary small allows at most 3",
            ),
            (
                boundary("{allow: [rollback_deployment]}"),
                "boundary small does not allow",
            ),
            (
                SHOP.replace("mode: auto", "mode: observe"),
                "its mode is `observe`",
            ),
            (
                SHOP.replace("mode: auto", "mode: auto\n  suspend: true"),
                "it is suspended",
            ),
            (SHOP.to_owned(), "would raise its autoscaler's maximum"),
        ] {
            self.person.write(APPLICATIONS, &applications).unwrap();
            self.person.publish("Change the limits").unwrap();
            self.wait_for_text(text);
        }
    }

    fn one_commit_scales_and_releases_no_paused_commit(&mut self) {
        self.person
            .replace(APPLICATIONS, "pause: 0s", "pause: 1h")
            .unwrap();
        self.person
            .replace("web/web.yaml", "web:1", "web:2")
            .unwrap();
        let release = self.person.publish("Release web 2").unwrap();
        self.wait_for_object("eu", WEB, |web| has_image(web, "web:2"));

        self.lose_eu();
        let web =
            self.wait_for_object("us", WEB, |web| is_doubled(&web["status"]["readyReplicas"]));
        assert!(has_image(&web, "web:1"), "{web:#}");
        let spec =
            &self.wait_for_object("us", API, |api| is_doubled(&api["spec"]["minReplicas"]))["spec"];
        assert_eq!(spec["maxReplicas"], spec["minReplicas"]);
        self.wait_for_outcome("Failover", "Verified");
        let repository = self.fleet.git.repository();
        let changed = repository.git([
            "log",
            "--format=",
            "--name-only",
            &format!("{release}..main"),
        ]);
        assert_eq!(changed.unwrap().trim(), APPLICATIONS);
    }

    fn the_pods_go_when_the_cluster_has_returned(&mut self) {
        self.restore_eu();
        let web = self.wait_for_object("us", WEB, |web| web["spec"]["replicas"] == 2);
        assert!(has_image(&web, "web:1"), "{web:#}");
        self.wait_for_object("us", API, |api| {
            api["spec"]["minReplicas"] == 2 && api["spec"]["maxReplicas"] == 3
        });
        self.wait_for_outcome("FailoverOver", "Verified");
        self.person.pull().unwrap();
        assert_eq!(
            self.person.read(APPLICATIONS).unwrap(),
            SHOP.replace("pause: 0s", "pause: 1h")
        );
    }

    fn a_surge_scales_the_paused_cluster_alone(&mut self) {
        self.loads[0].set(6.0 * PER_POD);
        let web = self.wait_for_object("us", WEB, |web| {
            web["status"]["readyReplicas"].as_u64() > Some(4)
        });
        assert!(has_image(&web, "web:1"), "{web:#}");
        assert_eq!(
            self.fleet.cluster("eu").api().get(WEB).unwrap()["spec"]["replicas"],
            3
        );
        self.wait_for_outcome("Surge", "Verified");
        self.loads[0].set(1.6 * PER_POD);
        self.wait_for_object("us", WEB, |web| web["spec"]["replicas"] == 2);
        self.wait_for_outcome("SurgeOver", "Verified");
    }

    fn the_paused_commit_arrives_after_the_pause(&mut self) {
        self.person.pull().unwrap();
        self.person
            .replace(APPLICATIONS, "pause: 1h", "pause: 0s")
            .unwrap();
        assert_eq!(self.person.read(APPLICATIONS).unwrap(), SHOP);
        self.person.publish("End the pause").unwrap();
        self.wait_for_object("us", WEB, |web| has_image(web, "web:2"));
    }

    fn a_failover_that_the_rate_limit_holds_pages(&mut self) {
        let limited = SETTINGS.replace("  failover:", "  maxActionsPerHour: 1\n  failover:");
        self.person.write(POLICIES, &limited).unwrap();
        self.person.publish("Allow one repair an hour").unwrap();
        self.lose_eu();
        let has_paged = |incidents: &Value| {
            let mut held =
                list(incidents).filter(|it| it["class"] == "Failover" && it["phase"] == "Open");
            let has_paged = held.any(|it| it.to_string().contains("\"Paged\""));
            has_paged.then_some(()).ok_or(format!("{incidents:#}"))
        };
        self.fleet
            .wait_for(
                "the failover pages",
                2 * REPAIR_BOUND,
                &["get", "incidents"],
                has_paged,
            )
            .unwrap();
        self.person.write(POLICIES, SETTINGS).unwrap();
        self.person.publish("Raise the limit again").unwrap();
    }

    fn a_revert_is_a_veto(&mut self) {
        self.wait_for_object("us", WEB, |web| is_doubled(&web["spec"]["replicas"]));
        self.person.pull().unwrap();
        let veto = self.person.revert("HEAD").unwrap();
        self.person.push().unwrap();
        self.wait_for_object("us", WEB, |web| web["spec"]["replicas"] == 2);
        let commits_again = || match self.fleet.git.repository().head().unwrap() {
            head if head == veto => Err("the veto stands".to_owned()),
            head => Ok(self.fleet.git.repository().show(&head).unwrap()),
        };
        let again = wait::until_every(
            Duration::from_secs(1),
            "regraft commits again",
            Duration::from_secs(30),
            commits_again,
        );
        assert_eq!(again.ok(), None);
    }

    fn lose_eu(&self) {
        self.link.set(Flow::Broken);
        self.loads.iter().for_each(|load| load.set(3.8 * PER_POD));
    }

    fn restore_eu(&self) {
        self.link.set(Flow::Open);
        self.loads.iter().for_each(|load| load.set(1.9 * PER_POD));
    }

    /// On giving up, it shows the object and regraft's incidents.
    fn wait_for_object(&self, cluster: &str, path: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        let plane = self
            .fleet
            .clusters()
            .find(|plane| plane.name() == cluster)
            .unwrap();
        let found = wait::until(
            &format!("{path} changes in {cluster}"),
            2 * REPAIR_BOUND,
            || {
                let object = plane.api().get(path).map_err(|error| error.to_string())?;
                if is_so(&object) {
                    Ok(object)
                } else {
                    Err(object.to_string())
                }
            },
        );
        found.unwrap_or_else(|error| {
            panic!(
                "{error}\n{:#}",
                self.fleet.ask_any(&["get", "incidents"]).unwrap()
            )
        })
    }

    fn wait_for_outcome(&self, class: &str, outcome: &str) {
        let has_ended = |incidents: &Value| {
            let mut alike = list(incidents)
                .filter(|incident| incident["class"] == class)
                .peekable();
            let has_ended = alike.peek().is_some()
                && alike.all(|incident| incident["outcome"]["kind"] == outcome);
            has_ended.then_some(()).ok_or(format!("{incidents:#}"))
        };
        self.fleet
            .wait_for(
                "the incident ends",
                REPAIR_BOUND,
                &["get", "incidents"],
                has_ended,
            )
            .unwrap();
    }
}

fn with_replicas(name: &str, replicas: u32) -> String {
    deployment(name, "1").replace("replicas: 1", &format!("replicas: {replicas}"))
}

/// Whether these pods suit twice the load of two. The forecast of the load varies a little with the time of day.
fn is_doubled(pods: &Value) -> bool {
    *pods == 4 || *pods == 5
}

fn has_image(deployment: &Value, image: &str) -> bool {
    let running = deployment.pointer("/spec/template/spec/containers/0/image");
    running
        .and_then(Value::as_str)
        .is_some_and(|running| running.ends_with(image))
}

/// Gives a member's entry of `clusters` a copy of its kubeconfig, with the port that `lead` returns for the API server's.
fn reroute(cluster: &mut Value, copy: &Path, lead: impl FnOnce(u16) -> u16) {
    let original = std::fs::read(cluster["kubeconfig"].as_str().unwrap()).unwrap();
    let mut kubeconfig: Value = serde_json::from_slice(&original).unwrap();
    with_port(&mut kubeconfig["clusters"][0]["cluster"]["server"], lead);
    std::fs::write(copy, kubeconfig.to_string()).unwrap();
    cluster["kubeconfig"] = json!(copy);
}

/// Replaces the port at the end of an address.
fn with_port(address: &mut Value, lead: impl FnOnce(u16) -> u16) {
    let (host, port) = address.as_str().unwrap().rsplit_once(':').unwrap();
    *address = json!(format!("{host}:{}", lead(port.parse().unwrap())));
}

/// The rows of `get failover`, once all clusters have shared their baselines.
fn wait_for_report(fleet: &Fleet, bound: Duration) -> Value {
    let is_complete = |row: &Value| {
        row["unknown"] == json!([]) && !row["notes"].to_string().contains("no baseline")
    };
    let report = wait::until_every(
        Duration::from_secs(3),
        "the report lacks no data",
        bound,
        || {
            let rows = fleet
                .ask_any(&["get", "failover"])
                .map_err(|error| error.to_string())?;
            let gap = list(&rows)
                .find(|row| !is_complete(row))
                .map(|row| format!("{row:#}"));
            gap.or(rows[0].is_null().then(|| "no rows".to_owned()))
                .map_or(Ok(rows), Err)
        },
    );
    report.unwrap()
}
