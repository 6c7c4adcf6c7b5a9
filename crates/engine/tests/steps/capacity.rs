//! A pool that is full, or nearly so, gets a proposal for more nodes.

use crate::yard::{KEEPER, Yard, node, pod, says, with};
use regraft_model::Ratio;
use serde_json::{Value, json};

const MAX_SIZE: &str = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size";
const NODE_POOL: &str = "{apiVersion: karpenter.sh/v1, kind: NodePool, metadata: {name: general}, spec: {limits: {cpu: 100, memory: 400Gi}}}";

fn machines(metadata: &str, replicas: u32) -> String {
    format!(
        "{{apiVersion: cluster.x-k8s.io/v1beta1, kind: MachineDeployment, metadata: {{name: workers{metadata}}}, \
         spec: {{replicas: {replicas}}}}}"
    )
}

fn waiting(name: &str, memory: &str) -> Value {
    let said = "0/2 nodes are available: 2 Insufficient memory.";
    let status = json!({"phase": "Pending", "containerStatuses": [],
        "conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": said}]});
    with(pod(name, "", memory), json!({"status": status}))
}

/// Two nodes, each with a pod of this size.
fn filled(document: &str, memory: &str) -> Yard {
    let mut yard = Yard::with(2, KEEPER, document);
    yard.sees(pod("api-1", "n1", memory));
    yard.sees(pod("api-2", "n2", memory));
    yard
}

/// The values that the proposal changes.
#[track_caller]
fn proposed(yard: &Yard) -> String {
    let incident = yard.incident();
    let branch = yard.commits.last().map(|it| it.push_to.as_str());
    assert!(
        branch.is_some_and(|it| it.starts_with("regraft/")),
        "{:?}",
        incident.steps
    );
    let changes = incident.plan.unwrap().action.adjustments().into_iter();
    let changes = changes.map(|it| format!("{} -> {}", it.from, it.to));
    changes.collect::<Vec<_>>().join(", ")
}

#[test]
fn pods_without_room_get_a_proposal_for_more_machines() {
    let mut yard = filled(&machines("", 2), "6Gi");
    yard.sees(waiting("api-3", "6Gi"));
    yard.wait(6);
    assert_eq!(proposed(&yard), "2 -> 3");
    assert_eq!(yard.notices()[0].severity, Some(Ratio::ONE));
}

#[test]
fn the_proposal_comes_before_any_pod_waits() {
    let mut yard = filled(&machines("", 2), "7Gi");
    yard.wait(70);
    assert_eq!(yard.notices(), []);
    yard.sees(pod("cart-1", "n1", "600Mi"));
    yard.wait(6);
    assert_eq!(proposed(&yard), "2 -> 3");
    says(
        &yard.notices()[0].evidence,
        "memory is at 91 % of its allocatable",
    );
}

