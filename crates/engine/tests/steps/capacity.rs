//! A pool that is full, or nearly so, gets a proposal for more nodes.

use crate::scenarios::node_pool::{KEEPER, NodePool, machine, node, pod};
use crate::world::assert_contains;
use crate::world::objects::with;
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

/// Two nodes, each with a pod of this size. They belong to the MachineDeployment in the document, if there is one.
fn filled(document: &str, memory: &str) -> NodePool {
    let mut world = NodePool::with(2, KEEPER, document);
    if !document.is_empty() {
        world.see(machine("n1"));
        world.see(machine("n2"));
    }
    world.see(pod("api-1", "n1", memory));
    world.see(pod("api-2", "n2", memory));
    world
}

/// The values that the proposal changes.
#[track_caller]
fn proposed(world: &NodePool) -> String {
    let incident = world.incident();
    let branch = world.git.requests.last().map(|it| it.push_to.as_str());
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
    let mut world = filled(&machines("", 2), "6Gi");
    world.see(waiting("api-3", "6Gi"));
    world.wait(6);
    assert_eq!(proposed(&world), "2 -> 3");
    assert_eq!(world.notices()[0].severity, Some(Ratio::ONE));
}

#[test]
fn the_proposal_comes_before_any_pod_waits() {
    let mut world = filled(&machines("", 2), "7Gi");
    world.wait(70);
    assert_eq!(world.notices(), []);
    world.see(pod("cart-1", "n1", "600Mi"));
    world.wait(6);
    assert_eq!(proposed(&world), "2 -> 3");
    assert_contains(
        &world.notices()[0].evidence,
        "memory is at 91% of its allocatable",
    );
}

#[test]
fn with_the_cluster_autoscaler_only_its_maximum_is_raised() {
    let mut world = filled(
        &machines(&format!(", annotations: {{{MAX_SIZE}: '2'}}"), 2),
        "7500Mi",
    );
    world.wait(6);
    assert_eq!(proposed(&world), r#""2" -> "3""#);
}

#[test]
fn an_autoscaler_below_its_maximum_gets_time_and_then_a_page() {
    let mut world = filled(
        &machines(&format!(", annotations: {{{MAX_SIZE}: '9'}}"), 2),
        "7500Mi",
    );
    world.wait(70);
    world.see(waiting("api-3", "6Gi"));
    world.wait(25);
    assert!(world.view().incidents.is_empty());
    world.wait(10);
    assert_contains(
        &world.page(),
        "the cluster-autoscaler has not reached the maximum size",
    );
}

#[test]
fn a_karpenter_pool_gets_higher_limits_only_when_it_nears_them() {
    let mut world = NodePool::with(0, KEEPER, NODE_POOL);
    let live = |cpu: &str, memory: &str| {
        json!({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "general"},
            "spec": {"limits": {"cpu": 100, "memory": "400Gi"}}, "status": {"resources": {"cpu": cpu, "memory": memory}}})
    };
    world.see_foreign(live("50", "100Gi"));
    world.see(with(
        node("n1"),
        json!({"metadata": {"labels": {"karpenter.sh/nodepool": "general"}}}),
    ));
    world.see(pod("api-1", "n1", "8Gi"));
    world.wait(6);
    assert_eq!(world.notices(), [], "Karpenter fills its nodes on purpose");
    world.see_foreign(live("96", "367001600Ki"));
    world.wait(6);
    assert_eq!(proposed(&world), r#"100 -> 125, "400Gi" -> "500Gi""#);
}

#[test]
fn a_static_karpenter_pool_gets_a_page_that_names_its_replicas() {
    let pool = json!({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "general"},
        "spec": {"replicas": 1}});
    let mut world = NodePool::with(0, KEEPER, &pool.to_string());
    world.see_foreign(pool);
    world.see(with(
        node("n1"),
        json!({"metadata": {"labels": {"karpenter.sh/nodepool": "general"}}}),
    ));
    world.see(pod("api-1", "n1", "6Gi"));
    world.see(waiting("api-2", "6Gi"));
    // Less than `rolloutWait`, which only a pool that can grow gets.
    world.wait(6);
    let page = world.page();
    assert_contains(&page, "Karpenter adds no node beyond its `replicas: 1`");
    assert!(!page.contains("sees no limit"), "{page}");
}

