//! Trouble of nodes gets the mildest answer that helps, and none where the cluster cannot spare the node.

use crate::desk::{listed, target};
use crate::yard::{KEEPER, Yard, node, pod, says, with};
use regraft_engine::{Event, Moment};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::config::MetricsSpec;
use regraft_model::measure::{Metric, Series};
use regraft_model::time::Timestamp;
use regraft_model::{Cause, Guard};
use serde_json::{Value, json};

const MEMORY: &str = "MemoryPressure";

fn ranked(name: &str, memory: &str, priority: i64) -> Value {
    with(
        pod(name, "n1", memory),
        json!({"spec": {"priority": priority}}),
    )
}

fn evicted(yard: &Yard, name: &str, resource: &str, used: &str) -> Value {
    let message = format!(
        "The node was low on resource: {resource}. Threshold quantity: 100Mi, available: 12Ki. Container c was using {used}, \
         request is 0, has larger consumption of {resource}. "
    );
    let at = Timestamp(yard.desk.now).to_rfc3339();
    let status = json!({"phase": "Failed", "reason": "Evicted", "message": message,
        "conditions": [{"type": "DisruptionTarget", "status": "True", "lastTransitionTime": at}]});
    with(pod(name, "n1", "100Mi"), json!({"status": status}))
}

fn deployment(name: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{selector: {{matchLabels: {{a: b}}}}, \
         template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, image: i}}]}}}}}}}}"
    )
}

fn crashing(name: &str, node: &str) -> Value {
    let status = json!({"conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": "c", "restartCount": 5, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]});
    with(pod(name, node, "100Mi"), json!({"status": status}))
}

#[test]
fn a_node_that_is_short_of_memory_is_drained_in_its_own_cluster() {
    let mut yard = Yard::of(3);
    yard.sees(pod("api-1", "n1", "5Gi"));
    yard.sees(pod("cart-1", "n1", "2Gi"));
    yard.press("n1", MEMORY);
    assert_eq!(yard.operation(), "drain n1");
    assert_eq!(yard.cause(), Cause::Node);
    let plan = yard.incident().plan.unwrap();
    assert_eq!(plan.action.operation().unwrap().clusters, ["eu".into()]);
    for guard in [Guard::HandsOff, Guard::Nodes] {
        assert!(plan.guards.iter().any(|it| it.guard == guard), "{guard}");
    }
    says(&plan.message, "node n1 is short of memory");
}

#[test]
fn without_the_duty_regraft_touches_no_node() {
    let mut yard = Yard::with(3, "confirmFor: 3s", "");
    yard.press("n1", MEMORY);
    assert_eq!(yard.notices(), []);
    assert!(yard.desk.view().incidents.is_empty());
}

#[test]
fn nodes_that_regraft_cannot_watch_are_no_evidence() {
    let mut yard = Yard::of(3);
    yard.sees(yard.ailing("n1", MEMORY, "True"));
    yard.tell(ClusterEvent::Unseen {
        kind: KindVersion::new("v1", "Node"),
        reason: "forbidden".to_owned(),
    });
    yard.wait(20);
    assert!(yard.desk.view().incidents.is_empty());
}

#[test]
fn a_node_is_cordoned_only_after_it_has_been_down_for_five_minutes() {
    let mut yard = Yard::of(3);
    yard.sees(yard.ailing("n1", "Ready", "Unknown"));
    yard.wait(120);
    yard.sees(node("n1"));
    yard.wait(200);
    yard.sees(yard.ailing("n1", "Ready", "Unknown"));
    yard.wait(298);
    assert!(yard.desk.view().incidents.is_empty());
    yard.wait(5);
    assert_eq!(yard.operation(), "cordon n1");
}

#[test]
fn a_gap_in_the_watch_pages_again_only_if_the_node_was_well_in_between() {
    for (was_well, incidents) in [(false, 1), (true, 2)] {
        let mut yard = Yard::of(1);
        yard.press("n1", MEMORY);
        says(&yard.page(), "no other healthy node");
        let (kind, reason) = (KindVersion::new("v1", "Node"), "timed out".to_owned());
        yard.tell(ClusterEvent::Unseen { kind, reason });
        yard.wait(5);
        if was_well {
            yard.sees(yard.ailing("n1", MEMORY, "True"));
        }
        yard.tell(listed(KindVersion::new("v1", "Node")));
        yard.wait(10);
        assert_eq!(yard.desk.view().incidents.len(), incidents);
    }
}

#[test]
fn a_longer_confirmation_lengthens_the_wait_for_a_node() {
    let mut yard = Yard::with(3, "duties: [nodes], confirmFor: 4m", "");
    yard.sees(yard.ailing("n1", "Ready", "Unknown"));
    yard.wait(598);
    assert_eq!(yard.notices(), []);
    yard.wait(5);
    assert_eq!(yard.operation(), "cordon n1");
}