#[test]
fn with_the_cluster_autoscaler_only_its_maximum_is_raised() {
    let mut yard = filled(
        &machines(&format!(", annotations: {{{MAX_SIZE}: '2'}}"), 2),
        "7500Mi",
    );
    yard.wait(6);
    assert_eq!(proposed(&yard), r#""2" -> "3""#);
}

#[test]
fn an_autoscaler_below_its_maximum_gets_time_and_then_a_page() {
    let mut yard = filled(
        &machines(&format!(", annotations: {{{MAX_SIZE}: '9'}}"), 2),
        "7500Mi",
    );
    yard.wait(70);
    yard.sees(waiting("api-3", "6Gi"));
    yard.wait(25);
    assert!(yard.desk.view().incidents.is_empty());
    yard.wait(10);
    says(
        &yard.page(),
        "the cluster-autoscaler has not reached the maximum size",
    );
}

#[test]
fn a_karpenter_pool_gets_higher_limits_only_when_it_nears_them() {
    let mut yard = Yard::with(0, KEEPER, NODE_POOL);
    let live = |cpu: &str, memory: &str| {
        json!({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "general"},
            "spec": {"limits": {"cpu": 100, "memory": "400Gi"}}, "status": {"resources": {"cpu": cpu, "memory": memory}}})
    };
    yard.sees_foreign(live("50", "100Gi"));
    yard.sees(with(
        node("n1"),
        json!({"metadata": {"labels": {"karpenter.sh/nodepool": "general"}}}),
    ));
    yard.sees(pod("api-1", "n1", "8Gi"));
    yard.wait(6);
    assert_eq!(yard.notices(), [], "Karpenter fills its nodes on purpose");
    yard.sees_foreign(live("96", "367001600Ki"));
    yard.wait(6);
    assert_eq!(proposed(&yard), r#"100 -> 125, "400Gi" -> "500Gi""#);
}

#[test]
fn machines_that_never_came_get_a_page_and_no_more_replicas() {
    let mut yard = filled(&machines("", 3), "7500Mi");
    yard.wait(6);
    says(&yard.page(), "already asks for 3 nodes, and 2 exist");
}

#[test]
fn without_a_pool_in_git_a_person_gets_the_figures() {
    let mut yard = filled("", "6Gi");
    yard.sees(waiting("api-3", "4Gi"));
    yard.wait(6);
    let page = yard.page();
    says(
        &page,
        "2 nodes in service; memory is at 100 % of its allocatable; 1 pod cannot be scheduled",
    );
    says(&page, "add nodes by hand");
}

#[test]
fn a_pod_with_a_low_priority_makes_room_for_a_waiting_one() {
    let mut yard = filled("", "5Gi");
    yard.sees(with(
        pod("batch-1", "n2", "2Gi"),
        json!({"spec": {"priority": -10}}),
    ));
    yard.sees(pod("cart-1", "n1", "2Gi"));
    yard.sees(waiting("api-3", "3Gi"));
    yard.wait(6);
    assert_eq!(yard.operation(), "evict batch-1 from n2");
}

#[test]
fn a_page_for_a_nearly_full_pool_does_not_cover_pods_that_wait_later() {
    let high = |pod| with(pod, json!({"spec": {"priority": 10}}));
    let mut yard = Yard::of(2);
    yard.sees(high(pod("api-1", "n1", "5632Mi")));
    yard.sees(high(pod("api-2", "n2", "5632Mi")));
    yard.sees(pod("batch-1", "n2", "2Gi"));
    yard.sees(high(pod("cart-1", "n1", "2Gi")));
    yard.wait(6);
    says(&yard.page(), "memory is at 93 % of its allocatable");
    let (warning, warned_at) = (yard.incident().id, yard.notices()[0].since);
    yard.sees(high(waiting("api-3", "2Gi")));
    yard.wait(2);
    let failed = json!({"status": {"phase": "Failed"}});
    yard.sees(with(pod("api-3", "", "2Gi"), failed.clone()));
    yard.wait(10);
    assert_eq!(yard.incident().id, warning, "a short wait is no news");
    yard.sees(high(waiting("api-4", "2Gi")));
    yard.wait(8);
    assert_eq!(yard.operation(), "evict batch-1 from n2");
    yard.sees(with(pod("api-4", "", "2Gi"), failed));
    yard.wait(6);
    assert_eq!(yard.notices()[0].since, warned_at, "the warning is no news");
}

#[test]
fn no_pod_is_evicted_whose_successor_would_take_the_room_again() {
    for batch in [&["1Gi"][..], &["1500Mi", "1500Mi"]] {
        let mut yard = filled("", "5Gi");
        for (number, memory) in batch.iter().enumerate() {
            let low = json!({"spec": {"priority": -10}});
            yard.sees(with(pod(&format!("batch-{number}"), "n2", memory), low));
        }
        yard.sees(pod("cart-1", "n1", "2Gi"));
        yard.sees(waiting("api-3", "3Gi"));
        yard.wait(6);
        says(&yard.page(), "no eviction makes room");
    }
}

#[test]
fn a_pod_that_fits_on_no_empty_node_asks_for_none() {
    let mut yard = filled(&machines("", 2), "1Gi");
    yard.sees(waiting("huge-1", "64Gi"));
    yard.wait(10);
    assert_eq!(yard.notices(), []);
}

/// The eviction of `batch-1` would make room for `api-3`, which waits.
fn crowded(waiting_pod: Value) -> Yard {
    let mut yard = filled("", "5Gi");
    yard.sees(with(
        pod("batch-1", "n2", "2Gi"),
        json!({"spec": {"priority": -10}}),
    ));
    yard.sees(pod("cart-1", "n1", "2Gi"));
    yard.sees(with(waiting("api-3", "3Gi"), waiting_pod));
    yard
}

fn scale_up_for(uid: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "api-3.17", "namespace": "others"},
        "involvedObject": {"uid": uid}})
}

