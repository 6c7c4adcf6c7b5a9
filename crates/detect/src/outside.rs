//! Causes that no commit has: nodes that are not ready, no room in the cluster, a registry that does not answer.
//!
//! Guarantees: a commit that asks for something new, such as more memory or another registry, is not excused by it.

use crate::container::ContainerStatus;
use crate::view::{Age, WorkloadView, condition, is_ready};
use regraft_model::Object;
use regraft_model::object::{CONTAINER_PLACEMENT, PLACEMENT};
use regraft_model::text::{one_line, truncate};
use serde_json::Value;

/// Longest quote of a scheduler or registry, in bytes.
const MAX_QUOTE_BYTES: usize = 160;
/// Taints that nodes get when something is wrong with them begin so.
const TROUBLE_TAINT: &str = "node.kubernetes.io/";
/// What a registry's trouble looks like, in the words of container runtimes; a missing image reads otherwise.
const REGISTRY_TROUBLE: &[&str] = &[
    "connection refused",
    "connection reset",
    "i/o timeout",
    "deadline exceeded",
    "handshake timeout",
    "no such host",
    "service unavailable",
    "bad gateway",
    "internal server error",
    "toomanyrequests",
    "too many requests",
    "unexpected eof",
];

/// What else is in the cluster of a workload.
#[derive(Clone, Debug, Default)]
pub struct Surroundings<'a> {
    /// Its nodes; none where they may not be seen.
    pub nodes: Vec<&'a Object>,
    /// Its pods. Only those count in which a container waits to start.
    pub pods: Vec<&'a Object>,
}

/// Why the pods of the newest template that are not ready cannot be put down to a commit, when that holds for each of
/// them.
pub fn outside_cause(view: &WorkloadView<'_>, around: &Surroundings<'_>) -> Option<String> {
    let mut first = None;
    let unready = view
        .live_pods()
        .filter(|pod| view.age(pod) == Age::Newest && !is_ready(pod));
    for pod in unready {
        let cause = sick_node(pod, around)
            .or_else(|| no_room(view, pod, around))
            .or_else(|| silent_registry(view, pod, around))?;
        first.get_or_insert(cause);
    }
    first
}

fn sick_node(pod: &Object, around: &Surroundings<'_>) -> Option<String> {
    let name = pod.text("/spec/nodeName");
    let node = around.nodes.iter().find(|node| node.name() == name)?;
    (!is_ready(node)).then(|| format!("node {name} is not ready"))
}

/// A pod that finds no node, though it asks for nothing that the version before did not ask for.
fn no_room(view: &WorkloadView<'_>, pod: &Object, around: &Surroundings<'_>) -> Option<String> {
    let scheduled = condition(pod, "PodScheduled")?;
    if scheduled["status"] != "False" {
        return None;
    }
    let demand = |set: &Object| demand(&set.0["spec"]["template"]["spec"]);
    let newest = view.newest_replica_set()?;
    let before = *view.older_replica_sets().first()?;
    if demand(newest) != demand(before) {
        return None;
    }
    let said = one_line(scheduled["message"].as_str().unwrap_or_default());
    let said = truncate(&said, MAX_QUOTE_BYTES);
    let missing = match around.nodes.iter().find(|node| is_out_of_service(node)) {
        Some(node) => format!("; node {} is out of service", node.name()),
        None => String::new(),
    };
    Some(format!(
        "pods find no node, and ask for no more than before: {said}{missing}"
    ))
}

fn is_out_of_service(node: &Object) -> bool {
    let has_trouble = |taint: &Value| {
        let key = taint["key"].as_str().unwrap_or_default();
        key.starts_with(TROUBLE_TAINT) && key != "node.kubernetes.io/unschedulable"
    };
    !is_ready(node) || node.list("/spec/taints").iter().any(has_trouble)
}

/// What a template asks of the scheduler.
fn demand(spec: &Value) -> Vec<Value> {
    let mut demand: Vec<Value> = PLACEMENT.iter().map(|field| spec[field].clone()).collect();
    for containers in ["containers", "initContainers"] {
        for container in spec[containers].as_array().into_iter().flatten() {
            let fields = CONTAINER_PLACEMENT.iter();
            demand.extend(fields.map(|field| container[field].clone()));
        }
    }
    demand
}

/// A registry that fails in other workloads as well, and that the version before came from too.
fn silent_registry(
    view: &WorkloadView<'_>,
    pod: &Object,
    around: &Surroundings<'_>,
) -> Option<String> {
    let registry = troubled_registry(pod)?;
    let before = view.older_replica_sets();
    let is_known = before.iter().any(|set| {
        let containers = set.list("/spec/template/spec/containers").iter();
        containers
            .filter_map(|container| container["image"].as_str())
            .any(|image| registry_of(image) == registry)
    });
    let own = |other: &Object| view.pods.iter().any(|pod| pod.uid() == other.uid());
    let is_shared = around
        .pods
        .iter()
        .any(|other| !own(other) && troubled_registry(other) == Some(registry));
    (is_known && is_shared).then(|| format!("registry {registry} fails for other workloads too"))
}

/// The registry that a pod waits for, when its runtime speaks of trouble and not of a missing image.
fn troubled_registry(pod: &Object) -> Option<&str> {
    ContainerStatus::of(pod).find_map(|container| {
        let waiting = &container.status["state"]["waiting"];
        let message = waiting["message"].as_str()?.to_lowercase();
        let is_trouble = matches!(
            waiting["reason"].as_str(),
            Some("ErrImagePull" | "ImagePullBackOff" | "RegistryUnavailable")
        ) && REGISTRY_TROUBLE.iter().any(|words| message.contains(words));
        let image = container.status["image"].as_str()?;
        is_trouble.then(|| registry_of(image))
    })
}

/// The host of an image's name, as container runtimes read it.
fn registry_of(image: &str) -> &str {
    match image.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => host,
        _ => "docker.io",
    }
}
