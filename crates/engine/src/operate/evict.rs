//! Which pods an operation evicts, in which order, and which it leaves.
//!
//! Guarantees: pods end only through the Eviction API, so PodDisruptionBudgets hold. One pod of a controller ends at a time,
//! with or without a budget. The message names the pods that stay, and why.

use super::node::missing;
use super::scene::{Scene, Work, is_terminating};
use regraft_model::access::Access;
use regraft_model::apply::Act;
use regraft_model::boundary::Boundary;
use regraft_model::incident::Approval;
use regraft_model::operation::{Incarnation, protection_of, stays_with_node};
use regraft_model::text::counted;
use regraft_model::{Fleet, Object, ObjectKey, Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// How long a drain waits for a pod after its grace period. A node that is down never confirms the end.
const STUCK_AFTER: Seconds = Seconds(30);
/// How far the API server's clock may be ahead when it stamps a pod that came before the cordon.
const CLOCK_SKEW: Seconds = Seconds(10);
/// Most pods that a message names.
const MAX_NAMED: usize = 5;

/// Drains a node. Pods that came in spite of the cordon stay: their successors would come back too.
pub(super) fn all(scene: &Scene<'_>, node: &Incarnation, cordoned_at: Timestamp) -> Work {
    let observed = scene.site.observed;
    if observed.keeper.as_ref() != Some(&scene.site.application.name) {
        // Then the roster holds no pods, and every node would look empty.
        let message = "another application has the duty `nodes` in this cluster too; take it from one of them";
        return Work::Going(Vec::new(), message.to_owned());
    }
    let pods = observed.census.roster.pods_on(&node.name);
    let pods = pods.filter_map(|(key, _)| observed.live.get(key));
    let pods = pods.filter(|it| !stays_with_node(it));
    let is_late = |pod: &Object| {
        let created = Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp"));
        created > Some(cordoned_at.plus(CLOCK_SKEW))
    };
    let sorted = sort(scene, pods, |pod| {
        is_late(pod).then_some("it came after the cordon")
    });
    let name = &node.name;
    sorted.work(&format!("node {name} is drained"), &format!("node {name}"))
}

/// Evicts the named pods.
pub(super) fn named(scene: &Scene<'_>, node: &Incarnation, pods: &[Incarnation]) -> Work {
    if scene.site.live(node).is_none() {
        return Work::Failed(missing(scene, node));
    }
    let live = pods.iter().filter_map(|it| scene.site.live(it));
    let sorted = sort(scene, live, |pod| {
        match pod.text("/spec/nodeName") == node.name {
            true => stays_with_node(pod).then_some("it has finished, or belongs to the node"),
            false => Some("it runs on another node"),
        }
    });
    let name = &node.name;
    match sorted.work(
        &format!("the pods have left node {name}"),
        &format!("node {name}"),
    ) {
        Work::Done(_) if sorted.left.len() == pods.len() => Work::Failed(format!(
            "regraft may evict none of the pods{}",
            sorted.leftovers()
        )),
        work => work,
    }
}

/// The pods of an operation by their fate.
#[derive(Default)]
struct Sorted<'a> {
    to_evict: Vec<&'a Object>,
    ending: Vec<&'a Object>,
    /// With the reason.
    left: BTreeMap<ObjectKey, String>,
}

fn sort<'a>(
    scene: &Scene<'_>,
    pods: impl Iterator<Item = &'a Object>,
    stays: impl Fn(&Object) -> Option<&'static str>,
) -> Sorted<'a> {
    let mut sorted = Sorted::default();
    for pod in pods {
        let ends_at = Timestamp::parse_rfc3339(pod.text("/metadata/deletionTimestamp"));
        let why = match ends_at {
            Some(at) if scene.site.now >= at.plus(STUCK_AFTER) => {
                Some("it does not end, and regraft never forces that".to_owned())
            }
            Some(_) => None,
            None => stays(pod)
                .or_else(|| protection_of(pod))
                .map(str::to_owned)
                .or_else(|| limit(scene, pod)),
        };
        match why {
            Some(why) => drop(sorted.left.insert(pod.key(), why)),
            None if is_terminating(pod) => sorted.ending.push(pod),
            None => sorted.to_evict.push(pod),
        }
    }
    sorted
}