#[test]
fn machines_that_never_came_get_a_page_and_no_more_replicas() {
    let mut world = filled(&machines("", 3), "7500Mi");
    world.wait(6);
    assert_contains(&world.page(), "already asks for 3 nodes, but only 2 exist");
}

#[test]
fn without_a_pool_in_git_a_person_gets_the_figures() {
    let mut world = filled("", "6Gi");
    world.see(waiting("api-3", "4Gi"));
    world.wait(6);
    let page = world.page();
    assert_contains(
        &page,
        "2 nodes in service; memory is at 100% of its allocatable capacity; 1 pod cannot be scheduled",
    );
    assert_contains(&page, "add nodes by hand");
}

#[test]
fn the_machine_deployment_of_another_cluster_is_not_grown() {
    let mut world = NodePool::with(2, KEEPER, &machines("", 2));
    world.see(pod("api-1", "n1", "6Gi"));
    world.see(pod("api-2", "n2", "6Gi"));
    world.see(waiting("api-3", "6Gi"));
    world.wait(6);
    assert_contains(&world.page(), "add nodes by hand");
}

#[test]
fn a_pod_with_a_low_priority_makes_room_for_a_waiting_one() {
    let mut world = filled("", "5Gi");
    world.see(with(
        pod("batch-1", "n2", "2Gi"),
        json!({"spec": {"priority": -10}}),
    ));
    world.see(pod("cart-1", "n1", "2Gi"));
    world.see(waiting("api-3", "3Gi"));
    world.wait(6);
    assert_eq!(world.operation(), "evict batch-1 from n2");
}

#[test]
fn a_page_for_a_nearly_full_pool_does_not_cover_pods_that_wait_later() {
    let high = |pod| with(pod, json!({"spec": {"priority": 10}}));
    let mut world = NodePool::of(2);
    world.see(high(pod("api-1", "n1", "5632Mi")));
    world.see(high(pod("api-2", "n2", "5632Mi")));
    world.see(pod("batch-1", "n2", "2Gi"));
    world.see(high(pod("cart-1", "n1", "2Gi")));
    world.wait(6);
    assert_contains(&world.page(), "memory is at 93% of its allocatable");
    let (warning, warned_at) = (world.incident().id, world.notices()[0].since);
    world.see(high(waiting("api-3", "2Gi")));
    world.wait(2);
    let failed = json!({"status": {"phase": "Failed"}});
    world.see(with(pod("api-3", "", "2Gi"), failed.clone()));
    world.wait(10);
    assert_eq!(world.incident().id, warning, "a short wait is no news");
    world.see(high(waiting("api-4", "2Gi")));
    world.wait(8);
    assert_eq!(world.operation(), "evict batch-1 from n2");
    world.see(with(pod("api-4", "", "2Gi"), failed));
    world.wait(6);
    assert_eq!(
        world.notices()[0].since,
        warned_at,
        "the warning is no news"
    );
}

#[test]
fn no_pod_is_evicted_whose_successor_would_take_the_room_again() {
    for batch in [&["1Gi"][..], &["1500Mi", "1500Mi"]] {
        let mut world = filled("", "5Gi");
        for (number, memory) in batch.iter().enumerate() {
            let low = json!({"spec": {"priority": -10}});
            world.see(with(pod(&format!("batch-{number}"), "n2", memory), low));
        }
        world.see(pod("cart-1", "n1", "2Gi"));
        world.see(waiting("api-3", "3Gi"));
        world.wait(6);
        assert_contains(&world.page(), "evicting pods would not make room");
    }
}

#[test]
fn a_pod_that_fits_on_no_empty_node_asks_for_none() {
    let mut world = filled(&machines("", 2), "1Gi");
    world.see(waiting("huge-1", "64Gi"));
    world.wait(10);
    assert_eq!(world.notices(), []);
}

