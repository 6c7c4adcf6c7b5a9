//! Operations that a person commits, with a real API server, its controllers and a member. KWOK plays three nodes.

use regraft_testbed::fleet::list;
use regraft_testbed::{Author, Fleet, FleetOptions, TestDir, WorkClone, wait};
use serde_json::{Value, json};
use std::time::Duration;

const BOUND: Duration = Duration::from_secs(90);

const CONFIGURATION: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: default}, spec: {verifyFor: 1s}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: nodes}, spec: {verifyFor: 1s, duties: [nodes]}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, clusters: [east], namespace: shop, policy: nodes}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: limited}
spec: {path: limited, clusters: [east], namespace: shop, serviceAccountName: limited}
";
const SHOP: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: limited}
rules: [{apiGroups: [''], resources: [configmaps], verbs: ['*']}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: limited}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: limited}
subjects: [{kind: ServiceAccount, name: limited, namespace: shop}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1'}]}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}}
";

struct Shop {
    fleet: Fleet,
    person: WorkClone,
}

#[test]
fn operations_respect_budgets_strangers_and_rights_and_a_revert_undoes_them() {
    let dir = TestDir::new("operations").unwrap();
    let repository = dir.path().join("seed");
    let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: limited}}";
    for (path, text) in [
        (".regraft/fleet.yaml", CONFIGURATION),
        ("shop/shop.yaml", SHOP),
        ("limited/map.yaml", map),
    ] {
        let path = repository.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let options = FleetOptions {
        clusters: &["east"],
        members: 1,
        repository: &repository,
    };
    let fleet = Fleet::start_in(dir, &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    fleet.wait_verified(BOUND).unwrap();
    let shop = Shop { fleet, person };
    let old = shop.get("pods")["items"][0].clone();
    let node = old["spec"]["nodeName"].as_str().unwrap();
    let node_path = format!("node/{node}");

    // The budget allows no eviction of the only pod.
    let isolation = |workload: Value, name: &str| {
        let object = json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name},
            "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "policyTypes": ["Ingress"]}});
        json!({"isolate": {"workload": workload, "object": object}})
    };
    shop.write(
        "drain",
        "shop",
        &json!({"drain": {"node": incarnation(&shop.get(&node_path))}}),
    );
    shop.write(
        "isolate",
        "shop",
        &isolation(json!({"name": "web"}), "wall"),
    );
    shop.write(
        "same-name",
        "shop",
        &isolation(json!({"name": "web"}), "wall"),
    );
    let map = json!({"group": "", "kind": "ConfigMap", "name": "limited"});
    shop.write("no-right", "limited", &isolation(map, "other"));
    let first = shop.person.publish("Drain and isolate").unwrap();
    shop.wait(
        "drain",
        "Begun",
        "The disruption budget web needs 1 healthy pods",
    );
    assert_eq!(shop.get(&node_path)["spec"]["unschedulable"], true);
    shop.wait("isolate", "Done", "is in place");
    shop.wait("same-name", "Failed", "does not overwrite it");
    let rule =
        r#"{apiGroups: ["networking.k8s.io"], resources: [networkpolicies], verbs: [create]}"#;
    shop.wait("no-right", "Failed", rule);
    shop.kubectl(&["delete", "networkpolicy", "wall"]);

    // A surge satisfies the budget, so the drain can end.
    let replace = json!({"replacePod": {"workload": {"name": "web"}, "pod": incarnation(&old)}});
    shop.write("replace", "shop", &replace);
    shop.person.publish("Replace the pod").unwrap();
    shop.wait("replace", "Done", "has terminated");
    shop.wait("drain", "Done", "is drained");
    let pods = shop.get("pods");
    let [successor] = pods["items"].as_array().unwrap().as_slice() else {
        panic!("{pods:#}");
    };
    assert_ne!(successor["spec"]["nodeName"], node);
    assert_eq!(successor["status"]["phase"], "Running");
    let policies = || {
        shop.get("networkpolicies")["items"]
            .as_array()
            .unwrap()
            .len()
    };
    wait::until("the policy is back", BOUND, || {
        (policies() == 1).then_some(()).ok_or_else(String::new)
    })
    .unwrap();

    shop.person.revert(&first).unwrap();
    shop.person.push().unwrap();
    for name in ["drain", "isolate", "same-name", "no-right"] {
        shop.wait(name, "Undone", "no longer has any effect");
    }
    assert_eq!(shop.get(&node_path)["spec"]["unschedulable"], Value::Null);
    assert_eq!(policies(), 0);
    let table = shop.fleet.ask(1, &["get", "operations", "drain"]).unwrap();
    assert!(
        table.contains("drain_and_cordon") && table.contains(node),
        "{table}"
    );
}

impl Shop {
    fn write(&self, name: &str, application: &str, task: &Value) {
        let operation = json!({"apiVersion": "regraft.dev/v1alpha1", "kind": "Operation", "metadata": {"name": name},
            "spec": {"application": application, "clusters": ["east"], "expiresAt": "2999-01-01T00:00:00Z", "task": task}});
        let path = format!(".regraft/operations/{name}.yaml");
        self.person.write(&path, &operation.to_string()).unwrap();
    }

    fn wait(&self, name: &str, stage: &str, words: &str) {
        let is_so = |it: &Value| {
            it["name"] == name
                && it["stage"] == stage
                && it["message"].as_str().unwrap().contains(words)
        };
        let look = |found: &Value| {
            list(found)
                .any(is_so)
                .then_some(())
                .ok_or_else(|| format!("{found:#}"))
        };
        let what = format!("{name} is {stage}");
        self.fleet
            .wait_for(&what, BOUND, &["get", "operations"], look)
            .unwrap();
    }

    fn kubectl(&self, arguments: &[&str]) -> String {
        let cluster = self.fleet.clusters().next().unwrap();
        cluster
            .kubectl([arguments, &["-n", "shop"]].concat())
            .unwrap()
    }

    fn get(&self, what: &str) -> Value {
        serde_json::from_str(&self.kubectl(&["get", what, "-o", "json"])).unwrap()
    }
}

fn incarnation(object: &Value) -> Value {
    json!({"name": object["metadata"]["name"], "uid": object["metadata"]["uid"]})
}
