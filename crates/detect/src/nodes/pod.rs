//! One pod, reduced to what it asks of a node.

use super::node::{DISK, MEMORY, quote, text};
use super::resources::Resources;
use crate::container::{ContainerStatus, time};
use crate::view::{condition, is_ready};
use regraft_model::operation::{Incarnation, protection_of, stays_with_node};
use regraft_model::workload::{DEPLOYMENT, Pods, WorkloadKind};
use regraft_model::{Object, ObjectKey, Timestamp, quantity};
use serde_json::{Value, json};

/// The priority of `system-cluster-critical`; no class that people make reaches it.
const SYSTEM_CRITICAL: i64 = 2_000_000_000;
/// The resources that regraft counts, or that every node has.
const ORDINARY: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];

/// A pod that has not finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    pub(super) uid: Box<str>,
    /// The kind and name of its Deployment, or else of its controller.
    owner: (Box<str>, Box<str>),
    pub(super) priority: i64,
    pub(super) requests: Resources,
    /// Its selector, affinities and tolerations; none for most pods.
    pub(super) placement: Option<Box<Value>>,
    /// Whether a drain would move it: it does not belong to its node, and is not terminating.
    pub(super) moves: bool,
    /// Why regraft never evicts it.
    pub(super) protection: Option<&'static str>,
    pub(super) has_claims: bool,
    /// Whether it asks for a device, such as a GPU.
    pub(super) has_devices: bool,
    is_stateless: bool,
    /// Whether it is ready, and whether a container of it waits. A change of either may make its node a bad one.
    pub(super) state: (bool, bool),
}

/// A pod that the kubelet has evicted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Eviction {
    pub(super) workload: ObjectKey,
    pub(super) at: Timestamp,
    /// The word for the resource that was short.
    pub(super) resource: &'static str,
    pub(super) used_bytes: i64,
}

impl Pod {
    pub(super) fn of(pod: &Object) -> Self {
        let spec = &pod.0["spec"];
        let volumes = pod.list("/spec/volumes");
        let has_volume = |kind: &str| volumes.iter().any(|volume| volume.get(kind).is_some());
        let has_claims = has_volume("persistentVolumeClaim");
        let workload = workload_of(pod);
        let is_placed = ["nodeSelector", "affinity", "tolerations"]
            .iter()
            .any(|field| !spec[field].is_null());
        let placement = || json!({"selector": spec["nodeSelector"], "affinity": spec["affinity"], "tolerations": spec["tolerations"]});
        let mut waiting =
            ContainerStatus::of(pod).filter_map(|container| container.waiting_reason());
        Self {
            uid: pod.uid().into(),
            priority: pod.number("/spec/priority").unwrap_or_default(),
            requests: requests_of(pod),
            placement: is_placed.then(|| Box::new(placement())),
            moves: !stays_with_node(pod) && pod.text("/metadata/deletionTimestamp").is_empty(),
            protection: protection_of(pod),
            has_claims,
            has_devices: has_devices(pod),
            is_stateless: workload.workload_kind().pods == Pods::Interchangeable
                && !has_claims
                && !has_volume("hostPath"),
            state: (
                is_ready(pod),
                waiting.any(|reason| reason != "ContainerCreating"),
            ),
            owner: (workload.kind.into(), workload.name.into()),
        }
    }

    /// Whether regraft may evict it to help other pods.
    pub(super) fn is_expendable(&self) -> bool {
        self.moves && self.is_stateless && self.protection.is_none() && !self.is_critical()
    }

    /// Whether it only holds room for an autoscaler. Any ordinary pod preempts it.
    pub(super) fn is_placeholder(&self) -> bool {
        self.priority < 0
    }

    pub(super) fn is_critical(&self) -> bool {
        self.priority >= SYSTEM_CRITICAL
    }

    /// Its workload, given its own key.
    pub(super) fn workload(&self, key: &ObjectKey) -> ObjectKey {
        workload(&self.owner.0, &key.namespace, &self.owner.1)
    }