#[test]
fn a_full_disk_gets_a_cordon_that_names_the_writer() {
    let mut yard = Yard::of(3);
    yard.sees(pod("api-1", "n1", "1Gi"));
    yard.sees(evicted(&yard, "old-1", "ephemeral-storage", "90Gi"));
    yard.wait(120);
    yard.sees(evicted(&yard, "logger-1", "ephemeral-storage", "30Gi"));
    yard.sees(evicted(&yard, "cart-1", "ephemeral-storage", "12Ki"));
    yard.press("n1", "DiskPressure");
    assert_eq!(yard.operation(), "cordon n1");
    says(
        &yard.notices()[0].evidence,
        "others/logger had written 30720 MiB",
    );
}

#[test]
fn a_noisy_neighbour_is_moved_and_its_victims_stay() {
    let mut yard = Yard::of(3);
    yard.sees(pod("api-1", "n1", "2Gi"));
    yard.sees(pod("batch-1", "n1", "100Mi"));
    yard.sees(evicted(&yard, "batch-2", "memory", "5Gi"));
    yard.press("n1", MEMORY);
    assert_eq!(yard.operation(), "evict batch-1 from n1");
    assert_eq!(yard.cause(), Cause::Neighbour);
}

fn batch_uses(yard: &mut Yard, gibibytes: f64) {
    let series = |(metric, value)| Series {
        namespace: "shop".to_owned(),
        controller: "batch-5d4f9".to_owned(),
        metric,
        values: vec![(Timestamp(yard.desk.now), value)],
    };
    let values = [
        (Metric::Memory, gibibytes * 1024f64.powi(3)),
        (Metric::Cpu, 1.0),
        (Metric::Pods, 1.0),
    ];
    let outcome = Ok(values.map(series).into());
    yard.desk.tell(Event::Measured {
        cluster: "eu".into(),
        spec: MetricsSpec::default(),
        moment: Moment::Now,
        outcome,
    });
}

#[test]
fn metrics_name_a_noisy_neighbour_even_if_they_come_after_the_pressure() {
    let (evict, drain) = ("evict batch-1 from n1", "drain n1");
    for (before, after, expected) in [(5.0, 5.0, evict), (1.0, 5.0, evict), (1.0, 1.0, drain)] {
        let mut yard = Yard::with(3, KEEPER, &deployment("batch"));
        yard.sees(pod("api-1", "n1", "2Gi"));
        yard.sees(with(
            pod("batch-1", "n1", "100Mi"),
            json!({"metadata": {"namespace": "shop"}}),
        ));
        batch_uses(&mut yard, before);
        yard.press("n1", MEMORY);
        assert_eq!(yard.commits.is_empty(), before < 2.0);
        for _ in 0..25 {
            if yard.commits.is_empty() {
                batch_uses(&mut yard, after);
                yard.wait(5);
            }
        }
        assert_eq!(yard.operation(), expected);
    }
}