impl Sorted<'_> {
    fn work(&self, done: &str, place: &str) -> Work {
        let remaining = self.to_evict.len() + self.ending.len();
        if remaining == 0 {
            return Work::Done(format!("{done}{}", self.leftovers()));
        }
        let mut busy: BTreeSet<_> = self.ending.iter().map(|it| it.controller()).collect();
        let next = self
            .to_evict
            .iter()
            .filter(|it| busy.insert(it.controller()));
        let acts = next.map(|it| Act::Evict(Incarnation::of(it))).collect();
        let message = format!("{} to go on {place}", counted(remaining, "pod"));
        Work::Going(acts, message + &self.leftovers())
    }

    fn leftovers(&self) -> String {
        if self.left.is_empty() {
            return String::new();
        }
        let named = self.left.iter().take(MAX_NAMED);
        let named = named.map(|(key, why)| format!("{}/{} ({why})", key.namespace, key.name));
        let more = match self.left.len().saturating_sub(MAX_NAMED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!(
            "; regraft leaves {}{more}",
            named.collect::<Vec<_>>().join(", ")
        )
    }
}

/// The limit in `.regraft/` that keeps the operation from a pod.
fn limit(scene: &Scene<'_>, pod: &Object) -> Option<String> {
    let site = scene.site;
    let namespaces = Access {
        namespaces: site.application.access.namespaces.clone(),
        ..Access::default()
    };
    if namespaces.refusal(&pod.key()).is_some() {
        return Some("it is outside `allowedNamespaces`".to_owned());
    }
    let remedy = scene.operation().task.remedy();
    let fleets = site.target.sources.fleets();
    let mut boundaries = fleets.flat_map(|fleet| {
        let all = fleet.boundaries.iter();
        all.filter(move |(_, it)| covers(scene, fleet, it, pod))
    });
    boundaries.find_map(|(name, boundary)| {
        if boundary
            .allow
            .as_ref()
            .is_some_and(|it| !it.contains(&remedy))
        {
            return Some(format!("boundary {name} does not allow {remedy}"));
        }
        (boundary.critical && !has_consent(scene))
            .then(|| format!("boundary {name} is critical, and no person has approved"))
    })
}

/// A pod does not name its application. It counts for every application with its namespace, and for the operation's.
fn covers(scene: &Scene<'_>, fleet: &Fleet, boundary: &Boundary, pod: &Object) -> bool {
    let site = scene.site;
    let cluster = &site.status.key.cluster;
    let is_near = |name| {
        let application = fleet.applications.get(name);
        *name == site.application.name
            || application
                .is_some_and(|it| it.namespace == pod.namespace() && it.clusters.contains(cluster))
    };
    (boundary.clusters.is_empty() || boundary.clusters.contains(cluster))
        && (boundary.namespaces.is_empty() || boundary.namespaces.contains(pod.namespace()))
        && (boundary.applications.is_empty() || boundary.applications.iter().any(is_near))
        && (boundary.workloads.is_empty() || boundary.workloads.contains(workload_of(scene, pod)))
}

/// The name of a pod's workload.
fn workload_of<'a>(scene: &Scene<'a>, pod: &'a Object) -> &'a str {
    let key = pod.replica_set().and_then(|_| pod.controller_key());
    let replica_set = key.and_then(|key| scene.site.observed.live.get(&key));
    let owner = replica_set
        .and_then(Object::controller)
        .or(pod.controller());
    owner.map_or(pod.name(), |(_, name, _)| name)
}

/// Whether a person wrote the operation, or approved it. A timeout is no person.
fn has_consent(scene: &Scene<'_>) -> bool {
    let operation = scene.operation();
    match scene.site.origin(operation) {
        Some((incident, repair)) => {
            let approval = incident.approval.as_ref();
            repair.is_approved && approval.is_some_and(|it| it.actor != Approval::TIMEOUT)
        }
        None => operation.incident().is_none(),
    }
}
