//! Makes the clusters show their ailments, once a second, and lets people answer proposals.

use super::manifests::{API, API_MEMORY, BATCH, CLAIM, POOL, WARD};
use super::{Ailment, Kind, NODES};
use crate::kube::{Cluster, key, rfc3339};
use crate::plant::PlantedBug;
use crate::world::{Occurrence, World};
use regraft_model::incident::Phase;
use regraft_model::{Object, Timestamp};
use regraft_state::command::Command;
use regraft_state::memo::MemoWrite;
use serde_json::{Value, json};

const INTERVAL_MS: i64 = 1_000;
/// How long a container with too little memory runs.
const RUNS_FOR_MS: i64 = 20_000;
/// Pause between two changes of an autoscaler.
const SCALES_EVERY_MS: i64 = 4_000;
/// The namespace of pods that no application has.
const OTHERS: &str = "others";

impl World {
    pub(crate) fn tend(&mut self) {
        self.after(INTERVAL_MS, Occurrence::Tend);
        let now = self.now;
        for number in 0..self.ailments.all.len() {
            self.begin_ailment(number);
        }
        for number in 0..self.clusters.len() {
            let cluster = &mut self.clusters[number];
            if !cluster.up {
                continue;
            }
            let version = cluster.version();
            let ailing: Vec<&Ailment> = self.ailments.at(number, now).collect();
            for node in 1..=NODES {
                show_node(cluster, node, &ailing, now);
            }
            show_strangers(cluster, &ailing, now);
            show_statuses(cluster, &ailing, now);
            end_containers(cluster, &ailing, now);
            let bad = ailing.iter().find(|it| it.kind == Kind::BadNode);
            cluster.bad_node = bad.and_then(|it| it.victim.clone());
            if cluster.version() != version || cluster.bad_node.is_some() {
                self.spread_changes(number);
                self.wake_controllers(number, now + 20);
            }
        }
        self.answer_ward();
    }

    /// Chooses the victim of an ailment whose time has come.
    fn begin_ailment(&mut self, number: usize) {
        let ailment = &self.ailments.all[number];
        if ailment.victim.is_some() || !(ailment.from..ailment.until).contains(&self.now) {
            return;
        }
        let (kind, cluster) = (ailment.kind, &self.clusters[ailment.cluster]);
        let pods: Vec<&Object> = cluster
            .pods_of(WARD, if kind == Kind::Crowded { BATCH } else { API })
            .collect();
        let node_of = |pod: &Object| pod.text("/spec/nodeName").to_owned();
        let company = |pod: &&&Object| pods.iter().filter(|it| node_of(it) == node_of(pod)).count();
        let Some(pod) = pods.iter().max_by_key(company) else {
            return;
        };
        let victim = match kind {
            Kind::Leak | Kind::Intruded | Kind::Noisy => pod.name().to_owned(),
            _ => node_of(pod),
        };
        let cluster = cluster.name.clone();
        self.note(format!("{kind:?} begins in {cluster}: {victim}"));
        if matches!(kind, Kind::Intruded | Kind::Noisy) {
            let is_critical =
                kind == Kind::Intruded || self.is_planted(PlantedBug::NoiseIsIntrusion);
            let priority = if is_critical { "Critical" } else { "Warning" };
            let event = json!({"rule": "Shell in container", "priority": priority, "pod": victim, "at": Timestamp(self.now)});
            self.say(Command::WriteMemo(MemoWrite {
                key: format!("security/{cluster}/{WARD}"),
                expected: None,
                text: Some(json!({"events": [event]}).to_string()),
            }));
        }
        self.ailments.all[number].victim = Some(victim);
    }

    /// People approve or forbid a proposal within some seconds. Once faults are over, they want none.
    fn answer_ward(&mut self) {
        let incidents = self.raft.view.incidents.values();
        let mut proposed =
            incidents.filter(|it| it.application.as_str() == WARD && it.phase == Phase::Proposed);
        let found =
            proposed.find_map(|it| Some((it.id.clone(), it.plan.as_ref()?.diff_hash.clone())));
        let Some((incident, diff_hash)) = found.filter(|_| self.ailments.rng.chance(25)) else {
            return;
        };
        match !self.is_calm && (self.ailments.is_plain || self.ailments.rng.chance(85)) {
            true => self.say(Command::Approve {
                incident,
                diff_hash,
            }),
            false => self.forbid(incident),
        }
    }
}

