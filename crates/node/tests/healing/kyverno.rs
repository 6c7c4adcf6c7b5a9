//! Real Kyverno reports a container without limits, and refuses a rollback.

use regraft_testbed::alongside::isolation;
use regraft_testbed::fleet::list;
use regraft_testbed::{
    Author, ControlPlane, Fleet, FleetOptions, Inbox, Letter, Past, Prometheus, Reply, TestDir,
    kyverno, wait,
};
use serde_json::{Value, json};
use std::time::Duration;

/// Kyverno scans a changed object after 30 s, and merges its reports later still.
const BOUND: Duration = Duration::from_secs(180);
const ASK_INTERVAL: Duration = Duration::from_millis(500);
const POLICIES: &str = "/apis/policies.kyverno.io/v1/validatingpolicies";
const REPORTS: &str = "/apis/wgpolicyk8s.io/v1alpha2/namespaces/default/policyreports";
const SHOP: &str = "shop/deployment.yaml";
const SEARCH: &str = "search/deployment.yaml";
const REFUSAL: &str = "that image has a known hole";

const CONFIGURATION: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu}, spec: {metrics: {interval: 5s}}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: quick}, spec: {confirmFor: 1s, verifyFor: 2s}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, namespace: default, clusters: [eu], policy: quick, mode: auto}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: search}
spec: {path: search, namespace: default, clusters: [eu], policy: quick, mode: auto}
";

struct Stage {
    fleet: Fleet,
    /// It answers as PagerDuty.
    pager: Inbox,
}

#[test]
#[ignore = "needs a network namespace"]
fn missing_limits_get_a_proposal_and_a_refused_rollback_pages() {
    isolation::test_in_namespace(|| {
        let stage = Stage::start();
        let _kyverno = kyverno::start(stage.fleet.dir(), stage.plane()).unwrap();
        let _prometheus = stage.measure("search");
        regraft_testbed::one_by_one! {
            stage.an_approved_proposal_clears_a_report_of_missing_limits();
            stage.a_refused_rollback_pages_with_the_words_of_the_policy();
        }
    });
}

