//! A node that stays down, with a real member, API server and Git. The play stands in for Cluster API and Karpenter.

use crate::shop::{BOUND, Setup, Shop, WEB, deployment};
use regraft_testbed::definition;
use regraft_testbed::{TestDir, wait};
use serde_json::{Value, json};

const MACHINES: &str = "/apis/cluster.x-k8s.io/v1beta1/namespaces/default/machines";

#[test]
fn a_node_of_cluster_api_loses_its_machine_after_a_review() {
    let (shop, [node, other]) = start("machines-capi");
    let marks = json!({"cluster.x-k8s.io/owner-kind": "MachineSet", "cluster.x-k8s.io/owner-name": "workers-x7k2p",
        "cluster.x-k8s.io/cluster-namespace": "default"});
    for name in [&node, &other] {
        let machine = json!({"apiVersion": "cluster.x-k8s.io/v1beta1", "kind": "Machine",
            "metadata": {"name": format!("of-{name}"), "finalizers": ["machine.cluster.x-k8s.io"]},
            "status": {"nodeRef": {"name": name}}});
        shop.api().create(MACHINES, &machine).unwrap();
        let mut marks = marks.clone();
        marks["cluster.x-k8s.io/machine"] = format!("of-{name}").into();
        mark(&shop, name, json!({"annotations": marks}));
    }
    is_deleted_after_a_review(&shop, &node, &format!("{MACHINES}/of-{node}"));
    assert!(!is_deleted(&shop, &format!("{MACHINES}/of-{other}")));
    shop.kubectl(&format!("delete node {node}"));
    is_verified(&shop);
}

#[test]
fn a_node_of_karpenter_is_deleted_after_a_review() {
    let (shop, nodes) = start("machines-karpenter");
    for name in &nodes {
        mark(
            &shop,
            name,
            json!({"labels": {"karpenter.sh/nodepool": "default"}, "finalizers": ["karpenter.sh/termination"]}),
        );
    }
    is_deleted_after_a_review(&shop, &nodes[0], &format!("/api/v1/nodes/{}", nodes[0]));
    mark(&shop, &nodes[0], json!({"finalizers": null}));
    is_verified(&shop);
}

fn start(name: &str) -> (Shop, [String; 2]) {
    let files = [
        (WEB, deployment("web", json!({}))),
        (
            "shop/kinds.yaml",
            definition("cluster.x-k8s.io/v1beta1", "Machine"),
        ),
    ];
    let setup = Setup {
        policy: json!({"duties": ["nodes"], "nodeDownFor": "5s"}),
        files: &files,
        ..Setup::default()
    };
    let shop = Shop::start(TestDir::new(name).unwrap(), setup);
    let nodes = shop.api().get("/api/v1/nodes").unwrap();
    let names = [0, 1].map(|index| {
        nodes["items"][index]["metadata"]["name"]
            .as_str()
            .unwrap()
            .to_owned()
    });
    (shop, names)
}

fn is_deleted_after_a_review(shop: &Shop, node: &str, machine: &str) {
    mark(
        shop,
        node,
        json!({"annotations": {"testbed.regraft.dev/fault": "down"}}),
    );
    let down = json!({"type": "Ready", "status": "Unknown", "message": "Kubelet stopped posting node status.",
        "lastTransitionTime": regraft_model::Timestamp(1000 * regraft_testbed::unix_time_s()).to_rfc3339()});
    let status = format!("/api/v1/nodes/{node}/status");
    shop.api()
        .merge(&status, &json!({"status": {"conditions": [down]}}))
        .unwrap();

    let proposed = shop.incident("NodeNotReady", |it| it["phase"] == "Proposed");
    assert!(
        proposed["plan"]["message"]
            .as_str()
            .unwrap()
            .contains(&format!("replace node {node}")),
        "{proposed:#}"
    );
    assert_eq!(
        shop.api().get(&format!("/api/v1/nodes/{node}")).unwrap()["spec"]["unschedulable"],
        true
    );
    assert!(!is_deleted(shop, machine), "its dry run has deleted it");
    shop.approve(&proposed);
    let is_gone = || {
        is_deleted(shop, machine)
            .then_some(())
            .ok_or_else(String::new)
    };
    wait::until("the machine is deleted", BOUND, is_gone).unwrap();
}

fn is_verified(shop: &Shop) {
    let ended = shop.incident("NodeNotReady", |it| {
        it["phase"] == "Ended" && it["plan"].to_string().contains("replaceNode")
    });
    assert_eq!(ended["outcome"]["kind"], "Verified", "{ended:#}");
}

fn mark(shop: &Shop, node: &str, metadata: Value) {
    let path = format!("/api/v1/nodes/{node}");
    shop.api()
        .merge(&path, &json!({"metadata": metadata}))
        .unwrap();
}

fn is_deleted(shop: &Shop, path: &str) -> bool {
    shop.api().get(path).unwrap()["metadata"]["deletionTimestamp"].is_string()
}