    pub(super) fn incarnation(&self, key: &ObjectKey) -> Incarnation {
        Incarnation {
            namespace: key.namespace.clone(),
            name: key.name.clone(),
            uid: self.uid.to_string(),
        }
    }
}

impl Eviction {
    /// From the kubelet's message: `The node was low on resource: memory. ... Container web was using 2Gi, request is 0, ...`.
    pub(super) fn of(pod: &Object) -> Option<Self> {
        let message = pod.text("/status/message");
        let (_, short) = message.split_once("low on resource: ")?;
        let resource = match short.split(['.', ' ']).next()? {
            "memory" => MEMORY,
            "ephemeral-storage" | "inodes" => DISK,
            _ => return None,
        };
        let amounts = message.split("was using ").skip(1);
        let amounts = amounts.filter_map(|rest| quantity::parse(rest.split([',', ' ']).next()?));
        let conditions = pod.list("/status/conditions").iter();
        Some(Self {
            workload: workload_of(pod),
            at: conditions
                .filter_map(|condition| time(&condition["lastTransitionTime"]))
                .max()?,
            resource,
            used_bytes: amounts.sum::<f64>() as i64,
        })
    }
}

/// The scheduler's message, if a pod waits because the nodes are full. A pod for which it preempts others needs no help.
pub(super) fn lack_of_room(pod: &Object) -> Option<String> {
    let scheduled =
        condition(pod, "PodScheduled").filter(|scheduled| scheduled["status"] == "False")?;
    let message = text(&scheduled["message"]);
    let is_full = ["Insufficient cpu", "Insufficient memory", "Too many pods"];
    let is_full = is_full.iter().any(|phrase| message.contains(phrase));
    (is_full && pod.text("/status/nominatedNodeName").is_empty()).then(|| quote(message))
}

/// Whether a pod claims a device by dynamic resource allocation, or requests a resource that regraft does not count.
fn has_devices(pod: &Object) -> bool {
    let containers = pod.list("/spec/containers").iter();
    let requesters = containers
        .chain(pod.list("/spec/initContainers"))
        .chain([&pod.0["spec"]]);
    let requests =
        requesters.filter_map(|requester| requester["resources"]["requests"].as_object());
    let mut names = requests.flatten().map(|(name, _)| name.as_str());
    !pod.list("/spec/resourceClaims").is_empty() || names.any(|name| !ORDINARY.contains(&name))
}

/// As the scheduler counts. A request of the whole pod replaces those of its containers, and the runtime's overhead is added.
fn requests_of(pod: &Object) -> Resources {
    let of = |requester: &Value| Resources::of(&requester["resources"]["requests"]);
    let (mut sidecars, mut init_peak) = (Resources::default(), Resources::default());
    for container in pod.list("/spec/initContainers") {
        // An init container runs beside the sidecars that started before it.
        let running = sidecars + of(container);
        init_peak = init_peak.each(running, i64::max);
        if container["restartPolicy"] == "Always" {
            sidecars = running;
        }
    }
    let containers: Resources = pod.list("/spec/containers").iter().map(of).sum();
    let of_containers = (containers + sidecars).each(init_peak, i64::max);
    let spec = &pod.0["spec"];
    let requested = of(spec).each(
        of_containers,
        |whole, parts| if whole > 0 { whole } else { parts },
    );
    Resources {
        pods: 1,
        ..requested + Resources::of(&spec["overhead"])
    }
}

fn workload_of(pod: &Object) -> ObjectKey {
    let (kind, name, _) = pod.controller().unwrap_or(("Pod", pod.name(), ""));
    let hash = pod
        .label("pod-template-hash")
        .filter(|_| pod.replica_set().is_some());
    match hash.and_then(|hash| name.strip_suffix(hash)?.strip_suffix('-')) {
        Some(name) => DEPLOYMENT.key(pod.namespace(), name),
        None => workload(kind, pod.namespace(), name),
    }
}

fn workload(kind: &str, namespace: &str, name: &str) -> ObjectKey {
    ObjectKey {
        group: WorkloadKind::named(kind).group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}