#[test]
fn a_scale_up_under_way_gets_its_time_before_any_eviction() {
    let mut yard = crowded(json!({}));
    yard.sees_foreign(scale_up_for("uid-api-3"));
    yard.wait(25);
    assert_eq!(yard.notices(), []);
    yard.wait(10);
    assert_eq!(yard.operation(), "evict batch-1 from n2", "no node came");

    let mut yard = crowded(json!({}));
    yard.sees_foreign(scale_up_for("uid-of-an-earlier-pod"));
    yard.wait(6);
    assert_eq!(yard.operation(), "evict batch-1 from n2");
}

#[test]
fn no_pod_is_evicted_for_one_that_needs_a_device() {
    let mut yard = crowded(json!({"spec": {"resourceClaims": [{"name": "gpu"}]}}));
    yard.wait(6);
    says(&yard.page(), "no eviction makes room");
}

#[test]
fn a_node_group_of_a_cloud_is_full_only_once_its_autoscaler_cannot_grow_it() {
    let status = |groups: &[&str]| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "growableGroups": groups,
            "metadata": {"name": "cluster-autoscaler-status", "namespace": "kube-system"}})
    };
    let mut yard = Yard::of(0);
    yard.sees_foreign(status(&["eks-db-00cbe66c", "eks-web-4ecbd857"]));
    let labels = json!({"metadata": {"labels": {"eks.amazonaws.com/nodegroup": "web"}}});
    yard.sees(with(node("n1"), labels));
    yard.sees(pod("api-1", "n1", "7900Mi"));
    yard.wait(40);
    assert_eq!(yard.notices(), []);
    yard.sees_foreign(status(&["eks-db-00cbe66c"]));
    yard.wait(6);
    says(&yard.page(), "add nodes by hand");
}

#[test]
fn a_scale_down_pages_nobody() {
    let mut yard = filled("", "7500Mi");
    for (key, effect) in [
        ("DeletionCandidateOfClusterAutoscaler", "PreferNoSchedule"),
        ("ToBeDeletedByClusterAutoscaler", "NoSchedule"),
    ] {
        let taint = json!({"spec": {"taints": [{"key": key, "effect": effect}]}});
        yard.sees(with(node("n3"), taint));
        yard.wait(40);
        assert_eq!(yard.notices(), [], "{key}");
    }
}

#[test]
fn a_candidate_for_scale_down_takes_the_pods_of_a_drained_node() {
    let mut yard = Yard::of(1);
    let taint =
        json!({"key": "DeletionCandidateOfClusterAutoscaler", "effect": "PreferNoSchedule"});
    yard.sees(with(node("n2"), json!({"spec": {"taints": [taint]}})));
    yard.sees(pod("api-1", "n1", "1Gi"));
    yard.press("n1", "MemoryPressure");
    assert_eq!(yard.operation(), "drain n1");
}

#[test]
fn placeholders_neither_fill_a_pool_nor_wait_for_it() {
    let placeholder = |pod| with(pod, json!({"spec": {"priority": -1}}));
    let mut yard = filled("", "4Gi");
    yard.sees(placeholder(pod("spare-1", "n1", "4Gi")));
    yard.sees(placeholder(pod("spare-2", "n2", "4Gi")));
    yard.sees(placeholder(waiting("spare-3", "4Gi")));
    yard.wait(40);
    assert_eq!(yard.notices(), []);
}