fn show_node(cluster: &mut Cluster, number: usize, ailing: &[&Ailment], now: i64) {
    let name = format!("node-{number}");
    let is_hit = |it: &&&Ailment| {
        it.victim.as_ref() == Some(&name) || (it.kind == Kind::Outage && number > 2)
    };
    let trouble = ailing.iter().filter(is_hit).find_map(|it| {
        let is_relieved = !it.persists
            && cluster
                .pods_of(WARD, BATCH)
                .all(|pod| pod.text("/spec/nodeName") != name);
        let (kind, status) = match it.kind {
            Kind::Crowded if is_relieved => return None,
            Kind::MemoryPressure | Kind::Crowded => ("MemoryPressure", "True"),
            Kind::DiskPressure => ("DiskPressure", "True"),
            Kind::NodeDown | Kind::Blip | Kind::Outage => ("Ready", "Unknown"),
            _ => return None,
        };
        Some(json!({"type": kind, "status": status, "lastTransitionTime": rfc3339(it.from)}))
    });
    let is_down = trouble.as_ref().is_some_and(|it| it["type"] == "Ready");
    let ready = (!is_down).then(|| json!({"type": "Ready", "status": "True"}));
    let known = cluster.objects.get(&key("", "Node", "", &name)).cloned();
    let mut node = known.unwrap_or_else(|| {
        let machine = json!({
            "cluster.x-k8s.io/owner-kind": "MachineSet",
            "cluster.x-k8s.io/owner-name": format!("{POOL}-x7k2p"),
            "cluster.x-k8s.io/cluster-namespace": WARD,
        });
        let labels = json!({"kubernetes.io/hostname": name});
        Object(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels, "annotations": machine}, "spec": {}}))
    });
    node.0["status"] = json!({
        "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"},
        "conditions": Vec::from_iter(ready.into_iter().chain(trouble)),
    });
    cluster.put(node, now);
}

/// A pod that fits only on its own node, or on none.
fn show_strangers(cluster: &mut Cluster, ailing: &[&Ailment], now: i64) {
    let running = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]});
    let waiting = json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable",
        "message": "0/5 nodes are available: 5 Insufficient cpu."}]});
    let wanted = ailing.iter().find_map(|it| {
        let node = it.victim.as_ref()?;
        let (spec, status, cpu) = match it.kind {
            Kind::Crowded => (json!({"nodeName": node, "volumes": [{"name": "data", "hostPath": {"path": "/data"}}], "nodeSelector": {"kubernetes.io/hostname": node}}), &running, "1"),
            Kind::NoRoom => (json!({}), &waiting, "4"),
            Kind::Misplaced => (json!({"nodeSelector": {"accelerator": "none"}}), &waiting, "4"),
            _ => return None,
        };
        let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "ledger-b7c4d", "uid": "ledger", "controller": true});
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": spec, "status": status,
            "metadata": {"name": "ledger-b7c4d-x", "namespace": OTHERS, "ownerReferences": [owner]}});
        pod["spec"]["containers"] = json!([{"name": "main", "resources": {"requests": {"cpu": cpu}}}]);
        Some(Object(pod))
    });
    match wanted {
        Some(pod) => cluster.put(pod, now),
        None => cluster.remove(&key("", "Pod", OTHERS, "ledger-b7c4d-x")),
    }
}

/// The controllers of the autoscaler, the claim and the machines.
fn show_statuses(cluster: &mut Cluster, ailing: &[&Ailment], now: i64) {
    let mut show = |group, kind, name, status: &dyn Fn(&Value) -> Value| {
        if let Some(mut object) = cluster.objects.get(&key(group, kind, WARD, name)).cloned() {
            object.0["status"] = status(&object.0["spec"]);
            cluster.put(object, now);
        }
    };
    show(
        "",
        "PersistentVolumeClaim",
        CLAIM,
        &|spec| json!({"phase": "Bound", "capacity": spec["resources"]["requests"]}),
    );
    show(
        "cluster.x-k8s.io",
        "MachineDeployment",
        POOL,
        &|spec| json!({"phase": "Running", "conditions": [], "replicas": spec["replicas"], "readyReplicas": spec["replicas"]}),
    );
    show("autoscaling", "HorizontalPodAutoscaler", BATCH, &|spec| {
        let mut status = json!({"desiredReplicas": 1, "conditions": [{"type": "AbleToScale", "status": "True"}]});
        for ailment in ailing.iter().filter(|_| spec["behavior"].is_null()) {
            let step = (now - ailment.from) / SCALES_EVERY_MS;
            status["desiredReplicas"] = match ailment.kind {
                Kind::Thrash => 2 + step % 2 * 6,
                Kind::Ramp => 2 + step,
                _ => continue,
            }
            .into();
            status["lastScaleTime"] = rfc3339(ailment.from + step * SCALES_EVERY_MS).into();
        }
        status
    });
}

fn end_containers(cluster: &mut Cluster, ailing: &[&Ailment], now: i64) {
    let Some(ailment) = ailing
        .iter()
        .find(|it| matches!(it.kind, Kind::Tight | Kind::Fragile))
    else {
        return;
    };
    let is_due = |pod: &&Object| {
        pod.text("/spec/containers/0/resources/limits/memory") == API_MEMORY
            && !pod
                .text("/status/containerStatuses/0/state/running/startedAt")
                .is_empty()
            && cluster
                .started(&pod.key())
                .is_some_and(|it| now >= it.max(ailment.from) + RUNS_FOR_MS)
    };
    // It is always the same pod, so the others keep serving.
    let pod = cluster
        .pods_of(WARD, API)
        .next()
        .filter(is_due)
        .map(Object::key);
    match (pod, ailment.kind) {
        (Some(pod), Kind::Tight) => cluster.run_out_of_memory(&pod, now),
        (Some(pod), _) => cluster.crash(&pod, now),
        (None, _) => {}
    }
}