/// The eviction of `batch-1` would make room for `api-3`, which waits.
fn crowded(waiting_pod: Value) -> NodePool {
    let mut world = filled("", "5Gi");
    world.see(with(
        pod("batch-1", "n2", "2Gi"),
        json!({"spec": {"priority": -10}}),
    ));
    world.see(pod("cart-1", "n1", "2Gi"));
    world.see(with(waiting("api-3", "3Gi"), waiting_pod));
    world
}

fn scale_up_for(uid: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "api-3.17", "namespace": "others"},
        "involvedObject": {"uid": uid}})
}

#[test]
fn a_scale_up_under_way_gets_its_time_before_any_eviction() {
    let mut world = crowded(json!({}));
    world.see_foreign(scale_up_for("uid-api-3"));
    world.wait(25);
    assert_eq!(world.notices(), []);
    world.wait(10);
    assert_eq!(world.operation(), "evict batch-1 from n2", "no node came");

    let mut world = crowded(json!({}));
    world.see_foreign(scale_up_for("uid-of-an-earlier-pod"));
    world.wait(6);
    assert_eq!(world.operation(), "evict batch-1 from n2");
}

#[test]
fn no_pod_is_evicted_for_one_that_needs_a_device() {
    let mut world = crowded(json!({"spec": {"resourceClaims": [{"name": "gpu"}]}}));
    world.wait(6);
    assert_contains(&world.page(), "evicting pods would not make room");
}

#[test]
fn a_node_group_of_a_cloud_is_full_only_once_its_autoscaler_cannot_grow_it() {
    let status = |groups: &[&str]| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "growableGroups": groups,
            "metadata": {"name": "cluster-autoscaler-status", "namespace": "kube-system"}})
    };
    let mut world = NodePool::of(0);
    world.see_foreign(status(&["eks-db-00cbe66c", "eks-web-4ecbd857"]));
    let labels = json!({"metadata": {"labels": {"eks.amazonaws.com/nodegroup": "web"}}});
    world.see(with(node("n1"), labels));
    world.see(pod("api-1", "n1", "7900Mi"));
    world.wait(40);
    assert_eq!(world.notices(), []);
    world.see_foreign(status(&["eks-db-00cbe66c"]));
    world.wait(6);
    assert_contains(&world.page(), "add nodes by hand");
}

#[test]
fn a_scale_down_pages_nobody() {
    let mut world = filled("", "7500Mi");
    for (key, effect) in [
        ("DeletionCandidateOfClusterAutoscaler", "PreferNoSchedule"),
        ("ToBeDeletedByClusterAutoscaler", "NoSchedule"),
    ] {
        let taint = json!({"spec": {"taints": [{"key": key, "effect": effect}]}});
        world.see(with(node("n3"), taint));
        world.wait(40);
        assert_eq!(world.notices(), [], "{key}");
    }
}

#[test]
fn a_candidate_for_scale_down_takes_the_pods_of_a_drained_node() {
    let mut world = NodePool::of(1);
    let taint =
        json!({"key": "DeletionCandidateOfClusterAutoscaler", "effect": "PreferNoSchedule"});
    world.see(with(node("n2"), json!({"spec": {"taints": [taint]}})));
    world.see(pod("api-1", "n1", "1Gi"));
    world.press("n1", "MemoryPressure");
    assert_eq!(world.operation(), "drain n1");
}

#[test]
fn placeholders_neither_fill_a_pool_nor_wait_for_it() {
    let placeholder = |pod| with(pod, json!({"spec": {"priority": -1}}));
    let mut world = filled("", "4Gi");
    world.see(placeholder(pod("spare-1", "n1", "4Gi")));
    world.see(placeholder(pod("spare-2", "n2", "4Gi")));
    world.see(placeholder(waiting("spare-3", "4Gi")));
    world.wait(40);
    assert_eq!(world.notices(), []);
}
