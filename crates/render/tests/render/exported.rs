//! What `kubectl get -o yaml` prints, and fields that a controller of the cluster fills in.

use crate::shop::render;
use regraft_model::inventory::Holds;
use regraft_render::Rendered;
use serde_json::{Value, json};

fn one(text: &str) -> Rendered {
    render(&[("apps/shop/a.yaml", text)])
}

#[track_caller]
fn check(given: Value, expected: &Value) {
    let rendered = one(&given.to_string());
    let objects: Vec<_> = rendered.objects.iter().map(|it| &it.object.0).collect();
    assert_eq!(objects, [expected]);
}

#[test]
fn an_exported_workload_is_applied_without_what_controllers_note_in_it() {
    let rendered = one("apiVersion: apps/v1
kind: DaemonSet
metadata:
  annotations:
    deprecated.daemonset.template.generation: \"4\"
    kubectl.kubernetes.io/last-applied-configuration: '{}'
    team: shop
  creationTimestamp: \"2026-01-01T00:00:00Z\"
  name: agent
  resourceVersion: \"12\"
  uid: 1-2
spec: {selector: {}}
status: {numberReady: 1}
");
    let problems: Vec<_> = rendered.problems.iter().map(ToString::to_string).collect();
    insta::assert_snapshot!(problems.join("\n"), @"apps/shop/a.yaml:5:5: NotYours: `metadata.annotations.deprecated.daemonset.template.generation`, `metadata.annotations.kubectl.kubernetes.io/last-applied-configuration`, `metadata.creationTimestamp`, `metadata.resourceVersion`, `metadata.uid` and `status` are ignored, because only the cluster or regraft may set them (remove them from the file)");
    let metadata = &rendered.objects[0].object.0["metadata"];
    assert_eq!(metadata["annotations"], json!({"team": "shop"}));
    assert_eq!(rendered.objects[0].object.0.get("status"), None);
}

#[test]
fn a_job_gets_a_selector_of_its_own_again_unless_its_author_chose_it() {
    let job = |spec: Value| {
        let mut job = json!({"apiVersion": "batch/v1", "kind": "Job",
            "metadata": {"name": "move", "namespace": "shop", "labels": {"app": "shop"}}});
        job["spec"] = spec;
        job
    };
    let pods = |labels: Value| json!({"metadata": {"labels": labels}});
    let uid = json!({"batch.kubernetes.io/controller-uid": "1-2"});
    let labels = json!({"batch.kubernetes.io/controller-uid": "1-2", "controller-uid": "1-2", "app": "shop"});
    check(
        job(json!({"selector": {"matchLabels": uid}, "template": pods(labels)})),
        &job(json!({"template": pods(json!({"app": "shop"}))})),
    );
    let chosen = job(
        json!({"manualSelector": true, "selector": {"matchLabels": {"controller-uid": "1-2"}},
        "template": pods(json!({"controller-uid": "1-2"}))}),
    );
    check(chosen.clone(), &chosen);
}

#[test]
fn what_a_controller_fills_in_is_left_to_it_where_an_object_asks_for_it() {
    let role = |more: Value| {
        let mut role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": "all"}});
        role.as_object_mut()
            .unwrap()
            .extend(more.as_object().unwrap().clone());
        role
    };
    let selectors = json!({"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]});
    let aggregated = role(json!({"aggregationRule": selectors}));
    assert_eq!(one(&aggregated.to_string()).problems, []);
    check(
        role(json!({"aggregationRule": selectors, "rules": []})),
        &aggregated,
    );
    let plain = role(json!({"rules": [{"verbs": ["get"]}]}));
    check(plain.clone(), &plain);

    let webhook = |annotations: Value, config: Value| {
        json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": "check", "annotations": annotations},
            "webhooks": [{"name": "a.example.com", "clientConfig": config}]})
    };
    let (asks, service) = (
        json!({"cert-manager.io/inject-ca-from": "shop/cert"}),
        json!({"name": "check"}),
    );
    check(
        webhook(
            asks.clone(),
            json!({"service": service, "caBundle": "Cg=="}),
        ),
        &webhook(asks, json!({"service": service})),
    );
    let own = webhook(
        json!({"a": "b"}),
        json!({"service": service, "caBundle": "Cg=="}),
    );
    check(own.clone(), &own);
}

#[test]
fn an_owner_that_no_author_can_name_is_left_out() {
    let owner = |version: &str, kind: &str| json!([{"apiVersion": version, "kind": kind, "name": "web", "uid": "1-2", "controller": true}]);
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "web", "namespace": "shop"}});
    let mut owned = secret.clone();
    owned["metadata"]["ownerReferences"] = owner("cert-manager.io/v1", "Certificate");
    check(owned, &secret);
}

#[test]
fn what_the_cluster_makes_by_itself_is_no_manifest_and_stays() {
    let items = "apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: own}}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    name: web-1
    ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: 1-2, controller: true}]
";
    let rendered = one(items);
    assert_eq!(rendered.objects.len(), 1);
    let problems: Vec<_> = rendered.problems.iter().map(ToString::to_string).collect();
    insta::assert_snapshot!(problems.join("\n"), @"apps/shop/a.yaml:5:3: MadeByCluster: regraft skips ReplicaSet.apps shop/web-1, because Deployment web creates it (remove it from the file)");
    let Holds::These(objects) = &rendered.doubts[0].holds else {
        panic!("{:?}", rendered.doubts);
    };
    assert_eq!(objects.len(), 1);

    let root = "- {apiVersion: v1, kind: ConfigMap, metadata: {name: kube-root-ca.crt}}\n";
    let problems = one(&format!("{items}{root}")).problems;
    insta::assert_snapshot!(problems[0], @"apps/shop/a.yaml:5:3: MadeByCluster: regraft skips ReplicaSet.apps shop/web-1 and 1 more, because the cluster creates them (remove them from the file)");
}

#[test]
fn addresses_that_a_controller_lists_are_no_manifest_and_those_of_an_author_are() {
    let endpoints = |annotations: Value| {
        json!({"apiVersion": "v1", "kind": "Endpoints",
            "metadata": {"name": "db", "namespace": "shop", "annotations": annotations},
            "subsets": [{"addresses": [{"ip": "10.0.0.7"}]}]})
    };
    let by_hand = endpoints(json!({"team": "shop"}));
    check(by_hand.clone(), &by_hand);
    let noted = endpoints(json!({"endpoints.kubernetes.io/last-change-trigger-time": "t"}));
    assert_eq!(one(&noted.to_string()).objects, []);
}