impl Stage {
    fn start() -> Self {
        let dir = TestDir::new("kyverno").unwrap();
        let (repository, key) = (dir.path().join("seed"), dir.path().join("pager.key"));
        for (path, text) in [
            (".regraft/fleet.yaml", CONFIGURATION.to_owned()),
            (SHOP, deployment("shop")),
            (SEARCH, deployment("search")),
        ] {
            let path = repository.join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        std::fs::write(&key, "only-for-tests").unwrap();
        let pager = Inbox::start(|_| Reply::Status(202, json!({"status": "success"}).to_string()));
        let pager = pager.unwrap();
        let receiver = json!({"name": "pager", "pagerduty": {"url": pager.url("/pager"), "routingKeyFile": key}});
        let options = FleetOptions {
            clusters: &["eu"],
            members: 1,
            repository: &repository,
        };
        let fleet = Fleet::start_edited(dir, &options, &|_, config| {
            let mut config: Value = serde_json::from_str(&config).unwrap();
            config["notifications"] = json!({"receivers": [receiver]});
            config.to_string()
        });
        let fleet = fleet.unwrap();
        fleet.wait_verified(BOUND).unwrap();
        Self { fleet, pager }
    }

    fn an_approved_proposal_clears_a_report_of_missing_limits(&self) {
        let has_limit = "object.spec.template.spec.containers.all(each, \
            has(each.resources) && has(each.resources.limits) && 'memory' in each.resources.limits)";
        self.create_policy("limits", "Audit", has_limit, "set a memory limit");
        self.wait_for_report("search", "fail");

        let is_proposed = |all: &Value| {
            let found = list(all).find(|incident| {
                incident["class"] == "MissingResources" && incident["phase"] == "Proposed"
            });
            found.cloned().ok_or_else(|| all.to_string())
        };
        let incident = self.fleet.wait_for(
            "limits are proposed",
            BOUND,
            &["get", "incidents"],
            is_proposed,
        );
        let incident = incident.unwrap();
        let plan = &incident["plan"];
        let paths: Vec<&Value> = list(&plan["edits"]).map(|edit| &edit["path"]).collect();
        assert_eq!(paths, [&json!(SEARCH)], "{plan:#}");
        let on_main = self.fleet.git.repository().file_at("main", SEARCH);
        assert_eq!(on_main.unwrap(), deployment("search"));

        let id = incident["id"].as_str().unwrap();
        let approve = ["approve", id, "--diff", plan["diffHash"].as_str().unwrap()];
        self.fleet.ask(1, &approve).unwrap();
        self.wait_for_report("search", "pass");
        // Without a day of its usage, regraft has no values to propose.
        self.wait_for_report("shop", "fail");
        let all = self.fleet.ask_any(&["get", "incidents"]).unwrap();
        assert!(
            list(&all).all(|incident| incident["application"] != "shop"),
            "{all:#}"
        );
    }

    fn a_refused_rollback_pages_with_the_words_of_the_policy(&self) {
        let is_safe = "object.spec.template.spec.containers.all(each, each.image != 'shop:good')";
        self.create_policy("holes", "Deny", is_safe, REFUSAL);
        let path = "/apis/apps/v1/namespaces/default/deployments/shop?dryRun=All";
        let label = json!({"metadata": {"labels": {"probe": "policy"}}});
        wait_for("the policy is enforced", || {
            match self.plane().api().merge(path, &label) {
                Err(error) if error.to_string().contains(REFUSAL) => Ok(()),
                answer => Err(format!("{answer:?}")),
            }
        });

        let person = self.fleet.git.work_clone(&Author::named("alice")).unwrap();
        person.replace(SHOP, "shop:good", "shop:crash-1").unwrap();
        let head = person.publish("Release 1").unwrap();
        let incident = self.fleet.wait_ended("shop", BOUND).unwrap();
        assert_eq!(incident["outcome"]["kind"], "Escalated", "{incident:#}");
        let words = format!("Policy holes failed: {REFUSAL}");
        wait_for("a page quotes the policy", || {
            let letters = self.pager.letters("/pager");
            let pages: Value = letters.iter().map(Letter::json).collect();
            let quotes = |page: &Value| {
                let why = page["payload"]["custom_details"]["why"].as_str();
                page["payload"]["severity"] == "critical"
                    && why.is_some_and(|why| why.contains(&words))
            };
            let is_paged = list(&pages).any(quotes);
            is_paged.then_some(()).ok_or_else(|| format!("{pages:#}"))
        });
        assert_eq!(self.fleet.git.repository().head().unwrap(), head);
    }

    fn plane(&self) -> &ControlPlane {
        self.fleet.clusters().next().unwrap()
    }

    /// A policy about Deployments. Kyverno's own webhook checks it, and may lack its certificate at first.
    fn create_policy(&self, name: &str, action: &str, expression: &str, message: &str) {
        let rule = json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": ["deployments"]});
        let policy = json!({
            "apiVersion": "policies.kyverno.io/v1",
            "kind": "ValidatingPolicy",
            "metadata": {"name": name},
            "spec": {
                "validationActions": [action],
                "matchConstraints": {"resourceRules": [rule]},
                "validations": [{"expression": expression, "message": message}],
            },
        });
        wait_for("the policy is accepted", || {
            let created = self.plane().api().create(POLICIES, &policy);
            created.map(drop).map_err(|error| error.to_string())
        });
    }

    /// Waits until the policy `limits` has this result for a Deployment.
    fn wait_for_report(&self, workload: &str, wanted: &str) {
        wait_for(&format!("Kyverno reports {wanted} for {workload}"), || {
            let reports = self.plane().api().get(REPORTS);
            let reports = reports.map_err(|error| error.to_string())?;
            let is_reported = list(&reports["items"])
                .filter(|report| report["scope"]["name"] == workload)
                .flat_map(|report| list(&report["results"]))
                .any(|result| result["policy"] == "limits" && result["result"] == wanted);
            is_reported.then_some(()).ok_or_else(|| reports.to_string())
        });
    }

    /// Gives the pod of a Deployment more than a day of metrics.
    fn measure(&self, workload: &str) -> Prometheus {
        let (plane, selector) = (self.plane(), format!("--selector=app={workload}"));
        let name = "--output=jsonpath={.items[0].metadata.name}";
        let pod = plane.kubectl(["get", "pods", &selector, name]).unwrap();
        let past = Past::of(Duration::from_secs(26 * 3600), Duration::from_secs(120));
        let past = past.pod(("default", &pod), |_| 10.0);
        let scrapes = Duration::from_secs(1);
        let prometheus = Prometheus::start(self.fleet.dir(), plane, scrapes, Some(&past)).unwrap();
        prometheus.publish(plane).unwrap();
        prometheus
    }
}

fn deployment(name: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
spec:
  selector:
    matchLabels:
      app: {name}
  template:
    metadata:
      labels:
        app: {name}
      annotations:
        testbed.regraft.dev/requests: '10'
    spec:
      containers:
        - name: main
          image: {name}:good
"
    )
}

fn wait_for(what: &str, probe: impl FnMut() -> Result<(), String>) {
    wait::until_every(ASK_INTERVAL, what, BOUND, probe).unwrap();
}