#[test]
fn without_room_for_a_drain_only_a_few_stateless_pods_with_a_low_priority_leave() {
    let mut yard = Yard::of(2);
    yard.sees(pod("big-1", "n2", "5Gi"));
    yard.sees(ranked("api-1", "4Gi", 100));
    yard.sees(ranked("dns-1", "100Mi", 2_000_000_000));
    for (name, priority) in [("a-1", 3), ("b-1", 2), ("c-1", 1), ("d-1", 4)] {
        yard.sees(ranked(name, "100Mi", priority));
    }
    let owner = |kind| json!({"metadata": {"ownerReferences": [{"kind": kind, "name": "o", "uid": "o", "controller": true}]}});
    let claim = json!({"spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}});
    for (name, more) in [
        ("agent-1", owner("DaemonSet")),
        ("db-0", owner("StatefulSet")),
        ("files-1", claim),
    ] {
        yard.sees(with(ranked(name, "100Mi", 0), more));
    }
    yard.press("n1", MEMORY);
    assert_eq!(yard.operation(), "evict c-1, b-1, a-1 from n1");
    let rejected = yard.incident().plan.unwrap().rejected;
    says(
        &rejected[0].message,
        "no other node has room for a pod of Deployment.apps others/api",
    );
}

#[test]
fn a_drain_needs_a_node_that_each_pod_may_run_on() {
    let required = |affinity: &str, rule: Value| json!({"spec": {"affinity": {(affinity): {"requiredDuringSchedulingIgnoredDuringExecution": rule}}}});
    let on = |operator: &str, host: &str| {
        let expression =
            json!({"key": "kubernetes.io/hostname", "operator": operator, "values": [host]});
        required(
            "nodeAffinity",
            json!({"nodeSelectorTerms": [{"matchExpressions": [expression]}]}),
        )
    };
    let selects = |host: &str| json!({"spec": {"nodeSelector": {"kubernetes.io/hostname": host}}});
    let tolerant = json!({"spec": {"tolerations": [{"key": "team", "operator": "Exists"}]}});
    let apart = required(
        "podAntiAffinity",
        json!([{"topologyKey": "kubernetes.io/hostname"}]),
    );
    let claim = json!({"spec": {"volumes": [{"persistentVolumeClaim": {}}]}});
    let whole_pod = |memory: &str| json!({"spec": {"resources": {"requests": {"memory": memory}}}});
    let device =
        json!({"spec": {"containers": [{"resources": {"requests": {"nvidia.com/gpu": "1"}}}]}});
    let (no_room, kept) = (
        Some("no other node has room"),
        "cluster-autoscaler.kubernetes.io/safe-to-evict",
    );
    for (more, refusal) in [
        (selects("n2"), None),
        (selects("n1"), no_room),
        (selects("n3"), no_room),
        (with(selects("n3"), tolerant.clone()), None),
        (on("In", "n2"), None),
        (on("NotIn", "n2"), no_room),
        (apart.clone(), no_room),
        (with(apart, tolerant), None),
        (claim, no_room),
        (device, Some("regraft cannot tell")),
        (
            json!({"spec": {"resourceClaims": [{"name": "gpu"}]}}),
            Some("regraft cannot tell"),
        ),
        (
            json!({"spec": {"initContainers": [{"resources": {"requests": {"example.com/fpga": "1"}}}]}}),
            Some("regraft cannot tell"),
        ),
        (whole_pod("7Gi"), None),
        (whole_pod("7200Mi"), no_room),
        (
            with(
                whole_pod("7Gi"),
                json!({"spec": {"overhead": {"memory": "120Mi"}}}),
            ),
            no_room,
        ),
        (
            json!({"metadata": {"ownerReferences": []}}),
            Some("no controller would replace it"),
        ),
        (
            json!({"metadata": {"annotations": {(kept): "false"}}}),
            Some("safe-to-evict"),
        ),
    ] {
        let mut yard = Yard::of(1);
        yard.sees(with(
            node("n2"),
            json!({"metadata": {"labels": {"topology.kubernetes.io/zone": "b"}}}),
        ));
        yard.sees(with(
            node("n3"),
            json!({"spec": {"taints": [{"key": "team", "effect": "NoSchedule"}]}}),
        ));
        yard.sees(pod("api-2", "n2", "1Gi"));
        yard.sees(with(pod("api-1", "n1", "1Gi"), more));
        yard.press("n1", MEMORY);
        match refusal {
            Some(words) => says(&yard.page(), words),
            None => assert_eq!(yard.operation(), "drain n1"),
        }
    }
}

#[test]
fn a_node_on_which_several_workloads_fail_is_cordoned() {
    let mut yard = Yard::of(3);
    yard.sees(pod("api-2", "n2", "100Mi"));
    yard.sees(pod("cart-2", "n3", "100Mi"));
    yard.sees(crashing("api-1", "n1"));
    yard.sees(crashing("broken-1", "n1"));
    yard.sees(crashing("broken-2", "n2"));
    yard.wait(8);
    assert_eq!(yard.notices(), [], "one workload blames no node");
    yard.sees(crashing("cart-1", "n1"));
    yard.wait(6);
    assert_eq!(yard.operation(), "cordon n1");
    says(&yard.notices()[0].evidence, "others/api, others/cart");
}

#[test]
fn the_victims_of_a_node_are_no_storm_for_its_cordon_but_other_failures_are() {
    for fail_everywhere in [false, true] {
        let document = ["api", "cart"].map(deployment).join("\n---\n");
        let mut yard = Yard::with(3, &format!("{KEEPER}, stormWorkloads: 2"), &document);
        let own = |object| with(object, json!({"metadata": {"namespace": "shop"}}));
        for name in ["api", "cart"] {
            let set = format!("{name}-abc");
            let owner =
                json!([{"kind": "Deployment", "name": name, "uid": name, "controller": true}]);
            yard.sees(own(
                json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "spec": {"replicas": 2},
                "metadata": {"name": set, "uid": set, "ownerReferences": owner}}),
            ));
            let sibling = format!("{name}-2");
            yard.sees(own(match fail_everywhere {
                true => crashing(&sibling, "n2"),
                false => pod(&sibling, "n2", "100Mi"),
            }));
            yard.sees(own(crashing(
                &format!("{name}-1"),
                if fail_everywhere { "n3" } else { "n1" },
            )));
        }
        yard.press("n1", "DiskPressure");
        assert_eq!(yard.desk.view().statuses[&target()].findings.len(), 2);
        match fail_everywhere {
            true => {
                says(&yard.incident().waits_for, "a storm");
                assert_eq!(yard.commits, []);
            }
            false => assert_eq!(yard.operation(), "cordon n1"),
        }
    }
}

#[test]
fn a_node_with_the_same_name_in_another_cluster_is_another_node() {
    let mut yard = Yard::of(3);
    let cordoned = json!({"spec": {"unschedulable": true}});
    yard.sees(with(yard.ailing("n1", MEMORY, "True"), cordoned));
    yard.wait(6);
    says(&yard.incident().waits_for, "Node n1 in eu");
    let namesake = json!({"metadata": {"uid": "of-us"}});
    yard.connect_us(vec![
        with(yard.ailing("n1", MEMORY, "True"), namesake),
        node("n2"),
    ]);
    yard.wait(6);
    assert_eq!(yard.operation(), "drain n1");
    let action = yard.incident().plan.unwrap().action;
    assert_eq!(action.operation().unwrap().clusters, ["us".into()]);
}

#[test]
fn many_nodes_at_once_get_one_page_and_no_action() {
    for (nodes, zone_b, words) in [
        (9, 0, "2 of 9 nodes are unhealthy"),
        (20, 3, "2 of 3 nodes in zone b"),
    ] {
        let mut yard = Yard::with(nodes, &format!("{KEEPER}, nodeDownFor: 5s"), "");
        let zoned = |node: Value, number: usize| match number <= zone_b {
            true => with(
                node,
                json!({"metadata": {"labels": {"topology.kubernetes.io/zone": "b"}}}),
            ),
            false => node,
        };
        yard.sees(zoned(node("n3"), 3));
        for number in 1..=2 {
            yard.sees(zoned(
                yard.ailing(&format!("n{number}"), "Ready", "Unknown"),
                number,
            ));
        }
        yard.wait(60);
        says(&yard.page(), words);
        assert_eq!(
            (yard.cause(), yard.desk.view().incidents.len()),
            (Cause::Zone, 1)
        );
    }
}

#[test]
fn nodes_that_join_or_are_in_maintenance_make_no_outage() {
    let mut yard = Yard::with(4, &format!("{KEEPER}, nodeDownFor: 1s"), "");
    let born = json!({"metadata": {"creationTimestamp": Timestamp(yard.desk.now).to_rfc3339()}});
    yard.sees(with(yard.ailing("n5", "Ready", "False"), born));
    yard.sees(with(
        yard.ailing("n4", "Ready", "Unknown"),
        json!({"spec": {"unschedulable": true}}),
    ));
    yard.press("n1", MEMORY);
    assert_eq!(yard.operation(), "drain n1");
    assert!(yard.notices().iter().all(|it| it.workload.name != "n5"));
}

#[test]
fn regraft_never_takes_a_control_plane_node_or_the_last_one() {
    let role = json!({"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}});
    let group = json!({"metadata": {"labels": {"eks.amazonaws.com/nodegroup": "gpu"}}});
    for (nodes, more, words) in [
        (3, role, "it is a control-plane node"),
        (1, json!({}), "no other healthy node of its pool"),
        (3, group, "no other healthy node of its pool"),
    ] {
        let mut yard = Yard::of(nodes);
        yard.sees(with(yard.ailing("n1", "DiskPressure", "True"), more));
        yard.wait(6);
        says(&yard.page(), words);
    }
}

#[test]
fn a_second_node_waits_for_the_first_and_then_pages() {
    let mut yard = Yard::with(12, &format!("{KEEPER}, nodeDownFor: 8s"), "");
    yard.sees(yard.ailing("n2", "Ready", "Unknown"));
    yard.press("n1", MEMORY);
    assert_eq!(yard.operation(), "drain n1");
    yard.commits.clear();
    yard.wait(6);
    says(
        &yard.incident().waits_for,
        "regraft has cordoned node n1, and only one node",
    );
    let second = yard.incident().id;
    yard.wait(30);
    assert!(
        yard.commits
            .iter()
            .all(|it| !it.key.starts_with(second.as_str()))
    );
    says(
        &yard.incident().outcome.unwrap().message,
        "regraft leaves node n2 in eu alone",
    );
}

#[test]
fn pods_that_come_and_go_change_no_status() {
    let mut yard = Yard::of(1);
    yard.sees(pod("api-0", "n1", "7400Mi"));
    yard.press("n1", MEMORY);
    yard.wait(10);
    let proposed = yard.desk.proposed.len();
    for number in 1..20 {
        yard.sees(pod(&format!("api-{number}"), "n1", "1Mi"));
        yard.wait(1);
    }
    let since = &yard.desk.proposed[proposed..];
    assert!(
        !since
            .iter()
            .any(|it| matches!(it, regraft_state::command::Command::Report { .. })),
        "{since:?}"
    );
}
